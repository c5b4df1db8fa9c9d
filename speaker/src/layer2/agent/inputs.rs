//! The messages that the agent receives. Each records a change; the next poll decides.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use ferrolb_eligibility::Placement;

use super::membership::StopCause;
use super::up_delay::REPORTED_WITHIN;
use super::{Agent, Note};
use crate::gossip::View;
use crate::layer2::forwarder_key::Forwarder;
use crate::layer2::gossip_keys::has_settled;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::monitor::Loss;
use crate::layer2::liveness::restart::PortAnswer;
use crate::layer2::peers::ListedNodes;
use crate::layer2::policy::DesiredIp;
use crate::layer2::wire::client::Client;
use crate::layer2::wire::hello::HelloAnswer;
use crate::layer2::wire::sightings::Sighting;

impl Agent {
    pub fn view_changed(&mut self, view: Arc<View>) {
        let table = &mut self.monitoring.monitor.table;
        let view = table.complete(view, self.peers.view());
        let view = self.peers.without_replaced(view);
        table.view_changed(&view);
        let mut settled = view
            .members
            .values()
            .filter(|member| member.alive && has_settled(member));
        self.stall.do_all_forward = settled.all(|member| Forwarder::read(&member.state).is_some());
        self.monitoring.shutdowns.wake();
        self.changes.peers(self.peers.update(view));
    }

    pub fn nodes_listed(&mut self, nodes: ListedNodes) {
        self.peers.nodes.set(nodes);
        self.view_changed(Arc::new(self.peers.view().clone()));
    }

    /// The eligible nodes of these IPs have changed; none means that an IP is no longer desired.
    pub fn desired_changed(&mut self, changes: Vec<(IpAddr, Option<Arc<DesiredIp>>)>) {
        let known = self.candidates.desired();
        let is_new = |(ip, desired): &(IpAddr, Option<Arc<DesiredIp>>)| {
            let now = desired.is_some();
            (known.contains_key(ip) != now).then_some((*ip, now))
        };
        let watched = changes.iter().filter_map(is_new).collect();
        self.outputs.watch(watched);
        for (ip, desired) in changes {
            self.changes.ip(ip);
            self.candidates.set(ip, desired, self.published.answering());
            let links = self.candidates.links().get(&ip);
            let is_new = |link| !self.monitoring.used_links.contains(link);
            self.changes.targets |= links.is_some_and(|links| links.iter().any(is_new));
        }
    }

    /// Where the pods of these IPs run now; none means that an IP does not follow its pods.
    pub fn pods_placed(
        &mut self,
        placements: impl Iterator<Item = (IpAddr, Option<Placement>)>,
        now: Instant,
    ) {
        for (ip, placement) in placements {
            if self.follows_pods && self.election.following.place(ip, placement, now) {
                self.changes.ip(ip);
            }
        }
    }

    /// Replaces the suitable links with carrier.
    pub fn links_changed(&mut self, links: Vec<LanLink>, now: Instant) {
        let live = self.peers.live_addresses();
        let delay = REPORTED_WITHIN + self.stall.published.carrier_wait();
        let heard = self.peers.addresses_heard(delay, now);
        let outputs = &mut self.outputs;
        if self.links.update(links, &live, &heard, now, outputs) {
            self.changes.links = true;
        }
    }

    /// Replaces the default routers, by the kernel index of their links.
    pub fn routers_changed(&mut self, routers: BTreeMap<u32, IpAddr>) {
        self.links.uplink.routers = routers;
    }

    /// Replaces the pools' gateways, each with the kernel index of its link.
    pub fn gateways_changed(&mut self, gateways: impl Iterator<Item = (IpAddr, u32)>) {
        let gone = self.links.gateways.set(gateways).into_iter();
        let unused = gone.filter(|ip| {
            !self.candidates.desired().contains_key(ip) && !self.monitoring.watches(*ip)
        });
        self.outputs.watch(unused.map(|ip| (ip, false)).collect());
    }

    /// A link lost carrier and regained it before we noticed, so a peer may have taken our IPs
    /// over.
    pub fn carrier_flapped(&mut self, now: Instant) {
        self.outputs.note(Note::CarrierFlapped);
        self.confirm(Duration::ZERO, now);
    }

    /// We dropped frames from the LAN: `hellos`, or only ARP and NDP.
    pub fn events_dropped(&mut self, hellos: bool) {
        self.monitoring.monitor.discard_misses(if hellos {
            Loss::Hellos
        } else {
            Loss::ArpReplies
        });
    }

