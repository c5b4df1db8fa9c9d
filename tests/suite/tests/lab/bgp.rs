//! Tests of BGP, observed on a real router and on a client behind it.

pub(crate) mod fields;
pub(crate) mod gateway;
pub(crate) mod maintenance;
pub(crate) mod metallb;
pub(crate) mod mistakes;
pub(crate) mod neighbours;

use std::time::{Duration, Instant};

use ferrolb_lab::bgp::{self, Disruption, HTTP, IP, kubectl};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::router::{Router, Software};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::cli::shell::answers;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration, note, service};

const ALL: [u8; 3] = [1, 2, 3];
const SOON: Duration = Duration::from_secs(10);
const PEER: &str = "peerASN: 64513, peerAddress: 10.77.0.2, enableGracefulRestart: true";
const CONDITION: &str = "get service routed -ojsonpath={.status.conditions}";
/// The address of a dual-stack Service with policy `Cluster`.
const CLUSTER_IP: &str = "10.90.0.2";

/// `{}` in base64.
const NO_PASSWORDS: &str = "e30=";

/// Configures one peer and one advertisement of all pools. The fixture's pools are on layer 2 as well.
fn configure(fixture: &Fixture, peer: &str, advertisement: &str) -> Result<(), Failure> {
    fixture.apply(&configuration(&format!(
        "- {{name: routed, addresses: [10.90.0.0/24, 'fd90::/64']}}\n\
         l2Advertisements: [{{name: lan, ipAddressPools: [lan, wide]}}]\n\
         bfdProfiles: [{{name: default}}]\n\
         bgpPeers: [{{name: router, myASN: 64512, {peer}}}]\n\
         bgpAdvertisements: [{{name: all, {advertisement}}}]\n"
    )))
}

