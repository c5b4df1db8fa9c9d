//! Groups the history's facts into incidents, and selects them. Pure.

mod rows;
#[cfg(test)]
mod tests;
pub(crate) mod words;

use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::history::{
    End, Fact, Gap, Lack, MAX_NAMED, Millis, MoveCause, Record, SKEW, Sign, What,
};
use jiff::Timestamp;
use jiff::tz::TimeZone;

pub(crate) use self::rows::{nothing, table};

/// An effect follows its cause within this time.
const SOON: Millis = 5_000;
/// The pods of a node that shuts down stop within this time.
const SHUTDOWN: Millis = 120_000;
/// A kubelet reports its boot within this time.
const BOOT: Millis = 600_000;
/// How many earlier incidents can be the cause of a fact.
const CANDIDATES: usize = 64;

pub(crate) enum Scope {
    All,
    Namespace(String),
    /// `NAMESPACE/NAME`
    Service(String),
    Address(IpAddr),
    Node(String),
}

pub(crate) struct Clock {
    pub(crate) now: Millis,
    pub(crate) zone: TimeZone,
}

/// A cause with its effects, or a fact without a known cause.
pub(crate) struct Incident<'a> {
    pub(crate) head: &'a Fact,
    /// They include the head, if that is an effect itself.
    pub(crate) effects: Vec<&'a Fact>,
    pub(crate) scope: &'a Scope,
}

impl Clock {
    pub(crate) fn before(&self, time: Duration) -> Millis {
        self.now
            .saturating_sub(time.as_millis().try_into().unwrap_or(Millis::MAX))
    }

    /// A time in the user's zone, in a format of `strftime`.
    pub(crate) fn local(&self, time: Millis, format: &str) -> String {
        timestamp(time)
            .to_zoned_datetime(self.zone.clone())
            .strftime(format)
            .to_string()
    }
}

fn timestamp(time: Millis) -> Timestamp {
    Timestamp::from_millisecond(time).unwrap_or(Timestamp::MAX)
}

impl Scope {
    /// Whether a Service with these addresses is of interest.
    pub(crate) fn covers<'a>(
        &self,
        service: &str,
        ips: impl IntoIterator<Item = &'a IpAddr>,
    ) -> bool {
        match self {
            Self::All | Self::Node(_) => true,
            Self::Namespace(wanted) => service
                .split_once('/')
                .is_some_and(|(namespace, _)| namespace == wanted),
            Self::Service(wanted) => service == wanted,
            Self::Address(wanted) => ips.into_iter().any(|ip| ip == wanted),
        }
    }

    /// A fact that names only some of its Services may concern any Service.
    fn is_concerned_by(&self, what: &What) -> bool {
        match (self, what) {
            (Self::All, _) | (_, What::Gap(_)) => true,
            (Self::Node(wanted), What::Moves { from, to, .. }) => {
                from.as_ref() == Some(wanted) || to.contains_key(wanted)
            }
            (
                Self::Node(wanted),
                What::Node { node, .. }
                | What::Boot { node }
                | What::Down {
                    lack: Lack::Node(node),
                    ..
                },
            ) => node == wanted,
            (Self::Node(_), _) | (_, What::Boot { .. } | What::Config { .. }) => false,
            // No peer has seen this absence, so none has listed its effects.
            (_, What::Node { signs, .. }) => signs.first() >= Some(&Sign::Stalled),
            (_, What::MoreDown { .. }) => true,
            (_, What::Down { service, ip, .. }) => self.covers(service, [ip]),
            (_, What::Moves { first, .. }) => {
                first.len() == MAX_NAMED
                    || first
                        .iter()
                        .any(|moved| self.covers(&moved.service, [&moved.ip]))
            }
            (_, What::Addresses { first, .. }) => {
                first.len() == MAX_NAMED
                    || first.iter().any(|change| {
                        self.covers(&change.service, change.from.iter().chain(&change.to))
                    })
            }
        }
    }
}

impl Incident<'_> {
    pub(crate) const fn is_gap(&self) -> bool {
        matches!(self.head.what, What::Gap(_))
    }

    fn facts(&self) -> impl Iterator<Item = &Fact> {
        self.effects.iter().copied().chain([self.head])
    }
}

/// The incidents that concern `scope` and were not over before `since`, the newest first. Gaps concern every scope.
pub(crate) fn select<'a>(
    record: &'a Record,
    scope: &'a Scope,
    since: Option<Millis>,
) -> Vec<Incident<'a>> {
    let is_cause = |fact: &&Fact| {
        matches!(
            fact.what,
            What::Node { .. } | What::Config { .. } | What::Gap(_)
        )
    };
    let (causes, effects): (Vec<_>, Vec<_>) = record.facts.iter().partition(is_cause);
    let mut incidents = Vec::from_iter(causes.into_iter().map(|head| Incident {
        head,
        effects: Vec::new(),
        scope,
    }));
    let mut alone = Vec::new();
    for fact in effects {
        let earlier = incidents
            .partition_point(|incident| incident.head.began <= fact.began.saturating_add(SOON));
        let candidates = incidents[earlier.saturating_sub(CANDIDATES)..earlier].iter_mut();
        let causes = candidates.filter(|incident| explains(incident.head, fact));
        match causes
            .min_by_key(|incident| (incident.is_gap(), incident.head.began.abs_diff(fact.began)))
        {
            Some(incident) => incident.effects.push(fact),
            None => alone.push(Incident {
                head: fact,
                effects: vec![fact],
                scope,
            }),
        }
    }
    incidents.append(&mut alone);
    incidents.retain(|incident| {
        incident
            .facts()
            .any(|fact| scope.is_concerned_by(&fact.what))
            && incident
                .facts()
                .any(|fact| fact.end == End::Open || fact.end.time() >= since)
    });
    incidents.sort_by_key(|incident| std::cmp::Reverse(incident.head.began));
    incidents
}

fn explains(cause: &Fact, effect: &Fact) -> bool {
    let delay = effect.began.saturating_sub(cause.began);
    let begins_by = |margin: Millis| {
        delay >= -2 * SKEW
            && cause
                .end
                .time()
                .is_none_or(|end| effect.began <= end.saturating_add(margin))
    };
    match (&cause.what, &effect.what) {
        (What::Node { node, signs }, what) => match what {
            What::Moves { from, cause, .. } => {
                from.as_ref() == Some(node)
                    && matches!(cause, MoveCause::Failover | MoveCause::HandOver)
                    && begins_by(SKEW)
            }
            What::Down {
                lack: Lack::Node(host),
                ..
            } => host == node && begins_by(SKEW),
            What::Down { .. } => {
                signs.contains(&Sign::Shutdown) && delay <= SHUTDOWN && begins_by(SKEW)
            }
            What::MoreDown { .. } => delay <= SHUTDOWN && begins_by(SKEW),
            What::Boot { node: booted } => {
                booted == node
                    && begins_by(if signs.contains(&Sign::NewBoot) {
                        BOOT
                    } else {
                        SOON
                    })
            }
            _ => false,
        },
        (What::Config { .. }, What::Addresses { .. }) => delay.abs() <= 2 * SKEW,
        (
            What::Config { .. },
            What::MoreDown { .. }
            | What::Down {
                lack: Lack::Owner, ..
            },
        ) => delay.abs() <= SOON,
        (What::Gap(Gap::NoController), What::Boot { .. }) => begins_by(BOOT),
        _ => false,
    }
}
