//! Tests who may read `/state` over the network.

use ferrolb_core::names::NAMESPACE;
use ferrolb_runtime::http::access::{AUDIENCE, Access, AccessDecision};
use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::Outcome;
use crate::accounts::token;
use crate::cluster::Cluster;

const READER: &str = "dashboard";

pub(crate) async fn the_state_page_is_for_those_whom_kubernetes_allows(
    cluster: &mut Cluster,
) -> Outcome {
    let params = PatchParams::apply("tests");
    let account =
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": READER}});
    let accounts = cluster.in_system::<ServiceAccount>();
    accounts
        .patch(READER, &params, &Patch::Apply(account))
        .await?;
    let ours = token(&cluster.admin, READER, json!({"audiences": [AUDIENCE]})).await?;
    let of_the_api_server = token(&cluster.admin, READER, json!({})).await?;
    let programs = [
        cluster.restricted().await?,
        cluster.speaker("node-1").await?,
    ];
    let check = async |token: Option<&str>, expected: AccessDecision| {
        for client in &programs {
            let access = Access::new(client.clone());
            let verdict = access.check([192, 0, 2, 1].into(), token, "/state").await;
            assert_eq!(verdict, expected);
        }
    };
    check(None, AccessDecision::Unknown).await;
    check(Some("invented"), AccessDecision::Unknown).await;
    check(Some(&of_the_api_server), AccessDecision::Unknown).await;
    check(Some(&ours), AccessDecision::Forbidden).await;
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
        "metadata": {"name": READER},
        "roleRef": {
            "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole",
            "name": "ferrolb-state-reader",
        },
        "subjects": [{"kind": "ServiceAccount", "name": READER, "namespace": NAMESPACE}],
    });
    let bindings: Api<ClusterRoleBinding> = Api::all(cluster.admin.clone());
    bindings
        .patch(READER, &params, &Patch::Apply(binding))
        .await?;
    // The authorizer learns of a binding by a watch.
    crate::wait::until("the binding to count", async || {
        let access = Access::new(programs[0].clone());
        match access
            .check([192, 0, 2, 1].into(), Some(&ours), "/state")
            .await
        {
            AccessDecision::Allowed => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    check(Some(&ours), AccessDecision::Allowed).await;
    bindings.delete(READER, &Default::default()).await?;
    Ok(())
}
