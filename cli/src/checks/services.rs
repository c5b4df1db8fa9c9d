//! Judges a Service by its two conditions, and by the evidence that the conditions are current. Every command and the
//! dashboard take a Service's health from [`Judge::verdict`].

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_allocation::view::request::ignored_annotations;
use ferrolb_api::history::Lack;
use ferrolb_api::reason::Reason;
use ferrolb_api::views::DownView;
use ferrolb_core::class::{API_CLASS, Installation};
use ferrolb_core::config::{Config, Protocols};
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::names::{ALLOCATED, ANNOUNCED};

use super::outcome::Outcome;
use crate::book;
use crate::model::Snapshot;
use crate::model::install::{Component, is_ready};
use crate::model::service::{Condition, Service};
use crate::report::cell::names;
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::finding::{Finding, Level};

pub(crate) fn services(snapshot: &Snapshot) -> Option<Outcome> {
    let judge = Judge::new(snapshot);
    let verdicts: Vec<_> = snapshot
        .services
        .as_ref()?
        .iter()
        .map(|service| judge.verdict(service))
        .collect();
    let groups = [
        (Level::Ok, "announced"),
        (Warning, "with a warning"),
        (Problem, "with a problem"),
        (Note, "of another class"),
    ];
    let counts = groups.into_iter().filter_map(|(level, words)| {
        let count = verdicts
            .iter()
            .filter(|verdict| verdict.level == level)
            .count();
        (count > 0 || level == Level::Ok).then(|| format!("{count} {words}"))
    });
    let summary = counts.collect::<Vec<_>>().join(", ");
    let findings = verdicts
        .into_iter()
        .filter(|verdict| verdict.level >= Warning)
        .map(|verdict| Finding {
            next: Some(format!("kubectl ferrolb explain {}", verdict.subject)),
            docs: None,
            ..verdict
        });
    Some(Outcome::new(summary, findings))
}

/// What the verdicts about all Services have in common.
pub(crate) struct Judge<'a> {
    snapshot: &'a Snapshot,
    served: Option<Installation>,
    lacks_speakers: bool,
    lacks_leader: bool,
    /// What each speaker says about the addresses that get no answer.
    down: BTreeMap<IpAddr, Vec<&'a DownView>>,
}

impl<'a> Judge<'a> {
    pub(crate) fn new(snapshot: &'a Snapshot) -> Self {
        let install = &snapshot.install;
        let knows_pods = install.pods.is_some();
        let mut down: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for view in snapshot.speakers.values().flat_map(|speaker| &speaker.down) {
            down.entry(view.ip).or_default().push(view);
        }
        Self {
            snapshot,
            down,
            served: install.served(),
            lacks_speakers: knows_pods && !install.pods(Component::Speaker).any(is_ready),
            lacks_leader: knows_pods && install.lease.is_some() && install.leader().is_none(),
        }
    }

    /// The state of a Service; a healthy Service has the level `Ok`.
    pub(crate) fn verdict(&self, service: &Service) -> Finding {
        let shown = by_conditions(service, self.served.as_ref());
        if matches!(shown.level, Note | Problem) {
            return self.with_owner(service, shown);
        }
        let doubts = service.ips().filter_map(|ip| self.doubt(service, ip));
        let doubts = ignored(service).into_iter().chain(doubts);
        let worse = doubts.filter(|doubt| doubt.level > shown.level);
        worse.max_by_key(|doubt| doubt.level).unwrap_or(shown)
    }

    /// The condition calls an address unannounced if its owner cannot serve it, although that node still answers.
    fn with_owner(&self, service: &Service, mut finding: Finding) -> Finding {
        let unfit_owner = service.ips().find_map(|ip| {
            let view = self.snapshot.view_of(ip)?;
            let (owner, why) = view.ineligible.get_key_value(view.owner.as_ref()?)?;
            Some(format!(
                "{owner} answers for {ip}, but may be unable to serve it: {why} {owner}."
            ))
        });
        if finding.reason == Reason::NoEligibleNode.as_str() {
            finding.message = unfit_owner.unwrap_or(finding.message);
        }
        finding
    }

    /// One speaker may have a stale view, so half of the speakers that have replied must agree.
    fn outage(&self, service: &Service, ip: IpAddr) -> Option<Finding> {
        let (views, key) = (self.down.get(&ip)?, service.key());
        let views = Vec::from_iter(views.iter().filter(|view| view.service == key));
        let view = views
            .first()
            .filter(|_| views.len() * 2 >= self.snapshot.speakers.len())?;
        let cause = match &view.lack {
            Lack::Owner => "no node announces the address".to_owned(),
            Lack::Pod => "the Service has no pod".to_owned(),
            Lack::ReadyPod => "none of the Service's pods is ready".to_owned(),
            Lack::Node(node) => {
                format!("the Service's last ready pod is on {node}, which is unreachable")
            }
        };
        let finding = Problem.finding(
            Reason::from(view.reason).as_str(),
            &key,
            format!("{ip} gets no answer: {cause}."),
        );
        Some(advised(finding, book::UNANNOUNCED))
    }

