//! The rows of the bench, and what each does to the cluster.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::{files, plan};
use serde::Serialize;

use super::pods::{self, Pod};
use super::pods::{PROXY, SITE};
use crate::ingress::site::kubectl;
use crate::ingress::visitors::now;
use crate::pause::pause;
use crate::scrape::Metrics;

/// The time between two kernels.
const OFF: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Row {
    /// A reboot without graceful shutdown; the kernel stays for 10 s.
    #[value(name = "reboot-10")]
    Reboot10,
    /// The same for 60 s.
    #[value(name = "reboot-60")]
    Reboot60,
    /// A reboot that stops the kubelet, a second later the DHCP client, and 5 s later the containers.
    NetworkFirst,
    /// A reboot that stops the kubelet 2 s after the containers, as on a k3s server.
    LateKubelet,
    /// The control for the reboots.
    PowerCut,
    /// A graceful shutdown without a drain, and a boot.
    Shutdown,
    /// All three nodes in turn: drain, reboot, uncordon.
    Drains,
    /// A rollout of the site's three pods.
    RolloutSite,
    /// The same with a `preStop` hook.
    RolloutPreStop,
    /// A rollout of Traefik's two pods.
    RolloutTraefik,
}

impl Row {
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value().unwrap_or_default();
        value.get_name().to_owned()
    }
}

/// What was done when, by the clients' clock.
#[derive(Debug, Default, Serialize)]
pub(super) struct Timeline {
    pub(super) steps: Vec<(f64, String)>,
    /// When each drain began.
    pub(super) turns: Vec<f64>,
}

pub(super) struct Work<'a> {
    pub(super) lab: &'a Lab,
    pub(super) logs: &'a Path,
    pub(super) timeline: Timeline,
    owner: u8,
    before: Vec<Pod>,
}

impl<'a> Work<'a> {
    pub(super) fn new(lab: &'a Lab, owner: u8, logs: &'a Path) -> Result<Self> {
        Ok(Self {
            lab,
            logs,
            timeline: Timeline::default(),
            owner,
            before: pods::list(lab)?,
        })
    }

    /// Returns when all pods are back.
    pub(super) fn run(&mut self, row: Row) -> Result<()> {
        let (owner, nodes) = (self.owner, self.lab.nodes());
        match row {
            Row::Reboot10 => self.reboot(owner, 10),
            Row::Reboot60 => self.reboot(owner, 60),
            Row::NetworkFirst => {
                self.step("kubelet stops");
                self.lab.stop_services(owner)?;
                pause(Duration::from_secs(1))?;
                self.step("address goes");
                self.lab
                    .node(owner)
                    .exec("ip -4 address flush dev eth0".split(' '))?;
                pause(Duration::from_secs(5))?;
                self.reboot(owner, 3)
            }
            Row::LateKubelet => {
                self.step("containers stop");
                self.lab.stop_containers(owner)?;
                pause(Duration::from_secs(2))?;
                self.reboot(owner, 8)
            }
            Row::PowerCut => {
                self.step("power cut");
                self.lab.fail(owner, FailureMode::Power)?;
                pause(Duration::from_secs(10))?;
                self.boot(owner)
            }
            Row::Shutdown => {
                self.step("shutdown");
                self.lab.fail(owner, FailureMode::Shutdown)?;
                self.boot(owner)
            }
            Row::Drains => (owner..=nodes)
                .chain(1..owner)
                .try_for_each(|node| self.drain(node)),
            Row::RolloutSite | Row::RolloutPreStop => self.roll_out(SITE),
            Row::RolloutTraefik => self.roll_out(PROXY),
        }
    }

    /// Copies the logs of a node's speaker pod.
    pub(super) fn keep_logs(&self, node: u8, suffix: &str) -> Result<()> {
        for program in ["speaker", "forwarder"] {
            let name = format!("{program}-{node}");
            let file = self.logs.join(format!("{name}{suffix}.log"));
            files::write(&file, self.lab.logs(&name)?)?;
        }
        Ok(())
    }

    fn step(&mut self, name: &str) {
        self.timeline.steps.push((now(), name.to_owned()));
    }

    fn reboot(&mut self, node: u8, kernel_seconds: u64) -> Result<()> {
        self.step("halt");
        self.lab.fail(node, FailureMode::Halt)?;
        pause(Duration::from_secs(kernel_seconds))?;
        self.lab.fail(node, FailureMode::Power)?;
        self.boot(node)
    }

    fn boot(&mut self, node: u8) -> Result<()> {
        self.step("off");
        // The next kubelet removes the logs of pods that have ended.
        self.keep_logs(node, "-before-boot")?;
        pause(OFF)?;
        self.step("boot");
        self.lab.heal(node)?;
        self.wait_for(|pod| pod.node == plan::node_name(node))
    }

    fn drain(&mut self, node: u8) -> Result<()> {
        let name = plan::node_name(node);
        self.timeline.turns.push(now());
        self.step(&format!("drain {name}"));
        let drain =
            format!("drain {name} --ignore-daemonsets --delete-emptydir-data --timeout=180s");
        self.lab.kubectl(drain.split(' '))?;
        self.reboot(node, 3)?;
        self.lab.kubectl(["uncordon", &name])?;
        Ok(())
    }

    fn roll_out(&mut self, workload: &str) -> Result<()> {
        let before = self.detoured()?;
        self.step("rollout");
        kubectl(self.lab, &format!("rollout restart deployment/{workload}"))?;
        self.wait_for(|pod| pod.workload == workload)?;
        self.step(&format!(
            "{} connections redirected",
            self.detoured()? - before
        ));
        Ok(())
    }

    /// The connections that all nodes have sent on a detour.
    fn detoured(&self) -> Result<f64> {
        let of_node = |node| {
            let metrics = Metrics::fetch(
                &self.lab.node_namespace(node),
                ([127, 0, 0, 1], 9617).into(),
            )?;
            Ok(metrics.sum("ferrolb_speaker_forwarding_packets_total", "detoured"))
        };
        (1..=self.lab.nodes()).map(of_node).sum()
    }

    fn wait_for(&mut self, affected: impl Fn(&Pod) -> bool) -> Result<()> {
        pods::wait_until_back(self.lab, &self.before, affected)?;
        self.step("pods back");
        Ok(())
    }
}
