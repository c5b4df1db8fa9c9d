//! The shipped forwarding agent of one speaker, with a forwarder that applies each update at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::change::Change;
use ferrolb_core::forwarding::{DetourPlan, ProxyRules, Reply, ResetPlan, Scope, Update};
use ferrolb_speaker::ForwardingAgent;
use ferrolb_speaker::layer2::agent::Agent;

use crate::harness::member::node_name;
use crate::harness::scene::RESTART_LIMIT;
use crate::harness::site::{self, Site};

/// The longest time between two updates.
const HEARTBEAT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Forwarding {
    pub(crate) agent: ForwardingAgent,
    /// The version of the slices that the agent has.
    listed: u64,
    updated: Option<Instant>,
    pub(crate) external: DetourPlan,
    pub(crate) pods: DetourPlan,
    pub(crate) resets: ResetPlan,
}

impl Forwarding {
    pub(crate) fn new(station: usize, grace: Duration, now: Instant) -> Self {
        let mut agent = ForwardingAgent::new(node_name(station), grace, RESTART_LIMIT, now);
        agent.pools_changed(vec!["192.0.2.0/24".parse().expect("a network")]);
        agent.services_changed(Change::Reset(site::services()));
        Self {
            agent,
            listed: 0,
            updated: None,
            external: DetourPlan::default(),
            pods: DetourPlan::default(),
            resets: ResetPlan::default(),
        }
    }

    /// Follows the agent of layer 2. Returns whether the forwarder has got other plans.
    pub(crate) fn poll(
        &mut self,
        layer2: &mut Agent,
        site: &Site,
        record: impl FnOnce(&Update),
        now: Instant,
    ) -> bool {
        if std::mem::replace(&mut self.listed, site.version) != site.version {
            self.agent
                .slices_changed(Change::Reset(site.slices.clone()), now);
        }
        let touched = layer2.take_touched();
        let state = layer2.state();
        let request = self.agent.resume_request();
        self.agent.poll(&touched, &state, now);
        if self.agent.resume_request() != request {
            self.agent.watches_resumed(self.agent.resume_request(), now);
            self.agent.poll(&touched, &state, now);
        }
        let scope = match self.updated {
            None => Scope::All,
            Some(last) if now >= last + HEARTBEAT || self.agent.has_changes(&state) => {
                Scope::Changes
            }
            Some(_) => return false,
        };
        let Some(update) = self.agent.take_update(scope, &BTreeSet::new(), &state, now) else {
            return false;
        };
        record(&update);
        self.updated = Some(now);
        let reply = Reply::Applied {
            missing: BTreeMap::new(),
            kube_proxy: ProxyRules::Seen,
            answers_probes: false,
            packets: BTreeMap::new(),
            reached: [].into(),
            gateway_problem: None,
            substituted: None,
        };
        self.agent.forwarder_replied(reply, now);
        let changes = [
            update.detours.map(|plan| self.external = plan),
            update.pod_detours.map(|plan| self.pods = plan),
            update.resets.map(|plan| self.resets = plan),
        ];
        changes.iter().any(Option::is_some)
    }
}
