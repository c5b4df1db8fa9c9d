//! MAC addresses (EUI-48). Pure.

use std::fmt;
use std::str::FromStr;

use pnet_base::MacAddr;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::text::Quoted;

/// An Ethernet MAC address; displayed and serialized as `02:00:5e:10:00:01`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Mac(pub [u8; 6]);

impl Mac {
    pub const BROADCAST: Self = Self([0xff; 6]);
    /// All zeros: the target of an ARP request, or the address of a link that is not
    /// Ethernet.
    pub const ZERO: Self = Self([0; 6]);

    /// Whether this can be the address of a single host: neither zero nor a group
    /// address (lowest bit of the first octet set, IEEE 802).
    #[must_use]
    pub fn is_unicast(self) -> bool {
        self != Self::ZERO && self.0[0] & 1 == 0
    }
}

/// A text that is not a MAC address.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{} is not a MAC address such as 02:00:5e:10:00:01", Quoted(.text))]
pub struct MacError {
    pub text: String,
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&MacAddr::from(self.0), f)
    }
}

impl fmt::Debug for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Mac {
    type Err = MacError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mac: MacAddr = text.parse().map_err(|_| MacError {
            text: text.to_owned(),
        })?;
        Ok(Self(mac.octets()))
    }
}

impl TryFrom<String> for Mac {
    type Error = MacError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<Mac> for String {
    fn from(mac: Mac) -> Self {
        mac.to_string()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Mac;

    #[test]
    fn group_and_zero_addresses_are_not_unicast() {
        assert!(Mac([2, 0, 0, 0, 0, 1]).is_unicast());
        assert!(!Mac([1, 0, 0x5e, 0, 0, 1]).is_unicast());
        assert!(!Mac::BROADCAST.is_unicast());
        assert!(!Mac::ZERO.is_unicast());
    }

    #[test]
    fn rejects_text_that_is_not_a_mac_address() {
        for text in ["", "02:00", "02:00:00:00:00:0g", "02:00:00:00:00:01:02"] {
            assert!(text.parse::<Mac>().is_err(), "{text}");
        }
    }

    #[test]
    fn serializes_as_a_string() {
        let mac = Mac([2, 0, 0, 0xab, 0, 1]);
        let json = serde_json::to_string(&mac).unwrap();
        assert_eq!(json, "\"02:00:00:ab:00:01\"");
        assert_eq!(serde_json::from_str::<Mac>(&json).unwrap(), mac);
    }

    proptest! {
        #[test]
        fn a_displayed_address_parses_to_the_same_address(octets: [u8; 6]) {
            let mac = Mac(octets);
            prop_assert_eq!(mac.to_string().parse(), Ok(mac));
        }
    }
}
