//! Writes statuses, Events, the accepted configuration and the gossip Secret.

pub(super) mod accepted_config;
pub mod background;
pub mod crds;
pub mod events;
mod failure;
pub mod history;
mod queue;
pub mod secret;
pub mod status;
