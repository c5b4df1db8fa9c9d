//! An API server with fixed replies, and the plugin with a kubeconfig for that server.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

#[derive(Clone)]
pub(crate) enum Reply {
    Json(Value),
    /// A port-forward to a pod with this `/state`.
    State(Value),
    Forbidden,
    /// What an API server replies while it fills a cache.
    TooManyRequests,
    Never,
}

#[derive(Default)]
struct Server {
    /// By the end of the path, optionally with `?` and a part of the query.
    replies: BTreeMap<&'static str, Reply>,
    /// Replies that go before the others, and only once.
    first: BTreeMap<&'static str, Reply>,
    requests: Vec<String>,
}

pub(crate) struct Mock {
    server: Arc<Mutex<Server>>,
    pub(crate) folder: tempfile::TempDir,
    _runtime: Runtime,
}

/// A plugin that is killed at the end of the test.
pub(crate) struct Running(Child, BufReader<ChildStdout>);

impl Running {
    pub(crate) fn line(&mut self) -> String {
        (&mut self.1)
            .lines()
            .map(Result::unwrap)
            .find(|line| !line.is_empty())
            .unwrap()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

async fn respond(State(server): State<Arc<Mutex<Server>>>, request: Request) -> Response {
    let reply = {
        let (mut server, uri) = (server.lock().unwrap(), request.uri());
        server.requests.push(format!(
            "{} {uri} {:?}",
            request.method(),
            request.headers()
        ));
        let fits = |key: &str| {
            let (path, query) = key.split_once('?').unwrap_or((key, ""));
            uri.path().ends_with(path) && uri.query().unwrap_or_default().contains(query)
        };
        let first = server.first.extract_if(.., |key, _| fits(key)).next();
        let usual = server.replies.iter().find(|(key, _)| fits(key));
        let first = first.map(|(_, reply)| reply);
        first.or(usual.map(|(_, reply)| reply.clone()))
    };
    let code = match reply {
        Some(Reply::Json(value)) => return value.to_string().into_response(),
        Some(Reply::State(page)) => return crate::port_forward::serve(request, page.to_string()),
        Some(Reply::Never) => std::future::pending().await,
        Some(Reply::Forbidden) => StatusCode::FORBIDDEN,
        Some(Reply::TooManyRequests) => {
            return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "1")]).into_response();
        }
        None => StatusCode::NOT_FOUND,
    };
    let status = json!({"status": "Failure", "code": code.as_u16()});
    (code, status.to_string()).into_response()
}

