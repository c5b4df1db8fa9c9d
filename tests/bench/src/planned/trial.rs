//! One trial: the clients of both addresses, around the work of a row.

use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::probe::Target;
use ferrolb_lab::servers::wait_for_api_servers;
use ferrolb_lab::{files, forwarding};

use super::pods;
use super::report::{Group, Outcome};
use super::site::{Addresses, Entrance};
use super::work::{Row, Work};
use crate::ingress::site::CHAT;
use crate::ingress::visitors::{Kind, Route, Visitors, now};
use crate::pause::pause;
use crate::proc::Processors;
use crate::requests::clients::settle;

/// Requests go on for this long after the pods are back, so that a connection can still hang.
const AFTER: Duration = Duration::from_secs(8);

/// Waits until the cluster has settled, with all addresses and a pod of each workload on `node`.
pub(super) fn prepare(lab: &Lab, addresses: &Addresses, node: u8) -> Result<Vec<Entrance>> {
    wait_for_api_servers(lab)?;
    pods::place(lab, node)?;
    let entrances = addresses.announce_from(lab, node)?;
    forwarding::expect_ready_for_pauses(lab)?;
    let target = |entrance: &Entrance| Target {
        host: Some(CHAT),
        ..Target::http((entrance.ip, 80))
    };
    settle(lab, &Vec::from_iter(entrances.iter().map(target)))?;
    Ok(entrances)
}

pub(super) fn run(
    mut work: Work<'_>,
    row: Row,
    entrances: &[Entrance],
    kept: u16,
) -> Result<Outcome> {
    let clients = start(&work, entrances, kept.into())?;
    let (began, processors) = (now(), Processors::now()?);
    let done = work.run(row).and_then(|()| pause(AFTER));
    let (end, load) = (now(), Processors::now()?.used_since(processors));
    (1..=work.lab.nodes()).try_for_each(|node| work.keep_logs(node, ""))?;
    files::write(
        &work.logs.join("controller.log"),
        work.lab.logs("controller")?,
    )?;
    files::write_json(&work.logs.join("times.json"), &work.timeline)?;
    done?;
    let mut groups = Vec::new();
    for (entrance, name, visitors) in clients {
        let requests = visitors.finish(end)?;
        groups.push(Group::of(entrance, name, &requests, began, &work.timeline));
    }
    Ok(Outcome {
        began,
        timeline: work.timeline,
        load,
        groups,
    })
}

fn start(
    work: &Work<'_>,
    entrances: &[Entrance],
    kept: usize,
) -> Result<Vec<(Entrance, &'static str, Visitors)>> {
    let kinds = [
        (Group::NEW, 1, "-kind=new -every=20ms -timeout=2s"),
        ("HTTP/2", kept, "-kind=http2 -every=1s -timeout=2s"),
        ("WebSocket", kept, "-kind=websocket -every=1s -timeout=2s"),
    ];
    let mut all = Vec::new();
    for &entrance in entrances {
        let route = Route {
            name: entrance.policy.to_owned(),
            from: work.lab.client_namespace(),
            to: (entrance.ip, 80).into(),
        };
        for (name, clients, flags) in kinds {
            let kind = Kind {
                clients,
                host: CHAT,
                flags,
            };
            all.push((
                entrance,
                name,
                Visitors::start(name, kind, &route, work.logs)?,
            ));
        }
    }
    for (_, _, visitors) in &all {
        visitors.wait_until_served()?;
    }
    Ok(all)
}
