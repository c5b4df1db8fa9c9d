//! The handle to gossip: start it, read the view, publish keys, stop it.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use thiserror::Error;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::error;

use super::counters::{DropReason, GossipCounters};
use super::datagram::seal::Keyring;
use super::driver::Driver;
use super::exchange::cluster::Cluster;
use super::exchange::link::{Filter, Link};
use super::exchange::signals::Signals;
use super::exchange::transport::SealedTransport;
use super::membership::heartbeats::HeartbeatHistory;
use super::membership::interval::Interval;
use super::membership::roster::{Incarnation, Roster};
use super::membership::view::View;

/// How to take part in gossip.
#[derive(Debug, Clone)]
pub struct GossipOptions {
    /// The Kubernetes node's name: the member's name.
    pub node: String,
    /// Must increase with each restart on this node; Unix time in milliseconds works. With a lower
    /// generation, peers follow the previous incarnation until it is dead. With the same generation,
    /// peers attribute the previous incarnation's keys to this process.
    pub generation: u64,
    /// The UDP address to bind, of the same family as the peers' addresses.
    pub listen: SocketAddr,
    /// The address that others send to. Port 0 stands for the bound port.
    pub advertise: SocketAddr,
    /// Time between two rounds of gossip. A death is usually detected after five: four of
    /// silence, and one to the next check; among a hundred members it can take seven.
    pub interval: Interval,
    /// Seals datagrams that are sent and opens those received.
    pub keyring: Keyring,
}

/// Gossip could not be started.
#[derive(Debug, Error)]
pub enum GossipError {
    /// The socket could not be bound.
    #[error("cannot bind UDP address {} port {} for gossip", listen.ip(), listen.port())]
    Bind {
        listen: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    /// chitchat did not start.
    #[error("cannot start gossip on {listen}: {reason}")]
    SessionId { listen: SocketAddr, reason: String },
}

/// Membership in the gossip cluster. Dropping it leaves like a killed process;
/// an orderly leave publishes a key first.
pub struct Gossip {
    publisher: Publisher,
    peers: watch::Sender<BTreeSet<SocketAddr>>,
    driver: JoinHandle<()>,
    cancel: DropGuard,
}

/// Lets other tasks publish keys. While a publisher exists, only [`Gossip::stop`] ends gossip.
#[derive(Clone)]
pub struct Publisher {
    pub(super) own: Incarnation,
    pub(super) view: watch::Receiver<Arc<View>>,
    /// The peers that the API server lists.
    pub(super) peers: watch::Receiver<BTreeSet<SocketAddr>>,
    pub(super) link: Arc<Link>,
    cluster: Arc<Cluster>,
    signals: Arc<Signals>,
    counters: Arc<GossipCounters>,
}

impl fmt::Debug for Gossip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gossip")
            .field("own", &self.publisher.own)
            .finish_non_exhaustive()
    }
}

impl Gossip {
    /// Binds the socket and starts without peers: see [`Self::set_peers`].
    ///
    /// # Errors
    /// When the address cannot be bound or chitchat does not start.
    pub async fn start(
        options: GossipOptions,
        counters: Arc<GossipCounters>,
    ) -> Result<Self, GossipError> {
        Self::start_filtered(options, counters, Arc::new(|_| true)).await
    }

