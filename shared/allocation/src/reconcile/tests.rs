//! The reconciler against a model of the API server.

mod announced;
mod bgp;
mod cases;
mod conflicts;
mod events;
mod nodes;
mod orders;
mod others;
mod pools;
mod random;
mod server;
mod sharing;
mod sources;
mod stable;
mod status;
mod tenure;
mod undo;
mod work;
