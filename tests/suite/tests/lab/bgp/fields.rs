//! The fields of peers and advertisements, against FRR.

use ferrolb_lab::bgp::{self, IP, kubectl};
use ferrolb_lab::router::{Router, gobgp_table};

use super::{ALL, CONDITION, PEER, configure, received, smallest_setup, with_bgp};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration};

const PASSWORD: &str = "open-sesame";

pub(crate) fn reach_the_router(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        attributes_reset_no_session(fixture, router)?;
        a_refused_file_changes_nothing(fixture, router)?;
        another_port_and_source_with_passive_bfd(fixture, router)?;
        ipv4_routes_over_ipv6(fixture, router)?;
        peers_outside_of_the_subnet(fixture, router)?;
        a_session_with_options(fixture, router)?;
        a_pod_writes_only_its_own_report(fixture)?;
        an_unnumbered_session(fixture, router)
    })
}

fn on_router(router: Router<'_>, lines: &str) -> Result<(), Failure> {
    router.vty(
        "bgpd",
        &format!("configure\nrouter bgp 64513\n{lines}\nend"),
    )?;
    Ok(())
}

fn attributes_reset_no_session(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    let before = router.connections()?;
    let advertisement = "asPathPrepend: 2, communities: ['1:2', 'large:1:2:3']}, {name: wide, ipAddressPools: [routed], aggregationLength: 24";
    configure(
        fixture,
        &format!("{PEER}, bfdProfile: default"),
        advertisement,
    )?;
    received(router, IP, &["Community: 1:2\n", "Large Community: 1:2:3"])?;
    let path = |length| format!("  {}\n", vec!["64512"; length].join(" "));
    received(router, IP, &[&path(3)])?;
    router.expect("10.90.0.0/24", &ALL)?;
    let exclude = "label node node-3 node.kubernetes.io/exclude-from-external-load-balancers";
    fixture.kubectl(&format!("{exclude}="))?;
    received(router, IP, &["graceful-shutdown", &path(6)])?;
    received(router, IP, &["2 available"])?;
    fixture.kubectl(&format!("{exclude}-"))?;
    let after = router.connections()?;
    ensure(before == after, || format!("{before:?} became {after:?}"))
}

/// BIRD refuses the unspecified address as a neighbour.
fn a_refused_file_changes_nothing(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    let before = router.connections()?;
    configure(
        fixture,
        "peerASN: 64513, peerAddress: '::', ebgpMultiHop: true",
        "",
    )?;
    bgp::expect_state(&fixture.lab, "BIRD refused")?;
    router.expect("10.90.0.0/24", &ALL)?;
    ensure(router.connections()? == before, || {
        "a session was reset".to_owned()
    })
}

