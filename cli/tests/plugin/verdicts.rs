//! All commands give one answer about a Service, also before its conditions have caught up.

use serde_json::json;

use crate::mock::{Mock, service};

const COMMANDS: [&str; 3] = ["status", "services -o wide", "explain web"];

#[test]
fn an_advertisement_that_leaves_out_the_pool_is_a_problem_at_once() {
    let mock = Mock::start();
    let text = "pools: [{name: lan, addresses: [192.0.2.0/28]}, {name: dmz, addresses: [192.0.2.16/28]}]\n\
        l2Advertisements: [{name: dmz, ipAddressPools: [dmz]}]";
    mock.object(
        "lb/configmaps/ferrolb-accepted",
        json!({"data": {"config.yaml": text}}),
    );
    for command in COMMANDS {
        mock.expect(command, 4, &["NotSelected"]);
    }
}

#[test]
fn a_misspelt_annotation_is_a_warning() {
    let mock = Mock::start();
    let mut web = service("default", "192.0.2.1", "True", "");
    web["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIP": "192.0.2.5"});
    mock.object("services/web", web.clone());
    mock.list("services", &[web]);
    for command in COMMANDS.into_iter().chain(["check"]) {
        mock.expect(
            command,
            0,
            &["UnknownAnnotation", "ferrolb.io/loadBalancerIP"],
        );
    }
}
