//! `make bench-api-address`: for how long new TLS connections to the API server's address fail, in a
//! cluster of three servers with Kubernetes' default timing. keepalived moves another address between
//! the same API servers.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::api_address::{history, settle, turn_on, with_stalled_etcd, without_api_server};
use ferrolb_lab::bgp::kubectl;
use ferrolb_lab::failed_nodes::wait_for_endpoints;
use ferrolb_lab::lab::{ControlPlane, FailureMode, Options, Timing};
use ferrolb_lab::observe;
use ferrolb_lab::plan::{API_ADDRESS, API_PORT};
use ferrolb_lab::probe::{Fetch, Probe, Target};
use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};

use crate::figures::{Figures, Table};
use crate::keepalived::{self, Keepalived};
use crate::pause::pause;
use crate::say;
use crate::testbed::{DEMO, Testbed};

const TIMEOUT: Duration = Duration::from_secs(240);
/// How long the probes go on after a fault.
const WINDOW: Duration = Duration::from_secs(10);
/// How long the probes run before a fault.
const LEAD: Duration = Duration::from_secs(2);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct ApiAddressArgs {
    /// Trials per row.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
}

struct Bench {
    testbed: Testbed,
    handshake: Fetch,
    /// The seconds of each trial, by row.
    rows: BTreeMap<&'static str, Vec<f64>>,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &ApiAddressArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        control_plane: ControlPlane::ThreeNodes,
        timing: Timing::Default,
        ..Options::default()
    })?;
    kubectl(&testbed.lab, "apply -f config/samples/service-cluster.yaml")?;
    turn_on(&testbed.lab, API_ADDRESS)?;
    let mut bench = Bench {
        handshake: handshake(&testbed)?,
        testbed,
        rows: BTreeMap::new(),
    };
    bench.stall_etcd()?;
    for trial in [Bench::cut_power, Bench::kill_api_server] {
        (0..args.trials).try_for_each(|_| trial(&mut bench))?;
    }
    let keepalived = Keepalived::start(&bench.testbed, 1000)?;
    (0..args.trials).try_for_each(|_| bench.cut_keepalived())?;
    drop(keepalived);
    let mut table = Table::new(1, &["fault, client", "trials", "failing, s", "max"]);
    for (row, seconds) in &bench.rows {
        let figures = Figures::of(seconds)
            .into_iter()
            .flat_map(|figures| [figures.median, figures.max]);
        let names = [(*row).to_owned(), seconds.len().to_string()].into_iter();
        table.row(
            names
                .chain(figures.map(|time| format!("{time:.2}")))
                .collect(),
        );
    }
    table.lines().iter().for_each(|line| say::print(line));
    Ok(())
}

impl Bench {
    /// Waits until the cluster has recovered, and returns the owner of FerroLB's address.
    fn settle(&self) -> Result<u8> {
        self.testbed.wait_until_ready()?;
        self.testbed.wait_until_agreed()?;
        Ok(settle(&self.testbed.lab, API_ADDRESS)?)
    }

    fn connect(&self, namespace: &str, ip: Ipv4Addr) -> Result<Probe> {
        let probe = Probe::start_with(
            namespace,
            Target::http((ip, API_PORT)),
            Arc::clone(&self.handshake),
        )?;
        probe.expect("a TLS handshake", TIMEOUT, |_| true)?;
        Ok(probe)
    }

    /// Records the longer of the longest silence and the period in which a share of the probes failed.
    fn record(&mut self, row: &'static str, probe: Probe) -> Result<()> {
        let seen = probe.finish()?;
        let failing = seen.failing.max(seen.longest);
        say::note(&format!("{row}: {} failed, {failing:.2?}", seen.lost));
        self.rows
            .entry(row)
            .or_default()
            .push(failing.as_secs_f64());
        Ok(())
    }

    fn cut_power(&mut self) -> Result<()> {
        let (owner, lab) = (self.settle()?, &self.testbed.lab);
        let slices = format!("-n {DEMO} -l kubernetes.io/service-name=echo-cluster");
        (1..=lab.nodes()).try_for_each(|node| wait_for_endpoints(lab, &slices, node, true))?;
        let service = Target::http((observe::wait_for_ip(lab, DEMO, "echo-cluster")?, 80));
        // kube-proxy on a node that has just returned needs a moment.
        pause(LEAD)?;
        let on_lan = self.connect(&lab.client_namespace(), API_ADDRESS)?;
        let on_node = self.connect(&lab.node_namespace(owner % lab.nodes() + 1), API_ADDRESS)?;
        let default = Probe::start(&lab.client_namespace(), service)?;
        pause(LEAD)?;
        lab.fail(owner, FailureMode::Power)?;
        pause(WINDOW)?;
        self.record("power lost, on the LAN", on_lan)?;
        self.record("power lost, on another node", on_node)?;
        self.record("power lost, of a default Service", default)?;
        Ok(self.testbed.lab.heal(owner)?)
    }

    fn kill_api_server(&mut self) -> Result<()> {
        let owner = self.settle()?;
        let probe = self.connect(&self.testbed.lab.client_namespace(), API_ADDRESS)?;
        pause(LEAD)?;
        without_api_server(&self.testbed.lab, owner, || pause(WINDOW))??;
        self.record("API server killed, on the LAN", probe)
    }

    /// keepalived runs outside of the nodes' processes, so its node loses the link and not the power.
    fn cut_keepalived(&mut self) -> Result<()> {
        self.settle()?;
        let lab = &self.testbed.lab;
        let owner = observe::wait_for_one_owner(lab, keepalived::IP, TIMEOUT)?;
        let probe = self.connect(&lab.client_namespace(), keepalived::IP)?;
        pause(LEAD)?;
        lab.fail(owner, FailureMode::Link)?;
        pause(WINDOW)?;
        self.record("keepalived, link lost, on the LAN", probe)?;
        Ok(self.testbed.lab.heal(owner)?)
    }

    fn stall_etcd(&self) -> Result<()> {
        self.settle()?;
        let lab = &self.testbed.lab;
        let (before, probe) = (
            history(lab)?,
            self.connect(&lab.client_namespace(), API_ADDRESS)?,
        );
        with_stalled_etcd(lab, || pause(Duration::from_secs(30)))??;
        pause(WINDOW + WINDOW)?;
        let (seen, after) = (probe.finish()?, history(lab)?);
        say::print(&format!(
            "etcd stands still for 30 s: {} of {} handshakes failed; before: {before}; after: {after}",
            seen.lost, seen.sent
        ));
        Ok(())
    }
}

/// A full TLS handshake that verifies the API server's certificate.
fn handshake(testbed: &Testbed) -> Result<Fetch> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(
        testbed.lab.dirs().file("pki/ca.crt"),
    )?)?;
    #[expect(deprecated, reason = "the handshake uses ring, as kube does")]
    let mut config = ClientConfig::builder()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    let (config, name) = (Arc::new(config), ServerName::try_from("kubernetes")?);
    Ok(Arc::new(move |mut stream: TcpStream, _| {
        let mut tls =
            ClientConnection::new(Arc::clone(&config), name.clone()).map_err(io::Error::other)?;
        tls.complete_io(&mut stream)?;
        Ok("pod=kube-apiserver node=any".to_owned())
    }))
}