fn another_port_and_source_with_passive_bfd(
    fixture: &Fixture,
    router: Router<'_>,
) -> Result<(), Failure> {
    fixture.on("node-1", "ip address add 10.77.0.21/24 dev eth0")?;
    let redirect = "nft add table ip port
        nft add chain ip port in '{ type nat hook prerouting priority 0; }'
        nft add rule ip port in tcp dport 1179 redirect to :179";
    fixture.on("router", redirect)?;
    on_router(router, "neighbor 10.77.0.21 peer-group nodes")?;
    let peer = "name: router, sourceAddress: 10.77.0.21, peerPort: 1179, bfdProfile: passive,";
    let setup = smallest_setup(&[router])?.replace("name: router,", peer);
    fixture.apply(&configuration(
        &(setup + "bfdProfiles: [{name: passive, passiveMode: true}]"),
    ))?;
    received(router, IP, &["10.77.0.21 from 10.77.0.21"])?;
    bgp::expect_state(&fixture.lab, r#""bfd": "Up""#)?;
    let sockets = fixture.on("node-1", "ss -tnH state established dport = :1179")?;
    ensure(sockets.contains("10.77.0.21"), || sockets)?;
    on_router(router, "no neighbor 10.77.0.21")?;
    fixture
        .on("node-1", "ip address delete 10.77.0.21/24 dev eth0")
        .map(drop)
}

fn ipv4_routes_over_ipv6(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    on_router(
        router,
        "neighbor fd77::11 remote-as 64512\nneighbor fd77::11 passive",
    )?;
    configure(
        fixture,
        "peerASN: 64513, peerAddress: 'fd77::2', dualStackAddressFamily: true",
        "",
    )?;
    received(router, IP, &["10.77.0.11 from fd77::11"])?;
    router.expect(IP, &[1])?;
    on_router(router, "no neighbor fd77::11")
}

/// MetalLB's native mode connects to both peers without `ebgpMultiHop`.
fn peers_outside_of_the_subnet(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    router.start_gobgp_on(1)?;
    let local = "{name: local, myASN: 64512, peerASN: 64513, peerAddress: 127.0.0.1";
    configure(
        fixture,
        &format!("peerASN: 64513, peerAddress: 10.80.0.1}}, {local}"),
        "",
    )?;
    fixture.shows(
        CONDITION,
        "from node-1 to local and router, from node-2, node-3 to router",
    )?;
    router.expect(IP, &ALL)?;
    let table = gobgp_table(&fixture.lab.node_namespace(1))?;
    let has_route = |row: &str| row.contains(IP) && row.contains("10.77.0.11");
    ensure(table.lines().any(has_route), || table.clone())
}

fn a_session_with_options(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    on_router(
        router,
        &format!(
            "neighbor nodes password {PASSWORD}\nneighbor nodes ebgp-multihop\n\
             neighbor nodes update-source 10.77.0.2\naddress-family ipv6 unicast\nneighbor nodes activate"
        ),
    )?;
    let peer = format!(
        "dynamicASN: external, peerAddress: 10.77.0.2, password: {PASSWORD}, \
         ebgpMultiHop: true, dualStackAddressFamily: true, holdTime: 9s, \
         bfdProfile: default, routerID: 10.0.0.9"
    );
    configure(fixture, &format!("{peer}, localASN: 7"), "")?;
    fixture.shows(
        CONDITION,
        "session with router down (Received: Bad peer AS)",
    )?;
    configure(fixture, &peer, "")?;
    received(
        router,
        "fd90::2",
        &["3 available", "fd77::11", "(10.0.0.9)"],
    )?;
    bgp::expect_state(&fixture.lab, r#""bfd": "Up""#)?;
    fixture.wait("an answer over IPv6", || {
        fixture.on("remote", "curl -sSf -m 2 'http://[fd90::2]/'")
    })?;
    let lab = &fixture.lab;
    let file = kubectl(
        lab,
        "-n ferrolb-system exec daemonset/ferrolb-bgp -- /ferrolb-bgp --node-name=node-2 print",
    )?;
    ensure(
        file.contains("router id 10.77.0.12") && file.contains("route fd90::2/128"),
        || file.clone(),
    )?;
    let texts = [
        file,
        lab.logs("bgp-1")?,
        lab.logs("controller")?,
        kubectl(lab, "get events,services,bgpreports -A -ojson")?,
        kubectl(
            lab,
            "-n ferrolb-system get configmap ferrolb-accepted -ojson",
        )?,
    ];
    ensure(!texts.concat().contains(PASSWORD), || {
        "the password is shown".to_owned()
    })
}

fn an_unnumbered_session(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    router.run(&format!(
        "ip link add leaf up type veth peer name veth-leaf netns {}",
        fixture.lab.node_namespace(1)
    ))?;
    fixture.on("node-1", "ip link set veth-leaf up")?;
    on_router(router, "neighbor leaf interface remote-as external")?;
    configure(fixture, "peerASN: 64513, interface: veth-leaf", "")?;
    fixture.shows(
        CONDITION,
        "from node-1 to router; session with router down (interface: the node has no",
    )?;
    received(router, IP, &["from leaf"])?;
    router.run("ip link delete leaf")?;
    Ok(())
}

fn a_pod_writes_only_its_own_report(fixture: &Fixture) -> Result<(), Failure> {
    let pod = fixture.pods("bgp", Some(1))?.concat().replace("pod/", "");
    let token = fixture.kubectl(&format!("-n ferrolb-system create token ferrolb-bgp --bound-object-kind=Pod --bound-object-name={pod}"))?;
    let patch = format!(
        "curl -sSk -X PATCH -d '{{}}' -H 'Content-Type: application/merge-patch+json' \
         -H 'Authorization: Bearer {}' \
         https://10.77.0.10:6443/apis/ferrolb.io/v1/namespaces/ferrolb-system/bgpreports/node-2",
        token.trim()
    );
    let reply = fixture.on("client", &patch)?;
    ensure(reply.contains("belongs to another node"), || reply)
}
