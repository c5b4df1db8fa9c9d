//! The tests of `make migration`, which compiles MetalLB.

use crate::harness::definition::{Test, once};
use crate::installation::{gitops, migration};

pub(super) const TESTS: &[Test] = &[
    once(
        "the_documented_migration_from_metallb_keeps_every_address",
        migration::every_service_keeps_its_address,
    ),
    once(
        "the_documented_commits_keep_every_address",
        gitops::every_service_keeps_its_address,
    )
    .spoils_lab(),
];
