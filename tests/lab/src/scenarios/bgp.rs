//! `ferrolb-bgp` in a lab, and the disruptions that its tests and its bench share.

pub mod power;

use std::time::Duration;

use ferrolb_image::bird;
use ferrolb_image::product::Image;
use nix::sys::signal::Signal;

use crate::cluster::ferrolb;
use crate::commands::components;
use crate::error::LabError;
use crate::host::progress::Stderr;
use crate::host::{run, wait};
use crate::lab::Lab;
use crate::processes::procs::Proc;
use crate::scenarios::router::{Monitor, Router, code_block};
use crate::tools;

/// The address of `config/samples/service-routed.yaml`.
pub const IP: &str = "10.90.0.1";
/// The routed address with its HTTP port.
pub const HTTP: ([u8; 4], u16) = ([10, 90, 0, 1], 80);

const WORKLOAD: &str = "daemonset/ferrolb-bgp";
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long routes are still watched after a recovery. A router drops stale routes only after the
/// session is back.
const AFTERWARDS: Duration = Duration::from_secs(3);

/// Builds the image and imports it into every node.
pub fn add_image(lab: &Lab) -> Result<(), LabError> {
    let programs = tools::build(Image::Bgp.products(), &Stderr::new())?;
    let mut spec = ferrolb::stripped_spec(Image::Bgp, programs)?;
    let path = bird::folder(bird::HOST);
    if !path.exists() {
        run::output(&mut bird::fetch_command(bird::HOST))?;
    }
    let mut files = bird::files(bird::HOST).map_err(|source| LabError::File {
        doing: "list",
        path,
        source,
    })?;
    files.retain(|(_, place)| spec.files.iter().all(|(_, taken)| taken != place));
    spec.files.extend(files);
    ferrolb::add_images(lab.dirs(), &lab.options()?, &[spec])
}

/// Adds the image, and applies the manifest.
pub fn install(lab: &Lab) -> Result<(), LabError> {
    add_image(lab)?;
    kubectl(lab, "apply -f deploy/ferrolb-bgp.yaml")?;
    ferrolb::rolled_out(lab.dirs(), WORKLOAD)
}

/// Runs kubectl in the checkout; no argument has a space.
pub fn kubectl(lab: &Lab, words: &str) -> Result<String, LabError> {
    run::output(
        lab.kubectl_command()
            .current_dir(tools::checkout())
            .args(words.split(' ')),
    )
}

/// The configuration of the book's smallest setup, with a peer for each of these routers.
pub fn smallest_setup(routers: &[Router<'_>]) -> Result<String, LabError> {
    let text = code_block("## The smallest setup")?;
    let peer = text
        .lines()
        .find_map(|line| line.strip_prefix("bgpPeers: [")?.strip_suffix(']'));
    let (peer, first) = (peer.unwrap_or_default(), routers[0]);
    let peers = routers.iter().map(|router| {
        peer.replace(&first.name(), &router.name())
            .replace(&first.address(), &router.address())
    });
    Ok(text.replace(peer, &Vec::from_iter(peers).join(", ")))
}

#[must_use]
pub fn pids(lab: &Lab, node: u8, program: &str) -> Vec<i32> {
    components::pids_on(lab.dirs(), node, program)
}

/// An event that must lose no request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disruption {
    /// The first node gets a drain taint until it has withdrawn its routes.
    Drain,
    /// SIGKILL for the program that configures BIRD on the first node.
    KillBgp,
    /// SIGKILL for BIRD on the first node.
    KillBird,
    /// All pods of `ferrolb-bgp` are replaced.
    Rollout,
}

impl Disruption {
    pub const ALL: [Self; 4] = [Self::Drain, Self::KillBgp, Self::KillBird, Self::Rollout];

    /// Causes the disruption and waits for the recovery. Returns each router's changes of the route to
    /// [`IP`].
    pub fn cause(self, routers: &[Router<'_>]) -> Result<Vec<Vec<String>>, LabError> {
        let lab = routers[0].lab;
        let all: Vec<u8> = (1..=lab.nodes()).collect();
        expect(routers, IP, &all)?;
        let monitors = routers.iter().map(|router| router.monitor(IP));
        let monitors = monitors.collect::<Result<Vec<_>, _>>()?;
        match self {
            Self::Drain => {
                let taint = "taint node node-1 karpenter.sh/disrupted:PreferNoSchedule";
                kubectl(lab, taint)?;
                expect_state(lab, "\"prefixes\": 0")?;
                expect(routers, IP, &all[1..])?;
                kubectl(lab, &format!("{taint}-"))?;
            }
            Self::KillBgp => {
                kill(lab, "ferrolb-bgp")?;
                expect_state(lab, "Established")?;
            }
            Self::KillBird => {
                let before = routers.iter().map(|router| router.connections());
                let before = before.collect::<Result<Vec<_>, _>>()?;
                kill(lab, "bird")?;
                for (router, before) in routers.iter().zip(before) {
                    wait::until("a new session", TIMEOUT, || match router.connections() {
                        Ok(now) if now != before && now.len() == before.len() => Ok(()),
                        other => Err(format!("{other:?}")),
                    })?;
                }
            }
            Self::Rollout => {
                lab.kubectl(["-n", ferrolb::NAMESPACE, "rollout", "restart", WORKLOAD])?;
                ferrolb::rolled_out(lab.dirs(), WORKLOAD)?;
            }
        }
        std::thread::sleep(AFTERWARDS);
        expect(routers, IP, &all)?;
        let lines = |monitor: Monitor| monitor.changes.try_iter().map(|(_, line)| line).collect();
        Ok(monitors.into_iter().map(lines).collect())
    }
}

/// Waits until exactly these nodes are the next hops of a prefix on every router.
pub fn expect(routers: &[Router<'_>], prefix: &str, nodes: &[u8]) -> Result<(), LabError> {
    routers
        .iter()
        .try_for_each(|router| router.expect(prefix, nodes).map(drop))
}

/// Kills a program on the first node. BIRD's parent, which is `ferrolb-bgp` too, stays.
fn kill(lab: &Lab, program: &str) -> Result<(), LabError> {
    let process = pids(lab, 1, program)
        .into_iter()
        .filter_map(Proc::of)
        .find(|process| process.children().is_empty());
    process
        .ok_or_else(|| LabError::ComponentStopped {
            component: program.to_owned(),
        })?
        .signal(Signal::SIGKILL);
    Ok(())
}

/// Waits until `/state` of the first node contains a text.
pub fn expect_state(lab: &Lab, part: &str) -> Result<(), LabError> {
    wait::until(part, TIMEOUT, || {
        match lab
            .node(1)
            .exec(["curl", "-sS", "http://127.0.0.1:9620/state"])
        {
            Ok(state) if state.contains(part) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
}
