//! Tests of the kernels, NICs and switches of real machines.

pub(crate) mod arp_inspection;
pub(crate) mod hostile_lans;
pub(crate) mod kernels;
pub(crate) mod layouts;
pub(crate) mod nics;
pub(crate) mod own_address;
pub(crate) mod priority;
pub(crate) mod without_ipv6;
