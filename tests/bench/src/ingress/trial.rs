//! One trial: the clients of both load balancers, the fault, and the node's return.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::demo::ingress::SITES;
use ferrolb_lab::failed_nodes::marks;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::pod::Pod;
use ferrolb_lab::probe::Target;
use ferrolb_lab::servers::wait_for_api_servers;
use ferrolb_lab::{files, forwarding};
use serde_json::json;

use super::addresses::Addresses;
use super::policies;
use super::records::{self, Failures, Sockets, Times};
use super::report::{Group, Outcome, Side};
use super::rows::{Fault, Row};
use super::session::Session;
use super::site::{self, CHAT, NAMESPACES};
use super::visitors::{Kind, Route, Visitors, now};
use crate::pause::pause;
use crate::requests::clients::settle;
use crate::testbed::Testbed;

/// More WebSockets open this long after a power cut: after the grace time, and before Kubernetes notices.
const LATE: Duration = Duration::from_secs(8);
/// Requests go on for this long after the pods of a node without power are back.
const AFTER_BOOT: Duration = Duration::from_secs(30);
/// The servers send on the idle connections this long after a pause.
const BEFORE_NEWS: Duration = Duration::from_secs(7);
const AFTER_NEWS: Duration = Duration::from_secs(5);

/// The ways to one load balancer's copy of the sites.
struct Routes {
    /// The address that the failing node announces.
    ip: Ipv4Addr,
    owner: Route,
    other: Route,
    cluster_ip: Route,
    /// From a proxy's pod to the chat's pod on the failing node.
    proxy: Route,
    logs: PathBuf,
}

impl Routes {
    fn find(
        lab: &Lab,
        namespace: &str,
        nodes: [u8; 2],
        ips: [Ipv4Addr; 2],
        logs: &Path,
    ) -> Result<Self> {
        let [failing, healthy] = nodes;
        let pod = |label, node| Pod::find(lab, namespace, label, node);
        let external = |name, ip: Ipv4Addr| Route {
            name,
            from: lab.client_namespace(),
            to: (ip, 80).into(),
        };
        Ok(Self {
            ip: ips[0],
            owner: external("owner fails", ips[0]),
            other: external("another fails", ips[1]),
            cluster_ip: Route {
                name: "ClusterIP",
                from: pod("site=shop", healthy)?.network,
                to: (site::cluster_ip(lab, namespace, "chat")?, 80).into(),
            },
            proxy: Route {
                name: "proxy to pod",
                from: pod("app.kubernetes.io/name=traefik", healthy)?.network,
                to: (pod("site=chat", failing)?.ips[0], 8080).into(),
            },
            logs: logs.join(namespace),
        })
    }

    fn start_busy(&self) -> Result<Vec<Visitors>> {
        let groups = [
            ("new", Kind::NEW, &self.owner),
            ("HTTP/2", Kind::HTTP2, &self.owner),
            ("HTTP/2", Kind::HTTP2, &self.other),
            ("HTTP/2", Kind::HTTP2, &self.cluster_ip),
            ("WebSocket", Kind::WEBSOCKET, &self.other),
        ];
        let start = |(name, kind, route)| Visitors::start(name, kind, route, &self.logs);
        groups.into_iter().map(start).collect()
    }

    fn start_idle(&self) -> Result<Vec<Visitors>> {
        [&self.owner, &self.other, &self.cluster_ip, &self.proxy]
            .into_iter()
            .map(|route| Visitors::start("idle", Kind::IDLE, route, &self.logs))
            .collect()
    }
}

pub(super) struct Trial<'a> {
    lab: &'a Lab,
    /// The node that fails.
    node: u8,
    copies: Vec<Routes>,
    logs: &'a Path,
}

impl<'a> Trial<'a> {
    /// Waits until the cluster has settled, with an address of each load balancer on `node` and on the next node.
    pub(super) fn prepare(
        testbed: &'a Testbed,
        addresses: &Addresses,
        node: u8,
        logs: &'a Path,
    ) -> Result<Self> {
        let lab = &testbed.lab;
        wait_for_api_servers(lab)?;
        testbed.wait_until_ready()?;
        site::wait_until_ready(lab)?;
        let nodes = [node, node % lab.nodes() + 1];
        let (mut copies, mut targets) = (Vec::new(), Vec::new());
        for (namespace, ips) in NAMESPACES
            .into_iter()
            .zip(addresses.announce_from(lab, nodes)?)
        {
            copies.push(Routes::find(lab, namespace, nodes, ips, logs)?);
            let sites = ips.into_iter().zip([SITES[0], CHAT]);
            targets.extend(sites.map(|(ip, host)| Target {
                host: Some(host),
                ..Target::http((ip, 80))
            }));
        }
        settle(lab, &targets)?;
        Ok(Self {
            lab,
            node,
            copies,
            logs,
        })
    }

