//! What a status write does to a Service, for those who stand in for the API server. Pure.

use super::{PoolAnnotation, StatusWrite};
use crate::decide::ConditionChange;
use crate::service::{ObservedCondition, ServiceView, hash};

pub fn apply(write: &StatusWrite, view: &mut ServiceView) {
    if let Some(addresses) = &write.addresses {
        view.status.clone_from(addresses);
        view.ingress_is_canonical = true;
        view.status_writer = None;
    }
    apply_change(&mut view.allocated, &write.allocated);
    apply_change(&mut view.announced, &write.announced);
    for (ip, tenure) in &write.tenures {
        view.tenures.retain(|(recorded, _)| recorded != ip);
        view.tenures.extend(tenure.map(|tenure| (*ip, tenure)));
    }
    view.tenures.sort_unstable();
    let unchanged = view
        .formers
        .iter()
        .filter(|former| !write.formers.contains_key(&former.ip));
    view.formers = unchanged
        .chain(write.formers.values().flatten())
        .copied()
        .collect();
    view.formers.sort_by_key(|former| former.since);
    match &write.pool {
        PoolAnnotation::Keep => {}
        PoolAnnotation::Remove => view.pool_annotation = None,
        PoolAnnotation::Set(pool) => view.pool_annotation = Some(hash(pool)),
    }
}

fn apply_change(condition: &mut Option<ObservedCondition>, change: &ConditionChange) {
    *condition = match change {
        ConditionChange::Keep => return,
        ConditionChange::Remove => None,
        ConditionChange::Set(new) => Some(ObservedCondition {
            status: new.status,
            reason: Some(new.reason),
            message: new.message.clone(),
            since: String::new(),
        }),
    };
}
