//! Checks FerroLB's history against the clients of the single pods. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

use ferrolb_api::history::{Fact, Sign, What};

/// The seconds at each end of an outage in which a client may be served, because kube-proxy and the speakers learn of
/// a change at different times.
const EDGE: f64 = 2.0;
/// The seconds of one silence that the history may lack, because kube-proxy and the EndpointSlices lag.
const UNSEEN: f64 = 5.0;

/// When each request to an address was answered, or began in vain.
#[derive(Debug, Default)]
pub(super) struct Witnesses(BTreeMap<IpAddr, Vec<(f64, bool)>>);

fn time(fact: &Fact) -> Range<f64> {
    let seconds = |millis| millis as f64 / 1e3;
    seconds(fact.began)..fact.end.time().map_or(f64::INFINITY, seconds)
}

fn is_outage(fact: &Fact, address: IpAddr) -> bool {
    matches!(fact.what, What::Down { ip, .. } if ip == address)
}

/// Nobody can tell when a pod ends in a shutdown, so the entry for the shutdown stands for that time.
fn explains(fact: &Fact, address: IpAddr) -> bool {
    match &fact.what {
        What::Moves { first, .. } => first.iter().any(|moved| moved.ip == address),
        What::Node { signs, .. } => signs.contains(&Sign::Shutdown),
        _ => is_outage(fact, address),
    }
}

impl Witnesses {
    pub(super) fn note(&mut self, ip: IpAddr, at: f64, is_answered: bool) {
        self.0.entry(ip).or_default().push((at, is_answered));
    }

    /// The outages that the history has invented, and the silences that it has missed.
    pub(super) fn contradictions(&mut self, facts: &[Fact]) -> Vec<String> {
        let mut found = Vec::new();
        for (&ip, requests) in &mut self.0 {
            requests.sort_by(|a, b| a.0.total_cmp(&b.0));
            // An entry with repeats spans the time between its outages too.
            let outages = facts
                .iter()
                .filter(|fact| is_outage(fact, ip) && fact.repeats.is_none());
            for outage in outages.map(time) {
                let core = outage.start + EDGE..outage.end - EDGE;
                let served = requests
                    .iter()
                    .find(|(at, is_answered)| *is_answered && core.contains(at));
                let text = |(at, _): &(f64, bool)| {
                    format!("{ip} answered at {at:.1}, within {outage:.1?}")
                };
                found.extend(served.map(text));
            }
            let known = Vec::from_iter(facts.iter().filter(|fact| explains(fact, ip)).map(time));
            for silence in requests.split(|(_, is_answered)| *is_answered) {
                let unknown = silence
                    .array_windows()
                    .filter(|[(at, _), _]| !known.iter().any(|time| time.contains(at)));
                let seconds: f64 = unknown.map(|[a, b]| (b.0 - a.0).min(1.0)).sum();
                if seconds > UNSEEN {
                    let began = silence[0].0;
                    found.push(format!(
                        "the history lacks {seconds:.1} s of the silence of {ip} from {began:.1}"
                    ));
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_api::history::{End, Lack};

    use super::*;

    #[test]
    fn an_invented_outage_and_a_missed_one_contradict_the_client() {
        let ip = [10, 77, 0, 240].into();
        let mut witnesses = Witnesses::default();
        for second in (0..60).rev() {
            witnesses.note(ip, second.into(), !(20..40).contains(&second));
        }
        for (host, began, ended, contradictions) in [
            (240, 20, 40, 0),
            (240, 19, 37, 0),
            (240, 20, 30, 1),
            (240, 20, 45, 1),
            (241, 20, 40, 1),
            (240, 0, 10, 2),
        ] {
            let fact = Fact {
                began: began * 1_000,
                end: End::At(ended * 1_000),
                repeats: None,
                what: What::Down {
                    service: "sites/media".to_owned(),
                    ip: [10, 77, 0, host].into(),
                    lack: Lack::Pod,
                },
            };
            let found = witnesses.contradictions(&[fact]);
            assert_eq!(
                found.len(),
                contradictions,
                "{host} {began} {ended}: {found:?}"
            );
        }
    }
}
