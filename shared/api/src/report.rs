//! The two kinds in which speakers report. Both have the fields of `ServiceL2Status`.

use kube::core::{ApiResource, GroupVersionKind};

use crate::l2_status::ServiceL2Status;

/// Tools built for MetalLB take every `ServiceL2Status` for an announced Service, so all other
/// reports have a kind of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportKind {
    /// `ServiceL2Status`: the node announces an address of the Service.
    L2Status,
    /// `SpeakerReport`: why a Service is not announced, the node's addresses, or silent nodes.
    /// Its status is not a subresource, so one request writes a report.
    Speaker,
}

/// Keeps the two kinds apart in an [id](ReportKind::id).
const PREFIX: &str = "speakerreport/";

impl ReportKind {
    /// Where the API server serves the kind.
    #[must_use]
    pub fn resource(self) -> ApiResource {
        match self {
            Self::L2Status => ApiResource::erase::<ServiceL2Status>(&()),
            Self::Speaker => {
                ApiResource::from_gvk(&GroupVersionKind::gvk("ferrolb.io", "v1", "SpeakerReport"))
            }
        }
    }

    /// The name of a watch of this kind, for logs and metrics.
    #[must_use]
    pub fn watch_name(self) -> &'static str {
        match self {
            Self::L2Status => "ServiceL2Statuses",
            Self::Speaker => "SpeakerReports",
        }
    }

    /// Identifies an object among the objects of both kinds.
    #[must_use]
    pub fn id(self, name: &str) -> String {
        match self {
            Self::L2Status => name.to_owned(),
            Self::Speaker => format!("{PREFIX}{name}"),
        }
    }

    /// The kind and the name in an id.
    #[must_use]
    pub fn split(id: &str) -> (Self, &str) {
        id.strip_prefix(PREFIX)
            .map_or((Self::L2Status, id), |name| (Self::Speaker, name))
    }
}
