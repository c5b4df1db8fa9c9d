//! Credentials, missing rights, silence, and which requests the plugin sends.

use crate::mock::{Mock, Reply};

#[test]
fn context_exec_plugin_and_flags_shape_the_request() {
    let mock = Mock::start();
    for (flags, parts) in [
        (
            "--context sso",
            ["/namespaces/shop/services", "Bearer from-exec"],
        ),
        (
            "--user sso --token mine -n x",
            ["/namespaces/x/services", "Bearer mine"],
        ),
        (
            "-A --as dev",
            ["/api/v1/services", r#""impersonate-user": "dev""#],
        ),
    ] {
        mock.expect(&format!("services {flags}"), 0, &[]);
        let requests = mock.take_requests();
        assert!(
            requests
                .iter()
                .any(|request| parts.iter().all(|part| request.contains(part))),
            "{requests:?}"
        );
    }
    mock.expect("status --context typo", 1, &["typo"]);
    mock.expect("status --kubeconfig absent", 1, &["absent"]);
}

#[test]
fn proxy_of_the_kubeconfig_is_used() {
    let mock = Mock::start();
    let path = mock.folder.path().join("kubeconfig");
    let direct = std::fs::read_to_string(&path).unwrap();
    std::fs::write(path, direct.replace(r#""server""#, r#""proxy-url""#)).unwrap();
    mock.expect("status --server http://127.0.0.1:1", 1, &[]);
    let requests = mock.take_requests().concat();
    assert!(requests.starts_with("CONNECT 127.0.0.1:1 "), "{requests}");
}

#[test]
fn missing_right_gives_a_footnote() {
    let mock = Mock::start();
    mock.expect(
        "pools",
        0,
        &["? cannot create pods/portforward in namespace lb: forbidden"],
    );
    mock.expect("drain a --dry-run", 1, &["pods/portforward"]);
    mock.set("services", Reply::Forbidden);
    mock.expect("status", 1, &["? cannot list services: forbidden"]);
}

#[test]
fn silent_pod_or_server_does_not_hang() {
    let mock = Mock::start();
    mock.set("portforward", Reply::Never);
    mock.expect("nodes", 0, &["? cannot reach pod speaker on a: no reply"]);
    mock.expect(
        "nodes --request-timeout 3100ms",
        0,
        &["speaker on a: no reply within 3.1s"],
    );
    mock.set("deployments?ferrolb", Reply::Never);
    mock.expect(
        "status --request-timeout 100ms",
        1,
        &["cannot use the API server", "100ms"],
    );
}

#[test]
fn commands_other_than_drill_only_read() {
    let mock = Mock::start();
    for words in [
        "status",
        "services",
        "pools",
        "nodes",
        "peers",
        "explain 192.0.2.1",
        "check",
        "check --pre",
        "bundle",
    ] {
        mock.expect(words, 0, &[]);
    }
    for request in mock.take_requests() {
        // This review tells `check` whether it may try dry runs, and stores nothing.
        let only_reads = request.starts_with("GET ") || request.contains("/selfsubjectreviews ");
        assert!(only_reads && !request.contains("secrets"), "{request}");
    }
}

#[test]
fn explain_lists_only_nodes_without_a_selector() {
    let mock = Mock::start();
    for kind in ["svc", "service", "services"] {
        mock.expect(&format!("explain {kind}/web"), 0, &[]);
    }
    for request in mock.take_requests() {
        assert!(
            !request.contains("/services?")
                && !request.contains("namespaces/services")
                && !request.contains("/events"),
            "{request}"
        );
        let is_selective = !request.contains("labelSelector= ");
        assert!(is_selective || request.contains("/nodes?"), "{request}");
    }
}

#[test]
fn unknown_subject_is_named() {
    let mock = Mock::start();
    mock.expect(
        "explain shop/wbe",
        1,
        &["namespace shop has no Service wbe"],
    );
    mock.expect("explain 192.0.2.9", 4, &["NotAssigned", "in pool lan"]);
    mock.expect("drain b --dry-run", 1, &["no node b; the nodes are a"]);
}
