//! Builds the report of each command from a snapshot. Pure.

mod detours;
pub(crate) mod drain;
pub(crate) mod drill;
pub(crate) mod events;
pub(crate) mod explain;
pub(crate) mod lists;
mod node_roles;
mod one_pod;
mod source_ranges;
pub(crate) mod status;
