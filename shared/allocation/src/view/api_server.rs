//! Reads the address at which clients reach the API server.

use std::net::IpAddr;

use ferrolb_core::range::address;
use k8s_openapi::api::core::v1::ConfigMap;

/// The ConfigMap by which new nodes find the API server, and its namespace.
pub const CLUSTER_INFO: (&str, &str) = ("kube-public", "cluster-info");

/// The hosts of the `server` fields in the kubeconfig, where they are addresses.
#[must_use]
pub fn of_cluster_info(map: &ConfigMap) -> Vec<IpAddr> {
    let texts = map.data.iter().flat_map(|data| data.values());
    let fields = texts.flat_map(|text| text.lines());
    let servers = fields.filter_map(|line| line.trim().strip_prefix("server:"));
    servers.filter_map(host).collect()
}

/// The host of a URL, if it is an address.
fn host(url: &str) -> Option<IpAddr> {
    let (_, rest) = url.trim().split_once("://")?;
    let authority = rest.split('/').next()?;
    let host = match authority.strip_prefix('[') {
        Some(v6) => v6.split(']').next()?,
        None => authority.split(':').next()?,
    };
    address(host).ok()
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;
    use serde_json::json;

    use super::of_cluster_info;

    #[test]
    fn the_published_address_is_read() {
        let published = |server: &str| {
            let kubeconfig = format!("clusters:\n- cluster:\n    server: {server}\n  name: x\n");
            let map: ConfigMap =
                serde_json::from_value(json!({"data": {"kubeconfig": kubeconfig}})).unwrap();
            of_cluster_info(&map).first().map(ToString::to_string)
        };
        assert_eq!(
            published("https://10.0.0.100:6443").as_deref(),
            Some("10.0.0.100")
        );
        assert_eq!(
            published("https://[fd77::5]:6443/").as_deref(),
            Some("fd77::5")
        );
        assert_eq!(published("https://api.example.com"), None);
    }
}
