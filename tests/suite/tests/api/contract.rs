//! The status contract beside format 2. `fixtures/status-2.yaml` has objects that the programs of that
//! format wrote in the lab, and `fixtures/speakerreports-2.yaml` is their CRD.

use ferrolb_allocation::view;
use ferrolb_api::objects::Service;
use ferrolb_api::report::Report;
use ferrolb_api::settings::{SETTINGS, Settings};
use ferrolb_api::tenure::Tenure::{Established, Inherited, Tentative};
use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::names::{CONTROLLER, LEASE, NAMESPACE};
use ferrolb_core::special_use::SpecialUse;
use ferrolb_speaker::report::l2_status::L2StatusChanges;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{Patch, PatchParams};
use kube::core::DynamicObject;
use kube::{Api, ResourceExt};
use libtest_mimic::Failed;
use serde_json::{Value, from_value, json};

use crate::cluster::Cluster;
use crate::reporting::{Speaker, reported, reports};
use crate::{Outcome, resources, wait};

const OLD_CRD: &str = "tests/suite/tests/api/fixtures/speakerreports-2.yaml";

fn stored(kind: &str) -> Result<Vec<Value>, Failed> {
    let mut all: Vec<Value> = serde_saphyr::from_str(include_str!("fixtures/status-2.yaml"))?;
    all.retain(|object| object["kind"] == kind);
    Ok(all)
}

pub(crate) async fn services_of_format_2_keep_their_addresses(cluster: &mut Cluster) -> Outcome {
    let pools = r#"pools: [{name: lan, addresses: [10.77.0.240-10.77.0.250, "fd77::f0/124"]}]"#;
    cluster.configure(pools).await?;
    let mut expected = Vec::new();
    for object in stored("Service")? {
        let before = view::service(&from_value(object.clone())?);
        let name = before.key.name.to_string();
        cluster
            .create(&name, json!({"spec": object["spec"]}))
            .await?;
        let params = PatchParams {
            field_manager: before.status_writer.or(Some(CONTROLLER.to_owned())),
            ..PatchParams::default()
        };
        let status = Patch::Merge(json!({"status": object["status"]}));
        cluster
            .services()
            .patch_status(&name, &params, &status)
            .await?;
        let tenure = match &*name {
            "announced" | "lapsed" => Established,
            "inherited" => Inherited,
            _ => Tentative,
        };
        expected.push((name, before.status, tenure));
    }
    assert_eq!(expected.len(), 5);
    let controller = cluster.controller().await?;
    let services: Api<Service> = Api::namespaced(cluster.admin.clone(), "default");
    for (name, ips, tenure) in expected {
        let now = wait::until("the record", async || {
            let object = services.get(&name).await;
            let now = view::service(&object.map_err(|error| error.to_string())?);
            (!now.tenures.is_empty()).then_some(now).ok_or(name.clone())
        })
        .await?;
        let record: Vec<_> = ips.iter().map(|ip| (*ip, tenure)).collect();
        assert_eq!((now.status, now.tenures), (ips, record), "{name}");
    }
    let lease = cluster.in_system::<Lease>().get(LEASE).await?;
    let settings: Settings = serde_json::from_str(&lease.annotations()[SETTINGS])?;
    assert_eq!(settings.marks_pods, Some(true));
    controller.stop().await
}

/// A report with every field of the schema. Most values come from the stored reports.
fn full_report() -> Result<Report, Failed> {
    let mut full = Report::default();
    for object in [stored("SpeakerReport")?, stored("ServiceL2Status")?].concat() {
        let object: DynamicObject = from_value(object)?;
        let (report, node) = Report::read(&object);
        assert_eq!(&report.annotations(), object.annotations());
        assert_eq!(json!(node), object.data["status"]["node"]);
        full.conflicts.extend(report.conflicts);
        full.networks.extend(report.networks);
        full.silent_nodes.extend(report.silent_nodes);
    }
    let (network, what) = ("192.0.2.0/24".parse()?, SpecialUse::Loopback);
    let reasons = [
        Ineligible::Draining { taint: "x".into() },
        Ineligible::NodeAddress { of: "a".into() },
        Ineligible::Broadcast { network },
        Ineligible::Special { what },
    ];
    let nodes = ["a", "b", "c", "d"].map(str::to_owned).into_iter();
    let why = Unannounced::new(&nodes.zip(reasons).collect());
    full.unannounced.insert("2001:db8::1".parse()?, why);
    full.settings =
        from_value(json!({"drainTaints": ["x"], "ignoreExcludeLabel": true, "gossipPort": 1}))?;
    assert_eq!(full.annotations().len(), 4);
    Ok(full)
}

/// Applies a CRD, and waits until the API server uses its schema.
async fn use_crd(cluster: &Cluster, path: &str, has_fields: bool) -> Outcome {
    cluster.apply("-f", path)?;
    let probe = Patch::Apply(json!({
        "apiVersion": "ferrolb.io/v1", "kind": "SpeakerReport",
        "metadata": {"name": "probe", "namespace": NAMESPACE}, "status": {"networks": []},
    }));
    let params = PatchParams::apply("test").dry_run();
    wait::until("the schema", async || {
        let outcome = reports(cluster).patch("probe", &params, &probe).await;
        (outcome.is_ok() == has_fields)
            .then_some(())
            .ok_or(format!("{outcome:?}"))
    })
    .await
}

/// The CRD is rolled back under an object with fields, and is upgraded again.
pub(crate) async fn reports_are_read_back_under_either_crd(cluster: &mut Cluster) -> Outcome {
    resources::install(cluster).await?;
    let (name, mut full) = (format!("node-1-{:032}", 0), full_report()?);
    let speaker = Speaker::start(cluster, "node-1", L2StatusChanges::default()).await?;
    let new_crd = "config/reports/speakerreports.yaml";
    for (round, crd) in [new_crd, OLD_CRD, new_crd].into_iter().enumerate() {
        use_crd(cluster, crd, crd == new_crd).await?;
        full.silent_nodes.insert(format!("round-{round}"));
        speaker.set(L2StatusChanges {
            own: [(name.clone(), Some(full.clone()))].into(),
            ..L2StatusChanges::default()
        });
        let mut object = wait::until("the report", async || {
            let object = reports(cluster).get(&name).await;
            let is_new = |object: &DynamicObject| *object.annotations() == full.annotations();
            object.ok().filter(is_new).ok_or("not written")
        })
        .await?;
        let mut expected = full.clone();
        match crd {
            OLD_CRD => expected.settings = None,
            _ => object.annotations_mut().clear(),
        }
        assert_eq!(Report::read(&object).0, expected, "{crd}");
    }
    speaker.leave().await?;
    reported(cluster, 0).await
}
