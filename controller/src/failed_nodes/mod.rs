//! Takes the pods of a failed node out of their Services, long before Kubernetes does. Pure; the
//! tasks are in `k8s::failed_nodes`.
//!
//! Every replica does this, with or without the Lease: the active replica may be on the failed node.

pub mod anti_affinity;
pub mod grace;
pub mod kubelet_probe;
pub mod marks;
pub mod rollouts;
pub(crate) mod steps;
pub mod verdicts;
