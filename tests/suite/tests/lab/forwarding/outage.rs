//! Outages to their end: a long pause, a reboot, and a node that stays away.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{self, Connections};
use ferrolb_lab::failed_nodes::wait_for_pods;
use ferrolb_lab::forwarding::{expect_pod_detours, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::netns;
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::pod::Pod;

use super::site::{FAILING, HERE, HTTP, Site, all_survive, answers, reaches};
use crate::harness::failure::{Failure, ensure, premise};
use crate::harness::fixture::{Fixture, NAMESPACE};

const PAUSE: Duration = Duration::from_secs(30);
const BOOT: Duration = Duration::from_secs(8);

pub(crate) fn to_its_end(fixture: &Fixture) -> Result<(), Failure> {
    let site = Site::create(fixture)?;
    site.a_single_database_waits()?;
    site.a_reboot_fails_no_request()?;
    site.connections_outlast_the_detour()
}

impl Site<'_> {
    /// The failing node's pod is also the only pod of a second Service. That node's own pods are cut off. Connections to a
    /// ClusterIP wait too, because the Node stays Ready.
    fn a_single_database_waits(&self) -> Result<(), Failure> {
        let Self { fixture, .. } = self;
        let database = self.failing_pod()?;
        fixture.kubectl(&format!(
            "expose pod {} --name=database --port={HTTP}",
            database.name
        ))?;
        let ip = fixture.kubectl("get service database -ojsonpath={.spec.clusterIP}")?;
        let address = SocketAddr::new(ip.parse()?, HTTP);
        fixture.wait("the database", || reaches(&self.app, address, 1))?;
        let mut waiting = vec![
            Connections::open(&self.app.network, address, 3)?,
            Connections::open(&self.proxy.network, self.lost[0], 3)?,
            Connections::open(&database.network, self.cluster_ips[0], 9)?,
        ];
        let replicated = Connections::open(&self.app.network, self.cluster_ips[0], 30)?;
        let stuck = replicated.on(FAILING);
        premise(stuck > 0, || "no connection led to the paused node".into())?;
        waiting.push(replicated);
        Pause::Frames.of(&fixture.lab, FAILING, PAUSE)?;
        all_survive(waiting)?;
        fixture.kubectl("delete service database")?;
        self.recover()
    }

    fn a_reboot_fails_no_request(&self) -> Result<(), Failure> {
        let lab = &self.fixture.lab;
        // The busy connection has the other family, because a request that reused its port would be refused.
        let [mut busy, mut idle] = [self.connect(self.lost[1])?, self.connect(self.lost[0])?];
        lab.fail(FAILING, FailureMode::Power)?;
        is_reset(&mut busy, "a busy connection")?;
        // The substitute lasts until the node can start pods.
        let kubelet_starts = Instant::now() + BOOT;
        thread::scope(|scope| {
            let boot = scope.spawn(|| {
                lab.boot_slowly(FAILING, BOOT)?;
                self.recover()
            });
            while !boot.is_finished() {
                answers(&self.app, self.cluster_ips[0], "")?;
                if Instant::now() < kubelet_starts {
                    answers(&self.proxy, self.lost[0], "")?;
                }
                thread::sleep(Duration::from_millis(500));
            }
            boot.join().map_err(|_| Failure::new("the boot panicked"))?
        })?;
        is_reset(&mut idle, "a connection from before the reboot")
    }

    fn connections_outlast_the_detour(&self) -> Result<(), Failure> {
        let lab = &self.fixture.lab;
        let pod = self.failing_pod()?;
        let lost = SocketAddr::new(pod.ips[0], HTTP);
        let [mut busy, mut idle] = [self.connect(lost)?, self.connect(lost)?];
        lab.fail(FAILING, FailureMode::Power)?;
        is_reset(&mut busy, "a busy connection")?;
        let substituted = Connections::open(&self.proxy.network, lost, 5)?;
        self.fixture
            .kubectl("delete pods --force --field-selector=spec.nodeName=node-1")?;
        expect_pod_detours(lab, HERE, false)?;
        is_reset(&mut idle, "a connection to the deleted pod")?;
        all_survive(vec![substituted])?;
        Ok(lab.heal(FAILING)?)
    }

    fn failing_pod(&self) -> Result<Pod, Failure> {
        Ok(Pod::find(
            &self.fixture.lab,
            NAMESPACE,
            "app.kubernetes.io/name=app",
            FAILING,
        )?)
    }

    fn connect(&self, to: SocketAddr) -> Result<TcpStream, Failure> {
        Ok(netns::enter(&self.proxy.network, || connections::connect(to))??.1)
    }

    fn recover(&self) -> Result<(), Failure> {
        expect_ready_for_pauses(&self.fixture.lab)?;
        wait_for_pods(&self.fixture.lab, NAMESPACE, FAILING, true)?;
        self.fixture.wait("answers from all nodes", || {
            reaches(&self.app, self.cluster_ips[0], 3)
        })
    }
}

fn is_reset(stream: &mut TcpStream, what: &str) -> Result<(), Failure> {
    let answer = connections::ask(stream).map_err(|error| error.kind());
    ensure(answer == Err(ErrorKind::ConnectionReset), || {
        format!("{what} got {answer:?}")
    })
}
