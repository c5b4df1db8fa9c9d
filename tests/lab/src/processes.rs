//! Starts a lab's processes, and finds them again.

pub(crate) mod cgroup_records;
pub(crate) mod exits;
pub(crate) mod procs;
pub mod spawn;
