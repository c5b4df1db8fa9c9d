//! The pods on node 2 avoid the pods of a failed node.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{self, Connections, Traffic};
use ferrolb_lab::failed_nodes::marks;
use ferrolb_lab::forwarding::{exclude, expect_pod_detours, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::udp_flow::UdpFlow;
use ferrolb_lab::{netns, observe, plan};

use super::documented::rules_are_documented;
use super::expose;
use super::site::{
    ANSWER, FAILING, HERE, MEMBER, RESET, SESSION, Site, all_survive, answers, connects, reaches,
};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, note};

/// Shorter than the grace time.
const PAUSE: Duration = Duration::from_secs(3);
const BUSY: Traffic = Traffic::Requests(Duration::from_millis(500));

pub(crate) fn avoid_a_failed_server(fixture: &Fixture) -> Result<(), Failure> {
    let external = expose_on_other_nodes(fixture)?;
    let site = Site::create(fixture)?;
    site.survives_a_pause()?;
    site.a_sticky_route_waits_for_its_pod()?;
    site.a_hanging_watch_leads_to_no_substitute()?;
    site.survives_a_death(&external, || site.reaches_an_api_server())?;
    fixture.unexpose()
}

/// The failing node owns no address, so only a reset ends an external client's connection.
pub(super) fn expose_on_other_nodes(fixture: &Fixture) -> Result<Vec<IpAddr>, Failure> {
    exclude(&fixture.lab, FAILING, true)?;
    expose(fixture, "cluster", "echo", "Cluster")
}

