//! Finds the pauses of other nodes that have moved addresses. Where forwarding cannot work, such a pause
//! breaks connections, and only a longer detect time prevents that. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::agent::AgentState;
use crate::layer2::liveness::timers::{MAX_DETECT_TIME_MS, detect_time};

/// A node can pause every few minutes, and the API server keeps an Event for an hour.
const REPEAT: Duration = Duration::from_secs(60 * 60);
/// The suggested detect time is a multiple of this.
const STEP_MS: u64 = 250;

/// What is known about a peer now.
#[derive(Debug, Clone)]
pub(super) struct Observation<'a> {
    node: &'a NodeName,
    /// Identifies one start of the peer's speaker.
    generation: u64,
    is_live: bool,
    /// The peer is dead in gossip, or has failed on the LAN.
    is_away: bool,
    owns_addresses: bool,
    detect_time: Duration,
    /// When we sent the first probe that the peer has missed.
    first_miss: Option<Instant>,
}

/// A node was away, and has come back with the same speaker.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    pub(crate) node: NodeName,
    pub(crate) length: Duration,
}

/// The owners that are away.
#[derive(Debug, Default)]
pub(crate) struct Pauses {
    /// Each with its speaker's generation, and the time of its last reply.
    away: BTreeMap<NodeName, (u64, Instant)>,
    /// When we last returned a pause of each node, and its length.
    reported: BTreeMap<NodeName, (Instant, Duration)>,
}

impl Pause {
    /// The detect time that outlasts this pause with a margin; none if no setting does.
    pub(crate) fn detect_time_ms(&self) -> Option<u64> {
        let length = u64::try_from(self.length.as_millis()).ok()?;
        let with_margin = detect_time(self.length)
            .as_millis()
            .try_into()
            .unwrap_or(u64::MAX);
        let rounded = with_margin
            .min(MAX_DETECT_TIME_MS)
            .next_multiple_of(STEP_MS);
        (rounded > length).then_some(rounded)
    }
}

impl Pauses {
    /// Returns the pauses that have just ended, and that this node should report.
    pub(crate) fn update(&mut self, me: &str, state: &AgentState<'_>, now: Instant) -> Vec<Pause> {
        let members = state.peers.members();
        let peers = members.iter().filter_map(|(node, member)| {
            let is_live = state.sensors().is_live(node);
            let session = state.monitor.table.session(node);
            Some(Observation {
                node,
                generation: member.generation,
                is_live,
                is_away: !is_live || !member.alive,
                owns_addresses: members.owned(node) > 0 && !member.draining,
                detect_time: detect_time(state.peers.get(node)?.mute_after),
                first_miss: session.and_then(|session| session.misses.since),
            })
        });
        if state.links.is_empty() {
            self.observe(me, &[], now)
        } else {
            self.observe(me, &Vec::from_iter(peers), now)
        }
    }

    fn observe(&mut self, me: &str, peers: &[Observation<'_>], now: Instant) -> Vec<Pause> {
        let mut before = std::mem::take(&mut self.away);
        if peers.len() > 1 && peers.iter().all(|peer| !peer.is_live) {
            // All peers are silent, so this node itself is away.
            return Vec::new();
        }
        self.reported.retain(|_, (at, _)| now < *at + REPEAT);
        let mut pauses = Vec::new();
        for peer in peers {
            let known = before.remove(peer.node);
            if peer.is_away {
                // The verdict takes the detect time, and longer after late replies.
                let latest = now.checked_sub(peer.detect_time).unwrap_or(now);
                let last_reply = peer.first_miss.map_or(latest, |miss| miss.min(latest));
                let has_failed = !peer.is_live && peer.owns_addresses;
                let away = known.or(has_failed.then_some((peer.generation, last_reply)));
                self.away.extend(away.map(|away| (peer.node.clone(), away)));
            } else if let Some((generation, since)) = known {
                let mut others = peers
                    .iter()
                    .filter(|other| other.node != peer.node && !other.is_away);
                let is_reporter = others.all(|other| me < other.node.as_str());
                let node = peer.node.clone();
                let length = now - since;
                let is_news = self
                    .reported
                    .get(&node)
                    .is_none_or(|(_, known)| length > *known * 2);
                if generation == peer.generation && is_reporter && is_news {
                    self.reported.insert(node.clone(), (now, length));
                    pauses.push(Pause { node, length });
                }
            }
        }
        pauses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses that node `me` reports. Each step has its millisecond and the peers: a capital is away, and
    /// `!` after a peer is a new speaker.
    fn reported(me: &str, steps: &[(u64, &str)]) -> Vec<String> {
        let (start, mut pauses) = (Instant::now(), Pauses::default());
        let found = steps.iter().flat_map(|(at, peers)| {
            let names = Vec::from_iter(peers.split(' ').map(|peer| peer[..1].to_lowercase()));
            let peers = peers
                .split(' ')
                .zip(&names)
                .map(|(peer, node)| Observation {
                    node,
                    generation: peer.len() as u64,
                    is_live: peer.starts_with(node),
                    is_away: !peer.starts_with(node),
                    owns_addresses: node != "c",
                    detect_time: Duration::from_millis(100),
                    first_miss: None,
                });
            pauses.observe(
                me,
                &Vec::from_iter(peers),
                start + Duration::from_millis(*at),
            )
        });
        let line = |pause: Pause| {
            format!(
                "{} {:?} {:?}",
                pause.node,
                pause.length,
                pause.detect_time_ms()
            )
        };
        found.map(line).collect()
    }

    #[test]
    fn one_node_reports_a_pause_and_then_only_a_much_longer_one() {
        let steps = [
            (100, "A d"),
            (1_000, "a d"),
            (2_100, "A d"),
            (3_500, "a d"),
            (4_100, "A d"),
            (9_000, "a d"),
        ];
        assert_eq!(reported("b", &steps), ["a 1s Some(1250)", "a 5s None"]);
        assert_eq!(reported("e", &steps), [""; 0]);
    }

    #[test]
    fn a_late_verdict_does_not_shorten_a_pause() {
        let start = Instant::now();
        let node = "a".to_owned();
        let away = Observation {
            node: &node,
            generation: 1,
            is_live: false,
            is_away: true,
            owns_addresses: true,
            detect_time: Duration::from_millis(100),
            first_miss: Some(start),
        };
        let back = Observation {
            is_live: true,
            is_away: false,
            first_miss: None,
            ..away
        };
        let mut pauses = Pauses::default();
        pauses.observe("b", &[away], start + Duration::from_millis(900));
        let found = pauses.observe("b", &[back], start + Duration::from_secs(2));
        assert_eq!(found[0].length, Duration::from_secs(2));
    }

    #[test]
    fn a_reboot_a_node_without_addresses_and_our_own_absence_are_no_pauses() {
        for steps in [
            ["A d", "a! d", "a! d"],
            ["C d", "c d", "c d"],
            ["A d", "A D", "a d"],
        ] {
            let steps = Vec::from_iter([100, 200, 300].into_iter().zip(steps));
            assert_eq!(reported("b", &steps), [""; 0], "{steps:?}");
        }
    }
}
