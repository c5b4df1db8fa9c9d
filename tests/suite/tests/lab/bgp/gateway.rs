//! A routed pool with a gateway.

use ferrolb_lab::bgp::IP;

use super::{PEER, requests, with_bgp};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration};

/// The nodes' route to the client leads to a dead end on the spare network.
pub(crate) fn takes_the_replies(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        for node in 1..=fixture.lab.nodes() {
            fixture.lab.plug(node, "eth1")?;
        }
        fixture.on_nodes("ip route replace 10.80.0.0/24 via 10.79.0.1")?;
        let control = fixture.on("remote", &format!("curl -sm1 http://{IP}/"));
        ensure(control.is_err(), || "no gateway is needed".to_owned())?;
        fixture.apply(&configuration(&format!(
            "- {{name: routed, addresses: [10.90.0.0/24, 'fd90::/64'], gateways: [10.77.0.2]}}\n\
             l2Advertisements: [{{name: lan, ipAddressPools: [lan, wide]}}]\n\
             bgpPeers: [{{name: router, myASN: 64512, {PEER}}}]\n\
             bgpAdvertisements: [{{name: all}}]\n"
        )))?;
        requests(router).map(drop)
    })
}
