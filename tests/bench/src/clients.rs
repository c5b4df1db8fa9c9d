//! `make bench NAME=clients`: a laptop, a phone and a client that never follows, while the addresses of FerroLB and
//! of MetalLB move at the same moment.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::crowd::Crowd;
use ferrolb_lab::lab::{FailureMode, Lab, Options, PodNetwork, Timing};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::sessions::Sessions;
use ferrolb_lab::{forwarding, metallb, observe, phone, plan};
use serde_json::{Value, json};

use crate::client::apply;
use crate::figures::Table;
use crate::pause::pause;
use crate::requests::clients::{announce_from, wait_for_owner};
use crate::requests::workloads::{METALLB_CLASS, announced_by_metallb, configure, service};
use crate::say;
use crate::testbed::{DEMO, Testbed};

const SECOND: Duration = Duration::from_secs(1);
/// Longer than any Linux client keeps a wrong entry.
const GIVE_UP: Duration = Duration::from_secs(70);
/// The first owner in each trial, and the node to which a pod moves.
const FROM: u8 = 2;
const TO: u8 = 3;
const PHONES: u32 = 200;
const ADDRESSES: usize = 20;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct ClientsArgs {
    /// Trials per row.
    #[arg(long, default_value_t = 3)]
    trials: u8,
    /// Rows to measure, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Row::value_variants().to_vec())]
    rows: Vec<Row>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Row {
    /// The owner loses its power. The figure is the longest silence, in seconds.
    Death,
    /// The pod of a `Local` Service rolls to another node. The figure is the same.
    LocalPod,
    /// The same, while the phone's ARP entry is pinned.
    Pinned,
    /// The one pod has moved, and its former node reboots. The figure counts the breaks of ten connections.
    FormerNode,
    /// The owner of 20 addresses loses its link. The figure is the time until 200 phones have heard of all moves.
    Crowd,
}

/// Each client of a row, with the figures of FerroLB and of MetalLB.
type Lines = Vec<(String, [String; 2])>;

struct Scene<'a> {
    testbed: &'a Testbed,
    lab: &'a Lab,
    /// The addresses of FerroLB and of MetalLB for a pod on each node, in both families.
    v4: [Ipv4Addr; 2],
    v6: [IpAddr; 2],
    /// Their addresses for the one pod, with each policy.
    local: [Ipv4Addr; 2],
    cluster: [Ipv4Addr; 2],
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &ClientsArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        pod_network: PodNetwork::Flannel,
        ..Options::default()
    })?;
    let scene = Scene::create(&testbed)?;
    let mut results: BTreeMap<(Row, String), Vec<[String; 2]>> = BTreeMap::new();
    let measured = args.rows.iter().try_for_each(|&row| {
        (0..args.trials).try_for_each(|_| {
            for (client, figures) in scene.trial(row)? {
                say::note(&format!("{row:?}, {client}: {figures:?}"));
                results.entry((row, client)).or_default().push(figures);
            }
            Ok(())
        })
    });
    let mut table = Table::new(2, &["row", "client", "FerroLB", "MetalLB"]);
    for ((row, client), trials) in results {
        let cell =
            |index: usize| Vec::from_iter(trials.iter().map(|trial| &*trial[index])).join(" ");
        table.row(vec![format!("{row:?}"), client, cell(0), cell(1)]);
    }
    table.lines().iter().for_each(|line| say::print(line));
    say::print("Each cell has every trial.");
    measured
}

