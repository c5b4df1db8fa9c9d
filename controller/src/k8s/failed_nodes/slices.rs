//! Reads EndpointSlices, and sets endpoints not ready in place of the EndpointSlice controller, which
//! may have died with the node.
//!
//! The write is what that controller would make of the marked pods. So its successor reverts nothing,
//! and restores the endpoints when the kubelet undoes the marks.

use ferrolb_api::objects::EndpointSlice;
use ferrolb_core::names::CONTROLLER;
use ferrolb_runtime::kube::ReadError;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::{from_value, json};

use crate::failed_nodes::marks::{Endpoint, Slice};

const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";

/// With `publishNotReadyAddresses`, `ready` is always true, and `serving` shows the pod's readiness.
pub(super) fn view(slice: EndpointSlice) -> Option<Slice> {
    let service = slice.labels().get("kubernetes.io/service-name")?.clone();
    let follows_pods = slice
        .labels()
        .get(MANAGED_BY)
        .is_some_and(|manager| manager == SLICE_CONTROLLER);
    let ready = slice
        .endpoints?
        .into_iter()
        .enumerate()
        .filter(|(_, endpoint)| {
            endpoint.conditions.ready != Some(false) && endpoint.conditions.serving != Some(false)
        });
    let ready = ready.map(|(index, endpoint)| Endpoint {
        index,
        pod: endpoint.target_ref.and_then(|target| target.uid),
        node: endpoint.node_name,
    });
    Some(Slice {
        name: slice.metadata.name?,
        version: slice.metadata.resource_version?,
        service,
        follows_pods,
        ready: ready.collect(),
    })
}

/// Sets the endpoints at `indices` not ready, unless the slice has changed since it was listed. Only a
/// JSON Patch can change one item of an atomic list.
pub(super) async fn withdraw(
    api: Api<EndpointSlice>,
    slice: &Slice,
    indices: &[usize],
) -> Result<(), ReadError> {
    let version =
        json!({"op": "replace", "path": "/metadata/resourceVersion", "value": slice.version});
    let mut operations = vec![version];
    for index in indices {
        for condition in ["ready", "serving"] {
            let path = format!("/endpoints/{index}/conditions/{condition}");
            operations.push(json!({"op": "add", "path": path, "value": false}));
        }
    }
    let patch = Patch::Json::<()>(from_value(operations.into()).map_err(kube::Error::SerdeError)?);
    api.patch(&slice.name, &PatchParams::apply(CONTROLLER), &patch)
        .await?;
    Ok(())
}
