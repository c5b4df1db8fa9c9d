//! Waiting for a condition with a deadline, instead of sleeping for a fixed time.

use std::num::NonZeroU8;
use std::time::{Duration, Instant};

use crate::error::LabError;
use crate::host::interrupt;

/// Time between two checks of a condition.
const INTERVAL: Duration = Duration::from_millis(100);

/// Repeats `check` until it returns a value. Its last `Err` describes what was observed
/// instead and becomes part of the timeout's message. An interrupt ends the wait.
pub fn until<T>(
    what: &str,
    deadline: Duration,
    check: impl FnMut() -> Result<T, String>,
) -> Result<T, LabError> {
    guarded(what, deadline, || Ok(()), check)
}

/// Like [`until`], but an error of `guard` ends the wait at once.
pub(crate) fn guarded<T>(
    what: &str,
    deadline: Duration,
    mut guard: impl FnMut() -> Result<(), LabError>,
    mut check: impl FnMut() -> Result<T, String>,
) -> Result<T, LabError> {
    let (deadline, interval) = (scaled(deadline)?, scaled(INTERVAL)?);
    let start = Instant::now();
    loop {
        let last = match check() {
            Ok(value) => return Ok(value),
            Err(last) => last,
        };
        interrupt::check()?;
        guard()?;
        if start.elapsed() > deadline {
            return Err(LabError::Timeout {
                what: what.to_owned(),
                waited: deadline,
                last,
            });
        }
        std::thread::sleep(interval);
    }
}

/// kubectl's flag for a deadline.
pub(crate) fn timeout_flag(seconds: u64) -> Result<String, LabError> {
    let deadline = scaled(Duration::from_secs(seconds))?;
    Ok(format!("--timeout={}s", deadline.as_secs()))
}

/// Multiplies a time by `LAB_SLOWDOWN`, which a slow or emulated machine sets.
fn scaled(time: Duration) -> Result<Duration, LabError> {
    let Ok(text) = std::env::var("LAB_SLOWDOWN") else {
        return Ok(time);
    };
    let factor: NonZeroU8 = text.parse().map_err(|_| LabError::Slowdown(text))?;
    Ok(time * u32::from(factor.get()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_the_value_as_soon_as_the_check_succeeds() {
        let mut checks = 0;
        let value = until("the third check", Duration::from_secs(5), || {
            checks += 1;
            if checks == 3 {
                Ok(checks)
            } else {
                Err(format!("check {checks}"))
            }
        });
        assert_eq!(value.unwrap(), 3);
    }

    #[test]
    fn a_guard_ends_the_wait_before_the_deadline() {
        let guard = || Err(LabError::NotUp);
        let waited = guarded::<()>("rain", Duration::from_secs(5), guard, || Err(String::new()));
        assert!(matches!(waited, Err(LabError::NotUp)), "{waited:?}");
    }

    #[test]
    fn the_timeout_contains_the_last_observation() {
        let error = until::<()>("rain", Duration::ZERO, || Err("sunshine".to_owned())).unwrap_err();
        assert!(error.to_string().contains("sunshine"), "{error}");
    }
}
