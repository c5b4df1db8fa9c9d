//! The rows for one pod, and what their clients notice.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use clap::ValueEnum;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::sessions::Sessions;
use ferrolb_lab::{forwarding, observe, phone};
use serde_json::json;

use crate::figures::Figures;
use crate::pause::pause;
use crate::requests::clients::{finish, start_probes};
use crate::requests::workloads::{METALLB_CLASS, install_metallb};
use crate::testbed::Testbed;

const SECOND: Duration = Duration::from_secs(1);

pub(super) const HEAD: [&str; 7] = [
    "TCP breaks",
    "UDP breaks",
    "failed requests",
    "phone's TCP breaks",
    "phone's failed requests",
    "ends on pod's node",
    "against NodePort",
];

/// The columns of one load balancer in one trial.
pub(super) type Cells = [String; HEAD.len()];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Row {
    /// Both other nodes reboot in turn, without a drain.
    OthersReboot,
    /// Both other nodes lose their power in turn.
    OthersLosePower,
    /// Each node pauses for 10 s.
    Pauses10,
    /// Each node pauses for 30 s.
    Pauses30,
    /// The pod's node is drained, and then rebooted.
    Drain,
    /// The pod's node reboots without a drain.
    Reboot,
    /// The pod rolls to the next node.
    RollingUpdate,
    /// The pod is recreated on the next node. The figure is the delay of the first answer, in seconds.
    Recreate,
    /// The same after 20 s without a pod, when no node announces the address any more.
    SlowStart,
    /// The figure is the speed as a share of the NodePort's.
    Download,
}

pub(super) struct Scene<'a> {
    testbed: &'a Testbed,
    lab: &'a Lab,
    ips: [Ipv4Addr; 2],
    node_port: u16,
}

impl<'a> Scene<'a> {
    pub(super) fn create(testbed: &'a Testbed, policy: &str) -> Result<Self> {
        let lab = &testbed.lab;
        install_metallb(lab)?;
        one_pod::roll_out(lab, 1, Strategy::Recreate)?;
        let expose = |name, class: Option<&str>| {
            let spec =
                json!({"spec": {"loadBalancerClass": class, "externalTrafficPolicy": policy}});
            one_pod::expose(lab, name, &[&format!("--overrides={spec}")])
        };
        let ips = [
            expose("web", None)?,
            expose("metallb", Some(METALLB_CLASS))?,
        ];
        let node_port = lab
            .kubectl(["get", "service/web", "-ojsonpath={.spec.ports[0].nodePort}"])?
            .parse()?;
        Ok(Self {
            testbed,
            lab,
            ips,
            node_port,
        })
    }

    pub(super) fn trial(&self, row: Row, node: u8) -> Result<[Cells; 2]> {
        let lab = self.lab;
        self.settle()?;
        one_pod::roll_out(lab, node, Strategy::Recreate)?;
        pause(SECOND * 2)?;
        self.settle()?;
        // The SYNs to former pods have left entries, which would misdirect a later connection from the same port.
        for node in 1..=lab.nodes() {
            lab.node(node)
                .exec(["sh", "-c", "conntrack -D -p tcp --state SYN_SENT || true"])?;
        }
        let open = |ip| Sessions::open(&lab.client_namespace(), ip);
        let sessions = [open(self.ips[0])?, open(self.ips[1])?];
        let mut probes = start_probes(lab, &self.ips.map(|ip| Target::http((ip, 8080))))?;
        phone::forget(lab)?;
        let on_phone = |ip| -> Result<(Sessions, Probe)> {
            let namespace = phone::namespace(lab);
            let sessions = Sessions::open(&namespace, ip)?;
            Ok((
                sessions,
                Probe::start(&namespace, Target::http((ip, 8080)))?,
            ))
        };
        let phones = [on_phone(self.ips[0])?, on_phone(self.ips[1])?];
        // Linux takes a UDP flow for a session once it has been in use for two seconds.
        pause(SECOND * 3)?;
        let figures = self.work(row, node, &mut probes)?;
        self.settle()?;
        pause(SECOND * 3)?;
        let requests = finish(probes)?;
        let [ours, theirs] = phones.map(|(sessions, probe)| {
            probe
                .finish()
                .map(|requests| [sessions.finish()[0], requests.lost])
        });
        let phones = [ours?, theirs?];
        let breaks = sessions.map(Sessions::finish);
        let cells = |index: usize| -> Result<Cells> {
            let ip = self.ips[index];
            let is_with_pod = plan::node_name(observe::current_owner(lab, ip)?)
                == one_pod::serving_node(lab, ip)?;
            Ok([
                breaks[index][0].to_string(),
                breaks[index][1].to_string(),
                requests[index].lost.to_string(),
                phones[index][0].to_string(),
                phones[index][1].to_string(),
                if is_with_pod { "yes" } else { "no" }.to_owned(),
                figures
                    .map(|figures| format!("{:.2}", figures[index]))
                    .unwrap_or_default(),
            ])
        };
        Ok([cells(0)?, cells(1)?])
    }

