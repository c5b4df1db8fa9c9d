//! The status of each `IPAddressPool`, and a warning when a pool fills up. Pure.

pub(super) mod cluster;
pub(super) mod quarantine;
mod withheld;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::pool::IPAddressPoolStatus;
use ferrolb_core::change::Change;
use ferrolb_core::names::API_SERVICE;
use ferrolb_core::range::Family;

use super::action::{Action, BackgroundWrite, PoolNotice};
use crate::allocator::{Allocator, Usage};
use crate::decide::list;
use withheld::WithheldWarnings;

/// The least time between two writes of one pool's status.
const PAUSE: Duration = Duration::from_secs(1);

/// The least time after a write that failed.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);

/// How full, in percent, a pool is when a warning is due.
const LEVELS: [u128; 3] = [75, 90, 100];

/// How far, in points of percent, usage must fall below a level before reaching
/// it again counts.
const HYSTERESIS: u128 = 5;

/// The least time between two warnings of one level, for pools so small that
/// one address more or less is beyond the hysteresis.
const REPEAT_AFTER: Duration = Duration::from_secs(600);

/// An `IPAddressPool` in our namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolObject {
    pub name: String,
    pub uid: String,
    /// The status that the object shows.
    pub shown: Option<IPAddressPoolStatus>,
}

/// The IPAddressPool objects, and what has been reported about each.
#[derive(Debug, Default)]
pub(super) struct Pools {
    /// Whether it is known which pools are objects.
    listed: bool,
    objects: BTreeMap<String, PoolObject>,
    /// Pools whose status is being written.
    writing: BTreeSet<String>,
    /// When the status of a pool may be written again.
    not_before: BTreeMap<String, Duration>,
    /// When the next postponed status may be written.
    due: Option<Duration>,
    /// The allocator's revision at the last report; `None` if the objects have changed
    /// since.
    reported: Option<u64>,
    alarms: BTreeMap<(String, Family), UsageAlarm>,
    withheld: WithheldWarnings,
}

impl Pools {
    /// Stores a change of the objects.
    pub(super) fn apply(&mut self, change: Change<PoolObject, String>) {
        self.reported = None;
        match change {
            Change::Apply(object) => {
                self.objects.insert(object.name.clone(), object);
            }
            Change::Delete(name) => {
                self.objects.remove(&name);
                self.not_before.remove(&name);
            }
            Change::Reset(all) => {
                let all = all.into_iter();
                self.objects = all.map(|object| (object.name.clone(), object)).collect();
                self.listed = true;
            }
        }
    }

    /// Ends a write. After a success, `written` has the object's uid and its new status.
    pub(super) fn write_ended(
        &mut self,
        name: &str,
        written: Option<(&str, IPAddressPoolStatus)>,
        now: Duration,
    ) {
        self.reported = None;
        self.writing.remove(name);
        let Some((uid, counts)) = written else {
            self.not_before
                .insert(name.to_owned(), now + PAUSE_AFTER_FAILURE);
            return;
        };
        let object = self.objects.get_mut(name);
        if let Some(object) = object.filter(|object| object.uid == uid) {
            object.shown = Some(counts);
        }
    }

    /// When a postponed status may be written.
    pub(super) fn next_timeout(&self) -> Option<Duration> {
        self.due
    }

    /// A warning about a host that answers for many addresses of pools.
    pub(super) fn proxy_arp_warning(
        &self,
        mac: &str,
        ips: &BTreeSet<IpAddr>,
        allocator: &Allocator,
    ) -> Action {
        let pool = ips.first().and_then(|ip| allocator.pool_of(*ip));
        let pool = pool.map(|index| allocator.pool(index).name.clone());
        let pool = pool.unwrap_or_default();
        let named: Vec<_> = ips.iter().copied().collect();
        let note = format!(
            "Host {mac} answers for {} at once. If the host belongs to another cluster, give each cluster its own range. If the host is a router with proxy ARP, turn that off for this pool, or let speakers ignore the router (--ignore-macs)",
            list(&named)
        );
        self.notice(pool, "ProxyARP", note)
    }

    /// A warning at the object of a pool, or else at the ConfigMap.
    pub(super) fn notice(&self, pool: String, reason: &'static str, note: String) -> Action {
        Action::NotifyPool(PoolNotice {
            uid: self.objects.get(&pool).map(|object| object.uid.clone()),
            pool,
            reason,
            note,
        })
    }

