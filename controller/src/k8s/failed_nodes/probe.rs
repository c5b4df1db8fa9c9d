//! The controller's own probe of a reported node: TCP connections to the kubelet's port. The kernel
//! accepts or refuses them even if the kubelet hangs or has exited.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::key::NodeName;
use ferrolb_core::names::KUBELET_PORT;
use ferrolb_runtime::outage::Outage;
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::failed_nodes::kubelet_probe::{KubeletReply, Reply};
use crate::k8s::cluster::nodes::Nodes;

/// One probe opens a connection after each of these delays, because TCP repeats a lost SYN only
/// after a second.
const ATTEMPTS: [Duration; 2] = [Duration::ZERO, Duration::from_millis(30)];
/// The length of a probe that gets no reply.
const TIMEOUT: Duration = Duration::from_millis(80);
/// The pause between two probes.
const INTERVAL: Duration = Duration::from_secs(1);
/// The most addresses of one node that are probed.
const MAX_ADDRESSES: usize = 4;
/// The most reporting nodes that are probed as a control.
const MAX_CONTROLS: usize = 3;

/// Probes reported nodes.
#[derive(Clone)]
pub(super) struct Prober {
    pub(super) nodes: watch::Receiver<Nodes>,
    pub(super) verdicts: watch::Receiver<Vec<SilentNode>>,
    pub(super) results: mpsc::Sender<(NodeName, KubeletReply)>,
}

impl Prober {
    /// Probes a node until dropped. A node without an address gets no result, and so no verdict.
    pub(super) async fn run(mut self, node: NodeName) {
        drop(self.nodes.wait_for(|nodes| nodes.contains_key(&node)).await);
        let mut warnings = Outage::default();
        let reporters = |verdicts: &[SilentNode]| {
            let reported = verdicts.iter().find(|silent| silent.node == node);
            reported.map(|silent| silent.reported_by.len())
        };
        let mut most = None;
        loop {
            most = most.max(reporters(&self.verdicts.borrow()));
            match self.probe(&node).await {
                result @ None if warnings.failed(result) => {
                    tracing::warn!(node, "cannot probe this node, because it has no InternalIP");
                }
                result @ Some(KubeletReply::Blocked) if warnings.failed(result) => tracing::warn!(
                    node,
                    "healthy nodes fail the probe too, so only the speakers judge this node; \
                     let the controller reach TCP port {KUBELET_PORT} of all nodes"
                ),
                _ => {}
            }
            // A further reporter is a further control, which may show that the probe is blocked.
            let more = self
                .verdicts
                .wait_for(|verdicts| reporters(verdicts) > most);
            drop(timeout(INTERVAL, more).await);
        }
    }

    /// Probes a failed node at short intervals until dropped. The node's return then ends the verdict
    /// at once, which cancels the requests that a slow API server has delayed.
    pub(super) async fn watch_for_return(&self, node: &str) {
        loop {
            let next = sleep(TIMEOUT);
            match self.probe(node).await {
                Some(KubeletReply::Blocked) => sleep(INTERVAL).await,
                _ => next.await,
            }
        }
    }

    /// Whether the node's first reply is a refusal that the nodes which have reported it do not give.
    pub(super) async fn lacks_kubelet(&self, node: &str, reporters: &BTreeSet<NodeName>) -> bool {
        self.first_reply(node, Reply::Refused).await == Reply::Refused && {
            let controls = reporters.iter().take(MAX_CONTROLS);
            let controls = join_all(controls.map(|control| self.reply(control))).await;
            !controls.contains(&Some(Reply::Refused))
        }
    }

    pub(super) async fn wait_for_kubelet(&self, node: &str) {
        self.first_reply(node, Reply::Accepted).await;
    }

    /// Probes at short intervals until a reply is at least as strong as `weakest`.
    async fn first_reply(&self, node: &str, weakest: Reply) -> Reply {
        loop {
            let next = sleep(TIMEOUT);
            match self.reply(node).await {
                Some(reply) if reply >= weakest => return reply,
                _ => next.await,
            }
        }
    }

    /// Probes once, and passes the result on.
    async fn probe(&self, node: &str) -> Option<KubeletReply> {
        let suspect = self.reply(node).await?;
        let controls = self.controls(node, suspect);
        let controls = join_all(controls.iter().map(|control| self.reply(control))).await;
        let result = KubeletReply::judge(suspect, &Vec::from_iter(controls.into_iter().flatten()));
        // The receiver outlives the probes.
        drop(self.results.send((node.to_owned(), result)).await);
        Some(result)
    }

    /// The nodes that report `node`, if a control can change the verdict: a kubelet logs each probe.
    fn controls(&self, node: &str, suspect: Reply) -> Vec<NodeName> {
        let verdicts = self.verdicts.borrow();
        let reported = verdicts.iter().filter(|silent| silent.node == node);
        let undecided = reported.filter(|silent| {
            !matches!(
                (suspect, silent.verdict),
                (Reply::Accepted, _) | (Reply::None, Verdict::Failed)
            )
        });
        let reporters = undecided.flat_map(|silent| &silent.reported_by);
        reporters.take(MAX_CONTROLS).cloned().collect()
    }

    /// The best reply from any of the node's addresses; `None` for a node without an address.
    async fn reply(&self, node: &str) -> Option<Reply> {
        let addresses = self.nodes.borrow().get(node)?.internal_ips.clone();
        if addresses.is_empty() {
            return None;
        }
        let mut attempts = FuturesUnordered::new();
        for ip in addresses.into_iter().take(MAX_ADDRESSES) {
            attempts.extend(ATTEMPTS.map(|delay| connect(ip, delay)));
        }
        let mut best = Reply::None;
        let deadline = Instant::now() + TIMEOUT;
        while best != Reply::Accepted
            && let Ok(Some(reply)) = timeout_at(deadline, attempts.next()).await
        {
            best = best.max(reply);
        }
        Some(best)
    }
}

async fn connect(ip: IpAddr, delay: Duration) -> Reply {
    sleep(delay).await;
    let connected = TcpStream::connect((ip, KUBELET_PORT)).await;
    match connected.map_err(|error| error.kind()) {
        Ok(_) => Reply::Accepted,
        Err(ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset) => Reply::Refused,
        Err(_) => Reply::None,
    }
}
