//! What `/state` shows of the speaker.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::views::{
    Candidate, DetectTime, IpView, LanView, LastRequest, MemberView, Ownership, SpeakerState,
};
use ferrolb_core::ineligible::Unannounced;

use ferrolb_runtime::state_page::StateRequest;

use super::Engine;
use super::report::ReportSources;
use crate::host::strict_arp::IPVS_LINK;
use crate::host::strict_arp_watch::{self, SETTINGS};
use crate::layer2::election::rank;
use crate::layer2::liveness::session::Session;
use crate::layer2::liveness::timers::detect_time;
use crate::layer2::policy::DesiredIp;
use crate::report::unannounced::ReasonSources;

/// The number of IPs that one turn adds to the page. Any host can request the page, and the engine does
/// nothing else meanwhile.
const BATCH: usize = 256;

/// A page that was requested, while it is made.
pub(super) struct StatePage {
    request: StateRequest<SpeakerState>,
    rest: Vec<IpAddr>,
    ips: Vec<IpView>,
}

impl Engine {
    /// Begins a page of the IPs that this node announces, and of the IPs that no node may announce.
    /// An excerpt is short, and is sent at once.
    pub(super) fn state_requested(&mut self, request: StateRequest<SpeakerState>) {
        if let Some(ips) = request.only {
            let _gone = request
                .reply
                .send(self.state(self.ip_views(ips.iter().copied()), &ips));
            return;
        }
        let state = self.agent.state();
        let ips = state
            .answering
            .keys()
            .chain(state.candidates.without_candidate());
        // An IP that has just lost its endpoints is in both lists.
        let ips: BTreeSet<IpAddr> = ips.copied().chain(state.waiting_ips()).collect();
        self.page = Some(StatePage {
            request,
            rest: ips.into_iter().collect(),
            ips: Vec::new(),
        });
    }

    /// Adds a batch of IPs to the requested page, and sends the page when it is complete.
    pub(super) fn continue_page(&mut self) {
        let Some(mut page) = self.page.take() else {
            return;
        };
        let some = page.rest.len().saturating_sub(BATCH);
        page.ips.extend(self.ip_views(page.rest.split_off(some)));
        if !page.rest.is_empty() {
            self.page = Some(page);
            return;
        }
        page.ips.sort_by_key(|view| view.ip);
        // The HTTP client may have disconnected.
        let _ = page
            .request
            .reply
            .send(self.state(page.ips, &BTreeSet::new()));
    }

    fn ip_views(&self, ips: impl IntoIterator<Item = IpAddr>) -> Vec<IpView> {
        let report = ReportSources {
            cluster: &self.cluster,
            agent: &self.agent,
            links: &self.links,
            metrics: &self.recorder.metrics,
        };
        let reasons = report.reasons(self.reporter.node());
        let desired = self.cluster.policy.desired();
        let view = |ip| Some(self.ip(ip, desired.get(&ip)?, &reasons));
        ips.into_iter().filter_map(view).collect()
    }

    fn state(&self, ips: Vec<IpView>, only: &BTreeSet<IpAddr>) -> SpeakerState {
        let shown = self.agent.state();
        let others = shown.peers.members().iter();
        let members = others.map(|(node, member)| {
            let session = shown.monitor.table.session(node);
            MemberView {
                node: node.clone(),
                alive: member.alive,
                hellos_dropped: session.is_some_and(|session| session.fallback.is_behind_filter()),
                state: shown.lives.of(node).label().to_owned(),
                lan: session.map(lan_view),
            }
        });
        let peers = shown.peers.members();
        let owned = peers
            .live()
            .map(|(node, _)| (node.clone(), peers.owned(node)));
        let own = (self.reporter.node().clone(), shown.election.owned());
        let links = self.links.views(shown.links);
        let ipvs = links.iter().find(|link| link.name == IPVS_LINK);
        let loose = ipvs.and_then(|_| strict_arp_watch::check(SETTINGS.as_ref()));
        SpeakerState {
            node: self.reporter.node().clone(),
            settled: shown.settled,
            forwarding: self.forwarding.view(shown.peers.view()),
            kept_seconds: self.checkpoint.age(),
            members: members.collect(),
            links,
            ips,
            down: self.down_views(only, |ip| self.ip_views([ip]).pop()?.reason),
            held: owned.chain([own]).collect(),
            loose_arp: loose.map(|cause| cause.to_string()),
            proxy: self.forwarding.proxy_health(self.proxy),
            detect_time: Some(DetectTime {
                milliseconds: detect_time(shown.mute_time.time)
                    .as_millis()
                    .try_into()
                    .unwrap_or(u64::MAX),
                reason: shown.mute_time.reason,
            }),
            gateways: self
                .forwarding
                .gateways(&shown)
                .map(|(_, view)| view)
                .collect(),
        }
    }

    fn ip(&self, ip: IpAddr, desired: &DesiredIp, reasons: &ReasonSources<'_>) -> IpView {
        let ineligible = reasons.ineligible(ip, desired);
        let unannounced = reasons
            .has_no_candidate(ip)
            .then(|| Unannounced::new(&ineligible));
        IpView {
            ip,
            services: self.cluster.services_of(ip),
            owner: self.agent.state().owner(ip, self.reporter.node()),
            spread: self.forwarding.spread_view(ip, &self.agent.state()),
            reason: unannounced.map(|why| why.reason),
            ineligible,
            candidates: self.ranked_candidates(ip),
            ownership: self.ownership(ip),
        }
    }

    fn ranked_candidates(&self, ip: IpAddr) -> Vec<Candidate> {
        let nodes = self.agent.state().candidates.candidates().get(&ip);
        let nodes = nodes.filter(|_| self.agent.state().awaited_node(ip).is_none());
        let nodes = nodes.into_iter().flat_map(|nodes| nodes.iter());
        let placement = self.agent.state().election.following.placement(ip);
        let mut all: Vec<_> = nodes
            .map(|(node, &preference)| Candidate {
                node: node.clone(),
                preference: preference.number(),
                services: placement.map(|placement| placement.services_on(node)),
            })
            .collect();
        all.sort_by_cached_key(|candidate| {
            Reverse((candidate.precedence(), rank(ip, &candidate.node)))
        });
        all
    }

    fn ownership(&self, ip: IpAddr) -> Option<Ownership> {
        let state = self.agent.state();
        let indices = state.answering.get(&ip)?;
        let takeover = self.recorder.takeovers.get(ip)?;
        let links = state
            .links
            .iter()
            .filter(|link| indices.contains(&link.index));
        Some(Ownership {
            since_seconds: takeover.at.elapsed().as_secs(),
            cause: takeover.cause.to_owned(),
            from: takeover.from.clone(),
            interfaces: links
                .map(|link| (link.name.clone(), link.mac.to_string()))
                .collect(),
            stays: state.election.following.stay(ip),
            last_request: self.wire.last_resolver(ip).map(|(mac, at)| LastRequest {
                seconds_ago: at.elapsed().as_secs(),
                mac: mac.to_string(),
                node: state.peers.members().with_mac(mac).cloned(),
            }),
        })
    }
}

fn lan_view(session: &Session) -> LanView {
    let status = session.status;
    LanView {
        state: status.state.label().to_owned(),
        cause: status.cause.label().to_owned(),
        since_seconds: status.since.map(|since| since.elapsed().as_secs()),
        method: session.method().label().to_owned(),
    }
}
