//! `make bench NAME=vlan`: a pool on its own network behind a stateful router, beside MetalLB.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::firewall::{self, OUTSIDE};
use ferrolb_lab::lab::{Lab, Options, Timing};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{files, forwarding, metallb, observe, plan, run, tools, wait};
use serde_json::json;

use crate::client::apply;
use crate::figures::Table;
use crate::pause::pause;
use crate::requests::workloads::{METALLB_CLASS, service};
use crate::say;
use crate::testbed::{DEMO, Testbed};

const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(60);
/// MetalLB's speakers have found a returned member, and ended their announcements, after this time.
const REJOIN: Duration = Duration::from_secs(20);
/// The owner of FerroLB's addresses before each trial.
const OWNER: u8 = 2;
const MEGABYTES: [u32; 3] = [10, 100, 1_000];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct VlanArgs {
    /// Trials per row.
    #[arg(long, default_value_t = 5)]
    trials: u8,
}

/// How the replies find the router.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cure {
    Gateway,
    /// A mark and a routing rule, as administrators write them.
    ByHand,
    None,
}

/// Measures all rows and prints the table.
pub(crate) fn run(args: &VlanArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    let [ours, theirs] = create(lab)?;
    let flat = testbed.v4;
    let mut table = Table::new(1, &["row", "each trial"]);
    let mut row = |name: &str, figures: Vec<String>| {
        say::note(&format!("{name}: {}", figures.join(" ")));
        table.row(vec![name.to_owned(), figures.join(" ")]);
    };
    for (name, cure, ip) in [
        ("FerroLB with a gateway", Cure::Gateway, ours),
        ("FerroLB without", Cure::None, ours),
        ("MetalLB with a routing rule", Cure::ByHand, theirs),
        ("MetalLB without", Cure::None, theirs),
    ] {
        use_cure(lab, cure)?;
        let answers = (0..args.trials).map(|_| fetch(lab, ip, 1).is_ok().to_string());
        row(&format!("a connection works: {name}"), answers.collect());
    }
    own(lab, [ours, flat])?;
    for megabytes in MEGABYTES {
        for (name, ip, baseline) in [
            ("of one with a routing rule", ours, Cure::ByHand),
            (
                "from another pool, of one without a gateway",
                flat,
                Cure::None,
            ),
        ] {
            let shares = (0..args.trials).map(|trial| share(lab, ip, megabytes, baseline, trial));
            row(
                &format!("a download of {megabytes} MB, as a share {name}"),
                shares.collect::<Result<_>>()?,
            );
        }
    }
    use_cure(lab, Cure::Gateway)?;
    let failovers = (0..args.trials).map(|_| failover(&testbed, [ours, flat]));
    let (routed, direct) = failovers.collect::<Result<Vec<_>>>()?.into_iter().unzip();
    row("a failover behind the router, in ms", routed);
    row("the same failover on the flat LAN, in ms", direct);
    use_cure(lab, Cure::ByHand)?;
    let failovers = (0..args.trials).map(|_| failover_of_metallb(&testbed, theirs));
    let routed = failovers.collect::<Result<_>>()?;
    row("a failover of MetalLB with a routing rule, in ms", routed);
    table.lines().iter().for_each(|line| say::print(line));
    Ok(())
}

/// Returns the addresses of FerroLB and of MetalLB on the spare network.
fn create(lab: &Lab) -> Result<[Ipv4Addr; 2]> {
    firewall::start(lab)?;
    let pool = json!({"addresses": ["10.79.0.128/27"]});
    metallb::install_for_class(lab, METALLB_CLASS, &[("vlan", pool)], &Stderr::new())?;
    use_cure(lab, Cure::None)?;
    let mut services = ["ours", "theirs"].map(|name| service(DEMO, name, "echo"));
    services[0]["metadata"]["annotations"] = json!({"ferrolb.io/address-pool": "vlan"});
    services[1]["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
    for service in &mut services {
        service["spec"]["externalTrafficPolicy"] = json!("Local");
        service["spec"]["ports"] = json!([
            {"name": "http", "port": 80, "targetPort": "http"},
            {"name": "udp", "port": 82, "targetPort": "udp", "protocol": "UDP"},
        ]);
        apply(lab, service)?;
    }
    let ips = [
        observe::wait_for_ip(lab, DEMO, "ours")?,
        observe::wait_for_ip(lab, DEMO, "theirs")?,
    ];
    for ip in ips {
        let probe = Probe::start(&lab.namespace_of(firewall::INSIDE)?, Target::http((ip, 80)))?;
        probe.expect("an answer inside the pool's network", TIMEOUT, |_| true)?;
    }
    Ok(ips)
}

fn own(lab: &Lab, ips: [Ipv4Addr; 2]) -> Result<()> {
    let others = || (1..=lab.nodes()).filter(|node| *node != OWNER);
    others().try_for_each(|node| forwarding::exclude(lab, node, true))?;
    for ip in ips {
        forwarding::expect_owner(lab, ip.into(), |node| node == OWNER)?;
    }
    Ok(others().try_for_each(|node| forwarding::exclude(lab, node, false))?)
}

fn use_cure(lab: &Lab, cure: Cure) -> Result<()> {
    let gateways = if cure == Cure::Gateway {
        "10.79.0.254"
    } else {
        ""
    };
    // MetalLB's webhook would refuse an IPAddressPool in FerroLB's namespace.
    let usual = files::read(&tools::checkout().join("config/samples/pool.yaml"))?;
    let pool = format!(
        "      - {{name: vlan, addresses: [10.79.0.240/29], autoAssign: false, gateways: [{gateways}]}}\n"
    );
    run::with_input(
        lab.kubectl_command().args(["apply", "-f-"]),
        &(usual + &pool),
    )?;
    let mut script =
        "nft 'add table ip by_hand; delete table ip by_hand'; ip rule del table 79 || true"
            .to_owned();
    if cure == Cure::ByHand {
        script += "; ip route replace default via 10.79.0.254 table 79; ip rule add fwmark 1/1 table 79
            nft 'table ip by_hand { chain marks { type filter hook prerouting priority mangle;
                ct direction reply ct original ip daddr 10.79.0.128/25 meta mark set meta mark | 1; }; }'";
    }
    for node in (1..=lab.nodes()).map(|node| lab.node(node)) {
        node.exec(["sh", "-ec", &script])?;
        wait::until("the forwarder's table", TIMEOUT, || {
            let tables = node
                .exec(["nft", "list", "tables"])
                .map_err(|error| error.sentence())?;
            (tables.contains("ferrolb-replies") == (cure == Cure::Gateway))
                .then_some(())
                .ok_or(tables)
        })?;
    }
    Ok(())
}

