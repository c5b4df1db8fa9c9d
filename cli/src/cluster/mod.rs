//! Reads the cluster with the caller's own rights.

pub(crate) mod allocation;
pub(crate) mod api_address;
pub(crate) mod collect;
pub(crate) mod connect;
pub(crate) mod guards;
pub(crate) mod page_cache;
pub(crate) mod pods;
pub(crate) mod reader;
pub(crate) mod record;
pub(crate) mod sites;
pub(crate) mod subject;
pub(crate) mod surroundings;
