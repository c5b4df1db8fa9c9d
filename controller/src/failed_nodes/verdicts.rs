//! Decides which nodes have failed, from the speakers' reports and the controller's own probes.
//!
//! A node has failed if two other nodes report its kernel silent and it does not reply to the
//! controller either. In a cluster of two nodes, the controller's probe is the second vote.
//! A blocked probe counts for neither side. Nor does the report of a node that has failed or is not
//! Ready, because such a node cannot withdraw its report.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;

use super::kubelet_probe::KubeletReply;

/// The number of speakers that must report a node, if the cluster has that many other nodes.
const QUORUM: usize = 2;

/// What one status object says about nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeReport {
    /// The name of the object.
    pub name: String,
    /// The node whose speaker wrote the object.
    pub by: NodeName,
    /// The nodes that the speaker finds silent. An object without any still shows that its node
    /// runs a speaker.
    pub silent: BTreeSet<NodeName>,
    /// For how long the marks of those nodes' pods must wait.
    pub grace_seconds: Option<u64>,
    pub pods_lack_detours: bool,
}

/// The evidence and the verdicts.
#[derive(Debug, Default)]
pub struct Verdicts {
    /// The objects by name, as each watch last saw them.
    reports: BTreeMap<usize, BTreeMap<String, NodeReport>>,
    probes: BTreeMap<NodeName, KubeletReply>,
    ready: BTreeSet<NodeName>,
    /// The nodes that run a speaker or have run one. A speaker deletes its reports when its node shuts down.
    members: BTreeSet<NodeName>,
    nodes: Vec<SilentNode>,
    unreachable: BTreeMap<NodeName, BTreeSet<NodeName>>,
}

impl Verdicts {
    /// One of several redundant watches has seen a change of the speakers' status objects. A report
    /// counts as long as any watch shows it.
    pub fn reports_changed(&mut self, watch: usize, change: Change<NodeReport, String>) {
        let by_name = |report: NodeReport| (report.name.clone(), report);
        let reports = self.reports.entry(watch).or_default();
        match change {
            Change::Apply(report) => reports.extend([by_name(report)]),
            Change::Delete(name) => drop(reports.remove(&name)),
            Change::Reset(all) => *reports = all.into_iter().map(by_name).collect(),
        }
        self.judge();
    }

    pub fn set_ready(&mut self, ready: BTreeSet<NodeName>) {
        self.ready = ready;
        self.judge();
    }

    /// The controller has probed a node.
    pub fn probed(&mut self, node: NodeName, probe: KubeletReply) {
        self.probes.insert(node, probe);
        self.judge();
    }

    /// Every reported node with its verdict, by name.
    #[must_use]
    pub fn nodes(&self) -> &[SilentNode] {
        &self.nodes
    }

    /// The nodes that enough speakers report, each with those speakers' nodes, whether or not they get a verdict.
    #[must_use]
    pub const fn unreachable(&self) -> &BTreeMap<NodeName, BTreeSet<NodeName>> {
        &self.unreachable
    }

    fn judge(&mut self) {
        let reports = self.reports.values().flat_map(BTreeMap::values);
        let speakers: BTreeSet<&NodeName> = reports.clone().map(|report| &report.by).collect();
        let failed = with_verdict(&self.nodes, Verdict::Failed);
        let may_report = |node| self.ready.contains(node) && !failed.contains(node);
        let reports = reports.filter(|report| may_report(&report.by));
        let mut reporters: BTreeMap<&NodeName, BTreeSet<&NodeName>> = BTreeMap::new();
        for report in reports.clone() {
            for node in &report.silent {
                if *node != report.by {
                    reporters.entry(node).or_default().insert(&report.by);
                }
            }
        }
        let needed = |node| QUORUM.min(speakers.len() - usize::from(speakers.contains(node)));
        let unreachable = reporters
            .iter()
            .filter(|(node, by)| by.len() >= needed(**node));
        self.unreachable = unreachable
            .map(|(node, by)| ((*node).clone(), by.iter().copied().cloned().collect()))
            .collect();
        self.members
            .retain(|node| self.ready.contains(node) || reporters.contains_key(node));
        self.members.extend(speakers.iter().copied().cloned());
        reporters.retain(|node, _| self.members.contains(*node));
        self.probes.retain(|node, _| reporters.contains_key(node));
        // Nodes that fail together are confirmed one after the other, so unconfirmed nodes count too.
        let replying = self
            .probes
            .values()
            .filter(|reply| **reply == KubeletReply::Replied);
        let departed = reporters.keys().filter(|node| !speakers.contains(*node));
        let is_majority =
            (reporters.len() - replying.count()) * 2 > speakers.len() + departed.count();
        let nodes = reporters.into_iter().map(|(node, by)| SilentNode {
            node: node.clone(),
            verdict: match self.probes.get(node) {
                Some(KubeletReply::Replied) => Verdict::Reachable,
                // Otherwise one speaker could have the same pods marked again and again.
                _ if failed.contains(node) => Verdict::Failed,
                Some(KubeletReply::Silent | KubeletReply::Blocked) if is_majority => {
                    Verdict::MajoritySilent
                }
                Some(KubeletReply::Silent) if by.len() >= needed(node) => Verdict::Failed,
                Some(KubeletReply::Blocked) if by.len() >= QUORUM => Verdict::Failed,
                Some(KubeletReply::Silent | KubeletReply::Blocked) | None => Verdict::Unconfirmed,
            },
            grace_seconds: reports
                .clone()
                .filter(|report| report.silent.contains(node))
                .map(|report| report.grace_seconds)
                .max()
                .flatten(),
            pods_lack_detours: reports
                .clone()
                .any(|report| report.pods_lack_detours && report.silent.contains(node)),
            reported_by: by.into_iter().cloned().collect(),
        });
        self.nodes = nodes.collect();
    }
}

