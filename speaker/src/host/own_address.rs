//! Notices that the node has lost its own address, as when a DHCP lease ends. Pure.
//!
//! Such a node can still answer ARP and hellos, but it has no route to clients or to other nodes. Gossip
//! cannot tell the peers, so the node treats the link like a link without carrier. With another address, the node
//! reaches clients, but its kubelet and its network plugin keep the former address until they are restarted.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::special_use::special_use;
use ipnet::IpNet;

use super::interfaces::{Link, Links};

/// A DHCP client that restarts removes the address for a moment.
const PATIENCE: Duration = Duration::from_secs(2);

/// The time between two checks of the kubelet while the address is missing, and until the kubelet has been seen.
const URGENT_CHECKS: Duration = Duration::from_millis(25);
const FIRST_CHECKS: Duration = Duration::from_secs(5);

/// For how long the reply of an unchanged peer counts.
const RELIEF: Duration = Duration::from_secs(5);

/// The address at which peers reach this speaker.
#[derive(Debug)]
pub struct OwnAddress {
    pub ip: IpAddr,
    /// None until a link has had the address.
    home: Option<Home>,
    /// A closed port proves nothing unless the kubelet has listened on loopback.
    has_seen_kubelet: bool,
    last_kubelet_check: Option<Instant>,
}

/// The link that had the address last.
#[derive(Debug)]
struct Home {
    index: u32,
    /// The link's addresses before the loss.
    addresses: Vec<IpNet>,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Present,
    /// The link has another address of the same family. The node serves what it can, unless a peer can do better.
    Replaced {
        since: Instant,
    },
    /// The same, and a peer is known to have its own address still.
    Relieved {
        until: Instant,
    },
    Missing {
        until: Instant,
    },
    Lost,
}

impl OwnAddress {
    #[must_use]
    pub const fn new(ip: IpAddr) -> Self {
        Self {
            ip,
            home: None,
            has_seen_kubelet: false,
            last_kubelet_check: None,
        }
    }

    /// Takes the kernel's links. A link that lacks the address gets its former addresses back, because
    /// without them a pool on its network would look like a routed pool.
    pub fn update(&mut self, links: &mut Links, now: Instant) {
        let has_ip = |link: &&Link| link.addresses.iter().any(|net| net.addr() == self.ip);
        if let Some(link) = links.values().find(has_ip) {
            self.home = Some(Home::on(link, State::Present));
            return;
        }
        let Some(home) = &mut self.home else {
            return;
        };
        match links.get_mut(&home.index) {
            Some(link) if link.addresses.iter().any(|net| can_replace(net, self.ip)) => {
                *home = Home::on(link, home.state.with_other_address(now));
            }
            Some(link) => {
                link.addresses.clone_from(&home.addresses);
                home.state = home.state.without_address(now);
            }
            None => self.home = None,
        }
    }

    /// Whether [`update`](Self::update) is needed although no link has changed.
    #[must_use]
    pub fn is_due(&self, now: Instant) -> bool {
        match self.state() {
            Some(State::Missing { until } | State::Relieved { until }) => now >= until,
            _ => false,
        }
    }

    /// Returns whether the kubelet's port on loopback needs a check, and then expects that check.
    pub fn begin_kubelet_check(&mut self, now: Instant) -> bool {
        let interval = match self.state() {
            _ if !self.has_seen_kubelet => FIRST_CHECKS,
            Some(State::Missing { .. }) => URGENT_CHECKS,
            _ => return false,
        };
        let is_due = self
            .last_kubelet_check
            .is_none_or(|last| now >= last + interval);
        if is_due {
            self.last_kubelet_check = Some(now);
        }
        is_due
    }

    /// In a reboot, systemd can stop the kubelet and the network before the containers. That address will not return.
    pub fn kubelet_checked(&mut self, is_listening: bool, now: Instant) {
        if is_listening {
            self.has_seen_kubelet = true;
        } else if self.has_seen_kubelet
            && let Some(home) = &mut self.home
            && let State::Missing { until } = &mut home.state
        {
            *until = now;
        }
    }

    /// Whether the node has had another address for more than a moment.
    #[must_use]
    pub fn is_replaced(&self, now: Instant) -> bool {
        match self.state() {
            Some(State::Replaced { since }) => now >= since + PATIENCE,
            Some(State::Relieved { .. }) => true,
            _ => false,
        }
    }

    /// A peer has replied at the address that Kubernetes knows for it.
    pub fn unchanged_peer_replied(&mut self, now: Instant) {
        if self.is_replaced(now)
            && let Some(home) = &mut self.home
        {
            home.state = State::Relieved {
                until: now + RELIEF,
            };
        }
    }

    /// The index of the link that must not be used.
    #[must_use]
    pub fn lost_on(&self) -> Option<u32> {
        let home = self.home.as_ref()?;
        matches!(home.state, State::Lost | State::Relieved { .. }).then_some(home.index)
    }

    /// Whether any link has the address.
    #[must_use]
    pub fn is_present(&self) -> bool {
        self.state() == Some(State::Present)
    }

    fn state(&self) -> Option<State> {
        self.home.as_ref().map(|home| home.state)
    }
}

impl Home {
    fn on(link: &Link, state: State) -> Self {
        Self {
            index: link.index,
            addresses: link.addresses.clone(),
            state,
        }
    }
}

