//! `drill` on an address that this machine cannot reach.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::{Value, json};

use crate::mock::{Mock, component, service};

fn set_owner(mock: &Mock, node: &str) {
    let status = json!({
        "metadata": {"name": node, "annotations": {"ferrolb.io/announces": "127.0.0.1=1"}},
        "status": {"node": node, "serviceName": "web", "serviceNamespace": "default"},
    });
    mock.list("servicel2statuses", &[status]);
}

fn cluster(protocol: &str, port: u16) -> Mock {
    let (mock, mut web) = (Mock::start(), service("default", "127.0.0.1", "True", ""));
    web["spec"]["ports"] = json!([{"protocol": protocol, "port": port}]);
    mock.object("services/web", web);
    mock.list("nodes", &["a", "b"].map(component));
    set_owner(&mock, "a");
    mock
}

/// The report of a forced drill from node a to node b.
pub(crate) fn forced() -> Value {
    let mock = cluster("UDP", 53);
    let mut command = mock.command("drill web --yes --force -o json");
    let mut drill = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut progress = String::new();
    BufReader::new(drill.stderr.as_mut().unwrap())
        .read_line(&mut progress)
        .unwrap();
    set_owner(&mock, "b");
    let output = drill.wait_with_output().unwrap();
    assert!(output.status.success(), "{progress} {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn unreachable_address_is_not_moved() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    for (protocol, cause) in [
        ("TCP", "cannot connect to 127.0.0.1"),
        ("UDP", "no TCP port"),
    ] {
        let mock = cluster(protocol, closed.local_addr().unwrap().port());
        mock.expect("drill web --yes", 1, &[cause, "--force"]);
        assert!(
            mock.take_requests()
                .iter()
                .all(|request| request.starts_with("GET "))
        );
    }
}

#[test]
fn force_moves_without_a_measurement() {
    let moved = &forced()["moves"][0];
    assert_eq!(
        (&moved["to"], &moved["outage"]),
        (&json!("b"), &Value::Null)
    );
}
