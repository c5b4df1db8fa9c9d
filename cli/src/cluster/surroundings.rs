//! Reads what `check` needs besides FerroLB's own objects.

use ferrolb_core::providers::{SIGNS, Sign};
use futures::future::join_all;
use serde_json::Value;

use super::reader::{Query, Reader};
use crate::model::manifest::namespace;
use crate::model::{MetalLb, Snapshot, Surroundings};

/// MetalLB under any Helm release name. The controller may list Deployments only by name.
const METALLB_CHART: Sign = Sign {
    provider: "MetalLB",
    resource: ["apps", "v1", "Deployment", "deployments"],
    fields: "",
    labels: "app.kubernetes.io/name=metallb,app.kubernetes.io/component=controller",
};

pub(crate) async fn read(reader: &Reader<'_>, snapshot: &Snapshot) -> Surroundings {
    let (version, providers, proxy, namespace) = tokio::join!(
        reader.json("/version"),
        join_all(
            SIGNS
                .into_iter()
                .chain([METALLB_CHART])
                .map(|sign| provider(reader, sign))
        ),
        reader.get(
            Query::core("configmaps").within("kube-system"),
            "kube-proxy"
        ),
        reader.get(Query::core("namespaces"), &snapshot.install.namespace),
    );
    Surroundings {
        version: reader.or_gap("get /version", version.map(Option::unwrap_or_default)),
        providers: providers
            .into_iter()
            .collect::<Option<Vec<_>>>()
            .map(|lists| lists.concat()),
        proxy,
        namespace,
        metallb: None,
        api_address: None,
        guards: None,
        site_services: None,
    }
}

async fn provider(reader: &Reader<'_>, sign: Sign) -> Option<Vec<(&'static str, Value)>> {
    let [group, version, _, plural] = sign.resource;
    let api = format!("{group}/{version}");
    let objects = reader
        .list(
            Query::new(&api, plural)
                .fields(sign.fields)
                .labels(sign.labels),
        )
        .await?;
    Some(
        objects
            .into_iter()
            .map(|object| (sign.provider, object))
            .collect(),
    )
}

/// MetalLB's installation, even if its controller is already scaled down.
pub(crate) async fn metallb(reader: &Reader<'_>, around: &Surroundings) -> Option<MetalLb> {
    let (_, controller) = around
        .providers
        .as_ref()?
        .iter()
        .find(|(name, _)| *name == METALLB_CHART.provider)?;
    let namespace = namespace(controller).to_owned();
    let config_maps = reader
        .list(Query::core("configmaps").within(&namespace))
        .await;
    // A role that was written for an earlier `check` cannot read these.
    let frr = reader
        .try_list(Query::new("frrk8s.metallb.io/v1beta1", "frrconfigurations"))
        .await;
    let mut owners = controller["metadata"]["ownerReferences"]
        .as_array()
        .into_iter()
        .flatten();
    Some(MetalLb {
        has_operator: owners.any(|owner| owner["kind"] == "MetalLB"),
        frr_configurations: frr.unwrap_or_default(),
        namespace,
        config_maps,
    })
}
