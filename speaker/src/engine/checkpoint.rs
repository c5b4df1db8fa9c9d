//! The engine's use of the previous speaker's checkpoint, and the checkpoints for the next speaker.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use tokio::sync::watch;

use super::cluster::ClusterState;
use super::{Checkpoints, Engine};
use crate::checkpoint::{Checkpoint, Schedule};
use crate::layer2::agent::AgentState;
use crate::layer2::policy::DesiredIp;

pub(super) struct Checkpointer {
    /// Until when the API server is waited for.
    api_deadline: Instant,
    /// What the speaker before this one has kept, until the API server's lists are complete.
    former: Option<Checkpoint>,
    used: bool,
    api: ApiAccess,
    pub(super) schedule: Schedule,
    checkpoint_sender: watch::Sender<Option<Checkpoint>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ApiAccess {
    Reachable,
    /// The checkpoint is in force, and the API server has not answered since.
    Lost,
}

type DesiredChanges = Vec<(IpAddr, Option<Arc<DesiredIp>>)>;

impl Checkpointer {
    pub(super) fn new(states: Checkpoints) -> Self {
        Self {
            api_deadline: states.api_deadline,
            former: states.former,
            used: false,
            api: ApiAccess::Reachable,
            schedule: Schedule::default(),
            checkpoint_sender: states.checkpoint_sender,
        }
    }

    /// The changes of the desired IPs. While there is a checkpoint, incomplete lists are ignored.
    fn changes(&mut self, cluster: &mut ClusterState, now: Instant) -> DesiredChanges {
        if !cluster.is_synced()
            && let Some(former) = &self.former
        {
            if self.used || now < self.api_deadline {
                return Vec::new();
            }
            self.used = true;
            let desired = former.desired.iter();
            return desired
                .map(|(ip, desired)| (*ip, Some(Arc::clone(desired))))
                .collect();
        }
        let mut changes = cluster.policy.update(now);
        if let Some(former) = self.former.take().filter(|_| self.used) {
            let desired = cluster.policy.desired();
            let gone = former.desired.into_keys();
            changes.extend(
                gone.filter(|ip| !desired.contains_key(ip))
                    .map(|ip| (ip, None)),
            );
            tracing::info!("all lists are complete; the saved state is no longer used");
        }
        changes
    }

    /// Returns the changes of the desired IPs, and whether the API server answers if that has changed.
    /// From the first use of the checkpoint until any list arrives, the API server counts as lost. One
    /// list is enough, because another list may be unusable, such as an unreadable configuration.
    fn update(
        &mut self,
        cluster: &mut ClusterState,
        now: Instant,
    ) -> (DesiredChanges, Option<ApiAccess>) {
        let changes = self.changes(cluster, now);
        let access = if self.in_force().is_some() && !cluster.has_a_list() {
            ApiAccess::Lost
        } else {
            ApiAccess::Reachable
        };
        let before = std::mem::replace(&mut self.api, access);
        (changes, (access != before).then_some(access))
    }

    /// The checkpoint, from its first use until all lists are complete.
    fn in_force(&self) -> Option<&Checkpoint> {
        self.former.as_ref().filter(|_| self.used)
    }

    /// The age of the checkpoint in force, in seconds.
    pub(super) fn age(&self) -> Option<u64> {
        let state = self.in_force()?;
        Some(seconds().saturating_sub(state.written))
    }

