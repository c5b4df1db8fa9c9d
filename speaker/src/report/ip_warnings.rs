//! Warnings about IPs, for the log. If a node fails or loses its link, one cause can concern
//! thousands of IPs at once: that is one line, not thousands. Pure.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::reason::Reason;
use ferrolb_core::ineligible::UnannouncedReason;

/// For how long IPs are collected before they are logged.
const COLLECTED: Duration = Duration::from_secs(1);

/// The most IPs that one line names.
const EXAMPLES: usize = 3;

/// What is wrong with an IP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// No node may announce it.
    NoNode(UnannouncedReason),
    /// The Services that share it have no eligible node in common.
    NoCommonNode,
}

impl Cause {
    /// What the log says of so many IPs.
    #[must_use]
    pub const fn text(self, ips: usize) -> &'static str {
        match (self, ips) {
            (Self::NoNode(_), 1) => "no node may announce this IP",
            (Self::NoNode(_), _) => "no node may announce these IPs",
            (Self::NoCommonNode, 1) => {
                "the Services that share this IP have no eligible node in common; not all are \
                 reachable"
            }
            (Self::NoCommonNode, _) => {
                "the Services that share one of these IPs have no eligible node in common; not all \
                 are reachable"
            }
        }
    }

    /// Why no node may announce the IP, in one word.
    #[must_use]
    pub fn reason(self) -> Option<&'static str> {
        match self {
            Self::NoNode(reason) => Some(Reason::from(reason).as_str()),
            Self::NoCommonNode => None,
        }
    }
}

/// An IP that a line names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Example {
    pub ip: IpAddr,
    pub services: String,
    /// The nodes and their reasons, if there is more to say than the cause.
    pub why: Option<String>,
}

impl Display for Example {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.ip, self.services)?;
        match &self.why {
            Some(why) => write!(f, ": {why}"),
            None => Ok(()),
        }
    }
}

/// The IPs with one cause.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub ips: usize,
    /// The first few IPs.
    pub examples: Vec<Example>,
}

/// The IPs that have not been logged yet.
#[derive(Debug, Default)]
pub struct IpWarnings {
    /// When the first pending warning arrived.
    since: Option<Instant>,
    groups: BTreeMap<Cause, Group>,
}

impl IpWarnings {
    /// Adds a warning about one IP. `example` is called only if the Event will name that IP.
    pub fn add(&mut self, cause: Cause, example: impl FnOnce() -> Example, now: Instant) {
        self.since.get_or_insert(now);
        let group = self.groups.entry(cause).or_default();
        group.ips += 1;
        if group.examples.len() < EXAMPLES {
            group.examples.push(example());
        }
    }

    /// What is to be logged now: one line for each cause, at most once a second.
    pub fn take_due(&mut self, now: Instant) -> BTreeMap<Cause, Group> {
        match self.since {
            Some(since) if now >= since + COLLECTED => std::mem::take(self).groups,
            _ => BTreeMap::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::Instant;

    use ferrolb_core::ineligible::UnannouncedReason::{NoEndpoint, NoLink};

    use super::{COLLECTED, Cause, EXAMPLES, Example, IpWarnings};

    fn example(ip: IpAddr) -> Example {
        Example {
            ip,
            services: "default/web".to_owned(),
            why: Some("link down on a".to_owned()),
        }
    }

    #[test]
    fn ten_thousand_ips_without_a_node_are_one_line_for_each_reason() {
        let (mut warnings, now) = (IpWarnings::default(), Instant::now());
        for number in 0..10_000 {
            let reason = if number < 9_000 { NoLink } else { NoEndpoint };
            let ip = Ipv4Addr::from_bits(number).into();
            warnings.add(Cause::NoNode(reason), || example(ip), now);
        }
        assert!(warnings.take_due(now + COLLECTED / 2).is_empty());
        let lines = warnings.take_due(now + COLLECTED);
        let lines = lines.iter();
        let lines = lines.map(|(cause, group)| (*cause, group.ips, group.examples.len()));
        assert_eq!(
            lines.collect::<Vec<_>>(),
            [
                (Cause::NoNode(NoEndpoint), 1_000, EXAMPLES),
                (Cause::NoNode(NoLink), 9_000, EXAMPLES),
            ]
        );
        assert!(warnings.take_due(now + COLLECTED * 2).is_empty());
    }

    #[test]
    fn an_example_names_the_ip_its_services_and_what_its_nodes_lack() {
        let shown = example(Ipv4Addr::new(192, 0, 2, 1).into()).to_string();
        assert_eq!(shown, "192.0.2.1 (default/web): link down on a");
    }
}
