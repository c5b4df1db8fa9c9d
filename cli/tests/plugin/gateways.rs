//! What the plugin says about a pool's gateways.

use serde_json::json;

use crate::evidence::{SPEAKER, state};
use crate::mock::{Mock, Reply};

#[test]
fn only_a_pool_without_a_gateway_away_from_the_default_route_gets_a_note() {
    for (interface, gateways, has_note) in [
        ("eth1", "", true),
        ("eth0", "", false),
        ("eth1", "192.0.2.254", false),
    ] {
        let mock = Mock::start();
        let config =
            format!("pools: [{{name: lan, addresses: [192.0.2.0/28], gateways: [{gateways}]}}]");
        mock.object(
            "lb/configmaps/ferrolb-accepted",
            json!({"data": {"config.yaml": config}}),
        );
        let mut own = state("a");
        own["links"] = json!([{"name": "eth0", "defaultRoutes": ["IPv4"]}, {"name": "eth1"}]);
        own["ips"][0]["ownership"]["interfaces"] = json!({interface: "02:00:00:00:00:01"});
        mock.set(SPEAKER, Reply::State(own));
        for command in ["explain web --strict", "check"] {
            let text = mock.expect(command, 0, &[]);
            assert_eq!(text.contains("note: AsymmetricPath"), has_note, "{text}");
        }
    }
}

#[test]
fn a_file_with_a_wrong_gateway_is_refused_at_its_line() {
    let mock = Mock::start();
    let pool = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata:\n  name: vlan\n  namespace: ferrolb-system\n  \
        annotations:\n    ferrolb.io/gateways: 192.0.2.1\nspec:\n  addresses: [192.0.2.0/28]\n";
    std::fs::write(mock.folder.path().join("pool.yaml"), pool).unwrap();
    mock.expect(
        "check -f pool.yaml",
        4,
        &["pool.yaml:7:", "192.0.2.1 is inside"],
    );
}