    /// Like [`Self::start`], with a filter for the addresses of datagrams.
    ///
    /// # Errors
    /// As for [`Self::start`].
    pub async fn start_filtered(
        options: GossipOptions,
        counters: Arc<GossipCounters>,
        filter: Filter,
    ) -> Result<Self, GossipError> {
        let listen = options.listen;
        let advertise = options.advertise;
        let link = Link::bind(listen, advertise, options.keyring, counters.clone(), filter);
        let link = link.map_err(|source| GossipError::Bind { listen, source })?;
        let own = Incarnation {
            node: options.node,
            generation: options.generation,
            addr: link.own(),
        };
        let transport = SealedTransport {
            link: Arc::new(link),
            signals: Arc::new(Signals::new(own.clone())),
        };
        let started = Cluster::start(&own, &transport).await;
        let cluster = started.map_err(|error| GossipError::SessionId {
            listen,
            reason: format!("{error:#}"),
        })?;
        let cluster = Arc::new(cluster);
        let (view_sender, view) = watch::channel(Arc::new(View::default()));
        let (peers, peers_changed) = watch::channel(BTreeSet::new());
        let cancel = CancellationToken::new();
        let driver = Driver {
            cluster: Arc::clone(&cluster),
            link: Arc::clone(&transport.link),
            signals: Arc::clone(&transport.signals),
            heartbeats: HeartbeatHistory::default(),
            roster: Roster::new(own.clone(), options.interval),
            view: view_sender,
            peers: peers_changed.clone(),
            interval: options.interval,
        };
        let publisher = Publisher {
            own,
            view,
            peers: peers_changed,
            link: transport.link,
            cluster,
            signals: transport.signals,
            counters,
        };
        Ok(Self {
            publisher,
            peers,
            driver: tokio::spawn(driver.run(cancel.clone())),
            cancel: cancel.drop_guard(),
        })
    }

    /// The members and their keys, a new value on every change: liveness, a key
    /// set, changed or deleted. The channel closes when gossip ends, also by a
    /// failure, which callers must handle.
    #[must_use]
    pub fn view(&self) -> watch::Receiver<Arc<View>> {
        self.publisher.view.clone()
    }

    /// The address that others send to, with the port that was bound.
    #[must_use]
    pub fn advertised(&self) -> SocketAddr {
        self.publisher.own.addr
    }

    /// Sets (`Some`) and deletes (`None`) own keys in one step. All live members get them at
    /// once instead of in the next round. Keys that are too long or too many are refused,
    /// counted and logged.
    pub async fn publish(&self, changes: Vec<(String, Option<String>)>) {
        self.publisher.publish(changes).await;
    }

    /// A publisher for another task.
    #[must_use]
    pub fn publisher(&self) -> Publisher {
        self.publisher.clone()
    }

    /// Addresses of the other speakers according to the API server. Silent ones
    /// are contacted now and in every round. Members that were found stay
    /// without this.
    pub fn set_peers(&self, peers: BTreeSet<SocketAddr>) {
        self.peers.send_replace(peers);
    }

    /// Whether hellos show that the other members live. A small cluster gossips less then.
    pub fn set_at_rest(&self, is_at_rest: bool) {
        self.publisher.signals.set_at_rest(is_at_rest);
    }

    /// Whether, since the last call, a peer has sealed with a key that this process has never had.
    /// The evidence is unauthenticated: a forged source address can fake it.
    #[must_use]
    pub fn take_newer_keys(&self) -> bool {
        let senders = self.publisher.link.take_newer_keys();
        let peers = self.peers.borrow();
        peers.iter().any(|peer| senders.contains(&peer.ip()))
    }

    /// Leaves: ends the tasks and closes the socket. Sends nothing.
    pub async fn stop(self) {
        drop(self.cancel);
        // A driver that panicked has been reported by the closed view channel.
        let _ = self.driver.await;
        self.publisher.cluster.stop().await;
    }
}

impl Publisher {
    pub(super) async fn publish(&self, changes: Vec<(String, Option<String>)>) {
        let published = self.cluster.change(&changes).await;
        if let Some(deltas) = published.deltas {
            // Use the view, because chitchat may consider a live member dead.
            let members = self.view.borrow().live_addresses();
            self.link.send(members, deltas);
            self.signals.published();
        }
        if published.refused > 0 {
            self.counters.dropped(DropReason::Excessive).inc();
            if self.link.may_log() {
                let refused = published.refused;
                error!(refused, "gossip keys are too long or too many to publish");
            }
        }
    }
}
