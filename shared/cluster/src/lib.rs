//! What the speaker and `ferrolb-bgp` both watch, cut down to the views of `ferrolb-eligibility`.

pub mod backends;
pub mod convert;
pub mod proxy_watch;
pub mod watches;
