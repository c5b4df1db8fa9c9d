//! The speaker's side of the API server: what it watches, turned into small
//! views and handed to the engine, and the gossip keys.

mod access;
mod other_slices;
mod pods;
mod relay;
mod relist;
mod routes;
mod secret;
mod uninstall;
mod update;
mod watches;

pub use ferrolb_cluster::convert::Accepted;
pub use pods::SpeakerPod;
pub use relist::Refreshes;
pub use secret::watch_gossip_keys;
pub use update::Update;
pub use watches::Watches;
