//! What the state machine of one IP decides on, and where its actions go.

use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::{Action, Epoch, Timing};

/// The situation of one IP at one moment.
#[derive(Debug, Clone, Default)]
pub(super) struct Situation {
    /// Some Service wants it announced.
    pub(super) desired: bool,
    /// This node has a link with carrier for it.
    pub(super) reachable: bool,
    /// A live node may announce it, this one or another.
    pub(super) eligible: bool,
    /// This node could announce it if there were an endpoint anywhere, which the API server would
    /// have shown since then.
    pub(super) unserved: Option<Instant>,
    /// Whether any other node is alive in gossip.
    pub(super) others: Others,
    /// The other live member with the highest claim.
    pub(super) rival: Option<Rival>,
    /// The dead member that claimed it last.
    pub(super) last_owner: Option<NodeName>,
    /// What the questions to its previous owner show.
    pub(super) owner_state: OwnerState,
    /// Another node reports that a foreign host uses it.
    pub(super) held_by_foreign_host: bool,
    /// The foreign host that this node found has turned out to be a speaker.
    pub(super) held_by_speaker: bool,
    /// This node's position in the order of its successors; none while its owner is
    /// eligible.
    pub(super) position: Option<usize>,
    /// The highest epoch known for it.
    pub(super) top_epoch: Epoch,
}

/// Whether this node hears others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Others {
    /// One at least is alive in gossip.
    Alive,
    /// There is none.
    #[default]
    Absent,
    /// None of several answers, probably because this node is cut off.
    OutOfReach,
}

/// What the LAN shows about an IP's previous owner. One verdict covers all IPs of that owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum OwnerState {
    /// We cannot probe the owner, or a peer that is dead in gossip may have taken the IP. We have to
    /// probe the IP itself.
    #[default]
    Unknown,
    /// The owner replies.
    Up,
    /// The verdict about the owner, or about another peer that gossip has lost, is still open.
    Undecided,
    /// The owner has failed.
    Down,
}

impl OwnerState {
    pub(super) const fn may_be_up(self) -> bool {
        matches!(self, Self::Up | Self::Undecided)
    }
}

/// Another live member that claims the IP.
#[derive(Debug, Clone)]
pub(super) struct Rival {
    pub(super) node: NodeName,
    /// Its claim is higher than this node's, or this node has none.
    pub(super) outranks: bool,
    /// It does not answer on the LAN.
    pub(super) failed: bool,
    /// Nobody answers it there, as it says itself; and it does not leave.
    pub(super) isolated: bool,
    /// How often in quick succession the IP was taken by force, by the rival last.
    pub(super) forced_takeovers: u32,
}

/// The origin of a claim seen on the LAN.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ClaimSource {
    /// A host that is not a speaker.
    ForeignHost,
    /// The speaker of this node, which is alive in gossip.
    Member(NodeName),
    /// A speaker that is dead in gossip. Of two owners that see each other on the LAN
    /// only, the one whose claim yields anyway does so, or the one with the lower rank.
    DeadMember {
        /// Its node.
        node: NodeName,
        /// It answers no hellos either, so that another host speaks in its name.
        failed: bool,
        /// Whether that one is to yield.
        yields: bool,
        /// Gossip has heard it before, and may show in a moment who is to yield.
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

    /// Whether it can have taken an IP, given whether any node has announced that one before:
    /// an address in use is never lost to what some host says on the LAN.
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
            actions,
        }
    }

    pub(super) fn act(&mut self, action: Action) {
        self.actions.push(action);
    }
}
