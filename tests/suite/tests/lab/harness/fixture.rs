//! The lab in which the tests are checked, and helpers that all tests use.

use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ferrolb_lab::lab::{Lab, Options};
use ferrolb_lab::pod_logs::Logs;
use ferrolb_lab::{files, interrupt, plan, progress, run, tools, wait};
use serde_json::{Value, json};

use crate::harness::definition::Leaves;
use crate::harness::failure::{Failure, ensure};

/// The namespace of FerroLB.
pub(crate) const SYSTEM: &str = "ferrolb-system";
/// The namespace of the tests, with the workload `echo`.
pub(crate) const NAMESPACE: &str = "demo";
/// How long the cluster may take to recover from a failure.
const SETTLE: Duration = Duration::from_secs(90);

/// The lab and its logs.
pub(crate) struct Fixture {
    pub(crate) lab: Lab,
    logs: Mutex<Logs>,
}

/// Prints a line for the user.
pub(crate) fn note(line: &str) {
    // Output is optional.
    let _ = writeln!(std::io::stderr(), "    {line}");
}

/// The state directory of the suite's own lab.
pub(crate) fn directory() -> PathBuf {
    let name = std::env::var_os("LAB_TEST_DIR").unwrap_or_else(|| "target/lab-test".into());
    tools::checkout().join(name)
}

/// A file of the checkout.
pub(crate) fn checkout(path: &str) -> String {
    tools::checkout().join(path).display().to_string()
}

impl Fixture {
    /// Starts a new lab with FerroLB, the workload and its Service `echo`.
    pub(crate) fn up(options: &Options) -> Result<Self, Failure> {
        interrupt::watch()?;
        let lab = Lab::open(&directory())?;
        // A lab left up by an earlier run contains an older build.
        lab.down(&progress::Silent)?;
        lab.up(options, &progress::Stderr::new())?;
        let fixture = Self {
            lab,
            logs: Mutex::new(Logs::new(directory())),
        };
        fixture.apply(&configuration(""))?;
        fixture
            .lab
            .kubectl(["apply", "-f", &checkout("config/samples/echo.yaml")])?;
        fixture.lab.kubectl([
            "apply",
            "-f",
            &checkout("config/samples/service-local.yaml"),
        ])?;
        fixture.settle()?;
        Ok(fixture)
    }

    /// Removes what an earlier test has left in a healthy cluster.
    pub(crate) fn reset(&self, left: Leaves) -> Result<(), Failure> {
        // A pool that a test has silenced stays silent until an advertisement selects it.
        self.apply(&configuration("l2Advertisements: [{name: all}]"))?;
        self.apply(&configuration(""))?;
        if left == Leaves::FaultHistory {
            self.delete_speakers()?;
        }
        // The Events of Nodes are in `default`. One request each: `kubectl delete --all` sends five a second.
        for namespace in [NAMESPACE, "default"] {
            let events = format!("/api/v1/namespaces/{namespace}/events");
            self.lab.kubectl(["delete", "--raw", &events])?;
        }
        self.settle()?;
        crate::harness::speakers::wait_for_full_membership(self)?;
        Ok(self.logs().excuse_denials()?)
    }

    /// Deletes all speakers' pods at once, which is faster than a rollout.
    pub(crate) fn delete_speakers(&self) -> Result<(), Failure> {
        let speakers = "--selector=app.kubernetes.io/component=speaker";
        self.lab
            .kubectl(["-n", SYSTEM, "delete", "pods", speakers])?;
        Ok(())
    }

    /// Checks that no Service of a test is left to hold an address.
    pub(crate) fn has_only_its_own_service(&self) -> Result<(), Failure> {
        let which = "--field-selector=spec.type=LoadBalancer";
        let found = self
            .lab
            .kubectl(["get", "services", "-A", which, "-oname"])?;
        ensure(found.trim() == "service/echo", || {
            format!("Services are left behind: {found}")
        })
    }

