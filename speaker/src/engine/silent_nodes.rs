//! Reports silent nodes to the controller, and shutdowns to the user.

use std::time::Instant;

use super::Engine;
use crate::report::events;

impl Engine {
    /// The first of the remaining speakers writes the Event.
    pub(super) fn report_shutdowns(&mut self) {
        let state = self.agent.state();
        let before = std::mem::replace(
            &mut self.shutdowns,
            state.shutdowns.all().cloned().collect(),
        );
        for node in self.shutdowns.difference(&before) {
            tracing::info!(node, "node shuts down");
            let me = self.reporter.node();
            let running = state
                .peers
                .members()
                .running()
                .map(|(other, _)| other)
                .chain([me]);
            if running
                .filter(|other| !self.shutdowns.contains(*other))
                .min()
                == Some(me)
            {
                self.reporter.event(events::shutdown(node));
            }
        }
    }

    /// Reports any change.
    pub(super) fn report_silent_nodes(&mut self) {
        let report = self.agent.state().silence_report(|| {
            self.forwarding
                .agent()
                .is_some_and(|agent| agent.can_detour_pods(Instant::now()))
        });
        if report == self.silent_nodes {
            return;
        }
        let (before, now) = (&self.silent_nodes.silent_nodes, &report.silent_nodes);
        for node in now.difference(before) {
            tracing::warn!(node, "node is unreachable on every path; reporting it");
        }
        for node in before.difference(now) {
            tracing::info!(node, "no longer reporting node as unreachable");
        }
        self.reporter.silent_nodes(report.clone());
        self.silent_nodes = report;
    }
}