/// The speed with a gateway, divided by the speed with `baseline`. The order alternates.
fn share(lab: &Lab, ip: Ipv4Addr, megabytes: u32, baseline: Cure, trial: u8) -> Result<String> {
    let mut seconds = [0.0; 2];
    for index in [trial % 2, 1 - trial % 2].map(usize::from) {
        use_cure(lab, [Cure::Gateway, baseline][index])?;
        fetch(lab, ip, 10)?;
        seconds[index] = fetch(lab, ip, megabytes)?.as_secs_f64();
    }
    Ok(format!("{:.2}", seconds[1] / seconds[0]))
}

/// Downloads over one connection from behind the router.
fn fetch(lab: &Lab, ip: Ipv4Addr, megabytes: u32) -> Result<Duration> {
    let script = format!("curl -fsSm2 --fail-early 'http://{ip}/large?[1-{megabytes}]' >/dev/null");
    let start = Instant::now();
    run::output(&mut lab.command_at(OUTSIDE, ["sh", "-c", &script])?)?;
    Ok(start.elapsed())
}

/// The longest silence of both addresses while their owner loses its links.
fn failover(testbed: &Testbed, [routed, flat]: [Ipv4Addr; 2]) -> Result<(String, String)> {
    let lab = &testbed.lab;
    testbed.wait_until_ready()?;
    forwarding::expect_ready_for_pauses(lab)?;
    own(lab, [routed, flat])?;
    let probes = [start(lab, OUTSIDE, routed)?, start(lab, "client", flat)?];
    let [routed, flat] = silences(lab, &plan::node_name(OWNER), probes)?;
    Ok((routed?, flat?))
}

/// MetalLB's hash chooses the owner, which takes the address back after each trial.
fn failover_of_metallb(testbed: &Testbed, ip: Ipv4Addr) -> Result<String> {
    let lab = &testbed.lab;
    testbed.wait_until_ready()?;
    pause(REJOIN)?;
    let probe = start(lab, OUTSIDE, ip)?;
    let owner = probe.expect("the owner's answer", TIMEOUT, |_| true)?.node;
    let [silence] = silences(lab, &owner, [probe])?;
    silence
}

fn start(lab: &Lab, client: &str, ip: Ipv4Addr) -> Result<Probe> {
    let mut target = Target::udp((ip, 82));
    target.every = Duration::from_millis(5);
    Ok(Probe::start(&lab.namespace_of(client)?, target)?)
}

/// Takes the owner's links down until each probe has another node's answer.
fn silences<const N: usize>(
    lab: &Lab,
    owner: &str,
    probes: [Probe; N],
) -> Result<[Result<String>; N]> {
    // Linux ignores a reply that comes within a second of an entry's last change.
    pause(3 * SECOND)?;
    set_ports(lab, owner, "down")?;
    let silences = probes.map(|probe| {
        probe.expect("another node's answer", TIMEOUT, |by| by.node != owner)?;
        Ok(probe.finish()?.longest.as_millis().to_string())
    });
    set_ports(lab, owner, "up")?;
    Ok(silences)
}

fn set_ports(lab: &Lab, node: &str, state: &str) -> Result<()> {
    let lines = format!("link set {node} {state}\nlink set {node}.eth1 {state}\n");
    run::with_input(&mut lab.command_at("lan", ["ip", "-batch", "-"])?, &lines)?;
    Ok(())
}
