//! The tests of `make migration`, which compiles MetalLB.

use crate::control_plane::servers::one_server;
use crate::harness::definition::{Test, in_layout};
use crate::installation::{gitops, migration};

/// Only an API server on a node reaches MetalLB's webhooks.
pub(super) const TESTS: &[Test] = &[
    in_layout(
        "the_documented_migration_from_metallb_keeps_every_address",
        migration::every_service_keeps_its_address,
        one_server,
    ),
    in_layout(
        "the_documented_commits_keep_every_address",
        gitops::every_service_keeps_its_address,
        one_server,
    )
    .spoils_lab(),
];
