//! Controls access to pages that name Services and addresses. Allowed are clients on the same host, such
//! as `kubectl port-forward`, and accounts that Kubernetes allows to `get` the page's path.
//!
//! The port is not encrypted, so only tokens for the audience [`AUDIENCE`] count. An eavesdropper can
//! use such a token only to read the page.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use axum::http::StatusCode;
use ferrolb_core::text::Chain;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, UserInfo};
use k8s_openapi::api::authorization::v1::{
    NonResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use kube::api::PostParams;
use kube::{Api, Client};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout};

/// What a token must have been issued for.
pub const AUDIENCE: &str = "ferrolb";

/// How long a decision is cached.
const LIFETIME: Duration = Duration::from_secs(10);
/// The longest wait for the API server's review.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(5);
/// The most cached decisions.
const CACHE_SIZE: usize = 16;
/// The shortest time between two reviews, whatever unauthenticated clients send.
const PACE: Duration = Duration::from_millis(100);

/// Authorises requests by TokenReview and SubjectAccessReview.
pub struct Access {
    client: Client,
    /// The oldest decision comes first.
    cache: Mutex<VecDeque<CachedDecision>>,
}

struct CachedDecision {
    token: String,
    path: &'static str,
    decision: AccessDecision,
    decided_at: Instant,
}

/// Whether a reader gets a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessDecision {
    Allowed,
    /// There is no token, or it is not valid here.
    Unknown,
    /// The account may not read the page.
    Forbidden,
    /// The API server does not answer.
    Undecided,
}

impl Access {
    /// Sends the reviews with this client.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            cache: Mutex::default(),
        }
    }

    /// Whether a client at this address, perhaps with a token, may read the page at `path`.
    pub async fn check(
        &self,
        peer: IpAddr,
        token: Option<&str>,
        path: &'static str,
    ) -> AccessDecision {
        if peer.to_canonical().is_loopback() {
            return AccessDecision::Allowed;
        }
        match token {
            Some(token) => self.decide(token, path).await,
            None => AccessDecision::Unknown,
        }
    }

    /// Only one review runs at a time. Other requests wait, and may then find their decision in the cache.
    async fn decide(&self, token: &str, path: &'static str) -> AccessDecision {
        let mut cache = self.cache.lock().await;
        cache.retain(|cached| cached.decided_at.elapsed() < LIFETIME);
        let matches = |cached: &&CachedDecision| cached.token == token && cached.path == path;
        if let Some(cached) = cache.iter().find(matches) {
            return cached.decision;
        }
        if let Some(latest) = cache.back() {
            sleep_until(latest.decided_at + PACE).await;
        }
        let decision = match timeout(REVIEW_TIMEOUT, self.review(token, path)).await {
            Ok(Ok(decision)) => decision,
            Ok(Err(error)) => {
                tracing::debug!(error = %Chain(&error), path, "cannot check a token");
                AccessDecision::Undecided
            }
            Err(_) => AccessDecision::Undecided,
        };
        if cache.len() == CACHE_SIZE {
            cache.pop_front();
        }
        cache.push_back(CachedDecision {
            token: token.to_owned(),
            path,
            decision,
            decided_at: Instant::now(),
        });
        decision
    }

    async fn review(&self, token: &str, path: &str) -> kube::Result<AccessDecision> {
        let review = TokenReview {
            spec: TokenReviewSpec {
                audiences: Some(vec![AUDIENCE.to_owned()]),
                token: Some(token.to_owned()),
            },
            ..TokenReview::default()
        };
        let create = PostParams::default();
        let reviews: Api<TokenReview> = Api::all(self.client.clone());
        let status = reviews.create(&create, &review).await?.status;
        let status = status.unwrap_or_default();
        // An authenticator that does not know audiences leaves them out.
        let for_us = status
            .audiences
            .iter()
            .flatten()
            .any(|audience| audience == AUDIENCE);
        let Some(user) = status
            .user
            .filter(|_| status.authenticated == Some(true) && for_us)
        else {
            return Ok(AccessDecision::Unknown);
        };
        let reviews: Api<SubjectAccessReview> = Api::all(self.client.clone());
        let answer = reviews.create(&create, &may_get(user, path)).await?.status;
        Ok(if answer.is_some_and(|status| status.allowed) {
            AccessDecision::Allowed
        } else {
            AccessDecision::Forbidden
        })
    }
}

