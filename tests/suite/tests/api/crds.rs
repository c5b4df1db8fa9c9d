//! Our CRDs against MetalLB's, which are installed beside ours under another group. The objects are
//! MetalLB's samples, and objects made from its schemas with the extreme values of every field.

use ferrolb_core::config::{Config, Kind, Object, Sources, load};
use ferrolb_core::names::METALLB_GROUP;
use ferrolb_core::selector::Labels;
use ferrolb_lab::{metallb, run};
use kube::Api;
use kube::api::{Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::{Outcome, resources, wait};

const UPSTREAM: &str = "upstream.example";

/// Reports that no user writes.
const NOT_SERVED: [&str; 2] = ["ConfigurationState", "ServiceBGPStatus"];

pub(crate) async fn our_crds_accept_what_metallbs_accept(cluster: &mut Cluster) -> Outcome {
    resources::install(cluster).await?;
    let mut crds = documents("config/crd/bases")?;
    crds.retain(|crd| !NOT_SERVED.contains(&text(&crd["spec"]["names"]["kind"])));
    assert_eq!(crds.len(), Kind::ALL.len() + 1);
    let list = json!({"apiVersion": "v1", "kind": "List", "items": crds});
    let list = list.to_string().replace(METALLB_GROUP, UPSTREAM);
    let kubectl = |words: &[&str]| {
        run::with_input(
            cluster.server.kubectl().args(words).args(["-f", "-"]),
            &list,
        )
    };
    kubectl(&["create"])?;
    kubectl(&["wait", "--for=condition=Established"])?;
    let samples = documents("configsamples")?;
    let mut differences = Vec::new();
    for crd in &crds {
        let names = &crd["spec"]["names"];
        for version in items(&crd["spec"]["versions"]) {
            let mut objects = examples(&version["schema"]["openAPIV3Schema"]);
            objects.extend(
                samples
                    .iter()
                    .filter(|sample| sample["kind"] == names["kind"])
                    .cloned(),
            );
            differences.extend(compare(cluster, names, text(&version["name"]), &objects).await?);
        }
    }
    kubectl(&["delete"])?;
    if differences.is_empty() {
        Ok(())
    } else {
        Err(differences.join("\n").into())
    }
}

/// Format 2 stores any field of a BGP advertisement, with any type.
pub(crate) async fn a_misspelt_field_is_refused_and_a_stored_one_opens(
    cluster: &mut Cluster,
) -> Outcome {
    resources::install(cluster).await?;
    let kubectl = |words: &str, input: &str| {
        run::with_input(cluster.server.kubectl().args(words.split(' ')), input)
    };
    let object = "{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: typo}, \
        spec: {ipAddressPool: [a], peers: [b], localPref: high}}";
    let apply = |more: &str| {
        kubectl(
            &format!("-n default apply -f -{more}"),
            &format!("---\n{object}"),
        )
    };
    let open = json!([{
        "op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec",
        "value": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
    }]);
    kubectl(
        &format!("patch crd bgpadvertisements.metallb.io --type=json -p {open}"),
        "",
    )?;
    wait::until("the earlier schema", async || apply("")).await?;
    resources::install(cluster).await?;
    wait::until("the refusal", async || {
        match apply(" --server-side --dry-run=server") {
            Err(error) if error.sentence().contains("ipAddressPool") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    let stored = kubectl(
        "-n default get bgpadvertisement typo -ojsonpath={.spec.peers},{.spec.localPref}",
        "",
    )?;
    assert_eq!(stored, r#"["b"],high"#);
    kubectl("-n default label bgpadvertisement typo still=writable", "")?;
    let fields = kubectl("explain bgppeer.spec", "")?;
    assert!(
        fields.contains("holdTime") && fields.contains("passwordSecret"),
        "{fields}"
    );
    Ok(())
}

/// The objects that MetalLB's CRD accepts, and that ours refuses or stores with another meaning.
async fn compare(
    cluster: &Cluster,
    names: &Value,
    version: &str,
    objects: &[Value],
) -> Result<Vec<String>, Failed> {
    let kind = text(&names["kind"]);
    let apply = async |group: &str, mut object: Value| {
        let gvk = GroupVersionKind::gvk(group, version, kind);
        let resource = ApiResource::from_gvk_with_plural(&gvk, text(&names["plural"]));
        object["apiVersion"] = json!(resource.api_version);
        object["kind"] = json!(kind);
        object["metadata"] = json!({"name": "it"});
        let api: Api<DynamicObject> =
            Api::namespaced_with(cluster.admin.clone(), "default", &resource);
        let params = PatchParams::apply("tests").dry_run().validation_strict();
        let stored = api.patch("it", &params, &Patch::Apply(object)).await;
        stored.map(|stored| meaning(kind, &stored.data["spec"]))
    };
    let (mut accepted, mut differences) = (0, Vec::new());
    for object in objects {
        let Ok(theirs) = apply(UPSTREAM, object.clone()).await else {
            continue;
        };
        accepted += 1;
        let problem = match apply(METALLB_GROUP, object.clone()).await {
            Ok(ours) if ours == theirs => continue,
            Ok(ours) => format!("means {ours:?}, not {theirs:?}"),
            Err(error) => error.to_string(),
        };
        differences.push(format!(
            "{kind} {version} {:.200}: {problem:.400}",
            object.to_string()
        ));
    }
    if accepted * 2 > objects.len() {
        Ok(differences)
    } else {
        Err(format!("MetalLB accepts only {accepted} examples of {kind} {version}").into())
    }
}

/// The configuration that the controller reads from a stored `spec`; `None` if it is invalid.
fn meaning(kind: &str, spec: &Value) -> Option<Config> {
    let objects = vec![Object {
        kind: Kind::ALL.into_iter().find(|known| known.name() == kind)?,
        name: "it".to_owned(),
        labels: Labels::new(),
        gateways: serde_json::Value::Null,
        spec: spec.clone(),
    }];
    Some(
        load(&Sources {
            text: None,
            objects,
        })
        .ok()?
        .config,
    )
}

/// Values for a schema, the plainest first.
fn examples(schema: &Value) -> Vec<Value> {
    let bound = |name: &str, default: i32| schema.get(name).cloned().unwrap_or(json!(default));
    match text(&schema["type"]) {
        "boolean" => vec![json!(true), json!(false)],
        "integer" => vec![bound("maximum", i32::MAX), bound("minimum", -1), json!(0)],
        "string" => {
            let texts = ["10s", "", "10.0.0.1", "10.0.0.0/24", &"x".repeat(400)].map(Value::from);
            items(&schema["enum"]).cloned().chain(texts).collect()
        }
        "array" => {
            let items = examples(&schema["items"]);
            let ends = [json!([]), json!(vec![&items[0]; 200])];
            items.iter().map(|item| json!([item])).chain(ends).collect()
        }
        _ => objects(schema),
    }
}

/// The object with only its required fields, and that object with each example of each field.
fn objects(schema: &Value) -> Vec<Value> {
    let mut plain = json!({});
    for name in items(&schema["required"]).map(text) {
        plain[name] = examples(&schema["properties"][name]).swap_remove(0);
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    let fields = fields.map(|(name, field)| (name.as_str(), field));
    let fields = fields.filter(|(name, _)| !["apiVersion", "kind", "metadata"].contains(name));
    let any = schema
        .get("additionalProperties")
        .map(|field| ("any", field));
    let mut all = vec![plain.clone()];
    for (name, field) in fields.chain(any) {
        for value in examples(field).into_iter().chain([Value::Null]) {
            let mut object = plain.clone();
            object[name] = value;
            all.push(object);
        }
    }
    all
}

/// All YAML documents in a folder of MetalLB's source.
fn documents(folder: &str) -> Result<Vec<Value>, Failed> {
    let mut all = Vec::new();
    for file in std::fs::read_dir(metallb::source()?.join(folder))? {
        let text = std::fs::read_to_string(file?.path())?;
        all.extend(serde_saphyr::from_multiple::<Value>(&text)?);
    }
    Ok(all)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
