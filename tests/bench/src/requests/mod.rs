//! The Services and clients with which benches compare FerroLB and MetalLB.

pub(crate) mod clients;
pub(crate) mod workloads;

const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(240);
