//! Keeps one page per pod for a short time, because each read costs a port-forward.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use axum::body::Bytes;
use serde_json::Value;
use tokio::time::Instant;

use crate::model::objects::{name, text};

/// The default keeps nothing.
#[derive(Default)]
pub(crate) struct PageCache {
    pub(crate) lifetime: Duration,
    pages: Mutex<BTreeMap<String, (Instant, Bytes)>>,
}

/// Any change of the pod, such as a restart or a loss of readiness, invalidates its page.
fn key(pod: &Value) -> String {
    format!("{}@{}", name(pod), text(pod, "/metadata/resourceVersion"))
}

impl PageCache {
    pub(super) fn get(&self, pod: &Value) -> Option<Bytes> {
        let mut pages = self.pages.lock().ok()?;
        pages.retain(|_, (read_at, _)| read_at.elapsed() < self.lifetime);
        pages.get(&key(pod)).map(|(_, page)| page.clone())
    }

    pub(super) fn insert(&self, pod: &Value, page: Bytes) {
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
        let pod =
            |version| serde_json::json!({"metadata": {"name": "a", "resourceVersion": version}});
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
