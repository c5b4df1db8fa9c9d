//! The lab with Services of both traffic policies, and a station on the LAN that sees who
//! answers for their IPs.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::Result;
use ferrolb_core::mac::Mac;
use ferrolb_lab::lab::{Lab, Options, Timing};
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::{observe, wait};
use serde_json::{Value, json};

use super::results::{Outcome, Owners};
use super::traffic::Traffic;
use crate::client::apply;
use crate::testbed::{DEMO, Testbed};
use crate::wire::station::Station;

/// The size of the lab.
const NODES: u8 = 3;
/// Services of each policy.
const SERVICES: u8 = 4;
/// How long it may take until each IP has one owner.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The lab, and what happens on its LAN.
pub(super) struct Scene {
    station: Station,
    nodes: Vec<(u8, Mac)>,
    /// The IPs of the Services with policy `Local`, and of those with `Cluster`.
    ips: [Vec<Ipv4Addr>; 2],
    /// Last, so that it goes down when the station has ended.
    pub(super) testbed: Testbed,
}

impl Scene {
    pub(super) fn up() -> Result<Self> {
        let testbed = Testbed::up_with(&Options {
            nodes: NODES,
            // With the lab's short times, an API server that was away for five seconds takes all
            // nodes for dead, and no Service has an endpoint.
            timing: Timing::Default,
            ..Options::default()
        })?;
        let lab = &testbed.lab;
        // Its own Services would count for the speakers, but not in the table.
        lab.kubectl(["-n", DEMO, "delete", "service", "echo", "echo6"])?;
        let from = Network::Lan.v4(plan::GATEWAY).parse()?;
        let nic = Network::Lan.bridge().to_owned();
        let station = Station::start(lab.lan_namespace(), nic, from)?;
        let ips = [create(lab, "Local")?, create(lab, "Cluster")?];
        ips.iter().flatten().for_each(|ip| station.request(*ip));
        let nodes = (1..=NODES).map(|node| {
            let mac: Mac = Network::Lan.mac(plan::node_host(node)).parse()?;
            Ok((node, mac))
        });
        let scene = Self {
            station,
            nodes: nodes.collect::<Result<_>>()?,
            ips,
            testbed,
        };
        scene.settle()?;
        Ok(scene)
    }

    /// Waits until everything is ready, every node can serve each IP, and the speakers agree.
    pub(super) fn settle(&self) -> Result<()> {
        self.testbed.wait_until_ready()?;
        let ips: Vec<IpAddr> = self.ips.iter().flatten().map(|ip| (*ip).into()).collect();
        self.testbed.wait_until_served(&ips)?;
        self.testbed.wait_until_agreed()
    }

    /// Lets something happen while clients use the Services, and waits until all is settled
    /// again.
    pub(super) fn observe(&self, event: impl FnOnce() -> Result<()>) -> Result<Outcome> {
        let before = self.owners()?;
        let client = self.testbed.lab.client_namespace();
        let traffic = Traffic::start(&client, &self.ips)?;
        self.station.forget();
        event()?;
        self.settle()?;
        let now = self.owners()?;
        let silence = self.station.longest_silence();
        let contested = self.station.heard().contested();
        let outcome = Outcome {
            silence,
            contested,
            ..traffic.finish()?
        };
        Ok(outcome.with_owners(&before, &now, NODES))
    }

    /// Waits until exactly one node answers for each IP, from now on.
    pub(super) fn owners(&self) -> Result<Owners> {
        std::thread::sleep(self.station.round());
        let owners = wait::until("one owner of each IP", TIMEOUT, || {
            let owners = self.owners_now();
            let all = self.ips.iter().flatten().count();
            if owners.len() == all {
                Ok(owners)
            } else {
                Err(format!("{} of {all} IPs have one", owners.len()))
            }
        });
        Ok(owners?)
    }

    fn owners_now(&self) -> Owners {
        let heard = self.station.heard();
        let owned = |(node, mac): &(u8, Mac)| {
            let (node, ips) = (*node, heard.owned_by(*mac));
            ips.into_iter().map(move |ip| (ip, node))
        };
        self.nodes.iter().flat_map(owned).collect()
    }
}

/// Creates the Services of one policy, and returns their IPs.
fn create(lab: &Lab, policy: &str) -> Result<Vec<Ipv4Addr>> {
    let name = |number: u8| format!("{}-{number}", policy.to_lowercase());
    let services = (1..=SERVICES).map(|number| service(&name(number), policy));
    let services: Vec<Value> = services.collect();
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": services });
    apply(lab, &list)?;
    let ips = (1..=SERVICES).map(|number| observe::wait_for_ip(lab, DEMO, &name(number)));
    Ok(ips.collect::<Result<_, _>>()?)
}

fn service(name: &str, policy: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": { "name": name, "namespace": DEMO },
        "spec": {
            "type": "LoadBalancer",
            "externalTrafficPolicy": policy,
            "selector": { "app.kubernetes.io/name": "echo" },
            "ports": [
                { "name": "http", "port": 80, "targetPort": "http" },
                { "name": "udp", "port": 82, "targetPort": "udp", "protocol": "UDP" },
            ],
        },
    })
}
