//! The sentences of the history. Pure.

use std::collections::BTreeSet;

use ferrolb_api::history::{
    AddressChange, ConfigPart, End, Fact, Gap, Lack, Millis, MoveCause, PoolChange, Sign, What,
};
use ferrolb_core::text::{listed, listed_with};

use super::Incident;
use crate::report::cell::names;

/// How many Services a sentence names.
const NAMED: usize = 3;

pub(crate) fn duration(time: Millis) -> String {
    let seconds = time / 1_000;
    match seconds {
        ..1 => format!("{:.2}s", time as f64 / 1e3),
        1..60 => format!("{:.1}s", time as f64 / 1e3),
        60..3_600 => format!("{}m{}s", seconds / 60, seconds % 60),
        3_600..172_800 => format!("{}h{}m", seconds / 3_600, seconds % 3_600 / 60),
        _ => format!("{}d{}h", seconds / 86_400, seconds % 86_400 / 3_600),
    }
}

/// Empty for a fact without a duration.
pub(crate) fn lasted(fact: &Fact) -> String {
    match (fact.end, fact.lasted()) {
        (End::Open, _) => "ongoing".to_owned(),
        (_, None) => "unknown".to_owned(),
        (_, Some(time)) if time == 0 || matches!(fact.what, What::Addresses { .. }) => {
            String::new()
        }
        (_, Some(time)) => duration(time),
    }
}

/// The incident's type for scripts, and what happened in words.
pub(crate) fn what(incident: &Incident<'_>) -> (&'static str, String) {
    let head = incident.head;
    let (kind, text) = match &head.what {
        What::Node { node, signs } => {
            let has_booted = incident
                .effects
                .iter()
                .any(|fact| matches!(fact.what, What::Boot { .. }));
            let (kind, words) = absence(signs, has_booted, head.end == End::Open);
            (kind, format!("{node} {words}"))
        }
        What::Boot { node } => ("NodeRebooted", format!("{node} has booted")),
        What::Moves { from, cause, .. } => {
            let name = match cause {
                MoveCause::Failover => "failover",
                MoveCause::HandOver => "hand-over",
                MoveCause::Preferred => "move to a preferred node",
                MoveCause::Rebalance => "rebalancing",
                MoveCause::Pods => "move to the pod's node",
            };
            (
                "Move",
                from.as_ref()
                    .map_or(name.to_owned(), |from| format!("{name} from {from}")),
            )
        }
        What::Down { service, lack, .. } => {
            ("ServiceDown", format!("{service} had {}", lacking(lack)))
        }
        What::MoreDown { .. } => ("ServiceDown", "many Services were down".to_owned()),
        What::Addresses { .. } => ("AddressChange", "addresses changed".to_owned()),
        What::Config {
            manager,
            pools,
            parts,
        } => {
            let by = manager.as_ref().map(|manager| format!(" (by {manager})"));
            (
                "ConfigChange",
                configuration(pools, parts) + &by.unwrap_or_default(),
            )
        }
        What::Gap(Gap::Start) => ("Gap", "the history begins".to_owned()),
        What::Gap(Gap::Damaged) => (
            "Gap",
            "the earlier history was damaged, and is lost".to_owned(),
        ),
        What::Gap(Gap::NoController) => (
            "Gap",
            "no controller was active; entries may be missing".to_owned(),
        ),
    };
    (
        kind,
        text + &head
            .repeats
            .map(|repeats| format!(", {} times", repeats.times))
            .unwrap_or_default(),
    )
}

fn absence(
    signs: &BTreeSet<Sign>,
    has_booted: bool,
    is_open: bool,
) -> (&'static str, &'static str) {
    let has = |sign| signs.contains(&sign);
    let has_booted = has_booted || has(Sign::NewBoot);
    match (has(Sign::Shutdown), has_booted) {
        (true, true) => ("NodeRebooted", "rebooted"),
        (true, false) => ("NodeShutDown", "shut down"),
        (false, true) => ("NodeFailed", "failed and booted again"),
        _ if has(Sign::LinkDown) => ("NodeLostLink", "lost its link"),
        _ if has(Sign::Stalled) && has(Sign::KernelSilent) => ("NodePaused", "paused"),
        _ if has(Sign::Isolated) => ("NodeIsolated", "was cut off from the other nodes"),
        _ if has(Sign::KernelSilent) && is_open => ("NodeUnreachable", "is unreachable"),
        _ if has(Sign::KernelSilent) => ("NodeUnreachable", "was unreachable"),
        _ if has(Sign::Stalled) => ("NodeStalled", "or its speaker stood still"),
        _ => ("SpeakerDown", "had no working speaker"),
    }
}

