//! BGP routers on the LAN, each with ECMP in its kernel and a client behind it.

mod daemons;

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

pub(crate) use self::daemons::code_block;
pub use self::daemons::gobgp_table;
use crate::cluster::lan;
use crate::error::LabError;
use crate::host::progress::Stderr;
use crate::host::{files, netns, run, wait};
use crate::lab::Lab;
use crate::plan::{self, Network};
use crate::processes::cgroup_records;
use crate::tools::{Need, Tools};

const TIMEOUT: Duration = Duration::from_secs(45);

/// The routing software.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Software {
    /// FRRouting.
    Frr,
    /// BIRD 2.
    Bird,
    /// GoBGP.
    Gobgp,
}

/// A router of a lab.
#[derive(Debug, Clone, Copy)]
pub struct Router<'a> {
    pub(crate) lab: &'a Lab,
    /// What the router runs.
    pub software: Software,
    /// An index into [`plan::ROUTERS`].
    place: usize,
}

impl<'a> Router<'a> {
    /// Starts the machine `router` in place of any earlier one. FRR runs BFD.
    pub fn start(lab: &'a Lab, software: Software) -> Result<Self, LabError> {
        let router = Self::start_at(lab, software, 0)?;
        if software == Software::Frr {
            router.enable_bfd()?;
        }
        Ok(router)
    }

    /// Starts FRR as `router`, BIRD as `router-2` and GoBGP as `router-3`, all without BFD.
    pub fn start_all(lab: &'a Lab) -> Result<Vec<Self>, LabError> {
        let all = [Software::Frr, Software::Bird, Software::Gobgp]
            .into_iter()
            .zip(0..);
        all.map(|(software, place)| Self::start_at(lab, software, place))
            .collect()
    }

    fn start_at(lab: &'a Lab, software: Software, place: usize) -> Result<Self, LabError> {
        Tools::standard().ensure(Need::Routers, &Stderr::new())?;
        let router = Self {
            lab,
            software,
            place,
        };
        router.remove()?;
        router.connect()?;
        router.start_daemons()?;
        Ok(router)
    }

    /// Removes the router and its client, if they exist.
    pub fn remove(self) -> Result<(), LabError> {
        let (dirs, name) = (self.lab.dirs(), self.name());
        cgroup_records::create(dirs, &name)?.kill()?;
        if lan::has_port(dirs, &name) {
            lan::unplug(dirs, &name)?;
        }
        netns::delete(&self.namespace())?;
        netns::delete(&self.client())?;
        files::remove_dir(&self.folder())
    }

    fn numbered(self, name: &str) -> String {
        match self.place {
            0 => name.to_owned(),
            place => format!("{name}-{}", place + 1),
        }
    }

    /// The name of the machine.
    #[must_use]
    pub fn name(self) -> String {
        self.numbered("router")
    }

    /// The router's IPv4 address on the LAN.
    #[must_use]
    pub fn address(self) -> String {
        Network::Lan.v4(plan::ROUTERS[self.place].0)
    }

    fn namespace(self) -> String {
        self.lab.dirs().name(&self.name())
    }

    fn folder(self) -> PathBuf {
        self.lab.dirs().file(&self.name())
    }

    /// The namespace of the client behind the router.
    #[must_use]
    pub fn client(self) -> String {
        self.lab.dirs().name(&self.numbered("remote"))
    }

    fn connect(self) -> Result<(), LabError> {
        let (host, net) = plan::ROUTERS[self.place];
        let (router, client) = (
            lan::machine(self.lab.dirs(), &self.name(), host)?,
            self.client(),
        );
        netns::create(&client)?;
        let nic = |name, host| {
            format!(
                "link set {name} up\naddr add 10.{net}.0.{host}/24 dev {name}\naddr add fd{net}::{host}/64 dev {name} nodad\n"
            )
        };
        lan::batch(
            &router,
            &format!(
                "link add eth1 type veth peer name eth0 netns {client}\n{}",
                nic("eth1", 1)
            ),
        )?;
        let routes =
            format!("route add default via 10.{net}.0.1\nroute add default via fd{net}::1\n");
        lan::batch(&client, &(nic("eth0", plan::CLIENT) + &routes))?;
        for family in ["ipv4", "ipv6"] {
            self.run(&format!(
                "sysctl net.{family}.conf.all.forwarding=1 net.{family}.fib_multipath_hash_policy=1"
            ))?;
        }
        Ok(())
    }

