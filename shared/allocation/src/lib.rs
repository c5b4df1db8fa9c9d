//! Decides on the accepted configuration, and on each Service's addresses and conditions. The controller carries the
//! decisions out, and `kubectl ferrolb plan` shows them in advance. Pure.

pub mod allocator;
pub mod config;
pub mod decide;
pub mod forecast;
pub mod reconcile;
pub mod service;
#[cfg(test)]
mod tests;
pub mod view;
