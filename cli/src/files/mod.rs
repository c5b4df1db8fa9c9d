//! `check -f` and `plan`: reads manifests and configuration files with the controller's reader.

pub(crate) mod check;
pub(crate) mod documents;
pub(crate) mod edits;
pub(crate) mod input;
mod positions;
mod schema;
pub(crate) mod select;
