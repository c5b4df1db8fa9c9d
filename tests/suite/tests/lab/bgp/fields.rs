//! The fields of peers and advertisements, against FRR.

use ferrolb_lab::bgp::{self, IP, kubectl};
use ferrolb_lab::router::Router;

use super::{ALL, CONDITION, PEER, configure, received, with_bgp};
use crate::failure::{Failure, ensure};
use crate::fixture::Fixture;

const PASSWORD: &str = "open-sesame";

pub(crate) fn reach_the_router(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        attributes_reset_no_session(fixture, router)?;
        a_refused_file_changes_nothing(fixture, router)?;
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
    let advertisement = "communities: ['1:2', 'large:1:2:3']}, {name: wide, ipAddressPools: [routed], aggregationLength: 24";
    configure(
        fixture,
        &format!("{PEER}, bfdProfile: default"),
        advertisement,
    )?;
    received(router, IP, &["Community: 1:2\n", "Large Community: 1:2:3"])?;
    router.expect("10.90.0.0/24", &ALL)?;
    let exclude = "label node node-3 node.kubernetes.io/exclude-from-external-load-balancers";
    fixture.kubectl(&format!("{exclude}="))?;
    received(router, IP, &["graceful-shutdown"])?;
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
