//! JSON Patch (RFC 6902): the only kind of patch that changes one item of an atomic list.

use hyper::header::{CONTENT_TYPE, HeaderValue};
use kube::api::{Patch, PatchParams};
use kube::core::Request;
use kube::{Api, Resource};
use serde_json::Value;

/// Applies `operations` to an object, as the field manager `manager`.
///
/// # Errors
/// When the request fails, or the API server refuses it.
pub async fn json_patch<K: Resource>(
    api: Api<K>,
    name: &str,
    manager: &str,
    operations: &[Value],
) -> kube::Result<()> {
    let params = PatchParams::apply(manager);
    let request = Request::new(api.resource_url()).patch(name, &params, &Patch::Merge(operations));
    let mut request = request.map_err(kube::Error::BuildRequest)?;
    let content_type = HeaderValue::from_static("application/json-patch+json");
    request.headers_mut().insert(CONTENT_TYPE, content_type);
    api.into_client().request_text(request).await.map(drop)
}
