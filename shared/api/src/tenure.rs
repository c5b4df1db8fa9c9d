//! The controller's record of each address that a Service has. Pure.
//!
//! The record is one condition per address: the type names the address, and the reason is the
//! [`Tenure`]. Tenants cannot write conditions, and one request changes both address and record.

use std::net::IpAddr;

const TYPE_PREFIX: &str = "address.ferrolb.io/";

/// How firmly an address belongs to a Service. A tenure only rises.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tenure {
    /// No node has announced the address yet, so the controller may replace it in a conflict.
    Tentative,
    /// Clients may know the address, so the Service keeps it in a conflict.
    Established,
    /// Established by another load balancer. Services that shared the address go on sharing it.
    Inherited,
}

impl Tenure {
    /// The reason and the message of the condition.
    #[must_use]
    pub const fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Tentative => ("Tentative", "No node has announced the address yet"),
            Self::Established => (
                "Established",
                "Clients may know the address, so the Service keeps it",
            ),
            Self::Inherited => ("Inherited", "The address was assigned earlier, and stays"),
        }
    }

    /// Reads the type and the reason of a condition. An unknown reason keeps the address.
    #[must_use]
    pub fn read(kind: &str, reason: &str) -> Option<(IpAddr, Self)> {
        let ip = address_in(TYPE_PREFIX, kind)?;
        let mut others = [Self::Tentative, Self::Inherited].into_iter();
        let tenure = others.find(|tenure| tenure.texts().0 == reason);
        Some((ip, tenure.unwrap_or(Self::Established)))
    }
}

/// The type of the condition about an address.
#[must_use]
pub fn condition_type(ip: IpAddr) -> String {
    address_type(TYPE_PREFIX, ip)
}

pub(crate) fn address_in(prefix: &str, kind: &str) -> Option<IpAddr> {
    let ip = kind.strip_prefix(prefix)?.replace('-', ":").parse().ok()?;
    (address_type(prefix, ip) == kind).then_some(ip)
}

/// A type cannot contain a colon or end in a dash.
pub(crate) fn address_type(prefix: &str, ip: IpAddr) -> String {
    let address = match ip {
        IpAddr::V4(v4) => v4.to_string(),
        IpAddr::V6(v6) => v6.segments().map(|group| format!("{group:x}")).join("-"),
    };
    format!("{prefix}{address}")
}