fn may_get(user: UserInfo, path: &str) -> SubjectAccessReview {
    SubjectAccessReview {
        spec: SubjectAccessReviewSpec {
            user: user.username,
            groups: user.groups,
            uid: user.uid,
            extra: user.extra,
            non_resource_attributes: Some(NonResourceAttributes {
                path: Some(path.to_owned()),
                verb: Some("get".to_owned()),
            }),
            ..SubjectAccessReviewSpec::default()
        },
        ..SubjectAccessReview::default()
    }
}

impl AccessDecision {
    /// What a reader gets instead of the page, with the next step; `None` if allowed.
    #[must_use]
    pub const fn refusal(self) -> Option<(StatusCode, &'static str)> {
        match self {
            Self::Allowed => None,
            Self::Unknown => Some((
                StatusCode::UNAUTHORIZED,
                "read this page through kubectl port-forward, or send a token: kubectl create token ACCOUNT --audience=ferrolb\n",
            )),
            Self::Forbidden => Some((
                StatusCode::FORBIDDEN,
                "this account may not get this non-resource URL; bind the ClusterRole ferrolb-state-reader to it\n",
            )),
            Self::Undecided => Some((
                StatusCode::SERVICE_UNAVAILABLE,
                "the API server could not check your access to this page; use kubectl port-forward\n",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::body::{Body, to_bytes};
    use axum::http::{Request, Response};
    use kube::Client;
    use serde_json::{Value, json};
    use tokio::time::{Instant, advance};

    use super::{Access, AccessDecision, LIFETIME};

    /// An API server that knows the tokens `reader` and `other`, of which the first may
    /// get `/state`, and `elsewhere`, which is for another audience. Counts reviews.
    fn access() -> (Access, Arc<AtomicUsize>) {
        let asked = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&asked);
        let server = tower::service_fn(move |request: Request<kube::client::Body>| {
            count.fetch_add(1, Ordering::Relaxed);
            async move {
                let body = to_bytes(Body::new(request.into_body()), 1 << 16)
                    .await
                    .unwrap();
                let mut review: Value = serde_json::from_slice(&body).unwrap();
                review["status"] = answer(&review["spec"]);
                Ok::<_, !>(Response::new(Body::from(review.to_string())))
            }
        });
        (Access::new(Client::new(server, "default")), asked)
    }

    fn answer(spec: &Value) -> Value {
        match spec["token"].as_str() {
            Some("elsewhere") => json!({"authenticated": true, "audiences": ["other"]}),
            Some(token @ ("reader" | "other")) => json!({
                "authenticated": true, "audiences": spec["audiences"], "user": {"username": token},
            }),
            Some(_) => json!({"authenticated": false}),
            None => {
                let get = json!({"path": "/state", "verb": "get"});
                let allowed = spec["user"] == "reader" && spec["nonResourceAttributes"] == get;
                json!({"allowed": allowed})
            }
        }
    }

    async fn check(access: &Access, peer: &str, token: Option<&str>) -> AccessDecision {
        let peer: IpAddr = peer.parse().unwrap();
        access.check(peer, token, "/state").await
    }

    #[tokio::test(start_paused = true)]
    async fn readers_are_on_the_same_host_or_allowed_by_kubernetes() {
        let (access, asked) = access();
        for peer in ["127.0.0.1", "::1", "::ffff:127.0.0.1"] {
            assert_eq!(check(&access, peer, None).await, AccessDecision::Allowed);
        }
        assert_eq!(
            check(&access, "192.0.2.1", None).await,
            AccessDecision::Unknown
        );
        assert_eq!(asked.load(Ordering::Relaxed), 0);
        for (token, decision) in [
            ("reader", AccessDecision::Allowed),
            ("other", AccessDecision::Forbidden),
            ("elsewhere", AccessDecision::Unknown),
            ("invented", AccessDecision::Unknown),
        ] {
            let found = check(&access, "192.0.2.1", Some(token)).await;
            assert_eq!(found, decision, "{token}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn strangers_cannot_flood_the_api_server_with_reviews() {
        let (access, asked) = access();
        check(&access, "192.0.2.1", Some("reader")).await;
        check(&access, "192.0.2.1", Some("reader")).await;
        assert_eq!(
            asked.load(Ordering::Relaxed),
            2,
            "of one token and its user"
        );
        let start = Instant::now();
        for number in 0..100 {
            check(&access, "192.0.2.1", Some(&number.to_string())).await;
        }
        assert!(start.elapsed() >= LIFETIME - super::PACE);
        assert!(access.cache.lock().await.len() <= super::CACHE_SIZE);
        advance(LIFETIME).await;
        check(&access, "192.0.2.1", Some("reader")).await;
        assert_eq!(asked.load(Ordering::Relaxed), 104);
    }
}
