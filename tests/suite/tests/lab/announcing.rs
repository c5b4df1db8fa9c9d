//! Tests of which node announces an address, and of what FerroLB reports about that.

pub(crate) mod advertisements;
pub(crate) mod announced;
pub(crate) mod dropped_hellos;
pub(crate) mod fitness;
pub(crate) mod one_pod;
pub(crate) mod phones;
pub(crate) mod placement;
pub(crate) mod reasons;
pub(crate) mod sharing;
