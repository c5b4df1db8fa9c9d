//! The metrics and log lines of what the agent did and noticed.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;

use super::takeovers::Takeovers;
use crate::layer2::agent::Note;
use crate::layer2::election::{Action, Cause};
use crate::layer2::liveness::lives::LifeChange;
use crate::layer2::liveness::state::Transition;
use crate::metrics::{ProbeResult, SpeakerMetrics};
use crate::report::table_answers::TableAnswers;

/// A lasting conflict is logged this often.
const CONFLICT_LOG_GAP: Duration = Duration::from_secs(10);

/// So many IPs are logged one by one in each second; of the rest, the number.
const LINES: u32 = 20;
const SECOND: Duration = Duration::from_secs(1);

/// Keeps the log short when a node with a thousand IPs fails.
#[derive(Debug, Default)]
struct LineLimit {
    since: Option<Instant>,
    logged: u32,
    over_limit: u32,
}

impl LineLimit {
    /// Whether one more IP may be logged.
    fn allows(&mut self, now: Instant) -> bool {
        self.since.get_or_insert(now);
        let allowed = self.logged < LINES;
        self.logged += u32::from(allowed);
        self.over_limit += u32::from(!allowed);
        allowed
    }

    /// At the end of a second, returns the number of suppressed lines.
    fn end(&mut self, now: Instant) -> Option<u32> {
        self.since.filter(|since| now >= *since + SECOND)?;
        let ended = std::mem::take(self);
        (ended.over_limit > 0).then_some(ended.over_limit)
    }
}

pub(super) struct Recorder {
    pub(super) metrics: SpeakerMetrics,
    /// When a conflict on an IP was last logged.
    conflicts_logged: BTreeMap<IpAddr, Instant>,
    /// Of IPs that were taken over or withdrawn.
    moves: LineLimit,
    /// Of IPs that other hosts claim or test: a router with proxy ARP may claim all.
    claims: LineLimit,
    pub(super) table_answers: TableAnswers,
    pub(super) takeovers: Takeovers,
}

impl Recorder {
    pub(super) fn new(metrics: SpeakerMetrics) -> Self {
        Self {
            metrics,
            conflicts_logged: BTreeMap::new(),
            moves: LineLimit::default(),
            claims: LineLimit::default(),
            table_answers: TableAnswers::default(),
            takeovers: Takeovers::default(),
        }
    }

    /// Logs how many IPs moved, or were claimed, that were not logged one by one.
    pub(super) fn end_second(&mut self, now: Instant) {
        if let Some(ips) = self.moves.end(now) {
            tracing::info!(
                ips,
                "more IPs were taken over or withdrawn in the last second"
            );
        }
        if let Some(ips) = self.claims.end(now) {
            tracing::warn!(
                ips,
                "other hosts claimed or probed more IPs in the last second"
            );
        }
    }

    /// Counts and logs everything but actions.
    pub(super) fn note(&self, note: &Note) {
        match note {
            Note::Action { .. } => {}
            Note::ProbeAnswered => self.count_probe(ProbeResult::Answered),
            Note::ProxyFound(mac) => log_proxy(*mac),
            Note::AnswersLost(node) => log_lost_answers(node),
            Note::Stalled { gap, mute } => {
                tracing::warn!(
                    stalled_ms = gap.as_millis(),
                    "process stalled; not answering until it is certain that no other node took over"
                );
                self.metrics.stalls.count.inc();
                self.metrics.stalls.mute.inc_by(mute.as_secs_f64());
            }
            Note::CarrierFlapped => tracing::warn!(
                "a link lost its carrier briefly, or this machine was suspended; not answering until it is certain that no other node took over"
            ),
            Note::Mute(time) => self.metrics.stalls.mute.inc_by(time.as_secs_f64()),
            Note::MuteAfter { time, before } => self.mute_after(*time, *before),
            Note::Settled { members } => tracing::info!(members, "joined the gossip cluster"),
            Note::Counted {
                live,
                desired,
                decisions,
            } => {
                self.metrics.members.set(gauge(*live));
                self.metrics.desired.set(gauge(*desired));
                let before = self.metrics.decisions.get();
                self.metrics
                    .decisions
                    .inc_by(decisions.saturating_sub(before));
            }
            Note::Clients(counts) => self.metrics.ownership.clients.record(*counts),
            Note::Restarting(node, true) => {
                self.metrics.peers.restarts.inc();
                tracing::info!(node, "speaker is being restarted; its node keeps its IPs");
            }
            Note::Restarting(node, false) => {
                tracing::info!(node, "graceful restart of the peer ended or timed out");
            }
            Note::Halted => tracing::info!(
                reason = "the kubelet is gone",
                "shutting down; handing over IPs"
            ),
            Note::KubeletHidden(address) => {
                tracing::info!(%address, "cannot connect to this kubelet, so a shutdown of its node may look like a restart of its speaker")
            }
            Note::Life(change) => log_life(change),
            Note::Transition(transition) => self.transition(transition),
            Note::OwnerFailed(node) => self.owner_failed(node),
            Note::PathFailed(..) => self.metrics.peers.silent.inc(),
            Note::Isolated(isolated) => log_isolation(*isolated),
            Note::LinksChanged(names) => log_links(names),
        }
    }

