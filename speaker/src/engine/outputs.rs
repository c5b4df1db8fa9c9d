//! Outputs of the agent: keys go to gossip, tables and frames to the responder,
//! notes to log, metrics and report, in the order in which they were decided.

use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::announcement::ForeignHost;

use super::recorder::gauge;
use super::{Engine, history};
use crate::host::neighbours::neighbours;
use crate::layer2::agent::{Note, Output};
use crate::layer2::election::{Action, Cause};
use crate::layer2::io::responder::WireError;
use crate::report::{events, table_answers, unheard};

impl Engine {
    /// Carries out everything that was decided by `now`.
    pub(super) async fn carry_out(&mut self, now: Instant) {
        for output in self.agent.take_outputs() {
            match output {
                Output::Publish(changes) => self.gossip.publish(changes).await,
                Output::Answer(changes) => {
                    let owned = self.agent.state().answering.len();
                    self.recorder.metrics.owned.set(gauge(owned));
                    self.wire.set_owned(changes);
                }
                Output::AnswerOnBehalf(changes) => self.wire.set_on_behalf(changes),
                Output::CheckPort { node, address } => self.port_checks.check(node, address),
                Output::Watch(changes) => self.wire.set_watched(changes),
                Output::Send(link, frame) => self.sent(link, self.wire.send(link, &frame)),
                Output::Hello { link, mac, request } => {
                    self.sent(link, self.wire.send_hello(link, mac, &request));
                }
                Output::Relist(at) => self.refreshes.relist.send_modify(|latest| *latest = at),
                Output::Revision(revision) => self.wire.set_revision(revision),
                Output::Renew(until) => {
                    self.renewed_until = until;
                    self.wire.renew(until);
                }
                Output::Note(note) => self.note(&note, now).await,
            }
        }
        self.recorder.end_second(now);
    }

    fn sent(&self, link: u32, result: Result<(), WireError>) {
        if let Err(error) = result {
            let error = ferrolb_core::text::Chain(&error);
            tracing::debug!(link = self.link_name(link), %error, "cannot send frame");
        }
    }

    /// The name of a link to announce on.
    pub(super) fn link_name(&self, index: u32) -> Option<&str> {
        let mut links = self.links.suitable().iter();
        let link = links.find(|link| link.index == index)?;
        Some(&link.name)
    }

    async fn note(&mut self, note: &Note, now: Instant) {
        match note {
            Note::Action { action, silence } => {
                let shutdowns = self.agent.state().shutdowns;
                let action =
                    &events::with_shutdowns(action.clone(), |node| shutdowns.contains(node));
                if self.is_about_unheard_speaker(action, now).await {
                    return;
                }
                if let Action::TakeOver { ip, .. } = action
                    && let Some(at) = self.wire.last_request(*ip)
                {
                    self.agent.was_requested(*ip, at);
                }
                let eligibility = &self.cluster.policy.eligibility;
                let is_local = |ip| eligibility.services_of(ip).any(|service| service.local);
                if let Action::TakeOver { ip, cause, .. } = action
                    && (*cause == Cause::Pods
                        || (matches!(cause, Cause::HandOver | Cause::Fresh) && is_local(*ip)))
                {
                    self.forwarding
                        .tell(|agent| agent.proxy_lag.taken(*ip, now));
                }
                self.witness
                    .acted(action, *silence, eligibility, history::time());
                let services = |ip: IpAddr| self.cluster.services_of(ip).join(",");
                if self.recorder.action(action, *silence, services, now) {
                    self.reporter.action(action);
                }
                self.report_table_answers(action, now);
                return;
            }
            Note::PathFailed(node, link) => tracing::warn!(
                node,
                link = self.link_name(*link),
                "member stopped answering on this link but not on others; check the switch ports"
            ),
            Note::OwnerFailed(node) if self.agent.state().shutdowns.contains(node) => return,
            Note::Stalled { gap, .. } => self.witness.stalled(*gap, history::time()),
            Note::Settled { .. } => self.reporter.unheard.started(now),
            _ => {}
        }
        self.recorder.note(note);
    }

    /// Whether an action is about a host that is a speaker which neither gossip nor hellos reach.
    async fn is_about_unheard_speaker(&mut self, action: &Action, now: Instant) -> bool {
        let (ip, mac, tests) = match action {
            Action::Conflict { ip, mac } => (*ip, *mac, false),
            Action::Tested { ip, mac } => (*ip, *mac, true),
            _ => return false,
        };
        if self.reporter.unheard.is_look_due(now) {
            let neighbours = neighbours().await;
            let heard = self.agent.state().peers.live_addresses();
            let mut speakers = self.cluster.speakers();
            speakers.retain(|speaker, _| !heard.contains(speaker));
            let found = unheard::macs(&speakers, &neighbours);
            self.reporter.unheard.looked(found, now);
        }
        let Some(node) = self.reporter.unheard.node_of(mac, now) else {
            return false;
        };
        // Another host may have the address of a dead node.
        if self
            .cluster
            .policy
            .eligibility
            .why_node_goes(&node)
            .is_none()
        {
            let host = ForeignHost { mac, tests };
            self.agent.speaker_met(ip, &node, host, now);
        }
        true
    }

    /// Warns if something answers in the name of nodes that have failed.
    fn report_table_answers(&mut self, action: &Action, now: Instant) {
        if let Action::TakeOver {
            cause: Cause::Failover,
            from: Some(failed),
            ..
        } = action
            && self.recorder.table_answers.failed(failed, now)
        {
            let event = table_answers::event(failed);
            tracing::warn!(reason = event.reason, "{}", event.note);
            self.reporter.event(event);
        }
    }

    /// Warns a while after the start if other speakers are not heard.
    pub(super) fn report_unheard(&mut self, now: Instant) {
        if !self.reporter.unheard.is_due(now) {
            return;
        }
        let state = self.agent.state();
        let heard = state.peers.live_addresses();
        let mut expected = self.cluster.running_speakers();
        expected.retain(|speaker| !state.is_cut_off_from(*speaker));
        let event = unheard::event(self.reporter.node(), &expected, &heard);
        if let Some(event) = event {
            tracing::warn!(reason = event.reason, "{}", event.note);
            // A speaker that hears several peers does not have a closed port itself.
            if heard.len() <= 1 {
                self.reporter.event(event);
            }
        }
    }
}
