//! What the engine is given at its start, and where its messages come from.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use ferrolb_api::views::SpeakerState;
use ferrolb_runtime::ready::Guard;
use ferrolb_runtime::state_page::StateRequest;
use tokio::sync::{mpsc, watch};

use super::cluster::ClusterState;
use super::report::Reporter;
use crate::checkpoint::Checkpoint;
use crate::gossip::{Gossip, View};
use crate::host::interfaces::{Links, Patterns};
use crate::k8s::{Refreshes, Update};
use crate::layer2::agent::{Agent, Settings};
use crate::layer2::io::port::PortChecks;
use crate::layer2::io::responder::{Wire, WireEvents};
use crate::layer2::liveness::restart::PortAnswer;
use crate::metrics::SpeakerMetrics;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_eligibility::NodeFilter;

/// What the engine is made of.
pub struct Parts {
    /// The settings of the agent, this node's name among them.
    pub settings: Settings,
    /// Where peers reach this speaker. All speakers have the same port.
    pub gossip_address: SocketAddr,
    /// None if the pod has no forwarder.
    pub forwarding: Option<crate::forwarding::Settings>,
    pub refreshes: Refreshes,
    pub gossip: Gossip,
    pub wire: Wire,
    /// Checks whether other speakers and their kernels live.
    pub port_checks: PortChecks,
    /// Interfaces never to announce on.
    pub exclude: Patterns,
    /// Which Nodes may not announce.
    pub node_filter: NodeFilter,
    pub checkpoint: Checkpoints,
    pub metrics: SpeakerMetrics,
    /// Writes Events and status objects.
    pub reporter: Reporter,
    pub guards: Guards,
}

/// The checkpoints that pass from one speaker of this node to the next.
#[derive(Debug)]
pub struct Checkpoints {
    /// Until when the API server is waited for.
    pub api_deadline: Instant,
    /// The previous speaker's checkpoint.
    pub former: Option<Checkpoint>,
    pub checkpoint_sender: watch::Sender<Option<Checkpoint>>,
}

/// The engine's conditions of readiness, which never lapse. Otherwise a network fault would make all
/// speakers unready, and a rollout would replace them all at once.
#[derive(Debug)]
pub struct Guards {
    /// Until another speaker has been heard in gossip, if there is any.
    pub joined: Option<Guard>,
    /// Until the sockets of a link are open.
    pub listening: Option<Guard>,
    /// Until a configuration, or the absence of one, is known.
    pub configured: Option<Guard>,
}

impl Guards {
    /// A speaker that hears no other one is not ready: its key may be another one, or its port
    /// closed, and a rollout has to stop there.
    pub(super) fn check_joined(&mut self, agent: &Agent, cluster: &ClusterState) {
        let state = agent.state();
        if self.joined.is_some() && state.settled {
            let heard = state.peers.live_addresses();
            if hears_others(&heard, &cluster.running_speakers()) {
                self.joined = None;
            }
        }
    }
}

/// Where the engine's messages come from.
pub struct Inputs {
    pub updates: mpsc::Receiver<Update>,
    pub view: watch::Receiver<Arc<View>>,
    pub links: watch::Receiver<Arc<Links>>,
    pub proxy: mpsc::Receiver<ProxyHealth>,
    pub wire_events: WireEvents,
    /// The kernels of other nodes, about the ports of their speakers.
    pub port_answers: mpsc::Receiver<PortAnswer>,
    pub state_requests: mpsc::Receiver<StateRequest<SpeakerState>>,
}

/// Whether this speaker hears any other one, if any runs. It always hears itself.
fn hears_others(heard: &BTreeSet<SocketAddr>, running: &BTreeSet<SocketAddr>) -> bool {
    heard.len() > 1 || running.is_subset(heard)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::SocketAddr;

    use super::hears_others;

    #[test]
    fn only_a_speaker_that_hears_none_of_the_others_has_not_joined() {
        let speakers = |numbers: &[u8]| -> BTreeSet<SocketAddr> {
            let addresses = numbers.iter().map(|number| ([192, 0, 2, *number], 9618));
            addresses.map(SocketAddr::from).collect()
        };
        for (heard, running, joined) in [
            (&[1][..], &[][..], true),
            (&[1][..], &[1][..], true),
            (&[1][..], &[1, 2, 3][..], false),
            (&[1, 2][..], &[1, 2, 3][..], true),
        ] {
            let (heard, running) = (speakers(heard), speakers(running));
            assert_eq!(hears_others(&heard, &running), joined, "{heard:?}");
        }
    }
}
