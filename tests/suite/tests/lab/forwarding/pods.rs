//! The pods on node 2 avoid the pods of a failed node. The workload `echo` plays the proxy, and the test
//! opens connections in the pods' network namespaces.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{self, Connections, Traffic};
use ferrolb_lab::failed_nodes::marks;
use ferrolb_lab::forwarding::{expect_pod_detours, expect_ready_for_pauses};
use ferrolb_lab::lab::{ControlPlane, FailureMode, Options, ProxyMode};
use ferrolb_lab::pod::Pod;
use ferrolb_lab::udp_flow::UdpFlow;
use ferrolb_lab::{files, netns, run};
use serde_json::json;

use super::documented::rules_are_documented;
use crate::failure::{Failure, ensure};
use crate::fixture::{Fixture, NAMESPACE, checkout, note, service};
use crate::servers;

const FAILING: u8 = 1;
const HERE: u8 = 2;
const HTTP: u16 = 8080;
/// A Service for the failing node's pod alone lists this port too.
const MEMBER: u16 = 8081;
/// A UDP port that is not DNS.
const SESSION: u16 = 8082;
/// TCP repeats a segment after 6.5 s, and again after 13 s.
const RESET: Duration = Duration::from_secs(16);
const ANSWER: Duration = Duration::from_millis(900);

pub(crate) fn one_server_with_iptables() -> Options {
    Options {
        proxy_mode: ProxyMode::Iptables,
        ..servers::one_server()
    }
}

pub(crate) fn avoid_a_failed_server(fixture: &Fixture) -> Result<(), Failure> {
    let site = Site::create(fixture)?;
    site.survives_a_pause()?;
    site.survives_a_death()
}

struct Site<'a> {
    fixture: &'a Fixture,
    proxy: Pod,
    /// The application's pod beside the proxy.
    app: Pod,
    /// The application's pod on the failing node, in both families.
    lost: Vec<SocketAddr>,
    cluster_ips: Vec<SocketAddr>,
}

