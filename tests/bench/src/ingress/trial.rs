//! One trial: the clients, the power cut, and the node's return.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::demo::ingress::{NAMESPACE, SITES};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::pod::Pod;
use ferrolb_lab::probe::Target;
use ferrolb_lab::servers::wait_for_api_servers;
use ferrolb_lab::{files, forwarding};

use super::addresses::Addresses;
use super::records::{Failures, Times};
use super::site::{self, CHAT};
use super::visitors::{Kind, Route, Visitors, now};
use crate::pause::pause;
use crate::requests::clients::settle;

const OFF: Duration = Duration::from_secs(20);
/// The time between the start of the kernel and that of the programs.
const BOOT: Duration = Duration::from_secs(12);
/// Requests go on for this long after the node's pods are back.
const AFTER_BOOT: Duration = Duration::from_secs(30);

/// Returns the failures of each group of clients.
pub(super) fn run(
    lab: &Lab,
    addresses: &Addresses,
    logs: &Path,
) -> Result<(Times, Vec<(String, Failures)>)> {
    let node = addresses.nodes[0];
    wait_for_api_servers(lab)?;
    forwarding::expect_ready_for_pauses(lab)?;
    addresses.announce(lab)?;
    let clients = start(lab, addresses, logs)?;
    let containers = site::ready_containers(lab, node)?;
    clients.iter().try_for_each(Visitors::wait_until_served)?;
    let fault = now();
    lab.fail(node, FailureMode::Power)?;
    pause(OFF)?;
    let returned = now();
    lab.boot_slowly(node, BOOT)?;
    site::wait_until_replaced(lab, node, &containers)?;
    let pods_back = now();
    pause(AFTER_BOOT)?;
    let times = Times {
        fault,
        returned,
        pods_back,
        end: now(),
    };
    files::write_json(&logs.join("times.json"), &times)?;
    for speaker in (1..=lab.nodes()).map(|node| format!("speaker-{node}")) {
        files::write(&logs.join(format!("{speaker}.log")), lab.logs(&speaker)?)?;
    }
    let finish = |group: Visitors| {
        Ok((
            group.name.clone(),
            Failures::of(&group.finish(times.end)?, times),
        ))
    };
    Ok((
        times,
        clients.into_iter().map(finish).collect::<Result<_>>()?,
    ))
}

fn start(lab: &Lab, addresses: &Addresses, logs: &Path) -> Result<Vec<Visitors>> {
    let [owner, local, other] = addresses.ips;
    let target = |(ip, host)| Target {
        host: Some(host),
        ..Target::http((ip, 80))
    };
    settle(
        lab,
        &[(owner, SITES[0]), (local, SITES[0]), (other, CHAT)].map(target),
    )?;
    let lan = &lab.client_namespace();
    let shop = &Pod::find(lab, NAMESPACE, "site=shop", addresses.nodes[1])?.network;
    let start = |client, kind, name: &str, from: &str, ip: Ipv4Addr| {
        let (from, to) = (from.to_owned(), (ip, 80).into());
        let name = name.to_owned();
        Visitors::start(client, kind, &Route { name, from, to }, logs)
    };
    let chat = site::cluster_ip(lab, "chat")?;
    Ok(vec![
        start("new", Kind::NEW, "owner fails", lan, owner)?,
        start("new", Kind::NEW, "Local", lan, local)?,
        start("HTTP/2", Kind::HTTP2, "owner fails", lan, owner)?,
        start("HTTP/2", Kind::HTTP2, "another fails", lan, other)?,
        start("HTTP/2", Kind::HTTP2, "ClusterIP", shop, chat)?,
        start("WebSocket", Kind::WEBSOCKET, "another fails", lan, other)?,
    ])
}
