//! Lists of files, proxies, exec plugins and unusual certificates.

use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ferrolb_lab::wait;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::TcpStream;

use crate::site::Site;

const DEADLINE: Duration = Duration::from_secs(90);

pub(crate) fn files_are_merged_like_kubectls(site: &Site) {
    site.configure(
        json!({"tls-server-name": "", "proxy-url": ""}),
        json!({"token": site.token, "client-certificate": "", "client-key-data": ""}),
    );
    site.write("blank", "current-context: ''\nclusters: null");
    site.write(
        "odd",
        "contexts: [{name: odd, context: {namespace: a, namespace: b}}]",
    );
    for list in [
        "absent:config",
        "config:absent",
        ":blank:config",
        "odd:config",
    ] {
        site.both_list(&format!("KUBECONFIG={list}"), "");
    }
    let flags = format!(
        "-s {} --token {} --certificate-authority pki/ca.crt",
        site.server.url(),
        site.token
    );
    site.both_list("KUBECONFIG=blank", &flags);
    for flag in ["context", "cluster", "user", "kubeconfig"] {
        site.both_refuse(&format!("--{flag} typo"), "typo");
    }
}

/// Accepts a SOCKS5 or an HTTP CONNECT request, and connects to `server` whatever the request names.
async fn tunnel(mut client: TcpStream, server: String) -> io::Result<()> {
    let mut request = vec![client.read_u8().await?];
    if request == [5] {
        let methods = client.read_u8().await?;
        client.read_exact(&mut vec![0; methods.into()]).await?;
        client.write_all(&[5, 0]).await?;
        client.read_exact(&mut [0; 10]).await?;
        client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    } else {
        while !request.ends_with(b"\r\n\r\n") {
            request.push(client.read_u8().await?);
        }
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    }
    copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?)
        .await
        .map(drop)
}

pub(crate) fn the_proxy_is_kubectls(site: &Site) {
    let (listener, used) = (site.listen(), Arc::new(AtomicBool::new(false)));
    let (proxy, was_used) = (listener.local_addr().unwrap(), Arc::clone(&used));
    let server = site.server.url().replace("https://", "");
    site.runtime.spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            used.store(true, Ordering::SeqCst);
            tokio::spawn(tunnel(client, server.clone()));
        }
    });
    // 0.0.0.0 reaches the API server over loopback, but is not exempt from proxies.
    for (host, scheme, exceptions, expected) in [
        ("127.0.0.1", None, "", false),
        ("0.0.0.0", None, "", true),
        ("0.0.0.0", None, "127.0.0.1", true),
        ("0.0.0.0", None, "<local>, 0.0.0.0,", false),
        ("0.0.0.0", None, "0.0.0.0/8", false),
        ("0.0.0.0", None, "0.0.0.0:1", true),
        ("127.0.0.1", Some("socks5"), "localhost,127.0.0.1", true),
        ("127.0.0.1", Some("http"), "*", true),
    ] {
        let cluster = json!({
            "server": site.server.url().replace("127.0.0.1", host), "tls-server-name": "localhost",
            "proxy-url": scheme.map(|scheme| format!("{scheme}://{proxy}")),
        });
        site.configure(cluster, json!({"token": site.token}));
        for verb in ["get", "ferrolb"] {
            site.lists(
                verb,
                &format!("HTTPS_PROXY={proxy} NO_PROXY='{exceptions}'"),
                "",
            );
            assert_eq!(
                was_used.swap(false, Ordering::SeqCst),
                expected,
                "{verb} {host} {exceptions}"
            );
        }
    }
}

pub(crate) fn an_exec_plugin_runs_once(site: &Site) {
    let api = "client.authentication.k8s.io/v1beta1";
    let credential =
        json!({"apiVersion": api, "kind": "ExecCredential", "status": {"token": site.token}});
    site.write("credential", &credential.to_string());
    let exec = json!({"apiVersion": api, "command": "sh", "args": ["-c", "echo run >>runs; cat credential"]});
    site.configure(json!({}), json!({"exec": exec}));
    for verb in ["get", "ferrolb"] {
        site.lists(verb, "", "");
        assert_eq!(site.run("cat runs; rm runs"), "run\n", "{verb}");
    }
}

