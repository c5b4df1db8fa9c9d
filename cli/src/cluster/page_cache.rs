//! Keeps one page per pod for a short time, because each read costs a port-forward.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use axum::body::Bytes;
use k8s_openapi::api::core::v1::Pod;
use tokio::time::Instant;

use crate::model::objects::name;

/// The default keeps nothing.
#[derive(Default)]
pub(crate) struct PageCache {
    pub(crate) lifetime: Duration,
    pages: Mutex<BTreeMap<String, (Instant, Bytes)>>,
}

/// Any change of the pod, such as a restart or a loss of readiness, invalidates its page.
fn key(pod: &Pod) -> String {
    let version = pod.metadata.resource_version.as_deref().unwrap_or_default();
    format!("{}@{version}", name(pod))
}

impl PageCache {
    pub(super) fn get(&self, pod: &Pod) -> Option<Bytes> {
        let mut pages = self.pages.lock().ok()?;
        pages.retain(|_, (read_at, _)| read_at.elapsed() < self.lifetime);
        pages.get(&key(pod)).map(|(_, page)| page.clone())
    }

    pub(super) fn insert(&self, pod: &Pod, page: Bytes) {
        if let Ok(mut pages) = self.pages.lock() {
            pages.insert(key(pod), (Instant::now(), page));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn page_expires_with_time_or_a_change_of_the_pod() {
        let pod = |version: &str| {
            let mut pod = Pod::default();
            pod.metadata.resource_version = Some(version.to_owned());
            pod
        };
        let cache = PageCache {
            lifetime: Duration::from_secs(1),
            ..PageCache::default()
        };
        cache.insert(&pod("1"), "page".into());
        assert_eq!(cache.get(&pod("1")), Some("page".into()));
        assert_eq!(cache.get(&pod("2")), None);
        tokio::time::advance(cache.lifetime).await;
        assert_eq!(cache.get(&pod("1")), None);
    }
}
