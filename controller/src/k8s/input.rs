//! The messages from the watches to the engine, and their channels.

use ferrolb_api::report::ReportKind;
use ferrolb_core::change::Change;
use ferrolb_core::selector::Labels;
use ferrolb_runtime::kube::LastAnswers;
use tokio::sync::{mpsc, watch};

use crate::history::Inbox;
use ferrolb_allocation::config::{ConfigNotice, SourceEvent};
use ferrolb_allocation::reconcile::{
    Announcement, BgpReport, ClusterChange, ConfigState, PoolObject,
};
use ferrolb_allocation::service::ServiceView;

/// What the watches report. Objects that are in our namespace or in none go by
/// their names.
#[derive(Debug)]
pub enum Input {
    Services(Box<Change<ServiceView>>),
    Namespaces(Change<(String, Labels), String>),
    /// The configuration of all sources, and `metadata.uid` of the ConfigMap.
    Config(ConfigState, Option<String>),
    /// Something to report about an object of the configuration.
    ConfigNotice(ConfigNotice),
    /// Nodes and other objects that use addresses.
    Cluster(ClusterChange),
    Announcements(ReportKind, Change<Announcement, String>),
    /// The number of speaker pods that report.
    Speakers(usize),
    Bgp(Change<BgpReport, String>),
    /// `IPAddressPool`s as objects with a status.
    Pools(Change<PoolObject, String>),
}

/// Where the watches send what they see. The other ends are gone only when the
/// watches are about to be aborted.
#[derive(Debug, Clone)]
pub(super) struct Sinks {
    pub(super) inputs: mpsc::Sender<Input>,
    /// To the reader of the configuration.
    pub(super) events: mpsc::Sender<SourceEvent>,
    /// When the API server last answered each watch.
    pub(super) answers: LastAnswers,
    pub(super) history: watch::Sender<Inbox>,
}

impl Sinks {
    pub(super) async fn input(&self, input: Input) {
        let _aborted = self.inputs.send(input).await;
    }

    pub(super) async fn event(&self, event: SourceEvent) {
        let _aborted = self.events.send(event).await;
    }
}
