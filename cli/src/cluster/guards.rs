//! Finds out whether the admission policies limit FerroLB's rights. If the user may impersonate FerroLB's
//! accounts, the plugin tries a forbidden write as a dry run; otherwise it reads roles and policies.

use ferrolb_core::names::API_SERVICE;
use futures::future::join_all;
use hyper::Request;
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use super::reader::{Query, Reader, status_of};
use crate::model::guards::{Guard, Method, Rules, Tested};
use crate::model::install::{Component, Install};
use crate::model::objects::name;

const CHECK: &str = "ferrolb-check";
const IDENTITY: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";

/// What the API server says to a forbidden write.
enum Reply {
    Accepted,
    DeniedByPolicy,
    NotGranted,
}

pub(crate) async fn read(reader: &Reader<'_>, install: &Install) -> Option<Vec<Tested>> {
    let rules = OnceCell::new();
    let results = Guard::ALL.map(|guard| test(reader, install, guard, &rules));
    let results: Option<Vec<_>> = join_all(results).await.into_iter().collect();
    Some(results?.into_iter().flatten().collect())
}

/// `Some(None)` if the right is not granted.
async fn test(
    reader: &Reader<'_>,
    install: &Install,
    guard: Guard,
    rules: &OnceCell<Option<Rules>>,
) -> Option<Option<Tested>> {
    let tested = |is_enforced, method| Tested {
        guard,
        is_enforced,
        method,
    };
    Some(match dry_run(reader, install, guard).await {
        Some(Reply::NotGranted) => None,
        Some(Reply::DeniedByPolicy) => Some(tested(true, Method::DryRun)),
        Some(Reply::Accepted) => Some(tested(false, Method::DryRun)),
        None => {
            let rules = rules.get_or_init(|| read_rules(reader, &install.namespace));
            let rules = rules.await.as_ref()?;
            rules
                .grant(guard)
                .then(|| tested(rules.enforce(guard, &install.namespace), Method::Read))
        }
    })
}

async fn read_rules(reader: &Reader<'_>, namespace: &str) -> Option<Rules> {
    let rbac = |plural| Query::new("rbac.authorization.k8s.io/v1", plural);
    let admission = |plural| Query::new("admissionregistration.k8s.io/v1", plural);
    let (cluster_roles, roles, policies, bindings) = tokio::join!(
        reader.list(rbac("clusterroles")),
        reader.list(rbac("roles").within(namespace)),
        reader.list(admission("validatingadmissionpolicies")),
        reader.list(admission("validatingadmissionpolicybindings")),
    );
    Some(Rules {
        cluster_roles: cluster_roles?,
        roles: roles?,
        policies: policies?,
        bindings: bindings?,
    })
}

/// `None` if the dry run is not possible, or proves nothing.
async fn dry_run(reader: &Reader<'_>, install: &Install, guard: Guard) -> Option<Reply> {
    if reader.session.is_impersonating {
        return None;
    }
    let user = install.account(guard.account());
    let send = async |method, path: &str, body: Value| {
        let kind = if method == "PATCH" {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let body = if body.is_null() {
            Vec::new()
        } else {
            body.to_string().into_bytes()
        };
        let request = Request::builder().method(method).uri(path);
        let request = request
            .header("content-type", kind)
            .header("impersonate-user", &user);
        reader.send(request.body(body)?).await
    };
    // Behind a proxy that impersonates too, the write would arrive with other rights.
    let review = send("POST", IDENTITY, json!({"kind": "SelfSubjectReview"})).await;
    let review: SelfSubjectReview = serde_json::from_str(&review.ok()?).ok()?;
    let identity = review.status?.user_info?;
    let has_own_groups = identity.groups.iter().flatten().all(|group| {
        group == "system:authenticated" || group.starts_with("system:serviceaccounts")
    });
    if identity.username? != user || !has_own_groups {
        return None;
    }
    let (method, path, body) = forbidden_write(guard, install)?;
    match send(method, &format!("{path}?dryRun=All"), body).await {
        Ok(_) => Some(Reply::Accepted),
        Err(error) => match status_of(&error)? {
            // The write is valid in every other respect.
            422 => Some(Reply::DeniedByPolicy),
            403 => Some(Reply::NotGranted),
            _ => None,
        },
    }
}

/// Method, path and body of a write that only the guard's policy refuses.
fn forbidden_write(guard: Guard, install: &Install) -> Option<(&'static str, String, Value)> {
    let namespace = install.namespace.as_str();
    let path = |api, plural| Query::new(api, plural).within(namespace).path();
    let pod = || {
        let pod = install.pods(Component::Speaker).next()?;
        Some(format!("{}/{}", path("v1", "pods"), name(pod)))
    };
    let slices = Query::new("discovery.k8s.io/v1", "endpointslices");
    let slice = |namespace, name| format!("{}/{name}", slices.within(namespace).path());
    let redirect = json!({"metadata": {"labels": {"kubernetes.io/service-name": CHECK}}});
    let object = |api, kind| json!({"apiVersion": api, "kind": kind, "metadata": {"name": CHECK}});
    let create = |api, kind, plural| ("POST", path(api, plural), object(api, kind));
    Some(match guard {
        Guard::PodStatus => ("PATCH", pod()? + "/status", redirect),
        Guard::Endpoints => ("PATCH", slice("default", "kubernetes"), redirect),
        Guard::ApiSlice => ("PATCH", slice(namespace, API_SERVICE), redirect),
        Guard::PodDeletion => ("DELETE", pod()?, Value::Null),
        Guard::OwnObjects => create("v1", "Secret", "secrets"),
        Guard::Crds => {
            let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}});
            let crd = json!({"metadata": {"name": "checks.ferrolb.io"}, "spec": {
                "group": "ferrolb.io", "names": {"kind": "Check", "plural": "checks"}, "scope": "Cluster", "versions": [version],
            }});
            (
                "POST",
                Query::new("apiextensions.k8s.io/v1", "customresourcedefinitions").path(),
                crd,
            )
        }
        Guard::SpeakerReports => create("ferrolb.io/v1", "SpeakerReport", "speakerreports"),
        Guard::BgpReports => create("ferrolb.io/v1", "BGPReport", "bgpreports"),
        Guard::SpeakerEvents => {
            let event = json!({
                "metadata": {"name": CHECK}, "eventTime": "2000-01-01T00:00:00.000000Z", "type": "Normal",
                "reportingController": CHECK, "reportingInstance": CHECK, "action": "Check", "reason": "Check",
                "regarding": {"kind": "Pod", "namespace": namespace},
            });
            ("POST", path("events.k8s.io/v1", "events"), event)
        }
    })
}
