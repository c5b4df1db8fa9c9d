//! Whether the nodes can announce, and hear each other.

use std::collections::BTreeMap;

use ferrolb_api::views::SpeakerState;
use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::proxy;

use super::outcome::Outcome;
use crate::book;
use crate::model::Snapshot;
use crate::model::install::Component;
use crate::model::objects::Node;
use crate::report::cell::{names, plural};
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::finding::{Finding, Level};

pub(crate) fn nodes(snapshot: &Snapshot) -> Option<Outcome> {
    let install = &snapshot.install;
    nodes_unless(snapshot, |node| {
        let name = &node.view.name;
        let is_absent = install.lacks_announcer(name) || snapshot.is_silent(name);
        let no_speaker = is_absent.then_some(Ineligible::NoSpeaker);
        install.exclusion(&node.view).or(no_speaker)
    })
}

/// Before an installation, a node needs no running speaker.
pub(crate) fn future_nodes(snapshot: &Snapshot) -> Option<Outcome> {
    nodes_unless(snapshot, |node| snapshot.install.exclusion(&node.view))
}

fn nodes_unless(
    snapshot: &Snapshot,
    obstacle: impl Fn(&Node) -> Option<Ineligible>,
) -> Option<Outcome> {
    let nodes = snapshot.nodes.as_ref()?;
    let barred: BTreeMap<_, _> = nodes
        .iter()
        .filter_map(|node| Some((node.view.name.clone(), obstacle(node)?)))
        .collect();
    let why = Unannounced::new(&barred);
    let mut summary = format!(
        "{} of {} may announce",
        nodes.len() - barred.len(),
        nodes.len()
    );
    if !barred.is_empty() {
        summary += &format!("; {why}");
    }
    if let count @ 1.. = nodes.iter().filter(|node| !node.ready).count() {
        summary += &format!("; {count} not Ready");
    }
    let mut findings: Vec<_> = snapshot.speakers.values().flat_map(host).collect();
    if barred.len() == nodes.len() {
        let finding = Problem.finding(
            "NoEligibleNode",
            "nodes",
            format!("No node may announce: {why}."),
        );
        findings.push(
            finding
                .next(format!("{}.", why.next_step()))
                .see(book::UNANNOUNCED),
        );
    }
    findings.extend(nodes.iter().filter(|node| !node.ready).map(|node| {
        Warning
            .finding("NodeNotReady", &node.view.name, "The Node is not Ready.")
            .next(format!("kubectl describe node {}", node.view.name))
    }));
    let silent = nodes
        .iter()
        .filter(|node| node.ready && snapshot.is_silent(&node.view.name));
    findings.extend(silent.map(|node| {
        let message = "The other speakers get no reply from this node, although Kubernetes still shows it as Ready.";
        Warning
            .finding("NodeSilent", &node.view.name, message)
            .next("Check the node's power, its link and its speaker's pod.")
    }));
    findings.extend(unhealthy_nodes(snapshot, nodes));
    findings.extend(inert_forwarding(snapshot));
    findings.extend(super::gateways::unusable(snapshot, |_| true));
    Some(Outcome::new(summary, findings))
}

/// The nodes that get addresses last, because their network plugin or their proxy is down.
fn unhealthy_nodes(snapshot: &Snapshot, nodes: &[Node]) -> Vec<Finding> {
    let speakers = snapshot.speakers.iter();
    let proxies = speakers.filter_map(|(node, speaker)| Some((node, speaker.proxy?)));
    let failing = proxy::failing(&proxies.collect());
    let findings = nodes.iter().filter_map(|Node { view, .. }| {
        let (reason, why) = match view.trouble {
            Some(trouble) => ("NetworkUnavailable", trouble.into()),
            None if failing.contains(&view.name) => ("ProxyUnhealthy", Ineligible::ProxyUnhealthy),
            None => return None,
        };
        let message = format!(
            "The node gets addresses only if no other node can: {why} {}.",
            view.name
        );
        let finding = Warning.finding(reason, &view.name, message);
        Some(
            finding
                .next(format!("{}.", why.next_step()))
                .see(book::UNANNOUNCED),
        )
    });
    findings.collect()
}