    /// Runs a command on the router; no argument has a space.
    pub fn run(self, words: &str) -> Result<String, LabError> {
        run::output(&mut self.lab.command_at(&self.name(), words.split(' '))?)
    }

    /// Waits until exactly these nodes are the next hops of an IPv4 prefix in the kernel.
    pub fn expect(self, prefix: &str, nodes: &[u8]) -> Result<String, LabError> {
        let what = format!("a route to {prefix} by nodes {nodes:?} on {}", self.name());
        wait::until(&what, TIMEOUT, || match self.route(prefix) {
            Ok((shown, hops)) if hops == nodes => Ok(shown),
            other => Err(format!("{other:?}")),
        })
    }

    /// The kernel's route to an IPv4 prefix, and the nodes that are its next hops.
    pub fn route(self, prefix: &str) -> Result<(String, Vec<u8>), LabError> {
        let shown = self.run(&format!("ip route show {prefix}"))?;
        let is_hop = |node: &u8| shown.contains(&format!("via {} ", address(*node)));
        let hops = (1..=self.lab.nodes()).filter(is_hop).collect();
        Ok((shown, hops))
    }

    /// The remote address and port of each BGP connection. A session reset changes the port.
    pub fn connections(self) -> Result<BTreeSet<String>, LabError> {
        let shown = self.run("ss -tnH state established sport = :179")?;
        Ok(shown
            .lines()
            .filter_map(|line| line.split_whitespace().last())
            .map(str::to_owned)
            .collect())
    }

    /// Records the changes of one IPv4 host route in the kernel.
    pub fn monitor(self, ip: &str) -> Result<Monitor, LabError> {
        let mut command = self
            .lab
            .command_at(&self.name(), ["ip", "-oneline", "monitor", "route"])?;
        let mut child =
            command
                .stdout(Stdio::piped())
                .spawn()
                .map_err(|source| LabError::Start {
                    command: run::render(&command),
                    source,
                })?;
        let ((sender, changes), out, word) =
            (mpsc::channel(), child.stdout.take(), format!("{ip} "));
        std::thread::spawn(move || {
            let lines = out
                .into_iter()
                .flat_map(|output| BufReader::new(output).lines())
                .map_while(Result::ok);
            lines
                .filter(|line| line.contains(&word))
                .try_for_each(|line| sender.send((Instant::now(), line)))
        });
        let monitor = Monitor { child, changes };
        // A route in an unused table shows that the monitor listens.
        wait::until("the route monitor", TIMEOUT, || {
            for verb in ["add", "del"] {
                self.run(&format!("ip route {verb} blackhole {ip} table 99"))
                    .map_err(|error| error.sentence())?;
            }
            monitor
                .next(Duration::from_secs(1), |line| line.starts_with("Deleted"))
                .ok_or_else(String::new)
        })?;
        Ok(monitor)
    }
}

#[must_use]
pub fn address(node: u8) -> String {
    Network::Lan.v4(plan::node_host(node))
}

/// The changes of a route, as lines of `ip monitor`.
#[derive(Debug)]
pub struct Monitor {
    child: Child,
    /// Each change with its time.
    pub changes: Receiver<(Instant, String)>,
}

impl Monitor {
    /// The time of the next wanted change; `None` after this long without any change.
    pub fn next(&self, within: Duration, wanted: impl Fn(&str) -> bool) -> Option<Instant> {
        std::iter::from_fn(|| self.changes.recv_timeout(within).ok())
            .find_map(|(at, line)| wanted(&line).then_some(at))
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}