    fn save(&mut self, cluster: &ClusterState, agent: &AgentState<'_>) {
        let all = [IpAddr::from([0; 4]), IpAddr::from([0xff; 16])];
        let state = Checkpoint {
            written: seconds(),
            peers: cluster.peers(),
            networks: cluster.policy.networks(),
            desired: cluster.policy.desired().clone(),
            claims: agent.election.claims(all[0], all[1]).collect(),
        };
        self.checkpoint_sender.send_replace(Some(state));
    }
}

impl Engine {
    /// Gives the agent what the API server shows, or the checkpoint.
    pub(super) fn sync_cluster(&mut self, now: Instant) {
        let was_in_force = self.checkpoint.in_force().is_some();
        let (changes, access) = self.checkpoint.update(&mut self.cluster, now);
        if let Some(access) = access {
            self.agent
                .api_server_answers(access == ApiAccess::Reachable, now);
        }
        let age = self.checkpoint.age();
        if let Some(state) = self.checkpoint.in_force().filter(|_| !was_in_force) {
            let ips = state.desired.len();
            tracing::warn!(
                ips,
                age,
                "the API server's lists are incomplete; using the saved state"
            );
            let known = Some(self.cluster.peers()).filter(|peers| !peers.is_empty());
            let peers = known.unwrap_or_else(|| state.peers.clone());
            self.gossip.set_peers(peers.clone());
            self.wire.set_networks(state.networks.clone());
            self.agent.expect_peers(peers);
        }
        if !self.agent.state().settled && self.cluster.is_synced() {
            self.agent.expect_peers(self.cluster.peers());
        }
        if !changes.is_empty() {
            self.checkpoint.schedule.changed();
            self.agent.desired_changed(changes);
        }
        if self.cluster.is_synced() {
            let outages = &mut self.witness.outages;
            let placements = self.cluster.policy.take_placements();
            self.agent
                .pods_placed(placements.inspect(|(ip, _)| outages.touch([*ip])), now);
        }
    }

    /// Keeps the state for the next speaker, if it has changed.
    pub(super) fn keep_state(&mut self, now: Instant) {
        if self.cluster.is_synced() && self.checkpoint.schedule.is_due(now) {
            self.checkpoint.save(&self.cluster, &self.agent.state());
        }
    }
}

fn seconds() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use ferrolb_core::change::Change;
    use ferrolb_core::config::Faults;
    use tokio::sync::watch;

    use super::{ApiAccess, Checkpoint, Checkpointer, Checkpoints, ClusterState};
    use crate::k8s::Update;
    use ferrolb_eligibility::NodeFilter;

    /// What the speaker before this one has kept, and an API server that is waited for.
    fn begin(api_deadline: Instant) -> (Checkpointer, ClusterState) {
        let checkpoint = Checkpointer::new(Checkpoints {
            api_deadline,
            former: Some(Checkpoint::default()),
            checkpoint_sender: watch::channel(None).0,
        });
        (
            checkpoint,
            ClusterState::new(NodeFilter::default(), ([192, 0, 2, 1], 9618).into()),
        )
    }

    #[test]
    fn the_api_server_counts_as_lost_from_the_use_of_the_kept_state_to_the_first_list() {
        let patient = Instant::now() + Duration::from_secs(1);
        let (mut checkpoint, mut cluster) = begin(patient);
        let mut answers = |cluster: &mut ClusterState, now| checkpoint.update(cluster, now).1;
        let early = patient - Duration::from_millis(1);
        assert_eq!(answers(&mut cluster, early), None);
        assert_eq!(answers(&mut cluster, patient), Some(ApiAccess::Lost));
        assert_eq!(answers(&mut cluster, patient), None);
        cluster.apply(Update::Service(Change::Reset(Vec::new())));
        assert_eq!(answers(&mut cluster, patient), Some(ApiAccess::Reachable));
        assert_eq!(answers(&mut cluster, patient), None);
        assert!(checkpoint.in_force().is_some());
    }

    #[test]
    fn a_configuration_that_cannot_be_read_keeps_the_kept_state_but_is_no_outage() {
        let patient = Instant::now();
        let (mut checkpoint, mut cluster) = begin(patient);
        for update in [
            Update::Service(Change::Reset(Vec::new())),
            Update::Slice(Change::Reset(Vec::new())),
            Update::Node(Change::Reset(Vec::new())),
            Update::Pod(Change::Reset(Vec::new())),
            Update::Config(Change::Reset(vec![Err(Faults::whole("is too new"))])),
        ] {
            cluster.apply(update);
        }
        assert_eq!(checkpoint.update(&mut cluster, patient).1, None);
        assert!(checkpoint.in_force().is_some() && checkpoint.age().is_some());
        cluster.apply(Update::Config(Change::Reset(Vec::new())));
        assert_eq!(checkpoint.update(&mut cluster, patient).1, None);
        assert!(checkpoint.in_force().is_none() && checkpoint.age().is_none());
    }
}