impl<'a> Scene<'a> {
    fn create(testbed: &'a Testbed) -> Result<Self> {
        let lab = &testbed.lab;
        let pool = json!({"addresses": ["10.77.0.128/27", "fd77::80/123"]});
        metallb::install_for_class(lab, METALLB_CLASS, &[("lan", pool)], &Stderr::new())?;
        one_pod::roll_out(lab, FROM, Strategy::Recreate)?;
        let expose = |name: &str, spec: Value| {
            let overrides = format!("--overrides={}", json!({"spec": spec}));
            Ok(one_pod::expose(lab, name, &[&overrides])?)
        };
        let theirs = announced_by_metallb(lab, FROM, |number| {
            let name = format!("metallb-{number}");
            let mut service = replicated(&name);
            service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
            service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
            apply(lab, &service)?;
            Ok(observe::wait_for_ip(lab, DEMO, &name)?)
        })?;
        let path = format!(
            "-ojsonpath={{.items[?(@.status.loadBalancer.ingress[0].ip==\"{theirs}\")].status.loadBalancer.ingress[1].ip}}"
        );
        let theirs_v6 = lab
            .kubectl(["-n", DEMO, "get", "services", &path])?
            .parse()?;
        let local = json!({"externalTrafficPolicy": "Local", "loadBalancerClass": METALLB_CLASS});
        Ok(Self {
            testbed,
            lab,
            v4: [testbed.v4, theirs],
            v6: [testbed.v6, theirs_v6],
            local: [
                expose("local", json!({"externalTrafficPolicy": "Local"}))?,
                expose("metallb-local", local)?,
            ],
            cluster: [
                expose("cluster", json!({}))?,
                announced_by_metallb(lab, FROM, |number| {
                    let class = json!({"loadBalancerClass": METALLB_CLASS});
                    expose(&format!("metallb-cluster-{number}"), class)
                })?,
            ],
        })
    }

    fn trial(&self, row: Row) -> Result<Lines> {
        let lab = self.lab;
        self.testbed.set_variable(match row {
            Row::Crowd => "FERROLB_ARP_LIMIT=0",
            _ => "FERROLB_ARP_LIMIT-",
        })?;
        lab.kubectl(
            "-n metallb-system rollout status daemonset/speaker --timeout=180s".split(' '),
        )?;
        forwarding::expect_ready_for_pauses(lab)?;
        if !matches!(row, Row::Death | Row::Crowd) {
            one_pod::roll_out(lab, FROM, Strategy::Recreate)?;
            for ip in [self.local, self.cluster].concat() {
                wait_for_owner(lab, FROM, ip)?;
            }
        }
        phone::forget(lab)?;
        lab.client("ip neighbour flush all".split(' '))?;
        match row {
            Row::Death => self.death(),
            Row::LocalPod => self.local_pod(),
            Row::Pinned => {
                (self.local.iter()).try_for_each(|ip| phone::pin(lab, (*ip).into(), FROM))?;
                self.local_pod()
            }
            Row::FormerNode => self.former_node(),
            Row::Crowd => self.crowd(),
        }
    }

    fn death(&self) -> Result<Lines> {
        announce_from(self.lab, FROM, &self.v4)?;
        let families = [("IPv4", self.v4.map(IpAddr::from)), ("IPv6", self.v6)];
        let lines = self.silences(&families, 82, || {
            Ok(self.lab.fail(FROM, FailureMode::Power)?)
        });
        self.lab.heal(FROM)?;
        lines
    }

    fn local_pod(&self) -> Result<Lines> {
        self.silences(&[("IPv4", self.local.map(IpAddr::from))], 8082, || {
            Ok(one_pod::roll_out(self.lab, TO, Strategy::RollingUpdate)?)
        })
    }

