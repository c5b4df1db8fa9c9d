//! The reasons of the conditions `Allocated` and `Announced`, each with the user's next step. Pure.

use ferrolb_core::ineligible::UnannouncedReason;

macro_rules! reasons {
    ($($($name:ident)|+ => $advice:literal,)+) => {
        /// `reason` of a Service's condition. `docs/reference.md` explains each reason.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Reason {
            $($(#[doc = concat!("Next step: ", $advice)] $name,)+)+
        }

        impl Reason {
            pub const ALL: &[Self] = &[$($(Self::$name,)+)+];

            /// The reason in conditions and in the labels of metrics.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $($(Self::$name => stringify!($name),)+)+ }
            }

            /// A command that shows more, or a sentence with the fix.
            #[must_use]
            pub const fn advice(self) -> &'static str {
                match self { $($(Self::$name)|+ => $advice,)+ }
            }
        }
    };
}

reasons! {
    Assigned | Announced | AnsweredByNode | NoIPFamily | NotAnnounced => "kubectl ferrolb status",
    NoAddressAvailable | PartiallyAssigned | UnknownPool => "kubectl ferrolb pools -o wide",
    RequestedAddressUnavailable => "Change the request, or free the address: kubectl ferrolb services -A",
    InvalidRequest | FamilyMismatch | NotDualStack | AddressInUse => "Correct the request in the Service.",
    NoConfiguration => "kubectl ferrolb check",
    OtherProvider => "Stop the other load balancer, or give each load balancer its own class.",
    NoEndpoint => "Compare the Service's selector with the labels of its pods, and check that the pods are ready.",
    NoEligibleNode | NoLink | NoSpeaker | NodeNotReady => "kubectl ferrolb nodes -o wide",
    NotSelected => "Select the pool and a node in an L2Advertisement.",
    AddressConflict => "Check that the pool does not overlap the DHCP range.",
    NoBGPSpeaker | NoBGPPeer | BGPSessionDown | NotExported => "kubectl ferrolb peers",
}

impl Reason {
    /// Returns `None` for a reason of a newer version.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|reason| reason.as_str() == text)
    }
}

impl From<UnannouncedReason> for Reason {
    fn from(reason: UnannouncedReason) -> Self {
        match reason {
            UnannouncedReason::NotSelected => Self::NotSelected,
            UnannouncedReason::NoEligibleNode => Self::NoEligibleNode,
            UnannouncedReason::NoEndpoint => Self::NoEndpoint,
            UnannouncedReason::NoSpeaker => Self::NoSpeaker,
            UnannouncedReason::NoLink => Self::NoLink,
            UnannouncedReason::AddressInUse => Self::AddressInUse,
            UnannouncedReason::NotAnnounced => Self::NotAnnounced,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Reason, UnannouncedReason};

    #[test]
    fn reports_and_conditions_use_the_same_names() {
        for reason in UnannouncedReason::ALL {
            assert_eq!(serde_json::json!(reason), Reason::from(reason).as_str());
        }
    }
}
