//! What the plugin knows about a cluster at one moment. Pure.
//!
//! `None` in a [`Snapshot`] means "not read": the command does not need the part, or a gap says why
//! the part is missing.

pub(crate) mod guards;
pub(crate) mod install;
pub(crate) mod manifest;
mod migration;
pub(crate) mod objects;
pub(crate) mod service;
pub(crate) mod sources;
pub(crate) mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::bgp_status::BgpState;
use ferrolb_api::views::{ControllerState, IpView, SpeakerState};
use ferrolb_core::bgp::Outcome;
use ferrolb_core::config::{Config, Pool};
use ferrolb_core::selector::Labels;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::apimachinery::pkg::version::Info;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;

use guards::Tested;
use install::Install;
use objects::{Node, Owners};
use service::Service;
use sources::ConfigObjects;

/// The objects and `/state` pages that one command has read.
#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) now: Timestamp,
    pub(crate) install: Install,
    pub(crate) accepted: Option<Accepted>,
    pub(crate) sources: Option<ConfigObjects>,
    pub(crate) nodes: Option<Vec<Node>>,
    /// Each node's own addresses, as its speaker reports them.
    pub(crate) networks: Option<BTreeMap<String, Vec<IpNet>>>,
    pub(crate) services: Option<Vec<Service>>,
    pub(crate) owners: Option<Owners>,
    pub(crate) bgp: Option<Vec<BgpState>>,
    /// The speakers that have replied, by node.
    pub(crate) speakers: BTreeMap<String, SpeakerState>,
    pub(crate) controller: Option<ControllerState>,
}

/// The ConfigMap with the configuration in force.
pub(crate) enum Accepted {
    Absent,
    InForce { config: Config, made_from: String },
}

/// What `check` reads besides FerroLB's own objects.
#[derive(Default)]
pub(crate) struct Surroundings {
    /// The API server's `/version`.
    pub(crate) version: Option<Info>,
    /// Objects of other load balancers, each with the provider's name.
    pub(crate) providers: Option<Vec<(&'static str, Value)>>,
    /// kube-proxy's ConfigMap; `Some(None)` if there is none.
    pub(crate) proxy: Option<Option<ConfigMap>>,
    /// FerroLB's Namespace; `Some(None)` if there is none.
    pub(crate) namespace: Option<Option<Namespace>>,
    pub(crate) metallb: Option<MetalLb>,
    /// None if the option is off.
    pub(crate) api_address: Option<ApiAddress>,
    /// The admission policies of the rights that are granted.
    pub(crate) guards: Option<Vec<Tested>>,
    pub(crate) site_services: Option<Vec<SiteService>>,
}

/// A Service on which all web sites depend.
pub(crate) struct SiteService {
    pub(crate) key: String,
    pub(crate) role: SiteRole,
    pub(crate) slices: Vec<EndpointSlice>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SiteRole {
    Proxy,
    Dns,
    /// A DNS server with an external address.
    LanDns,
}

/// The API server's address.
pub(crate) struct ApiAddress {
    pub(crate) service: Service,
    pub(crate) slices: Option<Vec<EndpointSlice>>,
    /// The objects that tell nodes or their DaemonSets to reach the API server at the address.
    pub(crate) dependents: Option<Vec<String>>,
}

/// The NetworkPolicies in a Service's namespace, and the labels of the Service's pods.
#[derive(Default)]
pub(crate) struct Policies {
    pub(crate) all: Vec<NetworkPolicy>,
    pub(crate) pods: Vec<Labels>,
}

pub(crate) struct MetalLb {
    pub(crate) namespace: String,
    pub(crate) config_maps: Option<Vec<Value>>,
    /// Whether MetalLB's Operator owns the controller.
    pub(crate) has_operator: bool,
    pub(crate) frr_configurations: Vec<Value>,
}

/// A failed node remains a candidate until gossip forgets the node, although the election skips it.
pub(crate) fn drop_failed_candidates(state: &mut SpeakerState) {
    let members = state.members.iter();
    let failed = members.filter(|member| objects::has_failed(member));
    let failed: BTreeSet<_> = failed.map(|member| &member.node).collect();
    for view in &mut state.ips {
        view.candidates
            .retain(|candidate| !failed.contains(&candidate.node));
    }
}

impl Snapshot {
    pub(crate) fn config(&self) -> Option<&Config> {
        match self.accepted.as_ref()? {
            Accepted::InForce { config, .. } => Some(config),
            Accepted::Absent => None,
        }
    }

    pub(crate) fn pool_of(&self, ip: IpAddr) -> Option<&Pool> {
        self.config()?.pool_of(ip)
    }

    /// The owner's view of an address, or else the view of any speaker.
    pub(crate) fn view_of(&self, ip: IpAddr) -> Option<&IpView> {
        let views = self.speakers.values().flat_map(|speaker| &speaker.ips);
        views
            .filter(|view| view.ip == ip)
            .max_by_key(|view| view.ownership.is_some())
    }

    /// Whether the speakers that probe a node all find it down, and its own speaker has not replied to the plugin.
    /// Kubernetes needs most of a minute to notice the same.
    pub(crate) fn is_silent(&self, node: &str) -> bool {
        let members = self.speakers.values().flat_map(|speaker| &speaker.members);
        let probes = members.filter(|member| member.node == node);
        let mut states = probes.filter_map(|member| member.lan.as_ref()).peekable();
        !self.speakers.contains_key(node)
            && states.peek().is_some()
            && states.all(|lan| lan.state == "down")
    }

    /// The layer 2 owner according to the ServiceL2Status objects.
    pub(crate) fn owner_of(&self, ip: IpAddr) -> Option<&str> {
        Some(&self.owners.as_ref()?.get(&ip)?.node)
    }

    /// What each node does about an address by BGP.
    pub(crate) fn routes(&self, ip: IpAddr) -> impl Iterator<Item = (&str, &Outcome)> {
        self.bgp.iter().flatten().filter_map(move |state| {
            let group = state
                .groups
                .iter()
                .find(|group| group.addresses.contains(&ip))?;
            Some((state.node.as_str(), &group.outcome))
        })
    }

    pub(crate) fn exporters(&self, ip: IpAddr) -> impl Iterator<Item = &str> {
        self.routes(ip)
            .filter(|(_, outcome)| !outcome.exports.is_empty())
            .map(|(node, _)| node)
    }

    /// The nodes that announce a Service by either protocol.
    pub(crate) fn announcers(&self, service: &Service) -> BTreeSet<&str> {
        service
            .ips()
            .flat_map(|ip| self.exporters(ip).chain(self.owner_of(ip)))
            .collect()
    }

    /// The Services that have each address.
    pub(crate) fn services_by_ip(&self) -> BTreeMap<IpAddr, Vec<&Service>> {
        let mut services_by_ip: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for service in self.services.iter().flatten() {
            service
                .ips()
                .for_each(|ip| services_by_ip.entry(ip).or_default().push(service));
        }
        services_by_ip
    }
}
