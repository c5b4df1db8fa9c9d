//! A read-only view of the agent, for reports and `/state`. Pure.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Instant;

use ferrolb_api::report::Report;
use ferrolb_core::key::NodeName;

use super::Agent;
use super::gateways::Gateways;
use super::up_delay::DelayedLinks;
use crate::layer2::candidates::{AnsweredOn, CandidateTable};
use crate::layer2::clients::Clients;
use crate::layer2::election::{Election, LanState, Reachability};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::lives::Lives;
use crate::layer2::liveness::monitor::Monitor;
use crate::layer2::liveness::shutdown::ShutdownWatch;
use crate::layer2::liveness::signs::Sensors;
use crate::layer2::liveness::silence::SilenceWatch;
use crate::layer2::liveness::timers::MuteTime;
use crate::layer2::peers::Peers;

/// A read-only view of the agent.
#[derive(Debug, Clone, Copy)]
pub struct AgentState<'a> {
    /// The IPs this node answers for, and on which links.
    pub answering: &'a AnsweredOn,
    /// The links on which this node announces.
    pub links: &'a [LanLink],
    /// The links that have lost their carrier, and are not used again yet.
    pub delayed: &'a DelayedLinks,
    /// Whether this speaker knows enough to own IPs: the API server's lists are
    /// complete, and it sees its peers or has waited long enough for them.
    pub settled: bool,
    /// Whether this speaker is leaving.
    pub leaving: bool,
    pub peers: &'a Peers,
    /// The desired IPs and who can announce them.
    pub candidates: &'a CandidateTable,
    pub election: &'a Election,
    pub monitor: &'a Monitor,
    /// What the election knows of the neighbour table.
    pub lan: &'a LanState,
    /// What the probes of other nodes' kernels show.
    pub silence: &'a SilenceWatch,
    pub shutdowns: &'a ShutdownWatch,
    pub lives: &'a Lives,
    pub gateways: &'a Gateways,
    pub clients: &'a Clients,
    /// The mute time that the peers know.
    pub mute_time: MuteTime,
    /// Since when an IP that we took over has waited for its first announcement.
    pub unannounced_since: Option<Instant>,
    /// Since when the API server has not answered.
    pub stale_since: Option<Instant>,
}

impl AgentState<'_> {
    #[must_use]
    pub const fn sensors(&self) -> Sensors<'_> {
        Sensors {
            peers: self.peers,
            lan: self.lan,
            table: &self.monitor.table,
            silence: self.silence,
            shutdowns: self.shutdowns,
        }
    }

    /// What the controller is told about silent nodes. After a shutdown, no mark can be false, and the proxies'
    /// substitutes last only until the kubelet starts. So the marks come at once, and cover all Services.
    #[must_use]
    pub fn silence_report(&self, pods_have_detours: impl FnOnce() -> bool) -> Report {
        let silent_nodes: BTreeSet<NodeName> = self.silence.to_report().cloned().collect();
        if silent_nodes.is_empty() {
            return Report::default();
        }
        let have_shut_down = silent_nodes
            .iter()
            .all(|node| self.shutdowns.contains(node));
        let grace = self.lives.grace_for_marks(&silent_nodes, self.peers);
        Report {
            grace_seconds: (grace > 0 && !have_shut_down).then_some(grace),
            pods_lack_detours: have_shut_down || !pods_have_detours(),
            silent_nodes,
            ..Report::default()
        }
    }

    /// The node that announces an IP, as far as node `me` knows.
    #[must_use]
    pub fn owner(&self, ip: IpAddr, me: &NodeName) -> Option<NodeName> {
        if self.answering.contains_key(&ip) {
            return Some(me.clone());
        }
        let claims = self.peers.members().claims_on(ip);
        claims.live.map(|claim| claim.node.clone())
    }

    /// The unreachable node for which an IP waits, because all its pods are there.
    #[must_use]
    pub fn awaited_node(&self, ip: IpAddr) -> Option<&NodeName> {
        self.election
            .awaited_node(ip, self.peers.members(), self.lan)
    }

    /// The IPs that wait for their unreachable owners.
    pub fn waiting_ips(&self) -> impl Iterator<Item = IpAddr> {
        let claimed = self
            .lan
            .paused
            .iter()
            .flat_map(|node| self.peers.claimed_by(node));
        claimed.filter(|ip| self.awaited_node(*ip).is_some())
    }

    /// Whether a failed node or link explains that we do not hear a speaker: we have no link, or we
    /// heard the speaker before and it is silent on the LAN too. A firewall would pass hellos.
    #[must_use]
    pub fn is_cut_off_from(&self, speaker: SocketAddr) -> bool {
        let replies = |node| {
            let session = self.monitor.table.session(node);
            session.is_some_and(|session| {
                session.status.state.reachability() == Reachability::Reachable
            })
        };
        let mut members = self.peers.view().members.values();
        self.links.is_empty()
            || members
                .any(|member| member.addr == speaker && !member.alive && !replies(&member.node))
    }
}

impl Agent {
    /// A read-only view of the agent.
    #[must_use]
    pub fn state(&self) -> AgentState<'_> {
        AgentState {
            answering: self.published.answering(),
            links: self.links.in_use(),
            delayed: &self.links.delayed,
            settled: self.membership.is_settled(),
            leaving: self.membership.is_leaving(),
            peers: &self.peers,
            candidates: &self.candidates,
            election: &self.election,
            monitor: &self.monitoring.monitor,
            lan: &self.monitoring.lan,
            silence: &self.monitoring.silence,
            shutdowns: &self.monitoring.shutdowns,
            lives: &self.monitoring.lives,
            gateways: &self.links.gateways,
            clients: &self.transmissions.unicasts.clients,
            mute_time: self.stall.published,
            unannounced_since: self.transmissions.announcer.waiting_since(),
            stale_since: self.membership.access.stale_since(),
        }
    }
}
