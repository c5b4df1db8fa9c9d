//! Shows the witness what the speaker sees, and passes its facts on.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_api::history::{Lack, Millis};
use ferrolb_api::views::DownView;
use ferrolb_core::ineligible::UnannouncedReason;
use k8s_openapi::jiff::Timestamp;

use super::Engine;
use super::recorder::gauge;
use crate::history::{Owner, Sight};

/// The most outages on `/state`.
const MAX_DOWN: usize = 256;

pub(super) fn time() -> Millis {
    Timestamp::now().as_millisecond()
}

impl Engine {
    pub(super) fn witness(&mut self, now: Instant) {
        let state = self.agent.state();
        if !state.settled || state.leaving {
            return;
        }
        let (me, time) = (self.reporter.node(), time());
        let is_member = |node: &str| state.peers.members().get(node).is_some();
        let owner = |ip| {
            let needs_owner =
                state.candidates.desired().contains_key(&ip) && state.candidates.role(ip).is_none();
            if !needs_owner || state.owner(ip, me).is_some() {
                Owner::Present
            } else if state.candidates.without_candidate().contains(&ip) {
                Owner::Impossible
            } else {
                Owner::Pending
            }
        };
        let sight = Sight::of(me, &state, &is_member, now);
        self.witness
            .look(&sight, &self.cluster.policy.eligibility, owner, time);
        if let Some(count) = self.witness.outages.take_failed_count() {
            self.recorder.metrics.peers.services_down.set(gauge(count));
        }
        if let Some(facts) = self.witness.take_report(time) {
            self.reporter.facts(facts);
        }
    }

    /// The outages at these addresses, or at any if there are none. `reason` says why no node may announce an address.
    pub(super) fn down_views(
        &self,
        only: &BTreeSet<IpAddr>,
        reason: impl Fn(IpAddr) -> Option<UnannouncedReason>,
    ) -> Vec<DownView> {
        let wanted = self
            .witness
            .outages
            .all()
            .filter(|(ip, ..)| only.is_empty() || only.contains(ip));
        let views = wanted.take(MAX_DOWN).map(|(ip, service, lack)| DownView {
            service: service.to_string(),
            ip,
            lack: lack.clone(),
            reason: match lack {
                Lack::Owner => reason(ip).unwrap_or(UnannouncedReason::NotAnnounced),
                Lack::Pod | Lack::ReadyPod => UnannouncedReason::NoEndpoint,
                Lack::Node(_) => UnannouncedReason::NoSpeaker,
            },
        });
        views.collect()
    }
}
