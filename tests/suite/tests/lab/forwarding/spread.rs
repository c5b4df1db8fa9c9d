//! All nodes serve one address.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use ferrolb_lab::forwarding::{self, exclude, expect_serving};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::netns;

use super::{ALL, breaks_nothing, expose_both_policies, open, ping, restart_everything};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

pub(crate) fn works(fixture: &Fixture) -> Result<(), Failure> {
    forwarding::expect_active(&fixture.lab)?;
    let ips = expose_both_policies(fixture)?;
    turn_on_drain_and_join(fixture, &ips)?;
    breaks_nothing(fixture, "restarts", &ips, || restart_everything(fixture))?;
    let local = &ips[..2];
    for offset in [1, 0] {
        let owner = expect_serving(&fixture.lab, ips[0], &ALL)?;
        failure(fixture, local, (owner + offset - 1) % 3 + 1)?;
    }
    path_mtu(fixture, local)?;
    affinity(fixture, local)?;
    source_ranges(fixture, ips[0])?;
    fixture.unexpose()
}

pub(super) fn turn_on_drain_and_join(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    let lab = &fixture.lab;
    breaks_nothing(fixture, "spread turned on", ips, || {
        fixture.kubectl("annotate services -l exposed ferrolb.io/spread=true")?;
        are_served_by(fixture, ips, &ALL)
    })?;
    for (ip, client) in ips.iter().zip(["10.77.0.200", "fd77::200"]) {
        let seen = answers(fixture, "client", *ip, "client")?;
        ensure(seen.iter().eq([client]), || format!("{seen:?}"))?;
        let pods = netns::enter(&lab.client_namespace(), || fragmented_datagrams(*ip))??;
        ensure(pods.len() == 3, || format!("UDP reached {pods:?}"))?;
        ping(fixture, *ip)?;
    }
    let owner = expect_serving(lab, ips[0], &ALL)?;
    shell::answers(
        fixture,
        "kubectl ferrolb explain demo/local",
        0,
        &["Spread over: node-1,node-2,node-3"],
    )?;
    let series = format!(r#"serving{{ip="{}",serving_node="node-2"}} 1"#, ips[0]);
    fixture.wait("the metric", || {
        fixture.on(
            &format!("node-{owner}"),
            &format!("curl -s 127.0.0.1:9617/metrics | grep -F '{series}'"),
        )
    })?;
    breaks_nothing(fixture, "the owner drains and joins", ips, || {
        exclude(lab, owner, true)?;
        are_served_by(fixture, ips, &without(owner))?;
        breaks_nothing(fixture, "a node joins", ips, || {
            exclude(lab, owner, false)?;
            are_served_by(fixture, ips, &ALL)
        })
    })
}

fn without(node: u8) -> Vec<u8> {
    ALL.into_iter().filter(|other| *other != node).collect()
}

/// Checks `/state` for each address. The first two have the policy `Local`, so their pods must agree.
pub(super) fn are_served_by(
    fixture: &Fixture,
    ips: &[IpAddr],
    nodes: &[u8],
) -> Result<(), Failure> {
    for ip in ips {
        expect_serving(&fixture.lab, *ip, nodes)?;
    }
    ips.iter().take(2).try_for_each(|ip| {
        let pods = answers(fixture, "client", *ip, "")?;
        let answered = |node| {
            pods.iter()
                .any(|pod| pod.ends_with(&format!("node-{node}")))
        };
        ensure(
            pods.len() == nodes.len() && nodes.iter().all(answered),
            || format!("{ip} on {nodes:?}: {pods:?}"),
        )
    })
}

/// The different answers on 60 new connections, all of which must succeed.
pub(super) fn answers(
    fixture: &Fixture,
    from: &str,
    ip: IpAddr,
    path: &str,
) -> Result<BTreeSet<String>, Failure> {
    let url = format!("http://{}/{path}?[1-60]", SocketAddr::new(ip, 80));
    let lines = fixture.on(
        from,
        &format!("curl -sSm5 --noproxy '*' --fail-early -H 'Connection: close' '{url}'"),
    )?;
    Ok(lines.lines().map(str::to_owned).collect())
}

fn fragmented_datagrams(ip: IpAddr) -> io::Result<BTreeSet<String>> {
    let ask = |_| {
        let socket = UdpSocket::bind(if ip.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
        socket.set_read_timeout(Some(Duration::from_secs(5)))?;
        socket.connect((ip, 80))?;
        socket.send(&[b'x'; 4_000])?;
        let mut answer = [0; 64];
        let length = socket.recv(&mut answer)?;
        Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
    };
    (0..60).map(ask).collect()
}

fn failure(fixture: &Fixture, ips: &[IpAddr], node: u8) -> Result<(), Failure> {
    let all = [open(fixture, ips[0], 30)?, open(fixture, ips[1], 30)?];
    let own = all.each_ref().map(|connections| connections.on(node));
    fixture.lab.fail(node, FailureMode::Link)?;
    are_served_by(fixture, ips, &without(node))?;
    let broken = all.map(|connections| connections.finish().broken);
    let line = format!("node {node} fails: it had {own:?}, and {broken:?} broke");
    note(&line);
    ensure(broken == own && !own.contains(&0), || line)?;
    // An old entry would catch a connection that reuses its port, which is a documented limit.
    fixture.on(&format!("node-{node}"), "conntrack -F")?;
    breaks_nothing(fixture, "the node returns", ips, || {
        fixture.lab.heal(node)?;
        fixture.settle()?;
        are_served_by(fixture, ips, &ALL)
    })
}

/// The client becomes a router whose route to the host `far` has a small MTU.
fn path_mtu(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    let far = fixture.lab.dirs().name("far");
    netns::create(&far)?;
    fixture.on(
        "client",
        &format!(
            "ip link add far up type veth peer name eth0 netns {far}
        sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
        ip addr add 10.81.0.1/24 dev far; ip addr add fd81::1/64 dev far nodad
        ip route add 10.81.0.2 dev far mtu lock 1280; ip route add fd81::2 dev far mtu lock 1280"
        ),
    )?;
    fixture.on(
        "far",
        "ip link set eth0 up
        ip addr add 10.81.0.2/24 dev eth0; ip addr add fd81::2/64 dev eth0 nodad
        ip route add default via 10.81.0.1; ip route add default via fd81::1",
    )?;
    fixture.on_nodes(
        "ip route add 10.81.0.0/24 via 10.77.0.200; ip route add fd81::/64 via fd77::200",
    )?;
    for ip in ips {
        let bodies = answers(fixture, "far", *ip, "large")?;
        let bytes: usize = bodies.iter().map(String::len).sum();
        ensure(bytes == 60 << 20, || format!("{bytes} bytes from {ip}"))?;
    }
    let errors = fixture.on("client", "nstat -as IcmpOutDestUnreachs Icmp6OutPktTooBigs")?;
    ensure(errors.matches("Icmp").count() == 2, || errors)
}

/// Each client stays on one pod, and different clients reach all pods.
fn affinity(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    breaks_nothing(fixture, "affinity turned on", ips, || {
        fixture.kubectl(r#"patch service local -p {"spec":{"sessionAffinity":"ClientIP"}}"#)?;
        fixture.wait("the tables", || {
            fixture.on_nodes("nft list table ip6 ferrolb | grep 'jhash ip6 saddr mod'")
        })
    })?;
    for ip in ips {
        let pods = answers(fixture, "client", *ip, "")?;
        ensure(pods.len() == 1, || format!("{pods:?}"))?;
    }
    let pods = fixture.on(
        "far",
        &format!(
            "for host in $(seq 10 39); do
            ip addr add 10.81.0.$host/24 dev eth0
            curl -sSm5 --noproxy '*' --interface 10.81.0.$host {}
        done | sort -u",
            ips[0]
        ),
    )?;
    ensure(pods.lines().count() == 3, || pods)
}

fn source_ranges(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let spec = r#"{"sessionAffinity":"None","loadBalancerSourceRanges":["10.77.0.0/24"]}"#;
    fixture.kubectl(&format!(r#"patch service local -p {{"spec":{spec}}}"#))?;
    fixture.wait("kube-proxy", || {
        fixture.on_nodes(&format!(
            "nft list map ip kube-proxy firewall-ips | grep {ip}"
        ))
    })?;
    are_served_by(fixture, &[ip], &ALL)?;
    let codes = fixture.on(
        "far",
        &format!(
            "curl -sZm1 --parallel-immediate -w '%{{exitcode}} ' 'http://{ip}/?[1-40]' || true"
        ),
    )?;
    ensure(codes == "28 ".repeat(40), || {
        format!("not all requests timed out: {codes}")
    })
}