    /// The longest silence of each client, until another node than the first owner answers.
    fn silences(
        &self,
        families: &[(&str, [IpAddr; 2])],
        port: u16,
        event: impl FnOnce() -> Result<()>,
    ) -> Result<Lines> {
        let from = plan::node_name(FROM);
        let mut probes = Vec::new();
        for (family, ips) in families {
            for (client, namespace) in self.clients() {
                let start = |ip| -> Result<Probe> {
                    let mut target = Target::udp(SocketAddr::new(ip, port));
                    target.every = Duration::from_millis(5);
                    let probe = Probe::start(&namespace, target)?;
                    probe.expect("the first owner's answer", GIVE_UP, |by| by.node == from)?;
                    Ok(probe)
                };
                let pair = [start(ips[0])?, start(ips[1])?];
                probes.push((format!("{client}, {family}"), pair));
            }
        }
        // Linux ignores a reply that comes within a second of an entry's last change.
        pause(2 * SECOND)?;
        event()?;
        let end = Instant::now() + GIVE_UP;
        let figure = |probe: Probe| -> Result<String> {
            let left = end.saturating_duration_since(Instant::now());
            let answer = probe.wait_for(left, |by| by.node != from);
            pause(SECOND)?;
            let seconds = probe.finish()?.longest.as_secs_f64();
            Ok(answer.map_or("never".to_owned(), |_| format!("{seconds:.2}")))
        };
        let line = |(client, [ours, theirs]): (String, [Probe; 2])| {
            Ok((client, [figure(ours)?, figure(theirs)?]))
        };
        probes.into_iter().map(line).collect()
    }

    fn former_node(&self) -> Result<Lines> {
        let lab = self.lab;
        // The requests keep each client's entry confirmed.
        let mut requests = Vec::new();
        for (_, namespace) in self.clients() {
            for ip in self.cluster {
                requests.push(Probe::start(&namespace, Target::http((ip, 8080)))?);
            }
        }
        pause(2 * SECOND)?;
        one_pod::roll_out(lab, TO, Strategy::RollingUpdate)?;
        pause(3 * SECOND)?;
        let open = |(client, namespace): (&str, String)| -> Result<(String, [Sessions; 2])> {
            let [ours, theirs] = self.cluster.map(|ip| Sessions::open(&namespace, ip));
            Ok((client.to_owned(), [ours?, theirs?]))
        };
        let sessions: Vec<_> = self
            .clients()
            .into_iter()
            .map(open)
            .collect::<Result<_>>()?;
        lab.fail(FROM, FailureMode::Halt)?;
        pause(3 * SECOND)?;
        lab.fail(FROM, FailureMode::Power)?;
        pause(15 * SECOND)?;
        lab.heal(FROM)?;
        let breaks = |sessions: Sessions| sessions.finish()[0].to_string();
        let lines = sessions.into_iter();
        Ok(lines
            .map(|(client, all)| (client, all.map(breaks)))
            .collect())
    }

    /// MetalLB sends no unicast, so imitated phones that only listen would never follow its addresses.
    fn crowd(&self) -> Result<Lines> {
        let lab = self.lab;
        let expose = |number| {
            let name = format!("crowd-{number}");
            let mut service = replicated(&name);
            service["metadata"]["annotations"] = json!({"ferrolb.io/address-pool": "tenants"});
            apply(lab, &service)?;
            Ok(observe::wait_for_ip(lab, DEMO, &name)?)
        };
        configure(lab, None)?;
        let ips: Vec<Ipv4Addr> = (0..ADDRESSES).map(expose).collect::<Result<_>>()?;
        announce_from(lab, FROM, &ips)?;
        let crowd = Crowd::resolve(lab, PHONES, &ips)?;
        // The owner paces its lists in gossip.
        pause(20 * SECOND)?;
        let start = Instant::now();
        lab.fail(FROM, FailureMode::Link)?;
        let figure = match crowd.follow(&ips, FROM, 15 * SECOND) {
            Ok(followed) => format!("{:.2}", (followed.all - start).as_secs_f64()),
            Err(missing) => format!("({missing} missing)"),
        };
        lab.heal(FROM)?;
        Ok(vec![(format!("{PHONES} phones"), [figure, "-".to_owned()])])
    }

    fn clients(&self) -> [(&'static str, String); 2] {
        [
            ("laptop", self.lab.client_namespace()),
            ("phone", phone::namespace(self.lab)),
        ]
    }
}

/// A `Local` Service with a pod on each node.
fn replicated(name: &str) -> Value {
    let mut service = service(DEMO, name, "echo");
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    service["spec"]["ports"] = json!([{"port": 82, "targetPort": "udp", "protocol": "UDP"}]);
    service
}
