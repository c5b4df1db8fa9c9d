//! The task that owns the roster: it publishes every change at once, and begins the exchanges of each
//! round. A round also contacts silent peers, so that gossip forms and heals without seeds.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::watch;
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;
use tracing::error;

use super::exchange::cluster::{Cluster, TOMBSTONE_LIFETIME};
use super::exchange::link::Link;
use super::exchange::signals::Signals;
use super::membership::heartbeats::HeartbeatHistory;
use super::membership::interval::Interval;
use super::membership::roster::Roster;
use super::membership::view::View;

pub(super) struct Driver {
    pub(super) cluster: Arc<Cluster>,
    pub(super) link: Arc<Link>,
    pub(super) signals: Arc<Signals>,
    pub(super) heartbeats: HeartbeatHistory,
    pub(super) roster: Roster,
    pub(super) view: watch::Sender<Arc<View>>,
    pub(super) peers: watch::Receiver<BTreeSet<SocketAddr>>,
    pub(super) interval: Interval,
}

impl Driver {
    /// Runs until cancelled, or until gossip cannot go on: then the view's
    /// channel closes.
    pub(super) async fn run(mut self, cancel: CancellationToken) {
        let ended = self.cluster.ended();
        tokio::pin!(ended);
        let mut recounted_at = Instant::now();
        let mut round = 0;
        let mut partners = self.roster.partners();
        loop {
            let next = self.signals.next_round(&partners);
            tokio::select! {
                () = cancel.cancelled() => return,
                result = &mut ended => return log_end(result),
                () = sleep_until(next.into()) => {}
                () = self.signals.wake_driver.notified() => {}
                changed = self.peers.changed() => match changed {
                    Ok(()) => self.contact_silent(round),
                    Err(_) => return,
                },
            }
            // The peers would ignore every key and heartbeat of this generation, so only a new process can rejoin.
            if self.link.is_reverted() {
                return error!(
                    "this node was reverted to a snapshot, so the speaker exits and starts afresh"
                );
            }
            // Update the view at once for new keys; heartbeats alone may wait for the round.
            let is_due = self.signals.next_round(&partners) <= Instant::now();
            if self.signals.take_new_keys() || is_due || !partners.heartbeats_can_wait() {
                self.refresh().await;
                partners = self.roster.partners();
            }
            if is_due {
                self.signals.set_incarnations(&self.roster);
                if recounted_at.elapsed() >= TOMBSTONE_LIFETIME {
                    recounted_at = Instant::now();
                    self.signals.recount_usage(&self.roster);
                }
                let live;
                (round, live) = self.signals.begin_round(&partners);
                live.into_iter().for_each(|member| self.contact(member));
                self.contact_silent(round);
            }
            // A greeting means that the peer has refused our last exchange, so repeat it.
            for member in self.signals.take_greeted() {
                self.contact(member);
            }
        }
    }

    fn contact_silent(&self, round: usize) {
        let silent = self.roster.silent_peers(&self.peers.borrow(), round);
        silent.into_iter().for_each(|peer| self.contact(peer));
    }

    fn contact(&self, addr: SocketAddr) {
        self.signals.contact(addr);
        self.cluster.contact(addr);
    }

    /// Feeds chitchat's state and the echoes to the roster, and publishes the view if it has changed.
    async fn refresh(&mut self) {
        let known = |id: &_| self.roster.version(id);
        let mut observations = self.cluster.observations(known).await;
        let now = Instant::now();
        self.signals.mark_behind(&mut observations);
        self.heartbeats
            .update(&mut observations, self.interval, now);
        for (from, heartbeat) in self.signals.take_echoes() {
            self.roster.record_echo(from, heartbeat);
        }
        self.roster.is_at_rest = self.signals.is_at_rest();
        self.roster.seals_with = Some(self.link.seals_with());
        if let Some(view) = self.roster.update(observations, now) {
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
