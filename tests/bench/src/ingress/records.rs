//! From the clients' requests to figures. Pure: all times are seconds of the clients' clock.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use serde::{Deserialize, Serialize};

/// A line of the clients' log.
#[derive(Debug, Deserialize)]
pub(crate) struct Request {
    pub(crate) client: usize,
    pub(crate) connection: Option<String>,
    pub(crate) began: f64,
    pub(crate) ended: f64,
    pub(crate) outcome: Outcome,
    #[serde(default)]
    pub(crate) error: String,
    pub(crate) path: Option<Path>,
}

impl Request {
    /// An HTTP status, such as `502 Bad Gateway`, came over a connection that works. After an orderly GOAWAY, the
    /// client logs a failure to connect again under its old connection.
    pub(crate) fn is_break(&self) -> bool {
        self.outcome == Outcome::Error
            && !self.error.starts_with("dial ")
            && !self.error.starts_with(|sign: char| sign.is_ascii_digit())
    }
}

/// Who answered a request, and by which way the request came.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Path {
    pub(crate) pod: String,
    pub(crate) address: Ipv4Addr,
    pub(crate) peer: SocketAddrV4,
    /// The proxy's own peer.
    pub(crate) forwarded: Option<IpAddr>,
    pub(crate) host: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Answered,
    Timeout,
    Error,
}

/// The moments of a trial.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Times {
    pub(super) fault: f64,
    /// The node's kernel answers again.
    pub(super) returned: f64,
    pub(super) pods_back: f64,
    pub(super) end: f64,
}

/// The failed requests of a group of clients. Times count from the fault, and are 0 without a failure.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Failures {
    pub(super) count: usize,
    pub(super) after_return: usize,
    /// The latest start and the latest end of the requests that failed while the node was away.
    pub(super) last_sent: f64,
    pub(super) last_failed: f64,
    pub(super) last_of_all: f64,
    /// By the second in which the requests began.
    pub(super) per_second: Vec<usize>,
}

impl Failures {
    pub(super) fn of(requests: &[Request], times: Times) -> Self {
        let mut failures = Self {
            per_second: vec![0; (times.end - times.fault).ceil() as usize],
            ..Self::default()
        };
        for request in requests {
            let (began, ended) = (request.began - times.fault, request.ended - times.fault);
            if request.outcome == Outcome::Answered || ended < 0.0 {
                continue;
            }
            failures.count += 1;
            failures.last_of_all = failures.last_of_all.max(ended);
            if request.ended < times.returned {
                failures.last_sent = failures.last_sent.max(began);
                failures.last_failed = failures.last_failed.max(ended);
            } else {
                failures.after_return += 1;
            }
            if let Some(count) = failures.per_second.get_mut(began.max(0.0) as usize) {
                *count += 1;
            }
        }
        failures
    }
}

/// The number of clients with an answer.
pub(super) fn served(requests: &[Request]) -> usize {
    let answered = requests
        .iter()
        .filter(|request| request.outcome == Outcome::Answered);
    BTreeSet::from_iter(answered.map(|request| request.client)).len()
}

pub(crate) fn by_connection(requests: &[Request]) -> BTreeMap<(usize, &str), Vec<&Request>> {
    let mut connections = BTreeMap::<_, Vec<_>>::new();
    for request in requests {
        if let Some(connection) = request.connection.as_deref() {
            connections
                .entry((request.client, connection))
                .or_default()
                .push(request);
        }
    }
    connections
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMES: Times = Times {
        fault: 1.0,
        returned: 5.0,
        pods_back: 6.0,
        end: 9.0,
    };

    /// One text for each connection, with a sign for each second: answered, timeout, error or no request.
    fn requests(connections: &[&str]) -> Vec<Request> {
        let mut requests = Vec::new();
        for (client, signs) in connections.iter().enumerate() {
            for (second, sign) in signs.char_indices() {
                let outcome = match sign {
                    '.' => Outcome::Answered,
                    't' => Outcome::Timeout,
                    'e' => Outcome::Error,
                    _ => continue,
                };
                requests.push(Request {
                    client,
                    connection: Some(client.to_string()),
                    began: second as f64,
                    ended: second as f64 + 0.5,
                    outcome,
                    error: String::new(),
                    path: None,
                });
            }
        }
        requests
    }

    #[test]
    fn failures_count_from_the_fault_and_apart_after_the_return() {
        let expected = Failures {
            count: 4,
            after_return: 1,
            last_sent: 1.0,
            last_failed: 1.5,
            last_of_all: 6.5,
            per_second: vec![2, 1, 0, 0, 0, 0, 1, 0],
        };
        assert_eq!(
            Failures::of(&requests(&["tte", ".t.....t."]), TIMES),
            expected
        );
    }
}
