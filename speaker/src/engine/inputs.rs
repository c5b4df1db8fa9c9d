//! Messages to the engine: each is passed to the part that it concerns.

use std::sync::Arc;
use std::time::Instant;

use super::{Engine, local_links};
use crate::forwarding::pools::PoolPlan;
use crate::gossip::View;
use crate::host::interfaces::Links;
use crate::k8s::Update;
use crate::layer2::election::Touched;
use crate::layer2::forwarder_key::{
    FORWARDER_SILENT, PROXY_LAGS, PROXY_RULES_LOST, WITHOUT_GATEWAY, read_address_lists, with_flag,
};
use crate::layer2::gossip_keys;
use crate::layer2::io::responder::WireEvent;
use crate::layer2::wire::frame::FrameKind;
use crate::layer2::wire::hello::HelloForm;
use crate::report::events;
use ferrolb_core::proxy;

impl Engine {
    /// The API server reported a change.
    pub(super) fn updated(&mut self, update: Update) {
        match update {
            Update::Access(answers) => {
                log_access(answers);
                self.agent.api_server_answers(answers, Instant::now());
            }
            Update::Failing(fails) => self.agent.api_server_fails(fails, Instant::now()),
            Update::Listed(at) => self.agent.listed(at),
            Update::Frontend(_)
            | Update::Route(..)
            | Update::Ignoring(_)
            | Update::Backends(_)
            | Update::Resumed(_)
            | Update::Uninstalled(_) => {
                return self.forwarding.updated(update);
            }
            _ => {}
        }
        if let Update::Service(change) = &update {
            // A Service can join or leave a shared IP without changing the election.
            let mut touched = Touched::default();
            touched.ips.extend(self.cluster.ips_in(change));
            self.reporter.touch(touched);
        }
        let concerns_peers = matches!(update, Update::Pod(_));
        let concerns_pools = matches!(update, Update::Config(_));
        let concerns_nodes = matches!(update, Update::Node(_));
        self.cluster.apply(update);
        if concerns_nodes {
            self.agent.nodes_listed(self.cluster.listed_nodes());
            self.agent.shutdowns_reported(self.cluster.shutting_down());
        }
        if concerns_pools {
            self.wire.set_networks(self.cluster.policy.networks());
            self.forwarding
                .tell(|agent| agent.pools_changed(self.cluster.policy.networks()));
        }
        if concerns_pools || concerns_nodes {
            self.plan_pools();
        }
        if concerns_peers {
            if self.cluster.is_own_pod_deleted() {
                self.agent.own_pod_deleted();
            }
            self.cluster.find_own_pod(self.reporter.node());
            self.gossip.set_peers(self.cluster.peers());
            self.agent.speakers_exited(self.cluster.ended_speakers());
        }
        if self.cluster.knows_config() {
            self.guards.configured = None;
        }
    }

    fn plan_pools(&mut self) {
        let policy = &self.cluster.policy;
        let node = policy.eligibility.nodes().get(self.reporter.node());
        let plan = policy.config().zip(node).map(|(config, node)| {
            PoolPlan::new(
                config,
                &node.labels,
                self.links.suitable(),
                self.links.down(),
            )
        });
        let routes = plan.iter().flat_map(|plan| &plan.rules.gateways);
        self.agent
            .gateways_changed(routes.map(|route| (route.gateway, route.link.index)));
        self.forwarding.pools_planned(plan);
    }

    pub(super) fn view_changed(&mut self, view: Arc<View>) {
        let live = || view.members.values().filter(|member| member.alive);
        let proxies = live()
            .filter_map(|member| Some((&member.node, gossip_keys::read_proxy(&member.state)?)));
        let troubles = &mut self.cluster.policy.troubles;
        troubles.set_failing_proxies(proxy::failing(&proxies.collect()));
        troubles.set_lost_rules(with_flag(&view, PROXY_RULES_LOST).collect(), live().count());
        troubles.set_silent_forwarders(with_flag(&view, FORWARDER_SILENT).collect());
        let lags = read_address_lists(&view, PROXY_LAGS).collect();
        self.cluster.policy.set_proxy_lags(lags);
        let without_gateway = read_address_lists(&view, WITHOUT_GATEWAY);
        self.cluster.policy.set_without_gateway(without_gateway);
        self.agent.view_changed(view);
    }

