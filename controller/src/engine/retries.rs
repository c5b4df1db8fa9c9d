//! When to look again at Services whose status could not be written: once at each, however
//! often it has changed meanwhile.

use std::future::pending;

use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;
use tokio::time::{Instant, sleep_until};

#[derive(Debug, Default)]
pub(super) struct Retries(Deadlines<ObjectKey, Instant>);

impl Retries {
    /// A Service is due then, and not before.
    pub(super) fn add(&mut self, key: ObjectKey, at: Instant) {
        self.0.set(key, at);
    }

    /// The next Service when it is due; pending while none waits.
    pub(super) async fn next(&mut self) -> ObjectKey {
        if let Some(at) = self.0.next_timeout() {
            sleep_until(at).await;
            if let Some(key) = self.0.pop_due(at) {
                return key;
            }
        }
        pending().await
    }

    /// Nothing waits any more.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ferrolb_core::key::ObjectKey;
    use tokio::time::{Instant, timeout};

    use super::Retries;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_service_that_fails_again_and_again_waits_once() {
        let key = |name: &str| ObjectKey::new("n", name);
        let (mut retries, start) = (Retries::default(), Instant::now());
        for number in 1..=100 {
            retries.add(key("a"), start + SECOND * number);
        }
        retries.add(key("b"), start + SECOND);
        assert_eq!(retries.next().await, key("b"));
        assert_eq!(start.elapsed().as_secs(), 1);
        assert_eq!(retries.next().await, key("a"));
        assert_eq!(start.elapsed().as_secs(), 100);
        assert!(timeout(SECOND * 999, retries.next()).await.is_err());
    }
}