/// One note for each cause, since all nodes of a cluster usually have the same one.
fn inert_forwarding(snapshot: &Snapshot) -> impl Iterator<Item = Finding> {
    let mut causes = BTreeMap::<&String, Vec<&String>>::new();
    for (node, speaker) in &snapshot.speakers {
        let inert = speaker.forwarding.iter().filter(|view| view.inert);
        for problem in inert.flat_map(|view| &view.problem) {
            causes.entry(problem).or_default().push(node);
        }
    }
    let causes = causes.into_iter();
    causes.map(|(problem, nodes)| not_forwarding(Note, &names(nodes), problem))
}

fn not_forwarding(level: Level, nodes: &str, problem: &str) -> Finding {
    let message = format!("The node does not forward: {problem}.");
    level
        .finding("NotForwarding", nodes, message)
        .see(book::FORWARDING)
}

/// What a speaker reports about its own machine.
pub(crate) fn host(speaker: &SpeakerState) -> impl Iterator<Item = Finding> {
    let loose = speaker.loose_arp.as_ref().map(|why| {
        Problem
            .finding("StrictARPDisabled", &speaker.node, why)
            .see(book::UNREACHABLE)
    });
    let no_link = speaker
        .links
        .iter()
        .all(|link| link.unsuitable.is_some())
        .then(|| {
            Warning
                .finding("NoLink", &speaker.node, "The node has no usable interface.")
                .next("kubectl ferrolb nodes -o wide")
                .see(book::UNANNOUNCED)
        });
    let needed = speaker.forwarding.iter().filter(|view| !view.inert);
    let problems = needed.flat_map(|view| &view.problem);
    let not_forwarding = problems.map(|problem| not_forwarding(Warning, &speaker.node, problem));
    loose.into_iter().chain(no_link).chain(not_forwarding)
}

/// Compares only speakers that have replied to the plugin. These speakers run, so if they do not
/// hear each other, the network between them is at fault.
pub(crate) fn gossip(snapshot: &Snapshot) -> Option<Outcome> {
    let speakers = Some(&snapshot.speakers).filter(|speakers| !speakers.is_empty())?;
    let mut deaf: Vec<(&String, Vec<&String>)> = speakers
        .iter()
        .map(|(node, state)| {
            let hears = |other: &String| state.live_members().any(|member| member.node == *other);
            (
                node,
                speakers
                    .keys()
                    .filter(|other| *other != node && !hears(other))
                    .collect(),
            )
        })
        .collect();
    // One blocked node makes all other nodes miss a member. Name only the blocked node.
    deaf.sort_by_key(|(_, unheard)| std::cmp::Reverse(unheard.len()));
    let mut findings: Vec<Finding> = Vec::new();
    for (node, mut unheard) in deaf {
        unheard.retain(|other| findings.iter().all(|finding| finding.subject != **other));
        if !unheard.is_empty() {
            let settings = snapshot.install.settings_on(Component::Speaker, node);
            let port = settings.gossip_port.unwrap_or(9618);
            let finding = Problem.finding(
                "GossipBlocked",
                node,
                format!("The speaker runs, but does not hear {}.", names(unheard)),
            );
            findings.push(
                finding
                    .next(format!("Open UDP and TCP port {port} between the nodes."))
                    .see(book::GOSSIP),
            );
        }
    }
    let members = plural(speakers.len(), "speaker");
    let summary = match findings.len() {
        0 => format!("{members}, all connected"),
        count => format!("{members}, {count} cut off"),
    };
    let filtered = speakers
        .values()
        .filter(|speaker| speaker.live_members().any(|member| member.hellos_dropped));
    let filtered = names(filtered.map(|speaker| &speaker.node));
    if !filtered.is_empty() {
        let message = "The LAN drops the speakers' hellos, so a failed node is noticed later.";
        findings.push(
            Warning
                .finding("HellosDropped", &filtered, message)
                .next("Let the switches forward Ethernet type 0x88B5.")
                .see(book::GOSSIP),
        );
    }
    Some(Outcome::new(summary, findings))
}
