//! The frames on the LAN, and which request gets which answer. Pure: bytes and
//! values in, bytes and values out. `arp` is for IPv4 and `ndp` for IPv6; `frame`
//! is either; `emit` has the bytes that we send. `client` is a requester. `hello` is between speakers.
//! `sightings` and `repeats` limit what foreign hosts can cause.

pub mod answer;
pub mod arp;
pub mod bytes;
pub mod client;
mod emit;
pub mod frame;
pub mod hello;
pub mod ndp;
pub mod rate;
pub mod repeats;
pub mod sightings;
