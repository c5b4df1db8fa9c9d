//! An API server with one Service, and a user's home folder with kubectl and the plugin on PATH.

use std::path::PathBuf;
use std::process::Command;

use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::progress::Silent;
use ferrolb_lab::run;
use ferrolb_lab::tools::{self, Tools};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

pub(crate) const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

const OBJECTS: &str = "
    kubectl create namespace ferrolb-system
    kubectl create service loadbalancer web --tcp=80
    kubectl create serviceaccount user
    kubectl create clusterrolebinding user --clusterrole=cluster-admin --serviceaccount=default:user --user=user
    kubectl wait --for=condition=Established crd --all";

pub(crate) struct Site {
    pub(crate) server: ApiServer,
    pub(crate) runtime: Runtime,
    /// A JWT with all rights.
    pub(crate) token: String,
    home: TempDir,
}

impl Site {
    /// Without any object, and without the user's kubeconfig.
    pub(crate) fn empty() -> Self {
        tools::build_plugin(&Silent).unwrap();
        let home = tempfile::tempdir().unwrap();
        let server = ApiServer::start(home.path()).unwrap();
        Self {
            server,
            runtime: Runtime::new().unwrap(),
            token: String::new(),
            home,
        }
    }

    pub(crate) fn start() -> Self {
        let mut site = Self::empty();
        site.run(&format!(
            "mkdir tmp; export KUBECONFIG=kubeconfig; kubectl create -k '{CHECKOUT}/config/crd'; {OBJECTS}"
        ));
        site.token = site
            .run("kubectl --kubeconfig kubeconfig create token user")
            .trim()
            .to_owned();
        site
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    pub(crate) fn listen(&self) -> TcpListener {
        self.runtime
            .block_on(TcpListener::bind("127.0.0.1:0"))
            .unwrap()
    }

    /// Writes the user's kubeconfig, `config`. `cluster` overrides fields of the working entry.
    pub(crate) fn configure(&self, cluster: Value, user: Value) {
        let mut entry = json!({"server": self.server.url(), "certificate-authority": "pki/ca.crt"});
        entry
            .as_object_mut()
            .unwrap()
            .extend(cluster.as_object().unwrap().clone());
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "lab",
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "user", "namespace": ""}}],
            "clusters": [{"name": "lab", "cluster": entry}],
            "users": [{"name": "user", "user": user}],
        });
        self.write("config", &config.to_string());
    }

    pub(crate) fn shell(&self, script: &str) -> Command {
        let tools = Tools::standard();
        let path = format!(
            "{}:{}:{CHECKOUT}/target/tools:/usr/bin:/bin",
            tools.plugins().display(),
            tools.bin().display()
        );
        let mut command = run::command("/bin/sh", ["-ec", script]);
        command
            .current_dir(&self.home)
            .env_clear()
            .env("PATH", path);
        command.envs(
            [("HOME", ""), ("TMPDIR", "tmp"), ("KUBECONFIG", "config")]
                .map(|(name, file)| (name, self.path(file))),
        );
        command
    }

    /// The exit code, and both outputs.
    pub(crate) fn outcome(&self, script: &str) -> (i32, String) {
        let output = self.shell(script).output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    #[track_caller]
    pub(crate) fn run(&self, script: &str) -> String {
        let (code, text) = self.outcome(script);
        assert_eq!(code, 0, "{script}: {text}");
        text
    }

    /// `verb` is `get` for kubectl, and `ferrolb` for the plugin.
    #[track_caller]
    pub(crate) fn lists(&self, verb: &str, variables: &str, flags: &str) {
        let script = format!("{variables} kubectl {verb} services -o json {flags}");
        let (_, text) = self.outcome(&script);
        assert!(text.contains(r#""name": "web""#), "{script}: {text}");
    }

    #[track_caller]
    pub(crate) fn both_list(&self, variables: &str, flags: &str) {
        self.lists("get", variables, flags);
        self.lists("ferrolb", variables, flags);
    }

    #[track_caller]
    pub(crate) fn both_refuse(&self, flags: &str, cause: &str) {
        for verb in ["get", "ferrolb"] {
            let (code, text) = self.outcome(&format!("kubectl {verb} services {flags}"));
            assert!(code == 1 && text.contains(cause), "{verb} {flags}: {text}");
        }
    }
}
