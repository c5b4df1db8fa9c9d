//! Clients with the tokens that the programs have in a cluster, so that a right that is
//! missing in `config/rbac` fails the tests that need it.

use std::path::Path;

use ferrolb_core::names::{CONTROLLER, NAMESPACE, SPEAKER};
use ferrolb_lab::apiserver::ApiServer;
use k8s_openapi::api::authentication::v1::TokenRequest;
use k8s_openapi::api::core::v1::{Pod, ServiceAccount};
use kube::api::{Patch, PatchParams, PostParams};
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, ResourceExt};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::cluster::Cluster;

impl Cluster {
    /// A client with the rights of the controllers.
    pub(crate) async fn restricted(&self) -> Result<Client, Failed> {
        // Made before, because some tests start controllers without an API server.
        with_token(&self.server, &self.controller_token).await
    }

    /// A client with the token of the speaker's pod on this node.
    pub(crate) async fn speaker(&self, node: &str) -> Result<Client, Failed> {
        let name = format!("speaker-{node}");
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
            "spec": {
                "nodeName": node, "serviceAccountName": SPEAKER,
                "containers": [{"name": "speaker", "image": "ferrolb"}],
            },
        });
        let params = PatchParams::apply("tests");
        let pods = self.in_system::<Pod>();
        let pod = pods.patch(&name, &params, &Patch::Apply(pod)).await?;
        let bound = json!({"kind": "Pod", "apiVersion": "v1", "name": name, "uid": pod.uid()});
        let token = token(&self.admin, SPEAKER, json!({"boundObjectRef": bound})).await?;
        with_token(&self.server, &token).await
    }

    /// A client with a token of the speakers that is bound to no pod.
    pub(crate) async fn speaker_without_pod(&self) -> Result<Client, Failed> {
        let token = token(&self.admin, SPEAKER, json!({})).await?;
        with_token(&self.server, &token).await
    }
}

pub(crate) async fn controller_token(admin: &Client) -> Result<String, Failed> {
    token(admin, CONTROLLER, json!({})).await
}

/// A token of a service account in FerroLB's namespace, with more fields of its request.
pub(crate) async fn token(admin: &Client, account: &str, more: Value) -> Result<String, Failed> {
    let mut spec = json!({"audiences": [], "expirationSeconds": 14_400});
    if let (Some(spec), Value::Object(more)) = (spec.as_object_mut(), more) {
        spec.extend(more);
    }
    let request: TokenRequest = serde_json::from_value(json!({"metadata": {}, "spec": spec}))?;
    let accounts: Api<ServiceAccount> = Api::namespaced(admin.clone(), NAMESPACE);
    let params = PostParams::default();
    let request = accounts
        .create_token_request(account, &params, &request)
        .await?;
    Ok(request.status.ok_or("there is no token")?.token)
}

pub(crate) async fn administrator(kubeconfig: &Path) -> Result<Client, Failed> {
    client(kubeconfig, None).await
}

async fn with_token(server: &ApiServer, token: &str) -> Result<Client, Failed> {
    let token = serde_json::from_value(json!({ "token": token }))?;
    client(server.kubeconfig(), Some(token)).await
}

async fn client(kubeconfig: &Path, user: Option<AuthInfo>) -> Result<Client, Failed> {
    let kubeconfig = Kubeconfig::read_from(kubeconfig)?;
    let options = KubeConfigOptions::default();
    let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
    config.auth_info = user.unwrap_or(config.auth_info);
    Ok(ferrolb_runtime::kube::client_with(
        config,
        Default::default(),
    )?)
}
