//! Any annotations that a tenant writes into a Service, or a compromised node into its reports, are read
//! without a panic and yield short texts.
//!
//! Each line of the input has a name without prefix, `=` and a value.

use ferrolb_allocation::service::Request;
use ferrolb_allocation::view;
use ferrolb_api::objects::Service;
use ferrolb_core::announcement::{
    read_announces, read_conflicts, read_networks, read_unannounced, write,
};
use serde_json::{Map, Value, json};

pub(crate) fn check(input: &str) {
    let pairs = input.lines().filter_map(|line| line.split_once('='));
    let mut annotations = Map::new();
    for (name, value) in pairs {
        for prefix in ["ferrolb.io", "metallb.io"] {
            annotations.insert(format!("{prefix}/{name}"), Value::from(value));
        }
        check_report(value);
    }
    let service = json!({
        "metadata": {"name": "web", "namespace": "default", "annotations": annotations},
        "spec": {"type": "LoadBalancer", "loadBalancerIP": input.lines().next()},
    });
    let service: Service = serde_json::from_value(service).expect("a Service");
    if let Request::Malformed(problem) = view::service(&service).request {
        assert!(problem.len() < 2_000, "{} bytes", problem.len());
    }
}

fn check_report(value: &str) {
    let announces = read_announces(value);
    assert_eq!(read_announces(&write(&announces)), announces);
    let conflicts = read_conflicts(value);
    assert_eq!(read_conflicts(&write(&conflicts)), conflicts);
    assert!(read_networks(value).len() <= 64);
    for why in read_unannounced(value).into_values() {
        assert!(why.to_string().bytes().all(|byte| byte != b'\n'));
    }
}
