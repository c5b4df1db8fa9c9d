//! Tests of installing, upgrading and removing FerroLB.

pub(crate) mod announce_only;
pub(crate) mod gitops;
pub(crate) mod helm;
pub(crate) mod install;
pub(crate) mod migration;
