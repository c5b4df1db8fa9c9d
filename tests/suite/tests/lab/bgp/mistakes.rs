//! Sessions that do not work: the cause is named, and a rollout that breaks them stops.

use ferrolb_lab::bgp::{self, IP};
use ferrolb_lab::router::{Router, Software};

use super::{ALL, CONDITION, PEER, SOON, configure, installed, with_bgp, within};
use crate::cli::shell::answers;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

const DAEMON_SET: &str = "-n ferrolb-system daemonset/ferrolb-bgp";

pub(crate) fn are_named(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        the_condition_follows_the_sessions(fixture, router)?;
        causes_on_our_side(fixture)?;
        bfd_behind_a_firewall(fixture)
    })
}

fn the_condition_follows_the_sessions(
    fixture: &Fixture,
    router: Router<'_>,
) -> Result<(), Failure> {
    let set = |line: &str| router.vty("bgpd", &format!("configure\nrouter bgp 64513\n{line}\nend"));
    fixture.shows(CONDITION, "by BGP from node-1, node-2, node-3")?;
    set("neighbor nodes shutdown")?;
    within(SOON, || fixture.shows(CONDITION, "BGPSessionDown"))?;
    set("no neighbor nodes shutdown")?;
    Ok(router.expect(IP, &ALL).map(drop)?)
}

fn causes_on_our_side(fixture: &Fixture) -> Result<(), Failure> {
    configure(fixture, &format!("{PEER}, sourceAddress: 10.77.0.11"), "")?;
    fixture.shows(CONDITION, "10.77.0.11 is no address of this node")?;
    let twice = format!("{PEER}}}, {{name: again, myASN: 64512, holdTime: 30s, {PEER}");
    configure(fixture, &twice, "peers: [again]")?;
    fixture.shows(CONDITION, "peer router has the session with this address")?;
    fixture.shows(CONDITION, "Correct the BGPPeer")
}

fn bfd_behind_a_firewall(fixture: &Fixture) -> Result<(), Failure> {
    let firewall = "nft add table inet firewall
        nft add chain inet firewall input '{ type filter hook input priority 0; }'
        nft add rule inet firewall input udp dport 3784 drop";
    fixture.on("node-2", firewall)?;
    configure(fixture, &format!("{PEER}, bfdProfile: default"), "")?;
    let parts = [
        "node-2: warning: BFDDown",
        "UDP port 3784",
        "router: note: DeadNodeTraffic A dead node attracts traffic for up to 90s",
    ];
    answers(fixture, "kubectl ferrolb peers", 0, &parts)?;
    fixture.shows("describe node node-2", "BFD with peer")?;
    fixture.on("node-2", "nft delete table inet firewall")?;
    answers(
        fixture,
        "kubectl ferrolb peers --strict",
        0,
        &["up to 0.9s"],
    )
}

/// The peer `gone` has never had a session. The peers are final before the first pod starts, because
/// a session that a change has just reset would not count either.
pub(crate) fn a_bad_rollout_stops(fixture: &Fixture) -> Result<(), Failure> {
    let gone = "{name: gone, myASN: 64512, peerASN: 64513, peerAddress: 10.77.0.99";
    configure(fixture, &format!("{PEER}}}, {gone}"), "")?;
    let routers = [Router::start(&fixture.lab, Software::Frr)?];
    installed(fixture, &routers, || {
        let established = "kubectl ferrolb peers | grep -c '^router.*Established'";
        answers(fixture, established, 4, &["3"])?;
        // The kubelet has this port, so BIRD starts no session.
        fixture.kubectl(&format!("set env {DAEMON_SET} FERROLB_BGP_PORT=10250"))?;
        answers(
            fixture,
            "kubectl ferrolb peers",
            4,
            &["RolloutStopped", "are not back: router."],
        )?;
        let status = fixture.kubectl(&format!("rollout status {DAEMON_SET} --timeout=10s"));
        let counts = fixture.kubectl(&format!(
            "get {DAEMON_SET} -ojsonpath={{.status.updatedNumberScheduled}},{{.status.numberReady}}"
        ))?;
        ensure(status.is_err() && counts == "1,2", || {
            format!("{status:?}; updated, ready: {counts}")
        })?;
        fixture.kubectl(&format!("rollout undo {DAEMON_SET}"))?;
        fixture.kubectl(&format!("rollout status {DAEMON_SET} --timeout=60s"))?;
        Ok(bgp::expect(&routers, IP, &ALL)?)
    })
}
