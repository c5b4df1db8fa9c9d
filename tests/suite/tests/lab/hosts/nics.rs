//! Tests of nodes with several NICs. The pool is on the spare network, whose bridge is the client.

use serde_json::json;

use crate::announcing::advertisements::on_node;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration, service};

/// Announces 10.79.0.240 for the Service `spare`, by an advertisement with these fields.
fn announce(fixture: &Fixture, fields: &str) -> Result<(), Failure> {
    fixture.apply(&configuration(&format!(
        "- {{name: spare, addresses: [10.79.0.240/32], autoAssign: false}}\n\
         l2Advertisements:\n\
         - {{name: lan, ipAddressPools: [lan, wide]}}\n\
         - {{name: spare, ipAddressPools: [spare], {fields}}}\n"
    )))?;
    let mut object = service("spare", "echo", "Cluster");
    object["spec"]["loadBalancerIP"] = json!("10.79.0.240");
    fixture.apply(&object)
}

/// Waits until the Service names the interface, one MAC address answers, and curl works.
fn is_served_on(fixture: &Fixture, place: &str) -> Result<(), Failure> {
    fixture.shows("get service spare -ojson", place)?;
    let replies = fixture.on(
        "lan",
        "arping -b -c 2 -I br1 10.79.0.240 | grep -o '\\[.*\\]' | sort -u",
    )?;
    ensure(replies.lines().count() == 1, || replies)?;
    fixture
        .on("lan", "curl -fsS --max-time 2 http://10.79.0.240/")
        .map(drop)
}

/// A NIC stands in for a VLAN interface, which not every kernel has.
pub(crate) fn interfaces_without_an_address_work_or_name_the_setting(
    fixture: &Fixture,
) -> Result<(), Failure> {
    fixture.lab.plug(1, "eth1")?;
    fixture.on(
        "node-1",
        "sysctl net.ipv4.conf.eth1.rp_filter=2; ip address flush dev eth1 scope global",
    )?;
    announce(
        fixture,
        &format!(
            "preferredNodeSelectors: [{{weight: 1, preference: {}}}]",
            on_node(3)
        ),
    )?;
    fixture.shows(
        "describe service spare",
        "node-3 lacks the interface eth1 of node node-1",
    )?;
    announce(fixture, "interfaces: [eth1]")?;
    fixture.shows("describe service spare", "ReversePathFilter")?;
    fixture.shows("get service spare -ojson", "rp_filter to 0")?;
    fixture.on(
        "node-1",
        "sysctl net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=0",
    )?;
    is_served_on(fixture, "by node-1 (eth1)")?;
    fixture.kubectl("delete service spare")?;
    Ok(fixture.lab.unplug(1, "eth1")?)
}

pub(crate) fn one_of_two_nics_answers_on_a_lan_apart_from_the_node_addresses(
    fixture: &Fixture,
) -> Result<(), Failure> {
    // eth2 gets the route to the subnet, although eth1 has the lower index.
    for nic in ["eth2", "eth1"] {
        fixture.lab.plug(1, nic)?;
        fixture.on("node-1", &format!("sysctl net.ipv4.conf.{nic}.rp_filter=1"))?;
    }
    announce(fixture, "interfaces: []")?;
    is_served_on(fixture, "by node-1 (eth2)")?;
    fixture.lab.plug(2, "eth1")?;
    fixture.lab.unplug(1, "eth2")?;
    is_served_on(fixture, "by node-1 (eth1)")?;
    fixture.lab.unplug(1, "eth1")?;
    is_served_on(fixture, "by node-2 (eth1)")?;
    fixture.kubectl("delete service spare")?;
    Ok(fixture.lab.unplug(2, "eth1")?)
}
