//! Tells a speaker that has exited from a node that has failed. Pure.
//!
//! When only the speaker exits, the node's kernel keeps forwarding. The node then keeps its IPs
//! until the next speaker is ready, and established connections survive: a graceful restart, as in
//! RFC 3623 and RFC 4724. Silence does not prove a restart, since a frozen node is silent too. Three
//! things do:
//!
//! - the speaker publishes that it is about to stop;
//! - the next speaker of the node appears in gossip;
//! - the kernel refuses connections to a TCP port on which the speaker had accepted one.
//!
//! Any host on the LAN can forge a refusal. So refusals alone count only for
//! `UNCONFIRMED_RESTART`, unless the node's kubelet reports the exit too.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::names::KUBELET_PORT;

use super::timers::{
    DETECT_MULT, FIRST_PORT_BACKOFF, KERNEL_DETECT_TIME, MAX_PORT_BACKOFF, Misses, RETRY_INTERVAL,
    UNCONFIRMED_RESTART,
};
use crate::gossip::Member;
use crate::layer2::gossip_keys::{self, Stage};

/// The result of a connection to the port of a speaker or a kubelet. A timeout has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortState {
    /// A process listens; it may be frozen.
    Listening,
    /// The kernel responds, but no process listens.
    Closed,
}

/// A kernel's response to a port check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortAnswer {
    /// The node that was checked.
    pub node: NodeName,
    pub address: SocketAddr,
    pub state: PortState,
    /// When the response arrived.
    pub at: Instant,
}

impl PortAnswer {
    #[must_use]
    pub const fn is_of_kubelet(&self) -> bool {
        self.address.port() == KUBELET_PORT
    }
}

/// Watches one peer's speaker for a restart.
#[derive(Debug)]
pub(super) struct RestartWatch {
    phase: Phase,
    proof: Proof,
    port: Port,
    /// The start of the speaker that we watch.
    generation: u64,
    /// Gossip has shown this start alive while we watched, or other peers have seen it exit.
    was_alive: bool,
    /// Gossip shows this start alive now.
    is_alive: bool,
    /// Since when other peers have reported the restart.
    reported_since: Option<Instant>,
}

/// Each time is the beginning of the restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Running,
    /// The speaker has exited; the next poll starts the restart timer.
    Exited,
    Restarting(Instant),
    /// The kernel stopped responding during the restart. If our own link was at fault, a response
    /// and another peer's report bring the restart back.
    KernelSilent(Instant),
    /// The restart took too long, or the node has halted. Only the next speaker's start ends this phase.
    Expired(Instant),
}

/// The best evidence that the speaker has exited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Proof {
    /// At most refused connections, which any host can forge.
    Forgeable,
    /// Gossip or the node's kubelet.
    Authentic,
}

/// The checks of the speaker's TCP port.
#[derive(Debug)]
struct Port {
    address: SocketAddr,
    /// The port has accepted a connection, so a refusal means that the speaker has exited.
    has_listened: bool,
    /// When it last did, unless it has refused one since.
    accepted_at: Option<Instant>,
    /// When to check next; none means at once.
    next_check: Option<Instant>,
    misses: Misses,
}

impl Port {
    fn check_afresh(&mut self) {
        self.misses.reset();
        self.next_check = None;
    }

    fn is_silent(&self, now: Instant) -> bool {
        self.misses.reached(DETECT_MULT, KERNEL_DETECT_TIME, now)
    }
}

impl RestartWatch {
    pub(super) fn new(address: SocketAddr, member: &Member) -> Self {
        Self {
            phase: Phase::Running,
            proof: Proof::Forgeable,
            port: Port {
                address,
                has_listened: false,
                accepted_at: None,
                next_check: None,
                misses: Misses::default(),
            },
            generation: member.generation,
            was_alive: member.alive,
            is_alive: member.alive,
            reported_since: None,
        }
    }

    /// Whether nothing indicates a restart.
    pub(super) fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// None unless the running speaker's port has accepted a connection after that time. Otherwise whether it still does.
    pub(super) fn accepts_after(&self, time: Instant, now: Instant) -> Option<bool> {
        (self.is_running() && self.port.accepted_at > Some(time)).then(|| !self.port.is_silent(now))
    }

