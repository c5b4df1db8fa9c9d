//! Source ranges are added to a Service that got its address from `externalIPs`, with kube-proxy in iptables mode.

use ferrolb_lab::forwarding::expect_owner;
use ferrolb_lab::phone::PHONE;
use ferrolb_lab::plan::{self, Network};
use serde_json::json;

use super::documented::rules_of_pools_are_documented;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, service};

const CURL: &str = "curl -fsSm1 http://10.77.0.245/";

/// The control is a stopped forwarder without the table.
pub(crate) fn apply_to_an_external_ip(fixture: &Fixture) -> Result<(), Failure> {
    let mut object = service("gateway", "echo", "Cluster");
    object["spec"]["externalIPs"] = json!(["10.77.0.245"]);
    fixture.apply(&object)?;
    let owner = expect_owner(&fixture.lab, [10, 77, 0, 245].into(), |_| true)?;
    fixture.wait("an answer", || fixture.on("client", CURL))?;

    let phone = Network::Lan.v4(plan::PHONE);
    object["spec"]["loadBalancerSourceRanges"] = json!([format!("{phone}/32")]);
    fixture.apply(&object)?;
    fixture.wait("the client's exclusion", || {
        ensure(fixture.on("client", CURL).is_err(), || {
            "the client is served".to_owned()
        })
    })?;
    fixture.on(PHONE, CURL)?;
    fixture.wait("the table", || {
        rules_of_pools_are_documented(fixture, "ip ferrolb-ranges")
    })?;

    let owner = plan::node_name(owner);
    fixture.on(
        &owner,
        "kill -STOP $(pidof ferrolb-forwarder); nft delete table ip ferrolb-ranges",
    )?;
    let control = fixture.on("client", CURL);
    fixture.on(&owner, "kill -CONT $(pidof ferrolb-forwarder)")?;
    control?;
    fixture.kubectl("delete service gateway")?;
    fixture.wait("the end of the table", || {
        fixture.on_nodes("! nft list tables | grep ferrolb-ranges")
    })
}
