//! The task that keeps the EndpointSlice of the API server's address.
//!
//! The active replica probes the API servers. Every replica takes a failed node out, because the active
//! replica may have run on that node. Each write names the version from which it was decided.

mod objects;
mod probes;
mod watches;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ferrolb_api::views::Verdict;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::{API_SERVICE, CONTROLLER};
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{ClientError, config};
use ferrolb_runtime::outage::Outage;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::{Patch, PatchParams};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::objects::Slice;
use self::probes::Probes;
use self::watches::WatchedObjects;
use super::leadership::Leadership;
use super::watches::Sources;
use crate::api_address::{Health, Ranking, servers, without_failed};
use crate::failed_nodes::verdicts::with_verdict;

/// The time between the starts of two rounds of probes, and between two attempts to write.
const INTERVAL: Duration = Duration::from_secs(1);
/// The longest wait for a write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// What the task works with.
pub struct ApiAddress {
    pub address: IpAddr,
    /// The API server, the Nodes, and the verdicts about them.
    pub sources: Sources,
    /// Whether this replica is active.
    pub leadership: watch::Receiver<Leadership>,
}

impl ApiAddress {
    /// Runs until dropped.
    ///
    /// # Errors
    /// When there are no credentials for the probes.
    pub async fn run(self) -> Result<(), ClientError> {
        let probes = Probes::new(config().await?, self.address);
        let (sender, seen) = watch::channel(WatchedObjects::default());
        tokio::join!(
            watches::run(&self.sources, sender),
            self.probe_servers(probes, &seen),
            self.remove_failed_servers(seen.clone()),
        );
        Ok(())
    }

    async fn probe_servers(&self, mut probes: Probes, seen: &watch::Receiver<WatchedObjects>) {
        let mut ranking = Ranking::default();
        let mut outage = Outage::default();
        loop {
            let next = sleep(INTERVAL);
            if self.leadership.borrow().until.is_none() {
                ranking = Ranking::default();
            } else {
                report(
                    self.round(seen, &mut probes, &mut ranking).await,
                    &mut outage,
                );
            }
            next.await;
        }
    }

    async fn round(
        &self,
        seen: &watch::Receiver<WatchedObjects>,
        probes: &mut Probes,
        ranking: &mut Ranking,
    ) -> kube::Result<()> {
        let (present, mut wanted, servers, port) = {
            let seen = seen.borrow();
            let WatchedObjects {
                service: Some(service),
                advertised: Some(advertised),
                slice: Some(present),
            } = &*seen
            else {
                return Ok(());
            };
            let mut wanted = present.clone();
            wanted.copy_from_service(service, advertised.port);
            let nodes = self.sources.nodes.subscribe();
            let servers = servers(
                self.address,
                &advertised.ips,
                &nodes.borrow(),
                &present.endpoints,
            );
            (present.clone(), wanted, servers, advertised.port)
        };
        let mut probed = probes.round(servers, port, &wanted.extra_ports()).await?;
        let failed = self.failed_nodes();
        wanted.uncertified.clear();
        for (server, health) in &mut probed {
            if failed.contains(&server.node) {
                *health = Health::Down;
            }
            let is_certified = probes.is_certified(SocketAddr::new(server.ip, port));
            if !is_certified.unwrap_or(!present.uncertified.contains(&server.node)) {
                wanted.uncertified.insert(server.node.clone());
            }
        }
        wanted.endpoints = ranking.round(&present.endpoints, &probed);
        self.write(&present, &wanted).await
    }

    async fn remove_failed_servers(&self, mut seen: watch::Receiver<WatchedObjects>) {
        let mut silent_nodes = self.sources.verdicts.clone();
        let mut outage = Outage::default();
        loop {
            let present = seen.borrow_and_update().slice.clone().unwrap_or_default();
            let wanted = Slice {
                endpoints: without_failed(&present.endpoints, &self.failed_nodes()),
                ..present.clone()
            };
            report(self.write(&present, &wanted).await, &mut outage);
            tokio::select! {
                // With `--mark-pods=none`, nothing sends verdicts.
                Ok(()) = silent_nodes.changed() => {}
                Ok(()) = seen.changed() => {}
                () = sleep(INTERVAL) => {}
            }
        }
    }

    fn failed_nodes(&self) -> BTreeSet<NodeName> {
        with_verdict(&self.sources.verdicts.borrow(), Verdict::Failed)
    }

    async fn write(&self, present: &Slice, wanted: &Slice) -> kube::Result<()> {
        if present == wanted {
            return Ok(());
        }
        let slices = Api::namespaced(self.sources.client.clone(), &self.sources.namespaces.own);
        apply(slices, wanted, self.address).await
    }
}

/// A write that is outdated is no error: the caller decides anew.
async fn apply(slices: Api<EndpointSlice>, wanted: &Slice, address: IpAddr) -> kube::Result<()> {
    let params = PatchParams::apply(CONTROLLER).force();
    let object = Patch::Apply(wanted.object(address));
    match timeout(WRITE_TIMEOUT, slices.patch(API_SERVICE, &params, &object)).await {
        Ok(Ok(_)) => {
            let endpoints = wanted.endpoints.iter();
            let ready = endpoints.filter_map(|(node, endpoint)| endpoint.is_ready.then_some(node));
            let ready = Vec::from_iter(ready);
            tracing::info!(%address, ?ready, uncertified = ?wanted.uncertified, "wrote the endpoints of the API server's address");
            Ok(())
        }
        Ok(Err(kube::Error::Api(status))) if status.code == 409 => Ok(()),
        Ok(Err(error)) => Err(error),
        Err(elapsed) => Err(kube::Error::Service(elapsed.into())),
    }
}

/// Logs the first error of each outage.
fn report(result: kube::Result<()>, outage: &mut Outage) {
    match result {
        Ok(()) => *outage = Outage::default(),
        Err(error) if outage.failed(()) => tracing::warn!(
            error = %Chain(&error),
            "cannot update the endpoints of the API server's address; if that is forbidden, apply config/api-address"
        ),
        Err(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use kube::client::Body;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_write_without_an_answer_is_an_error() {
        let hanging = tower::service_fn(|_| pending::<Result<hyper::Response<Body>, !>>());
        let slices = Api::default_namespaced(kube::Client::new(hanging, "default"));
        let written = apply(slices, &Slice::default(), [192, 0, 2, 1].into()).await;
        assert!(written.is_err());
    }
}
