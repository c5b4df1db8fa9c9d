//! A pool on the spare network, behind a stateful router.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ferrolb_lab::connections::Connections;
use ferrolb_lab::firewall::{self, FIREWALL, INSIDE, OUTSIDE};
use ferrolb_lab::forwarding::{self, exclude, expect_owner, expect_serving};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{plan, tools};
use serde_json::json;

use super::ALL;
use crate::cli::shell::answers;
use crate::harness::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, SYSTEM, configuration, service};

const PAGE: &str = "docs/networks.md";
pub(super) const GATEWAYS: &str = "10.79.0.254, 'fd79::254'";
const TIMEOUT: Duration = Duration::from_secs(10);

/// The page's commands, and as a control the same pool without its annotation.
pub(crate) fn works_as_documented(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    one_pod::roll_out(lab, 2, Strategy::Recreate)?;
    one_pod::expose(lab, "web", &[])?;
    commands::run_all(lab, commands::folder()?.path(), PAGE, "Add the pool")?;
    let curl = commands::commands(PAGE, "Test the VLAN")?.concat();
    fixture.wait("an answer", || fixture.on(OUTSIDE, &curl))?;

    let pool = ["-n", SYSTEM, "ipaddresspool/vlan20"];
    lab.kubectl([&["annotate"], &pool[..], &["ferrolb.io/gateways-"]].concat())?;
    for command in ["kubectl ferrolb explain web", "kubectl ferrolb check"] {
        let parts = [
            "note: AsymmetricPath",
            "arrive on eth1",
            "router's address on eth1",
        ];
        answers(fixture, &format!("{command} || true"), 0, &parts)?;
    }
    fixture.wait("the table to go", || {
        let tables = fixture.on("node-2", "nft list tables")?;
        ensure(!tables.contains("ferrolb-replies"), || tables)
    })?;
    fixture.on(INSIDE, &curl)?;
    ensure(fixture.on(OUTSIDE, &curl).is_err(), || {
        "the router allows the asymmetric path".to_owned()
    })?;
    one_pod::delete(lab)?;
    lab.kubectl([&["delete"], &pool[..]].concat())?;
    Ok(firewall::remove(lab)?)
}

pub(super) fn configure(fixture: &Fixture, gateways: &str) -> Result<(), Failure> {
    fixture.apply(&configuration(&format!(
        "- {{name: vlan, addresses: [10.79.0.240-10.79.0.250, 'fd79::240-fd79::250'], autoAssign: false, gateways: [{gateways}]}}\n"
    )))
}

/// Creates a dual-stack Service for TCP and UDP with the last part `host`, and waits until its addresses answer.
pub(super) fn expose(
    fixture: &Fixture,
    host: u8,
    pods: &str,
    policy: &str,
) -> Result<[IpAddr; 2], Failure> {
    let ips = [plan::Network::Spare.v4(host), plan::Network::Spare.v6(host)];
    let mut object = service(&format!("vlan-{host}"), pods, policy);
    object["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIPs": ips.join(",")});
    object["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    object["spec"]["ports"] = json!([
        {"name": "http", "port": 80, "targetPort": 8080},
        {"name": "udp", "port": 82, "targetPort": 8082, "protocol": "UDP"},
    ]);
    fixture.apply(&object)?;
    let ips = [ips[0].parse()?, ips[1].parse()?];
    for ip in ips {
        fixture.wait("an answer", || download(fixture, OUTSIDE, ip))?;
    }
    Ok(ips)
}

/// Ten connections, each of which carries a megabyte.
pub(super) fn download(fixture: &Fixture, client: &str, ip: IpAddr) -> Result<String, Failure> {
    let server = SocketAddr::new(ip, 80);
    let curl = format!("curl -fgsSm3 http://{server}/large >/dev/null");
    fixture.on(client, &format!("for _ in $(seq 10); do {curl}; done"))
}

