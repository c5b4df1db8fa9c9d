//! Tests of installing, upgrading and removing FerroLB.

pub(crate) mod helm;
pub(crate) mod install;
pub(crate) mod migration;
