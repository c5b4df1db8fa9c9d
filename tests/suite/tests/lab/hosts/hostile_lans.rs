//! Networks on which a speaker's precautions must not leave an address silent.

use std::time::{Duration, Instant};

use ferrolb_lab::failed_nodes::marks;
use ferrolb_lab::forwarding::expect_owner;
use ferrolb_lab::lab::{FailureMode, Options, Timing};
use ferrolb_lab::{observe, plan};

use crate::control_plane::servers;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};

/// The client answers for the whole subnet, as a router with local proxy ARP does. In the control, it has only the pool.
pub(crate) fn a_proxy_blocks_no_new_address(fixture: &Fixture) -> Result<(), Failure> {
    let route = |verb: &str, networks: &str| {
        fixture.on(
            "client",
            &format!("for n in {networks}; do ip route {verb} local 10.77.0.$n dev lo; done"),
        )
    };
    let mut service = crate::harness::fixture::service("pinned", "echo", "Cluster");
    service["spec"]["loadBalancerIP"] = "10.77.0.249".into();
    let announced = "get service pinned -ojsonpath={.status.conditions[*].reason}";
    route("add", "249")?;
    fixture.apply(&service)?;
    fixture.shows(announced, "AddressConflict")?;
    route("add", "112/28 176/28")?;
    fixture.kubectl("wait service/pinned --for=condition=ferrolb.io/Announced --timeout=30s")?;
    route("delete", "249 112/28 176/28")?;
    fixture.kubectl("delete service pinned").map(drop)
}

/// The switch drops ARP whose sender is not the frame's source. In the control, the address stays for the restart.
pub(crate) fn an_address_moves_if_its_helper_is_not_heard(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = fixture.expose(1)?[0];
    let owner = expect_owner(lab, ip.into(), |_| true)?;
    let image = |name: &str| {
        let pod = fixture.pods("speaker", Some(owner))?.concat();
        fixture.kubectl(&format!("-n ferrolb-system set image {pod} speaker={name}"))
    };
    let new_client = || {
        let start = Instant::now();
        fixture.on(
            "client",
            &format!("ip neighbour flush all; curl -sfm9 http://{ip}/"),
        )?;
        Ok::<_, Failure>(start.elapsed())
    };
    image("ferrolb.local/missing")?;
    fixture.shows("-n ferrolb-system get pods", "Image")?;
    note(&format!(
        "a new client on a plain switch: {:.1?}",
        new_client()?
    ));
    let answering = observe::wait_for_one_owner(lab, ip, Duration::from_secs(5))?;
    ensure(answering == owner, || format!("{ip} has moved"))?;

    let macs = (1..=3).map(|node| {
        let mac = fixture.on(
            &plan::node_name(node),
            "ip -br link show eth0 | awk '{ print $3 }'",
        )?;
        Ok(format!(
            "ether saddr {0} arp saddr ether != {0} drop;",
            mac.trim()
        ))
    });
    let rules = macs.collect::<Result<String, Failure>>()?;
    fixture.on("lan", &format!("nft 'table bridge guard {{ chain from {{ type filter hook prerouting priority 0; {rules} }}; }}'"))?;
    let wait = new_client();
    fixture.on("lan", "nft delete table bridge guard")?;
    let pod = fixture.pods("speaker", Some(owner))?.concat();
    fixture.kubectl(&format!("-n ferrolb-system delete {pod}"))?;
    let wait = wait?;
    note(&format!("a new client behind the filter: {wait:.1?}"));
    timely(wait < Duration::from_secs(4), || {
        format!("it waited for {wait:?}")
    })?;
    fixture.unexpose()
}

/// Two nodes, of which the first is the control plane.
pub(crate) fn pair() -> Options {
    Options {
        nodes: 2,
        timing: Timing::Default,
        ..servers::one_server()
    }
}

/// In the control, the other node is cut off.
pub(crate) fn the_cut_off_node_of_two_marks_no_pod(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    lab.fail(1, FailureMode::Partition)?;
    std::thread::sleep(Duration::from_secs(15));
    let reports = fixture.on("node-1", "curl -s 127.0.0.1:9617/state")?;
    lab.heal(1)?;
    fixture.settle()?;
    ensure(marks(lab)?.is_empty(), || reports)?;
    crate::harness::speakers::wait_for_full_membership(fixture)?;
    lab.fail(2, FailureMode::Partition)?;
    fixture.wait("the marks", || {
        ensure(!marks(lab)?.is_empty(), || "no pod is marked".to_owned())
    })?;
    lab.heal(2)?;
    fixture.settle()
}

/// Both links go, and only one returns. No client sends anything meanwhile.
pub(crate) fn a_link_that_returns_to_a_quiet_lan_is_used_within_seconds(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = observe::wait_for_ip(lab, "demo", "echo")?;
    (1..=2).try_for_each(|node| lab.fail(node, FailureMode::Link))?;
    // A speaker sits out a shorter loss of carrier.
    std::thread::sleep(Duration::from_secs(8));
    fixture.on(
        "node-1",
        "curl -s 127.0.0.1:9617/metrics | grep -x 'ferrolb_speaker_owned_ips 0'",
    )?;
    // Otherwise the router's replies to the kernel would end the delay.
    fixture.on(
        "node-1",
        "nft 'table arp quiet { chain out { type filter hook output priority 0; drop; }; }'",
    )?;
    lab.heal(1)?;
    let start = Instant::now();
    let used = fixture.wait("the link", || {
        fixture.on(
            "node-1",
            "curl -s 127.0.0.1:9617/metrics | grep '^ferrolb_speaker_owned_ips [1-9]'",
        )
    });
    let wait = start.elapsed();
    fixture.on("node-1", "nft delete table arp quiet")?;
    used?;
    note(&format!("the link was used after {wait:.1?}"));
    observe::wait_for_answer(lab, ip)?;
    lab.heal(2)?;
    timely(wait < Duration::from_secs(6), || {
        format!("it took {wait:?}")
    })
}
