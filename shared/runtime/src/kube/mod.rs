//! How the programs talk to the API server: a client, discovery, watches reduced to three verbs, and
//! Events. The programs wait for an unreachable API server, and never exit because of it.

mod budget;
mod client;
mod connector;
mod discovery;
pub mod events;
mod failover;
mod items;
mod last_answers;
mod list;
mod one_server;
mod relist;
mod selection;
mod watch;

pub use client::{ClientError, client, client_with, config};
pub use discovery::Discovery;
pub use failover::Recovery;
pub use ferrolb_core::change::Change;
pub use last_answers::{LastAnswer, LastAnswers};
pub use list::{ReadError, list};
pub use one_server::OneServer;
pub use relist::{RelistRequests, Relister};
pub use selection::Selection;
pub use watch::{Limit, WatchOptions, object_key, watch, watch_with};