    /// The kernel reported other links.
    pub(super) async fn links_changed(&mut self, links: &Arc<Links>) {
        let now = Instant::now();
        let down_before = self.links.down().to_vec();
        let dropping_before = self.links.dropping_clients();
        let left_out_before = self.links.over_limit();
        let lost_before = self.links.own_address.lost_on();
        let patience = self.agent.state().mute_time.carrier_wait();
        let flapped = self.links.update(links, patience, now);
        if lost_before.is_none() && self.links.own_address.lost_on().is_some() {
            tracing::warn!(
                "this node has lost its own address, and gives up the IPs on that interface; check its DHCP lease"
            );
        }
        self.forwarding.links_changed(links);
        self.plan_pools();
        let over_limit = self.links.over_limit();
        if over_limit > left_out_before {
            tracing::warn!(
                over_limit,
                "this node has too many interfaces; skip the interfaces without clients \
                 with --exclude-interfaces"
            );
        }
        // Publishes the changes to the peers.
        let keys = vec![
            gossip_keys::links_down(self.links.down()),
            gossip_keys::bond_macs(&self.links.bond_macs),
            gossip_keys::addresses(&local_links::addresses(links)),
        ];
        self.gossip.publish(keys).await;
        let mut touched = Touched {
            nodes: self.links.down() != down_before,
            ..Touched::default()
        };
        if self.links.dropping_clients() != dropping_before {
            touched.ips.extend(self.agent.state().answering.keys());
        }
        self.reporter.touch(touched);
        self.agent.links_changed(self.links.lan_links(), now);
        let suitable = self.links.suitable().iter();
        let routers = suitable.filter_map(|link| Some((link.index, link.default_routes.router?)));
        self.agent.routers_changed(routers.collect());
        if flapped {
            self.agent.carrier_flapped(now);
        }
        self.wire.set_links(self.links.suitable().to_vec());
    }

    /// The responder reported something. The outputs that follow from a sighting
    /// are carried out before the next one is considered.
    pub(super) async fn wire_event(&mut self, event: WireEvent) {
        self.remember_answer(&event);
        match event {
            WireEvent::Seen(sighting) if self.links.bond_macs.contains(&sighting.mac) => {}
            WireEvent::Seen(sighting) => {
                self.agent.observe(&sighting);
                self.carry_out(sighting.at).await;
            }
            WireEvent::Hello(answer) => self.agent.hello_answered(&answer),
            WireEvent::Asked { ip, client } => self.agent.client_asked(ip, client, Instant::now()),
            WireEvent::KernelArp => self.agent.kernel_sent_arp(Instant::now()),
            WireEvent::Dropped { hellos } => {
                tracing::debug!(hellos, "frames or reports from the LAN were lost");
                self.agent.events_dropped(hellos);
            }
            WireEvent::LinkOpened { link } => {
                tracing::debug!(link = self.link_name(link), "listening for requests");
                self.guards.listening = None;
                self.sockets_changed(link, None);
            }
            WireEvent::LinkFailed { link, error } => self.sockets_changed(link, Some(&error)),
            WireEvent::GroupFailed { link, group, error } => {
                tracing::warn!(
                    link = self.link_name(link),
                    %group,
                    error,
                    "cannot join IPv6 multicast group; neighbour solicitations do not arrive"
                );
            }
        }
    }

    /// A link without sockets carries no IPs.
    fn sockets_changed(&mut self, link: u32, error: Option<&str>) {
        if !self.links.set_error(link, error) {
            return;
        }
        self.agent
            .links_changed(self.links.lan_links(), Instant::now());
        if let Some((link, error)) = self.link_name(link).zip(error) {
            tracing::warn!(link, error, "cannot answer on this link");
            self.reporter
                .event(events::link_unusable(self.reporter.node(), link, error));
        }
    }

    /// Remembers which members answer, and for which others do.
    fn remember_answer(&mut self, event: &WireEvent) {
        let state = self.agent.state();
        let members = state.peers.members();
        let answers = &mut self.recorder.table_answers;
        match event {
            // Where only ARP passes, a member answers requests between its rare hellos.
            WireEvent::Hello(answer) if answer.form == HelloForm::Arp => {}
            WireEvent::Hello(answer) if members.get(&answer.node).is_some() => {
                answers.hello(&answer.node, answer.at);
            }
            WireEvent::Seen(seen) if seen.kind == FrameKind::Reply => {
                match members.with_mac(seen.mac) {
                    Some(node) if state.monitor.is_cached(node, seen.at) => {
                        answers.table(node, seen.at);
                    }
                    // For the node's own address its kernel answers, also without a speaker.
                    Some(node) if state.candidates.desired().contains_key(&seen.ip) => {
                        let session = state.monitor.table.session(node);
                        let is_silent = session.is_some_and(|session| {
                            session.is_retrying() || session.are_hellos_dropped()
                        });
                        answers.reply(node, is_silent, seen.at);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

fn log_access(answers: bool) {
    if answers {
        tracing::info!("the API server answers again");
    } else {
        tracing::warn!(
            "the API server does not answer; handing IPs over if other nodes still have access"
        );
    }
}
