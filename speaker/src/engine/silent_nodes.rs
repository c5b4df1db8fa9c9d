//! Sends the probes of the silence watch, and reports silent nodes to the controller.

use std::collections::BTreeSet;
use std::time::Instant;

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
}

impl SilentNodes {
    /// Sends the TCP probes of `watch` with `checks`.
    #[must_use]
    pub const fn new(watch: SilenceWatch, checks: PortChecks) -> Self {
        Self {
            watch,
            port_checks: checks,
            reported: BTreeSet::new(),
        }
    }

    /// Sends the probes that are due, and reports any change.
    pub(super) fn poll(
        &mut self,
        agent: &mut Agent,
        wire: &Wire,
        reporter: &Reporter,
        now: Instant,
    ) {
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
        if self.watch.silent().eq(&self.reported) {
            return;
        }
        let silent: BTreeSet<NodeName> = self.watch.silent().cloned().collect();
        for node in silent.difference(&self.reported) {
            tracing::warn!(node, "node is silent on every path; reporting it");
        }
        for node in self.reported.difference(&silent) {
            tracing::info!(node, "no longer reporting node as silent");
        }
        reporter.silent_nodes(silent.clone());
        self.reported = silent;
    }
}
