//! Kubernetes objects with only the fields that FerroLB reads; the parser skips the
//! others. A tenant decides how large the annotations of a Service are, and a Node's
//! status names all its images. Pure.

use k8s_openapi::api::core::v1::{NodeAddress, NodeCondition, ServiceSpec, ServiceStatus, Taint};
use k8s_openapi::api::discovery::v1::EndpointPort;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::trimmed::metadata;

#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::core::v1::Service")]
pub struct Service {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
    pub spec: Option<ServiceSpec>,
    pub status: Option<ServiceStatus>,
}

#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::core::v1::Node")]
pub struct Node {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
    /// What it should be like.
    #[serde(default)]
    pub spec: NodeSpec,
    #[serde(default)]
    pub status: NodeStatus,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeSpec {
    /// `podCIDRs`: the ranges of its pods.
    #[serde(rename = "podCIDRs")]
    pub pod_cidrs: Option<Vec<String>>,
    pub taints: Option<Vec<Taint>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct NodeStatus {
    pub addresses: Option<Vec<NodeAddress>>,
    pub conditions: Option<Vec<NodeCondition>>,
    #[serde(default, rename = "nodeInfo")]
    pub node_info: NodeInfo,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct NodeInfo {
    #[serde(default, rename = "bootID")]
    pub boot_id: String,
}

#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::core::v1::Namespace")]
pub struct Namespace {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
}

#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::core::v1::Pod")]
pub struct Pod {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
    /// Where it is to run.
    #[serde(default)]
    pub spec: PodSpec,
    #[serde(default)]
    pub status: PodStatus,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodSpec {
    /// The node that it was assigned to.
    pub node_name: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodStatus {
    #[serde(rename = "podIP")]
    pub pod_ip: Option<String>,
    pub container_statuses: Option<Vec<ContainerStatus>>,
    pub conditions: Option<Vec<PodCondition>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct PodCondition {
    /// Such as `Ready`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// Why the condition has this status.
    pub reason: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct ContainerStatus {
    #[serde(default)]
    pub name: String,
    /// Nothing if that is not known.
    pub state: Option<ContainerState>,
}

/// `state` of a container: one of its fields is set.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct ContainerState {
    pub running: Option<IgnoredAny>,
}

#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::discovery::v1::EndpointSlice")]
#[serde(rename_all = "camelCase")]
pub struct EndpointSlice {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
    /// `IPv4`, `IPv6` or `FQDN`.
    #[serde(default)]
    pub address_type: String,
    /// Empty or `null` for the selected pods that have none of the named target ports.
    pub ports: Option<Vec<IgnoredAny>>,
    /// Where the Service's pods are; `null` without any.
    pub endpoints: Option<Vec<Endpoint>>,
}

/// An endpoint of a Service.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    #[serde(default)]
    pub addresses: Vec<String>,
    /// None for an endpoint outside of the cluster.
    pub node_name: Option<String>,
    /// Whether it can be used.
    #[serde(default)]
    pub conditions: EndpointConditions,
    /// A manually entered endpoint may have no pod.
    pub target_ref: Option<TargetRef>,
}

/// An EndpointSlice, for a reader that needs to know where the packets go.
#[derive(Resource, Debug, Clone, Default, Deserialize)]
#[resource(inherit = "k8s_openapi::api::discovery::v1::EndpointSlice")]
pub struct AddressSlice {
    /// Without annotations of others.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
    pub ports: Option<Vec<EndpointPort>>,
    /// `null` without any.
    pub endpoints: Option<Vec<AddressEndpoint>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AddressEndpoint {
    /// IP addresses, or names in a slice of type `FQDN`.
    pub addresses: Vec<String>,
    /// The pod's own name in DNS, below the Service's name.
    pub hostname: Option<IgnoredAny>,
    /// None for an endpoint outside of the cluster.
    pub node_name: Option<String>,
    /// Whether it can be used.
    pub conditions: EndpointConditions,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct TargetRef {
    /// `metadata.uid` of the pod.
    pub uid: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub struct EndpointConditions {
    /// Nothing means yes.
    pub ready: Option<bool>,
    /// Ready, whether it is terminating or not.
    pub serving: Option<bool>,
    pub terminating: Option<bool>,
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1;
    use kube::Resource;
    use serde_json::json;

    use super::{EndpointSlice, Node, Service};

    #[test]
    fn they_are_requested_like_the_whole_objects() {
        assert_eq!(
            Service::url_path(&(), None),
            v1::Service::url_path(&(), None)
        );
        let slices = EndpointSlice::url_path(&(), Some("default"));
        assert_eq!(
            slices,
            "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
        );
    }

    #[test]
    fn what_is_absent_or_null_is_read_too() {
        let bare = json!({"metadata": {"name": "a"}});
        let node: Node = serde_json::from_value(bare).unwrap();
        assert!(node.status.conditions.is_none());
        let slice = json!({"metadata": {"name": "a"}, "addressType": "IPv4", "endpoints": null});
        let slice: EndpointSlice = serde_json::from_value(slice).unwrap();
        assert!(slice.endpoints.is_none());
    }
}
