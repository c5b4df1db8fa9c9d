//! The leader's part in BGP: it watches the nodes' reports, flags failed nodes in them, and hands out
//! passwords. All of this runs only while the configuration has BGP resources, and once `ferrolb-bgp` is
//! installed.

mod passwords;

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_api::bgp_status::{self, ReportBody, ReportSpec};
use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{self as runtime, Discovery, Selection};
use ferrolb_runtime::outage::Outage;
use kube::api::{Patch, PatchParams};
use kube::core::DynamicObject;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;

use super::config_sources;
use super::input::{Input, Sinks};
use crate::failed_nodes::verdicts::with_verdict;
use ferrolb_allocation::config::{Namespaces, Peers};
use ferrolb_allocation::reconcile::BgpReport;

/// How often the flags are compared with the verdicts, besides at each new verdict.
const RECHECK: Duration = Duration::from_secs(1);

/// Whether each node's report says that the node has failed.
type Flags = BTreeMap<NodeName, bool>;

pub(super) async fn run(
    client: Client,
    namespaces: Namespaces,
    sinks: Sinks,
    mut configured: watch::Receiver<Peers>,
    verdicts: watch::Receiver<Vec<SilentNode>>,
) {
    while configured.wait_for(Peers::are_used).await.is_ok() {
        serve(&client, &namespaces, &sinks, &mut configured, &verdicts).await;
        sinks.input(Input::Bgp(Change::Reset(Vec::new()))).await;
    }
}

/// Runs until the configuration has no BGP resources, so that the rights for BGP can then be removed.
async fn serve(
    client: &Client,
    namespaces: &Namespaces,
    sinks: &Sinks,
    configured: &mut watch::Receiver<Peers>,
    verdicts: &watch::Receiver<Vec<SilentNode>>,
) {
    let resource = bgp_status::reports();
    let api = Api::namespaced_with(client.clone(), &namespaces.own, &resource);
    let mut discovery = Discovery::new(client.clone(), [((), resource)], config_sources::DISCOVERY);
    while discovery.next().await.is_empty() {}
    let (sender, flags) = watch::channel(Flags::new());
    let sink = |change: Change<BgpReport>| {
        let flag = |report: &BgpReport| (report.node.clone(), report.is_failed);
        sender.send_modify(|flags| match &change {
            Change::Apply(report) => flags.extend([flag(report)]),
            Change::Delete(key) => drop(flags.remove(&*key.name)),
            Change::Reset(all) => *flags = all.iter().map(flag).collect(),
        });
        sinks.input(Input::Bgp(change.by_name()))
    };
    let answers = sinks.answers.of("BGPReports");
    tokio::select! {
        () = runtime::watch(api.clone(), Selection::all(), answers, report, sink) => {}
        () = flag_failed_nodes(&api, flags, verdicts.clone()) => {}
        () = passwords::keep(client, namespaces, sinks, configured) => {}
    }
}

/// The admission policy binds a report's name to the node that wrote the report.
fn report(object: DynamicObject) -> Option<BgpReport> {
    let body = ReportBody::read(&object.data);
    let is_failed = body.is_node_failed();
    let state = body.into_state()?;
    Some(BgpReport {
        node: object.name_any(),
        is_failed,
        groups: state.groups,
        warnings: state.warnings,
    })
}

/// A failed node that still reaches the API server and its routers sees the flag, and withdraws.
async fn flag_failed_nodes(
    api: &Api<DynamicObject>,
    flags: watch::Receiver<Flags>,
    mut verdicts: watch::Receiver<Vec<SilentNode>>,
) {
    let mut outage = Outage::default();
    loop {
        let failed = with_verdict(&verdicts.borrow_and_update(), Verdict::Failed);
        let has_failed = |node: &str| failed.contains(node);
        let wrong: Vec<NodeName> = flags
            .borrow()
            .iter()
            .filter(|(node, flag)| has_failed(node) != **flag)
            .map(|(node, _)| node.clone())
            .collect();
        for node in wrong {
            let spec = Some(ReportSpec {
                node_failed: has_failed(&node),
            });
            let patch = Patch::Merge(ReportBody { spec, status: None });
            match api.patch(&node, &PatchParams::default(), &patch).await {
                Ok(_) => outage = Outage::default(),
                Err(error) if outage.failed(()) => {
                    tracing::warn!(node, error = %Chain(&error), "cannot write a BGPReport; retrying")
                }
                Err(_) => {}
            }
        }
        tokio::select! {
            Ok(()) = verdicts.changed() => {}
            () = tokio::time::sleep(RECHECK) => {}
        }
    }
}
