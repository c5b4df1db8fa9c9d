//! A lab with room for many Services, and what the phases of the measurement do and read.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_core::mac::Mac;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::{interrupt, wait};

use super::ports;
use crate::client::apply;
use crate::count::Count;
use crate::manifests;
use crate::proc::{Processors, Usage};
use crate::say;
use crate::scrape::Metrics;
use crate::testbed::Testbed;
use crate::workload::Workload;

const OWN: usize = 2;
/// How long the speakers' metrics may take while they are busy.
const PATIENCE: Duration = Duration::from_secs(30);
/// A machine is calm that uses less than this share of its processors for a moment.
const CALM: f64 = 1.0 / 3.0;
const MOMENT: Duration = Duration::from_secs(1);
/// How long that is waited for.
const CALM_WITHIN: Duration = Duration::from_secs(120);

/// The lab and the means to change and observe it.
pub(super) struct Scene {
    pub(super) workload: Workload,
    /// Last, so that it goes down when the other has ended.
    pub(super) testbed: Testbed,
}

impl Scene {
    pub(super) fn up() -> Result<Self> {
        let testbed = Testbed::up(3)?;
        let lab = &testbed.lab;
        apply(lab, &manifests::configuration())?;
        ports::count(lab)?;
        Ok(Self {
            workload: Workload::of(lab)?,
            testbed,
        })
    }

    /// Waits until each of the IPs has been announced after a moment, by another host
    /// than one; returns when each was. Some may be missing after the timeout.
    pub(super) fn wait_until_announced(
        &self,
        ips: &BTreeSet<Ipv4Addr>,
        after: Instant,
        but: Option<Mac>,
        timeout: Duration,
    ) -> Result<BTreeMap<Ipv4Addr, Instant>> {
        let start = Instant::now();
        loop {
            interrupt::check()?;
            let mut announced = self.workload.heard().first_announcements(after, but);
            announced.retain(|ip, _| ips.contains(ip));
            if announced.len() == ips.len() || start.elapsed() > timeout {
                return Ok(announced);
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits until every speaker sees all others and each IP has one owner, and until the
    /// station has seen them. If that takes too long, the measurement goes on as a user
    /// would have to.
    pub(super) fn settle(&self, timeout: Duration) {
        let nodes: Vec<u8> = (1..=self.testbed.nodes()).collect();
        let count = self.workload.ips().len() + OWN;
        let settled = wait::until("the owners to settle", timeout, || {
            self.agree(&nodes, count)
        });
        if let Err(error) = settled {
            say::note(&error.sentence());
        }
        self.workload.hear_all();
    }

    /// Waits until the machine is calm, or for so long that the measurement goes on; returns which
    /// share of its processors it uses then.
    pub(super) fn wait_until_calm(&self) -> Result<f64> {
        let (start, mut before) = (Instant::now(), Processors::now()?);
        loop {
            self.workload.rest(MOMENT)?;
            let now = Processors::now()?;
            let used = now.used_since(before);
            if used < CALM || start.elapsed() > CALM_WITHIN {
                return Ok(used);
            }
            before = now;
        }
    }

    /// The node that answers for most IPs, its MAC, and the IPs.
    pub(super) fn owner_of_most(&self) -> Result<(u8, Mac, BTreeSet<Ipv4Addr>)> {
        let heard = self.workload.heard();
        let owned = (1..=self.testbed.nodes()).map(|node| {
            let mac: Mac = Network::Lan.mac(plan::node_host(node)).parse()?;
            Ok((node, mac, heard.owned_by(mac)))
        });
        let owned = owned.collect::<Result<Vec<_>>>()?.into_iter();
        let most = owned.max_by_key(|(.., ips)| ips.len());
        most.context("there are no nodes")
    }

    /// Waits until the nodes but one own the remaining Services, and nothing else.
    pub(super) fn wait_until_right(&self, kept: usize, but: u8, timeout: Duration) -> Result<()> {
        let nodes = (1..=self.testbed.nodes()).filter(|node| *node != but);
        let nodes: Vec<u8> = nodes.collect();
        wait::until("right owners", timeout, || self.agree(&nodes, kept + OWN))?;
        Ok(())
    }

    /// What the speakers have done so far.
    pub(super) fn count(&self) -> Result<Count> {
        Ok(Count::of(&self.metrics()?))
    }

    /// How many IPs each node owns.
    pub(super) fn owned(&self) -> Result<Vec<f64>> {
        let metrics = self.metrics()?;
        let owned = metrics
            .iter()
            .map(|one| one.sum("ferrolb_speaker_owned_ips", ""));
        Ok(owned.collect())
    }

    /// After a stall of how many milliseconds a node's speaker stops answering. The others wait for
    /// longer than that before they replace it.
    pub(super) fn mute_after(&self, node: u8) -> Result<f64> {
        let metrics = self.testbed.metrics(node)?;
        Ok(metrics.sum("ferrolb_speaker_mute_after_seconds", "") * 1000.0)
    }

    /// What each speaker has used, or one of its threads.
    pub(super) fn usage(&self, thread: Option<&str>) -> Result<Vec<Usage>> {
        let speakers = (1..=self.testbed.nodes()).map(|node| format!("speaker-{node}"));
        speakers
            .map(|speaker| {
                let pids = self.testbed.lab.pids(&speaker)?;
                let pid = pids.first().with_context(|| format!("no {speaker}"))?;
                let pid = u32::try_from(*pid)?;
                thread.map_or_else(|| Usage::of(pid), |thread| Usage::of_thread(pid, thread))
            })
            .collect()
    }

    fn metrics(&self) -> Result<Vec<Metrics>> {
        let each = |node| {
            let what = format!("the metrics of node {node}");
            wait::until(&what, PATIENCE, || {
                let metrics = self.testbed.metrics(node);
                metrics.map_err(|error| format!("{error:#}"))
            })
        };
        let all: Result<Vec<_>, _> = (1..=self.testbed.nodes()).map(each).collect();
        Ok(all?)
    }

    /// Whether the speakers on these nodes see each other, and own so many IPs together.
    fn agree(&self, nodes: &[u8], count: usize) -> Result<(), String> {
        let (mut owned, mut wrong) = (Vec::new(), false);
        for node in nodes {
            let metrics = self.testbed.metrics(*node);
            let metrics = metrics.map_err(|error| format!("node {node}: {error:#}"))?;
            let of = |name: &str| metrics.sum(name, "").round() as usize;
            wrong |= of("ferrolb_speaker_gossip_members") != nodes.len();
            wrong |= of("ferrolb_speaker_desired_ips") != count;
            owned.push(of("ferrolb_speaker_owned_ips"));
        }
        if !wrong && owned.iter().sum::<usize>() == count {
            Ok(())
        } else {
            Err(format!("{owned:?} of {count} IPs owned"))
        }
    }
}