    pub(super) fn run(&self, row: Row) -> Result<Outcome> {
        match row {
            Row::NoGrace => forwarding::expect_active(self.lab)?,
            _ => forwarding::expect_ready_for_pauses(self.lab)?,
        }
        let outcome = match row.fault() {
            Fault::PowerCut { off, boot } => self.cut_power(off, boot),
            Fault::Pause(time) => self.freeze(time),
            Fault::PauseUnderPolicies(time) => policies::enforced(self.lab, || self.freeze(time)),
        }?;
        files::write_json(&self.logs.join("times.json"), &json!(outcome.times))?;
        for speaker in (1..=self.lab.nodes()).map(|node| format!("speaker-{node}")) {
            files::write(
                &self.logs.join(format!("{speaker}.log")),
                self.lab.logs(&speaker)?,
            )?;
        }
        Ok(outcome)
    }

    fn on_both<T>(&self, start: impl Fn(&Routes) -> Result<T>) -> Result<Vec<T>> {
        self.copies.iter().map(start).collect()
    }

    fn cut_power(&self, off: Duration, boot: Duration) -> Result<Outcome> {
        let (lab, node) = (self.lab, self.node);
        let busy = self.on_both(Routes::start_busy)?;
        let containers = site::ready_containers(lab, node)?;
        busy.iter()
            .flatten()
            .try_for_each(Visitors::wait_until_served)?;
        let (fault, cut) = (now(), Instant::now());
        lab.fail(node, FailureMode::Power)?;
        pause(LATE.saturating_sub(cut.elapsed()))?;
        let late = self.on_both(|routes| {
            Visitors::start(
                "late WebSocket",
                Kind::LATE_WEBSOCKET,
                &routes.owner,
                &routes.logs,
            )
        })?;
        pause(off.saturating_sub(cut.elapsed()))?;
        let returned = now();
        lab.boot_slowly(node, boot)?;
        site::wait_until_replaced(lab, node, &containers)?;
        let pods_back = now();
        pause(AFTER_BOOT)?;
        let times = Times {
            fault,
            returned,
            pods_back,
            end: now(),
        };
        let mut sides = finish(busy, times)?;
        for (side, late) in sides.iter_mut().zip(late) {
            let sockets = Sockets::of(&late.finish(times.end)?, returned);
            let counts = [
                ("opened", sockets.opened),
                (
                    "hang or break while the node is dead",
                    sockets.lost_while_dead,
                ),
                ("reset after the return", sockets.reset_later),
                ("hang after the return", sockets.hanging_later),
            ];
            side.counts
                .extend(counts.map(|(name, count)| (format!("late WebSockets: {name}"), count)));
        }
        Ok(Outcome { times, sides })
    }

    fn freeze(&self, time: Duration) -> Result<Outcome> {
        let (lab, node) = (self.lab, self.node);
        let (earlier_marks, chats) = (marks(lab)?, site::chats(lab)?);
        let sessions = self.on_both(|routes| Session::start(lab, routes.ip, node))?;
        let busy = self.on_both(Routes::start_busy)?;
        let idle = self.on_both(Routes::start_idle)?;
        busy.iter()
            .chain(&idle)
            .flatten()
            .try_for_each(Visitors::wait_until_served)?;
        let fault = now();
        Pause::Machine.of(lab, node, time)?;
        let (returned, thawed) = (now(), Instant::now());
        pause(BEFORE_NEWS)?;
        chats.iter().try_for_each(site::send_news)?;
        pause(AFTER_NEWS)?;
        let times = Times {
            fault,
            returned,
            pods_back: returned,
            end: now(),
        };
        let mut sides = finish(busy, times)?;
        for (side, groups) in sides.iter_mut().zip(idle) {
            for group in groups {
                let all = group.kind.clients;
                let lost = all - records::served_since(&group.requests()?, returned);
                side.counts
                    .push((format!("{}: break or hang, of {all}", group.name), lost));
            }
        }
        for (side, session) in sides.iter_mut().zip(sessions) {
            let strays = session.finish(thawed)?;
            side.counts
                .push(("sticky requests at a wrong pod".to_owned(), strays));
        }
        let marks = marks(lab)?.difference(&earlier_marks).count();
        sides[0].counts.push(("marks".to_owned(), marks));
        Ok(Outcome { times, sides })
    }
}

/// Ends the busy clients of both load balancers.
fn finish(busy: Vec<Vec<Visitors>>, times: Times) -> Result<Vec<Side>> {
    let group = |visitors: Visitors| {
        let (name, kind) = (visitors.name.clone(), visitors.kind);
        let requests = visitors.finish(times.end)?;
        let broken = || {
            kind.clients
                .saturating_sub(records::survivors(&requests, times))
        };
        Ok(Group {
            name,
            failures: Failures::of(&requests, times),
            broken: (kind != Kind::NEW).then(broken),
        })
    };
    let side = |groups: Vec<Visitors>| {
        Ok(Side {
            groups: groups.into_iter().map(group).collect::<Result<_>>()?,
            counts: Vec::new(),
        })
    };
    busy.into_iter().map(side).collect()
}
