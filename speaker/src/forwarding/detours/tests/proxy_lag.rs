//! Whether kube-proxy leads to the present pod of an address that has just come here.

use super::*;
use crate::forwarding::proxy_lag::ProxyLag;

#[test]
fn only_probes_that_keep_missing_the_ready_pod_give_an_address_back() {
    let mut web = service("web");
    web["spec"]["clusterIPs"] = json!(["10.96.0.9"]);
    let node = Node::new(&[web], &[slice("web-1", "a")]);
    let [ip, cluster_ip, pod, former] =
        ["192.0.2.1", "10.96.0.9", "10.0.1.1", "10.0.2.1"].map(|ip| ip.parse::<IpAddr>().unwrap());
    let mut lag = ProxyLag::default();
    lag.taken(ip, node.now);
    for (seconds, end, has_failed) in [
        (1, Some(former), false),
        (3, None, false),
        (4, Some(former), true),
        (5, None, true),
        (6, Some(pod), false),
        (7, Some(former), false),
    ] {
        let reached = end.map(|end| (cluster_ip, end)).into_iter().collect();
        lag.observe(
            &reached,
            &node.endpoint_index,
            node.now + Duration::from_secs(seconds),
        );
        assert_eq!(lag.failed().contains(&ip), has_failed, "after {seconds} s");
    }
}
