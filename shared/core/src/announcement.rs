//! The labels, names and annotations of the speakers' reports. Pure.
//!
//! MetalLB's `ServiceL2Status` has no fields for our data, so that kind needs the annotations. A
//! `SpeakerReport` has fields, and repeats them as annotations for readers of format 2.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::ineligible::Unannounced;
use crate::key::NodeName;
use crate::mac::{Mac, MacError};
use crate::text::is_plain;

/// The most networks that a node reports in [`NETWORKS`], and that are read: no node can
/// withhold whole pools.
pub const MAX_NETWORKS: usize = 64;

/// The most addresses of a Service that are read in one report, where two are usual: no node
/// can exhaust the controller's memory.
const MAX_ADDRESSES: usize = 64;

/// The longest text of [`UNANNOUNCED`] that is read, for the same reason.
const LONGEST_UNANNOUNCED: usize = 32 << 10;

/// Label with the node's name, as MetalLB writes it.
pub const NODE_LABEL: &str = "metallb.io/node";
/// Label with the Service's name, as MetalLB writes it.
pub const SERVICE_NAME_LABEL: &str = "metallb.io/service-name";
/// Label with the Service's namespace, as MetalLB writes it.
pub const SERVICE_NAMESPACE_LABEL: &str = "metallb.io/service-namespace";

/// Annotation with the IPs the node announces and the epoch of its claim on
/// each: `192.0.2.1=7,2001:db8::1=3`.
pub const ANNOUNCES: &str = "ferrolb.io/announces";
/// Annotation with the IPs that the node may not announce because another host
/// on the LAN uses them, and that host's hardware address:
/// `192.0.2.1=02:00:00:00:00:01`. A host that only tests the IP has a question mark behind it.
pub const CONFLICTS: &str = "ferrolb.io/conflicts";
/// Annotation with the IPs that no node may announce, and why, as JSON:
/// `{"192.0.2.1":{"reason":"NoLink","nodes":[{"reason":"NoLink","count":1,"nodes":["a"]}]}}`.
///
/// One speaker reports each such IP: the live member with the highest rank for
/// it, whether it is eligible or not.
pub const UNANNOUNCED: &str = "ferrolb.io/unannounced";

/// Annotation with the addresses of the node's interfaces and their networks, from which
/// the controller learns which addresses no Service can have:
/// `192.0.2.11/24,2001:db8::11/64`.
pub const NETWORKS: &str = "ferrolb.io/networks";

/// The name of the object with [`NETWORKS`], given the value of its [`NODE_LABEL`]. There is one for
/// each node. Names of objects about Services end in a hash of the same length.
#[must_use]
pub fn networks_name(label: &str) -> String {
    format!("{label}-{:032}", 0)
}

/// Annotation with the nodes whose kernel replies to none of this speaker's probes: `a,b`.
pub const SILENT_NODES: &str = "ferrolb.io/silent-nodes";

/// The most nodes that are read from one [`SILENT_NODES`].
const MAX_SILENT_NODES: usize = 64;

/// The name of the object with [`SILENT_NODES`], given the value of its [`NODE_LABEL`]. The object
/// exists only while a node is silent.
#[must_use]
pub fn silent_nodes_name(label: &str) -> String {
    format!("{label}-{:032}", 1)
}

/// The name of the object with what a speaker has witnessed, given the value of its [`NODE_LABEL`].
#[must_use]
pub fn facts_name(label: &str) -> String {
    format!("{label}-{:032}", 2)
}

/// Reads [`SILENT_NODES`], without entries that cannot be node names.
#[must_use]
pub fn read_silent_nodes(text: &str) -> BTreeSet<NodeName> {
    let names = text.split(',').filter(|name| is_plain(name));
    let names = names.filter(|name| !name.is_empty());
    names.take(MAX_SILENT_NODES).map(str::to_owned).collect()
}

/// A host on the LAN that is not a speaker and keeps an IP from being announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ForeignHost {
    pub mac: Mac,
    /// The host only probes whether the IP is free (RFC 5227), and may take the IP.
    #[serde(rename = "probing")]
    pub tests: bool,
}

impl ForeignHost {
    /// What it does with the IP; follows "another host".
    #[must_use]
    pub const fn does(self) -> &'static str {
        if self.tests {
            "is probing it"
        } else {
            "uses it"
        }
    }
}

impl From<Mac> for ForeignHost {
    /// A host that uses the IP.
    fn from(mac: Mac) -> Self {
        Self { mac, tests: false }
    }
}

