//! What the agent wants done, as values.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::election::Action;
use crate::layer2::gossip_keys::KeyChange;
use crate::layer2::liveness::state::Transition;
use crate::layer2::wire::frame::Frame;
use crate::layer2::wire::hello::HelloRequest;
use ferrolb_core::mac::Mac;

/// Something to do outside the agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Publish these keys in gossip, and send them to all live members at once.
    Publish(Vec<KeyChange>),
    /// From now on the responder answers for each of these IPs on these links; without
    /// links, no longer.
    Answer(Vec<(IpAddr, Arc<[u32]>)>),
    /// From now on the responder answers for each of these IPs on behalf of its owner: on
    /// these links, with these hardware addresses; without links, no longer.
    AnswerOnBehalf(Vec<(IpAddr, Vec<(u32, Mac)>)>),
    /// From now on the responder reports claims on each of these IPs, or no longer.
    Watch(Vec<(IpAddr, bool)>),
    /// Send a frame on the link with this kernel index.
    Send(u32, Frame),
    /// Ask a member whether it is alive.
    Hello {
        /// Kernel index of the link.
        link: u32,
        /// The member's hardware address there.
        mac: Mac,
        /// The question.
        request: HelloRequest,
    },
    /// Connect to the port of a speaker, to see whether its process and its kernel live.
    CheckPort {
        /// Its node.
        node: NodeName,
        /// The node's address on the LAN, and the port.
        address: SocketAddr,
    },
    /// The responder answers hellos with this revision of the claims from now on.
    Revision(u64),
    /// The responder may answer until then.
    Renew(Instant),
    /// Something to count, log and report.
    Note(Note),
}

/// Something worth counting, logging or reporting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// An action that the election decided on.
    Action {
        /// The action.
        action: Action,
        /// For a failover from a known owner: how long that owner was silent.
        silence: Option<Duration>,
    },
    /// Another host answered for an IP that was being probed.
    ProbeAnswered,
    /// This process stalled.
    Stalled {
        /// For how long.
        gap: Duration,
        /// For how much of that it did not answer.
        mute: Duration,
    },
    /// A link lost its carrier and has it again; the loss was not noticed in between.
    CarrierFlapped,
    /// This node did not answer, or will not, for so long because it had to make sure that
    /// no other node had taken over.
    Mute(Duration),
    /// This speaker has published how soon it stops answering after a stall.
    MuteAfter {
        /// After a stall of this length.
        time: Duration,
        /// What it had published before; nothing at its start.
        before: Option<Duration>,
    },
    /// This speaker knows enough to own IPs.
    Settled {
        /// The number of members it sees.
        members: usize,
    },
    /// The members or the desired IPs changed.
    Counted {
        /// The live members, this node included.
        live: usize,
        /// The desired IPs.
        desired: usize,
        /// How often the situation of an IP was looked at so far.
        decisions: u64,
    },
    /// The links to announce on are now these, by name.
    LinksChanged(Vec<String>),
    /// The speaker of this node is being restarted, and its IPs stay where they are; or that is
    /// over.
    Restarting(NodeName, bool),
    /// A peer changed its state in the neighbour table.
    Transition(Transition),
    /// A live member does not answer on the LAN, although this node's link works.
    OwnerFailed(NodeName),
    /// A member answers on other links, but not on the one with this kernel index.
    PathFailed(NodeName, u32),
    /// Whether no other member answers this node on the LAN.
    Isolated(bool),
}

/// The outputs since they were last taken, in the order in which they must be
/// carried out.
#[derive(Debug, Default)]
pub(super) struct Outputs(Vec<Output>);

impl Extend<Output> for Outputs {
    fn extend<I: IntoIterator<Item = Output>>(&mut self, outputs: I) {
        self.0.extend(outputs);
    }
}

impl Outputs {
    pub(super) fn push(&mut self, output: Output) {
        self.0.push(output);
    }

    pub(super) fn publish(&mut self, changes: Vec<KeyChange>) {
        self.push(Output::Publish(changes));
    }

    pub(super) fn watch(&mut self, changes: Vec<(IpAddr, bool)>) {
        if !changes.is_empty() {
            self.push(Output::Watch(changes));
        }
    }

    pub(super) fn note(&mut self, note: Note) {
        self.push(Output::Note(note));
    }

    pub(super) fn take(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.0)
    }
}