impl<'a> Site<'a> {
    fn create(fixture: &'a Fixture) -> Result<Self, Failure> {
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

    fn survives_a_pause(&self) -> Result<(), Failure> {
        let lab = &self.fixture.lab;
        let earlier = self.connections(&self.proxy, Traffic::BUSY)?;
        let address = (self.cluster_ips[0].ip(), SESSION).into();
        let session = UdpFlow::from_namespace(&self.app.network, address, FAILING)?;
        let stays = |time| {
            ensure(session.leaves(FAILING, time).is_none(), || {
                "the UDP session has moved".into()
            })
        };
        stays(ANSWER * 3)?;
        lab.fail(FAILING, FailureMode::Partition)?;
        expect_pod_detours(lab, HERE, true)?;
        stays(ANSWER / 2)?;
        self.substitutes_end_with_the_return()?;
        all_survive(earlier)?;
        expect_ready_for_pauses(lab)?;
        let marks = marks(lab)?;
        ensure(marks.is_empty(), || format!("{marks:?}"))
    }

    fn survives_a_death(&self) -> Result<(), Failure> {
        let lab = &self.fixture.lab;
        let of_proxy = self.connections(&self.proxy, Traffic::BUSY)?;
        let of_app = self.connections(&self.app, Traffic::Idle)?;
        let flow =
            |address: &SocketAddr| UdpFlow::from_namespace(&self.app.network, *address, FAILING);
        let flows = self
            .cluster_ips
            .iter()
            .map(flow)
            .collect::<Result<Vec<_>, _>>()?;
        lab.fail(FAILING, FailureMode::Link)?;
        let start = Instant::now();
        expect_pod_detours(lab, HERE, true)?;
        for flow in flows {
            ensure(flow.leaves(FAILING, ANSWER * 3).is_some(), || {
                format!("{flow:?} is stuck")
            })?;
        }
        self.new_connections_succeed()?;
        ensure(!connects(&self.app, self.lost[0])?, || {
            "a pod that is no proxy got a substitute".into()
        })?;
        ensure(
            !connects(&self.proxy, (self.lost[0].ip(), MEMBER).into())?,
            || "a single member got a substitute".into(),
        )?;
        rules_are_documented(self.fixture, "ferrolb-detour-pods", &["entry"])?;
        for connections in of_proxy {
            let stuck = connections.on(FAILING);
            let outcome = connections.finish();
            let waited = outcome.last_break.map(|at| at - start).unwrap_or_default();
            note(&format!(
                "{stuck} stuck connections ended after {waited:.1?}"
            ));
            ensure(outcome.broken == stuck && waited < RESET, || {
                format!("{outcome:?}")
            })?;
        }
        self.substitutes_end_with_the_return()?;
        self.fixture
            .wait("the API server", || self.fixture.kubectl("get service app"))?;
        all_survive(of_app)
    }

    fn new_connections_succeed(&self) -> Result<(), Failure> {
        if self.fixture.lab.options()?.control_plane == ControlPlane::ThreeNodes {
            for _ in 0..20 {
                let api_server = SocketAddr::from(([10, 96, 0, 1], 443));
                ensure(connects(&self.app, api_server)?, || {
                    "no API server answered".into()
                })?;
            }
        }
        for address in self.lost.iter().chain(&self.cluster_ips) {
            reaches(&self.proxy, *address, 2)?;
            for caller in answers(&self.proxy, *address, "client")? {
                ensure(self.proxy.ips.contains(&caller.parse::<IpAddr>()?), || {
                    format!("{address} saw {caller}")
                })?;
            }
        }
        // Half of these connections lead back to their own pod.
        self.cluster_ips
            .iter()
            .try_for_each(|address| reaches(&self.app, *address, 2))
    }

    fn substitutes_end_with_the_return(&self) -> Result<(), Failure> {
        let mut substituted = Vec::new();
        for address in &self.lost {
            substituted.push(netns::enter(&self.proxy.network, || {
                connections::connect(*address)
            })??);
        }
        self.fixture.lab.heal(FAILING)?;
        expect_pod_detours(&self.fixture.lab, HERE, false)?;
        for (_, mut stream) in substituted {
            let answer = connections::ask(&mut stream).map_err(|error| error.kind());
            ensure(answer == Err(ErrorKind::ConnectionReset), || {
                format!("a substituted connection got {answer:?}")
            })?;
        }
        self.fixture.wait("the end of the tables", || {
            self.fixture.on_nodes("! nft list tables | grep ferrolb-")
        })
    }

    /// Connections to the failing node's pod and to the ClusterIPs.
    fn connections(&self, from: &Pod, traffic: Traffic) -> Result<Vec<Connections>, Failure> {
        let addresses = self.lost.iter().chain(&self.cluster_ips);
        addresses
            .map(|address| Ok(Connections::open_with(&from.network, *address, 9, traffic)?))
            .collect()
    }
}

fn all_survive(all: Vec<Connections>) -> Result<(), Failure> {
    let mut outcomes = all.into_iter().map(Connections::finish);
    outcomes.try_for_each(|outcome| ensure(outcome.broken == 0, || format!("{outcome:?}")))
}

fn connects(from: &Pod, to: SocketAddr) -> Result<bool, Failure> {
    Ok(netns::enter(&from.network, || {
        TcpStream::connect_timeout(&to, ANSWER).is_ok()
    })?)
}

fn reaches(from: &Pod, to: SocketAddr, pods: usize) -> Result<(), Failure> {
    let found = answers(from, to, "")?;
    ensure(found.len() == pods, || format!("{to}: {found:?}"))
}

/// The different answers to forty new connections, which must all succeed.
fn answers(from: &Pod, to: SocketAddr, path: &str) -> Result<BTreeSet<String>, Failure> {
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
