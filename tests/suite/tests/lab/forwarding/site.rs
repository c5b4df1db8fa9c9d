//! A proxy and an application, with a pod on each node. The workload `echo` plays the proxy, and the tests open
//! connections in the pods' network namespaces.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use ferrolb_lab::connections::{Connections, Traffic};
use ferrolb_lab::forwarding::expect_ready_for_pauses;
use ferrolb_lab::pod::Pod;
use ferrolb_lab::{files, netns, run};
use serde_json::json;

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, checkout, service};

pub(super) const FAILING: u8 = 1;
pub(super) const HERE: u8 = 2;
pub(super) const HTTP: u16 = 8080;
/// A Service for the failing node's pod alone lists this port too.
pub(super) const MEMBER: u16 = 8081;
/// A UDP port that is not DNS.
pub(super) const SESSION: u16 = 8082;
/// TCP repeats a segment after 6.5 s, and again after 13 s.
pub(super) const RESET: Duration = Duration::from_secs(16);
pub(super) const ANSWER: Duration = Duration::from_millis(900);

pub(super) struct Site<'a> {
    pub(super) fixture: &'a Fixture,
    pub(super) proxy: Pod,
    /// The application's pod beside the proxy.
    pub(super) app: Pod,
    /// The application's pod on the failing node, in both families.
    pub(super) lost: Vec<SocketAddr>,
    pub(super) cluster_ips: Vec<SocketAddr>,
}

impl<'a> Site<'a> {
    pub(super) fn create(fixture: &'a Fixture) -> Result<Self, Failure> {
        let lab = &fixture.lab;
        fixture.kubectl("label service echo --overwrite app.kubernetes.io/name=traefik")?;
        fixture
            .kubectl(r#"patch service echo -p {"spec":{"ipFamilyPolicy":"RequireDualStack"}}"#)?;
        let workload = files::read(checkout("config/samples/echo.yaml").as_ref())?
            .replace("name: echo", "name: app");
        run::with_input(lab.kubectl_command().args(["apply", "-f-"]), &workload)?;
        let mut app = service("app", "app", "");
        app["spec"]["type"] = json!("ClusterIP");
        app["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
        app["spec"]["ports"] = json!([
            {"name": "http", "port": 53, "targetPort": "http"},
            {"name": "dns", "port": 53, "targetPort": "udp", "protocol": "UDP"},
            {"name": "session", "port": SESSION, "protocol": "UDP"},
            {"name": "member", "port": MEMBER},
        ]);
        fixture.apply(&app)?;
        fixture.kubectl("rollout status daemonset/app --timeout=90s")?;
        let pod = |name, node| {
            Pod::find(
                lab,
                NAMESPACE,
                &format!("app.kubernetes.io/name={name}"),
                node,
            )
        };
        let lost = pod("app", FAILING)?;
        fixture.kubectl(&format!("label pod {} member=first", lost.name))?;
        fixture.kubectl(&format!(
            "expose pod {} --name=member --cluster-ip=None --port={MEMBER}",
            lost.name
        ))?;
        fixture.shows(
            "get endpointslices -l kubernetes.io/service-name=member -oyaml",
            &lost.name,
        )?;
        let cluster_ips = fixture.kubectl("get service app -ojsonpath={.spec.clusterIPs[*]}")?;
        let cluster_ips = cluster_ips
            .split(' ')
            .map(|ip| Ok(SocketAddr::new(ip.parse()?, 53)));
        let site = Self {
            fixture,
            proxy: pod("echo", HERE)?,
            app: pod("app", HERE)?,
            lost: lost
                .ips
                .iter()
                .map(|ip| SocketAddr::new(*ip, HTTP))
                .collect(),
            cluster_ips: cluster_ips.collect::<Result<_, Failure>>()?,
        };
        for address in &site.cluster_ips {
            fixture.wait("answers from all nodes", || reaches(&site.app, *address, 3))?;
        }
        expect_ready_for_pauses(lab)?;
        Ok(site)
    }

    /// Connections to the failing node's pod and to the ClusterIPs.
    pub(super) fn connections(
        &self,
        from: &Pod,
        traffic: Traffic,
    ) -> Result<Vec<Connections>, Failure> {
        let addresses = self.lost.iter().chain(&self.cluster_ips);
        addresses
            .map(|address| Ok(Connections::open_with(&from.network, *address, 9, traffic)?))
            .collect()
    }
}

pub(super) fn all_survive(all: Vec<Connections>) -> Result<(), Failure> {
    let mut outcomes = all.into_iter().map(Connections::finish);
    outcomes.try_for_each(|outcome| ensure(outcome.broken == 0, || format!("{outcome:?}")))
}

pub(super) fn connects(from: &Pod, to: SocketAddr) -> Result<bool, Failure> {
    Ok(netns::enter(&from.network, || {
        TcpStream::connect_timeout(&to, ANSWER).is_ok()
    })?)
}

pub(super) fn reaches(from: &Pod, to: SocketAddr, pods: usize) -> Result<(), Failure> {
    let found = answers(from, to, "")?;
    ensure(found.len() == pods, || format!("{to}: {found:?}"))
}

/// The different answers to forty new connections, which must all succeed.
pub(super) fn answers(from: &Pod, to: SocketAddr, path: &str) -> Result<BTreeSet<String>, Failure> {
    let url = format!("http://{to}/{path}?[1-40]");
    let curl = [
        "curl",
        "-sSm3",
        "--fail-early",
        "-H",
        "Connection: close",
        &url,
    ];
    let lines = run::output(&mut netns::exec(&from.network, curl))?;
    Ok(lines.lines().map(str::to_owned).collect())
}
