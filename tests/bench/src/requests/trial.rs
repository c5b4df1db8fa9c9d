//! One trial: gives the failing node its roles, makes it fail under requests, and heals it.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use ferrolb_lab::failed_nodes::{active_controller, wait_for_endpoints};
use ferrolb_lab::probe::{Probe, Silence, Target};
use ferrolb_lab::servers::{active_manager, move_etcd_leader, wait_for_api_servers};
use ferrolb_lab::udp_flow::UdpFlow;
use ferrolb_lab::{netns, observe, plan, wait};

use super::TIMEOUT;
use super::rows::Row;
use super::workloads::{Baselines, Measured, OF_BASELINES, UDP_PORT, configure};
use crate::pause::pause;
use crate::testbed::Testbed;

/// How long the requests go on after the fault at least, and after the endpoints have left the Service.
const MARGIN: Duration = Duration::from_secs(3);
/// UDP flows per address. A new owner chooses the pods anew, and sends only a share to the failed node.
const FLOWS: usize = 12;

/// What a trial measures.
pub(super) struct Trial<'a> {
    pub(super) testbed: &'a Testbed,
    pub(super) row: Row,
    pub(super) measured: &'a Measured,
    pub(super) baselines: Option<&'a Baselines>,
    /// Ends the trial so long after the fault, whether or not the endpoints have left their Services.
    pub(super) window: Option<Duration>,
}

/// What the clients of one Service saw.
pub(super) struct Outcome {
    pub(super) requests: Silence,
    /// The longest silence of the UDP flows to the failed node's pod; the whole window if one stayed silent.
    pub(super) flow: Option<Duration>,
}

