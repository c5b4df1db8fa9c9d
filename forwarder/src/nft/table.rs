//! Our tables. Pure.

use ferrolb_core::forwarding::{Action, Feature};
use ferrolb_core::range::Family;
use netlink_packet_netfilter::NetfilterProtoFamily;

use super::dup_method::DupMethod;
use super::family::Layout;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Table {
    Main,
    Detour,
    PodDetour,
    Reset,
    Replies,
    Fragments,
    Loops,
    Ranges,
    /// Exists only within a transaction.
    Trial(Feature, DupMethod),
}

impl Table {
    pub(crate) fn name(self) -> String {
        let name = match self {
            Self::Main => "ferrolb",
            Self::Detour => "ferrolb-detour",
            Self::Reset => "ferrolb-reset",
            Self::Replies => "ferrolb-replies",
            Self::Fragments => "ferrolb-fragments",
            Self::Loops => "ferrolb-loops",
            Self::Ranges => "ferrolb-ranges",
            Self::PodDetour => "ferrolb-detour-pods",
            Self::Trial(Feature::Forward, DupMethod::Dup) => "ferrolb-trial-passing",
            Self::Trial(Feature::Forward, DupMethod::Tee) => "ferrolb-trial-tee",
            Self::Trial(Feature::Reset, _) => "ferrolb-trial-reset",
            Self::Trial(Feature::Ping, _) => "ferrolb-trial-ping",
            Self::Trial(Feature::Detour, _) => "ferrolb-trial-detour",
        };
        name.to_owned()
    }

    /// The family of the table that has the rules for an address family.
    pub(crate) const fn family(self, family: Family) -> NetfilterProtoFamily {
        match self {
            Self::Replies | Self::Fragments => NetfilterProtoFamily::NetDev,
            _ => Layout::of(family).table,
        }
    }

    /// The table's counters.
    pub(crate) const fn actions(self) -> &'static [Action] {
        match self {
            Self::Main | Self::Trial(Feature::Forward, _) => {
                &[Action::Passed, Action::Held, Action::Reset, Action::Stray]
            }
            Self::Detour | Self::PodDetour | Self::Trial(Feature::Detour, _) => &[Action::Detoured],
            Self::Reset | Self::Trial(Feature::Reset, _) => &[Action::Reset],
            Self::Replies
            | Self::Fragments
            | Self::Loops
            | Self::Ranges
            | Self::Trial(Feature::Ping, _) => &[],
        }
    }
}
