//! Hides a short loss of carrier on the link with the node's own address. Pure.
//!
//! The node cannot tell its peers of that loss, so they wait for the detect time. If the node gave its IPs up meanwhile,
//! they would move on its return.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::interfaces::Links;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum CarrierWait {
    #[default]
    Present,
    Missing {
        until: Instant,
    },
    Lost,
}

impl CarrierWait {
    /// Gives the link with the address `own` its carrier back, for `patience` after the loss.
    pub fn update(&mut self, links: &mut Links, own: IpAddr, patience: Duration, now: Instant) {
        let home = links
            .values_mut()
            .find(|link| link.addresses.iter().any(|net| net.addr() == own));
        let Some(link) = home.filter(|link| link.up && !link.carrier) else {
            *self = Self::Present;
            return;
        };
        if *self == Self::Present {
            *self = Self::Missing {
                until: now + patience,
            };
        }
        if self.is_due(now) {
            *self = Self::Lost;
        }
        link.carrier = *self != Self::Lost;
    }

    /// Whether [`update`](Self::update) is needed although no link has changed.
    #[must_use]
    pub fn is_due(self, now: Instant) -> bool {
        matches!(self, Self::Missing { until } if now >= until)
    }
}