    fn work(&self, row: Row, node: u8, probes: &mut [Probe]) -> Result<Option<[f64; 2]>> {
        let (lab, name) = (self.lab, plan::node_name(node));
        let next = node % lab.nodes() + 1;
        let mut others = (1..=lab.nodes()).filter(|other| *other != node);
        match row {
            Row::OthersReboot => others.try_for_each(|other| self.reboot(other))?,
            Row::OthersLosePower => others.try_for_each(|other| self.power_cycle(other))?,
            Row::Pauses10 => self.pause_each(SECOND * 10)?,
            Row::Pauses30 => self.pause_each(SECOND * 30)?,
            Row::Drain => {
                lab.kubectl([
                    "drain",
                    &name,
                    "--ignore-daemonsets",
                    "--delete-emptydir-data",
                ])?;
                self.settle()?;
                pause(SECOND * 3)?;
                self.reboot(node)?;
                lab.kubectl(["uncordon", &name])?;
            }
            Row::Reboot => self.reboot(node)?,
            Row::RollingUpdate => one_pod::roll_out(lab, next, Strategy::RollingUpdate)?,
            Row::Recreate => return self.recreate(next, probes).map(Some),
            Row::SlowStart => {
                lab.kubectl(["delete", "deployment/web"])?;
                pause(SECOND * 20)?;
                lab.client("ip neighbour flush all".split(' '))?;
                return self.recreate(next, probes).map(Some);
            }
            Row::Download => return Ok(Some([self.download(0, node)?, self.download(1, node)?])),
        }
        Ok(None)
    }

    fn settle(&self) -> Result<()> {
        forwarding::expect_ready_for_pauses(self.lab)?;
        self.testbed.wait_until_ready()?;
        self.lab.kubectl(
            "-n metallb-system rollout status daemonset/speaker --timeout=180s".split(' '),
        )?;
        for ip in self.ips {
            one_pod::serving_node(self.lab, ip)?;
        }
        Ok(())
    }

    fn reboot(&self, node: u8) -> Result<()> {
        self.lab.fail(node, FailureMode::Halt)?;
        pause(SECOND * 3)?;
        self.power_cycle(node)
    }

    fn power_cycle(&self, node: u8) -> Result<()> {
        self.lab.fail(node, FailureMode::Power)?;
        pause(SECOND * 8)?;
        self.lab.heal(node)?;
        self.settle()
    }

    fn pause_each(&self, time: Duration) -> Result<()> {
        (1..=self.lab.nodes()).try_for_each(|node| {
            Pause::Machine.of(self.lab, node, time)?;
            self.settle()
        })
    }

    fn node_port_on(&self, node: u8) -> Result<SocketAddr> {
        Ok(SocketAddr::new(
            Network::Lan.v4(plan::node_host(node)).parse()?,
            self.node_port,
        ))
    }

    /// The seconds from the new pod's first answer at its NodePort to its first answer at each address.
    fn recreate(&self, node: u8, probes: &mut [Probe]) -> Result<[f64; 2]> {
        let [ours, theirs] = probes.get_disjoint_mut([0, 1])?;
        let mut baseline = Probe::start(
            &self.lab.client_namespace(),
            Target::http(self.node_port_on(node)?),
        )?;
        let (name, start) = (plan::node_name(node), Instant::now());
        let first_answer = |probe: &mut Probe| -> Result<f64> {
            probe.expect("the new pod's answer", SECOND * 60, |by| by.node == name)?;
            Ok(start.elapsed().as_secs_f64())
        };
        std::thread::scope(|scope| {
            let waiting =
                [&mut baseline, ours, theirs].map(|probe| scope.spawn(|| first_answer(probe)));
            one_pod::roll_out(self.lab, node, Strategy::Recreate)?;
            let [direct, ours, theirs] =
                waiting.map(|thread| thread.join().map_err(|_| anyhow!("a probe panicked"))?);
            let direct = direct?;
            Ok([ours? - direct, theirs? - direct])
        })
    }

    /// The median ratio of nine pairs of downloads.
    fn download(&self, balancer: usize, node: u8) -> Result<f64> {
        let seconds = |address: SocketAddr| -> Result<f64> {
            let start = Instant::now();
            self.lab.client([
                "curl",
                "-fsS",
                "-o/dev/null",
                &format!("http://{address}/large?[1-400]"),
            ])?;
            Ok(start.elapsed().as_secs_f64())
        };
        let pair = |_| {
            Ok(seconds(self.node_port_on(node)?)? / seconds((self.ips[balancer], 8080).into())?)
        };
        let ratios: Vec<f64> = (0..9).map(pair).collect::<Result<_>>()?;
        Ok(Figures::of(&ratios).context("no download")?.median)
    }
}