impl State {
    fn with_other_address(self, now: Instant) -> Self {
        match self {
            Self::Replaced { .. } => self,
            Self::Relieved { until } if now < until => self,
            _ => Self::Replaced { since: now },
        }
    }

    fn without_address(self, now: Instant) -> Self {
        match self {
            Self::Present | Self::Replaced { .. } => Self::Missing {
                until: now + PATIENCE,
            },
            Self::Missing { until } if now < until => self,
            Self::Missing { .. } | Self::Relieved { .. } | Self::Lost => Self::Lost,
        }
    }
}

/// Neither the link-local fallback of a DHCP client nor a virtual IP gives the node a route to the LAN.
fn can_replace(address: &IpNet, lost: IpAddr) -> bool {
    address.addr().is_ipv4() == lost.is_ipv4()
        && address.prefix_len() < address.max_prefix_len()
        && special_use(address.addr()).is_none()
}

#[cfg(test)]
mod tests {
    use ferrolb_core::mac::Mac;

    use super::*;

    const OWN: &str = "192.0.2.1/24";

    /// The addresses of the links 1, 2 and so on, separated by `|`.
    fn links(addresses: &str) -> Links {
        let link = |(index, addresses): (u32, &str)| Link {
            index,
            name: format!("eth{index}"),
            mac: Mac([2, 0, 0, 0, 0, 1]),
            up: true,
            carrier: true,
            carrier_changes: 1,
            kind: crate::host::interfaces::LinkKind::Plain,
            mtu: 1500,
            default_routes: crate::host::interfaces::DefaultRoutes::default(),
            reverse_path: crate::host::interfaces::Filtering::Harmless,
            master: None,
            addresses: Vec::from_iter(addresses.split_whitespace().map(|net| net.parse().unwrap())),
        };
        let links = (1..).zip(addresses.split('|')).map(link);
        links.map(|link| (link.index, link)).collect()
    }

    /// Takes the links of each second, and returns the seconds in which a link is unusable.
    fn seconds_lost(history: &[&str]) -> Vec<u64> {
        let mut own = OwnAddress::new([192, 0, 2, 1].into());
        let start = Instant::now();
        let mut previous = None;
        let mut lost = Vec::new();
        for (second, addresses) in (0..).zip(history) {
            let now = start + Duration::from_secs(second);
            if previous.replace(addresses) != Some(addresses) || own.is_due(now) {
                own.update(&mut links(addresses), now);
            }
            lost.extend(own.lost_on().map(|_| second));
        }
        lost
    }

    #[test]
    fn a_link_is_unusable_from_two_seconds_after_the_loss_until_it_has_an_address() {
        for rest in [
            "",
            "169.254.7.7/16",
            "2001:db8::1/64",
            "192.0.2.9/32",
            "|192.0.2.2/24",
        ] {
            for next in [OWN, "192.0.2.101/24"] {
                assert_eq!(
                    seconds_lost(&[OWN, rest, rest, rest, rest, next]),
                    [3, 4],
                    "{rest}"
                );
            }
        }
    }

    #[test]
    fn other_changes_leave_all_links_usable() {
        let moved = "|192.0.2.1/24";
        for history in [
            [OWN, "", "", OWN, "", ""],
            ["", "", "", "", "", ""],
            [OWN, moved, moved, moved, moved, moved],
            [
                "198.51.100.1/24|192.0.2.1/24",
                moved,
                moved,
                moved,
                moved,
                moved,
            ],
            ["192.0.2.1/24 2001:db8::1/64", OWN, OWN, OWN, OWN, OWN],
        ] {
            assert_eq!(seconds_lost(&history), [0_u64; 0], "{history:?}");
        }
    }

    #[test]
    fn another_address_makes_a_link_unusable_only_while_an_unchanged_peer_replies() {
        let (mut own, start) = (OwnAddress::new([192, 0, 2, 1].into()), Instant::now());
        let lost = (0..20).filter(|second| {
            let now = start + Duration::from_secs(*second);
            own.update(
                &mut links(if (1..18).contains(second) {
                    "192.0.2.93/24"
                } else {
                    OWN
                }),
                now,
            );
            if !(5..16).contains(second) {
                own.unchanged_peer_replied(now);
            }
            own.lost_on().is_some()
        });
        assert_eq!(Vec::from_iter(lost), [3, 4, 5, 6, 7, 8, 16, 17]);
    }

    #[test]
    fn a_node_whose_kubelet_has_gone_does_not_wait_for_its_address() {
        for (listens, is_lost) in [
            ([true, false], true),
            ([true, true], false),
            ([false, false], false),
        ] {
            let (mut own, mut now) = (OwnAddress::new([192, 0, 2, 1].into()), Instant::now());
            for (addresses, is_listening) in [OWN, ""].into_iter().zip(listens) {
                now += FIRST_CHECKS;
                own.update(&mut links(addresses), now);
                assert!(own.begin_kubelet_check(now) && !own.begin_kubelet_check(now));
                own.kubelet_checked(is_listening, now);
            }
            assert_eq!(own.is_due(now), is_lost, "{listens:?}");
            own.update(&mut links(""), now);
            assert_eq!(own.lost_on().is_some(), is_lost, "{listens:?}");
        }
    }

    #[test]
    fn the_network_of_a_lost_address_is_remembered() {
        let mut own = OwnAddress::new([192, 0, 2, 1].into());
        own.update(&mut links(OWN), Instant::now());
        let mut current = links("");
        own.update(&mut current, Instant::now());
        assert_eq!(current, links(OWN));
    }
}
