//! The controller's record of an address that a Service has lost, so that a change can be undone. Pure.
//!
//! The record is one condition per address: the type names the address, the reason is the [`Departure`], and the
//! transition time is the time of the loss. One request changes both the addresses and their records.

use std::net::IpAddr;

use crate::tenure::{address_in, address_type};

const TYPE_PREFIX: &str = "former.ferrolb.io/";

/// How long a Service remembers an address, in seconds.
const REMEMBERED_FOR: i64 = 7 * 24 * 3600;

/// How long a displaced Service returns from a valid replacement, in seconds. Later, clients may know the replacement.
const RETURNS_FOR: i64 = 3600;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Former {
    pub ip: IpAddr,
    pub departure: Departure,
    /// Seconds since 1970.
    pub since: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// A change of the pools took the address away.
    Displaced,
    /// The Service went back to an earlier address, or to the pool that it requests.
    Left,
}

impl Departure {
    /// The reason and the message of the condition.
    #[must_use]
    pub const fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Displaced => (
                "Displaced",
                "The Service gets this address back if the change of the pools is undone",
            ),
            Self::Left => (
                "Left",
                "The Service prefers this address if it needs another one",
            ),
        }
    }
}

impl Former {
    /// Reads the type and the reason of a condition. An unknown reason moves no Service.
    #[must_use]
    pub fn read(kind: &str, reason: &str, since: i64) -> Option<Self> {
        let is_displaced = reason == Departure::Displaced.texts().0;
        Some(Self {
            ip: address_in(TYPE_PREFIX, kind)?,
            departure: if is_displaced {
                Departure::Displaced
            } else {
                Departure::Left
            },
            since,
        })
    }

    #[must_use]
    pub fn condition_type(ip: IpAddr) -> String {
        address_type(TYPE_PREFIX, ip)
    }

    #[must_use]
    pub const fn expiry(&self) -> i64 {
        self.since + REMEMBERED_FOR
    }

    /// Whether the Service gives up a valid address for this one.
    #[must_use]
    pub fn outranks_replacement(&self, now: i64) -> bool {
        self.departure == Departure::Displaced && now < self.since + RETURNS_FOR
    }
}
