//! `auth-provider: oidc`, with an issuer that accepts each refresh token only once.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::{get, post};
use serde_json::json;

use crate::site::Site;

/// A JWT with the claims `{"exp":1}`.
const EXPIRED: &str = "e30.eyJleHAiOjF9.e30";

/// Returns the issuer's URL. The only valid refresh token is `r` and the number of renewals.
fn start_issuer(site: &Site, renewals: Arc<AtomicUsize>) -> String {
    let (listener, id_token) = (site.listen(), site.token.clone());
    let url = format!("http://{}", listener.local_addr().unwrap());
    let discovery = json!({"token_endpoint": format!("{url}/token")}).to_string();
    let renew = move |form: String| async move {
        let valid = format!("refresh_token=r{}", renewals.load(Ordering::SeqCst));
        let (status, reply) = if form.contains(&valid) {
            let next = format!("r{}", renewals.fetch_add(1, Ordering::SeqCst) + 1);
            (
                StatusCode::OK,
                json!({"access_token": "a", "id_token": id_token, "refresh_token": next}),
            )
        } else {
            (StatusCode::BAD_REQUEST, json!({"error": "invalid_grant"}))
        };
        (
            status,
            [("content-type", "application/json")],
            reply.to_string(),
        )
    };
    let router = Router::new()
        .route("/token", post(renew))
        .fallback(get(discovery));
    site.runtime
        .spawn(axum::serve(listener, router).into_future());
    url
}

pub(crate) fn the_login_survives_the_plugin(site: &Site) {
    let renewals = Arc::new(AtomicUsize::new(0));
    let config = json!({
        "idp-issuer-url": start_issuer(site, Arc::clone(&renewals)),
        "client-id": "kubectl", "client-secret": "s", "id-token": EXPIRED, "refresh-token": "r0",
    });
    site.configure(
        json!({}),
        json!({"auth-provider": {"name": "oidc", "config": config}}),
    );
    let set = |argument: &str| {
        site.run(&format!(
            "kubectl config set-credentials user --auth-provider-arg={argument}"
        ))
    };
    let expire = &*format!("id-token={EXPIRED}");
    for (change, verb, expected) in [
        (expire, "ferrolb", 1),
        (expire, "get", 2),
        ("client-secret-", "ferrolb", 2),
        ("id-token-", "ferrolb", 3),
        (expire, "get", 4),
    ] {
        set(change);
        site.lists(verb, "", "");
        assert_eq!(renewals.load(Ordering::SeqCst), expected, "{change} {verb}");
    }
    set(expire);
    let (code, advice) = site.outcome("KUBECTL_PATH=./absent kubectl-ferrolb services");
    assert!(code == 1 && advice.contains("put it on PATH"), "{advice}");
    assert_eq!(renewals.load(Ordering::SeqCst), 4);
    set("refresh-token=revoked");
    site.both_refuse("", "invalid_grant");
}
