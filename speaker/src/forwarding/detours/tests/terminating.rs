//! The detours of node `a` around terminating pods, and the end of the connections to substitutes.

use super::pods::*;
use super::*;
use crate::forwarding::detours::record::CATCH_UP_TIME;

const EXTERNAL: &str = "192.0.2.1:80 to [10.0.1.1:8080, 10.0.3.1:8080]";
pub(super) const AT_ONCE: Duration = Duration::ZERO;

/// A slice in which the capitals terminate.
pub(super) fn terminating(name: &str, pods: &str) -> Value {
    let mut object = managed(name, pods);
    for pod in object["endpoints"].as_array_mut().unwrap() {
        pod["conditions"]["terminating"] = json!(pod["conditions"]["ready"] == false);
    }
    object
}

pub(super) fn exposed() -> Value {
    let mut object = app();
    object["spec"]["type"] = json!("LoadBalancer");
    object
}

impl Node {
    /// All rules for the forwarder, this long after the slices have changed.
    pub(super) fn rules(&mut self, changed: &[Value], time: Duration) -> Vec<String> {
        self.list(&slices(changed));
        self.after(time, "");
        let plans = self.detours.take(true);
        let resets = plans.resets.unwrap();
        assert!(resets.of_services.is_empty() && resets.of_proxies.is_empty());
        let tables = [plans.external.unwrap(), plans.pods.unwrap()];
        let detours = tables.iter().flat_map(|plan| plan.rules.all());
        detours
            .map(|detour| format!("{} to {:?}", detour.port.address, detour.live))
            .collect()
    }

    pub(super) fn keeps_substituted_connections(&mut self) -> bool {
        self.detours
            .take(true)
            .resets
            .unwrap()
            .unused
            .contains(&[10, 0, 2, 1].into())
    }
}

#[test]
fn a_terminating_pod_is_avoided_at_once_and_until_the_proxies_have_caught_up() {
    for later in ["aBc", "ac"] {
        let mut node = site(exposed(), &[]);
        assert_eq!(
            node.rules(&[terminating("app-1", "aBc")], AT_ONCE),
            [EXTERNAL]
        );
        assert!(node.detours.views().is_empty() && node.detours.pods_view().is_none());
        let later = [terminating("app-1", later)];
        assert_eq!(node.rules(&later, CATCH_UP_TIME - REFRESH), [EXTERNAL]);
        assert_eq!(node.rules(&later, REFRESH), NONE);
        assert_eq!(node.rules(&later, Duration::from_secs(60)), NONE);
        assert!(!node.keeps_substituted_connections());
    }
}

#[test]
fn the_detour_avoids_a_failed_node_too() {
    let mut node = site(exposed(), &[]);
    node.rules(&[terminating("app-1", "aBc")], AT_ONCE);
    node.after(AT_ONCE, "c");
    let detours = node.detours.take(true).external.unwrap().rules.services;
    assert_eq!(format!("{:?}", detours[0].live), "[10.0.1.1:8080]");
}

#[test]
fn sticky_services_and_opt_outs_are_left_alone() {
    let cookie = json!({"traefik.ingress.kubernetes.io/service.sticky.cookie": "true"});
    for (part, field, value, expected) in [
        ("metadata", "annotations", json!({}), &[EXTERNAL][..]),
        ("metadata", "annotations", cookie, &NONE),
        (
            "metadata",
            "annotations",
            json!({"ferrolb.io/mark-pods": "false"}),
            &NONE,
        ),
        ("spec", "sessionAffinity", json!("ClientIP"), &NONE),
    ] {
        let mut app = exposed();
        app[part][field] = value;
        assert_eq!(
            site(app, &[]).rules(&[terminating("app-1", "aBc")], AT_ONCE),
            expected,
            "{field}"
        );
    }
}

#[test]
fn with_the_policy_local_only_a_pod_on_the_same_node_takes_the_clients() {
    let mut app = exposed();
    app["spec"]["externalTrafficPolicy"] = json!("Local");
    let mut node = site(app, &[]);
    let mut external = |slice: &Value| {
        node.rules(std::slice::from_ref(slice), AT_ONCE);
        node.detours.take(true).external.unwrap().rules.services
    };
    let mut slice = terminating("app-1", "Abce");
    assert_eq!(external(&slice), []);
    slice["endpoints"][3]["nodeName"] = json!("a");
    let detours = external(&slice);
    assert_eq!(format!("{:?}", detours[0].live), "[10.0.5.1:8080]");
    assert!(detours[0].is_local);
}