fn serves_all_clients(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    for client in [OUTSIDE, INSIDE, "client"] {
        for &ip in ips {
            download(fixture, client, ip)?;
            fixture.on(client, &format!("ping -c1 -W2 {ip}"))?;
            let probe = Probe::start(&fixture.lab.namespace_of(client)?, Target::udp((ip, 82)))?;
            probe.expect(
                &format!("a datagram from {ip} to {client}"),
                TIMEOUT,
                |_| true,
            )?;
        }
    }
    Ok(())
}

pub(crate) fn serves_all_traffic(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    configure(fixture, GATEWAYS)?;
    let cluster = expose(fixture, 240, "echo", "Cluster")?;
    let local = expose(fixture, 241, "echo", "Local")?;
    let spread = expose(fixture, 242, "echo", "Local")?;
    fixture.kubectl("annotate service vlan-242 ferrolb.io/spread=true")?;
    for ip in spread {
        expect_serving(lab, ip, &ALL)?;
    }
    let image = fixture.kubectl("get daemonset/echo -ojsonpath={..image}")?;
    let pod = json!({"spec": {"hostNetwork": true, "nodeName": "node-2"}});
    fixture.kubectl(&format!("run host --image={image} --labels=app.kubernetes.io/name=host --env=POD_NAME=host --env=NODE_NAME=node-2 --overrides={pod}"))?;
    let host = expose(fixture, 243, "host", "Local")?;
    let all = [cluster, local, spread].concat();
    serves_all_clients(fixture, &all)?;
    for (client, ip) in [OUTSIDE, INSIDE, "client"]
        .into_iter()
        .flat_map(|client| host.map(|ip| (client, ip)))
    {
        download(fixture, client, ip)?;
    }
    super::documented::rules_of_pools_are_documented(fixture, "netdev ferrolb-replies")?;

    keeps_connections(fixture, local[0])?;
    for node in ALL {
        lab.unplug(node, "eth1")?;
        expect_owner(lab, local[0], |owner| owner != node)?;
        lab.plug(node, "eth1")?;
        for ip in spread {
            expect_serving(lab, ip, &ALL)?;
        }
    }
    serves_all_clients(fixture, &all)?;
    downloads_over_smaller_mtus(fixture, &[&all[..], &host].concat())
}

/// Through a restart of the owner's pod, and a move after which the new owner passes the connections back.
fn keeps_connections(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let owner = expect_owner(lab, ip, |_| true)?;
    let kept = Connections::open(&lab.namespace_of(OUTSIDE)?, (ip, 80).into(), 10)?;
    lab.restart(&format!("speaker-{owner}"))?;
    forwarding::expect_active(lab)?;
    exclude(lab, owner, true)?;
    expect_owner(lab, ip, |node| node != owner)?;
    download(fixture, OUTSIDE, ip)?;
    let kept = kept.finish();
    ensure(
        kept.broken == 0 && kept.longest < Duration::from_secs(2),
        || format!("{kept:?}"),
    )?;
    Ok(exclude(lab, owner, false)?)
}

/// First the pool's network is narrower than the nodes' network, and then the router's far side is narrower still. A
/// veth would pass an unsegmented packet of any size.
fn downloads_over_smaller_mtus(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    fixture.on_nodes("ip link set eth1 mtu 1400 gso_max_segs 1")?;
    for node in ALL.map(plan::node_name) {
        fixture.on("lan", &format!("ip link set {node}.eth1 mtu 1400"))?;
        fixture.wait("the lower MSS", || {
            fixture.on(
                &node,
                "nft list table netdev ferrolb-replies | grep 'size set 1360'",
            )
        })?;
    }
    for mtu in [1500, 1300] {
        fixture.on(FIREWALL, &format!("ip link set eth2 mtu {mtu}"))?;
        for ip in ips {
            download(fixture, OUTSIDE, *ip)?;
        }
    }
    Ok(())
}

