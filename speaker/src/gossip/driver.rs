//! The task that owns the roster: it publishes every change at once, and contacts peers that
//! are silent, so that gossip forms and heals without seeds.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::error;

use super::cluster::{Cluster, DELETED_FOR};
use super::interval::Interval;
use super::link::Link;
use super::roster::Roster;
use super::signals::Signals;
use super::view::View;

/// Silent peers are contacted every this many intervals. chitchat contacts one
/// dead member now and then, too rarely to heal quickly.
const CONTACT_EVERY: u32 = 2;
/// Peers contacted at a time, at most.
const CONTACT_MAX: usize = 8;

pub(super) struct Driver {
    pub(super) cluster: Arc<Cluster>,
    pub(super) link: Arc<Link>,
    pub(super) signals: Arc<Signals>,
    pub(super) roster: Roster,
    pub(super) view: watch::Sender<Arc<View>>,
    pub(super) peers: watch::Receiver<BTreeSet<SocketAddr>>,
    pub(super) interval: Interval,
}

impl Driver {
    /// Runs until cancelled, or until chitchat ends by itself: then the view's
    /// channel closes.
    pub(super) async fn run(mut self, cancel: CancellationToken) {
        let ended = self.cluster.ended();
        tokio::pin!(ended);
        let (mut next, mut counted) = (Instant::now(), Instant::now());
        let mut round: usize = 0;
        loop {
            tokio::select! {
                () = cancel.cancelled() => return,
                result = &mut ended => return log_end(result),
                // At least once in each of chitchat's rounds.
                () = self.signals.settled.notified() => {}
                changed = self.peers.changed() => match changed {
                    Ok(()) => self.contact_silent(round),
                    Err(_) => return,
                },
            }
            if Instant::now() >= next {
                let known = self.roster.known();
                next = Instant::now() + self.interval.of(known.len()) * CONTACT_EVERY;
                self.signals.known(known);
                if counted.elapsed() >= DELETED_FOR {
                    counted = Instant::now();
                    self.signals.count(&self.roster);
                }
                round = round.wrapping_add(1);
                self.contact_silent(round);
            }
            for member in self.signals.take_greeted() {
                self.contact(member);
            }
            self.refresh().await;
        }
    }

    fn contact_silent(&self, round: usize) {
        let peers = self.peers.borrow().clone();
        for addr in self.roster.to_contact(&peers, round, CONTACT_MAX) {
            self.contact(addr);
        }
    }

    fn contact(&self, addr: SocketAddr) {
        self.signals.contact(addr);
        self.cluster.contact(addr);
    }

    async fn refresh(&mut self) {
        let known = |id: &_| self.roster.version(id);
        let mut observations = self.cluster.observations(known).await;
        self.signals.compare(&mut observations);
        for (from, heartbeat) in self.signals.take_echoes() {
            self.roster.echoed(from, heartbeat);
        }
        self.roster.is_at_rest = self.signals.is_at_rest();
        self.roster.seals_with = Some(self.link.seals_with());
        if let Some(view) = self.roster.update(observations, Instant::now().into_std()) {
            self.view.send_replace(Arc::new(view));
        }
    }
}

fn log_end(result: Result<(), String>) {
    match result {
        Ok(()) => error!("gossip task exited unexpectedly"),
        Err(error) => error!(error, "gossip task failed"),
    }
}
