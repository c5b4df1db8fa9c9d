//! A stateful router between the LAN, the spare network and a third network, as firewalls between VLANs are.
//!
//! It has a namespace of its own. In the namespace of the bridges, conntrack would also see the bridged replies, and
//! accept an asymmetric path.

use crate::cluster::lan::{self, Nic};
use crate::error::LabError;
use crate::host::{netns, run};
use crate::lab::Lab;
use crate::plan::{self, Network};

/// The router's machine.
pub const FIREWALL: &str = "firewall";
/// A client on the third network, 10.85.0.0/24 and `fd85::/64`.
pub const OUTSIDE: &str = "outside";
/// A client on the spare network.
pub const INSIDE: &str = "inside";
/// The last part of the router's addresses.
const HOST: u8 = 254;

const RULES: &str = "table inet firewall {
    chain forward {
        type filter hook forward priority 0
        ct state invalid drop
        fib saddr . iif oif missing drop
    }
}
";

/// Adds the router, and gives each node `eth1` on the spare network.
pub fn start(lab: &Lab) -> Result<(), LabError> {
    connect(lab)?;
    (1..=lab.nodes()).try_for_each(|node| lab.plug(node, "eth1"))
}

/// Adds the router and its clients. The router becomes the default gateway of the LAN.
pub fn connect(lab: &Lab) -> Result<(), LabError> {
    let dirs = lab.dirs();
    let router = lan::machine(dirs, FIREWALL, HOST)?;
    let [inside, outside] = [INSIDE, OUTSIDE].map(|name| dirs.name(name));
    netns::create(&inside)?;
    netns::create(&outside)?;
    for (netns, name, port, host) in [
        (&router, "eth1", "firewall.eth1", HOST),
        (&inside, "eth0", INSIDE, plan::CLIENT),
    ] {
        let network = Network::Spare;
        lan::plug(
            dirs,
            &Nic {
                netns,
                name,
                port,
                network,
                host,
            },
        )?;
    }
    let nic = |name, host| {
        format!(
            "link set {name} up\naddr add 10.85.0.{host}/24 dev {name}\naddr add fd85::{host}/64 dev {name} nodad\n"
        )
    };
    let cable = format!("link add eth2 type veth peer name eth0 netns {outside}\n");
    lan::batch(&router, &(cable + &nic("eth2", HOST)))?;
    lan::batch(&outside, &nic("eth0", plan::CLIENT))?;
    let forward = "sysctl net.ipv4.conf.all.forwarding=1 net.ipv6.conf.all.forwarding=1";
    run::output(&mut netns::exec(&router, forward.split(' ')))?;
    run::with_input(&mut netns::exec(&router, ["nft", "-f-"]), RULES)?;
    for (client, network) in [(outside, 85), (inside, 79), (lab.client_namespace(), 77)] {
        route_by_default(&client, network, HOST)?;
    }
    (1..=lab.nodes()).try_for_each(|node| route(lab, node))
}

/// Makes the router a node's default gateway. A power cut undoes that.
pub fn route(lab: &Lab, node: u8) -> Result<(), LabError> {
    route_by_default(&lab.node_namespace(node), 77, HOST)
}

/// Undoes [`start`].
pub fn remove(lab: &Lab) -> Result<(), LabError> {
    for node in 1..=lab.nodes() {
        route_by_default(&lab.node_namespace(node), 77, plan::GATEWAY)?;
        lab.unplug(node, "eth1")?;
    }
    lan::batch(
        &lab.client_namespace(),
        &format!("route del default via 10.77.0.{HOST}\nroute del default via fd77::{HOST}\n"),
    )?;
    for port in [FIREWALL, "firewall.eth1", INSIDE] {
        lan::unplug(lab.dirs(), port)?;
    }
    [FIREWALL, INSIDE, OUTSIDE]
        .into_iter()
        .try_for_each(|name| netns::delete(&lab.dirs().name(name)))
}

fn route_by_default(netns: &str, network: u8, host: u8) -> Result<(), LabError> {
    lan::batch(
        netns,
        &format!(
            "route replace default via 10.{network}.0.{host}\nroute replace default via fd{network}::{host}\n"
        ),
    )
}
