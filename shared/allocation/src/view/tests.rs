//! What is read out of the API's objects.

use ferrolb_api::objects::Service;
use ferrolb_core::range::Family::{V4, V6};
use serde_json::json;

use super::service;
use crate::service::{FamilyPolicy, Request, ServiceView};

fn view(mut object: serde_json::Value) -> ServiceView {
    if object["metadata"].is_null() {
        object["metadata"] = json!({});
    }
    let object: Service = serde_json::from_value(object).unwrap();
    service(&object)
}

fn asking(field: Option<&str>, annotations: serde_json::Value) -> Request {
    let object = json!({
        "metadata": {"annotations": annotations},
        "spec": {"loadBalancerIP": field},
    });
    view(object).request
}

fn malformed(request: Request) -> String {
    match request {
        Request::Malformed(problem) => problem,
        other => panic!("{other:?} is not malformed"),
    }
}

#[test]
fn reads_what_decisions_need() {
    let view = view(json!({
        "metadata": {
            "namespace": "shop", "name": "web", "uid": "u", "resourceVersion": "17",
            "creationTimestamp": "1970-01-01T00:01:00Z",
        },
        "spec": {
            "type": "LoadBalancer", "loadBalancerClass": "c",
            "ipFamilies": ["IPv6", "IPv4"], "ipFamilyPolicy": "RequireDualStack",
        },
        "status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.1", "ipMode": "VIP"}]}},
    }));
    assert_eq!(view.key.to_string(), "shop/web");
    assert_eq!((view.created, view.version_number()), (60, Some(17)));
    assert!(view.load_balancer && view.ingress_is_canonical && !view.deleting);
    assert_eq!(view.class.as_deref(), Some("c"));
    assert_eq!(view.families, [V6, V4]);
    assert_eq!(view.policy, FamilyPolicy::RequireDual);
    assert_eq!(view.status[0].to_string(), "10.0.0.1");
}