pub(super) fn lacking(lack: &Lack) -> String {
    match lack {
        Lack::Owner => "no eligible node".to_owned(),
        Lack::Pod => "no pod".to_owned(),
        Lack::ReadyPod => "no ready pod".to_owned(),
        Lack::Node(node) => format!("pods only on {node}"),
    }
}

fn configuration(pools: &[PoolChange], parts: &BTreeSet<ConfigPart>) -> String {
    let pools = pools.iter().map(|change| {
        let verb = match (change.from.is_empty(), change.to.is_empty()) {
            (true, _) => "created",
            (_, true) => "deleted",
            _ => "changed",
        };
        format!("pool {} {verb}", change.pool)
    });
    let others = parts.iter().filter_map(|part| match part {
        ConfigPart::Pools => (pools.len() == 0).then_some("pools reordered"),
        ConfigPart::L2Advertisements => Some("L2 advertisements changed"),
        ConfigPart::Bgp => Some("BGP changed"),
    });
    listed(pools.clone().chain(others.map(str::to_owned)), NAMED)
}

pub(super) fn address_change(AddressChange { service, from, to }: &AddressChange) -> String {
    match (&from[..], &to[..]) {
        ([], _) => format!("{service} got {}", names(to)),
        (_, []) => format!("{service} lost {}", names(from)),
        _ => format!("{service}: {} -> {}", names(from), names(to)),
    }
}

/// What the incident did to the Services of its scope.
pub(crate) fn effect(incident: &Incident<'_>) -> String {
    let (mut named, mut rest) = (Vec::new(), Vec::new());
    for fact in &incident.effects {
        match &fact.what {
            What::Moves { to, first, .. } => {
                let count: u64 = to.values().map(|count| u64::from(*count)).sum();
                let own = first
                    .iter()
                    .filter(|moved| incident.scope.covers(&moved.service, [&moved.ip]));
                let time = Some(lasted(fact))
                    .filter(|time| !time.is_empty())
                    .map(|time| format!(" in {time}"));
                let sentence = match Vec::from_iter(own)[..] {
                    [] if first.len() as u64 >= count => continue,
                    [one] if first.len() as u64 >= count => {
                        format!("{} moved to {}", one.service, one.to)
                    }
                    _ => format!(
                        "{count} {} moved to {}",
                        if count == 1 { "address" } else { "addresses" },
                        names(to.keys())
                    ),
                };
                rest.push(sentence + &time.unwrap_or_default());
            }
            What::Down { service, ip, .. } if incident.scope.covers(service, [ip]) => {
                named.push(format!("{service} {}", down(fact)))
            }
            What::MoreDown { count } => rest.push(format!("{count} unnamed addresses were down")),
            What::Addresses { count, first } => {
                let own = first.iter().filter(|change| {
                    incident
                        .scope
                        .covers(&change.service, change.from.iter().chain(&change.to))
                });
                named.extend(own.map(address_change));
                rest.extend(
                    (*count as usize > first.len()).then(|| format!("{count} changes in all")),
                );
            }
            What::Boot { node } if incident.is_gap() => named.push(format!("{node} has booted")),
            _ => {}
        }
    }
    // A Service with both families has two facts.
    named.dedup();
    rest.extend((!named.is_empty()).then(|| listed_with("; ", named, NAMED)));
    rest.join("; ")
}

fn down(fact: &Fact) -> String {
    let times = fact
        .repeats
        .map(|repeats| format!(" {} times", repeats.times))
        .unwrap_or_default();
    match (fact.end, fact.lasted()) {
        (End::Open, _) => "is down".to_owned(),
        (_, None) => format!("was down{times}"),
        (_, Some(time)) => format!("was down{times} for {}", duration(time)),
    }
}
