//! How both programs talk to the API server: a client, discovery, watches
//! reduced to three verbs, and Events. An API server that refuses connections is
//! waited for; it is never a reason to exit.

mod client;
mod discovery;
pub mod events;
mod items;
mod last_answers;
mod list;
pub mod objects;
mod room;
mod selection;
mod trimmed;
mod watch;

pub use client::{ClientError, client};
pub use discovery::Discovery;
pub use ferrolb_core::change::Change;
pub use last_answers::{LastAnswer, LastAnswers};
pub use list::{ReadError, list};
pub use selection::Selection;
pub use watch::{Limit, object_key, watch, watch_within};
