//! Whether this node forwards, and why not. Pure.

use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Feature, ProxyRules, Reply};

use crate::layer2::forwarder_key::Forwarder;

/// A forwarder that is silent for longer counts as restarting.
pub(crate) const SILENCE: Duration = Duration::from_secs(3);
/// The lease when `--restart-limit-seconds` is shorter.
const SHORTEST_LEASE: Duration = Duration::from_secs(15);

/// For how long after the last update the rules are certainly active. The forwarder renews its lease only now
/// and then.
pub(super) fn guaranteed_lease(lease: Duration) -> Duration {
    lease * 4 / 5
}

/// What this node does about forwarding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status<'a> {
    Off,
    /// The forwarder does not answer, but its last rules are still active.
    Waiting,
    Active,
    /// The node passes no packets on, for this reason.
    Failed(&'a str),
}

const NO_ANSWER: &str =
    "the container `forwarder` of the speaker's pod does not answer. Read its log";

impl<'a> Status<'a> {
    /// What the peers learn.
    pub(crate) const fn key(self) -> Option<Forwarder> {
        match self {
            Self::Off | Self::Failed(_) => None,
            Self::Waiting => Some(Forwarder::Starting),
            Self::Active => Some(Forwarder::Ready),
        }
    }

    /// The cause and the fix, unless the node forwards.
    pub(crate) const fn problem(self) -> Option<&'a str> {
        match self {
            Self::Off => Some(
                "the speaker's pod has no forwarder. Set the Helm value forwarding.enabled to true or remove the component `no-forwarding`, and let the rollout finish",
            ),
            Self::Waiting => Some(NO_ANSWER),
            Self::Active => None,
            Self::Failed(problem) => Some(problem),
        }
    }
}

/// The evidence about a node that has a forwarder.
#[derive(Debug)]
pub(crate) struct Health {
    /// How long the rules outlive the last update.
    pub(crate) lease: Duration,
    reply: Reply,
    replied: Instant,
}

impl Health {
    pub(crate) fn new(restart_limit: Duration, now: Instant) -> Self {
        Self {
            lease: restart_limit.max(SHORTEST_LEASE),
            reply: Reply::SendAll,
            replied: now,
        }
    }

    pub(crate) fn replied(&mut self, reply: Reply, now: Instant) {
        self.reply = reply;
        self.replied = now;
    }

    /// Whether this node passes packets on.
    pub(crate) fn status(&self, now: Instant) -> Status<'_> {
        match &self.reply {
            Reply::Applied { missing, .. } if missing.contains_key(&Feature::Forward) => {
                Status::Failed(&missing[&Feature::Forward])
            }
            Reply::Applied { .. } if self.is_responsive(now) => Status::Active,
            // The peers must stop using this node before its lease ends.
            _ if now < self.replied + guaranteed_lease(self.lease) => Status::Waiting,
            _ => Status::Failed(NO_ANSWER),
        }
    }

    /// The features that the forwarder has just confirmed.
    pub(crate) fn features(&self, now: Instant) -> Vec<Feature> {
        let works = |feature: &Feature| match &self.reply {
            Reply::Applied { missing, .. } => !missing.contains_key(feature),
            Reply::SendAll => false,
        };
        let is_recent = self.is_responsive(now);
        let all = Feature::ALL.into_iter();
        all.filter(|feature| is_recent && works(feature)).collect()
    }

    /// Whether a detour is known to take effect.
    pub(crate) fn can_detour(&self, now: Instant) -> bool {
        self.kube_proxy() == ProxyRules::Seen && self.features(now).contains(&Feature::Detour)
    }

    /// What the forwarder last knew about kube-proxy's rules.
    pub(crate) const fn kube_proxy(&self) -> ProxyRules {
        match self.reply {
            Reply::Applied { kube_proxy, .. } => kube_proxy,
            Reply::SendAll => ProxyRules::Unseen,
        }
    }

    /// Whether the peers may send their probes for a source filter to this node.
    pub(crate) fn answers_probes(&self, now: Instant) -> bool {
        self.is_responsive(now)
            && matches!(
                self.reply,
                Reply::Applied {
                    answers_probes: true,
                    ..
                }
            )
    }

    /// Why the rules for the pools' gateways do not apply.
    pub(crate) fn gateway_problem(&self, now: Instant) -> Option<&str> {
        match &self.reply {
            _ if now >= self.replied + guaranteed_lease(self.lease) => Some(NO_ANSWER),
            Reply::Applied {
                gateway_problem, ..
            } => gateway_problem.as_deref(),
            Reply::SendAll => None,
        }
    }

    /// Whether the forwarder has just replied.
    pub(crate) fn is_responsive(&self, now: Instant) -> bool {
        now < self.replied + SILENCE
    }

    /// The cause and the fix for the last feature that the forwarder lacks.
    pub(crate) fn problem(&self) -> Option<&str> {
        match &self.reply {
            Reply::Applied { missing, .. } => missing.values().next_back().map(String::as_str),
            Reply::SendAll => None,
        }
    }
}