    /// Whether our own evidence shows a restart in progress.
    pub(super) fn is_restarting(&self, now: Instant) -> bool {
        matches!(self.phase, Phase::Restarting(since) if !self.is_unproven(since, now))
    }

    /// Whether the restart has failed by our own evidence, whatever other peers report.
    pub(super) const fn has_failed(&self) -> bool {
        matches!(self.phase, Phase::KernelSilent(_) | Phase::Expired(_))
    }

    /// We go on watching `member` at `address`. A running speaker must prove a new address first.
    pub(super) fn renew(&mut self, address: SocketAddr, member: &Member) {
        self.was_alive |= member.alive && member.generation == self.generation;
        if address != self.port.address {
            self.port.address = address;
            self.port.has_listened &= !self.is_running();
            self.port.check_afresh();
        }
    }

    /// Takes the peer's new gossip state. Returns false if the watch is over.
    pub(super) fn gossip_changed(&mut self, member: &Member) -> bool {
        let is_next = member.generation != self.generation;
        self.is_alive = member.alive && !is_next;
        match gossip_keys::stage(member) {
            // The peer hands its IPs over, so there is nothing to keep.
            Stage::Draining => return false,
            Stage::Running if is_next && member.alive => {
                // The new speaker may exit before our first check reaches its port.
                let has_listened = self.port.has_listened && gossip_keys::helps(member);
                *self = Self::new(self.port.address, member);
                self.port.has_listened = has_listened;
            }
            Stage::Restarting => self.exited(Proof::Authentic),
            // The whole machine may have been down, and the open port be the new speaker's.
            Stage::Starting if is_next && !self.was_alive => {
                *self = Self::new(self.port.address, member);
            }
            Stage::Starting | Stage::Running if is_next => self.exited(Proof::Authentic),
            Stage::Starting | Stage::Running => self.was_alive |= member.alive,
        }
        true
    }

    /// The peer's kernel responded to a port check. A response at another address says nothing about the
    /// LAN port, and a firewall may refuse connections there.
    pub(super) fn port_answered(&mut self, answer: &PortAnswer) {
        if answer.address != self.port.address {
            return;
        }
        self.port.accepted_at = (answer.state == PortState::Listening).then_some(answer.at);
        match (answer.state, self.port.has_listened) {
            // The speaker can exit at any moment, and the next check is far off.
            (PortState::Listening, false) => {
                self.port.has_listened = true;
                self.port.next_check = None;
            }
            (PortState::Listening, true) => {}
            // A firewall rejects the port, or the speaker has not opened it.
            (PortState::Closed, false) => return,
            (PortState::Closed, true) => self.exited(Proof::Forgeable),
        }
        if let (Phase::KernelSilent(since), Some(_)) = (self.phase, self.reported_since) {
            self.phase = Phase::Restarting(since);
        }
        self.discard_misses();
    }

    pub(super) fn discard_misses(&mut self) {
        self.port.misses.reset();
    }

    /// Whether other peers report the restart. The restart timer runs from the first report, so
    /// that a node which detects the restart late does not keep the IPs in place for longer.
    pub(super) fn set_reported(&mut self, is_reported: bool, now: Instant) {
        if !matches!(self.phase, Phase::Running | Phase::KernelSilent(_)) {
            return;
        }
        if is_reported && self.reported_since.is_none() {
            self.port.next_check = None;
        }
        self.reported_since = is_reported.then(|| self.reported_since.unwrap_or(now));
    }

    /// Takes over a restart whose reporters have exited too. They had checked the kernel, and
    /// `last`, the start that exited, had announced its restart in gossip.
    pub(super) fn adopt(&mut self, last: &Member) {
        self.generation = last.generation;
        self.was_alive = true;
        self.port.has_listened = true;
        self.exited(Proof::Authentic);
    }

