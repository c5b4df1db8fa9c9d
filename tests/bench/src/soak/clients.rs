//! The clients of a soak, which run from its first event to its last.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::firewall::{INSIDE, OUTSIDE};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::phone::PHONE;

use super::events;
use super::events::Workload::{self, Broker, Cart, Db, Dns, Game, Mail, Media, Shop, Wiki};
use super::evidence::Setup;
use super::scene::{Entrance, Exposure};
use super::verdict::Habit::{
    self, Burst, Http2, Idle, Listener, New, SamePort, Sticky, Udp, WebSocket,
};
use super::verdict::{Client, Site};
use crate::ingress::records::Request;
use crate::ingress::visitors::{Kind, Route, Visitors, now};

/// Who visits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visitor {
    Laptop,
    LaptopOnIpv6,
    Phone,
    BehindRouter,
    OnVlan,
}

impl Visitor {
    fn machine(self) -> &'static str {
        match self {
            Self::Laptop | Self::LaptopOnIpv6 => "client",
            Self::Phone => PHONE,
            Self::BehindRouter => OUTSIDE,
            Self::OnVlan => INSIDE,
        }
    }
}

#[rustfmt::skip]
const VISITS: [(Visitor, Workload, &str, &[Habit]); 16] = [
    (Visitor::Laptop, Shop, "shop", &[New, Burst, Http2, WebSocket, Listener, Idle]),
    (Visitor::Laptop, Wiki, "wiki", &[New, Burst, Http2, Listener]),
    (Visitor::Laptop, Cart, "cart", &[Sticky]),
    (Visitor::Laptop, Db, "db-0", &[New]),
    (Visitor::Laptop, Db, "db-1", &[New]),
    (Visitor::Laptop, Media, "media", &[New, Http2, Listener]),
    (Visitor::Laptop, Broker, "broker", &[New, WebSocket, Listener, Idle, SamePort]),
    (Visitor::Laptop, Game, "game", &[Udp, WebSocket]),
    (Visitor::Laptop, Dns, "dns", &[Udp]),
    (Visitor::Laptop, Mail, "mail", &[New, WebSocket]),
    (Visitor::OnVlan, Shop, "shop", &[New, WebSocket]),
    (Visitor::LaptopOnIpv6, Shop, "shop", &[New, WebSocket]),
    (Visitor::Phone, Shop, "shop", &[New]),
    (Visitor::Phone, Media, "media", &[New, Http2]),
    (Visitor::BehindRouter, Shop, "shop", &[New]),
    (Visitor::BehindRouter, Broker, "broker", &[WebSocket]),
];

/// The clients with one habit, host and address.
pub(super) struct Group {
    pub(super) visitors: Visitors,
    pub(super) clients: Vec<Client>,
    /// The kind of client in the comparison; none if MetalLB cannot serve these clients.
    pub(super) kind: Option<String>,
    /// Whether the history is checked against these clients.
    pub(super) is_witness: bool,
    log: File,
    unread: String,
    unjudged: VecDeque<Request>,
    last_request: f64,
}

pub(super) fn start(
    lab: &Lab,
    setup: Setup,
    entrances: &[Entrance],
    logs: &Path,
) -> Result<Vec<Group>> {
    let mut groups = Vec::new();
    for (visitor, workload, host, habits) in VISITS {
        for entrance in entrances {
            let is_vlan = entrance.exposure == Exposure::Vlan;
            let needs_gateway = is_vlan && visitor == Visitor::BehindRouter;
            let is_reached = is_vlan == (visitor == Visitor::OnVlan)
                || (needs_gateway && setup == Setup::Forwarding);
            if entrance.workload != workload.front() || !is_reached {
                continue;
            }
            let ipv6 = entrance.ipv6.filter(|_| visitor == Visitor::LaptopOnIpv6);
            let site = Site {
                workload,
                host,
                entrance: ipv6.unwrap_or(entrance.ip.into()),
                is_phone: visitor == Visitor::Phone,
            };
            let route = Route {
                name: events::name(entrance.exposure),
                from: lab.namespace_of(visitor.machine())?,
                to: (site.entrance, entrance.workload.port()).into(),
            };
            for &habit in habits {
                let (clients, _, flags) = program(habit);
                let name = format!("{visitor:?}, {host}, {habit:?}");
                let program = Kind {
                    clients,
                    host,
                    flags,
                };
                let visitors = Visitors::start(&name, program, &route, logs)?;
                groups.push(Group {
                    log: File::open(&visitors.log)?,
                    visitors,
                    clients: vec![Client::new(site, habit); clients],
                    kind: (!needs_gateway && workload != Mail)
                        .then(|| kind(visitor, workload, habit)),
                    is_witness: (visitor, habit) == (Visitor::Laptop, New)
                        && matches!(workload, Media | Broker),
                    unread: String::new(),
                    unjudged: VecDeque::new(),
                    last_request: now(),
                });
            }
        }
    }
    for group in &groups {
        group.visitors.wait_until_served()?;
    }
    Ok(groups)
}

fn kind(visitor: Visitor, workload: Workload, habit: Habit) -> String {
    let clients = match habit {
        _ if visitor == Visitor::Phone => "phones",
        Udp => "UDP sessions",
        _ if habit.keeps_connection() => "persistent connections",
        _ => "new connections",
    };
    let pods = if workload.is_single() {
        "one pod"
    } else {
        "replicas"
    };
    format!("{clients} to {pods}")
}

/// The number of clients, the seconds for each of their requests, and their flags.
fn program(habit: Habit) -> (usize, f64, &'static str) {
    match habit {
        New => (1, 0.5, "-kind=new -every=500ms -timeout=2s"),
        // Leaves idle connections in the proxy's pool.
        Burst => (1, 1.25, "-kind=new -every=10s -burst=8 -timeout=2s"),
        Sticky => (3, 1.5, "-kind=sticky -every=1500ms -timeout=2s"),
        Http2 => (2, 1.0, "-kind=http2 -timeout=2s"),
        WebSocket => (3, 1.0, "-kind=websocket -timeout=2s"),
        Idle => (2, 1.0, "-kind=websocket -rest=45s -timeout=2s"),
        SamePort => (1, 1.0, "-kind=websocket -port=900 -timeout=2s"),
        Listener => (6, 2.0, "-kind=listener -every=2s -timeout=25s"),
        Udp => (2, 0.4, "-kind=udp -every=400ms -timeout=2s"),
    }
}

/// The time without an answer that a failed request stands for. Some clients send the next request without waiting.
pub(super) fn silence(habit: Habit, request: &Request) -> f64 {
    let (_, interval, _) = program(habit);
    match habit {
        New | Burst | Http2 => interval,
        _ => interval.max(request.ended - request.began),
    }
}

impl Group {
    /// The further requests that had ended by `end`.
    pub(super) fn news(&mut self, end: f64) -> Result<Vec<Request>> {
        let name = &self.visitors.name;
        self.log.read_to_string(&mut self.unread)?;
        let complete = self.unread.rfind('\n').map_or(0, |end| end + 1);
        let lines: String = self.unread.drain(..complete).collect();
        if complete > 0 {
            self.last_request = now();
        }
        ensure!(
            now() - self.last_request < 90.0,
            "the clients `{name}` have stopped"
        );
        let parse = |line| serde_json::from_str(line).with_context(|| format!("{name}: {line}"));
        self.unjudged
            .extend(lines.lines().map(parse).collect::<Result<Vec<Request>>>()?);
        let due = self
            .unjudged
            .iter()
            .take_while(|request| request.ended <= end)
            .count();
        Ok(self.unjudged.drain(..due).collect())
    }
}
