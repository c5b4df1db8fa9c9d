//! Merges the kubeconfig files and the flags by kubectl's rules. Kube's own loader refuses missing
//! files, empty fields and many values of `NO_PROXY`.

use std::env;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::ByteString;
use kube::Config;
use kube::config::{AuthInfo, Cluster, Kubeconfig, KubeconfigError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{kubectl, proxy};
use crate::args::{Connection, Credentials};

pub(super) async fn load(flags: &Connection) -> Result<Config> {
    let file = read(flags).await?;
    let context = flags
        .context
        .iter()
        .chain(&file.current_context)
        .find(|name| !name.is_empty());
    let context = entry(
        "context",
        context,
        file.contexts
            .iter()
            .map(|named| (&named.name, &named.context)),
    )?;
    let cluster = flags.cluster.as_ref().or(Some(&context.cluster));
    let mut cluster = entry(
        "cluster",
        cluster,
        file.clusters
            .iter()
            .map(|named| (&named.name, &named.cluster)),
    )?;
    let users = file
        .auth_infos
        .iter()
        .map(|named| (&named.name, &named.auth_info));
    let user = match &flags.credentials.user {
        Some(name) => entry("user", Some(name), users)?,
        // The flags may supply the credentials of a user that the file lacks.
        None => entry("user", context.user.as_ref(), users).unwrap_or_default(),
    };
    cluster = without_empty_fields(&cluster)?;
    override_cluster(&mut cluster, flags);
    let mut config = match &cluster.server {
        Some(server) => config(server, &cluster, without_empty_fields(&user)?)?,
        None => Config::incluster().ok().context(
            "found no current context with a server; set KUBECONFIG, --kubeconfig or --context",
        )?,
    };
    override_user(&mut config.auth_info, &flags.credentials);
    let namespace = flags.namespace.clone().or(context.namespace);
    if let Some(namespace) = namespace.filter(|name| !name.is_empty()) {
        config.default_namespace = namespace;
    }
    config.proxy_url = proxy::choose(&config.cluster_url, cluster.proxy_url, |name| {
        env::var(name).ok()
    })?;
    // Retries would hide the API server's error behind a timeout.
    config.default_retry = false;
    Ok(config)
}

async fn read(flags: &Connection) -> Result<Kubeconfig> {
    Ok(match merge(paths(flags)) {
        Err(KubeconfigError::Parse(_)) => {
            // The parser's message would quote the file, with its credentials.
            let words = ["config", "view", "--flatten", "--output=json"];
            let text = kubectl::output(flags, &words)
                .await
                .context("cannot parse the file")?;
            serde_json::from_slice(&text)?
        }
        file => file?,
    })
}

/// Only the file that `--kubeconfig` names must exist.
fn paths(flags: &Connection) -> Vec<PathBuf> {
    let mut paths = match (&flags.kubeconfig, env::var_os("KUBECONFIG")) {
        (Some(path), _) => return vec![path.clone()],
        (None, Some(list)) if !list.is_empty() => env::split_paths(&list).collect(),
        (None, _) => Vec::from_iter(env::home_dir().map(|home| home.join(".kube/config"))),
    };
    paths.retain(|path| path.try_exists().unwrap_or(true));
    paths
}

fn merge(paths: Vec<PathBuf>) -> Result<Kubeconfig, KubeconfigError> {
    paths
        .iter()
        .try_fold(Kubeconfig::default(), |merged, path| {
            let mut file = Kubeconfig::read_from(path)?;
            file.current_context.take_if(|name| name.is_empty());
            // Kube has turned each empty path into the file's folder.
            let clusters = file
                .clusters
                .iter_mut()
                .filter_map(|named| named.cluster.as_mut());
            let users = file
                .auth_infos
                .iter_mut()
                .filter_map(|named| named.auth_info.as_mut());
            let of_users = users.flat_map(|user| {
                [
                    &mut user.client_certificate,
                    &mut user.client_key,
                    &mut user.token_file,
                ]
            });
            for path in of_users.chain(clusters.map(|cluster| &mut cluster.certificate_authority)) {
                path.take_if(|path| path.ends_with(std::path::MAIN_SEPARATOR));
            }
            merged.merge(file)
        })
}

/// The entry with this name; an empty entry if there is no name.
fn entry<'a, T: Clone + Default + 'a>(
    kind: &str,
    name: Option<&String>,
    mut entries: impl Iterator<Item = (&'a String, &'a Option<T>)>,
) -> Result<T> {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(T::default());
    };
    let (_, entry) = entries
        .find(|(other, _)| *other == name)
        .with_context(|| format!("there is no {kind} {name:?}"))?;
    Ok(entry.clone().unwrap_or_default())
}

