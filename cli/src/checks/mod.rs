//! The checks behind `status` and `check`. Each turns a snapshot into a summary and findings, or
//! returns `None` if its input could not be read. Checks look at reasons, never at messages. Pure.

pub(crate) mod api_address;
pub(crate) mod bgp;
pub(crate) mod config;
pub(crate) mod gateways;
pub(crate) mod metallb;
pub(crate) mod network;
pub(crate) mod obstacles;
pub(crate) mod outcome;
pub(crate) mod pods;
pub(crate) mod policies;
pub(crate) mod services;
pub(crate) mod sites;
pub(crate) mod surroundings;
