//! The lab: a real Kubernetes cluster on one machine, without a container engine. One
//! network namespace is the LAN, one holds the control plane, one is the client, and
//! each node is a tree of namespaces with containerd, kubelet and kube-proxy in it.
//!
//! The program `lab` is a thin command line around this library; the test suites use
//! the same functions, mostly through [`lab::Lab`]. Callers name a public module without its folder.

pub mod apiserver;
pub mod chaos;
mod clients;
mod cluster;
mod commands;
pub mod demo;
pub mod dirs;
pub mod error;
mod host;
pub mod lab;
mod options;
pub mod plan;
mod processes;
mod scenarios;
pub mod status;
pub mod tools;

pub use clients::{connections, crowd, observe, phone, pod, pod_logs, probe, sessions, udp_flow};
pub use cluster::{node, relay};
pub use commands::up::build;
pub use error::LabError;
pub use host::{child, files, interrupt, netns, progress, run, stalls, wait};
pub use processes::spawn;
pub use scenarios::{
    api_address, bgp, conformance, failed_nodes, firewall, forwarding, metallb, one_pod, pauses,
    policies, router, servers,
};
