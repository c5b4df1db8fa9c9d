//! The inputs of one IP's state machine, and the sink for its actions.

use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::{Action, Epoch, Timing};

/// The situation of one IP at one moment.
#[derive(Debug, Clone, Default)]
pub(super) struct Situation {
    /// A Service wants the IP announced.
    pub(super) desired: bool,
    /// We have a link with carrier for the IP.
    pub(super) reachable: bool,
    /// At least one live node may announce the IP.
    pub(super) eligible: bool,
    /// We lack only an endpoint to announce the IP, and the API server would have shown an endpoint
    /// since this time.
    pub(super) unserved: Option<Instant>,
    /// Whether we hear any peer.
    pub(super) peer_contact: PeerContact,
    /// The live peer with the highest claim.
    pub(super) rival: Option<Rival>,
    /// The dead peer that claimed the IP last.
    pub(super) last_owner: Option<NodeName>,
    /// What the LAN shows about the previous owner.
    pub(super) owner_state: OwnerState,
    /// A peer reports that a foreign host uses the IP.
    pub(super) used_by_foreign_host: bool,
    /// The foreign host that we found has turned out to be a speaker.
    pub(super) used_by_speaker: bool,
    /// Our position in the order of successors; none while the owner is eligible.
    pub(super) position: Option<usize>,
    /// The highest known epoch of the IP.
    pub(super) highest_epoch: Epoch,
}

/// Whether we hear any peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum PeerContact {
    /// At least one peer is alive in gossip.
    Alive,
    /// No peer is alive in gossip.
    #[default]
    Absent,
    /// Several peers are all down, so we are probably cut off.
    OutOfReach,
}

/// What the LAN shows about an IP's previous owner. One verdict covers all IPs of that owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum OwnerState {
    /// We cannot probe the owner, or a peer that is dead in gossip may have taken the IP. We have to
    /// probe the IP itself.
    #[default]
    Unknown,
    Up,
    /// The verdict about the owner, or about another peer that gossip has lost, is still open.
    Undecided,
    Down,
}

impl OwnerState {
    pub(super) const fn may_be_up(self) -> bool {
        matches!(self, Self::Up | Self::Undecided)
    }
}

/// A live peer that claims the IP.
#[derive(Debug, Clone)]
pub(super) struct Rival {
    pub(super) node: NodeName,
    /// The peer's claim is higher than ours, or we have no claim.
    pub(super) outranks: bool,
    /// In our view of the API server, the peer may own the IP.
    pub(super) is_candidate: bool,
    /// Our own view of the API server is at least this new.
    pub(super) listed_at: Option<Instant>,
    /// The peer itself reports that it is leaving or isolated, or outdated while we are not.
    pub(super) steps_down: bool,
    /// The peer is down on the LAN.
    pub(super) failed: bool,
    /// The peer reports that it is isolated on the LAN, and is not leaving.
    pub(super) isolated: bool,
    /// The IP's count of forced takeovers in quick succession, as the peer publishes it.
    pub(super) forced_takeovers: u32,
}

/// The origin of a claim seen on the LAN.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ClaimSource {
    /// A host that is not a speaker.
    ForeignHost,
    /// A peer that is alive in gossip.
    Member(NodeName),
    /// A peer that is dead in gossip. If two owners see each other only on the LAN, the owner with
    /// a yielding claim withdraws, or else the owner with the lower rank.
    DeadMember {
        node: NodeName,
        /// The peer is down on the LAN too, so another host uses its MAC address.
        failed: bool,
        /// The peer must withdraw, not this node.
        yields: bool,
        /// Gossip knows the peer, and may shortly settle who withdraws.
        may_return: bool,
    },
}

impl ClaimSource {
    /// The node, if the source is a speaker.
    pub(super) fn node(self) -> Option<NodeName> {
        match self {
            Self::Member(node) | Self::DeadMember { node, .. } => Some(node),
            Self::ForeignHost => None,
        }
    }

    /// Whether the source can be the IP's owner. Once any node has announced an IP, we never give
    /// it up to a foreign host.
    pub(super) const fn can_own(&self, was_announced: bool) -> bool {
        match self {
            Self::ForeignHost => !was_announced,
            Self::Member(_) => true,
            Self::DeadMember { failed, .. } => !*failed,
        }
    }
}

/// One step for one IP: the time, and where the resulting actions go.
pub(super) struct Context<'a> {
    pub(super) ip: IpAddr,
    pub(super) now: Instant,
    pub(super) timing: Timing,
    /// Another IP may be probed now.
    pub(super) may_probe: bool,
    /// The IP waits for lists that are requested after this time.
    pub(super) needs_list_after: Option<Instant>,
    actions: &'a mut Vec<Action>,
}

impl<'a> Context<'a> {
    pub(super) fn new(
        ip: IpAddr,
        now: Instant,
        timing: Timing,
        may_probe: bool,
        actions: &'a mut Vec<Action>,
    ) -> Self {
        Self {
            ip,
            now,
            timing,
            may_probe,
            needs_list_after: None,
            actions,
        }
    }

    pub(super) fn act(&mut self, action: Action) {
        self.actions.push(action);
    }
}
