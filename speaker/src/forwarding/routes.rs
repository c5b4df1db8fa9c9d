//! Which nodes serve each address, and what the forwarder has not heard yet. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{MAX_NODE_SETS, MAX_SPREAD, Probes, Route, Scope, Spread, Update};
use ferrolb_core::key::NodeName;

use super::endpoint_index::EndpointIndex;
use super::members::Members;
use super::shared_ports::{Reach, SharedPorts};
use crate::layer2::agent::AgentState;
use crate::layer2::election::{Preference, Touched};
use crate::layer2::liveness::life::Pods;
use crate::layer2::liveness::silence::SilenceWatch;

/// The source of the forwarder's updates.
#[derive(Debug)]
pub(crate) struct Routes {
    members: Members,
    /// The spread addresses, as of the last update.
    spread: BTreeMap<IpAddr, Spread>,
    pub(crate) shared: SharedPorts,
    unsent: Touched,
}

impl Routes {
    pub(crate) fn new(me: NodeName, grace: Duration) -> Self {
        Self {
            members: Members::new(me, grace),
            spread: BTreeMap::new(),
            shared: SharedPorts::default(),
            unsent: Touched::default(),
        }
    }

    pub(crate) fn touch(&mut self, touched: &Touched) {
        self.unsent.ips.extend(&touched.ips);
        self.unsent.nodes |= touched.nodes;
    }

    pub(crate) fn has_changes(&self, silence: &SilenceWatch) -> bool {
        self.unsent.any() || self.members.has_silent_suspect(silence)
    }

    /// Chooses the nodes for the ports of shared addresses. Unless it `can_pass` them, this node chooses none.
    pub(super) fn share_ports(
        &mut self,
        index: &EndpointIndex,
        can_pass: bool,
        state: &AgentState<'_>,
        now: Instant,
    ) {
        let lan = &self.members.lan;
        let reach = |ip, node: &NodeName| match (lan.hop(ip, node), state.lives.of(node).pods(now))
        {
            (Some(_), None) => Some(Reach::Present),
            (Some(_), Some(Pods::Waiting(_) | Pods::Dead)) | (None, Some(_)) => Some(Reach::Absent),
            (Some(_), Some(_)) => Some(Reach::Doubtful),
            // A node that is back waits for its first packets.
            (None, None) => state
                .peers
                .get(node)?
                .forwarder
                .filter(|_| self.members.is_pending(node, now))
                .map(|_| Reach::Absent),
        };
        let nodes = |ip| {
            let all = state
                .peers
                .iter()
                .map(|(node, _)| node)
                .chain([&lan.me])
                .filter(|_| can_pass);
            all.filter_map(|node| Some((node, reach(ip, node)?)))
                .collect()
        };
        self.unsent
            .ips
            .extend(self.shared.plan(&lan.me, index, nodes, now));
    }

    /// Follows the peers. Call this before [`update`](Self::update).
    pub(super) fn update_members(&mut self, lease: Duration, state: &AgentState<'_>, now: Instant) {
        self.members.update(state, lease, now);
    }

    /// The next update, with only the routes and the nodes; `annotated` has the addresses whose Services ask for spread.
    pub(crate) fn update(
        &mut self,
        scope: Scope,
        lease: Duration,
        annotated: &BTreeSet<IpAddr>,
        state: &AgentState<'_>,
        now: Instant,
    ) -> Update {
        let mut ips = std::mem::take(&mut self.unsent).ips;
        if scope == Scope::All {
            ips.extend(state.candidates.desired().keys());
            ips.extend(self.shared.ips());
        }
        let mut node_sets = BTreeSet::new();
        let spread = annotated
            .iter()
            .take(MAX_SPREAD)
            .filter_map(|ip| Some((*ip, self.spread_of(*ip, state, now)?)))
            .filter(|(ip, spread)| {
                let nodes = (ip.is_ipv4(), spread.by, spread.nodes.clone());
                node_sets.contains(&nodes)
                    || (node_sets.len() < MAX_NODE_SETS && node_sets.insert(nodes))
            })
            .collect();
        let before = std::mem::replace(&mut self.spread, spread);
        ips.extend(
            before
                .keys()
                .chain(self.spread.keys())
                .filter(|ip| before.get(ip) != self.spread.get(ip)),
        );
        Update {
            scope,
            lease,
            hold: self.members.hold(now),
            lan: self.members.lan.clone(),
            routes: ips
                .into_iter()
                .map(|ip| (ip, self.route(ip, state)))
                .collect(),
            probes: Probes {
                samples: Vec::new(),
                peers: self.members.probe_peers(state),
            },
            is_uninstalled: false,
            detours: None,
            pod_detours: None,
            resets: None,
            ping_sources: None,
            pools: None,
        }
    }