pub(crate) fn names_mistakes(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    configure(fixture, "10.79.0.254, 'fe80::fe:ff:fe79:fe'")?;
    let [ip, _] = expose(fixture, 240, "echo", "Cluster")?;

    // The kernel lets no other process change a table that has an owner.
    let owner = expect_owner(lab, ip, |_| true)?;
    let node = plan::node_name(owner);
    let take =
        "delete table netdev ferrolb-replies; add table netdev ferrolb-replies { flags owner; }";
    fixture.on(&node, &format!("(echo '{take}'; while [ ! -e /run/release ]; do sleep 0.2; done) 2>&- | nft -i >/dev/null 2>&1 &"))?;
    expect_owner(lab, ip, |other| other != owner)?;
    download(fixture, OUTSIDE, ip)?;
    let refused = "the kernel refused the rules for gateways";
    answers(
        fixture,
        "kubectl ferrolb -n demo explain vlan-240",
        0,
        &["GatewayUnusable", &node, refused],
    )?;
    fixture.shows(
        "get events -A --field-selector=reason=GatewayUnusable",
        refused,
    )?;
    fixture.on(&node, "touch /run/release")?;
    fixture.wait("the rule", || {
        fixture.on(&node, "nft list table netdev ferrolb-replies | grep fwd")
    })?;

    configure(fixture, "10.79.1.254")?;
    answers(
        fixture,
        "kubectl ferrolb status",
        4,
        &[
            "GatewayUnusable",
            "node-1, node-2, node-3",
            "on no working interface",
        ],
    )?;
    download(fixture, INSIDE, ip).map(drop)
}

pub(crate) fn keeps_addresses_on_the_way_back(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    configure(fixture, GATEWAYS)?;
    let ips = expose(fixture, 240, "echo", "Cluster")?;
    let release = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?;
    lab.add_release(&release)?;
    lab.kubectl(["apply", "-k", &release.manifests.to_string_lossy()])?;
    fixture.settle()?;
    serves_all_clients(fixture, &ips)?;
    forwarding::turn_on(lab)?;
    serves_all_clients(fixture, &ips)
}

/// The router has a static route to node-1, and no filter. The control is a stopped forwarder without the table.
pub(crate) fn a_closed_port_causes_no_loop(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    fixture.apply(&configuration(
        "- {name: routed, addresses: [10.91.0.0/28, 'fd91::/124'], autoAssign: false}\n",
    ))?;
    fixture.on(FIREWALL, "nft flush ruleset; ip route add 10.91.0.0/28 via 10.77.0.11; ip route add fd91::/124 via fd77::11")?;
    fixture.wait("the table", || {
        fixture.on("node-1", "nft list table ip6 ferrolb-loops")
    })?;
    super::documented::rules_of_pools_are_documented(fixture, "ip ferrolb-loops")?;

    fixture.on("node-1", "kill -STOP $(pidof kube-proxy)")?;
    let mut object = service("routed", "echo", "Cluster");
    object["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIPs": "10.91.0.1,fd91::1"});
    object["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    fixture.apply(&object)?;
    expect_owner(lab, [10, 91, 0, 1].into(), |_| true)?;
    fixture.on(
        "node-1",
        "(sleep 1.5; kill -CONT $(pidof kube-proxy)) >/dev/null 2>&1 &",
    )?;
    let seconds = fixture.on(
        OUTSIDE,
        "curl -fsSm10 -o/dev/null -w '%{time_connect}' http://10.91.0.1/",
    )?;
    ensure(seconds.as_str() >= "1", || {
        format!("the first SYN was answered, after {seconds} s")
    })?;

    let arrivals = |ip: &str| -> Result<u32, Failure> {
        fixture.on("node-1", "nft 'table inet count { chain in { type filter hook prerouting priority -500; udp dport 9999 counter; }; }'")?;
        fixture.on(
            OUTSIDE,
            &format!("bash -c 'echo >/dev/udp/{ip}/9999'; sleep 1"),
        )?;
        let count =
            r"nft list table inet count | grep -oP 'packets \K\d+'; nft delete table inet count";
        Ok(fixture.on("node-1", count)?.trim().parse()?)
    };
    let counts = [arrivals("10.91.0.1")?, arrivals("fd91::1")?];
    fixture.on(
        "node-1",
        "kill -STOP $(pidof ferrolb-forwarder); nft delete table ip ferrolb-loops",
    )?;
    let control = arrivals("10.91.0.1")?;
    ensure(counts == [1, 1] && control > 1, || {
        format!("{counts:?} arrivals, and {control} in the control")
    })
}
