//! The dashboard's guards and its escaping.

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::mock::{Mock, Reply};

fn request(url: &str, method: &str, headers: &str) -> String {
    let (address, path) = url
        .strip_prefix("http://")
        .unwrap()
        .split_once('/')
        .unwrap();
    let (mut stream, mut reply) = (TcpStream::connect(address).unwrap(), String::new());
    write!(
        stream,
        "{method} /{path} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n"
    )
    .unwrap();
    stream.read_to_string(&mut reply).unwrap();
    reply
}

#[test]
fn other_hosts_origins_methods_and_tokens_are_refused() {
    let mock = Mock::start();
    let mut dashboard = mock.spawn("dashboard");
    let url = dashboard.line();
    assert!(url.starts_with("http://127.0.0.1:"));
    let (without_token, _) = url.split_at(url.len() - 33);
    for (url, method, headers, status) in [
        (&*url, "GET", "Host: localhost:8080", "200"),
        (&url, "GET", "Host: localhost.example", "403"),
        (
            &url,
            "GET",
            "Host: localhost\r\nOrigin: http://localhost:81",
            "403",
        ),
        (
            &url,
            "GET",
            "Host: localhost\r\nSec-Fetch-Site: cross-site",
            "403",
        ),
        (&url, "POST", "Host: localhost", "405"),
        (without_token, "GET", "Host: localhost", "403"),
        (
            &format!("{url}services/../web"),
            "GET",
            "Host: localhost",
            "404",
        ),
    ] {
        assert_eq!(
            &request(url, method, headers)[9..12],
            status,
            "{url} {headers}"
        );
    }
}

#[test]
fn text_from_the_cluster_is_escaped() {
    let mock = Mock::start();
    mock.announce("False", "<b>\"x\"</b>");
    let mut dashboard = mock.spawn("dashboard");
    let url = dashboard.line();
    for page in ["", "services/default/web"] {
        let reply = request(&format!("{url}{page}"), "GET", "Host: localhost");
        assert!(
            reply.contains("&lt;b&gt;&quot;x") && !reply.contains("<b>"),
            "{reply}"
        );
        assert!(reply.contains("default-src 'none'"));
    }
}

#[test]
fn reload_opens_no_new_port_forward_to_a_speaker() {
    let mock = Mock::start();
    mock.set("portforward", Reply::State(serde_json::json!({})));
    let mut dashboard = mock.spawn("dashboard --request-timeout 1m");
    let url = dashboard.line();
    for expected in [1, 0] {
        request(&url, "GET", "Host: localhost");
        let requests = mock.take_requests().concat();
        assert_eq!(requests.matches("speaker/portforward").count(), expected);
    }
}