/// To kubectl, an empty string is an absent field.
fn without_empty_fields<T: Serialize + DeserializeOwned>(entry: &T) -> Result<T> {
    let mut entry = serde_json::to_value(entry)?;
    if let Some(fields) = entry.as_object_mut() {
        fields.retain(|_, value| value != "");
    }
    Ok(serde_json::from_value(entry)?)
}

fn config(server: &str, cluster: &Cluster, mut user: AuthInfo) -> Result<Config> {
    if let Some(exec) = user.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(cluster.try_into()?);
    }
    let mut config = Config::new(
        server
            .parse()
            .with_context(|| format!("the server {server:?} is not a URL"))?,
    );
    config.root_cert = authorities(cluster).context("cannot read the certificate authority")?;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify == Some(true);
    ensure!(
        !config.accept_invalid_certs || config.root_cert.is_none(),
        "the cluster has both a certificate authority and insecure-skip-tls-verify; remove one of them"
    );
    config.tls_server_name.clone_from(&cluster.tls_server_name);
    config.auth_info = user;
    Ok(config)
}

fn authorities(cluster: &Cluster) -> Result<Option<Vec<Vec<u8>>>> {
    let bundle = match (
        &cluster.certificate_authority_data,
        &cluster.certificate_authority,
    ) {
        (Some(base64), _) => {
            serde_json::from_value::<ByteString>(base64.replace(['\r', '\n'], "").into())?.0
        }
        (None, Some(path)) => std::fs::read(path).context(path.clone())?,
        (None, None) => return Ok(None),
    };
    let certificates = pem::parse_many(bundle)?
        .into_iter()
        .filter(|block| block.tag() == "CERTIFICATE");
    Ok(Some(certificates.map(pem::Pem::into_contents).collect()))
}

fn set<T: Clone>(field: &mut Option<T>, flag: Option<&T>) {
    *field = flag.cloned().or(field.take());
}

fn override_cluster(cluster: &mut Cluster, flags: &Connection) {
    let tls = &flags.credentials;
    set(&mut cluster.server, flags.server.as_ref());
    // The file's name belongs to the file's server.
    if flags.server.is_some() || tls.tls_server_name.is_some() {
        cluster.tls_server_name.clone_from(&tls.tls_server_name);
    }
    set(
        &mut cluster.insecure_skip_tls_verify,
        tls.insecure_skip_tls_verify.as_ref(),
    );
    // Either flag replaces all that the file says about trust.
    if tls.certificate_authority.is_some() || tls.insecure_skip_tls_verify == Some(true) {
        cluster.insecure_skip_tls_verify = tls.insecure_skip_tls_verify;
        cluster
            .certificate_authority
            .clone_from(&tls.certificate_authority);
        cluster.certificate_authority_data = None;
    }
}

fn override_user(user: &mut AuthInfo, flags: &Credentials) {
    if let Some(token) = &flags.token {
        user.token = Some(token.clone().into());
        user.token_file = None;
        user.exec = None;
        user.auth_provider = None;
    }
    if let Some(path) = &flags.client_certificate {
        user.client_certificate = Some(path.clone());
        user.client_certificate_data = None;
    }
    if let Some(path) = &flags.client_key {
        user.client_key = Some(path.clone());
        user.client_key_data = None;
    }
    set(&mut user.impersonate, flags.as_user.as_ref());
    set(&mut user.impersonate_uid, flags.as_uid.as_ref());
    set(
        &mut user.impersonate_groups,
        Some(&flags.as_group).filter(|groups| !groups.is_empty()),
    );
}
