//! The tests of `make migration`, which compiles MetalLB.

use crate::harness::definition::{Test, once};
use crate::installation::migration;

pub(super) const TESTS: &[Test] = &[once(
    "the_documented_migration_from_metallb_keeps_every_address",
    migration::every_service_keeps_its_address,
)];
