//! A lab of one node without FerroLB. The registry listens on the node's loopback, and all
//! commands run in the node's network namespace.

use std::process::Command;
use std::time::Duration;

use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::lab::{Lab, Options, Timing};
use ferrolb_lab::progress::{Silent, Stderr};
use ferrolb_lab::tools::{Tools, checkout};
use ferrolb_lab::{files, interrupt, netns, observe, run, wait};
use serde_json::json;
use tempfile::TempDir;

pub(crate) const HOST: &str = "127.0.0.1:5000";
/// The registry's only account, for the script and for the registry.
pub(crate) const LOGIN: &str = "REGISTRY_USER=test REGISTRY_PASSWORD=test";
const HTPASSWD: &str = "test:$2b$04$3OKBq/qKtBvPVgD9z97MNuelkBmzl.5TNmqM/nLSioht9QVgfSoAK";

/// A forge requires a password for a push, and none for a pull.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Password,
    Public,
}

/// The lab, and the folder in which commands run. Dropping it removes both.
pub(crate) struct Site {
    lab: Lab,
    folder: TempDir,
}

impl Site {
    pub(crate) fn up() -> Self {
        interrupt::watch().expect("a signal handler");
        let site = Self {
            lab: Lab::open(&checkout().join("target/lab-publish")).expect("a lab"),
            folder: tempfile::tempdir().expect("a folder"),
        };
        let options = Options {
            nodes: 1,
            bare: true,
            timing: Timing::Default,
            ..Options::default()
        };
        site.lab.down(&Silent).expect("no former lab");
        site.lab.up(&options, &Stderr::new()).expect("a cluster");
        let config = site.lab.kubectl(["config", "view", "--flatten"]);
        let path = site.folder.path().join("kubeconfig");
        files::write(&path, config.expect("a kubeconfig")).expect("a copy");
        site.run(
            r#"sed -i 's|server: .*|server: https://10.77.0.10:6443|' kubeconfig
            kubectl apply -f "$CHECKOUT/config/samples/echo.yaml""#,
        );
        site
    }

    /// Starts the registry, which keeps its contents from one start to the next.
    pub(crate) fn registry(&self, access: Access) -> ChildGuard {
        let file = |name: &str| self.folder.path().join(name);
        let mut config = json!({
            "version": "0.1",
            "storage": { "filesystem": { "rootdirectory": file("registry") } },
            "http": { "addr": HOST },
        });
        if access == Access::Password {
            files::write(&file("htpasswd"), HTPASSWD).expect("an account");
            config["auth"] = json!({ "htpasswd": { "realm": "test", "path": file("htpasswd") } });
        }
        files::write_json(&file("registry.json"), &config).expect("a configuration");
        let serve = self.shell(r#"exec docker-registry serve "$HOME/registry.json""#);
        let registry = ChildGuard::start(&serve, &file("registry.log")).expect("a registry");
        wait::until("the registry to listen", Duration::from_secs(30), || {
            run::output(&mut self.shell(&format!("curl http://{HOST}/v2/")))
                .map_err(|_| files::read(&file("registry.log")).unwrap_or_default())
        })
        .expect("a registry that listens");
        registry
    }

    /// Runs shell commands, which must succeed, and returns their output.
    pub(crate) fn run(&self, commands: &str) -> String {
        run::output(&mut self.shell(commands)).expect("commands that succeed")
    }

    /// Waits for FerroLB's rollout; then a new Service must answer the client's curl.
    pub(crate) fn serves_a_new_service(&self) {
        self.run(
            r#"kubectl --namespace ferrolb-system rollout status deployment,daemonset --timeout 90s
            kubectl create -f "$CHECKOUT/config/samples/service-local.yaml""#,
        );
        let ip = observe::wait_for_ip(&self.lab, "demo", "echo").expect("an address");
        let flush = ["ip", "neighbour", "flush", "all"];
        self.lab.client(flush).expect("an empty ARP cache");
        observe::wait_for_answer(&self.lab, ip).expect("an answer");
        self.run("kubectl --namespace demo delete service echo");
    }

    fn shell(&self, commands: &str) -> Command {
        let ours = [Tools::standard().bin(), checkout().join("target/tools")];
        let ours = ours.map(|folder| folder.display().to_string()).join(":");
        let path = std::env::var("PATH").unwrap_or_default();
        let bash = ["bash", "-euo", "pipefail", "-c", commands];
        let mut shell = netns::exec(&self.lab.node_namespace(1), bash);
        shell
            .current_dir(self.folder.path())
            .env_clear()
            .env("PATH", format!("{ours}:{path}"))
            .env("HOME", self.folder.path())
            .env("KUBECONFIG", self.folder.path().join("kubeconfig"))
            .env("CHECKOUT", checkout());
        shell
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::env::var_os("LAB_KEEP").is_none() {
            let removed = self.lab.down(&Silent);
            assert!(removed.is_ok() || std::thread::panicking(), "{removed:?}");
        }
    }
}
