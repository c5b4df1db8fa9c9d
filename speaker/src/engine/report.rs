//! Reporting to the cluster: Events and status objects. Both are made after all
//! frames of a turn are sent, and written by tasks that nothing waits for. Only IPs that
//! have changed are looked at, and no more than some in one turn: the engine has to
//! tell the responder regularly that it runs.

mod actions;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::history::Fact;
use ferrolb_api::report::Report;
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::key::NodeName;
use ferrolb_runtime::kube::events::{EventNote, EventSender};

use self::actions::Actions;
use super::cluster::ClusterState;
use super::local_links::LocalLinks;
use crate::layer2::agent::Agent;
use crate::layer2::election::{Action, Touched};
use crate::metrics::SpeakerMetrics;
use crate::report::events;
use crate::report::ip_warnings::{Cause, Example, Group, IpWarnings};
use crate::report::l2_status::mailbox::ChangeSender;
use crate::report::l2_status::{IpStatus, L2StatusChanges, Reported, of_facts, of_silent_nodes};
use crate::report::layout::Layout;
use crate::report::serving::{Obstacle, Serving};
use crate::report::sharing::{Owner, Passes};
use crate::report::unannounced::{ReasonSources, UnannouncedIps};
use crate::report::unheard::UnheardCheck;

/// Status objects are made this often at most.
const STATUS_GAP: Duration = Duration::from_millis(100);

/// How many IPs, and how many actions, are reported in one turn.
const BATCH: usize = 256;

/// What is to be reported, and the tasks that write it.
pub struct Reporter {
    node: NodeName,
    events: EventSender,
    statuses: ChangeSender,
    reported: Reported,
    actions: Actions,
    /// What has changed since the last status objects.
    touched: Touched,
    /// The IPs whose Services have been informed that they have no common node.
    no_common_node: BTreeSet<IpAddr>,
    unannounced_ips: UnannouncedIps,
    /// The IPs that this speaker reports because no node may announce them.
    unannounced: BTreeMap<IpAddr, Unannounced>,
    warnings: IpWarnings,
    progress: Progress,
    pub(super) unheard: UnheardCheck,
}

/// How far the status objects are.
#[derive(Debug)]
struct Progress {
    /// The announcements that wait for kube-proxy.
    serving: Serving,
    /// When the next ones may be made.
    not_before: Option<Instant>,
    /// Everything has been reported once.
    complete: bool,
}

/// What reports are made from.
pub(super) struct ReportSources<'a> {
    pub(super) cluster: &'a ClusterState,
    pub(super) agent: &'a Agent,
    pub(super) links: &'a LocalLinks,
    pub(super) metrics: &'a SpeakerMetrics,
}

impl ReportSources<'_> {
    /// For the reasons why nodes may not announce.
    pub(super) fn reasons<'a>(&'a self, node: &'a str) -> ReasonSources<'a> {
        // A link whose carrier has just returned is not used yet.
        let state = self.agent.state();
        let used = state.links;
        let delayed = self.links.lan_links().into_iter();
        let delayed = delayed.filter(|link| used.iter().all(|other| other.index != link.index));
        let down = self.links.down().iter().cloned().chain(delayed);
        let sources = ReasonSources::new(
            node,
            self.cluster.policy.eligibility.nodes().keys(),
            state.peers,
            state.candidates,
            state.leaving,
            down.collect(),
        );
        ReasonSources {
            agent: Some(state),
            ..sources
        }
    }

    fn layout<'a>(&'a self, node: &'a str) -> Layout<'a> {
        Layout {
            node,
            state: self.agent.state(),
            dropping: self.links.dropping_clients(),
        }
    }

    /// What this node does with an IP.
    fn status(&self, ip: IpAddr) -> IpStatus {
        let state = self.agent.state();
        let answering = state.answering.get(&ip);
        let announces = answering.and_then(|_| state.election.epoch(ip));
        let used = answering.filter(|_| announces.is_some());
        let used = used.into_iter().flat_map(|links| links.iter());
        let used = used.filter_map(|index| {
            let mut links = state.links.iter();
            links.find(|link| link.index == *index)
        });
        IpStatus {
            announces,
            interfaces: used.map(|link| link.name.clone()).collect(),
            conflict: state.election.foreign_host(ip),
            unannounced: None,
        }
    }
}

