//! `ServiceBGPStatus`.

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// ServiceBGPStatus reports the peers to which one node exports the addresses of one Service. The spec is empty.
#[derive(CustomResource, Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "metallb.io",
    version = "v1beta1",
    kind = "ServiceBGPStatus",
    plural = "servicebgpstatuses",
    singular = "servicebgpstatus",
    namespaced,
    status = "ServiceBGPStatusStatus",
    printcolumn = r#"{"name":"Node","type":"string","jsonPath":".status.node"}"#,
    printcolumn = r#"{"name":"Service Name","type":"string","jsonPath":".status.serviceName"}"#,
    printcolumn = r#"{"name":"Service Namespace","type":"string","jsonPath":".status.serviceNamespace"}"#,
    printcolumn = r#"{"name":"Peers","type":"string","jsonPath":".status.peers"}"#
)]
pub struct ServiceBGPStatusSpec {}

/// The node that exports the addresses of a Service, and its peers.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceBGPStatusStatus {
    /// Name of the exporting node.
    pub node: Option<String>,
    /// Name of the Service.
    pub service_name: Option<String>,
    /// Namespace of the Service.
    pub service_namespace: Option<String>,
    /// Names of the peers.
    pub peers: Option<Vec<String>>,
}
