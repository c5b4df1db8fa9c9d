//! The controller's own probe of a reported node: TCP connections to the kubelet's port. The kernel
//! accepts or refuses them even if the kubelet hangs or has exited.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::key::NodeName;
use ferrolb_core::range::address;
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::objects::Node;
use ferrolb_runtime::kube::{Selection, list};
use ferrolb_runtime::retry::{backoff, retry};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use kube::{Api, Client};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::failed_nodes::verdicts::Probe;

const KUBELET_PORT: u16 = 10250;
/// One probe opens a connection after each of these delays, because TCP repeats a lost SYN only
/// after a second.
const ATTEMPTS: [Duration; 2] = [Duration::ZERO, Duration::from_millis(30)];
/// The length of a probe that gets no reply.
const TIMEOUT: Duration = Duration::from_millis(80);
/// The pause between two probes.
const INTERVAL: Duration = Duration::from_secs(1);
/// The most addresses of one node that are probed.
const MAX_ADDRESSES: usize = 4;

/// Probes a node until dropped. A node without an address gets no result, and so no verdict.
pub(super) async fn run(client: Client, node: NodeName, results: mpsc::Sender<(NodeName, Probe)>) {
    let named = Selection::all().fields(&format!("metadata.name={node}"));
    let read = || list(Api::all(client.clone()), named.clone(), internal_addresses);
    let failed = |error| tracing::debug!(node, error = %Chain(&error), "cannot read the Node");
    let addresses = retry(backoff(TIMEOUT, INTERVAL * 10), read, failed).await;
    let addresses = addresses.concat();
    if addresses.is_empty() {
        tracing::warn!(node, "cannot probe this node, because it has no InternalIP");
        return;
    }
    loop {
        let result = (node.clone(), probe(&addresses).await);
        if results.send(result).await.is_err() {
            return;
        }
        sleep(INTERVAL).await;
    }
}

/// An ExternalIP may belong to a NAT router, which replies for a dead node too.
fn internal_addresses(node: Node) -> Option<Vec<IpAddr>> {
    let all = node.status.addresses?.into_iter();
    let internal = all.filter(|it| it.type_ == "InternalIP");
    let addresses = internal.filter_map(|it| address(&it.address).ok());
    Some(addresses.take(MAX_ADDRESSES).collect())
}

async fn probe(addresses: &[IpAddr]) -> Probe {
    let attempts = addresses
        .iter()
        .flat_map(|ip| ATTEMPTS.map(|delay| replies(*ip, delay)));
    let attempts: FuturesUnordered<_> = attempts.collect();
    match timeout(TIMEOUT, attempts.any(std::future::ready)).await {
        Ok(true) => Probe::Replied,
        Ok(false) | Err(_) => Probe::Silent,
    }
}

async fn replies(ip: IpAddr, delay: Duration) -> bool {
    sleep(delay).await;
    let refusals = [ErrorKind::ConnectionRefused, ErrorKind::ConnectionReset];
    let connected = TcpStream::connect((ip, KUBELET_PORT)).await;
    connected.map_or_else(|error| refusals.contains(&error.kind()), |_| true)
}
