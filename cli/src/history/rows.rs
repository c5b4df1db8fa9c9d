//! Incidents as the rows of a report. Pure.

use std::net::IpAddr;

use ferrolb_api::history::{End, Fact, KEPT_DAYS, Lack, Millis, Moved, PoolChange, What};
use serde_json::{Value, json};

use super::{Clock, Incident, Scope, timestamp, words};
use crate::report::Section;
use crate::report::cell::Cell;
use crate::report::finding::{Finding, Level};

pub(crate) fn table(key: &'static str, incidents: &[Incident<'_>], clock: &Clock) -> Section {
    let columns = [
        "when", "lasted", "what", "effect", "type", "node", "until", "times", "details",
    ];
    Section::table(
        key,
        columns,
        4,
        incidents.iter().map(|incident| row(incident, clock)),
    )
}

pub(crate) fn nothing(scope: &Scope) -> Finding {
    let subject = match scope {
        Scope::All => "cluster".to_owned(),
        Scope::Namespace(name) => format!("namespace {name}"),
        Scope::Service(name) | Scope::Node(name) => name.clone(),
        Scope::Address(ip) => ip.to_string(),
    };
    let message =
        format!("The history has no incident in this time. It keeps up to {KEPT_DAYS} days.");
    let finding = Level::Note.finding("NoIncident", &subject, message);
    match scope {
        Scope::All => finding,
        _ => finding.next("kubectl ferrolb history -A"),
    }
}

fn row(incident: &Incident<'_>, clock: &Clock) -> [Cell; 9] {
    let head = incident.head;
    let (kind, what) = words::what(incident);
    let time = |time| Cell::new(clock.local(time, "%b %d %H:%M:%S"), utc(time));
    let lasted = Cell::new(words::lasted(head), seconds(head));
    let node = match &head.what {
        What::Node { node, .. } | What::Boot { node } => Some(node),
        What::Moves { from, .. } => from.as_ref(),
        _ => None,
    };
    let facts = incident
        .effects
        .iter()
        .copied()
        .chain(Some(head).filter(|head| matches!(head.what, What::Config { .. })));
    let (texts, values): (Vec<_>, Vec<_>) =
        facts.flat_map(|fact| details(fact, incident.scope)).unzip();
    [
        time(head.began),
        if head.end == End::Open {
            lasted.at(Level::Problem)
        } else {
            lasted
        },
        Cell::text(what),
        Cell::text(words::effect(incident)),
        Cell::text(kind),
        Cell::optional(node),
        head.end.time().map(time).unwrap_or_default(),
        Cell::count(times(head)),
        Cell::new(texts.join("; "), values.into()),
    ]
}

fn utc(time: Millis) -> Value {
    json!(format!("{:.3}", timestamp(time)))
}

fn seconds(fact: &Fact) -> Value {
    json!(fact.lasted().map(|time| time as f64 / 1e3))
}

fn times(fact: &Fact) -> usize {
    fact.repeats.map_or(1, |repeats| repeats.times as usize)
}

/// One move, outage or change, in words and for scripts.
type Detail = (String, Value);

fn detail(fact: &Fact, kind: &str, text: String, mut fields: Value) -> Detail {
    fields["type"] = json!(kind);
    fields["when"] = utc(fact.began);
    fields["until"] = fact.end.time().map(utc).unwrap_or_default();
    fields["lasted"] = seconds(fact);
    fields["times"] = json!(times(fact));
    (text, fields)
}

fn unnamed(fact: &Fact, kind: &str, count: u64, named: usize) -> Option<Detail> {
    let more = count.saturating_sub(named as u64);
    (more > 0).then(|| detail(fact, kind, format!("{more} more"), json!({"unnamed": more})))
}

fn details(fact: &Fact, scope: &Scope) -> Vec<Detail> {
    match &fact.what {
        What::Moves {
            from,
            cause,
            to,
            first,
        } => {
            let own = first
                .iter()
                .filter(|moved| scope.covers(&moved.service, [&moved.ip]));
            let named = own.map(|Moved { ip, service, to }| {
                let fields = json!({"service": service, "address": ip, "from": from, "to": to, "cause": cause});
                detail(fact, "Move", format!("{service} ({ip}) to {to}"), fields)
            });
            let count = to.values().map(|count| u64::from(*count)).sum();
            named
                .chain(unnamed(fact, "Move", count, first.len()))
                .collect()
        }
        What::Down { service, ip, lack } if scope.covers(service, [ip]) => {
            vec![outage(fact, service, *ip, lack)]
        }
        What::MoreDown { count } => Vec::from_iter(unnamed(fact, "Outage", u64::from(*count), 0)),
        What::Addresses { count, first } => {
            let own = first.iter().filter(|change| {
                scope.covers(&change.service, change.from.iter().chain(&change.to))
            });
            let named = own.map(|change| {
                detail(
                    fact,
                    "AddressChange",
                    words::address_change(change),
                    json!(change),
                )
            });
            let rest = unnamed(fact, "AddressChange", u64::from(*count), first.len());
            named.chain(rest).collect()
        }
        What::Config {
            manager,
            pools,
            parts,
        } => {
            let ranges = pools.iter().map(|PoolChange { pool, from, to }| {
                format!("{pool}: [{}] -> [{}]", from.join(", "), to.join(", "))
            });
            let text = Vec::from_iter(ranges).join("; ");
            let fields = json!({"manager": manager, "pools": pools, "parts": parts});
            vec![detail(fact, "ConfigChange", text, fields)]
        }
        What::Down { .. } | What::Node { .. } | What::Boot { .. } | What::Gap(_) => Vec::new(),
    }
}

fn outage(fact: &Fact, service: &str, ip: IpAddr, lack: &Lack) -> Detail {
    let cause = match lack {
        Lack::Owner => "no_owner",
        Lack::Pod => "no_pod",
        Lack::ReadyPod => "no_ready_pod",
        Lack::Node(_) => "node_unreachable",
    };
    let text = format!(
        "{service} ({ip}) had {}: {}",
        words::lacking(lack),
        words::lasted(fact)
    );
    detail(
        fact,
        "Outage",
        text,
        json!({"service": service, "address": ip, "cause": cause}),
    )
}
