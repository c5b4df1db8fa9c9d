//! One thing that the user should know, with the next step and a place in the book.

use serde::Serialize;

/// In ascending order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Level {
    Note,
    Ok,
    Warning,
    Unknown,
    Problem,
}

impl Level {
    /// The worst level of these findings. Notes do not count.
    pub(crate) fn of(findings: &[Finding]) -> Self {
        findings
            .iter()
            .map(|finding| finding.level)
            .fold(Self::Ok, Self::max)
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Problem => "problem",
        }
    }

    pub(crate) fn finding(
        self,
        reason: &str,
        subject: &str,
        message: impl Into<String>,
    ) -> Finding {
        Finding {
            level: self,
            reason: reason.to_owned(),
            subject: subject.to_owned(),
            message: message.into(),
            next: None,
            docs: None,
        }
    }
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Finding {
    pub(crate) level: Level,
    /// One word on which scripts may rely.
    pub(crate) reason: String,
    pub(crate) subject: String,
    pub(crate) message: String,
    pub(crate) next: Option<String>,
    pub(crate) docs: Option<&'static str>,
}

impl Finding {
    pub(crate) fn next(mut self, step: impl Into<String>) -> Self {
        self.next = Some(step.into());
        self
    }

    pub(crate) fn see(mut self, place: &'static str) -> Self {
        self.docs = Some(place);
        self
    }
}
