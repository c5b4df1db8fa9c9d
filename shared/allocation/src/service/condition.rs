//! The conditions `Allocated` and `Announced` of a Service. Pure.

use ferrolb_api::reason::Reason;
use ferrolb_core::text::shortened;

/// `status` of a condition (`metav1.ConditionStatus`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionStatus {
    True,
    False,
    Unknown,
}

impl ConditionStatus {
    /// The value in the API.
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

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// `status`: whether the Service has what it requests, or whether its addresses
    /// are announced.
    pub status: ConditionStatus,
    /// `reason`: one of a fixed set.
    pub reason: Reason,
    /// `message`: for people.
    pub message: String,
}

/// The longest message of a condition. The API server refuses a status with a message above 32 KiB.
const LONGEST_MESSAGE: usize = 4096;

impl Condition {
    /// A condition whose message is cut to a length that can be written and read.
    #[must_use]
    pub fn new(status: ConditionStatus, reason: Reason, message: String) -> Self {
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
    pub status: ConditionStatus,
    /// `reason`; `None` for a reason of a newer version.
    pub reason: Option<Reason>,
    pub message: String,
    /// `lastTransitionTime`, as read.
    pub since: String,
}

impl ObservedCondition {
    /// Whether the status already shows this condition.
    #[must_use]
    pub fn matches(&self, condition: &Condition) -> bool {
        self.status == condition.status
            && self.reason == Some(condition.reason)
            && self.message == condition.message
    }
}
