//! What the engine hears of the API server. Pure.

use std::time::Instant;

use ferrolb_cluster::backends::{Backends, Frontend};
use ferrolb_cluster::convert::Accepted;
use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};
use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;

use super::pods::SpeakerPod;
use ferrolb_eligibility::{NodeView, ServiceView, SliceView};

/// A change in the API server's objects.
#[derive(Debug)]
pub enum Update {
    /// A Service; none when it is gone or not ours.
    Service(Change<ServiceView>),
    Slice(Change<SliceView>),
    /// The ports of a Service; only with forwarding.
    Frontend(Change<Frontend>),
    /// The addresses in an EndpointSlice; only with forwarding.
    Backends(Change<Backends>),
    /// A route that makes Services sticky; only with forwarding.
    Route(RouteKind, Change<StickyRoute>),
    /// Whether the watches for forwarding ignore some objects for lack of memory.
    Ignoring(bool),
    /// Whether the speakers' DaemonSet has been deleted; only with forwarding.
    Uninstalled(bool),
    Node(Change<NodeView>),
    /// A speaker's pod, by name.
    Pod(Change<(ObjectKey, SpeakerPod)>),
    /// The configuration that the controller has accepted.
    Config(Change<Accepted>),
    /// Whether the API server answers. If it hangs, that shows after a while only.
    Access(bool),
    /// Whether requests to the API server fail. Unlike a hang, a failure shows at once.
    Failing(bool),
    /// The updates so far include every change of eligibility that the API server had at this time.
    Listed(Instant),
    /// The same for the changes that concern forwarding.
    Resumed(Option<Instant>),
}