    /// The node's kubelet reports that the speaker has exited.
    pub(super) fn confirm(&mut self) {
        if matches!(self.phase, Phase::Exited | Phase::Restarting(_)) {
            self.proof = Proof::Authentic;
        }
    }

    /// No kubelet will start the next speaker.
    pub(super) const fn give_up(&mut self, now: Instant) {
        if !matches!(self.phase, Phase::Expired(_)) {
            self.phase = Phase::Expired(now);
        }
    }

    /// The peer is down in gossip and on the LAN: returns whether the watch is over. It must end
    /// because a rebooting kernel refuses connections too, when the IPs have long moved. It goes on
    /// while a pending port check may still show that only the speaker has exited.
    pub(super) fn ends_with_peer(&self, now: Instant) -> bool {
        self.is_running() && (self.port.misses.since.is_none() || self.port.is_silent(now))
    }

    /// Runs the restart timer, which expires after `limit`.
    pub(super) fn poll(&mut self, limit: Duration, now: Instant) {
        let since = match self.phase {
            Phase::Exited => self.reported_since.unwrap_or(now),
            Phase::Restarting(since) => since,
            Phase::Running | Phase::KernelSilent(_) | Phase::Expired(_) => return,
        };
        self.phase = if now >= since + limit {
            Phase::Expired(since)
        } else if self.port.is_silent(now) {
            self.reported_since = None;
            Phase::KernelSilent(since)
        } else {
            Phase::Restarting(since)
        };
    }

    /// Ends a restart that rests on forged refusals: gossip still hears the speaker, and its
    /// `last_reply` on the LAN is newer than the restart. Without that reply, each refusal could
    /// delay the failover of a dead LAN port again.
    pub(super) fn dismiss_if_forged(&mut self, last_reply: Option<Instant>, now: Instant) {
        let (Phase::Restarting(since) | Phase::KernelSilent(since) | Phase::Expired(since)) =
            self.phase
        else {
            return;
        };
        if self.is_alive && self.is_unproven(since, now) && last_reply > Some(since) {
            self.phase = Phase::Running;
            self.reported_since = None;
            self.port.check_afresh();
        }
    }

    /// Counts a port check and returns its address, if a check is due. `is_retrying` says whether
    /// the peer misses our probes.
    pub(super) fn check(&mut self, is_retrying: bool, now: Instant) -> Option<SocketAddr> {
        let is_wanted = self.needs_checks() || (self.is_running() && is_retrying);
        let port = &mut self.port;
        if !is_wanted || port.next_check.is_some_and(|next| now < next) {
            return None;
        }
        let backoff = FIRST_PORT_BACKOFF.saturating_mul(1 << port.misses.count.min(8));
        port.next_check = Some(if port.has_listened {
            now + RETRY_INTERVAL
        } else {
            now + backoff.min(MAX_PORT_BACKOFF)
        });
        port.misses.probe_sent(now);
        Some(port.address)
    }

    /// When the next port check is due, unless the peer misses a probe first.
    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.port.next_check.filter(|_| self.needs_checks())
    }

    /// Whether we check the port even while the peer replies to probes. We verify what other peers
    /// report, because their reports end if we are cut off from them.
    const fn needs_checks(&self) -> bool {
        match self.phase {
            Phase::Running => !self.port.has_listened || self.reported_since.is_some(),
            Phase::Exited | Phase::Restarting(_) => true,
            Phase::KernelSilent(_) => self.reported_since.is_some(),
            Phase::Expired(_) => false,
        }
    }

    /// The speaker has exited or is about to. That starts a restart only if we can check the kernel.
    fn exited(&mut self, proof: Proof) {
        self.proof = self.proof.max(proof);
        if self.is_running() && self.port.has_listened {
            self.phase = Phase::Exited;
            self.port.check_afresh();
        }
    }

    /// Whether only refusals indicate the restart, and `UNCONFIRMED_RESTART` has passed.
    fn is_unproven(&self, since: Instant, now: Instant) -> bool {
        self.proof == Proof::Forgeable && now >= since + UNCONFIRMED_RESTART
    }
}

#[cfg(test)]
mod tests;