#[test]
fn with_the_policy_local_a_node_serves_its_own_pod_while_a_pod_elsewhere_terminates() {
    let mut app = exposed();
    app["spec"]["externalTrafficPolicy"] = json!("Local");
    let (mut node, changed) = (site(app, &[]), [terminating("app-1", "aBc")]);
    let own = ["192.0.2.1:80 to [10.0.1.1:8080]"];
    assert_eq!(node.rules(&changed, AT_ONCE), own);
    assert_eq!(node.rules(&changed, CATCH_UP_TIME), NONE);
}

#[test]
fn udp_the_last_pod_and_a_pod_that_is_only_unready_are_left_alone() {
    for changed in [terminating("app-1", "ABC"), managed("app-1", "aBc")] {
        assert_eq!(site(exposed(), &[]).rules(&[changed], AT_ONCE), NONE);
    }
    let (mut app, mut changed) = (exposed(), terminating("app-1", "aBc"));
    app["spec"]["ports"][0]["protocol"] = json!("UDP");
    changed["ports"][0]["protocol"] = json!("UDP");
    assert_eq!(site(app, &[]).rules(&[changed], AT_ONCE), NONE);
}

#[test]
fn a_pod_stays_in_use_while_any_service_lists_it_as_ready() {
    let mut node = site(exposed(), &[managed("other-1", "bc")]);
    let mut with_other = |pods| {
        node.rules(
            &[terminating("app-1", "aBc"), managed("other-1", pods)],
            AT_ONCE,
        )
    };
    assert_eq!(with_other("bc"), NONE);
    assert_eq!(with_other("c"), [EXTERNAL]);
}

#[test]
fn the_failure_of_the_next_pod_revives_no_connection_to_the_former_application() {
    for (host, substitutes) in [(1, 0), (2, 1)] {
        let mut node = site(app(), &[]);
        node.after(REFRESH, "b");
        node.after(REFRESH, "");
        node.rules(&[managed("app-1", "ac"), managed("other-1", "be")], GRACE);
        node.detours
            .only_substituted(&[[10, 0, 2, host].into()].into());
        node.after(REFRESH, "b");
        let rules = node.detours.take(true).pods.unwrap().rules;
        assert_eq!(rules.substitutes.len(), substitutes, "{host}");
    }
}

/// The slices never change, as with a watch that lags.
#[test]
fn substitutes_and_their_connections_end_once_the_node_can_start_a_pod() {
    for (silent, shutting_down, boots) in [("b", "", 0), ("b", "", 1), ("", "b", 0), ("", "b", 1)] {
        let mut node = site(app(), &[]);
        node.shutting_down = shutting_down;
        for time in [AT_ONCE, GRACE * 2] {
            assert_eq!(node.for_pods(time, silent), [CLUSTER_IP, SUBSTITUTE]);
        }
        assert!(node.keeps_substituted_connections());
        node.shutting_down = "";
        node.generation += boots;
        assert!(!node.for_pods(AT_ONCE, "").contains(&SUBSTITUTE.to_owned()));
        assert!(!node.keeps_substituted_connections());
    }
}

/// The slices never change, as with a watch that lags.
#[test]
fn a_kubelet_ends_the_substitutes_for_good_although_its_speaker_never_starts() {
    for (absence, is_forgotten) in [(REFRESH, false), (GRACE * 2, false), (GRACE * 2, true)] {
        let mut node = site(app(), &[]);
        node.speaker_of_b = Some(Speaker::Down);
        node.for_pods(AT_ONCE, "b");
        node.for_pods(absence, "b");
        node.members.retain(|peer| peer != "b" || !is_forgotten);
        assert_eq!(node.for_pods(REFRESH, ""), [CLUSTER_IP, SUBSTITUTE]);
        assert!(node.keeps_substituted_connections());
        node.has_kubelet = true;
        assert_eq!(node.for_pods(AT_ONCE, ""), [CLUSTER_IP]);
        assert!(!node.keeps_substituted_connections());
        node.has_kubelet = false;
        assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP]);
    }
}

