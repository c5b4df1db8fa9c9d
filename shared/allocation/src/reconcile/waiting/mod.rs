//! Work that the reconciler puts off: until an address is free, the writer is idle, or a fault has
//! lasted. Pure.

pub(super) mod debounce;
pub(super) mod deferred;
pub(super) mod waits;