    /// The nodes to which packets are passed.
    pub(crate) fn peers(&self) -> impl Iterator<Item = &NodeName> {
        self.members.lan.peers.keys()
    }

    /// The nodes that get new connections to a spread address.
    pub(crate) fn serving(&self, ip: IpAddr) -> Option<&[NodeName]> {
        self.spread.get(&ip).map(|spread| spread.nodes.as_slice())
    }

    /// Why an annotated address is not spread over all of its nodes, although this node forwards.
    pub(crate) fn shortfall(
        &self,
        ip: IpAddr,
        state: &AgentState<'_>,
        now: Instant,
    ) -> Option<String> {
        if state.candidates.desired().get(&ip)?.no_common_node {
            return Some("the Services that share the address have no node in common. Run their pods on the same nodes".to_owned());
        }
        let Some(serving) = self.serving(ip) else {
            return Some(format!(
                "at most {MAX_SPREAD} addresses are spread, over at most {MAX_NODE_SETS} different sets of nodes. Remove the annotation from other Services"
            ));
        };
        let node = fit_nodes(ip, state).find(|node| !serving.contains(node))?;
        Some(match state.peers.get(node)?.forwarder {
            None => format!("node {node} does not forward. See the Events of that Node"),
            Some(_) if self.members.is_pending(node, now) => {
                format!("the forwarder of node {node} is not ready yet")
            }
            Some(_) => format!(
                "node {node} has no reachable address on the network of {ip}. Give each node an address there"
            ),
        })
    }

    fn spread_of(&self, ip: IpAddr, state: &AgentState<'_>, now: Instant) -> Option<Spread> {
        let desired = state
            .candidates
            .desired()
            .get(&ip)
            .filter(|desired| !desired.no_common_node)?;
        let nodes = fit_nodes(ip, state).filter(|node| self.members.admits(ip, node, now));
        Some(Spread {
            by: desired.spread?,
            nodes: nodes.cloned().collect(),
        })
    }

    /// An address that a node has itself gets no route: the rules would touch that node's own traffic.
    fn route(&self, ip: IpAddr, state: &AgentState<'_>) -> Option<Route> {
        let me = &self.members.lan.me;
        let (desired, spread) = (
            state.candidates.desired().get(&ip),
            self.spread.get(&ip).cloned(),
        );
        let ports = if spread.is_none() {
            self.shared.passed(ip, me)
        } else {
            Vec::new()
        };
        // An address that only BGP announces has a route for the sake of its ports.
        let is_ours =
            (desired.is_some() || !ports.is_empty()) && state.candidates.role(ip).is_none();
        let owner = state.owner(ip, me);
        // A connection that we accepted for the owner's pod would depend on this node for good.
        let placement = state.election.following.placement(ip);
        let owner_has_all_pods = placement
            .zip(owner.as_ref())
            .is_some_and(|(pods, owner)| owner != me && pods.is_only_on(owner));
        is_ours.then(|| Route {
            owner,
            spread,
            port_nodes: self.shared.candidates.get(&ip).copied(),
            lacks_endpoint: owner_has_all_pods
                || desired.is_some_and(|desired| desired.without_endpoint.contains(me)),
            ports,
        })
    }
}

/// The candidates that are neither draining nor in trouble.
fn fit_nodes<'a>(ip: IpAddr, state: &AgentState<'a>) -> impl Iterator<Item = &'a NodeName> {
    let candidates = state
        .candidates
        .candidates()
        .get(&ip)
        .into_iter()
        .flat_map(|all| all.iter());
    candidates
        .filter(|(_, preference)| **preference > Preference::Last)
        .map(|(node, _)| node)
}