#[test]
fn there_is_no_substitute_while_an_object_is_ignored() {
    let mut node = site(app(), &[]);
    node.endpoint_index.objects_ignored(true);
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP]);
    node.endpoint_index.objects_ignored(false);
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP, SUBSTITUTE]);
}

/// A site whose API servers run on these nodes, and do not answer.
fn with_silent_api_servers(nodes: &str) -> Node {
    let (mut service, mut servers) = (headless("kubernetes"), slice("kubernetes-1", nodes));
    service["metadata"]["namespace"] = json!("default");
    servers["metadata"]["namespace"] = json!("default");
    for (server, node) in servers["endpoints"]
        .as_array_mut()
        .unwrap()
        .iter_mut()
        .zip(nodes.bytes())
    {
        *server = json!({"addresses": [format!("172.16.0.{}", node - b'a' + 1)]});
    }
    let mut node = Node::new(&[proxy(), app(), service], &slices(&[servers]));
    node.has_api_server = false;
    node
}

#[test]
fn a_substitute_waits_until_an_api_server_has_confirmed_the_watch() {
    let mut node = with_silent_api_servers("abc");
    node.endpoint_index.current_at = Some(node.now);
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP]);
    assert_eq!(node.detours.resume_request, Some(node.now));
    assert_eq!(node.for_pods(GRACE, "b"), [CLUSTER_IP]);
    node.endpoint_index.current_at = node.detours.resume_request;
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP, SUBSTITUTE]);
}

#[test]
fn the_only_api_servers_node_gets_substitutes_unless_it_has_outlived_our_watch() {
    for (delay, expected) in [
        (REFRESH, &[CLUSTER_IP, SUBSTITUTE][..]),
        (GRACE * 2, &[CLUSTER_IP]),
    ] {
        let mut node = with_silent_api_servers("b");
        node.endpoint_index.stale_since = Some(node.now);
        assert_eq!(node.for_pods(delay, "b"), expected);
        assert_eq!(node.for_pods(GRACE * 2, "b"), expected);
    }
}

#[test]
fn a_failure_a_shutdown_and_a_termination_are_counted_apart_and_once() {
    let mut node = site(exposed(), &[]);
    node.list(&slices(&[terminating("app-1", "abcd")]));
    node.list(&slices(&[terminating("app-1", "abcD")]));
    node.after(REFRESH, "c");
    node.shutting_down = "b";
    node.after(REFRESH, "");
    node.after(REFRESH, "b");
    assert_eq!(
        node.detours.begun,
        DetourCause::ALL.map(|cause| (cause, 1)).into()
    );
    assert_eq!(node.detours.shut_down(), ["b"]);
    assert_eq!(node.detours.with_terminating_pods(), ["demo/app"]);
}

#[test]
fn a_pod_with_a_name_of_its_own_gets_no_substitute_whatever_takes_it_away() {
    // The pods of the application, those of its headless Service, the silent nodes, and the nodes that shut down.
    for case @ (pods, members, silent, shutting_down) in [
        ("abc", "abc", "b", ""),
        ("abc", "ac", "b", ""),
        ("abc", "abc", "", "b"),
    ] {
        for hostname in [None, Some("web")] {
            let headless = |members| {
                let mut slice = terminating("other-1", members);
                slice["ports"] = Value::Null;
                for pod in slice["endpoints"].as_array_mut().unwrap() {
                    pod["hostname"] = json!(hostname);
                }
                slice
            };
            let mut node = site(app(), &[headless("abc")]);
            node.list(&slices(&[terminating("app-1", pods), headless(members)]));
            node.shutting_down = shutting_down;
            node.after(AT_ONCE, silent);
            node.after(GRACE, silent);
            let plans = node.detours.take(true);
            let substitutes = plans.pods.unwrap().rules.substitutes;
            assert_eq!(substitutes.is_empty(), hostname.is_some(), "{case:?}");
            assert_eq!(
                plans.resets.unwrap().of_proxies.len(),
                silent.len(),
                "{case:?}"
            );
        }
    }
}

#[test]
fn the_next_pod_at_a_named_pods_address_gets_substitutes() {
    let mut named = managed("other-1", "b");
    named["endpoints"][0]["hostname"] = json!("web");
    let mut node = site(app(), &[managed("app-1", "ac"), named]);
    node.rules(&[managed("app-1", "ac")], AT_ONCE);
    node.rules(&[managed("app-1", "abc")], AT_ONCE);
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP, SUBSTITUTE]);
}
