//! What the administrator is told when a source of the configuration is missing or not read. Pure.

use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::CONFIG_MAP;
use ferrolb_core::text::listed;

use super::Namespaces;
use super::maps::{LEGACY_CONFIG_MAP, MapState};

/// The most pools that one message names.
const NAMED: usize = 3;

/// Why there is no configuration, if a namespace or a right may be the cause.
pub(super) fn unread(
    namespaces: &Namespaces,
    ignored: Option<&ObjectKey>,
    legacy: &MapState,
) -> Option<String> {
    let Namespaces { own, metallb, .. } = namespaces;
    if let Some(pool) = ignored {
        let other = &pool.namespace;
        return Some(format!(
            "IPAddressPool {pool} is ignored, because only namespace {metallb} is read; create the pool there, or start the controller with --metallb-namespace={other} (if MetalLB still runs, follow docs/migrate.md)"
        ));
    }
    let create = format!(
        "there is no configuration; create an IPAddressPool in namespace {metallb}, or ConfigMap {CONFIG_MAP} in {own}"
    );
    match legacy {
        MapState::Forbidden => Some(format!(
            "{create}. If you use MetalLB's old ConfigMap: {}",
            forbidden(metallb)
        )),
        _ => (own != metallb).then_some(create),
    }
}

/// The right to read MetalLB's ConfigMap is missing.
pub(super) fn forbidden(namespace: &str) -> String {
    format!(
        "the controller may not read ConfigMap {namespace}/{LEGACY_CONFIG_MAP}; grant the Role in deploy/overlays/metallb/rbac.yaml"
    )
}

/// MetalLB's ConfigMap exists and is not read.
pub(super) fn superseded(own: &str) -> String {
    format!(
        "Ignored: the configuration comes from IPAddressPools or from ConfigMap {own}/{CONFIG_MAP}. Copy the pools that you still need there"
    )
}

/// All sources of the configuration in force were deleted.
pub(super) fn deleted() -> String {
    format!(
        "Configuration missing: neither ConfigMap {CONFIG_MAP} nor any IPAddressPool exists. This configuration stays in force. To release all addresses, write `pools: []` in ConfigMap {CONFIG_MAP}"
    )
}

/// The advice for pools that were deleted together with their CRD; `None` without pools.
pub(super) fn orphaned(pools: &[&str], namespace: &str) -> Option<String> {
    pools.first()?;
    let names = listed(pools, NAMED);
    Some(format!(
        "Configuration missing: the CRD of IPAddressPool was deleted, and with it {names}. These pools and their advertisements stay in force, and this ConfigMap shows them. Install the CRDs (kubectl apply -k config/crd), then create the objects again in namespace {namespace}. To release a pool, create and delete it"
    ))
}

/// The advice for BGP objects that were deleted together with their CRD.
pub(super) fn lost_routes(objects: &[String], namespace: &str) -> String {
    let names = listed(objects, NAMED);
    format!(
        "a CRD was deleted, and with it {names}. The last configuration and its routes stay in force, and no other change takes effect. Install the CRDs (kubectl apply -k config/crd), then create the objects again in namespace {namespace}. To drop an object, create and delete it"
    )
}