/// Serves as a component's workload and as its pod.
pub(crate) fn component(name: &str) -> Value {
    let container = json!({"name": name, "command": ["/ferrolb-x"], "ports": [{"name": "http", "containerPort": 9617}]});
    json!({
        "metadata": {"name": name, "namespace": "lb", "labels": {"app.kubernetes.io/component": name}},
        "spec": {"replicas": 1, "nodeName": "a", "containers": [container]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

pub(crate) fn service(namespace: &str, ip: &str, status: &str, message: &str) -> Value {
    let reason = if status == "True" {
        "Announced"
    } else {
        "NoEndpoint"
    };
    json!({
        "metadata": {"name": "web", "namespace": namespace},
        "spec": {"type": "LoadBalancer"},
        "status": {"loadBalancer": {"ingress": [{"ip": ip}]}, "conditions": [
            {"type": "ferrolb.io/Allocated", "status": "True"},
            {"type": "ferrolb.io/Announced", "status": status, "reason": reason, "message": message},
        ]},
    })
}

/// The controller's Lease, valid for an hour and renewed so many hours ago.
pub(crate) fn lease(hours: i64) -> Value {
    let renewed = jiff::Timestamp::now() - jiff::SignedDuration::from_hours(hours);
    json!({"spec": {"holderIdentity": "controller_1", "renewTime": renewed.to_string(), "leaseDurationSeconds": 3600}})
}

pub(crate) fn l2_status(node: &str, epoch: u64) -> Value {
    let annotations = json!({"ferrolb.io/announces": format!("192.0.2.1={epoch}")});
    json!({"metadata": {"annotations": annotations}, "status": {"node": node}})
}

impl Mock {
    /// A healthy installation in the namespace `lb`, seen without the right to port-forward.
    pub(crate) fn start() -> Self {
        let (runtime, server) = (Runtime::new().unwrap(), Arc::default());
        let listener = runtime
            .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let api = "client.authentication.k8s.io/v1";
        let credential =
            json!({"apiVersion": api, "kind": "ExecCredential", "status": {"token": "from-exec"}});
        let exec = json!({"apiVersion": api, "command": "echo", "args": [credential.to_string()]});
        let kubeconfig = json!({
            "current-context": "plain",
            "clusters": [{"name": "mock", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
            "contexts": [
                {"name": "plain", "context": {"cluster": "mock"}},
                {"name": "sso", "context": {"cluster": "mock", "user": "sso", "namespace": "shop"}},
            ],
            "users": [{"name": "sso", "user": {"exec": exec}}],
        });
        let router = Router::new()
            .fallback(respond)
            .with_state(Arc::clone(&server));
        runtime.spawn(axum::serve(listener, router).into_future());
        let mock = Self {
            server,
            folder: tempfile::tempdir().unwrap(),
            _runtime: runtime,
        };
        std::fs::write(
            mock.folder.path().join("kubeconfig"),
            kubeconfig.to_string(),
        )
        .unwrap();
        let config =
            json!({"data": {"config.yaml": "pools: [{name: lan, addresses: [192.0.2.0/28]}]"}});
        mock.object("lb/configmaps/ferrolb", config.clone());
        mock.object("lb/configmaps/ferrolb-accepted", config);
        mock.object("lb/leases/ferrolb-controller", lease(0));
        mock.list("deployments?ferrolb", &[component("controller")]);
        mock.list("lb/daemonsets", &[component("speaker")]);
        mock.list("lb/pods", &["controller", "speaker"].map(component));
        mock.list("nodes", &[component("a")]);
        mock.list("servicel2statuses", &[l2_status("a", 1)]);
        mock.set("portforward", Reply::Forbidden);
        mock.announce("True", "");
        mock
    }

    pub(crate) fn set(&self, key: &'static str, reply: Reply) {
        self.server.lock().unwrap().replies.insert(key, reply);
    }

    pub(crate) fn set_once(&self, key: &'static str, reply: Reply) {
        self.server.lock().unwrap().first.insert(key, reply);
    }

    pub(crate) fn object(&self, key: &'static str, object: Value) {
        self.set(key, Reply::Json(object));
    }

    pub(crate) fn list(&self, key: &'static str, items: &[Value]) {
        self.object(key, json!({"items": items}));
    }

    /// Sets the condition `Announced` of the only Service.
    pub(crate) fn announce(&self, status: &str, message: &str) {
        let web = service("default", "192.0.2.1", status, message);
        self.object("services/web", web.clone());
        self.list("services", &[web]);
    }

    pub(crate) fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.server.lock().unwrap().requests)
    }

    pub(crate) fn command(&self, words: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kubectl-ferrolb"));
        command
            .args(words.split(' '))
            .current_dir(&self.folder)
            .env_clear()
            .env("KUBECONFIG", "kubeconfig");
        command
    }

    pub(crate) fn spawn(&self, words: &str) -> Running {
        let mut child = self
            .command(words)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        Running(child, output)
    }

    /// Checks the exit code and parts of the output, and returns the output.
    #[track_caller]
    pub(crate) fn expect(&self, words: &str, exit: i32, parts: &[&str]) -> String {
        let output = self.command(words).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(exit), "{words}: {text}");
        for part in parts {
            assert!(text.contains(part), "{words} lacks {part:?}: {text}");
        }
        text
    }
}
