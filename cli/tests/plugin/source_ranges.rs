//! Source ranges beside external IPs.

use serde_json::json;

use crate::mock::{Mock, service};

#[test]
fn an_external_ip_that_bypasses_source_ranges_has_a_warning_with_the_cure() {
    let mock = Mock::start();
    for (external, range, is_bypassed) in [
        ("192.0.2.1", "198.51.100.0/24", true),
        ("192.0.2.1", "0.0.0.0/0", false),
        ("192.0.2.1", "2001:db8::/32", false),
        ("203.0.113.7", "198.51.100.0/24", false),
    ] {
        let mut web = service("default", "192.0.2.1", "True", "");
        web["spec"]["externalIPs"] = json!([external]);
        web["spec"]["loadBalancerSourceRanges"] = json!([range]);
        mock.object("services/web", web.clone());
        mock.list("services", &[web]);
        for command in ["status", "explain web"] {
            let text = mock.expect(command, 0, &[]);
            for part in ["SourceRangesBypassed", "ferrolb.io/loadBalancerIPs"] {
                assert_eq!(
                    text.contains(part),
                    is_bypassed,
                    "{external} {range}: {text}"
                );
            }
        }
    }
}