impl Display for ForeignHost {
    /// As in [`CONFLICTS`].
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.tests { "?" } else { "" };
        write!(f, "{}{mark}", self.mac)
    }
}

impl FromStr for ForeignHost {
    type Err = MacError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let tested = text.strip_suffix('?');
        Ok(Self {
            mac: tested.unwrap_or(text).parse()?,
            tests: tested.is_some(),
        })
    }
}

/// The text of [`NETWORKS`].
#[must_use]
pub fn write_networks(networks: &BTreeSet<IpNet>) -> String {
    let networks = networks.iter().map(ToString::to_string);
    networks.collect::<Vec<_>>().join(",")
}

/// Reads [`NETWORKS`]. Entries that cannot be read are passed over.
#[must_use]
pub fn read_networks(text: &str) -> Vec<IpNet> {
    let networks = text.split(',');
    networks
        .filter_map(|network| network.trim().parse().ok())
        .take(MAX_NETWORKS)
        .collect()
}

/// The text of [`ANNOUNCES`] or [`CONFLICTS`].
#[must_use]
pub fn write<V: Display>(entries: &BTreeMap<IpAddr, V>) -> String {
    let entries = entries.iter().map(|(ip, value)| format!("{ip}={value}"));
    entries.collect::<Vec<_>>().join(",")
}

/// The text of [`UNANNOUNCED`].
#[must_use]
pub fn write_unannounced(entries: &BTreeMap<IpAddr, Unannounced>) -> String {
    // A map of addresses to names and numbers always has a JSON form.
    serde_json::to_string(entries).unwrap_or_default()
}

/// Reads [`ANNOUNCES`]. Entries that cannot be read are passed over: a newer
/// version may have written them.
#[must_use]
pub fn read_announces(text: &str) -> BTreeMap<IpAddr, u64> {
    entries(text)
        .filter_map(|(ip, epoch)| Some((ip, epoch.parse().ok()?)))
        .collect()
}

/// Reads [`CONFLICTS`]. Entries that cannot be read are passed over.
#[must_use]
pub fn read_conflicts(text: &str) -> BTreeMap<IpAddr, ForeignHost> {
    entries(text)
        .filter_map(|(ip, host)| Some((ip, host.parse().ok()?)))
        .collect()
}

/// Reads [`UNANNOUNCED`]; empty where the text cannot be read. What no node can be named
/// is passed over: these names are shown to the owners of Services.
#[must_use]
pub fn read_unannounced(text: &str) -> BTreeMap<IpAddr, Unannounced> {
    if text.len() > LONGEST_UNANNOUNCED {
        return BTreeMap::new();
    }
    let mut all: BTreeMap<IpAddr, Unannounced> = serde_json::from_str(text).unwrap_or_default();
    all.retain(|_, why| why.names().all(is_plain));
    all
}

/// Whether a text can be the name of a network interface.
#[must_use]
pub fn is_interface(name: &str) -> bool {
    // IFNAMSIZ has room for a zero byte, too.
    let fits = (1..16).contains(&name.len());
    fits && name
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && !b"/:,;()".contains(&byte))
}

