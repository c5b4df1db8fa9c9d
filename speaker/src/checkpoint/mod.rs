//! The checkpoint that a speaker leaves for the next speaker in its pod: the desired IPs, the peers'
//! addresses, and its own claims. With a checkpoint, a restarted speaker answers again even while the
//! API server is down. Pure except `storage`, which reads and writes the files.

pub mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::layer2::election::Epoch;
use crate::layer2::policy::{DesiredIp, DesiredIps};

/// The shortest time between two versions.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// When this was so, in seconds since 1970.
    pub written: u64,
    /// Where the other speakers receive gossip.
    pub peers: BTreeSet<SocketAddr>,
    /// The networks of the pools.
    pub networks: Vec<IpNet>,
    /// The desired IPs, and who may announce them.
    #[serde(serialize_with = "write_desired", deserialize_with = "read_desired")]
    pub desired: DesiredIps,
    pub claims: BTreeMap<IpAddr, Epoch>,
}

/// Decides when the state is to be kept: soon after a change, but not with every one.
#[derive(Debug, Default)]
pub struct Schedule {
    changed: bool,
    last: Option<Instant>,
}

impl Schedule {
    pub fn changed(&mut self) {
        self.changed = true;
    }

    /// Whether to keep the state now; then it counts as kept.
    pub fn is_due(&mut self, now: Instant) -> bool {
        let due = self.changed && self.last.is_none_or(|last| now >= last + PAUSE);
        if due {
            *self = Self {
                changed: false,
                last: Some(now),
            };
        }
        due
    }
}

/// Writes only the nodes that may announce an IP, and groups the IPs that have the same nodes. Such IPs
/// share one allocation, which is serialized once, because the checkpoint is written every second while
/// anything changes.
fn write_desired<S: Serializer>(desired: &DesiredIps, to: S) -> Result<S::Ok, S::Error> {
    let mut shared: BTreeMap<*const DesiredIp, (&DesiredIp, Vec<IpAddr>)> = BTreeMap::new();
    for (ip, desired) in desired {
        let known = shared.entry(Arc::as_ptr(desired));
        known.or_insert((&**desired, Vec::new())).1.push(*ip);
    }
    let mut groups: BTreeMap<String, (DesiredIp, Vec<IpAddr>)> = BTreeMap::new();
    for (desired, ips) in shared.into_values() {
        let nodes = desired.nodes.iter();
        let nodes = nodes.filter(|(_, node)| node.ineligible.is_none());
        let desired = DesiredIp {
            nodes: nodes
                .map(|(name, node)| (name.clone(), node.clone()))
                .collect(),
            without_endpoint: [].into(),
            ..*desired
        };
        let text = serde_json::to_string(&desired).map_err(S::Error::custom)?;
        let group = groups.entry(text).or_insert((desired, Vec::new()));
        group.1.extend(ips);
    }
    to.collect_seq(groups.values())
}

fn read_desired<'de, D: Deserializer<'de>>(from: D) -> Result<DesiredIps, D::Error> {
    let groups = Vec::<(DesiredIp, Vec<IpAddr>)>::deserialize(from)?;
    let ips = groups.into_iter().flat_map(|(nodes, ips)| {
        let nodes = Arc::new(nodes);
        ips.into_iter().map(move |ip| (ip, Arc::clone(&nodes)))
    });
    Ok(ips.collect())
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use super::{Checkpoint, PAUSE, Schedule};
    use crate::host::interfaces::Patterns;
    use crate::layer2::policy::{DesiredIp, Ineligible, Interfaces, NodeEligibility};

    fn ip(number: u32) -> IpAddr {
        Ipv4Addr::from_bits(0x0a4d_0000 + number).into()
    }

    /// Each IP may be announced by a few of thirty nodes.
    fn state(ips: u32) -> Checkpoint {
        let named = NodeEligibility {
            interfaces: Interfaces::named(Patterns::new(["eth*".to_owned()])),
            score: 7,
            ..NodeEligibility::default()
        };
        let desired = |ip: u32| {
            let nodes = [ip % 30, ip % 7].map(|node| (format!("node-{node}"), named.clone()));
            Arc::new(DesiredIp {
                spread: Some(ferrolb_core::forwarding::SpreadBy::Client),
                nodes: nodes.into(),
                no_common_node: ip.is_multiple_of(2),
                without_endpoint: [].into(),
            })
        };
        Checkpoint {
            written: 1_766_000_000,
            peers: [([192, 0, 2, 1], 9618).into()].into(),
            networks: vec!["10.77.0.0/16".parse().unwrap()],
            desired: (0..ips)
                .map(|number| (ip(number), desired(number)))
                .collect(),
            claims: (0..ips).map(|number| (ip(number), 3)).collect(),
        }
    }

    #[test]
    fn the_state_is_read_back_and_grows_with_the_ips_alone() {
        for ips in [1, 100, 10_000] {
            let state = state(ips);
            let text = serde_json::to_vec(&state).unwrap();
            assert!(text.len() < 40_000 + 40 * ips as usize, "{}", text.len());
            assert_eq!(serde_json::from_slice::<Checkpoint>(&text).unwrap(), state);
        }
    }

    #[test]
    fn nodes_that_may_not_announce_are_not_kept() {
        let mut state = state(1);
        let desired = Arc::make_mut(state.desired.get_mut(&ip(0)).unwrap());
        let excluded = NodeEligibility {
            ineligible: Some(Ineligible::NoEndpoint),
            ..NodeEligibility::default()
        };
        desired.nodes.insert("excluded".to_owned(), excluded);
        let text = serde_json::to_string(&state).unwrap();
        assert!(!text.contains("excluded"));
    }

    #[test]
    fn a_burst_of_changes_is_kept_once_a_second() {
        let mut schedule = Schedule::default();
        let start = Instant::now();
        assert!(!schedule.is_due(start));
        let saved = (0..300).filter(|turn| {
            schedule.changed();
            schedule.is_due(start + Duration::from_millis(10) * *turn)
        });
        assert_eq!(saved.count(), 3);
        assert!(schedule.is_due(start + PAUSE * 9), "the last change too");
        assert!(!schedule.is_due(start + PAUSE * 99));
    }
}