    /// The status writes and warnings for the present usage. There are none before the list of
    /// IPAddressPools has arrived, because the warnings refer to those objects.
    pub(super) fn report(&mut self, allocator: &mut Allocator, now: Duration) -> Vec<Action> {
        let unchanged = self.reported == Some(allocator.revision());
        if !self.listed || (unchanged && self.due.is_none_or(|due| due > now)) {
            return Vec::new();
        }
        self.reported = Some(allocator.revision());
        let warnings = self.withheld.update(allocator).into_iter();
        let warnings = warnings.map(|((pool, reason), note)| self.notice(pool, reason, note));
        let mut actions: Vec<Action> = warnings.collect();
        let usage = allocator.usage();
        let mut counts: BTreeMap<&str, IPAddressPoolStatus> = BTreeMap::new();
        for (pool, usage) in usage {
            add_usage(counts.entry(pool).or_default(), usage);
            let notice = self.warn(pool, usage, now);
            actions.extend(notice.map(Action::NotifyPool));
        }
        self.alarms
            .retain(|(pool, _), _| counts.contains_key(&**pool));
        self.due = None;
        for (pool, counts) in counts {
            actions.extend(self.write(pool, counts, now).map(Action::Background));
        }
        actions
    }

    fn warn(&mut self, pool: &str, usage: Usage, now: Duration) -> Option<PoolNotice> {
        // This pool is meant to be full.
        if pool == API_SERVICE {
            return None;
        }
        let place = (pool.to_owned(), usage.family);
        let level = self.alarms.entry(place).or_default().update(usage, now)?;
        Some(PoolNotice {
            pool: pool.to_owned(),
            uid: self.objects.get(pool).map(|object| object.uid.clone()),
            reason: match level {
                100 => "PoolExhausted",
                _ => "PoolUsageHigh",
            },
            note: note(pool, level, usage),
        })
    }

    fn write(
        &mut self,
        pool: &str,
        counts: IPAddressPoolStatus,
        now: Duration,
    ) -> Option<BackgroundWrite> {
        let object = self.objects.get(pool)?;
        if object.shown == Some(counts) || self.writing.contains(pool) {
            return None;
        }
        let not_before = self.not_before.get(pool).copied().unwrap_or_default();
        if not_before > now {
            self.due = Some(self.due.map_or(not_before, |due| due.min(not_before)));
            return None;
        }
        self.writing.insert(pool.to_owned());
        self.not_before.insert(pool.to_owned(), now + PAUSE);
        Some(BackgroundWrite::PoolStatus {
            name: pool.to_owned(),
            uid: object.uid.clone(),
            counts,
        })
    }
}

/// Writes one family's usage into the status. The counts saturate at `i64::MAX`.
fn add_usage(status: &mut IPAddressPoolStatus, usage: Usage) {
    let number = |count: u128| i64::try_from(count).unwrap_or(i64::MAX);
    let (assigned, available) = match usage.family {
        Family::V4 => (&mut status.assigned_ipv4, &mut status.available_ipv4),
        Family::V6 => (&mut status.assigned_ipv6, &mut status.available_ipv6),
    };
    *assigned = number(usage.used);
    *available = number(usage.free());
}

/// The warnings of one pool and family.
#[derive(Debug, Default)]
struct UsageAlarm {
    /// The highest level that usage has reached and not clearly left; 0 for none.
    level: u128,
    /// When each level was last reported.
    reported: BTreeMap<u128, Duration>,
}

impl UsageAlarm {
    /// Records the usage, and returns the level if a warning is due.
    fn update(&mut self, usage: Usage, now: Duration) -> Option<u128> {
        let reached = LEVELS
            .into_iter()
            .rev()
            .find(|level| reaches(usage, *level));
        let reached = reached.unwrap_or_default();
        if reached <= self.level {
            // Lower the level only once usage has fallen below it by the hysteresis.
            let still_applies =
                |level: &u128| *level <= reached || !is_below(usage, *level - HYSTERESIS);
            let raised = LEVELS
                .into_iter()
                .rev()
                .filter(|level| *level <= self.level);
            self.level = raised.into_iter().find(still_applies).unwrap_or_default();
            return None;
        }
        self.level = reached;
        let may_repeat = self
            .reported
            .get(&reached)
            .is_none_or(|at| *at + REPEAT_AFTER <= now);
        may_repeat.then(|| {
            self.reported.insert(reached, now);
            reached
        })
    }
}