/// The book's smallest setup for these routers, beside the fixture's pools. As the book recommends, FRR and BIRD get
/// graceful restart.
fn smallest_setup(routers: &[Router<'_>]) -> Result<String, Failure> {
    let mut text = bgp::smallest_setup(routers)?;
    for router in routers.iter().filter(|it| it.software != Software::Gobgp) {
        let peer = format!("name: {},", router.name());
        text = text.replace(&peer, &format!("{peer} enableGracefulRestart: true,"));
    }
    let (_, rest) = text.split_once('\n').unwrap_or_default();
    Ok(format!(
        "- {{name: routed, addresses: [10.90.0.0/24, 'fd90::/64']}}\n\
         l2Advertisements: [{{name: lan, ipAddressPools: [lan, wide]}}]\n{rest}"
    ))
}

/// Runs a check with `ferrolb-bgp`, an FRR router with BFD, and a Service of each policy.
fn with_bgp(
    fixture: &Fixture,
    check: impl FnOnce(Router<'_>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    configure(fixture, &format!("{PEER}, bfdProfile: default"), "")?;
    let routers = [Router::start(&fixture.lab, Software::Frr)?];
    installed(fixture, &routers, || check(routers[0]))
}

/// Sets BGP up with the book's smallest setup and all three routers, which have no BFD.
fn with_plain_routers(
    fixture: &Fixture,
    check: impl FnOnce(&[Router<'_>]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let routers = Router::start_all(&fixture.lab)?;
    fixture.apply(&configuration(&smallest_setup(&routers)?))?;
    installed(fixture, &routers, || check(&routers))
}

/// The manifest has the CRDs before the roles, so a controller that finds the CRDs at once is denied for a moment.
fn install(fixture: &Fixture) -> Result<(), Failure> {
    bgp::install(&fixture.lab)?;
    Ok(fixture.logs().excuse_denials()?)
}

/// Removes BGP as the book says. The runner fails a test without a fault if the controller then misses a right.
fn installed(
    fixture: &Fixture,
    routers: &[Router<'_>],
    check: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    kubectl(lab, "apply -f config/samples/service-routed.yaml")?;
    let mut dual = service("dual", "echo", "Cluster");
    dual["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    dual["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIPs": "10.90.0.2,fd90::2"});
    fixture.apply(&dual)?;
    install(fixture)?;
    bgp::expect(routers, IP, &ALL)?;
    check()?;
    let log = lab.logs("bgp-2")?;
    ensure(log.contains("session changed"), || log)?;
    fixture.kubectl("delete service routed dual")?;
    fixture.apply(&configuration(""))?;
    let passwords = "-n ferrolb-system get secret ferrolb-bgp -ojsonpath={.data}";
    fixture.shows(passwords, NO_PASSWORDS)?;
    fixture.logs().expect_removal("ferrolb-bgp")?;
    kubectl(lab, "delete -f deploy/ferrolb-bgp.yaml")?;
    Ok(routers.iter().try_for_each(|router| router.remove())?)
}

/// Creates a default Service with one annotation.
fn expose(fixture: &Fixture, name: &str, annotation: &str, value: &str) -> Result<(), Failure> {
    let mut object = service(name, "echo", "Cluster");
    object["metadata"]["annotations"] = json!({annotation: value});
    if value.contains(',') {
        object["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    }
    fixture.apply(&object)
}

/// Starts requests from behind the router, and waits until every node has answered.
fn requests(router: Router<'_>) -> Result<Probe, Failure> {
    let probe = Probe::start(&router.client(), Target::http(HTTP))?;
    for node in ALL.map(ferrolb_lab::plan::node_name) {
        probe.expect(&node, SOON, |by| by.node == node)?;
    }
    Ok(probe)
}

/// Waits until FRR's table shows all these texts for a prefix, and returns what it shows.
fn received(router: Router<'_>, prefix: &str, parts: &[&str]) -> Result<String, Failure> {
    let family = if prefix.contains(':') { "ipv6" } else { "ipv4" };
    Ok(ferrolb_lab::wait::until(
        &format!("{prefix} with {parts:?}"),
        4 * SOON,
        || {
            let shown = router
                .vty("bgpd", &format!("show bgp {family} {prefix}"))
                .map_err(|error| error.sentence())?;
            if parts.iter().all(|part| shown.contains(part)) {
                Ok(shown)
            } else {
                Err(shown)
            }
        },
    )?)
}

/// Fails if a wait succeeds only after this time, as it would by a timer of the router.
fn within<T, E: Into<Failure>>(
    limit: Duration,
    wait: impl FnOnce() -> Result<T, E>,
) -> Result<(), Failure> {
    let start = Instant::now();
    wait().map_err(Into::into)?;
    ensure(start.elapsed() < limit, || {
        format!("it took {:?}, not under {limit:?}", start.elapsed())
    })
}

pub(crate) fn spreads_and_fails_over(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        let text = "by BGP from node-1, node-2, node-3 to router";
        fixture.shows(CONDITION, text)?;
        fixture.shows(
            "get events --field-selector=involvedObject.name=routed",
            text,
        )?;
        fixture.shows("get service echo -ojson", &format!("(eth0) and {text}"))?;
        fixture.shows("-n ferrolb-system get servicebgpstatuses -l metallb.io/node=node-2,metallb.io/service-name=routed", "router")?;
        let traces = fixture.on(
            "node-1",
            "ss -tlnH sport = :179; ip route show table all root 10.90.0.0/24",
        )?;
        ensure(traces.is_empty(), || traces)?;
        bgp::expect_state(&fixture.lab, r#""bfd": "Up""#)?;
        let probe = requests(router)?;
        fixture.lab.fail(1, FailureMode::Link)?;
        router.expect(IP, &[2, 3])?;
        fixture.shows(
            CONDITION,
            "from node-2, node-3 to router; no reply from node-1",
        )?;
        let seen = probe.finish()?;
        note(&format!(
            "{} of {} requests failed, within {:?}",
            seen.lost, seen.sent, seen.failing
        ));
        ensure(seen.failing < Duration::from_secs(5), || {
            format!("{seen:?}")
        })?;
        fixture.lab.heal(1)?;
        router.expect(CLUSTER_IP, &ALL)?;
        fixture.settle()
    })
}

pub(crate) fn survives_disruptions(fixture: &Fixture) -> Result<(), Failure> {
    with_plain_routers(fixture, |routers| {
        // Only with FRR: with BFD, a BIRD router drops the routes of a restarting neighbour.
        routers[0].enable_bfd()?;
        let text =
            smallest_setup(routers)?.replace("name: router,", "name: router, bfdProfile: default,");
        fixture.apply(&configuration(&format!(
            "{text}bfdProfiles: [{{name: default}}]"
        )))?;
        answers(
            fixture,
            "kubectl ferrolb peers | grep -c 'Up *Established'",
            0,
            &["3"],
        )?;
        disrupt(routers)?;
        a_failed_node_withdraws(fixture, routers[1])?;
        a_node_that_shuts_down_withdraws(fixture, routers[1])
    })
}

fn disrupt(routers: &[Router<'_>]) -> Result<(), Failure> {
    for disruption in Disruption::ALL {
        bgp::expect(routers, IP, &ALL)?;
        let probes = routers.iter().map(|router| requests(*router));
        let probes = probes.collect::<Result<Vec<_>, _>>()?;
        let changes = disruption.cause(routers)?;
        for ((router, probe), changes) in routers.iter().zip(probes).zip(changes) {
            let seen = probe.finish()?;
            note(&format!(
                "{:?}, {disruption:?}: {} of {} requests lost, {} route changes",
                router.software,
                seen.lost,
                seen.sent,
                changes.len()
            ));
            let ends_session = matches!(disruption, Disruption::KillBird | Disruption::Rollout);
            if ends_session && router.software == Software::Gobgp {
                continue;
            }
            // A drain changes the next hops twice, and each change can rehash a request that is under way.
            ensure(
                changes.is_empty() != (disruption == Disruption::Drain)
                    && seen.lost <= changes.len().min(2),
                || format!("{changes:?}"),
            )?;
        }
    }
    Ok(())
}

/// The node still reaches the router and the API server, but no other node.
fn a_failed_node_withdraws(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    let leader = ferrolb_lab::failed_nodes::active_controller(&fixture.lab)?;
    let node = leader % 3 + 1;
    let rules = format!(
        "nft add table bridge apart
        nft add chain bridge apart it '{{ type filter hook forward priority 0; }}'
        nft add rule bridge apart it iifname node-{node} oifname '\"node-*\"' drop
        nft add rule bridge apart it oifname node-{node} iifname '\"node-*\"' drop"
    );
    fixture.on("lan", &rules)?;
    let others: Vec<u8> = ALL.into_iter().filter(|other| *other != node).collect();
    router.expect(CLUSTER_IP, &others)?;
    fixture.on("lan", "nft delete table bridge apart")?;
    router.expect(CLUSTER_IP, &ALL)?;
    Ok(())
}

/// With graceful restart, the router would keep the routes for the restart time. First
/// systemd alone stops the containers, then the kubelet does.
fn a_node_that_shuts_down_withdraws(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    for pid in bgp::pids(&fixture.lab, 3, "ferrolb-bgp") {
        kill(Pid::from_raw(pid), Signal::SIGTERM)?;
    }
    within(SOON, || router.expect(CLUSTER_IP, &[1, 2]))?;
    router.expect(CLUSTER_IP, &ALL)?;
    fixture.lab.fail(3, FailureMode::Shutdown)?;
    within(SOON / 2, || router.expect(CLUSTER_IP, &[1, 2]))?;
    fixture.lab.heal(3)?;
    router.expect(IP, &ALL)?;
    fixture.settle()
}

pub(crate) fn plugin_shows_sessions_and_routes(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |_| {
        for (words, part) in [
            ("check", "sessions ok 3/3 established"),
            ("peers", "Up Established"),
            (
                "explain demo/routed",
                "node-2 BGP exports 1/1 /32 to router",
            ),
            ("drain node-1 --dry-run", "demo/routed BGP node-2,node-3"),
        ] {
            answers(fixture, &format!("kubectl ferrolb {words}"), 0, &[part])?;
        }
        configure(fixture, "peerASN: 64999, peerAddress: 10.77.0.2", "")?;
        answers(
            fixture,
            "kubectl ferrolb peers",
            4,
            &["peer router: problem: BGPSessionDown", "Bad peer AS"],
        )
    })
}
