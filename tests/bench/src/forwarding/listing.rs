//! What our tables cost kube-proxy: version 1.34 runs `nft --json list sets ip` in each sync.

use std::time::Instant;

use anyhow::Result;
use ferrolb_core::forwarding::{MAX_SPREAD, Scope};
use ferrolb_forwarder::Forwarder;
use ferrolb_lab::run;

use super::changes::{expect_applied, in_namespace, route, update};
use crate::figures::Table;
use crate::proc::children_seconds;

/// The kernel counts CPU time in steps of 10 ms.
const RUNS: u32 = 50;

pub(super) fn measure() -> Result<Table> {
    let mut table = Table::new(0, &["nodes", "spread addresses", "nft list sets, CPU ms"]);
    for nodes in [3, 6] {
        for addresses in [1, 10, 100, MAX_SPREAD.try_into()?] {
            let time = in_namespace(|| milliseconds(nodes, addresses))?;
            table.row(vec![
                nodes.to_string(),
                addresses.to_string(),
                format!("{time:.1}"),
            ]);
        }
    }
    Ok(table)
}

/// The nodes take turns as owners, and the annotation comes after the addresses.
fn milliseconds(nodes: u8, addresses: u32) -> Result<f64> {
    let mut forwarder = Forwarder::default();
    for spread_over in [None, Some(nodes)] {
        let owners = (0..addresses).zip((1..=nodes).cycle());
        let routes = owners.map(|(number, owner)| route(number, owner, spread_over));
        let update = update(Scope::All, nodes, routes.collect())?;
        let reply = forwarder.apply(update, Instant::now());
        expect_applied(&reply)?;
    }
    let before = children_seconds()?;
    for _ in 0..RUNS {
        run::line("nft --json list sets ip")?;
    }
    Ok((children_seconds()? - before) * 1e3 / f64::from(RUNS))
}
