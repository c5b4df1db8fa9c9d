//! The machine's files, programs, namespaces and cgroups. Nothing here knows of a lab.

pub(crate) mod cgroup;
pub mod child;
pub mod files;
pub mod interrupt;
pub mod netns;
pub(crate) mod packages;
pub mod progress;
pub mod run;
pub mod stalls;
pub mod wait;
