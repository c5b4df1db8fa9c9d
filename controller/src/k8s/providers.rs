//! Looks once for other providers of load balancers, and warns about them. A kind that the API
//! server does not serve, or a right that is missing, is no fault.

use std::collections::BTreeMap;

use ferrolb_core::providers::{SIGNS, Sign, assigns, other_providers};
use ferrolb_core::text::Chain;
use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client};

use super::writers::events::EventSender;

/// Reports the running providers and the providers in `written`, each with the number of Services whose
/// addresses that provider wrote.
pub async fn report(client: Client, events: EventSender, written: BTreeMap<&'static str, usize>) {
    let mut running: BTreeMap<&'static str, bool> = BTreeMap::new();
    for sign in SIGNS.into_iter().filter(Sign::is_for_controller) {
        let provider = sign.provider;
        match is_there(&client, sign).await {
            Ok(found) => *running.entry(provider).or_default() |= found,
            Err(error) => {
                tracing::debug!(provider, error = %Chain(&error), "cannot look for another load balancer");
            }
        }
    }
    if let Some(providers) = other_providers(written, &running) {
        tracing::warn!(
            providers,
            "other load balancers may write the addresses of the same Services"
        );
        events.other_providers(&providers);
    }
}

async fn is_there(client: &Client, sign: Sign) -> kube::Result<bool> {
    let [group, version, kind, plural] = sign.resource;
    let kind = GroupVersionKind::gvk(group, version, kind);
    let resource = ApiResource::from_gvk_with_plural(&kind, plural);
    let api: Api<DynamicObject> = Api::all_with(client.clone(), &resource);
    let selected = ListParams::default()
        .fields(sign.fields)
        .labels(sign.labels);
    match api.list(&selected).await {
        Ok(list) => Ok(list
            .iter()
            .any(|object| assigns(sign.provider, &object.data))),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        Err(error) => Err(error),
    }
}
