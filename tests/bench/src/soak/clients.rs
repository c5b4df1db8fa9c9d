//! The clients of a soak, which run from its first event to its last.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::firewall::OUTSIDE;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::phone::PHONE;

use super::events::Workload::{self, Broker, Cart, Db, Game, Media, Shop, Wiki};
use super::excuses::Site;
use super::scene::Entrance;
use super::verdict::Client;
use super::verdict::Habit::{
    self, Burst, Http2, Idle, Listener, New, SamePort, Sticky, Udp, WebSocket,
};
use crate::ingress::records::Request;
use crate::ingress::visitors::{Kind, Route, Visitors, now};

/// Who visits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visitor {
    Laptop,
    LaptopOnIpv6,
    Phone,
    BehindRouter,
}

/// New requests come five times a second.
pub(super) const NEW_INTERVAL: f64 = 0.2;
/// The source port in the flags of the habit `SamePort`.
pub(super) const ONE_PORT: u16 = 900;

#[rustfmt::skip]
const VISITS: [(Visitor, Workload, &str, &[Habit]); 13] = [
    (Visitor::Laptop, Shop, "shop", &[New, Burst, Http2, WebSocket, Listener, Idle]),
    (Visitor::Laptop, Wiki, "wiki", &[New, Burst, Http2, Listener]),
    (Visitor::Laptop, Cart, "cart", &[Sticky]),
    (Visitor::Laptop, Db, "db-0", &[New]),
    (Visitor::Laptop, Db, "db-1", &[New]),
    (Visitor::Laptop, Media, "media", &[New, Http2, Listener]),
    (Visitor::Laptop, Broker, "broker", &[New, WebSocket, Listener, Idle, SamePort]),
    (Visitor::Laptop, Game, "game", &[Udp, WebSocket]),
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
    log: File,
    unread: String,
    unjudged: VecDeque<Request>,
    last_request: f64,
}

pub(super) fn start(lab: &Lab, entrances: &[Entrance], logs: &Path) -> Result<Vec<Group>> {
    let mut groups = Vec::new();
    for (visitor, workload, host, habits) in VISITS {
        for entrance in entrances
            .iter()
            .filter(|entrance| entrance.workload == workload.front())
        {
            let ipv6 = entrance.ipv6.filter(|_| visitor == Visitor::LaptopOnIpv6);
            let site = Site {
                workload,
                host,
                entrance: ipv6.unwrap_or(entrance.ip.into()),
            };
            let route = Route {
                name: entrance.policy,
                from: lab.namespace_of(match visitor {
                    Visitor::Laptop | Visitor::LaptopOnIpv6 => "client",
                    Visitor::Phone => PHONE,
                    Visitor::BehindRouter => OUTSIDE,
                })?,
                to: (site.entrance, entrance.workload.port()).into(),
            };
            for &habit in habits {
                let (clients, flags) = program(habit);
                let kind = Kind {
                    clients,
                    host,
                    flags,
                };
                let visitors = Visitors::start(
                    &format!("{visitor:?}, {host}, {habit:?}"),
                    kind,
                    &route,
                    logs,
                )?;
                groups.push(Group {
                    log: File::open(&visitors.log)?,
                    visitors,
                    clients: vec![Client::new(site, habit); clients],
                    unread: String::new(),
                    unjudged: VecDeque::new(),
                    last_request: now(),
                });
            }
        }
    }
    groups
        .iter()
        .try_for_each(|group| group.visitors.wait_until_served())?;
    Ok(groups)
}

fn program(habit: Habit) -> (usize, &'static str) {
    match habit {
        New => (1, "-kind=new -every=200ms -timeout=2s"),
        // Leaves idle connections in the proxy's pool.
        Burst => (1, "-kind=new -every=4s -burst=8 -timeout=2s"),
        Sticky => (3, "-kind=sticky -every=600ms -timeout=2s"),
        Http2 => (2, "-kind=http2 -timeout=2s"),
        WebSocket => (3, "-kind=websocket -timeout=2s"),
        Idle => (2, "-kind=websocket -rest=45s -timeout=2s"),
        SamePort => (1, "-kind=websocket -port=900 -timeout=2s"),
        Listener => (6, "-kind=listener -every=2s -timeout=25s"),
        Udp => (2, "-kind=udp -every=400ms -timeout=2s"),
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