/// The API server reloads its client CAs, and then trusts these self-signed certificates. OpenSSL
/// needs `-x509v1` since 3.2.
const CERTIFICATES: &str = "
    new='openssl req -x509 -nodes -subj /CN=user'
    $new -newkey ec -pkeyopt ec_paramgen_curve:P-521 -keyout p521.key -out p521.crt
    old=\"$new -config /dev/null -newkey rsa:2048 -keyout v1.key -out v1.crt\"
    $old -x509v1 || $old
    openssl x509 -in v1.crt -text | grep 'Version: 1'
    cat v1.crt p521.crt >>pki/ca.crt";

pub(crate) fn certificates_that_rustls_refuses_work(site: &Site) {
    site.run(CERTIFICATES);
    for name in ["v1", "p521"] {
        site.configure(json!({}), json!({"client-certificate": format!("{name}.crt"), "client-key": format!("{name}.key")}));
        wait::until(
            "the API server to trust the certificate",
            DEADLINE,
            || match site.outcome("kubectl get services") {
                (0, _) => Ok(()),
                (_, error) => Err(error),
            },
        )
        .unwrap();
        site.both_list("", "");
    }
    site.both_refuse("--as nobody", "forbidden");
    let (_, advice) = site.outcome("KUBECTL_PATH=./absent kubectl-ferrolb services");
    assert!(
        advice.contains("`kubectl proxy`") && advice.contains("absent"),
        "{advice}"
    );
    site.configure(json!({}), json!({"token": site.token}));
    site.both_list("", "--certificate-authority pki/apiserver.crt");
    site.both_refuse("--certificate-authority p521.crt", "unknown authority");
}

pub(crate) fn the_relay_is_private_and_ends_with_the_plugin(site: &Site) {
    site.configure(
        json!({"certificate-authority": "pki/apiserver.crt"}),
        json!({"token": site.token}),
    );
    let script =
        "umask 0; mkdir relay; export TMPDIR=$PWD/relay; exec kubectl ferrolb services --watch";
    let mut plugin = site.shell(script).stdout(Stdio::piped()).spawn().unwrap();
    BufReader::new(plugin.stdout.as_mut().unwrap())
        .read_line(&mut String::new())
        .unwrap();
    let folder = site
        .path("relay")
        .read_dir()
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let (of_folder, of_socket) = (folder.metadata(), folder.join("api").metadata());
    let processes = || site.outcome("pgrep -f \"unix-socket $PWD/relay\"").1;
    let before = processes();
    plugin.kill().unwrap();
    plugin.wait().unwrap();
    assert_eq!(of_folder.unwrap().permissions().mode() & 0o777, 0o700);
    assert!(of_socket.unwrap().file_type().is_socket() && !before.is_empty());
    wait::until("the relay to end", DEADLINE, || match processes() {
        left if left.is_empty() && !folder.exists() => Ok(()),
        left => Err(format!("the folder or these processes remain: {left}")),
    })
    .unwrap();
}

pub(crate) fn the_server_is_verified_wherever_kubectl_verifies_it(site: &Site) {
    site.run("openssl req -x509 -nodes -subj /CN=other -newkey rsa:2048 -keyout other.key -out other.crt");
    let user = || json!({"token": site.token});
    let insecure = json!({"certificate-authority": "", "insecure-skip-tls-verify": true});
    site.configure(insecure, user());
    site.both_list("", "");
    site.both_list("", "--certificate-authority pki/ca.crt");
    site.both_refuse("--certificate-authority other.crt", "certificate");
    site.both_refuse(
        "--certificate-authority pki/ca.crt --insecure-skip-tls-verify",
        "insecure",
    );

    site.configure(json!({"insecure-skip-tls-verify": true}), user());
    site.both_refuse("", "insecure");
    site.configure(json!({"certificate-authority": "other.crt"}), user());
    site.both_list("", "--insecure-skip-tls-verify");
    site.configure(json!({"tls-server-name": "other"}), user());
    site.both_refuse("", "certificate");
    site.both_list("", &format!("--server {}", site.server.url()));
}