    /// A speaker replied to a hello. Gossip may not know that speaker.
    pub fn hello_answered(&mut self, answer: &HelloAnswer) {
        self.monitoring.hello_answered(answer, &self.peers);
        let seen = self.monitoring.unheard.answered(answer);
        let own = self.links.in_use().iter();
        let mut own = own.filter(|link| link.index == answer.link);
        if let (Some(seen), Some(link)) = (seen, own.next()) {
            let theirs = LanLink {
                mac: answer.mac,
                subnets: link.networks().collect(),
                ..link.clone()
            };
            let changes = self.peers.found(&answer.node, &theirs);
            self.changes.peers(changes);
            // If the peer's gossip does not list this link, the sighting would only trigger another
            // hello.
            if self.peers.members().with_mac(answer.mac).is_some() {
                self.observe(&Sighting {
                    at: answer.at,
                    ..seen
                });
            }
        }
    }

    /// A peer's kernel responded to a port check.
    pub fn port_answered(&mut self, answer: &PortAnswer) {
        self.monitoring.shutdowns.port_answered(answer);
        if !answer.is_of_kubelet() {
            self.monitoring.monitor.table.port_answered(answer);
            self.monitoring.silence.port_answered(answer);
        }
    }

    /// The Nodes that say that they shut down.
    pub fn shutdowns_reported(&mut self, nodes: BTreeSet<NodeName>) {
        self.monitoring.shutdowns.reported = nodes;
    }

    /// This speaker's pod is being deleted, which explains a SIGTERM.
    pub const fn own_pod_deleted(&mut self) {
        self.membership.stop_cause = StopCause::Deletion;
    }

    /// The API server's lists are complete, and contain these peers.
    pub fn expect_peers(&mut self, peers: BTreeSet<SocketAddr>) {
        self.membership.expect_peers(peers);
    }

    /// Whether the API server answers this node.
    pub fn api_server_answers(&mut self, answers: bool, now: Instant) {
        let access = &mut self.membership.access;
        access.set(answers, now, &mut self.outputs);
    }

    /// Requests to the API server fail, or succeed again. A failure shows an outage sooner than a
    /// silent watch does.
    pub fn api_server_fails(&mut self, fails: bool, now: Instant) {
        self.membership.access.set_failing(fails, now);
    }

    /// The lists that the agent requested at this time have arrived, and the desired IPs follow them
    /// before the next poll.
    pub fn listed(&mut self, requested_at: Instant) {
        self.membership.access.listed_at = Some(requested_at);
        self.changes.election.nodes = true;
    }

    /// A speaker seals its gossip with a newer key than ours. Any host can fake that, so it counts
    /// only while we cannot reach the API server.
    pub fn newer_key_heard(&mut self, now: Instant) {
        self.membership.access.newer_key_heard(now);
    }

    /// The kubelets report that the speakers at these addresses have exited, so their nodes are alive.
    pub fn speakers_exited(&mut self, speakers: BTreeSet<SocketAddr>) {
        self.monitoring.restarts.exited = speakers;
    }

    /// A client requested an IP before we took it over. We announce that IP ahead of the others.
    pub fn was_requested(&mut self, ip: IpAddr, at: Instant) {
        self.transmissions.announcer.requested(ip, at);
    }

    /// The responder has answered a request for an IP. Other speakers are no clients.
    pub fn client_asked(&mut self, ip: IpAddr, client: Client, at: Instant) {
        self.transmissions.leftover.count(ip.is_ipv4().into(), at);
        if self.peers.members().with_mac(client.mac()).is_none() {
            self.transmissions.unicasts.clients.asked(ip, client, at);
            if self.published.on_behalf().contains_key(&ip)
                && let Some(claim) = self.peers.members().claims_on(ip).live
            {
                let restarts = &mut self.monitoring.restarts;
                restarts.answered(claim.node, ip, client.mac(), at, &mut self.outputs);
            }
        }
    }

    /// The kernel knows these neighbours.
    pub fn neighbours_listed(&mut self, neighbours: &[(IpAddr, Mac)]) {
        self.transmissions
            .unicasts
            .clients
            .add_addresses(neighbours);
    }

    /// This node's kernel has probably sent an ARP frame.
    pub fn kernel_sent_arp(&mut self, at: Instant) {
        self.transmissions.leftover.count(1, at);
    }

    /// A host that claims or probes an IP has the address of a node's speaker, according to the API
    /// server. Any host can take that address. So this counts only as a last resort: neither gossip
    /// nor hellos reach any peer, and we have never heard that node.
    pub fn speaker_met(&mut self, ip: IpAddr, node: &NodeName, host: ForeignHost, now: Instant) {
        let members = self.peers.members();
        let table = &self.monitoring.monitor.table;
        let has_no_hellos = members.iter().next().is_none()
            || table
                .sessions()
                .any(|(_, session)| session.are_hellos_dropped());
        if has_no_hellos && members.live().next().is_none() && members.get(node).is_none() {
            let actions = self.election.unheard_peer_seen(ip, node, host, now);
            self.apply(actions, now);
        }
    }
}
