//! MetalLB's resources as types; `config/crd` is generated from them. No schema is stricter than
//! MetalLB's. Also the types of status objects and of `/state`.
//!
//! The `spec` types only generate the CRDs: `ferrolb-core` reads configuration objects
//! in their raw form, to report every fault with its path. Pure: plain types.

pub mod bgp;
pub mod bgp_status;
pub mod crds;
pub mod l2;
pub mod l2_status;
pub mod pool;
pub mod report;
pub mod selector;
pub mod views;
