//! One trial: gives the failing node its roles, makes it fail under requests, and heals it.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use ferrolb_lab::failed_nodes::{active_controller, wait_for_endpoints};
use ferrolb_lab::observe;
use ferrolb_lab::probe::{Silence, Target};
use ferrolb_lab::servers::{active_manager, move_etcd_leader, wait_for_api_servers};
use ferrolb_lab::udp_flow::UdpFlow;

use super::TIMEOUT;
use super::clients::{announce_from, finish, settle, start_probes};
use super::rows::Row;
use super::workloads::{Baselines, Measured, OF_BASELINES, UDP_PORT};
use crate::pause::pause;
use crate::testbed::Testbed;

/// How long the requests go on after the fault at least, and after the endpoints have left the Service.
const MARGIN: Duration = Duration::from_secs(3);
/// UDP flows per address. A new owner chooses the pods anew, and sends only a share to the failed node.
const FLOWS: usize = 12;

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
            announce_from(lab, owner, &ips)?;
        }
        settle(lab, &targets)?;
        let flows = ips.iter().filter(|_| self.row == Row::LinkOnlyServer);
        let flows = flows.flat_map(|ip| [ip; FLOWS]);
        let flows = flows.map(|ip| UdpFlow::to_node(lab, (*ip, UDP_PORT).into(), victim));
        let flows = flows.collect::<Result<Vec<_>, _>>()?;
        let endpoints = |ready| {
            slices
                .iter()
                .try_for_each(|slices| wait_for_endpoints(lab, slices, victim, ready))
        };
        let probes = start_probes(lab, &targets)?;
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
                let other = if owner != manager && owner <= servers {
                    owner
                } else {
                    manager % servers + 1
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
            Row::LinkOwner | Row::PowerOwner | Row::LinkThreeServices | Row::LinkServicePerPod => {
                owner
            }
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
