//! Counts probes as a switch with ARP inspection does.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use ferrolb_speaker::layer2::agent::Output;
use ferrolb_speaker::layer2::wire::frame::{Frame, Purpose};

/// The ARP and NDP frames with which each speaker has probed its peers in the last second. Every run
/// of every test fails at 15.
#[derive(Debug, Default)]
pub(crate) struct ProbeMeter {
    sent: BTreeMap<usize, VecDeque<(Instant, Output)>>,
    pub(crate) peak: usize,
}

impl ProbeMeter {
    /// A new speaker does not know what the previous one has sent.
    pub(crate) fn speaker_started(&mut self, station: usize) {
        self.sent.remove(&station);
    }

    pub(crate) fn add(&mut self, station: usize, output: &Output, now: Instant) {
        let is_probe = match output {
            // The election's probes of IPs go to all hosts.
            Output::Send(_, frame) => {
                let to = match frame {
                    Frame::Arp(frame) => frame.eth_dst,
                    Frame::Ndp(frame) => frame.eth_dst,
                };
                frame.purpose() == Purpose::Probe && to.is_unicast()
            }
            other => other.is_arp(),
        };
        if is_probe {
            let sent = self.sent.entry(station).or_default();
            sent.retain(|(at, _)| now < *at + Duration::from_secs(1));
            sent.push_back((now, output.clone()));
            self.peak = self.peak.max(sent.len());
            assert!(
                self.peak < 15,
                "node-{station} sent in one second: {sent:?}"
            );
        }
    }
}