impl Trial<'_> {
    /// The requests to the row's Service, and then those to the unmarked Service and to MetalLB's.
    pub(super) fn run(&self) -> Result<Vec<Outcome>> {
        let lab = &self.testbed.lab;
        self.testbed.wait_until_ready()?;
        self.testbed.wait_until_agreed()?;
        wait_for_api_servers(lab)?;
        let (victim, owner) = self.cast()?;
        let (mut targets, mut slices) = (
            vec![self.measured.target],
            vec![self.measured.slices.clone()],
        );
        let mut ips = vec![self.measured.ip];
        if let Some(baselines) = self.baselines {
            let more = [baselines.unmarked, baselines.metallb[&owner]];
            ips.extend(more);
            targets.extend(more.map(|ip| Target::http((ip, 80))));
            slices.push(format!("-A -l {OF_BASELINES}"));
        }
        if self.row.has_baselines() {
            self.announce_from(owner, &ips)?;
        }
        self.settle(&targets)?;
        let flows = ips.iter().filter(|_| self.row == Row::LinkOnlyServer);
        let flows = flows.flat_map(|ip| [ip; FLOWS]);
        let flows = flows.map(|ip| UdpFlow::to_node(lab, (*ip, UDP_PORT).into(), victim));
        let flows = flows.collect::<Result<Vec<_>, _>>()?;
        let endpoints = |ready| {
            slices
                .iter()
                .try_for_each(|slices| wait_for_endpoints(lab, slices, victim, ready))
        };
        let probes = self.start_probes(&targets)?;
        let silences = while_flowing(&flows, victim, self.window.unwrap_or_default(), || {
            lab.fail(victim, self.row.how())?;
            pause(self.window.unwrap_or(MARGIN))?;
            if self.window.is_none() {
                endpoints(false)?;
                pause(MARGIN)?;
            }
            Ok(())
        })?;
        let mut silences = silences.chunks(FLOWS);
        let outcomes = finish(probes)?.into_iter().map(|requests| Outcome {
            requests,
            flow: silences.next().and_then(|all| all.iter().copied().max()),
        });
        let outcomes = outcomes.collect();
        lab.heal(victim)?;
        endpoints(true)?;
        Ok(outcomes)
    }

    /// The node that fails, and the node that announces. Moves etcd's leader as the row requires.
    fn cast(&self) -> Result<(u8, u8)> {
        let lab = &self.testbed.lab;
        let owner = observe::wait_for_one_owner(lab, self.measured.ip, TIMEOUT)?;
        let victim = match self.row {
            Row::LinkServer | Row::LinkManager | Row::LinkEtcd => {
                let (manager, servers) = (active_manager(lab)?, self.row.control_plane().servers());
                let other = match owner != manager && owner <= servers {
                    true => owner,
                    false => manager % servers + 1,
                };
                let victim = if self.row == Row::LinkServer {
                    other
                } else {
                    manager
                };
                move_etcd_leader(
                    lab,
                    if self.row == Row::LinkManager {
                        other
                    } else {
                        manager
                    },
                )?;
                return Ok((victim, victim));
            }
            Row::LinkOnlyServer => return Ok((1, 1)),
            Row::LinkOwner | Row::PowerOwner | Row::LinkThreeServices | Row::LinkIngress => owner,
            Row::LinkOther | Row::PowerOther => {
                let controller = active_controller(lab)?;
                let others = (1..=lab.nodes()).filter(|node| *node != owner);
                others
                    .min_by_key(|node| *node == controller)
                    .context("the lab has only one node")?
            }
            Row::LinkController | Row::PowerController => active_controller(lab)?,
            Row::LinkNamespaces | Row::Link30Pods | Row::Link100Pods => 1,
        };
        Ok((victim, owner))
    }

    /// Moves FerroLB's addresses to `owner`, where they stay, and waits until that node answers for `ips`.
    fn announce_from(&self, owner: u8, ips: &[Ipv4Addr]) -> Result<()> {
        let lab = &self.testbed.lab;
        configure(lab, Some(owner))?;
        for &ip in ips {
            wait::until(
                &format!("{} to announce {ip}", plan::node_name(owner)),
                TIMEOUT,
                || {
                    let owners = observe::owners(lab, ip).map_err(|error| error.sentence())?;
                    (owners == [owner])
                        .then_some(())
                        .ok_or(format!("nodes {owners:?} answer"))
                },
            )?;
        }
        configure(lab, None)
    }

    /// Waits until all nodes serve, and a second passes without a failed request.
    fn settle(&self, targets: &[Target]) -> Result<()> {
        let lab = &self.testbed.lab;
        let client = plan::Network::Lan.v4(plan::CLIENT);
        for node in 1..=lab.nodes() {
            // A client that reuses the port of a failed request would follow that request's entry.
            let delete = ["conntrack", "--delete", "--orig-src", &client];
            // Its exit status is 1 if there was no entry.
            netns::exec(&lab.node_namespace(node), delete).output()?;
        }
        let count_failures = || -> Result<usize> {
            let probes = self.start_probes(targets)?;
            for probe in &probes {
                for node in (1..=lab.nodes()).map(plan::node_name) {
                    probe.expect(&format!("an answer from {node}"), TIMEOUT, |by| {
                        by.node == node
                    })?;
                }
            }
            pause(Duration::from_secs(1))?;
            Ok(finish(probes)?.iter().map(|requests| requests.lost).sum())
        };
        wait::until(
            "a second without a failed request",
            TIMEOUT,
            || match count_failures() {
                Ok(0) => Ok(()),
                Ok(failed) => Err(format!("{failed} failed")),
                Err(error) => Err(format!("{error:#}")),
            },
        )?;
        Ok(())
    }

    fn start_probes(&self, targets: &[Target]) -> Result<Vec<Probe>> {
        let start = |target: &Target| {
            let probe = Probe::start(&self.testbed.lab.client_namespace(), *target)?;
            probe.expect("an answer", TIMEOUT, |_| true)?;
            Ok(probe)
        };
        targets.iter().map(start).collect()
    }
}

fn finish(probes: Vec<Probe>) -> Result<Vec<Silence>> {
    probes
        .into_iter()
        .map(|probe| Ok(probe.finish()?))
        .collect()
}

/// Runs `fault`, and returns how long each flow to `victim` was silent; at most `window`.
fn while_flowing(
    flows: &[UdpFlow],
    victim: u8,
    window: Duration,
    fault: impl FnOnce() -> Result<()>,
) -> Result<Vec<Duration>> {
    std::thread::scope(|scope| {
        let threads = flows
            .iter()
            .map(|flow| scope.spawn(move || flow.leaves(victim, window)));
        let threads: Vec<_> = threads.collect();
        fault()?;
        let silences = threads.into_iter().map(|thread| {
            let silence = thread
                .join()
                .map_err(|_| anyhow!("a flow's thread panicked"))?;
            Ok(silence.unwrap_or(window))
        });
        silences.collect()
    })
}
