//! The bench's own host on a LAN: a socket for ARP, a watcher that repeatedly requests
//! one IP, and a station that requests many in turn and hears all announcements.

pub(crate) mod observed;
pub(crate) mod record;
pub(crate) mod socket;
pub(crate) mod station;
pub(crate) mod watcher;