    /// Evidence against the condition `Announced`, which outlives the programs that it describes.
    fn doubt(&self, service: &Service, ip: IpAddr) -> Option<Finding> {
        let snapshot = self.snapshot;
        let reason = Reason::read(&service.condition(ANNOUNCED)?.reason);
        if reason == Some(Reason::AnsweredByNode) || snapshot.exporters(ip).next().is_some() {
            return None;
        }
        let labels = &service.metadata.labels;
        let is_routed_only = snapshot
            .config()
            .is_some_and(|config| config.protocols(ip, labels) == Protocols::Bgp);
        let problem = |reason: Reason, cause: &str| {
            let message = format!("{ip} is not announced: {cause}.");
            let finding = Problem.finding(reason.as_str(), &service.key(), message);
            advised(finding, book::UNANNOUNCED)
        };
        if let Some(outage) = self.outage(service, ip) {
            return Some(outage);
        }
        let is_selected = |config: &Config| {
            is_routed_only || config.pool_of(ip).is_none() || config.is_on_lan(ip, labels)
        };
        if !snapshot.config().is_none_or(is_selected) {
            return Some(problem(
                Reason::NotSelected,
                "no advertisement selects its pool",
            ));
        }
        let unconfirmed = |cause| Some(unconfirmed(service, cause));
        match snapshot.view_of(ip) {
            _ if is_routed_only && snapshot.bgp.is_none() => {
                unconfirmed("the plugin cannot read the BGPReports")
            }
            _ if is_routed_only => Some(problem(Reason::NotExported, "no node reports a route")),
            Some(view) if view.reason.is_some() => {
                let why = Unannounced::new(&view.ineligible);
                Some(problem(why.reason.into(), &why.to_string()))
            }
            Some(view) if view.owner.is_some() => None,
            Some(_) => Some(problem(Reason::NotAnnounced, "the speakers know no owner")),
            None if self.lacks_speakers => Some(problem(Reason::NoSpeaker, "no speaker is ready")),
            None if snapshot.owners.is_some() && snapshot.owner_of(ip).is_none() => {
                unconfirmed("no speaker reports the address")
            }
            None if self.lacks_leader => unconfirmed("no controller is active"),
            None => None,
        }
    }
}

pub(crate) fn ignored(service: &Service) -> Option<Finding> {
    let ignored =
        Some(ignored_annotations(&service.metadata.annotations)).filter(|all| !all.is_empty())?;
    let message = format!(
        "FerroLB ignores these annotations, because it does not know their names or values: {}.",
        names(ignored)
    );
    let finding = Warning.finding("UnknownAnnotation", &service.key(), message);
    Some(finding.next("Correct or remove the annotations."))
}

pub(crate) fn unconfirmed(service: &Service, cause: &str) -> Finding {
    let message = format!("The condition {ANNOUNCED} may be out of date: {cause}.");
    let finding = Warning.finding("Unconfirmed", &service.key(), message);
    finding.next("kubectl ferrolb status").see(book::PODS)
}

pub(crate) fn by_conditions(service: &Service, served: Option<&Installation>) -> Finding {
    let key = service.key();
    if service.spec.kind != "LoadBalancer" {
        let message = format!(
            "The Service has type {}, so it gets no external IP.",
            service.spec.kind
        );
        return Problem
            .finding("NotLoadBalancer", &key, message)
            .next("Set spec.type to LoadBalancer.")
            .see(book::PENDING);
    }
    let class = service.spec.load_balancer_class.as_deref();
    let allocated = service.condition(ALLOCATED);
    let seems_served = class.is_none() || allocated.is_some();
    if !served.map_or(seems_served, |installation| {
        service.is_served_by(installation)
    }) {
        let message = match class {
            None => "FerroLB does not serve Services without a loadBalancerClass.".to_owned(),
            Some(API_CLASS) => {
                format!("Of class {API_CLASS}, each installation serves only its own Service.")
            }
            Some(name) => format!("FerroLB does not serve Services of class {name}."),
        };
        return Note
            .finding("OtherLoadBalancerClass", &key, message)
            .see(book::PENDING);
    }
    let of = |level: Level, shown: &Condition, place| {
        advised(level.finding(&shown.reason, &key, &shown.message), place)
    };
    let is_partial = |shown: &Condition| shown.reason == Reason::PartiallyAssigned.as_str();
    let waiting = |message| {
        Problem
            .finding("Pending", &key, message)
            .next("kubectl ferrolb status")
            .see(book::PODS)
    };
    match (allocated, service.condition(ANNOUNCED)) {
        (None, _) => waiting("No controller has handled the Service yet."),
        (Some(condition), _) if condition.status != "True" => of(Problem, condition, book::PENDING),
        (_, None) => waiting("The Service has an address, but no announcement is confirmed yet."),
        (_, Some(condition)) if condition.status == "False" => {
            of(Problem, condition, book::UNANNOUNCED)
        }
        (_, Some(condition)) if condition.status != "True" => {
            of(Warning, condition, book::UNANNOUNCED)
        }
        (Some(condition), _) if is_partial(condition) => of(Warning, condition, book::PENDING),
        (_, Some(condition)) => Level::Ok.finding(&condition.reason, &key, &condition.message),
    }
}

/// Adds the next step for the finding's reason, and a place in the book.
fn advised(finding: Finding, usual_place: &'static str) -> Finding {
    let reason = Reason::read(&finding.reason).unwrap_or(Reason::NotAnnounced);
    finding.next(reason.advice()).see(match reason {
        Reason::NoConfiguration => book::CONFIG,
        Reason::OtherProvider => book::PROVIDERS,
        Reason::AddressConflict => book::CONFLICT,
        Reason::NoBGPSpeaker | Reason::NoBGPPeer | Reason::BGPSessionDown | Reason::NotExported => {
            book::BGP
        }
        _ => usual_place,
    })
}
