//! The configuration: from what its sources report (the ConfigMap and MetalLB's
//! resources) to what is accepted and in force. Pure: changes in; configurations,
//! notices and log entries out.

mod accepted;
mod advice;
mod api_pool;
mod bgp_crds;
mod event;
mod implied;
mod maps;
mod namespaces;
mod objects;
mod peers;
mod retained;
mod sources;
#[cfg(test)]
mod tests;

pub use accepted::AcceptedWrite;
pub use api_pool::api_address;
pub use bgp_crds::ROUTING_KINDS;
pub use event::{
    ConfigLog, ConfigMapView, ConfigNotice, ConfigObject, ConfigOutput, Crd, SourceEvent,
};
pub use ferrolb_core::config::map::decode;
pub use maps::LEGACY_CONFIG_MAP;
pub use namespaces::Namespaces;
pub use peers::{Peers, password};
pub use sources::ConfigSources;
