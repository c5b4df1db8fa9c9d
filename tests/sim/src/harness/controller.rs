//! The shipped controller's decisions about failed nodes, fed with the speakers' reports.

use std::collections::BTreeMap;
use std::time::Instant;

use ferrolb_api::report::Report;
use ferrolb_api::views::Verdict;
use ferrolb_controller::failed_nodes::grace::Grace;
use ferrolb_controller::failed_nodes::kubelet_probe::KubeletReply;
use ferrolb_controller::failed_nodes::marks::{Choice, Endpoint, Scope, Service, Slice, markable};
use ferrolb_controller::failed_nodes::verdicts::{NodeReport, Verdicts, with_verdict};
use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;

use crate::harness::member::{node_name, station_of};
use crate::harness::site::Site;

#[derive(Debug, Default)]
pub(crate) struct Controller {
    verdicts: Verdicts,
    probes: BTreeMap<NodeName, KubeletReply>,
    graces: BTreeMap<NodeName, Grace>,
}

impl Controller {
    pub(crate) fn new(stations: usize) -> Self {
        let mut controller = Self::default();
        controller
            .verdicts
            .set_ready((0..stations).map(node_name).collect());
        controller
    }

    pub(crate) fn report(&mut self, by: usize, report: Report) {
        let report = NodeReport {
            name: node_name(by),
            by: node_name(by),
            silent: report.silent_nodes,
            grace_seconds: report.grace_seconds,
            pods_lack_detours: report.pods_lack_detours,
        };
        self.verdicts.reports_changed(0, Change::Apply(report));
        self.probes.clear();
    }

    /// Probes the reported nodes, and returns the stations whose pods are due for their marks.
    pub(crate) fn marked(
        &mut self,
        site: &Site,
        replies: impl Fn(usize) -> bool,
        now: Instant,
    ) -> Vec<usize> {
        let reported = self
            .verdicts
            .nodes()
            .iter()
            .map(|silent| silent.node.clone());
        for node in Vec::from_iter(reported) {
            let reply = if replies(station_of(&node)) {
                KubeletReply::Replied
            } else {
                KubeletReply::Silent
            };
            if self.probes.insert(node.clone(), reply) != Some(reply) {
                self.verdicts.probed(node, reply);
            }
        }
        let failed = with_verdict(self.verdicts.nodes(), Verdict::Failed);
        self.graces.retain(|node, _| failed.contains(node));
        let mut marked = Vec::new();
        for silent in self
            .verdicts
            .nodes()
            .iter()
            .filter(|silent| failed.contains(&silent.node))
        {
            let grace = *self
                .graces
                .entry(silent.node.clone())
                .or_insert_with(|| Grace::begin(silent, now));
            let (services, slices) = objects(site);
            let wanted = markable(Scope::Served, grace.detours, &services, &slices, &failed);
            if wanted
                .get(&*silent.node)
                .is_some_and(|priority| grace.wait_of(*priority) <= Some(now))
            {
                marked.push(station_of(&silent.node));
            }
        }
        marked
    }
}

/// The application as the controller lists it. A pod's uid is the name of its node.
fn objects(site: &Site) -> ([Service; 1], [Slice; 1]) {
    let service = Service {
        name: "app".to_owned(),
        is_served: true,
        publishes_not_ready: false,
        choice: Choice::Unset,
    };
    let ready = site
        .pods
        .iter()
        .filter(|(_, pod)| pod.is_ready)
        .map(|(station, _)| Endpoint {
            index: *station,
            pod: Some(node_name(*station)),
            node: Some(node_name(*station)),
        });
    let slice = Slice {
        name: service.name.clone(),
        version: String::new(),
        service: service.name.clone(),
        follows_pods: true,
        ready: ready.collect(),
    };
    ([service], [slice])
}