    pub(crate) fn apply(&self, object: &Value) -> Result<(), Failure> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("object.json");
        files::write_json(&file, object)?;
        self.lab
            .kubectl(["apply", "-f", &file.display().to_string()])?;
        Ok(())
    }

    /// Runs shell commands on a machine of the lab, and returns their output.
    pub(crate) fn on(&self, machine: &str, script: &str) -> Result<String, Failure> {
        Ok(run::output(
            &mut self.lab.command_at(machine, ["sh", "-ec", script])?,
        )?)
    }

    /// Runs shell commands on every node.
    pub(crate) fn on_nodes(&self, script: &str) -> Result<(), Failure> {
        (1..=self.lab.nodes())
            .try_for_each(|node| self.on(&plan::node_name(node), script).map(drop))
    }

    /// Runs kubectl in the tests' namespace; no argument has a space.
    pub(crate) fn kubectl(&self, words: &str) -> Result<String, Failure> {
        Ok(self
            .lab
            .kubectl(["-n", NAMESPACE].into_iter().chain(words.split(' ')))?)
    }

    /// Waits until the output of [`Fixture::kubectl`] contains a text.
    pub(crate) fn shows(&self, words: &str, part: &str) -> Result<(), Failure> {
        self.wait(part, || {
            let text = self.kubectl(words)?;
            ensure(text.contains(part), || text)
        })
    }

    /// Creates default Services, and returns their addresses as soon as all are announced.
    pub(crate) fn expose(&self, count: usize) -> Result<Vec<Ipv4Addr>, Failure> {
        let items: Vec<Value> = (0..count)
            .map(|number| {
                let mut object = service(&format!("exposed-{number}"), "echo", "Cluster");
                object["metadata"]["labels"] = json!({"exposed": "yes"});
                object
            })
            .collect();
        self.apply(&json!({"apiVersion": "v1", "kind": "List", "items": items}))?;
        self.kubectl(
            "wait services -l exposed --for=condition=ferrolb.io/Announced --timeout=60s",
        )?;
        let ips = self.kubectl("get services -l exposed -ojsonpath={..ingress[0].ip}")?;
        Ok(ips.split(' ').map(str::parse).collect::<Result<_, _>>()?)
    }

    /// Deletes the Services of [`Fixture::expose`].
    pub(crate) fn unexpose(&self) -> Result<(), Failure> {
        self.kubectl("delete services -l exposed --wait=false")
            .map(drop)
    }

    /// Removes FerroLB and MetalLB's CRDs.
    pub(crate) fn remove_ferrolb(&self) -> Result<(), Failure> {
        let manifest = checkout("deploy/ferrolb.yaml");
        self.lab.kubectl(["delete", "-f", &manifest])?;
        self.lab.kubectl([
            "delete",
            "--ignore-not-found",
            "-k",
            &checkout("config/crd"),
        ])?;
        Ok(self.logs().excuse_denials()?)
    }

    /// Installs FerroLB again, with the fixture's configuration.
    pub(crate) fn install_ferrolb(&self) -> Result<(), Failure> {
        self.logs().excuse_denials()?;
        let manifest = checkout("deploy/ferrolb.yaml");
        self.lab.kubectl(["apply", "-f", &manifest])?;
        self.apply(&configuration(""))?;
        self.settle()
    }

    /// Waits until nodes, speakers, controllers and the workload are ready.
    pub(crate) fn settle(&self) -> Result<(), Failure> {
        let timeout = format!("--timeout={}s", SETTLE.as_secs());
        self.lab
            .kubectl(["wait", "--for=condition=Ready", "nodes", "--all", &timeout])?;
        self.lab.wait_for_ferrolb(SETTLE)?;
        self.kubectl(&format!("rollout status daemonset/echo {timeout}"))
            .map(drop)
    }

    /// Names of the pods of a component, optionally of one node only.
    pub(crate) fn pods(&self, component: &str, node: Option<u8>) -> Result<Vec<String>, Failure> {
        let label = format!("--selector=app.kubernetes.io/component={component}");
        let mut args = vec![
            "-n".to_owned(),
            SYSTEM.to_owned(),
            "get".to_owned(),
            "pods".to_owned(),
            label,
        ];
        args.extend(
            node.map(|node| format!("--field-selector=spec.nodeName={}", plan::node_name(node))),
        );
        args.push("-oname".to_owned());
        Ok(self
            .lab
            .kubectl(args)?
            .split_whitespace()
            .map(str::to_owned)
            .collect())
    }

    pub(crate) fn logs(&self) -> MutexGuard<'_, Logs> {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for a condition of the cluster, as long as it may take to recover.
    pub(crate) fn wait<T>(
        &self,
        what: &str,
        mut check: impl FnMut() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        Ok(wait::until(what, SETTLE, || {
            check().map_err(|failure| failure.to_string())
        })?)
    }
}

/// A configuration with the sample pool, a pool for fifty more Services, and `more`
/// text.
pub(crate) fn configuration(more: &str) -> Value {
    let pools = "pools:\n\
        - name: lan\n  addresses: [10.77.0.240-10.77.0.250, fd77::f0-fd77::ff]\n\
        - name: wide\n  addresses: [10.77.0.100-10.77.0.180]\n";
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": "ferrolb", "namespace": SYSTEM },
        "data": { "config.yaml": format!("{pools}{more}") },
    })
}

/// A Service of type LoadBalancer in the tests' namespace.
pub(crate) fn service(name: &str, selector: &str, policy: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": { "name": name, "namespace": NAMESPACE },
        "spec": {
            "type": "LoadBalancer",
            "externalTrafficPolicy": policy,
            "selector": { "app.kubernetes.io/name": selector },
            "ports": [{ "name": "http", "port": 80, "targetPort": 8080 }],
        },
    })
}
