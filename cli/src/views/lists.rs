//! `services`, `pools`, `nodes` and `peers`.

use std::collections::BTreeSet;

use clap::Args;
use ferrolb_api::bgp_status::SessionState;
use ferrolb_api::views::PoolState;
use ferrolb_api::views::SpeakerState;
use ferrolb_core::config::{BgpPeer, Config, Neighbour, PeerAsn, Pool};
use ferrolb_core::range::Family;
use serde_json::json;

use super::node_roles;
use crate::checks::outcome::Outcome;
use crate::checks::{bgp, config, gateways, network, pods, services};
use crate::model::Snapshot;
use crate::model::install::{Component, is_ready, version_of};
use crate::model::objects::Node;
use crate::report::cell::Cell;
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};

#[derive(Clone, Default, Args)]
pub(crate) struct Filter {
    /// Only Services with these labels, such as app=web
    #[arg(short = 'l', long)]
    pub(crate) selector: Option<String>,
    /// Only Services with a warning or a problem
    #[arg(long)]
    pub(crate) problems: bool,
    /// Only Services with an address of this pool
    #[arg(long)]
    pub(crate) pool: Option<String>,
    /// Only Services that this node announces
    #[arg(long)]
    pub(crate) node: Option<String>,
}

pub(crate) fn services(snapshot: &Snapshot, filter: &Filter) -> Report {
    let judge = services::Judge::new(snapshot);
    let mut worst = Level::Ok;
    let rows = snapshot.services.iter().flatten().filter_map(|service| {
        let verdict = judge.verdict(service);
        let pools: BTreeSet<_> = service
            .ips()
            .filter_map(|ip| Some(&snapshot.pool_of(ip)?.name))
            .collect();
        let nodes = snapshot.announcers(service);
        let is_wanted = (!filter.problems || verdict.level >= Level::Warning)
            && filter.pool.as_ref().is_none_or(|pool| pools.contains(pool))
            && filter
                .node
                .as_deref()
                .is_none_or(|node| nodes.contains(node));
        is_wanted.then(|| {
            worst = worst.max(verdict.level);
            [
                Cell::text(&service.metadata.namespace),
                Cell::text(&service.metadata.name).linked(service.key()),
                Cell::list(service.ips()),
                Cell::known(snapshot.accepted.as_ref(), |_| Cell::list(pools)),
                Cell::text(verdict.reason).at(verdict.level),
                Cell::known(snapshot.owners.as_ref(), |_| Cell::list(nodes)),
                Cell::known(snapshot.owners.as_ref(), |all| {
                    Cell::since(
                        service.ips().find_map(|ip| all.get(&ip)?.since),
                        snapshot.now,
                    )
                }),
                Cell::text(&service.spec.external_traffic_policy),
                Cell::list(service.ports()),
                Cell::text(verdict.message),
            ]
        })
    });
    let columns = [
        "namespace",
        "name",
        "addresses",
        "pools",
        "status",
        "nodes",
        "since",
        "policy",
        "ports",
        "message",
    ];
    let table = Section::table("services", columns, 7, rows);
    let can_filter = (filter.pool.is_none() || snapshot.accepted.is_some())
        && (filter.node.is_none() || snapshot.owners.is_some());
    Report::new("ServiceList", vec![table], Vec::new())
        .at_least(worst)
        .requires(snapshot.services.as_ref().filter(|_| can_filter))
}

pub(crate) fn pools(snapshot: &Snapshot) -> Report {
    let rows = snapshot.config().into_iter().flat_map(|config| {
        config.pools.iter().flat_map(move |configured| {
            let families: BTreeSet<_> = configured
                .ranges
                .iter()
                .map(|range| range.family())
                .collect();
            families
                .into_iter()
                .map(move |family| pool(snapshot, config, configured, family))
        })
    });
    let columns = [
        "name",
        "family",
        "ranges",
        "used",
        "withheld",
        "free",
        "protocols",
        "assignment",
        "advertisements",
        "gateway",
    ];
    let table = Section::table("pools", columns, 7, rows);
    Report::new("PoolList", vec![table], findings([config::pools(snapshot)]))
        .requires(snapshot.accepted.as_ref())
}

fn pool(snapshot: &Snapshot, config: &Config, pool: &Pool, family: Family) -> [Cell; 10] {
    let state = snapshot
        .controller
        .iter()
        .flat_map(|controller| &controller.pools)
        .find(|usage| usage.name == pool.name && usage.family == family.to_string());
    let count = |field: fn(&PoolState) -> &String| {
        Cell::known(state.map(field), |digits| {
            Cell::new(config::amount(digits), json!(digits))
        })
    };
    let layer_2 = config
        .l2_advertisements
        .iter()
        .filter(|advertisement| advertisement.pools.selects(pool))
        .map(|advertisement| ("L2", &advertisement.name));
    let bgp = config
        .bgp
        .advertisements
        .iter()
        .filter(|advertisement| advertisement.pools.selects(pool))
        .map(|advertisement| ("BGP", &advertisement.name));
    let (protocols, advertisements): (BTreeSet<_>, Vec<_>) = layer_2.chain(bgp).unzip();
    [
        Cell::text(&pool.name),
        Cell::text(family),
        Cell::list(pool.ranges.iter().filter(|range| range.family() == family)),
        count(|usage| &usage.used),
        count(|usage| &usage.withheld),
        count(|usage| &usage.free),
        Cell::list(protocols),
        Cell::text(match (pool.auto_assign, &pool.service_allocation) {
            (false, _) => "on-request",
            (true, Some(_)) => "reserved",
            (true, None) => "automatic",
        }),
        Cell::list(advertisements),
        gateways::cell(snapshot, pool, family),
    ]
}