impl Reporter {
    /// Reports for `node` through these channels.
    #[must_use]
    pub fn new(
        node: NodeName,
        events: EventSender,
        statuses: ChangeSender,
        proxy_lag: Duration,
    ) -> Self {
        let serving = Serving::new(node.clone(), proxy_lag);
        Self {
            node,
            events,
            statuses,
            reported: Reported::default(),
            actions: Actions::default(),
            touched: Touched::default(),
            no_common_node: BTreeSet::new(),
            unannounced_ips: UnannouncedIps::default(),
            unannounced: BTreeMap::new(),
            warnings: IpWarnings::default(),
            progress: Progress {
                serving,
                not_before: None,
                complete: false,
            },
            unheard: UnheardCheck::default(),
        }
    }

    pub(super) const fn node(&self) -> &NodeName {
        &self.node
    }

    pub(super) fn event(&self, event: EventNote) {
        self.events.send(event);
    }

    /// Reports at once that these nodes are silent, and no others.
    pub(super) fn silent_nodes(&self, report: Report) {
        self.statuses.send(of_silent_nodes(&self.node, report));
    }

    /// Reports what this speaker has witnessed.
    pub(super) fn facts(&self, facts: Box<[Fact]>) {
        self.statuses.send(of_facts(&self.node, facts));
    }

    /// Remembers an action for the next report.
    pub(super) fn action(&mut self, action: &Action) {
        let is_silent = matches!(
            action,
            Action::Probe { .. } | Action::Resume { .. } | Action::Announce { .. }
        );
        if !is_silent && !self.actions.push(action.clone()) {
            self.events.dropped();
        }
    }

    /// Remembers what has changed for the next report.
    pub(super) fn touch(&mut self, touched: Touched) {
        self.touched.ips.extend(touched.ips);
        self.touched.nodes |= touched.nodes;
    }

    /// This node does not answer for anything any more.
    pub(super) fn leave(&self) {
        self.statuses.send(L2StatusChanges {
            none_left: true,
            ..L2StatusChanges::default()
        });
    }

    /// Reports what is due; the last thing in a turn.
    pub(super) fn report(&mut self, sources: &ReportSources<'_>, passes: Passes<'_>, now: Instant) {
        self.report_actions(sources);
        for (cause, group) in self.warnings.take_due(now) {
            log(cause, &group);
        }
        let early = self.progress.not_before.is_some_and(|gate| now < gate);
        if early || !sources.agent.state().settled {
            return;
        }
        let ips = self.next_ips(sources, now);
        let complete = !self.progress.complete && self.touched.ips.is_empty();
        if ips.is_empty() && !complete {
            return;
        }
        self.progress.complete |= complete;
        self.progress.not_before = Some(now + STATUS_GAP);
        self.report_no_common_node(&ips, sources, passes, now);
        self.update_unannounced(&ips, sources, now);
        let status = |ip| {
            let unannounced = self.unannounced.get(&ip).cloned();
            let seen = sources.status(ip);
            let status = IpStatus {
                conflict: seen.conflict.filter(|host| !self.unheard.knows(host.mac)),
                unannounced,
                ..seen
            };
            (status != IpStatus::default()).then_some(status)
        };
        let policy = &sources.cluster.policy;
        let members = sources.agent.state().peers.members();
        let owner = Owner {
            node: &self.node,
            eligibility: &policy.eligibility,
            is_dead: &|node| members.get(node).is_some_and(|member| !member.alive),
            passes,
        };
        let mut changes = self.reported.update(&owner, &ips, status);
        changes.complete = complete;
        let layout = sources.layout(&self.node);
        let fitness = policy.troubles.fitness(&self.node);
        let obstacle = |ip| layout.obstacle(ip).or_else(|| Obstacle::of(fitness));
        self.progress.serving.postpone(&mut changes, obstacle, now);
        if !changes.is_empty() {
            self.statuses.send(changes);
        }
    }