    fn owner_failed(&self, node: &str) {
        self.metrics.peers.silent.inc();
        tracing::warn!(
            node,
            "member stopped answering on the LAN although this node's link works"
        );
    }

    /// A lossy LAN causes many transitions, so the log has only what they mean for the node.
    fn transition(&self, transition: &Transition) {
        let peer = &transition.peer;
        let cause = transition.cause.label();
        let from = transition.from.label();
        let to = transition.to.label();
        self.metrics
            .peers
            .transitions
            .with_label_values(&[to])
            .inc();
        tracing::debug!(peer, from, to, cause, "peer changed state on the LAN");
    }

    fn mute_after(&self, time: Duration, before: Option<Duration>) {
        self.metrics.stalls.mute_after.set(time.as_secs_f64());
        let mute_after_ms = time.as_millis();
        match before {
            Some(before) if before < time => tracing::info!(
                mute_after_ms,
                "raising the detect time, because a node cannot forward or this process keeps stalling"
            ),
            Some(_) => tracing::info!(mute_after_ms, "lowering the detect time again"),
            None => {}
        }
    }

    /// Counts and logs an action. False for a conflict that was logged a moment
    /// ago and needs no report.
    pub(super) fn action(
        &mut self,
        action: &Action,
        silence: Option<Duration>,
        services: impl Fn(IpAddr) -> String,
        now: Instant,
    ) -> bool {
        self.takeovers.record(action, now);
        match action {
            Action::TakeOver { cause, .. } => self.count_takeover(*cause, silence),
            Action::Withdraw { .. } => self.metrics.ownership.withdrawals.inc(),
            Action::Conflict { ip, .. } | Action::Tested { ip, .. } => {
                self.metrics.conflicts.inc();
                if self.is_rate_limited(*ip, now) {
                    return false;
                }
            }
            Action::Probe { .. } | Action::Resume { .. } | Action::Announce { .. } => {}
        }
        if self.is_logged(action, now) {
            log_action(action, services);
        }
        true
    }

    /// Whether an action is logged by itself.
    fn is_logged(&mut self, action: &Action, now: Instant) -> bool {
        match action {
            Action::TakeOver { .. } | Action::Resume { .. } | Action::Withdraw { .. } => {
                self.moves.allows(now)
            }
            Action::Conflict { .. } | Action::Tested { .. } => self.claims.allows(now),
            // Only at the level debug.
            Action::Probe { .. } | Action::Announce { .. } => true,
        }
    }

    fn count_takeover(&self, cause: Cause, silence: Option<Duration>) {
        let takeovers = &self.metrics.ownership.takeovers;
        takeovers.with_label_values(&[cause.label()]).inc();
        if cause == Cause::Failover {
            self.count_probe(ProbeResult::Silent);
        }
        if let Some(silence) = silence {
            self.metrics
                .ownership
                .failover
                .observe(silence.as_secs_f64());
        }
    }

    fn count_probe(&self, result: ProbeResult) {
        let probes = &self.metrics.ownership.probes;
        probes.with_label_values(&[result.label()]).inc();
    }

    fn is_rate_limited(&mut self, ip: IpAddr, now: Instant) -> bool {
        let last = self.conflicts_logged.get(&ip);
        let limited = last.is_some_and(|last| now - *last < CONFLICT_LOG_GAP);
        if !limited {
            self.conflicts_logged.insert(ip, now);
        }
        limited
    }
}