pub(crate) fn nodes(snapshot: &Snapshot) -> Report {
    let rows = snapshot
        .nodes
        .iter()
        .flatten()
        .map(|member| node(snapshot, member));
    let columns = [
        "name",
        "status",
        "speaker",
        "addresses",
        "members",
        "interfaces",
        "detectTime",
        "version",
        "unusedInterfaces",
    ];
    let table = Section::table("nodes", columns, 7, rows);
    let checks = [
        network::nodes(snapshot),
        network::gossip(snapshot),
        pods::component(&snapshot.install, Component::Speaker),
    ];
    Report::new("NodeList", vec![table], findings(checks)).requires(snapshot.nodes.as_ref())
}

fn node(snapshot: &Snapshot, node: &Node) -> [Cell; 9] {
    let install = &snapshot.install;
    let name = &node.view.name;
    let pod = install.speaker_on(name);
    let state = snapshot.speakers.get(name);
    let reported = |cell: Option<Cell>| {
        if install.pods.is_some() && pod.is_none() {
            Cell::default()
        } else {
            Cell::known(cell, |cell| cell)
        }
    };
    [
        Cell::text(name),
        match install.exclusion(&node.view) {
            _ if !node.ready => Cell::text("NotReady").at(Level::Warning),
            Some(why) => Cell::optional(json!(why)["reason"].as_str()).at(Level::Note),
            None => Cell::text("Eligible").at(Level::Ok),
        },
        reported(pod.map(|pod| {
            if is_ready(pod) {
                Cell::text("Ready").at(Level::Ok)
            } else {
                Cell::text("NotReady").at(Level::Warning)
            }
        })),
        reported(
            state
                .and_then(|speaker| speaker.held.get(name))
                .map(|owned| Cell::count(*owned)),
        ),
        reported(state.map(|speaker| Cell::count(1 + speaker.live_members().count()))),
        reported(state.map(suitable_links)),
        reported(state.and_then(node_roles::detect_time)),
        reported(pod.map(version_of).map(Cell::text)),
        reported(state.map(unsuitable_links)),
    ]
}

fn suitable_links(speaker: &SpeakerState) -> Cell {
    let suitable = speaker
        .links
        .iter()
        .filter(|link| link.unsuitable.is_none());
    Cell::list(suitable.map(|link| &link.name))
}

fn unsuitable_links(speaker: &SpeakerState) -> Cell {
    let links = speaker.links.iter();
    Cell::list(
        links.filter_map(|link| Some(format!("{} ({})", link.name, link.unsuitable.as_ref()?))),
    )
}

pub(crate) fn peers(snapshot: &Snapshot) -> Report {
    Report::new(
        "PeerList",
        vec![sessions(snapshot)],
        findings([bgp::sessions(snapshot), bgp::failover(snapshot)]),
    )
    .requires(snapshot.accepted.as_ref().and(snapshot.bgp.as_ref()))
}

pub(super) fn sessions(snapshot: &Snapshot) -> Section {
    let peers = snapshot
        .config()
        .into_iter()
        .flat_map(|config| &config.bgp.peers);
    let rows = peers.flat_map(|peer| {
        snapshot.bgp.iter().flatten().filter_map(|report| {
            let state = report
                .sessions
                .iter()
                .find(|session| session.peer == peer.name)?;
            Some(session(peer, &report.node, state))
        })
    });
    Section::table(
        "sessions",
        [
            "peer", "address", "asn", "node", "prefixes", "bfd", "state", "failover",
        ],
        8,
        rows,
    )
}

fn session(peer: &BgpPeer, node: &str, session: &SessionState) -> [Cell; 8] {
    [
        Cell::text(&peer.name),
        match &peer.neighbour {
            Neighbour::Address(ip) => Cell::text(ip),
            Neighbour::Interface(name) => Cell::text(name),
        },
        match &peer.peer_asn {
            PeerAsn::Number(number) => Cell::text(number),
            PeerAsn::Dynamic(_) => Cell::text("dynamic"),
        },
        Cell::text(node),
        Cell::count(session.prefixes),
        Cell::optional(session.bfd.as_ref()),
        Cell::text(&session.state).at(if session.is_established() {
            Level::Ok
        } else {
            Level::Problem
        }),
        Cell::optional(session.timers.map(bgp::outage)),
    ]
}

fn findings(checks: impl IntoIterator<Item = Option<Outcome>>) -> Vec<Finding> {
    checks
        .into_iter()
        .flatten()
        .flat_map(|outcome| outcome.findings)
        .collect()
}
