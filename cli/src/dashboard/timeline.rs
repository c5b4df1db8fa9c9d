//! The history as a chart, with one lane for each node and each Service that had an outage. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_api::history::{Fact, Millis, What};
use maud::{Markup, html};

use crate::history::{Clock, Incident, words};
use crate::report::text::printable;

/// The most lanes of Services. The table below the chart has all outages.
const MAX_SERVICES: usize = 24;
const TICKS: Millis = 6;

pub(super) struct Period {
    pub(super) name: &'static str,
    pub(super) length: Duration,
    /// The format of the axis.
    ticks: &'static str,
}

pub(super) const PERIODS: [Period; 5] = [
    Period {
        name: "minutes",
        length: Duration::from_mins(6),
        ticks: "%H:%M",
    },
    Period {
        name: "hour",
        length: Duration::from_hours(1),
        ticks: "%H:%M",
    },
    Period {
        name: "day",
        length: Duration::from_hours(24),
        ticks: "%H:%M",
    },
    Period {
        name: "week",
        length: Duration::from_hours(7 * 24),
        ticks: "%a %H:%M",
    },
    Period {
        name: "month",
        length: Duration::from_hours(30 * 24),
        ticks: "%b %d",
    },
];

/// In the order of the chart.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Lane<'a> {
    Node(&'a str),
    Cluster(&'static str),
    Service(&'a str),
}

struct Bar<'a> {
    fact: &'a Fact,
    class: &'static str,
    title: String,
}

fn lanes<'a>(incidents: &[Incident<'a>], clock: &Clock) -> BTreeMap<Lane<'a>, Vec<Bar<'a>>> {
    let mut lanes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for incident in incidents {
        let story = format!("{}. {}", words::what(incident).1, words::effect(incident));
        let effects = incident
            .effects
            .iter()
            .filter(|fact| **fact != incident.head);
        for fact in effects.copied().chain([incident.head]) {
            let (lane, class) = match &fact.what {
                What::Node { node, .. } => (Lane::Node(node), "warning"),
                What::Boot { node } => (Lane::Node(node), "note"),
                What::Down { service, .. } => (Lane::Service(service), "problem"),
                What::MoreDown { .. } => (Lane::Cluster("Many Services"), "problem"),
                What::Moves { .. } => (Lane::Cluster("Moves"), "note"),
                What::Addresses { .. } => (Lane::Cluster("Addresses"), "note"),
                What::Config { .. } => (Lane::Cluster("Configuration"), "note"),
                What::Gap(_) => (Lane::Cluster("Gaps"), "gap"),
            };
            let title = format!(
                "{} {} {story}",
                clock.local(fact.began, "%b %d %H:%M:%S"),
                words::lasted(fact)
            );
            lanes
                .entry(lane)
                .or_default()
                .push(Bar { fact, class, title });
        }
    }
    lanes
}

pub(super) fn draw(incidents: &[Incident<'_>], period: &Period, clock: &Clock) -> Markup {
    // The chart ends at the next full minute, so that the page does not change with every reload.
    let end = (clock.now / 60_000 + 1) * 60_000;
    let length = clock.now - clock.before(period.length);
    let percent = |time: Millis| {
        (time.clamp(end - length, end) - (end - length)) as f64 * 100.0 / length as f64
    };
    let lanes = lanes(incidents, clock);
    let others = lanes
        .keys()
        .filter(|lane| !matches!(lane, Lane::Service(_)))
        .count();
    html! {
        section {
            h2 { "Timeline" }
            p.periods {
                "Last "
                @for other in &PERIODS {
                    a href={ "history/" (other.name) } aria-current=[(other.name == period.name).then_some("true")] { (other.name) }
                }
            }
            div.timeline {
                @for (lane, bars) in lanes.iter().take(others + MAX_SERVICES) {
                    @match lane {
                        Lane::Service(name) => a href={ "services/" (name) } { (printable(name)) },
                        Lane::Node(name) | Lane::Cluster(name) => span { (printable(name)) },
                    }
                    svg {
                        @for bar in bars {
                            @let (from, to) = (percent(bar.fact.began), percent(bar.fact.end.time().unwrap_or(end)));
                            rect class=(bar.class) x=(format!("{from:.3}%")) width=(format!("{:.3}%", (to - from).max(0.001))) y="4" height="14" {
                                title { (printable(&bar.title)) }
                            }
                        }
                    }
                }
                span {}
                div.axis { @for tick in 0..=TICKS { small { (clock.local(end - length + tick * length / TICKS, period.ticks)) } } }
            }
        }
    }
}
