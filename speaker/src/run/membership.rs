//! Joins the gossip cluster, and starts the tasks that keep its keys current.

use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use ferrolb_runtime::kube::events::EventSender;
use ferrolb_runtime::tasks::{TaskError, Tasks};
use tokio::runtime::Handle;

use super::Process;
use crate::error::Error;
use crate::gossip::{Gossip, GossipCounters, GossipOptions};
use crate::host::boot::boot_id;
use crate::keys::{StartKeys, report_others};
use crate::layer2::gossip_keys;
use crate::layer2::io::responder::Wire;

/// Gossip's tasks stay on the runtime on which it is started.
pub(super) async fn join(
    process: Process<'_>,
    keys: StartKeys,
    wire: &Wire,
    events: EventSender,
    runtime: &Handle,
    tasks: &mut Tasks,
) -> Result<Gossip, Error> {
    let args = process.args;

    let boot = boot_id().await;
    if boot.is_none() {
        tracing::info!("cannot identify this boot, so peers may take a new speaker for a reboot");
    }
    let options = GossipOptions {
        node: args.node_name.clone(),
        generation: generation(),
        // Both families: the first addresses of dual-stack nodes may differ.
        listen: SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), args.gossip_port),
        advertise: SocketAddr::new(args.gossip_address, args.gossip_port),
        interval: args.gossip_interval(),
        keyring: keys.keyring.clone(),
    };
    let counters = Arc::new(GossipCounters::register(process.metrics)?);
    let started = runtime.spawn(Gossip::start(options, counters)).await;
    let gossip = started.map_err(TaskError::Panicked)??;
    // Without `starting`, peers would see a running speaker without claims or a forwarder.
    gossip
        .publish(vec![gossip_keys::boot(boot), gossip_keys::starting(true)])
        .await;
    let node = args.node_name.clone();
    let done = process.done.clone();
    let task = keys.sync(node.clone(), gossip.publisher(), wire.clone(), done.clone());
    tasks.spawn_on(runtime, "gossip keys", task);
    let reporting = report_others(node, gossip.publisher(), events, done);
    tasks.spawn_infallible("other gossip keys", reporting);
    Ok(gossip)
}

/// Milliseconds since 1970: a restarted speaker has a higher generation than
/// the process before it.
pub(super) fn generation() -> u64 {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