#[must_use]
pub fn with_verdict(nodes: &[SilentNode], verdict: Verdict) -> BTreeSet<NodeName> {
    let chosen = nodes.iter().filter(|silent| silent.verdict == verdict);
    chosen.map(|silent| silent.node.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::KubeletReply::{Blocked, Replied, Silent};
    use super::Verdict::{Failed, MajoritySilent, Reachable, Unconfirmed};
    use super::*;

    /// Each letter is a node.
    fn report(by: char, silent: &str) -> NodeReport {
        NodeReport {
            name: by.to_string(),
            by: by.to_string(),
            silent: silent.chars().map(String::from).collect(),
            grace_seconds: None,
            pods_lack_detours: false,
        }
    }

    fn cluster(nodes: &str, reports: &[(char, &str)], probes: &[(char, KubeletReply)]) -> Verdicts {
        let mut verdicts = Verdicts::default();
        verdicts.set_ready(nodes.chars().map(String::from).collect());
        let all = nodes.chars().map(|node| report(node, ""));
        verdicts.reports_changed(0, Change::Reset(all.collect()));
        for (by, silent) in reports {
            verdicts.reports_changed(0, Change::Apply(report(*by, silent)));
        }
        for (node, probe) in probes {
            verdicts.probed(node.to_string(), *probe);
        }
        verdicts
    }

    fn all(verdicts: &Verdicts) -> Vec<Verdict> {
        verdicts
            .nodes()
            .iter()
            .map(|silent| silent.verdict)
            .collect()
    }

    #[test]
    fn two_reports_and_a_silent_probe_are_a_failure() {
        let reports = [('a', "c"), ('b', "c")];
        assert_eq!(all(&cluster("abc", &reports, &[])), [Unconfirmed]);
        assert_eq!(all(&cluster("abc", &reports, &[('c', Silent)])), [Failed]);
        let replied = cluster("abc", &reports, &[('c', Replied)]);
        assert_eq!(all(&replied), [Reachable]);
    }

    #[test]
    fn controller_is_the_second_vote_of_two_nodes() {
        let with = |probes| all(&cluster("ab", &[('a', "b")], probes));
        assert_eq!(with(&[]), [Unconfirmed]);
        assert_eq!(with(&[('b', Replied)]), [Reachable]);
        assert_eq!(with(&[('b', Silent)]), [Failed]);
    }

    #[test]
    fn one_node_cannot_be_two_reporters_even_if_the_controller_reaches_no_node() {
        let mut verdicts = cluster("abc", &[('a', "cx"), ('c', "c")], &[('c', Silent)]);
        verdicts.reports_changed(
            0,
            Change::Apply(NodeReport {
                name: "another".to_owned(),
                ..report('a', "c")
            }),
        );
        assert_eq!(all(&verdicts), [Unconfirmed]);
    }

    #[test]
    fn a_node_without_a_speaker_gets_no_verdict_but_is_unreachable_on_two_reports() {
        for (reports, count) in [(&[('a', "c")][..], 0), (&[('a', "c"), ('b', "c")], 1)] {
            let verdicts = cluster("ab", reports, &[('c', Silent)]);
            assert_eq!(all(&verdicts), []);
            assert_eq!(verdicts.unreachable().len(), count);
        }
    }

    #[test]
    fn a_node_whose_speaker_has_deleted_its_reports_in_a_shutdown_fails_like_any_other() {
        for (nodes, reporters) in [("ac", "a"), ("abc", "ab")] {
            let mut verdicts = cluster(nodes, &[], &[]);
            verdicts.reports_changed(0, Change::Delete("c".to_owned()));
            for by in reporters.chars() {
                verdicts.reports_changed(0, Change::Apply(report(by, "c")));
            }
            verdicts.probed("c".to_owned(), Silent);
            assert_eq!(all(&verdicts), [Failed], "{nodes}");
            verdicts.set_ready(reporters.chars().map(String::from).collect());
            assert_eq!(all(&verdicts), [Failed], "{nodes}, once c is not Ready");
        }
    }

    #[test]
    fn blocked_probe_neither_condemns_nor_acquits() {
        let blocked = [('b', Blocked)];
        assert_eq!(all(&cluster("ab", &[('a', "b")], &blocked)), [Unconfirmed]);
        assert_eq!(
            all(&cluster("abc", &[('a', "b"), ('c', "b")], &blocked)),
            [Failed]
        );
    }

    #[test]
    fn any_watch_can_bring_a_report_but_two_watches_are_not_two_reporters() {
        let mut verdicts = cluster("abc", &[('a', "c")], &[('c', Silent)]);
        verdicts.reports_changed(1, Change::Reset(vec![report('a', "c")]));
        assert_eq!(all(&verdicts), [Unconfirmed]);
        verdicts.reports_changed(1, Change::Apply(report('b', "c")));
        assert_eq!(all(&verdicts), [Failed]);
    }

    #[test]
    fn marks_wait_as_long_as_any_reporter_asks() {
        let mut verdicts = cluster("abcd", &[('a', "c"), ('b', "c")], &[('c', Silent)]);
        let graces = ['a', 'b'].map(|by| {
            let patient = NodeReport {
                grace_seconds: Some(5),
                ..report(by, "c")
            };
            verdicts.reports_changed(0, Change::Apply(patient));
            verdicts.nodes()[0].grace_seconds
        });
        assert_eq!(graces, [Some(5); 2]);
    }

    #[test]
    fn majority_never_fails() {
        let probes = [('a', Silent), ('b', Silent), ('c', Silent)];
        let halves = cluster("ab", &[('a', "b"), ('b', "a")], &probes);
        assert_eq!(all(&halves), [MajoritySilent; 2]);
        let most = cluster("abcde", &[('d', "abc"), ('e', "abc")], &probes);
        assert_eq!(all(&most), [MajoritySilent; 3]);
        let half = cluster("abcd", &[('c', "ab"), ('d', "ab")], &probes);
        assert_eq!(all(&half), [Failed; 2]);
    }

    #[test]
    fn false_reports_about_reachable_nodes_do_not_hide_a_failure() {
        let probes = [('a', Replied), ('b', Replied), ('c', Silent)];
        let verdicts = cluster("abc", &[('a', "c"), ('b', "c"), ('c', "ab")], &probes);
        assert_eq!(all(&verdicts), [Reachable, Reachable, Failed]);
    }

    #[test]
    fn report_of_a_node_that_has_failed_does_not_count() {
        let reports = [('x', "a"), ('a', "x"), ('b', "x")];
        let mut verdicts = cluster("abcx", &reports, &[('a', Replied), ('x', Silent)]);
        verdicts.reports_changed(0, Change::Apply(report('b', "ax")));
        verdicts.probed("a".to_owned(), Silent);
        assert_eq!(all(&verdicts), [Unconfirmed, Failed]);
    }

    #[test]
    fn verdict_lasts_until_the_last_report_is_withdrawn_and_the_next_needs_a_new_probe() {
        let mut verdicts = cluster("abc", &[('a', "c"), ('b', "c")], &[('c', Silent)]);
        for (by, silent, expected) in [
            ('a', "bc", &[Unconfirmed, Failed][..]),
            ('a', "", &[Failed]),
            ('b', "", &[]),
            ('a', "c", &[Unconfirmed]),
            ('b', "c", &[Unconfirmed]),
        ] {
            verdicts.reports_changed(0, Change::Apply(report(by, silent)));
            assert_eq!(all(&verdicts), expected, "{by}: {silent}");
        }
    }
}
