//! Postpones the report of an announcement until a client's request can succeed. Pure.
//!
//! kube-proxy does not show which Services its rules cover, so we give it a fixed time.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::key::NodeName;
use ferrolb_eligibility::{Fitness, Trouble};

use super::l2_status::{L2StatusChanges, Report};

/// Why this node does not serve an IP for which it answers.
#[derive(Debug, Clone)]
pub enum Obstacle {
    /// Earlier announcements probably still work.
    Recent(Ineligible),
    /// No announcement works.
    Lasting(Ineligible),
}

impl Obstacle {
    /// The obstacle on a node of this fitness. The controller itself reports a Node that is not Ready.
    #[must_use]
    pub fn of(fitness: Fitness) -> Option<Self> {
        match (fitness, fitness.trouble()?) {
            (_, Trouble::KubeletSilent | Trouble::NotReady) => None,
            (Fitness::Unfit(_), trouble) => Some(Self::Lasting(trouble.into())),
            (_, trouble) => Some(Self::Recent(trouble.into())),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    PostponedUntil(Instant),
    Reported,
}

/// The announcements of one node.
#[derive(Debug)]
pub struct Serving {
    node: NodeName,
    delay: Duration,
    /// By the name of the status object.
    stages: BTreeMap<String, Box<[(IpAddr, Stage)]>>,
    due: VecDeque<(Instant, IpAddr)>,
    /// Until the first complete report, the previous speaker's announcements count.
    is_resuming: bool,
}

impl Serving {
    /// kube-proxy may wait for `proxy_lag` before it syncs, and gets as long again for the sync.
    #[must_use]
    pub fn new(node: NodeName, proxy_lag: Duration) -> Self {
        Self {
            node,
            delay: proxy_lag * 2,
            stages: BTreeMap::new(),
            due: VecDeque::new(),
            is_resuming: true,
        }
    }

    /// Removes the announcements that are too new, and replaces each announcement that has an obstacle
    /// by the obstacle's reason.
    pub fn postpone(
        &mut self,
        changes: &mut L2StatusChanges,
        obstacle: impl Fn(IpAddr) -> Option<Obstacle>,
        now: Instant,
    ) {
        for (name, content) in &mut changes.own {
            let before = self.stages.remove(name).unwrap_or_default();
            if let Some(status) = content {
                let stages = self.advance(status, &before, &obstacle, now);
                self.stages.insert(name.clone(), stages);
            }
            content.take_if(|report| !report.has_ips());
        }
        self.is_resuming &= !changes.complete;
    }

    fn advance(
        &mut self,
        status: &mut Report,
        before: &[(IpAddr, Stage)],
        obstacle: impl Fn(IpAddr) -> Option<Obstacle>,
        now: Instant,
    ) -> Box<[(IpAddr, Stage)]> {
        let mut stages = Vec::new();
        for &(ip, _) in &status.announces {
            let before = before
                .iter()
                .find(|(known, _)| *known == ip)
                .map(|(_, stage)| *stage);
            let stage = match (
                obstacle(ip),
                before.or(self.is_resuming.then_some(Stage::Reported)),
            ) {
                (None | Some(Obstacle::Recent(_)), Some(Stage::Reported)) => Stage::Reported,
                (Some(Obstacle::Recent(why) | Obstacle::Lasting(why)), _) => {
                    let why = Unannounced::new(&[(self.node.clone(), why)].into());
                    status.unannounced.insert(ip, why);
                    continue;
                }
                (None, Some(Stage::PostponedUntil(until))) if now >= until => Stage::Reported,
                (None, Some(stage)) => stage,
                (None, None) => {
                    self.due.push_back((now + self.delay, ip));
                    Stage::PostponedUntil(now + self.delay)
                }
            };
            stages.push((ip, stage));
        }
        let all = status.announces.iter().copied();
        status.announces = all
            .filter(|(ip, _)| stages.contains(&(*ip, Stage::Reported)))
            .collect();
        if status.announces.is_empty() {
            status.interfaces = Box::default();
        }
        stages.into()
    }

    /// The IPs whose delay is over.
    pub fn take_due(&mut self, now: Instant) -> impl Iterator<Item = IpAddr> {
        let due = self.due.partition_point(|(at, _)| *at <= now);
        self.due.drain(..due).map(|(_, ip)| ip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_is_reported_once_kube_proxy_has_had_its_time() {
        let mut serving = Serving::new("a".to_owned(), Duration::from_secs(1));
        let (start, proxy) = (Instant::now(), Trouble::ProxyUnhealthy);
        for (second, name, fitness, expected) in [
            (0, "resumed", Fitness::Fit, "announced"),
            (1, "sharing", Fitness::Fit, "nothing"),
            (2, "sharing", Fitness::Fit, "nothing"),
            (3, "sharing", Fitness::Fit, "announced"),
            (4, "sharing", Fitness::Degraded(proxy), "announced"),
            (4, "new", Fitness::Degraded(proxy), "a reason"),
            (64, "sharing", Fitness::Unfit(proxy), "a reason"),
            (70, "new", Fitness::Fit, "nothing"),
            (72, "new", Fitness::Fit, "announced"),
        ] {
            let status = Report {
                announces: [([192, 0, 2, 1].into(), 1)].into(),
                ..Report::default()
            };
            let mut changes = L2StatusChanges {
                own: [(name.to_owned(), Some(status))].into(),
                none_left: false,
                complete: true,
            };
            let now = start + Duration::from_secs(second);
            serving.postpone(&mut changes, |_| Obstacle::of(fitness), now);
            let found = match &changes.own[name] {
                None => "nothing",
                Some(status) if status.announces.is_empty() => "a reason",
                Some(_) => "announced",
            };
            assert_eq!(found, expected, "{name} at {second} s");
        }
    }
}
