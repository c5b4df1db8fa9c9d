//! Traffic to a lab, and what its clients observe.

pub mod connections;
pub mod crowd;
pub mod observe;
pub mod phone;
pub mod pod;
pub mod pod_logs;
pub mod probe;
pub mod sessions;
pub mod udp_flow;
