//! The lab: a real Kubernetes cluster on one machine, without a container engine. One
//! network namespace is the LAN, one holds the control plane, one is the client, and
//! each node is a tree of namespaces with containerd, kubelet and kube-proxy in it.
//!
//! The program `lab` is a thin command line around this library; the test suites use
//! the same functions, mostly through [`lab::Lab`]. This file only declares the modules.

pub mod api_address;
pub mod apiserver;
pub mod bgp;
mod cgroup;
mod cgroup_records;
pub mod chaos;
pub mod child;
mod components;
pub mod conformance;
pub mod connections;
mod control_plane;
mod coredns;
mod credentials;
pub mod demo;
pub mod dirs;
mod down;
mod env_file;
pub mod error;
mod exits;
pub mod failed_nodes;
mod faults;
mod ferrolb;
pub mod files;
mod flags;
mod flannel;
pub mod forwarding;
pub mod interrupt;
pub mod lab;
mod lan;
mod logs;
pub mod metallb;
pub mod netns;
pub mod node;
pub mod observe;
mod options;
mod packages;
pub mod pauses;
mod pki;
pub mod plan;
pub mod pod;
pub mod policies;
pub mod probe;
mod procs;
pub mod progress;
pub mod relay;
pub mod router;
pub mod run;
pub mod servers;
pub mod spawn;
pub mod status;
pub mod tools;
pub mod udp_flow;
mod up;
pub mod wait;

pub use error::LabError;
pub use up::build;
