//! Copies the peers' passwords into the one Secret that `ferrolb-bgp` may read.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrolb_core::bgp::Passwords;
use ferrolb_core::config::BgpPeer;
use ferrolb_core::names::{BGP, PASSWORDS_KEY};
use ferrolb_core::text::{Chain, Quoted, is_plain};
use ferrolb_runtime::outage::Outage;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::k8s::input::{Input, Sinks};
use ferrolb_allocation::config::{ConfigNotice, Namespaces, Peers, password};

/// How often the Secrets are read. A watch would need the right to list all Secrets.
const INTERVAL: Duration = Duration::from_secs(10);

/// MetalLB requires this type. It also keeps a peer from naming a token or a TLS key.
const SECRET_TYPE: &str = "kubernetes.io/basic-auth";

/// Keeps the Secret up to date until the configuration has no BGP resources.
pub(super) async fn keep(
    client: &Client,
    namespaces: &Namespaces,
    sinks: &Sinks,
    configured: &mut watch::Receiver<Peers>,
) {
    let mut outage = Outage::default();
    let mut reported = BTreeSet::new();
    loop {
        let (peers, is_last) = match &*configured.borrow_and_update() {
            state @ Peers::Valid(bgp) => (Some(bgp.peers.clone()), !state.are_used()),
            state => (None, !state.are_used()),
        };
        if let Some(peers) = peers {
            match write(client, namespaces, &peers).await {
                Ok((secret, problems)) => {
                    outage = Outage::default();
                    for problem in problems.difference(&reported) {
                        tracing::warn!(problem, "cannot use a BGP password");
                        sinks
                            .input(Input::ConfigNotice(notice(&secret, problem)))
                            .await;
                    }
                    reported = problems;
                }
                Err(error) if !is_last && outage.failed(()) => {
                    tracing::warn!(error = %Chain(&error), "cannot store the BGP passwords; retrying")
                }
                Err(_) => {}
            }
        }
        if is_last || matches!(timeout(INTERVAL, configured.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Writes the Secret if it differs. Returns the Secret and the problems with the peers' passwords.
async fn write(
    client: &Client,
    namespaces: &Namespaces,
    peers: &[BgpPeer],
) -> kube::Result<(Secret, BTreeSet<String>)> {
    let api: Api<Secret> = Api::namespaced(client.clone(), &namespaces.own);
    let mut secret = api.get_opt(BGP).await?.unwrap_or_default();
    let before: Passwords = entry(&secret, PASSWORDS_KEY)
        .and_then(|json| serde_json::from_str(json).ok())
        .unwrap_or_default();
    let mut passwords = Passwords::new();
    let mut problems = BTreeSet::new();
    for peer in peers {
        let of_secret = match &peer.password_secret {
            Some(secret) => Some(read(client, &namespaces.metallb, &secret.name).await),
            None => None,
        };
        let (password, problem) = password(peer, of_secret, before.get(&peer.name));
        problems
            .extend(problem.map(|problem| format!("BGPPeer {}: {problem}", Quoted(&peer.name))));
        passwords.insert(peer.name.clone(), password);
    }
    if passwords != before {
        let bytes = serde_json::to_vec(&passwords).map_err(kube::Error::SerdeError)?;
        secret.data = Some([(PASSWORDS_KEY.to_owned(), ByteString(bytes))].into());
        secret = match secret.metadata.name.replace(BGP.to_owned()) {
            Some(_) => api.replace(BGP, &PostParams::default(), &secret).await?,
            None => api.create(&PostParams::default(), &secret).await?,
        };
    }
    Ok((secret, problems))
}

/// The password in a peer's Secret, or the problem.
async fn read(client: &Client, namespace: &str, name: &str) -> Result<String, String> {
    let problem = |text: &str| {
        format!(
            "passwordSecret {} in namespace {namespace} {text}",
            Quoted(name)
        )
    };
    if !is_plain(name) || name.contains('/') {
        return Err(problem("is not a valid name"));
    }
    match Api::<Secret>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await
    {
        Ok(Some(secret)) => {
            let password =
                entry(&secret, "password").filter(|_| secret.type_.as_deref() == Some(SECRET_TYPE));
            password.map(str::to_owned).ok_or_else(|| {
                problem(&format!(
                    "needs the type {SECRET_TYPE} and the key password"
                ))
            })
        }
        Ok(None) => Err(problem("does not exist")),
        Err(kube::Error::Api(status)) if status.code == 403 => Err(problem(
            "may not be read; apply config/bgp/metallb-secrets.yaml",
        )),
        Err(_) => Err(problem("cannot be read from the API server")),
    }
}

fn entry<'a>(secret: &'a Secret, key: &str) -> Option<&'a str> {
    str::from_utf8(&secret.data.as_ref()?.get(key)?.0).ok()
}

fn notice(secret: &Secret, problem: &str) -> ConfigNotice {
    ConfigNotice {
        kind: "Secret",
        namespace: secret.namespace().unwrap_or_default(),
        name: secret.name_any(),
        uid: secret.uid().unwrap_or_default(),
        reason: "ConfigWarning",
        note: format!("{problem}. The peer keeps its last password, or gets no session"),
    }
}