impl Site<'_> {
    pub(super) fn survives_a_pause(&self) -> Result<(), Failure> {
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
        let substituted = Pause::Frames.during(lab, FAILING, PAUSE, || {
            expect_pod_detours(lab, HERE, true)?;
            let substituted = self.connect_to_substitutes()?;
            stays(ANSWER / 2).map(|()| substituted)
        })??;
        self.end_with_the_detour(substituted)?;
        all_survive(earlier)?;
        expect_ready_for_pauses(lab)?;
        let marks = marks(lab)?;
        ensure(marks.is_empty(), || format!("{marks:?}"))
    }

    /// The control is the pause without the Ingress, in which the proxy gets substitutes.
    fn a_sticky_route_waits_for_its_pod(&self) -> Result<(), Failure> {
        let sticky = "--annotation=nginx.ingress.kubernetes.io/affinity=cookie";
        self.fixture
            .kubectl(&format!("create ingress cart --rule=/=app:80 {sticky}"))?;
        let has_moved = self.has_substitute_in_a_pause()?;
        ensure(!has_moved, || "a sticky session got a substitute".into())?;
        self.fixture.kubectl("delete ingress cart")?;
        Ok(expect_ready_for_pauses(&self.fixture.lab)?)
    }

    /// The speaker gets the API servers' acknowledgements, but none of their data. So it cannot know whether the lost
    /// pod's address has gone to another application.
    fn a_hanging_watch_leads_to_no_substitute(&self) -> Result<(), Failure> {
        let nft = |rules: &str| {
            self.fixture
                .on(&plan::node_name(HERE), &format!("nft '{rules}'"))
        };
        nft(
            "add table ip hang; add chain ip hang input { type filter hook input priority 0; }; \
            add rule ip hang input ct original ip daddr 10.96.0.1 meta length > 80 drop",
        )?;
        let has_moved = self.has_substitute_in_a_pause();
        nft("delete table ip hang")?;
        ensure(!has_moved?, || {
            "an unconfirmed watch led to a substitute".into()
        })?;
        Ok(expect_ready_for_pauses(&self.fixture.lab)?)
    }

    fn has_substitute_in_a_pause(&self) -> Result<bool, Failure> {
        let lab = &self.fixture.lab;
        Pause::Frames.during(lab, FAILING, PAUSE, || {
            expect_pod_detours(lab, HERE, true)?;
            std::thread::sleep(ANSWER / 2);
            connects(&self.proxy, self.lost[0])
        })?
    }

    /// Runs `meanwhile` during the detour. The Node stays Ready, so a pod's connections to a ClusterIP get no reset.
    pub(super) fn survives_a_death(
        &self,
        external: &[IpAddr],
        meanwhile: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let lab = &self.fixture.lab;
        let of_local_service = observe::external_ips(lab, NAMESPACE, "echo")?;
        let busy = self.busy_clients(external)?;
        let waiting = self
            .cluster_ips
            .iter()
            .map(|to| Connections::open_with(&self.app.network, *to, 30, BUSY));
        let waiting = waiting.collect::<Result<Vec<_>, _>>()?;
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
        for ip in of_local_service {
            reaches(&self.app, (ip, 80).into(), 2)?;
        }
        meanwhile()?;
        self.new_connections_succeed()?;
        ensure(!connects(&self.app, self.lost[0])?, || {
            "a pod that is no proxy got a substitute".into()
        })?;
        ensure(
            !connects(&self.proxy, (self.lost[0].ip(), MEMBER).into())?,
            || "a single member got a substitute".into(),
        )?;
        rules_are_documented(self.fixture, "ferrolb-detour-pods", &["entry"])?;
        are_reset(busy, start)?;
        rules_are_documented(
            self.fixture,
            "ferrolb-reset",
            &["entry", "from_client", "from_endpoint"],
        )?;
        let counted = "curl -s 127.0.0.1:9617/metrics | grep 'action=.rejected.} [1-9]'";
        self.fixture
            .wait("the counter", || self.fixture.on("node-2", counted))?;
        let substituted = self.connect_to_substitutes()?;
        lab.heal(FAILING)?;
        self.end_with_the_detour(substituted)?;
        self.fixture
            .wait("the API server", || self.fixture.kubectl("get service app"))?;
        all_survive(waiting)?;
        all_survive(of_app)
    }

    /// A proxy and an external client. Of thirty connections, some lead to the failing node.
    fn busy_clients(&self, external: &[IpAddr]) -> Result<Vec<Connections>, Failure> {
        let client = self.fixture.lab.client_namespace();
        let of_proxy = self
            .lost
            .iter()
            .map(|address| (&self.proxy.network, *address));
        let of_client = external
            .iter()
            .map(|ip| (&client, SocketAddr::new(*ip, 80)));
        of_proxy
            .chain(of_client)
            .map(|(from, to)| Ok(Connections::open_with(from, to, 30, BUSY)?))
            .collect()
    }

    fn reaches_an_api_server(&self) -> Result<(), Failure> {
        let api_server = SocketAddr::from(([10, 96, 0, 1], 443));
        (0..20).try_for_each(|_| {
            ensure(connects(&self.app, api_server)?, || {
                "no API server answered".into()
            })
        })
    }

    fn new_connections_succeed(&self) -> Result<(), Failure> {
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

    fn connect_to_substitutes(&self) -> Result<Vec<TcpStream>, Failure> {
        let mut substituted = Vec::new();
        for address in &self.lost {
            let (node, stream) =
                netns::enter(&self.proxy.network, || connections::connect(*address))??;
            ensure(node != plan::node_name(FAILING), || {
                format!("{address} had no substitute")
            })?;
            substituted.push(stream);
        }
        Ok(substituted)
    }

    fn end_with_the_detour(&self, substituted: Vec<TcpStream>) -> Result<(), Failure> {
        expect_pod_detours(&self.fixture.lab, HERE, false)?;
        for mut stream in substituted {
            let answer = connections::ask(&mut stream).map_err(|error| error.kind());
            ensure(answer == Err(ErrorKind::ConnectionReset), || {
                format!("a substituted connection got {answer:?}")
            })?;
        }
        self.fixture.wait("the end of the tables", || {
            self.fixture
                .on_nodes("! nft list tables | grep ferrolb-detour")
        })
    }
}

/// Exactly the connections to the node that failed at `start` must end.
fn are_reset(busy: Vec<Connections>, start: Instant) -> Result<(), Failure> {
    for connections in busy {
        let stuck = connections.on(FAILING);
        let outcome = connections.finish();
        let waited = outcome.last_break.map(|at| at - start).unwrap_or_default();
        note(&format!(
            "{stuck} stuck connections ended after {waited:.1?}"
        ));
        ensure(
            stuck > 0 && outcome.broken == stuck && waited < RESET,
            || format!("{outcome:?}"),
        )?;
    }
    Ok(())
}
