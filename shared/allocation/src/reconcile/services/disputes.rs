//! Services whose addresses another controller writes, too. Each time it replaces ours,
//! they are written again, a few times at once and then after growing pauses: two
//! controllers that answer each other at once would load the API server without end. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_api::reason::Reason;
use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;

use crate::decide::{ConditionChange, Decision, list};
use crate::service::{Condition, ConditionStatus, ServiceView};

/// How often a write of the other controller is answered at once.
const ROUNDS_WITHOUT_PAUSE: u32 = 3;

/// The first pause; each is twice as long as the one before.
const FIRST_PAUSE: Duration = Duration::from_secs(10);

const LONGEST_PAUSE: Duration = Duration::from_secs(600);

/// A dispute is over when the other controller has been silent for this long.
const DISPUTE_TIMEOUT: Duration = Duration::from_secs(1200);

/// One Service that two controllers write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::reconcile) struct Dispute {
    /// The field manager of the other controller's write.
    pub(in crate::reconcile) writer: String,
    /// How often the other controller has replaced our addresses, and when it last did.
    rounds: u32,
    last: Duration,
    /// The end of the pause, during which the other controller's addresses stay.
    until: Duration,
}

#[derive(Debug, Default)]
pub(in crate::reconcile) struct Disputes {
    by_service: BTreeMap<ObjectKey, Dispute>,
    due: Deadlines<ObjectKey, Duration>,
}

impl Disputes {
    /// Another controller has replaced addresses that this one wrote. Returns the
    /// dispute when its first pause begins.
    pub(in crate::reconcile) fn overwritten(
        &mut self,
        key: &ObjectKey,
        writer: Option<&str>,
        now: Duration,
    ) -> Option<&Dispute> {
        let writer = writer.unwrap_or("unknown");
        let known = self.by_service.remove(key);
        self.due.remove(key);
        let known = known.filter(|known| known.last + DISPUTE_TIMEOUT > now);
        let rounds = known.map_or(0, |known| known.rounds).saturating_add(1);
        let pause = match rounds.checked_sub(ROUNDS_WITHOUT_PAUSE + 1) {
            None => Duration::ZERO,
            Some(pauses) => {
                let factor = 1_u32.checked_shl(pauses).unwrap_or(u32::MAX);
                FIRST_PAUSE.saturating_mul(factor).min(LONGEST_PAUSE)
            }
        };
        let until = now + pause;
        if !pause.is_zero() {
            self.due.set(key.clone(), until);
        }
        let dispute = self.by_service.entry(key.clone()).or_insert(Dispute {
            writer: writer.to_owned(),
            rounds,
            last: now,
            until,
        });
        (rounds == ROUNDS_WITHOUT_PAUSE + 1).then_some(dispute)
    }

    /// The dispute about a Service whose status is left as it is for now.
    pub(in crate::reconcile) fn paused(&self, key: &ObjectKey, now: Duration) -> Option<&Dispute> {
        let dispute = self.by_service.get(key);
        dispute.filter(|dispute| dispute.until > now)
    }

    pub(in crate::reconcile) fn end(&mut self, key: &ObjectKey) {
        self.by_service.remove(key);
        self.due.remove(key);
    }

    /// The Services whose pause is over, each once.
    pub(in crate::reconcile) fn take_due(&mut self, now: Duration) -> Vec<ObjectKey> {
        self.due.take_due(now)
    }

    /// When the next pause ends.
    pub(in crate::reconcile) fn next_timeout(&self) -> Option<Duration> {
        self.due.next_timeout()
    }
}

impl Dispute {
    /// The decision without its write of addresses, and with a condition that names the
    /// other controller.
    pub(in crate::reconcile) fn postpone(
        &self,
        decision: Decision,
        view: &ServiceView,
    ) -> Decision {
        let ours = decision.write.as_deref().unwrap_or_default();
        let text = self.text(&list(ours), &list(&view.status));
        let condition = Condition::new(ConditionStatus::False, Reason::OtherProvider, text);
        let shown = view.allocated.as_ref();
        Decision {
            write: None,
            released: Vec::new(),
            formers: BTreeMap::new(),
            condition: ConditionChange::to(condition, shown),
            ..decision
        }
    }

    /// The message of the condition and of the Event.
    pub(in crate::reconcile) fn text(&self, ours: &str, theirs: &str) -> String {
        let or_nothing = |list: &str| {
            if list.is_empty() {
                "nothing".to_owned()
            } else {
                list.to_owned()
            }
        };
        format!(
            "Another controller, {}, also writes the addresses of this Service: it replaced {} by {}. \
             Set spec.loadBalancerClass, or disable the other controller",
            provider(&self.writer),
            or_nothing(ours),
            or_nothing(theirs),
        )
    }
}

/// Providers of load balancers by the beginning of the name under which they write.
const PROVIDERS: [(&str, &str); 8] = [
    ("k3s", "K3s ServiceLB"),
    ("rke2", "RKE2 ServiceLB"),
    ("controller", "MetalLB"),
    ("kube-vip", "kube-vip"),
    ("cilium-operator", "Cilium LB IPAM"),
    ("cloud-provider-kind", "cloud-provider-kind"),
    ("cloud-controller-manager", "a cloud controller manager"),
    ("openelb", "OpenELB"),
];

/// The provider that writes under this name, if it is a known one.
pub(in crate::reconcile) fn known_provider(writer: &str) -> Option<&'static str> {
    let mut providers = PROVIDERS.iter();
    let known = providers.find(|(prefix, _)| writer.starts_with(prefix))?;
    Some(known.1)
}

fn provider(writer: &str) -> String {
    match known_provider(writer) {
        Some(name) => format!("{name} ({writer})"),
        None => writer.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{DISPUTE_TIMEOUT, Disputes, FIRST_PAUSE, LONGEST_PAUSE, ROUNDS_WITHOUT_PAUSE};
    use crate::tests::key;

    #[test]
    fn pauses_begin_after_a_few_rounds_and_grow_up_to_a_bound() {
        let mut disputes = Disputes::default();
        let (web, mut now) = (key("web"), Duration::ZERO);
        let mut pauses = Vec::new();
        for _ in 0..ROUNDS_WITHOUT_PAUSE + 9 {
            disputes.overwritten(&web, Some("k3s"), now);
            let next = disputes.next_timeout().unwrap_or(now);
            pauses.push((next - now).as_secs());
            now = next;
            disputes.take_due(now);
            assert_eq!(disputes.paused(&web, now), None);
        }
        assert_eq!(pauses, [0, 0, 0, 10, 20, 40, 80, 160, 320, 600, 600, 600]);
        assert!(FIRST_PAUSE < LONGEST_PAUSE && LONGEST_PAUSE < DISPUTE_TIMEOUT);
    }

    #[test]
    fn the_first_pause_is_reported_once_and_silence_ends_the_dispute() {
        let mut disputes = Disputes::default();
        let web = key("web");
        let mut round = |now| disputes.overwritten(&web, Some("k3s"), now).is_some();
        let reported: Vec<_> = (0..6).map(|_| round(Duration::ZERO)).collect();
        assert_eq!(reported, [false, false, false, true, false, false]);
        assert!(!round(DISPUTE_TIMEOUT));
        assert_eq!(disputes.paused(&web, DISPUTE_TIMEOUT), None);
        disputes.end(&web);
        assert_eq!(disputes.next_timeout(), None);
    }
}
