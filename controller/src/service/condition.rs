//! FerroLB's conditions of a Service. Their messages also carry what the next leader must know about
//! an address. Pure.

use std::net::IpAddr;

use ferrolb_core::text::shortened;

/// `status` of a condition (`metav1.ConditionStatus`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionStatus {
    /// `True`
    True,
    /// `False`
    False,
    /// `Unknown`
    Unknown,
}

impl ConditionStatus {
    /// Its name in the API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }

    /// From its name in the API; any other text is `Unknown`.
    #[must_use]
    pub fn read(text: &str) -> Self {
        match text {
            "True" => Self::True,
            "False" => Self::False,
            _ => Self::Unknown,
        }
    }
}

/// One of our conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// `status`: whether the Service has what it requests, or whether its addresses
    /// are announced.
    pub status: ConditionStatus,
    /// `reason`: one of a fixed set.
    pub reason: &'static str,
    /// `message`: for people.
    pub message: String,
}

/// The longest message of a condition. The API server refuses the whole status when one
/// has more than 32 KiB; Services, Nodes and people have less patience.
const LONGEST_MESSAGE: usize = 4096;

impl Condition {
    /// A condition whose message is cut to a length that can be written and read.
    #[must_use]
    pub fn new(status: ConditionStatus, reason: &'static str, message: String) -> Self {
        Self {
            status,
            reason,
            message: shortened(message, LONGEST_MESSAGE),
        }
    }
}

/// One of our conditions as read from the API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedCondition {
    /// `status`
    pub status: ConditionStatus,
    /// `reason`
    pub reason: String,
    /// `message`
    pub message: String,
    /// `lastTransitionTime`, as read.
    pub since: String,
}

impl ObservedCondition {
    /// Whether it has this content already.
    #[must_use]
    pub fn matches(&self, condition: &Condition) -> bool {
        self.status == condition.status
            && self.reason == condition.reason
            && self.message == condition.message
    }

    /// Whether the message names an address.
    pub(super) fn names(&self, ip: IpAddr) -> bool {
        self.message
            .split([' ', ',', ';'])
            .any(|word| word.trim_end_matches('.').parse() == Ok(ip))
    }

    /// Whether the message says that the Service keeps an address against a rule.
    pub(super) fn excuses(&self, ip: IpAddr) -> bool {
        self.message.contains(&format!("; but {ip} is "))
    }

    /// Whether the message has these words after an address.
    pub(super) fn says(&self, ip: IpAddr, what: &[&str]) -> bool {
        let words: Vec<&str> = self.message.split_whitespace().collect();
        let mut groups = words.windows(1 + what.len());
        groups.any(|words| words[0].parse() == Ok(ip) && words[1..] == *what)
    }

    /// The addresses that the message of a condition `Announced` is about. Each is
    /// followed by a verb; names of nodes may look like addresses too.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let words = self.message.split_whitespace();
        let pairs = words.clone().zip(words.skip(1));
        let subjects = pairs.filter(|(_, verb)| matches!(*verb, "by" | "is"));
        subjects.filter_map(|(subject, _)| subject.parse().ok())
    }
}