pub(super) fn gauge(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn log_action(action: &Action, services: impl Fn(IpAddr) -> String) {
    match action {
        Action::Probe { ip, .. } => tracing::debug!(%ip, "probing"),
        Action::TakeOver {
            ip,
            epoch,
            cause,
            from,
        } => tracing::info!(
            %ip, epoch, cause = cause.label(), from = from.as_deref(),
            services = services(*ip), "took over IP"
        ),
        Action::Resume { ip, epoch } => tracing::info!(
            %ip, epoch, services = services(*ip), "answering again for IP after a restart"
        ),
        Action::Announce { ip } => tracing::debug!(%ip, "announcing again"),
        Action::Withdraw {
            ip,
            to: Some(owner),
        } => tracing::info!(
            %ip, owner, services = services(*ip), "withdrew IP: another node owns it"
        ),
        Action::Withdraw { ip, to: None } => tracing::info!(
            %ip, services = services(*ip),
            "withdrew IP: no Service, endpoint or suitable link for it, or another host uses it"
        ),
        Action::Conflict { ip, mac } => tracing::warn!(
            %ip, %mac, services = services(*ip),
            "another host claims this IP; change that host's address or remove the IP from its pool"
        ),
        Action::Tested { ip, mac } => tracing::warn!(
            %ip, %mac, services = services(*ip),
            "another host is probing this IP and may start to use it"
        ),
    }
}

fn log_life(LifeChange { peer, life, cause }: &LifeChange) {
    tracing::info!(peer, state = life.label(), ?cause, "node changed its state");
}

fn log_proxy(mac: Mac) {
    tracing::warn!(%mac, "this host answers for every address, and competes with the speakers; turn off its proxy ARP");
}

fn log_lost_answers(node: &str) {
    tracing::warn!(
        node,
        "the network drops the answers on behalf of this restarting speaker; moving its IPs"
    );
}

fn log_isolation(isolated: bool) {
    if isolated {
        tracing::warn!(
            "no other speaker answers this node on the LAN; another node may take over its IPs"
        );
    } else {
        tracing::info!("other speakers answer this node on the LAN again");
    }
}

fn log_links(names: &[String]) {
    if names.is_empty() {
        tracing::warn!("no suitable link with carrier; this node cannot announce");
    } else {
        tracing::info!(links = names.join(","), "links to announce on");
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::{Duration, Instant};

    use ferrolb_core::mac::Mac;
    use ferrolb_runtime::metrics::Metrics;

    use super::{Action, LINES, LineLimit, Note, Recorder, SECOND, SpeakerMetrics};

    #[test]
    fn of_many_ips_in_one_second_the_rest_is_a_number() {
        let (mut lines, now) = (LineLimit::default(), Instant::now());
        let logged = (0..1_000).filter(|_| lines.allows(now)).count();
        assert_eq!(logged, LINES as usize);
        assert_eq!(lines.end(now), None);
        assert_eq!(lines.end(now + SECOND), Some(1_000 - LINES));
        assert!(lines.allows(now + SECOND));
        assert_eq!(lines.end(now + SECOND * 2), None);
    }

    #[test]
    fn the_metrics_show_how_much_time_a_speaker_asks_for() {
        let registry = Metrics::default();
        let recorder = Recorder::new(SpeakerMetrics::register(&registry).unwrap());
        let (time, before) = (Duration::from_millis(180), None);
        recorder.note(&Note::MuteAfter { time, before });
        let text = String::from_utf8(registry.render().unwrap()).unwrap();
        assert!(text.contains("\nferrolb_speaker_mute_after_seconds 0.18\n"));
    }

    #[test]
    fn a_router_that_claims_all_ips_neither_fills_the_log_nor_hides_what_moves() {
        let metrics = SpeakerMetrics::register(&Metrics::default()).unwrap();
        let (mut recorder, now) = (Recorder::new(metrics), Instant::now());
        let ip = |number: u32| Ipv4Addr::from_bits(number).into();
        let claimed = |number| Action::Conflict {
            ip: ip(number),
            mac: Mac([2; 6]),
        };
        let logged = (0..1_000).filter(|number| recorder.is_logged(&claimed(*number), now));
        assert_eq!(logged.count(), LINES as usize);
        let withdrawn = Action::Withdraw {
            ip: ip(1),
            to: None,
        };
        assert!(recorder.is_logged(&withdrawn, now));
    }
}
