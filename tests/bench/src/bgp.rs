//! BGP against real routers: FerroLB first, then MetalLB's native mode with the same Services.

mod power;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_lab::bgp::{self, Disruption, HTTP, IP, kubectl};
use ferrolb_lab::lab::{FailureMode, Lab, Options, Timing};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::router::{Router, Software, address};
use ferrolb_lab::{interrupt, metallb, observe, wait};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::figures::Figures;
use crate::proc::Usage;
use crate::say::print;
use crate::{client, lab_lock, services};

const ALL: [u8; 3] = [1, 2, 3];
const TIMEOUT: Duration = Duration::from_secs(180);
const POOL: &str = "10.90.0.0/16";
const NAMESPACE: &str = "kept";
const NAME: &str = "scale-0";

/// The options of the bench.
#[derive(Debug, clap::Args)]
pub(crate) struct BgpArgs {
    /// Changes that are timed for each row.
    #[arg(long, default_value_t = 10)]
    trials: usize,
    /// Link failures that are timed.
    #[arg(long, default_value_t = 3)]
    links: usize,
    /// Drains and power cuts that are timed with each load balancer.
    #[arg(long, default_value_t = 3)]
    cuts: usize,
    /// Measures only the drains and power cuts.
    #[arg(long)]
    power_only: bool,
}

struct Bench<'a> {
    args: &'a BgpArgs,
    lab: &'a Lab,
    router: Router<'a>,
    runtime: Runtime,
    client: Client,
}

pub(crate) fn run(args: &BgpArgs) -> Result<()> {
    interrupt::watch()?;
    let (lab, _lock) = lab_lock::acquire()?;
    lab.down(&Stderr::new())?;
    let result = measure(args, &lab);
    lab.down(&Stderr::new())?;
    result
}

fn measure(args: &BgpArgs, lab: &Lab) -> Result<()> {
    lab.up(
        &Options {
            timing: Timing::Default,
            ..Options::default()
        },
        &Stderr::new(),
    )?;
    let runtime = Runtime::new()?;
    let client = runtime.block_on(client::client(&lab.dirs().file("admin.kubeconfig")))?;
    bgp::install(lab)?;
    power::with_ferrolb(lab, args.cuts)?;
    if args.power_only {
        replace_by_metallb(lab)?;
        return power::with_metallb(lab, args.cuts);
    }
    let bench = Bench {
        args,
        lab,
        router: Router::start(lab, Software::Frr)?,
        runtime,
        client,
    };
    for sample in ["bgp", "echo", "service-routed"] {
        kubectl(lab, &format!("apply -f config/samples/{sample}.yaml"))?;
    }
    kubectl(lab, "-n ferrolb-system delete configmap ferrolb")?;
    bench.disruptions()?;
    kubectl(lab, "delete -f config/samples/service-routed.yaml")?;
    // MetalLB's native mode has no BFD.
    for (object, spec) in [
        ("ipaddresspool/routed", json!({"addresses": [POOL]})),
        (
            "bgppeer/router",
            json!({"bfdProfile": null, "enableGracefulRestart": null}),
        ),
    ] {
        kubectl(
            lab,
            &format!(
                "-n ferrolb-system patch {object} --type=merge -p {}",
                json!({"spec": spec})
            ),
        )?;
    }
    Router::start(lab, Software::Frr)?;
    bench.compare()?;
    power::with_metallb(lab, args.cuts)
}

fn replace_by_metallb(lab: &Lab) -> Result<()> {
    kubectl(
        lab,
        "delete -f deploy/ferrolb-bgp.yaml -f deploy/ferrolb.yaml",
    )?;
    Router::start(lab, Software::Frr)?;
    let manifest = lab.dirs().file(metallb::MANIFEST);
    Ok(metallb::install_for_bgp(
        lab,
        &manifest,
        POOL,
        &Stderr::new(),
    )?)
}

