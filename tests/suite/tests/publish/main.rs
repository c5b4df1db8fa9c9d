//! A release from its publication to a curl: `tools/publish.sh` pushes the archives in
//! `target/images` to a real registry, and a cluster of one node installs from there.
//! `make publish-check` builds the archives. Needs root.

#![allow(clippy::expect_used, reason = "every line here is a test")]

mod site;

use ferrolb_lab::tools::checkout;
use ferrolb_lab::{files, run};
use serde_json::Value;

use crate::site::{Access, HOST, LOGIN, Site};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const KUBECTL: &str = "kubectl --namespace ferrolb-system";

#[test]
fn a_published_release_installs_on_one_node() {
    let site = Site::up();
    let image = publish(&site);
    let _registry = site.registry(Access::Public);
    has_both_architectures(&site, &image);
    has_both_architectures(&site, &format!("{HOST}/owner/ferrolb-bgp:{VERSION}"));
    chart_pins_only_its_own_image(&site, &image);

    install_chart_under_pod_security(&site);
    let events = site.run(&format!("{KUBECTL} get events"));
    let pulled = format!("Successfully pulled image \"{image}\"");
    assert!(events.contains(&pulled), "{events}");
    serves_and_drains(&site, &image);
    works_with_an_assigned_user_and_without_the_cluster_ip(&site);
    site.run(&format!(
        "helm uninstall ferrolb --namespace ferrolb-system --wait
        {KUBECTL} delete pods --all"
    ));

    site.run(&format!("cd assets\n{}", documented("From a release", 0)));
    serves_and_drains(&site, &image);
}

#[test]
fn bad_input_is_refused_before_any_push() {
    let folder = tempfile::tempdir().expect("a folder");
    for (registry, expected) in [
        ("", "such as registry.example/owner"),
        ("/owner", "REGISTRY is \"/owner\""),
        ("owner/ferrolb", "a host and a path"),
        ("oci://127.0.0.1:1/owner", "without a scheme"),
        ("127.0.0.1:1/owner", "ferrolb-amd64.tar is missing"),
    ] {
        let mut script = run::command(checkout().join("tools/publish.sh"), [registry]);
        let error = run::output(script.arg(folder.path())).expect_err("a refusal");
        assert!(error.sentence().contains(expected), "{error}");
    }
}

/// Publishes as the workflow does, and returns the image that the release notes name.
fn publish(site: &Site) -> String {
    let _registry = site.registry(Access::Password);
    let notes = site.run(&format!(
        r#"mkdir assets && cp "$CHECKOUT"/target/images/ferrolb{{,-bgp}}-{{amd64,arm64}}.tar assets
        {LOGIN} "$CHECKOUT/tools/publish.sh" {HOST}/Owner assets"#
    ));
    let sums = site.run("cd assets && sha256sum --check SHA256SUMS");
    assert_eq!(sums.lines().count(), 7, "{sums}");
    let name = format!("{HOST}/owner/ferrolb:{VERSION}@sha256:");
    let image = notes.split('`').find(|code| code.starts_with(&name));
    image.expect("the image in the notes").to_owned()
}

fn has_both_architectures(site: &Site, image: &str) {
    for architecture in ["amd64", "arm64"] {
        let platform = format!("--platform linux/{architecture}");
        let config = site.run(&format!("crane config {platform} {image}"));
        let config: Value = serde_json::from_str(&config).expect("JSON");
        assert_eq!(config["architecture"], architecture);
    }
    site.run(&format!("crane validate --remote {image}"));
}

/// The published digest fits neither another tag nor an image that the user has built.
fn chart_pins_only_its_own_image(site: &Site, image: &str) {
    let chart = format!("assets/ferrolb-{VERSION}.tgz");
    for (value, expected) in [
        ("tag=", image.to_owned()),
        ("tag=other", format!("{HOST}/owner/ferrolb:other")),
        ("repository=own", format!("own:{VERSION}")),
    ] {
        let flags = format!("--no-hooks --kube-version=1.36 --set image.{value}");
        let text = site.run(&format!("helm template {chart} {flags}"));
        let found = text.matches(&format!("image: {expected}\n")).count();
        assert_eq!(found, 3, "{value}: controller, speaker and forwarder");
    }
    let values = site.run(&format!("helm show values {chart}"));
    let (_, digest) = image.split_once('@').expect("a digest");
    assert!(!values.contains(digest), "--reuse-values would keep it");
}

/// A block of commands below a heading of the book's page, counted from 0.
fn documented(heading: &str, block: usize) -> String {
    let page = files::read(&checkout().join("docs/install.md")).expect("the page");
    let section = page.split_once(&format!("# {heading}\n"));
    let mut blocks = section.expect("the heading").1.split("```sh\n");
    let commands = blocks
        .nth(block + 1)
        .and_then(|rest| rest.split_once("```"));
    commands.expect("commands").0.to_owned()
}

/// The new namespace starts as `restricted`, as on a cluster that enforces pod security.
fn install_chart_under_pod_security(site: &Site) {
    let commands = documented("From a release", 1).replace(
        "oci://registry.example",
        &format!("--plain-http --timeout 1m oci://{HOST}"),
    );
    let (create, install) = commands.split_once('\n').expect("several commands");
    site.run(create);
    site.run("kubectl label ns ferrolb-system pod-security.kubernetes.io/enforce=restricted");
    site.run(install);
    site.run(r#"kubectl apply -f "$CHECKOUT/config/samples/pool.yaml""#);
}

/// Both controllers and the speaker run this image, and nothing holds up a drain.
fn serves_and_drains(site: &Site, image: &str) {
    site.serves_a_new_service();
    let columns = "custom-columns=:status.phase,:spec.containers[0].image";
    let pods = site.run(&format!("{KUBECTL} get pods --output '{columns}'"));
    let pods: Vec<_> = pods.split_whitespace().collect();
    assert_eq!(pods, ["Running", image].repeat(3));
    site.run("kubectl drain node-1 --ignore-daemonsets --timeout 30s && kubectl uncordon node-1");
}

/// OpenShift assigns a user from the namespace's range. Without kube-proxy, the ClusterIP of the
/// API server leads nowhere.
fn works_with_an_assigned_user_and_without_the_cluster_ip(site: &Site) {
    site.run(&format!(
        "nft add table ip no_proxy
        for hook in prerouting output; do
          nft add chain ip no_proxy $hook \"{{ type filter hook $hook priority raw; }}\"
          nft add rule ip no_proxy $hook ip daddr 10.96.0.1 drop
        done
        helm upgrade ferrolb assets/ferrolb-{VERSION}.tgz --namespace ferrolb-system \
          --reuse-values --set controller.podSecurityContext.runAsUser=1000680000"
    ));
    site.run(&documented("Without kube-proxy", 0).replace("192.168.1.", "10.77.0."));
    site.serves_a_new_service();
    site.run("nft delete table ip no_proxy");
}
