//! The outputs of the agent.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::clients::Counts;
use crate::layer2::election::Action;
use crate::layer2::gossip_keys::KeyChange;
use crate::layer2::liveness::lives::LifeChange;
use crate::layer2::liveness::state::Transition;
use crate::layer2::wire::frame::Frame;
use crate::layer2::wire::hello::{HelloForm, HelloRequest};
use ferrolb_core::mac::Mac;

/// Something to do outside the agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Publish these keys in gossip, and send them to all live members at once.
    Publish(Vec<KeyChange>),
    /// Sets the links on which the responder answers for each IP; no links removes the IP.
    Answer(Vec<(IpAddr, Arc<[u32]>)>),
    /// Sets the links and MAC addresses with which the responder answers for each IP of a
    /// restarting peer; no links removes the IP.
    AnswerOnBehalf(Vec<(IpAddr, Vec<(u32, Mac)>)>),
    /// Turns the responder's reports of claims on or off for each IP.
    Watch(Vec<(IpAddr, bool)>),
    /// Send a frame on the link with this kernel index.
    Send(u32, Frame),
    /// Send a hello to a peer.
    Hello {
        /// Kernel index of the link.
        link: u32,
        /// The peer's MAC address on that link.
        mac: Mac,
        request: HelloRequest,
    },
    /// Connect to the port of a speaker or a kubelet, to see whether its process and its kernel live.
    CheckPort {
        node: NodeName,
        /// The node's address on the LAN, and the port.
        address: SocketAddr,
    },
    /// List everything that decides eligibility again, and then pass this time to
    /// [`Agent::listed`](super::Agent::listed).
    Relist(Instant),
    /// Sets the revision of our claims that the responder puts into hello replies.
    Revision(u64),
    /// The responder may answer until then.
    Renew(Instant),
    /// Something to count, log and report.
    Note(Note),
}

impl Output {
    /// Whether a switch counts this output as an ARP frame.
    #[must_use]
    pub fn is_arp(&self) -> bool {
        match self {
            Self::Send(_, frame) => matches!(frame, Frame::Arp(_)),
            Self::Hello { request, .. } => request.form == HelloForm::Arp,
            _ => false,
        }
    }
}

/// Something worth counting, logging or reporting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// An action that the election decided on.
    Action {
        action: Action,
        /// For a failover from a known owner: how long that owner had been silent.
        silence: Option<Duration>,
    },
    /// Another host answered for an IP that was being probed.
    ProbeAnswered,
    /// This host answers for every address, so we disregard its answers to our probes.
    ProxyFound(Mac),
    /// Clients do not receive our answers for this node, whose speaker is restarting.
    AnswersLost(NodeName),
    Stalled {
        /// The length of the stall.
        gap: Duration,
        /// The part of the stall in which the responder was mute.
        mute: Duration,
    },
    /// A link lost carrier and regained it before we noticed.
    CarrierFlapped,
    /// We were mute, or will be, for this long while we verify that no peer took an IP over.
    Mute(Duration),
    /// We published the length of a stall that mutes us.
    MuteAfter {
        time: Duration,
        /// The previous value; none at start-up.
        before: Option<Duration>,
    },
    /// This speaker knows enough to own IPs.
    Settled {
        /// The number of members that it sees.
        members: usize,
    },
    /// The members or the desired IPs changed.
    Counted {
        /// The live members, this node included.
        live: usize,
        desired: usize,
        /// How often we have stepped an IP so far.
        decisions: u64,
    },
    /// The lists of recent clients have changed, or have been used.
    Clients(Counts),
    /// The links to announce on are now these, by name.
    LinksChanged(Vec<String>),
    /// A peer's graceful restart has begun (true) or ended (false).
    Restarting(NodeName, bool),
    /// Our own kubelet is gone too, so we hand our IPs over.
    Halted,
    /// A kubelet accepts no connection at this address.
    KubeletHidden(SocketAddr),
    /// A peer changed its state in the neighbour table.
    Transition(Transition),
    Life(LifeChange),
    /// A peer that is alive in gossip is down on the LAN.
    OwnerFailed(NodeName),
    /// A peer replies on other links, but not on the link with this kernel index.
    PathFailed(NodeName, u32),
    /// Whether we are isolated: no peer replies on the LAN.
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

    pub(super) fn arp_frames(&self) -> usize {
        self.0.iter().filter(|output| output.is_arp()).count()
    }

    pub(super) fn take(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.0)
    }
}
