//! Sends the probes of the silence watch, and reports silent nodes to the controller.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::report::Reporter;
use crate::layer2::agent::Agent;
use crate::layer2::io::port::PortChecks;
use crate::layer2::io::responder::Wire;
use crate::layer2::liveness::silence::{KernelProbe, SilenceWatch};

/// The silence watch with its I/O.
#[derive(Debug)]
pub struct SilentNodes {
    pub(super) watch: SilenceWatch,
    /// Separate from the agent's checks, which would take a refusal for a restart.
    port_checks: PortChecks,
    reported: BTreeSet<NodeName>,
    /// The grace time in the last report.
    grace: Duration,
}

impl SilentNodes {
    /// Sends the TCP probes of `watch` with `checks`.
    #[must_use]
    pub const fn new(watch: SilenceWatch, checks: PortChecks) -> Self {
        Self {
            watch,
            port_checks: checks,
            reported: BTreeSet::new(),
            grace: Duration::ZERO,
        }
    }

    /// Sends the probes that are due.
    pub(super) fn poll(&mut self, agent: &mut Agent, wire: &Wire, now: Instant) {
        let state = agent.state();
        for probe in self.watch.poll(state.peers, state.links, now) {
            match probe {
                KernelProbe::Connect(node, address) => self.port_checks.check(node, address),
                KernelProbe::Request(adjacency) => {
                    if let Some(frame) = agent.kernel_request(adjacency, now) {
                        // The responder counts the frames that it cannot send.
                        let _counted = wire.send(adjacency.link, &frame);
                    }
                }
            }
        }
    }

    /// Reports any change. `grace` says for how long the marks of some silent nodes' pods may wait.
    pub(super) fn report(
        &mut self,
        reporter: &Reporter,
        grace: impl FnOnce(&BTreeSet<NodeName>) -> Duration,
    ) {
        let silent: BTreeSet<NodeName> = self.watch.silent().cloned().collect();
        let grace = if silent.is_empty() {
            Duration::ZERO
        } else {
            grace(&silent)
        };
        if (&silent, grace) == (&self.reported, self.grace) {
            return;
        }
        for node in silent.difference(&self.reported) {
            tracing::warn!(node, "node is unreachable on every path; reporting it");
        }
        for node in self.reported.difference(&silent) {
            tracing::info!(node, "no longer reporting node as unreachable");
        }
        reporter.silent_nodes(silent.clone(), grace);
        (self.reported, self.grace) = (silent, grace);
    }
}