impl Bench<'_> {
    fn disruptions(&self) -> Result<()> {
        self.router.expect(IP, &ALL)?;
        for disruption in Disruption::ALL {
            let probe = Probe::start(&self.router.client(), Target::http(HTTP))?;
            let (changes, seen) = (
                disruption.cause(&[self.router])?.concat().len(),
                probe.finish()?,
            );
            print(&format!(
                "FerroLB, {disruption:?}: {} of {} requests lost, {changes} route changes",
                seen.lost, seen.sent
            ));
        }
        let mut times = Vec::new();
        for _ in 0..self.args.links {
            bgp::expect_state(self.lab, r#""bfd": "Up""#)?;
            let (monitor, start) = (self.router.monitor(IP)?, Instant::now());
            self.lab.fail(1, FailureMode::Link)?;
            times.push(
                monitor
                    .next(TIMEOUT, |route| !route.contains(&address(1)))
                    .context("the route stays")?
                    - start,
            );
            self.lab.heal(1)?;
            self.router.expect(IP, &ALL)?;
        }
        row("FerroLB, link lost with BFD 100 ms x 3", &times);
        Ok(())
    }

    /// Services from number 1,000 on are hidden from kube-proxy, which would take all the CPU.
    fn compare(&self) -> Result<()> {
        let mut first = None;
        for (numbers, prefixes) in [(0..1, 1), (1_000..1_099, 100), (1_099..1_999, 1_000)] {
            self.runtime
                .block_on(services::create(&self.client, numbers, drop))?;
            self.changes("FerroLB", prefixes)?;
            first.get_or_insert(self.router.connections()?);
        }
        let resets = first
            .unwrap_or_default()
            .difference(&self.router.connections()?)
            .count();
        print(&format!(
            "FerroLB, 999 new Services and the changes above: {resets} sessions reset"
        ));
        self.memory("FerroLB", &["ferrolb-bgp", "bird"])?;
        replace_by_metallb(self.lab)?;
        self.changes("MetalLB native", 1_000)?;
        self.memory("MetalLB native", &["speaker"])?;
        for (numbers, prefixes) in [(1_099..1_999, 100), (1_000..1_099, 1)] {
            self.runtime
                .block_on(services::remove(&self.client, numbers))?;
            self.changes("MetalLB native", prefixes)?;
        }
        Ok(())
    }

    /// Times changes from the API request until the router's kernel has followed for all nodes.
    fn changes(&self, who: &str, prefixes: usize) -> Result<()> {
        wait::until("all routes", TIMEOUT, || {
            match self
                .router
                .run("ip route show proto bgp")
                .map(|routes| routes.matches("via").count())
            {
                Ok(hops) if hops == prefixes * ALL.len() => Ok(()),
                other => Err(format!("{other:?} next hops")),
            }
        })?;
        let monitor = self
            .router
            .monitor(&observe::wait_for_ip(self.lab, NAMESPACE, NAME)?.to_string())?;
        for subject in [Subject::Endpoint, Subject::Service] {
            let mut times = Vec::new();
            for is_served in [false, true].repeat(self.args.trials.div_ceil(2)) {
                let start = Instant::now();
                self.runtime
                    .block_on(subject.change(&self.client, is_served))?;
                let is_done = |line: &str| {
                    if line.starts_with("Deleted") {
                        !is_served
                    } else {
                        is_served && line.matches("via").count() == ALL.len()
                    }
                };
                let mut end = monitor.next(TIMEOUT, is_done).context("the route stays")?;
                // FRR may replace a route by deleting and adding it, so the last change counts.
                while let Some(later) = monitor.next(Duration::from_millis(200), is_done) {
                    end = later;
                }
                times.push(end - start);
            }
            row(
                &format!("{who}, {prefixes} prefixes, {subject:?} changes"),
                &times,
            );
        }
        Ok(())
    }

    fn memory(&self, who: &str, programs: &[&str]) -> Result<()> {
        let pids = programs
            .iter()
            .flat_map(|program| bgp::pids(self.lab, 1, program));
        let each = pids
            .map(|pid| Ok(Usage::of(pid.try_into()?)?.resident))
            .collect::<Result<Vec<f64>>>()?;
        print(&format!(
            "{who}, 1000 prefixes: {:.1} MiB resident, by process {each:.1?}",
            each.iter().sum::<f64>()
        ));
        Ok(())
    }
}

#[derive(Debug, Clone, Copy)]
enum Subject {
    Endpoint,
    Service,
}

impl Subject {
    /// The endpoint is on no node, so policy `Local` withdraws the route.
    async fn change(self, client: &Client, is_served: bool) -> kube::Result<()> {
        let (client, params) = (client.clone(), PatchParams::default());
        match self {
            Self::Endpoint => {
                let conditions = json!({"ready": is_served, "serving": is_served});
                let patch = json!({"endpoints": [{"addresses": ["10.78.1.200"], "conditions": conditions}]});
                Api::<EndpointSlice>::namespaced(client, NAMESPACE)
                    .patch(NAME, &params, &Patch::Merge(patch))
                    .await
                    .map(drop)
            }
            Self::Service => {
                let policy = if is_served { "Cluster" } else { "Local" };
                let patch = json!({"spec": {"externalTrafficPolicy": policy}});
                Api::<Service>::namespaced(client, NAMESPACE)
                    .patch(NAME, &params, &Patch::Merge(patch))
                    .await
                    .map(drop)
            }
        }
    }
}

fn row(what: &str, times: &[Duration]) {
    let times: Vec<f64> = times.iter().map(|time| time.as_secs_f64() * 1e3).collect();
    if let Some(Figures {
        count, median, max, ..
    }) = Figures::of(&times)
    {
        print(&format!(
            "{what}: median {median:.0} ms, maximum {max:.0} ms, {count} trials"
        ));
    }
}
