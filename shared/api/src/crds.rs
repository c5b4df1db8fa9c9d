//! The CRDs of MetalLB's resources, for the controller and for the files in `config/crd`.

use ferrolb_core::config::Kind;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, CustomResourceDefinitionVersion, CustomResourceSubresourceStatus,
    JSONSchemaProps,
};
use kube::CustomResourceExt;

use crate::bgp::{BFDProfile, BGPAdvertisement, BGPPeer, Community};
use crate::l2::L2Advertisement;
use crate::l2_status::ServiceL2Status;
use crate::pool::IPAddressPool;
use crate::service_bgp_status::ServiceBGPStatus;

/// The first line of each file.
const HEADER: &str = "# Generated from the types in shared/api by `make reference`. Do not edit.\n";

/// The CRD of a kind.
#[must_use]
pub fn of(kind: Kind) -> CustomResourceDefinition {
    match kind {
        Kind::IpAddressPool => IPAddressPool::crd(),
        Kind::L2Advertisement => with_optional_parts(L2Advertisement::crd()),
        Kind::BgpAdvertisement => with_optional_parts(BGPAdvertisement::crd()),
        Kind::BgpPeer => with_v1beta1(with_optional_parts(BGPPeer::crd())),
        Kind::BfdProfile => with_optional_parts(BFDProfile::crd()),
        Kind::Community => with_optional_parts(Community::crd()),
    }
}

/// Allows an object without `spec`, and the `status: {}` that exported objects have.
fn with_optional_parts(mut crd: CustomResourceDefinition) -> CustomResourceDefinition {
    for version in &mut crd.spec.versions {
        let status = CustomResourceSubresourceStatus(serde_json::json!({}));
        version.subresources.get_or_insert_default().status = Some(status);
        let schema = version.schema.get_or_insert_default();
        let root = schema.open_api_v3_schema.get_or_insert_default();
        root.required = None;
        let empty = JSONSchemaProps {
            type_: Some("object".to_owned()),
            ..JSONSchemaProps::default()
        };
        let fields = root.properties.get_or_insert_default();
        fields.entry("status".to_owned()).or_insert(empty);
    }
    crd
}

/// Serves BGPPeer as v1beta1 too. Every field of v1beta1 has the same name and form in v1beta2, so
/// the API server needs no conversion webhook.
fn with_v1beta1(mut crd: CustomResourceDefinition) -> CustomResourceDefinition {
    let stored = crd.spec.versions.first().cloned();
    let older = stored.map(|stored| CustomResourceDefinitionVersion {
        name: "v1beta1".to_owned(),
        storage: false,
        deprecated: Some(true),
        ..stored
    });
    crd.spec.versions.extend(older);
    crd
}

/// The CRDs of all of MetalLB's kinds that FerroLB reads or writes.
pub fn all() -> impl Iterator<Item = CustomResourceDefinition> {
    let statuses = [ServiceL2Status::crd(), ServiceBGPStatus::crd()].map(with_optional_parts);
    Kind::ALL.map(of).into_iter().chain(statuses)
}

/// Name and text of each file in `config/crd`.
///
/// # Errors
/// When a CRD cannot be written as YAML.
pub fn files() -> Result<Vec<(String, String)>, serde_saphyr::ser_error::Error> {
    all()
        .map(|crd| {
            let name = format!("{}.yaml", crd.spec.names.plural);
            let yaml = serde_saphyr::to_string(&crd)?;
            Ok((name, format!("{HEADER}{yaml}")))
        })
        .collect()
}
