//! The thread that opens sockets and joins groups. Both can wait for the kernel's network lock
//! (RTNL), which a driver may keep for seconds, so no other thread waits for this thread.

use std::io::Write;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Instant;

use super::Shared;
use super::commands::Commands;
use super::events::{Reports, WireEvent};
use super::groups::Groups;
use super::sockets::Sockets;

/// Carries out commands until it is told to stop. `wake` tells the responder about new sockets.
pub(super) fn run(shared: &Shared, mut wake: &UnixStream, mut reports: Reports) {
    let mut sockets = Sockets::default();
    let mut groups = Groups::default();
    while !shared.is_stopping() {
        let events = apply(shared.inbox.take(), &mut sockets, &mut groups);
        let table = sockets.table();
        if !Arc::ptr_eq(&table, &shared.sockets.swap(Arc::clone(&table))) {
            // A full channel wakes the thread just as well.
            let _ = wake.write(&[1]);
        }
        reports.send_states(events);
        reports.send_states(groups.work(Instant::now()));
        let now = Instant::now();
        let deadlines = [sockets.retry_at(), groups.due(now), reports.retry_at(now)];
        match deadlines.into_iter().flatten().min() {
            Some(first) => std::thread::park_timeout(first.saturating_duration_since(now)),
            None => std::thread::park(),
        }
    }
}

fn apply(commands: Commands, sockets: &mut Sockets, groups: &mut Groups) -> Vec<WireEvent> {
    let now = Instant::now();
    for link in commands.broken {
        sockets.close(link, now);
    }
    if let Some(networks) = commands.networks {
        sockets.filter(|relevant| relevant.networks = networks, now);
    }
    if let Some(heads) = commands.heads {
        sockets.filter(|relevant| relevant.heads = heads, now);
    }
    groups.change(commands.groups);
    let Some(links) = commands.links else {
        return sockets.retry(now);
    };
    groups.set_links(links.iter().map(|link| link.index).collect());
    sockets.want(links, now)
}
