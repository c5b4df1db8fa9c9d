//! How an IP is probed before this node takes it, or answers for it again.

use std::time::{Duration, Instant};

use super::{Action, Cause, Context, IpState, Phase};

/// When an IP that had to wait for other probes to end tries again.
const PROBE_PAUSE: Duration = Duration::from_millis(100);

/// Whether this node probes an IP before it takes it, or waits to do so because it is new.
pub(in super::super) fn is_undecided(state: &IpState) -> bool {
    let waits = state.is_idle() && state.candidacy.orphan_since.is_some();
    matches!(state.phase, Phase::Probing { .. }) || (waits && state.history.is_fresh())
}

/// Ends the test of a new IP in favour of another member; false if there is none. It begins anew
/// unless that one takes the IP, or reports a foreign host.
pub(in super::super) fn give_way(state: &mut IpState, ctx: &Context<'_>) -> bool {
    let is_tested = matches!(state.phase, Phase::Probing { cause, .. } if cause == Cause::Fresh);
    if is_tested {
        state.phase = Phase::Idle;
        state.candidacy.foreign = None;
        state.candidacy.answered_at = Some(ctx.now);
        state.candidacy.wait_until = Some(ctx.now + ctx.timing.retry_delay);
    }
    is_tested
}

impl IpState {
    pub(super) fn probe(&mut self, cause: Cause, time: Duration, ctx: &mut Context<'_>) {
        if !ctx.may_probe {
            self.candidacy.wait_until = Some(ctx.now + PROBE_PAUSE);
            return;
        }
        let (ip, from, until) = (ctx.ip, ctx.now, ctx.now + time);
        self.phase = Phase::Probing { until, cause };
        ctx.act(Action::Probe { ip, from, until });
    }

    /// An owned IP is not answered for until probes from `from` on show no other owner.
    pub(in super::super) fn verify(&mut self, from: Instant, ctx: &mut Context<'_>) {
        let until = from + ctx.timing.probe_time;
        match self.phase {
            Phase::Owning { epoch } | Phase::Verifying { epoch, .. } => {
                self.phase = Phase::Verifying { epoch, until };
                let ip = ctx.ip;
                ctx.act(Action::Probe { ip, from, until });
            }
            Phase::Probing { .. } | Phase::Idle => {}
        }
    }

    /// This node stalled: probes may not have been sent, or their answers missed. The nodes that
    /// come first for a new IP may have stalled, too, and get their time once more.
    pub(in super::super) fn start_over(&mut self, ctx: &Context<'_>) {
        if self.history.is_fresh() {
            self.candidacy.orphan_since = Some(ctx.now);
        }
        if !self.is_idle() {
            self.phase = Phase::Idle;
            self.candidacy.wait_until = Some(ctx.now);
        }
    }
}
