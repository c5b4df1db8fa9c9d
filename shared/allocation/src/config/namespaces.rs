//! Where the sources of the configuration are. Pure.

use std::net::IpAddr;

/// The namespaces in which sources are read, and the only source that is a flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Namespaces {
    /// Of the ConfigMaps, and of everything else that is FerroLB's own.
    pub own: String,
    /// The namespace of MetalLB's resources; by default FerroLB's own namespace.
    pub metallb: String,
    /// Of MetalLB's old ConfigMap, which is read only in a namespace that the flag names.
    pub legacy: Option<String>,
    /// `--api-address`, which gets a pool for FerroLB's own namespace.
    pub api_address: Option<IpAddr>,
}

impl Namespaces {
    /// MetalLB's resources are in FerroLB's namespace, unless another is given.
    #[must_use]
    pub fn new(own: String, metallb: Option<String>) -> Self {
        Self {
            legacy: metallb.clone(),
            metallb: metallb.unwrap_or_else(|| own.clone()),
            own,
            api_address: None,
        }
    }
}
