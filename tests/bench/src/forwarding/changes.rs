//! How long the forwarder and the kernel take for one change, by the number of addresses.

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrolb_core::forwarding::{Lan, Reply, Route, Scope, Spread, SpreadBy, Update};
use ferrolb_forwarder::Forwarder;
use ferrolb_lab::{netns, plan};

use crate::figures::{Figures, Table};

const NODES: u8 = 6;
const TRIALS: u8 = 51;

pub(super) fn measure() -> Result<Table> {
    let mut table = Table::new(
        0,
        &[
            "addresses",
            "spread",
            "one moves ms",
            "one loses a node ms",
            "a node fails ms",
        ],
    );
    for addresses in [10, 100, 1_000] {
        table.row(in_namespace(|| row(addresses))?);
    }
    Ok(table)
}

/// Does the work in an empty network namespace.
pub(super) fn in_namespace<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    let namespace = format!("ferrolb-bench-{}", std::process::id());
    netns::create(&namespace)?;
    let outcome = netns::enter(&namespace, work);
    netns::delete(&namespace)?;
    outcome?
}

/// An update for node 1 of so many nodes.
pub(super) fn update(
    scope: Scope,
    nodes: u8,
    routes: Vec<(IpAddr, Option<Route>)>,
) -> Result<Update> {
    let peers = (2..=nodes).map(|node| (plan::node_name(node), vec![[10, 0, 0, node].into()]));
    Ok(Update {
        scope,
        lease: Duration::from_secs(300),
        hold: Duration::ZERO,
        lan: Lan {
            me: plan::node_name(1),
            links: [(1, vec!["10.0.0.0/8".parse()?])].into(),
            addresses: vec![[10, 0, 0, 1].into()],
            peers: peers.collect(),
            absent: [].into(),
        },
        routes: routes.into_iter().collect(),
        samples: Vec::new(),
        probe_peers: [].into(),
        detours: None,
        pod_detours: None,
        resets: None,
        ping_sources: None,
    })
}

pub(super) fn expect_applied(reply: &Reply) -> Result<()> {
    let is_complete = matches!(reply, Reply::Applied { missing, .. } if missing.is_empty());
    ensure!(is_complete, "{reply:?}");
    Ok(())
}

/// A tenth of the addresses are spread.
fn row(addresses: u32) -> Result<Vec<String>> {
    let spread = addresses / 10;
    let (mut forwarder, now) = (Forwarder::default(), Instant::now());
    let mut apply = |scope, nodes, routes| {
        let update = update(scope, nodes, routes)?;
        let start = Instant::now();
        let reply = forwarder.apply(update, now);
        expect_applied(&reply)?;
        Ok(start.elapsed().as_secs_f64() * 1e3)
    };
    apply(
        Scope::All,
        NODES,
        (0..addresses)
            .map(|number| route(number, 2, (number < spread).then_some(NODES)))
            .collect(),
    )?;
    let moves = (0..TRIALS)
        .map(|trial| {
            apply(
                Scope::Changes,
                NODES,
                vec![route(spread, 3 + trial % 2, None)],
            )
        })
        .collect::<Result<Vec<_>>>()?;
    let drains = (0..TRIALS)
        .map(|trial| {
            apply(
                Scope::Changes,
                NODES,
                vec![route(0, 2, Some(NODES - trial % 2))],
            )
        })
        .collect::<Result<Vec<_>>>()?;
    let failure = vec![apply(Scope::Changes, NODES - 1, Vec::new())?];
    let mut cells = vec![addresses.to_string(), spread.to_string()];
    for times in [moves, drains, failure] {
        cells.push(format!(
            "{:.2}",
            Figures::of(&times).context("no trials")?.median
        ));
    }
    Ok(cells)
}

pub(super) fn route(number: u32, owner: u8, spread_over: Option<u8>) -> (IpAddr, Option<Route>) {
    let ip = Ipv4Addr::from_bits(Ipv4Addr::new(10, 1, 0, 0).to_bits() + number);
    let spread = spread_over.map(|nodes| Spread {
        by: SpreadBy::Flow,
        nodes: (1..=nodes).map(plan::node_name).collect(),
    });
    (
        ip.into(),
        Some(Route {
            owner: Some(plan::node_name(owner)),
            spread,
        }),
    )
}
