//! MetalLB's resources as types; `config/crd` is generated from them. No schema is stricter than
//! MetalLB's. Also the status that the programs exchange: reasons, reports, settings and `/state`.
//! And Kubernetes' own objects, with only the fields that FerroLB reads.
//!
//! The `spec` types only generate the CRDs: `ferrolb-core` reads configuration objects
//! in their raw form, to report every fault with its path. Pure: plain types.

pub mod announcers;
pub mod bgp;
pub mod bgp_status;
pub mod crds;
pub mod former;
pub mod history;
pub mod l2;
pub mod l2_status;
pub mod objects;
pub mod pool;
pub mod reason;
pub mod report;
pub mod selector;
pub mod service_bgp_status;
pub mod settings;
pub mod source_ranges;
pub mod tenure;
mod trimmed;
pub mod views;