#[test]
fn a_host_name_or_another_mode_in_the_status_is_not_ours() {
    for entry in [
        json!({"hostname": "h"}),
        json!({"ip": "10.0.0.1", "ipMode": "Proxy"}),
    ] {
        assert!(
            !view(json!({"status": {"loadBalancer": {"ingress": [entry]}}})).ingress_is_canonical
        );
    }
    let older_server = json!({"status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}}});
    assert!(view(older_server).ingress_is_canonical);
}

#[test]
fn ports_in_the_status_are_no_reason_to_write_it_again() {
    let entry = json!({"ip": "10.0.0.1", "ports": [{"port": 80, "protocol": "TCP"}]});
    let view = view(json!({"status": {"loadBalancer": {"ingress": [entry]}}}));
    assert!(view.ingress_is_canonical);
    assert_eq!(view.status[0].to_string(), "10.0.0.1");
}

#[test]
fn reads_a_request_from_the_field_or_any_of_the_annotations() {
    let one = Request::These(vec!["10.0.0.1".parse().unwrap()]);
    assert_eq!(asking(Some("10.0.0.1"), json!({})), one);
    for prefix in ["ferrolb.io", "metallb.io", "metallb.universe.tf"] {
        let name = format!("{prefix}/loadBalancerIPs");
        assert_eq!(asking(None, json!({name: " 10.0.0.1 "})), one);
    }
    assert_eq!(asking(None, json!({})), Request::Any);
}

#[test]
fn two_addresses_must_be_of_two_families() {
    let both = asking(
        None,
        json!({"ferrolb.io/loadBalancerIPs": "fd77::1, 10.0.0.1"}),
    );
    assert!(matches!(both, Request::These(ips) if ips.len() == 2));
    let same = asking(
        None,
        json!({"ferrolb.io/loadBalancerIPs": "10.0.0.1,10.0.0.2"}),
    );
    assert!(malformed(same).contains("more than one address of a family"));
}

#[test]
fn sources_that_disagree_and_nonsense_are_malformed() {
    let agreeing = asking(
        Some("10.0.0.1"),
        json!({"metallb.io/loadBalancerIPs": "10.0.0.1"}),
    );
    assert!(matches!(agreeing, Request::These(_)));
    let different = asking(
        Some("10.0.0.1"),
        json!({"metallb.io/loadBalancerIPs": "10.0.0.2"}),
    );
    assert_eq!(
        malformed(different),
        "spec.loadBalancerIP is \"10.0.0.1\", but metallb.io/loadBalancerIPs is \"10.0.0.2\"; remove one of them"
    );
    let nonsense = asking(None, json!({"ferrolb.io/loadBalancerIPs": "10.0.0.300"}));
    assert_eq!(
        malformed(nonsense),
        "ferrolb.io/loadBalancerIPs: \"10.0.0.300\" is not an IP address"
    );
}

#[test]
fn blank_values_and_items_mean_nothing() {
    let annotation = |value: &str| asking(Some(" "), json!({"metallb.io/loadBalancerIPs": value}));
    for blank in ["", " ", ",", " , \n"] {
        assert_eq!(annotation(blank), Request::Any, "{blank:?}");
    }
    let one = Request::These(vec!["10.0.0.1".parse().unwrap()]);
    for text in [
        "10.0.0.1,",
        ",10.0.0.1",
        "10.0.0.1, 10.0.0.1",
        "\t10.0.0.1\n",
    ] {
        assert_eq!(annotation(text), one, "{text:?}");
    }
    let both = json!({"metallb.io/loadBalancerIPs": "", "ferrolb.io/loadBalancerIPs": "10.0.0.1"});
    assert_eq!(asking(None, both), one);
    let order = json!({
        "metallb.io/loadBalancerIPs": "fd77::1 10.0.0.1",
        "metallb.universe.tf/loadBalancerIPs": "10.0.0.1,fd77::1",
    });
    assert!(matches!(asking(None, order), Request::These(ips) if ips.len() == 2));
}

#[test]
fn blank_pools_and_sharing_keys_mean_nothing_and_unknown_annotations_are_named() {
    let view = view(json!({"metadata": {"annotations": {
        "metallb.io/address-pool": " ", "metallb.universe.tf/address-pool": "lan ",
        "metallb.io/allow-shared-ip": "", "metallb.universe.tf/allow-shared": "k",
        "metallb.io/ip-allocated-from-pool": "lan", "other.io/loadBalancerIPs": "1",
    }}}));
    assert_eq!(view.pool.as_deref(), Some("lan"));
    assert_eq!(view.terms, None);
    assert_eq!(
        view.unknown_annotations,
        ["metallb.universe.tf/allow-shared"]
    );
}

#[test]
fn mark_pods_is_named_only_if_its_value_is_neither_true_nor_false() {
    let named = |value| {
        let annotated = json!({"metadata": {"annotations": {"ferrolb.io/mark-pods": value}}});
        view(annotated).unknown_annotations.concat()
    };
    assert_eq!(named("false"), "");
    assert!(named("never").ends_with("(use true or false)"));
}

#[test]
fn another_client_that_wrote_the_addresses_is_named() {
    let entry = |manager: &str, time: &str, fields: serde_json::Value| {
        json!({
            "manager": manager, "operation": "Update", "subresource": "status",
            "time": time, "fieldsV1": {"f:status": fields},
        })
    };
    let addresses = || json!({"f:loadBalancer": {"f:ingress": {}}});
    let writer = |entries: serde_json::Value| {
        view(json!({"metadata": {"managedFields": entries}})).status_writer
    };
    let ours = entry("ferrolb-controller", "2026-01-01T00:00:00Z", addresses());
    let k3s = |time| entry("k3s", time, addresses());
    let other = entry("x", "2026-01-09T00:00:00Z", json!({"f:conditions": {}}));
    assert_eq!(writer(json!([ours, other])), None);
    assert_eq!(writer(json!([ours, k3s("2025-01-01T00:00:00Z")])), None);
    let last = writer(json!([ours, k3s("2026-01-02T00:00:00Z"), other]));
    assert_eq!(last.as_deref(), Some("k3s"));
}

#[test]
fn of_many_external_ips_a_few_are_kept() {
    let external = (0..1_000).map(|number| format!("fd77::{number:x}"));
    let external: Vec<String> = external.collect();
    let view = view(json!({"spec": {"externalIPs": external}}));
    assert_eq!(view.external_ips.len(), super::MOST_ADDRESSES);
}

#[test]
fn a_service_shares_its_address_with_a_limited_number_of_namespaces() {
    let others = (0..1_000).map(|number| format!("n{number}"));
    let view = view(json!({"metadata": {"annotations": {
        "metallb.io/allow-shared-ip": "k",
        "ferrolb.io/allow-shared-ip-namespaces": others.collect::<Vec<_>>().join(","),
    }}}));
    assert_eq!(view.terms.unwrap().namespaces.len(), super::MOST_NAMESPACES);
}

#[test]
fn long_terms_of_sharing_take_little_memory_and_are_still_told_apart() {
    let terms = |key: &str, app: &str| {
        let key = format!("{}{key}", "x".repeat(1_000));
        let service = json!({
            "metadata": {"annotations": {"metallb.io/allow-shared-ip": key}},
            "spec": {"externalTrafficPolicy": "Local", "selector": {"app": app}},
        });
        view(service).terms.unwrap()
    };
    assert_eq!(terms("k", "a"), terms("k", "a"));
    assert!(terms("k", "a").key.len() <= super::LONGEST_KEY);
    assert_ne!(terms("k", "a").key, terms("l", "a").key);
    assert_ne!(terms("k", "a").local, terms("k", "b").local);
}

#[test]
fn of_a_service_with_more_text_than_any_needs_the_terms_of_sharing_are_kept() {
    let labelled = |count: usize| {
        let labels = (0..count).map(|number| (format!("l{number}"), json!("x".repeat(40))));
        let labels: serde_json::Map<_, _> = labels.collect();
        let annotations = json!({
            "metallb.io/address-pool": "lan", "metallb.io/allow-shared-ip": "k",
        });
        let view = view(json!({"metadata": {"labels": labels, "annotations": annotations}}));
        assert!(view.terms.is_some());
        (view.labels.unpack().len(), view.pool, view.request)
    };
    assert_eq!(labelled(50), (50, Some("lan".to_owned()), Request::Any));
    for too_many in [200, 2_000] {
        assert_eq!(labelled(too_many), (0, None, Request::TooLarge));
    }
}

#[test]
fn of_a_service_that_needs_no_address_only_those_it_has_are_kept() {
    let mut object = json!({
        "metadata": {"labels": {"app": "web"}, "annotations": {"metallb.io/address-pool": "lan"}},
        "spec": {"type": "ClusterIP", "clusterIP": "10.96.0.1"},
    });
    let kept = view(object.clone()).without_unused_texts();
    assert!(kept.labels.size() == 0 && kept.pool.is_none());
    assert_eq!(kept.cluster_ips.len(), 1);
    object["spec"]["type"] = json!("LoadBalancer");
    let served = view(object);
    assert_eq!(served.clone().without_unused_texts(), served);
}