fn entries(text: &str) -> impl Iterator<Item = (IpAddr, &str)> {
    let pairs = text.split(',').filter_map(|entry| entry.split_once('='));
    let entries = pairs.filter_map(|(ip, value)| Some((ip.trim().parse().ok()?, value.trim())));
    entries.take(MAX_ADDRESSES)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{
        ForeignHost, MAX_NETWORKS, is_interface, read_announces, read_conflicts, read_networks,
        read_unannounced, write, write_networks, write_unannounced,
    };
    use crate::ineligible::{Ineligible, Unannounced, UnannouncedReason};
    use crate::mac::Mac;

    #[test]
    fn what_is_written_is_read_back() {
        let ips = ["192.0.2.1", "2001:db8::1"].map(|ip| ip.parse().unwrap());
        let claims = BTreeMap::from([(ips[0], 7), (ips[1], 3)]);
        assert_eq!(write(&claims), "192.0.2.1=7,2001:db8::1=3");
        assert_eq!(read_announces(&write(&claims)), claims);
        let mac = Mac([2, 0, 0, 0, 0, 1]);
        let hosts = [true, false].map(|tests| ForeignHost { mac, tests });
        let conflicts = BTreeMap::from([(ips[0], hosts[0]), (ips[1], hosts[1])]);
        let text = "192.0.2.1=02:00:00:00:00:01?,2001:db8::1=02:00:00:00:00:01";
        assert_eq!(write(&conflicts), text);
        assert_eq!(read_conflicts(text), conflicts);
    }

    #[test]
    fn reasons_are_read_back() {
        let draining = Ineligible::Draining {
            taint: "going".to_owned(),
        };
        let reasons = [
            ("a".to_owned(), draining),
            ("b".to_owned(), Ineligible::LinkDown),
        ];
        let why = Unannounced::new(&reasons.into());
        let all = BTreeMap::from([("2001:db8::1".parse().unwrap(), why)]);
        let text = write_unannounced(&all);
        let expected = r#"{"2001:db8::1":{"reason":"NoLink","nodes":[{"reason":"LinkDown","count":1,"nodes":["b"]},{"reason":"Draining","taint":"going","count":1,"nodes":["a"]}]}}"#;
        assert_eq!(text, expected);
        assert_eq!(read_unannounced(&text), all);
    }

    #[test]
    fn a_reason_of_a_newer_version_is_read_as_unknown() {
        let text = r#"{"192.0.2.1":{"reason":"NoMoon","nodes":[{"reason":"NoMoon","phase":"new","count":1,"nodes":["a"]}]}}"#;
        let read = read_unannounced(text).into_values().next().unwrap();
        assert_eq!(read.reason, UnannouncedReason::NotAnnounced);
        assert_eq!(read.nodes[0].reason, Ineligible::Unknown);
        assert!(read_unannounced("soon").is_empty());
    }

    #[test]
    fn a_report_cannot_carry_free_text_to_the_owner_of_a_service() {
        assert!(read_conflicts("192.0.2.1=call 555-0100 to get it back").is_empty());
        let unannounced = |node: &str, taint: &str| {
            let reason = Ineligible::Draining {
                taint: taint.to_owned(),
            };
            let why = Unannounced::new(&[(node.to_owned(), reason)].into());
            let all = BTreeMap::from([("192.0.2.1".parse().unwrap(), why)]);
            read_unannounced(&write_unannounced(&all)).len()
        };
        assert_eq!(unannounced("node-1.example.com", "example.com/going"), 1);
        assert_eq!(unannounced("call 555-0100", "going"), 0);
        assert_eq!(unannounced("a", "see http://evil.example"), 0);
        assert_eq!(unannounced(&"a".repeat(400), "going"), 0);
        assert!(is_interface("eth0.100@if7") && is_interface("enp0s31f6"));
        for name in ["", "call me", "a/b", "averylonginterfacename", "eth0)", "é"] {
            assert!(!is_interface(name), "{name}");
        }
    }

    #[test]
    fn a_node_cannot_withhold_a_pool_by_naming_all_its_addresses() {
        let many = (0..1000).map(|number| format!("10.0.{}.{}/32", number / 256, number % 256));
        let text = many.collect::<Vec<_>>().join(",");
        assert_eq!(read_networks(&text).len(), MAX_NETWORKS);
    }

    #[test]
    fn a_report_of_any_length_is_small_once_it_is_read() {
        let many = (0..1000).map(|number| format!("10.0.{}.{}=7", number / 256, number % 256));
        let text = many.collect::<Vec<_>>().join(",");
        assert_eq!(read_announces(&text).len(), super::MAX_ADDRESSES);
        let why = r#"{"192.0.2.1":{"reason":"NoLink","nodes":[]}}"#;
        assert_eq!(read_unannounced(why).len(), 1);
        assert!(read_unannounced(&(why.to_owned() + &" ".repeat(40_000))).is_empty());
    }

    #[test]
    fn networks_are_read_back_with_the_address_of_the_node() {
        let networks = ["192.0.2.11/24", "2001:db8::11/64"].map(|text| text.parse().unwrap());
        let text = write_networks(&networks.into());
        assert_eq!(text, "192.0.2.11/24,2001:db8::11/64");
        assert_eq!(read_networks(&text), networks);
        assert!(read_networks("").is_empty());
    }

    #[test]
    fn entries_that_cannot_be_read_are_passed_over() {
        let read = read_announces("nowhere=1,192.0.2.1,192.0.2.2=soon, 192.0.2.3 = 4 ");
        assert_eq!(read, BTreeMap::from([("192.0.2.3".parse().unwrap(), 4)]));
        assert!(read_announces("").is_empty());
    }
}
