//! `plan` beside what the controller then does, and the way back.

use serde_json::{Value, json};

use super::shell::{answers, run};
use crate::harness::commands::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration, service};

const ADDRESSES: &str = "-n demo get services -o=jsonpath={..ingress..ip}";

/// A viewer plans these objects, which come from standard input.
fn plan(
    fixture: &Fixture,
    flags: &str,
    objects: &[&Value],
    exit: u8,
    parts: &[&str],
) -> Result<(), Failure> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    let viewer = "--as=someone --as-group=network";
    answers(
        fixture,
        &format!("echo '{list}' | kubectl ferrolb {viewer} plan {flags} -f -"),
        exit,
        parts,
    )
}

fn with_pools(edit: impl Fn(&str) -> String) -> Value {
    let mut map = configuration("");
    let text = &mut map["data"]["config.yaml"];
    *text = edit(text.as_str().unwrap_or_default()).into();
    map
}

pub(crate) fn foresees_a_change_that_is_then_undone(fixture: &Fixture) -> Result<(), Failure> {
    run(
        fixture,
        &commands("docs/security.md", "Roles for the plugin")?[0],
    )?;
    let present = configuration("");
    fixture.apply(&present)?;
    // The request puts the address out of the order of age.
    let mut dns = service("dns", "echo", "Cluster");
    dns["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIPs": "10.77.0.247"});
    plan(
        fixture,
        "",
        &[&dns],
        0,
        &["dns GainsAddress - 10.77.0.247 L2", "lan IPv4 2 0 9"],
    )?;
    fixture.apply(&dns)?;
    let expect = |addresses| fixture.wait(addresses, || fixture.shows(ADDRESSES, addresses));
    expect("10.77.0.247 10.77.0.240")?;
    fixture.kubectl("annotate service dns ferrolb.io/loadBalancerIPs-")?;
    foresees_losses(fixture, &dns)?;

    let moved = with_pools(|text| text.replace("10.77.0.2", "10.77.5.2"));
    let rows = [
        "dns ChangesAddress 10.77.0.247 10.77.5.247 L2",
        "echo ChangesAddress 10.77.0.240 10.77.5.240 L2",
        "pool lan: warning: PoolOffLink",
    ];
    plan(fixture, "", &[&moved], 4, &rows)?;
    fixture.shows(ADDRESSES, "10.77.0.247 10.77.0.240")?;
    let shrunk =
        with_pools(|text| text.replace("10.77.0.240-10.77.0.250", "10.77.0.249-10.77.0.250"));
    for (change, replacements) in [
        (&moved, "10.77.5.247 10.77.5.240"),
        (&shrunk, "10.77.0.250 10.77.0.249"),
    ] {
        fixture.apply(change)?;
        expect(replacements)?;
        fixture
            .kubectl("-n ferrolb-system delete pods -l app.kubernetes.io/component=controller")?;
        plan(
            fixture,
            "",
            &[&present],
            4,
            &["10.77.0.247 L2", "10.77.0.240 L2"],
        )?;
        fixture.apply(&present)?;
        expect("10.77.0.247 10.77.0.240")?;
        fixture.wait("an answer", || {
            fixture.on("client", "curl -fsSm1 http://10.77.0.247/")
        })?;
    }
    remembers_only_the_replacement(fixture)?;
    undoes_a_change_of_an_ip_address_pool(fixture)
}

fn undoes_a_change_of_an_ip_address_pool(fixture: &Fixture) -> Result<(), Failure> {
    let apply = |range| {
        fixture.apply(&json!({
            "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
            "metadata": {"name": "apps", "namespace": "ferrolb-system"},
            "spec": {"addresses": [range], "autoAssign": false},
        }))
    };
    let expect = |ip| {
        let address = "get service git -o=jsonpath={..ingress..ip}";
        fixture.wait(ip, || fixture.shows(address, ip))
    };
    apply("10.77.0.230-10.77.0.239")?;
    let mut git = service("git", "echo", "Cluster");
    git["metadata"]["annotations"] =
        json!({"ferrolb.io/address-pool": "apps", "ferrolb.io/loadBalancerIPs": "10.77.0.237"});
    fixture.apply(&git)?;
    expect("10.77.0.237")?;
    fixture.kubectl("annotate service git ferrolb.io/loadBalancerIPs-")?;
    apply("10.77.0.230/32")?;
    expect("10.77.0.230")?;
    fixture.kubectl("-n ferrolb-system delete pods -l app.kubernetes.io/component=controller")?;
    apply("10.77.0.230-10.77.0.239")?;
    expect("10.77.0.237")?;
    fixture.kubectl("delete service git")?;
    fixture
        .kubectl("-n ferrolb-system delete ipaddresspools apps")
        .map(drop)
}

fn remembers_only_the_replacement(fixture: &Fixture) -> Result<(), Failure> {
    let conditions = fixture.kubectl("get service dns -o=jsonpath={..conditions..type}")?;
    ensure(
        conditions.contains("former.ferrolb.io/10.77.5.247")
            && !conditions.contains("former.ferrolb.io/10.77.0.247"),
        || conditions,
    )
}

fn foresees_losses(fixture: &Fixture, dns: &Value) -> Result<(), Failure> {
    plan(fixture, "", &[&configuration("")], 0, &["NoChange"])?;
    plan(
        fixture,
        "--delete",
        &[dns],
        4,
        &["dns LosesAddress 10.77.0.247 - - The Service is deleted"],
    )?;
    let peer = json!({
        "apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer", "metadata": {"name": "router", "namespace": "ferrolb-system"},
        "spec": {"myASN": 64500, "peerASN": 64501, "peerAddress": "10.77.0.254"},
    });
    fixture.apply(&peer)?;
    fixture.shows(
        "-n ferrolb-system get configmap ferrolb-accepted -oyaml",
        "BGPPeer/router",
    )?;
    plan(fixture, "--delete", &[&peer], 0, &["NoChange"])?;
    fixture.kubectl("-n ferrolb-system delete bgppeers router")?;
    let broken = with_pools(|text| text.replace(".250", ".350"));
    plan(
        fixture,
        "",
        &[&broken],
        4,
        &["-:1:", "ConfigInvalid", "10.77.0.350"],
    )?;
    let other_pool = json!({
        "apiVersion": "metallb.io/v1beta1", "kind": "L2Advertisement",
        "metadata": {"name": "wide", "namespace": "ferrolb-system"}, "spec": {"ipAddressPools": ["wide"]},
    });
    plan(
        fixture,
        "-o json",
        &[&other_pool],
        4,
        &[r#""change": "LosesAnnouncement""#],
    )
}