/// Whether at least `percent` of the addresses are assigned or withheld.
fn reaches(usage: Usage, percent: u128) -> bool {
    usage.total > 0 && !is_below(usage, percent)
}

fn is_below(usage: Usage, percent: u128) -> bool {
    let taken = usage.total - usage.free();
    taken.saturating_mul(100) < usage.total.saturating_mul(percent)
}

fn note(pool: &str, level: u128, usage: Usage) -> String {
    let Usage {
        family,
        total,
        used,
        withheld,
    } = usage;
    let withheld_note = match withheld {
        0 => String::new(),
        _ => format!(", {withheld} withheld because they are in use elsewhere"),
    };
    match level {
        100 => {
            format!(
                "Pool {pool} has no free {family} address: {used} of {total} assigned{withheld_note}. Add addresses to the pool"
            )
        }
        _ => format!(
            "Pool {pool} is {level}% full for {family}: {used} of {total} addresses assigned{withheld_note}, {} free",
            usage.free()
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ferrolb_core::range::Family::{V4, V6};

    use super::{IPAddressPoolStatus, UsageAlarm, add_usage, note};
    use crate::allocator::Usage;

    fn usage(used: u128, total: u128) -> Usage {
        Usage {
            family: V4,
            total,
            used,
            withheld: 0,
        }
    }

    /// The levels reported while usage goes through these, a second apart.
    fn reported(total: u128, course: &[u128]) -> Vec<Option<u128>> {
        let mut alarm = UsageAlarm::default();
        let steps = course.iter().zip(0..);
        let steps = steps
            .map(|(used, second)| alarm.update(usage(*used, total), Duration::from_secs(second)));
        steps.collect()
    }

    #[test]
    fn each_level_is_reported_once_on_the_way_up() {
        let reported = reported(100, &[10, 74, 75, 80, 89, 90, 99, 100]);
        let expected = [None, None, Some(75), None, None, Some(90), None, Some(100)];
        assert_eq!(reported, expected);
    }

    #[test]
    fn a_leap_reports_the_highest_level_only() {
        assert_eq!(reported(100, &[0, 95, 96]), [None, Some(90), None]);
        assert_eq!(reported(1, &[0, 1]), [None, Some(100)]);
    }

    #[test]
    fn usage_that_oscillates_around_a_level_is_reported_once() {
        assert_eq!(
            reported(100, &[75, 74, 75, 71, 75]),
            [Some(75), None, None, None, None]
        );
        // One address is more than the hysteresis here, so time is what helps.
        assert_eq!(
            reported(4, &[4, 3, 4, 3, 4]),
            [Some(100), None, None, None, None]
        );
    }

    #[test]
    fn a_level_reached_again_after_a_real_fall_is_reported_again() {
        let mut alarm = UsageAlarm::default();
        let mut at = |used, second| alarm.update(usage(used, 100), Duration::from_secs(second));
        assert_eq!(at(90, 0), Some(90));
        assert_eq!(at(60, 1), None);
        assert_eq!(at(76, 2), Some(75));
        assert_eq!(at(92, 700), Some(90));
    }

    #[test]
    fn an_address_in_quarantine_is_not_free() {
        let mut alarm = UsageAlarm::default();
        let withheld = Usage {
            withheld: 1,
            ..usage(3, 4)
        };
        assert_eq!(alarm.update(withheld, Duration::ZERO), Some(100));
        assert_eq!(
            note("lan", 100, withheld),
            "Pool lan has no free IPv4 address: 3 of 4 assigned, \
             1 withheld because they are in use elsewhere. Add addresses to the pool"
        );
    }

    #[test]
    fn counts_beyond_sixty_three_bits_stop_at_the_highest_number() {
        let mut counts = IPAddressPoolStatus::default();
        add_usage(
            &mut counts,
            Usage {
                family: V6,
                total: u128::MAX,
                used: 2,
                withheld: 0,
            },
        );
        assert_eq!((counts.assigned_ipv6, counts.available_ipv6), (2, i64::MAX));
        assert_eq!((counts.assigned_ipv4, counts.available_ipv4), (0, 0));
    }
}