    /// Some of the IPs about which there may be something new.
    fn next_ips(&mut self, sources: &ReportSources<'_>, now: Instant) -> Vec<IpAddr> {
        let touched = &mut self.touched.ips;
        if std::mem::take(&mut self.touched.nodes) {
            // Chooses the speaker that reports an IP without candidates, and finds the reasons.
            let reasons = sources.reasons(&self.node);
            self.unannounced_ips.members_changed(&reasons);
            touched.extend(self.unannounced_ips.known());
            touched.extend(self.reported.shared());
            touched.extend(sources.agent.state().candidates.without_candidate());
            touched.extend(sources.agent.state().waiting_ips());
        }
        touched.extend(self.unannounced_ips.take_due(now));
        touched.extend(self.progress.serving.take_due(now));
        std::iter::from_fn(|| touched.pop_first())
            .take(BATCH)
            .collect()
    }

    /// Which of these IPs this speaker reports because no node may announce them, and why.
    fn update_unannounced(&mut self, ips: &[IpAddr], sources: &ReportSources<'_>, now: Instant) {
        let reasons = sources.reasons(&self.node);
        for &ip in ips {
            let why = self.unannounced_ips.look(ip, &reasons, now);
            let reason = why.as_ref().map(|why| why.reason);
            let before = match &why {
                Some(why) => self.unannounced.insert(ip, why.clone()),
                None => self.unannounced.remove(&ip),
            };
            let before = before.map(|before| before.reason);
            if before == reason {
                continue;
            }
            sources.metrics.unannounced_changed(before, reason);
            if let Some(why) = why {
                let example = || Example {
                    ip,
                    services: sources.cluster.services_of(ip).join(","),
                    why: Some(why.to_string()),
                };
                self.warnings.add(Cause::NoNode(why.reason), example, now);
            }
        }
    }

    fn report_actions(&mut self, sources: &ReportSources<'_>) {
        let eligibility = &sources.cluster.policy.eligibility;
        let nodes = eligibility.nodes();
        let exists = |node: &str| nodes.is_empty() || nodes.contains_key(node);
        for action in self.actions.take(BATCH) {
            let action = events::without_deleted_owner(action, exists);
            let ip = match &action {
                Action::TakeOver { ip, .. }
                | Action::Withdraw { ip, .. }
                | Action::Conflict { ip, .. }
                | Action::Tested { ip, .. } => *ip,
                Action::Probe { .. } | Action::Resume { .. } | Action::Announce { .. } => continue,
            };
            let warning = match action {
                Action::TakeOver { .. } => sources.layout(&self.node).warning(ip),
                _ => None,
            };
            for service in eligibility.services_of(ip) {
                if let Some((reason, note)) = warning.clone() {
                    self.events
                        .send(events::service_warning(service, reason, note));
                }
                if let Some(note) = events::of_action(&action, &self.node, service) {
                    self.events.send(note);
                }
            }
        }
    }

    /// Every speaker logs the problem, but only one speaker writes the Events.
    fn report_no_common_node(
        &mut self,
        ips: &[IpAddr],
        sources: &ReportSources<'_>,
        passes: Passes<'_>,
        now: Instant,
    ) {
        let cluster = sources.cluster;
        for ip in ips {
            let desired = cluster.policy.desired().get(ip);
            let mut services = cluster.policy.eligibility.services_of(*ip);
            if !desired.is_some_and(|desired| desired.no_common_node)
                || services.any(|service| passes(service, *ip))
            {
                self.no_common_node.remove(ip);
                continue;
            }
            if !self.no_common_node.insert(*ip) {
                continue;
            }
            let services = cluster.services_of(*ip);
            let example = || Example {
                ip: *ip,
                services: services.join(","),
                why: None,
            };
            self.warnings.add(Cause::NoCommonNode, example, now);
            if !sources.agent.state().peers.members().is_first(&self.node) {
                continue;
            }
            for service in cluster.policy.eligibility.services_of(*ip) {
                let note = events::no_common_node(*ip, service, &services);
                self.events.send(note);
            }
        }
    }
}

/// Logs what is wrong with some IPs.
fn log(cause: Cause, group: &Group) {
    let reason = cause.reason();
    let text = cause.text(group.ips);
    match &group.examples[..] {
        [only] => tracing::warn!(
            ip = %only.ip, services = only.services, reason, why = only.why.as_deref(), "{text}"
        ),
        examples => {
            let examples: Vec<String> = examples.iter().map(ToString::to_string).collect();
            tracing::warn!(ips = group.ips, reason, ?examples, "{text}");
        }
    }
}
