//! Whether this process may write, and the rule for all its writes: only while
//! leading, and waited for no longer than until the lease or the timeout ends.

pub mod lease;

use std::pin::pin;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// Whether this process may write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Leadership {
    /// Counts the times the lease was won; 0 before the first.
    pub term: u64,
    /// Until when; renewals extend it. `None` while following.
    pub until: Option<Instant>,
    /// When the lease was last renewed before this term, in milliseconds since 1970.
    pub vacant_since: Option<i64>,
}

/// Why there is no answer to a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoAnswer {
    /// The request was not sent, because another process may lead.
    NotLeading,
    /// The request was sent, and may have taken effect.
    TimedOut,
}

impl Leadership {
    /// Until when a write that begins now is waited for; `None` if it must not
    /// be sent.
    #[must_use]
    pub fn deadline(&self, now: Instant, timeout: Duration) -> Option<Instant> {
        let until = self.until.filter(|until| now < *until)?;
        Some(until.min(now + timeout))
    }
}

/// Sends a write under the rule above. A renewal within the same term extends the wait.
pub(super) async fn while_leading<T>(
    leadership: &watch::Receiver<Leadership>,
    timeout: Duration,
    request: impl Future<Output = T>,
) -> Result<T, NoAnswer> {
    let sent = Instant::now();
    let first = *leadership.borrow();
    let mut deadline = first.deadline(sent, timeout).ok_or(NoAnswer::NotLeading)?;
    let mut request = pin!(request);
    loop {
        if let Ok(answer) = tokio::time::timeout_at(deadline.into(), &mut request).await {
            return Ok(answer);
        }
        let current = *leadership.borrow();
        deadline = current
            .deadline(sent, timeout)
            .filter(|later| current.term == first.term && *later > deadline)
            .ok_or(NoAnswer::TimedOut)?;
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{Leadership, NoAnswer, while_leading};

    #[tokio::test(start_paused = true)]
    async fn only_a_renewal_in_the_same_term_extends_a_write() {
        let minutes = |count: u64| Duration::from_secs(60 * count);
        for (term, end, expected) in [
            (1, 9, Ok(())),
            (1, 1, Err(NoAnswer::TimedOut)),
            (2, 9, Err(NoAnswer::TimedOut)),
        ] {
            let now = tokio::time::Instant::now().into_std();
            let leading = |term, end| Leadership {
                term,
                until: Some(now + minutes(end)),
                vacant_since: None,
            };
            let (renew, leadership) = tokio::sync::watch::channel(leading(1, 1));
            let write = async {
                renew.send_replace(leading(term, end));
                tokio::time::sleep(minutes(2)).await;
            };
            assert_eq!(
                while_leading(&leadership, minutes(60), write).await,
                expected
            );
        }
    }

    #[test]
    fn a_write_is_waited_for_until_the_earlier_of_lease_and_timeout() {
        let now = Instant::now();
        let timeout = Duration::from_secs(5);
        let deadline = |until| {
            Leadership {
                term: 1,
                until,
                vacant_since: None,
            }
            .deadline(now, timeout)
        };
        assert_eq!(deadline(None), None);
        assert_eq!(deadline(Some(now)), None);
        let soon = now + Duration::from_secs(2);
        assert_eq!(deadline(Some(soon)), Some(soon));
        let late = now + Duration::from_secs(9);
        assert_eq!(deadline(Some(late)), Some(now + timeout));
    }
}
