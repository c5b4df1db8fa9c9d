//! Finds requests that have met the conntrack entry of an earlier, unanswered connection. Pure.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use crate::ingress::records::Request;

/// The seconds for which conntrack keeps the entry of an unanswered SYN.
const SYN_SENT: f64 = 120.0;

/// When each source began to wait in vain for a connection to each address.
#[derive(Debug, Default)]
pub(super) struct Attempts(BTreeMap<(SocketAddr, IpAddr), f64>);

impl Attempts {
    /// Notes the request, and says whether it has failed from a port whose earlier attempt still has an entry.
    pub(super) fn is_repeated(&mut self, request: &Request, entrance: IpAddr) -> bool {
        let Some(source) = request.attempt else {
            return false;
        };
        let first = self.0.entry((source, entrance)).or_insert(request.began);
        if request.began - *first > SYN_SENT {
            *first = request.began;
        }
        request.began > *first
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_same_source_and_address_meet_an_entry_within_two_minutes() {
        let mut attempts = Attempts::default();
        for (began, attempt, entrance, is_repeated) in [
            (0, Some("10.0.0.1:5"), 240, false),
            (1, Some("10.0.0.1:6"), 240, false),
            (2, Some("10.0.0.2:5"), 240, false),
            (3, Some("10.0.0.1:5"), 241, false),
            (4, None, 240, false),
            (119, Some("10.0.0.1:5"), 240, true),
            (121, Some("10.0.0.1:5"), 240, false),
            (122, Some("10.0.0.1:5"), 240, true),
        ] {
            let line = json!({"client": 0, "attempt": attempt, "began": began, "ended": began + 2, "outcome": "timeout"});
            let request = serde_json::from_value(line).unwrap();
            let found = attempts.is_repeated(&request, [10, 0, 0, entrance].into());
            assert_eq!(found, is_repeated, "{began}");
        }
    }
}
