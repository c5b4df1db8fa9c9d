//! The clients of a soak, which run from its first event to its last.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::Lab;

use super::events::Workload::{self, Broker, Cart, Db, Game, Media, Shop, Wiki};
use super::scene::Entrance;
use super::verdict::Client;
use super::verdict::Habit::{
    self, Burst, Http2, Idle, Listener, New, SamePort, Sticky, Udp, WebSocket,
};
use crate::ingress::records::Request;
use crate::ingress::visitors::{Kind, Route, Visitors, now};

/// The name of each pod that may answer begins with the host.
const VISITS: [(Workload, &str, &[Habit]); 8] = [
    (
        Shop,
        "shop",
        &[New, Burst, Http2, WebSocket, Listener, Idle],
    ),
    (Wiki, "wiki", &[New, Burst, Http2, Listener]),
    (Cart, "cart", &[Sticky]),
    (Db, "db-0", &[New]),
    (Db, "db-1", &[New]),
    (Media, "media", &[New, Http2, Listener]),
    (
        Broker,
        "broker",
        &[New, WebSocket, Listener, Idle, SamePort],
    ),
    (Game, "game", &[Udp]),
];

/// The clients with one habit, host and address.
pub(super) struct Group {
    pub(super) visitors: Visitors,
    pub(super) clients: Vec<Client>,
    log: File,
    unread: String,
    last_request: f64,
}

pub(super) fn start(lab: &Lab, entrances: &[Entrance], logs: &Path) -> Result<Vec<Group>> {
    let mut groups = Vec::new();
    for (workload, host, habits) in VISITS {
        for entrance in entrances
            .iter()
            .filter(|entrance| entrance.workload == workload.front())
        {
            let to = (entrance.ip, entrance.workload.port()).into();
            let route = Route {
                name: entrance.policy,
                from: lab.client_namespace(),
                to,
            };
            for &habit in habits {
                let (clients, flags) = program(habit);
                let kind = Kind {
                    clients,
                    host,
                    flags,
                };
                let visitors = Visitors::start(&format!("{host}, {habit:?}"), kind, &route, logs)?;
                groups.push(Group {
                    log: File::open(&visitors.log)?,
                    visitors,
                    clients: vec![Client::new(workload, host, habit); clients],
                    unread: String::new(),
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
    /// The requests that have ended since the last call.
    pub(super) fn news(&mut self) -> Result<Vec<Request>> {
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
        lines.lines().map(parse).collect()
    }
}
