//! Answers a proxy's ARP and NDP requests for the substituted pods on its own link. Once such a pod is gone, no other
//! host answers, and the connections to its substitute would freeze. Without such a pod, no socket is open.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;

use ferrolb_core::forwarding::Substituted;
use ferrolb_core::mac::Mac;
use ferrolb_core::range::Family;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::protocol::Protocol;
use super::socket::{FRAME_ROOM, LinkSocket, Relevant};
use crate::host::interfaces::{Link, Links};
use crate::layer2::wire::answer::answer_proxy;
use crate::layer2::wire::frame::Frame;

#[derive(Debug, Default)]
pub(crate) struct PodBridges {
    pub(crate) links: Arc<Links>,
    substituted: watch::Sender<Substituted>,
    /// A bridge can change its MAC address with its ports.
    tasks: BTreeMap<(u32, Mac, Family), AbortOnDropHandle<()>>,
}

impl PodBridges {
    /// Listens on the links whose network has both a substituted pod and its proxy. Starts a failed task again.
    pub(crate) fn answer_for(&mut self, substituted: &Substituted) {
        self.substituted.send_replace(substituted.clone());
        let mut former = std::mem::take(&mut self.tasks);
        former.retain(|_, task| !task.is_finished());
        for link in self.links.values() {
            let shared = link.addresses.iter().filter(|network| {
                let mut pairs = substituted.iter();
                pairs.any(|(pod, proxy)| network.contains(pod) && network.contains(proxy))
            });
            for family in shared.map(|network| Family::of(network.addr())) {
                let key = (link.index, link.mac, family);
                let start = || spawn(link.clone(), family, self.substituted.subscribe());
                self.tasks
                    .entry(key)
                    .or_insert_with(|| former.remove(&key).unwrap_or_else(start));
            }
        }
    }
}

fn spawn(
    link: Link,
    family: Family,
    substituted: watch::Receiver<Substituted>,
) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(async move {
        if let Err(error) = serve(&link, family, &substituted).await {
            tracing::warn!(
                link = link.name,
                %error,
                "cannot answer for former pods; a proxy's connections to their substitutes may stall"
            );
        }
    }))
}

async fn serve(
    link: &Link,
    family: Family,
    substituted: &watch::Receiver<Substituted>,
) -> io::Result<()> {
    let socket = LinkSocket::open(link, Protocol::Discovery(family), &Relevant::default());
    let socket = socket
        .map_err(io::Error::other)?
        .as_fd()
        .try_clone_to_owned()?;
    // tokio has no type for packet sockets, but `recv` and `send` work on any datagram socket.
    let socket = UdpSocket::from_std(socket.into())?;
    let mut buffer = [0; FRAME_ROOM];
    loop {
        let length = socket.recv(&mut buffer).await?;
        let request = Frame::parse(family, &buffer[..length]).ok();
        let reply =
            request.and_then(|request| answer_proxy(&request, link.mac, &substituted.borrow()));
        if let Some(reply) = reply {
            socket.send(&reply.emit()).await?;
        }
        // A pod that floods the bridge must not delay the engine.
        tokio::task::yield_now().await;
    }
}
