//! Chooses the proxy for the API server by the rules of Go's HTTP client, as kubectl does. Kube's own
//! `NO_PROXY` refuses empty entries, and does not match the subdomains of a plain domain.

use std::net::IpAddr;

use anyhow::{Context, Result};
use ferrolb_core::range::IpRange;
use hyper::Uri;

/// `configured` is the kubeconfig's `proxy-url`, which overrides the environment.
pub(super) fn choose(
    server: &Uri,
    configured: Option<String>,
    environment: impl Fn(&str) -> Option<String>,
) -> Result<Option<Uri>> {
    let variable = |name: &str| {
        let values = [environment(name), environment(&name.to_lowercase())];
        values.into_iter().flatten().find(|value| !value.is_empty())
    };
    let (name, default_port) = match server.scheme_str() {
        Some("http") => ("HTTP_PROXY", 80),
        _ => ("HTTPS_PROXY", 443),
    };
    let host = server.host().unwrap_or_default().to_lowercase();
    let host = host.trim_matches(['[', ']']);
    let port = server.port_u16().unwrap_or(default_port);
    let exceptions = variable("NO_PROXY").unwrap_or_default().to_lowercase();
    let is_direct = host == "localhost"
        || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        || exceptions
            .split(',')
            .any(|entry| covers(entry.trim(), host, port));
    let proxy = configured.or(variable(name).filter(|_| !is_direct));
    let url = proxy.map(|proxy| {
        if proxy.contains("://") {
            proxy.parse()
        } else {
            format!("http://{proxy}").parse()
        }
    });
    // The value may contain a password.
    url.transpose()
        .with_context(|| format!("proxy-url or {name} is not a URL"))
}

/// Whether one entry of `NO_PROXY` covers the server.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    let pattern = entry.strip_suffix(&format!(":{port}")).unwrap_or(entry);
    match (pattern.trim_matches(['[', ']']), host.parse::<IpAddr>()) {
        ("", _) => false,
        ("*", _) => true,
        (prefix, Ok(ip)) if prefix.contains('/') => prefix
            .parse()
            .is_ok_and(|range: IpRange| range.contains(ip)),
        (address, Ok(ip)) => address.parse() == Ok(ip),
        (domain, Err(_)) => match domain.strip_prefix("*.").or(domain.strip_prefix('.')) {
            Some(parent) => host.ends_with(&format!(".{parent}")),
            None => host == domain || host.ends_with(&format!(".{domain}")),
        },
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_proxy_is_matched_against_the_server() {
        for (server, direct, proxied) in [
            (
                "api.lan.test",
                "* lan.test .lan.test *.lan.test x,,API.lan.test:443",
                ", an.test .api.lan.test lan.test:1 proxy",
            ),
            (
                "192.0.2.1:6443",
                "* 192.0.2.1 192.0.2.0/24 192.0.2.1:6443",
                "2.1 192.0.2.1:443 192.0.2.8/29",
            ),
            (
                "[fd77::1]:6443",
                "fd77:0::1 fd77::/64 [fd77::1]:6443",
                "fd77::2 0.0.0.0/0",
            ),
        ] {
            let url = format!("https://{server}").parse().unwrap();
            for (lists, expected) in [(direct, None), (proxied, "http://proxy:3128".parse().ok())] {
                for list in lists.split(' ') {
                    let environment = |name: &str| match name {
                        "https_proxy" => Some("proxy:3128".to_owned()),
                        "NO_PROXY" => Some(list.to_owned()),
                        _ => None,
                    };
                    assert_eq!(
                        super::choose(&url, None, environment).unwrap(),
                        expected,
                        "{server} {list}"
                    );
                }
            }
        }
    }
}
