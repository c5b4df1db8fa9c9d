//! A BGP router on the LAN with ECMP in its kernel, and the client `remote` behind it. The router runs
//! the configuration that `docs/bgp.md` shows.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use crate::error::LabError;
use crate::lab::Lab;
use crate::plan::{self, Network};
use crate::progress::Stderr;
use crate::spawn::{self, SpawnOrder};
use crate::tools::{self, Need, Tools};
use crate::{cgroup_records, files, lan, netns, run, wait};

const NAME: &str = "router";
const TIMEOUT: Duration = Duration::from_secs(45);

/// FRR insists on a group of its own, and writes below `/run` and `/var/tmp`.
const FRR_MOUNTS: &str =
    "mount --bind group /etc/group; mount -t tmpfs none /run; mount -t tmpfs none /var/tmp";
const FRR_FLAGS: &str = "-u root -g root -f /dev/null -z $PWD/zebra.api --vty_socket $PWD -P 0 --log stdout --limit-fds 1024";

/// The routing software.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Software {
    /// FRRouting.
    Frr,
    /// BIRD 2.
    Bird,
}

/// The router of a lab.
#[derive(Debug, Clone, Copy)]
pub struct Router<'a> {
    pub(crate) lab: &'a Lab,
}

impl<'a> Router<'a> {
    /// Starts a new router in place of any earlier one.
    pub fn start(lab: &'a Lab, software: Software) -> Result<Self, LabError> {
        Tools::standard().ensure(Need::Routers, &Stderr::new())?;
        let (router, folder) = (Self { lab }, lab.dirs().file(NAME));
        router.remove()?;
        router.connect()?;
        if software == Software::Bird {
            files::write(&folder.join("bird.conf"), router.documented("BIRD")?)?;
            router.spawn("bird", "", "-f -c bird.conf -s bird.ctl")?;
            return Ok(router);
        }
        files::write(&folder.join("group"), "root:x:0:\nfrrvty:x:0:root\n")?;
        for daemon in ["zebra", "bfdd", "bgpd"] {
            router.spawn(
                daemon,
                FRR_MOUNTS,
                &format!("{FRR_FLAGS} -i $PWD/{daemon}.pid"),
            )?;
            wait::until(daemon, TIMEOUT, || {
                router.vty(daemon, "").map_err(|it| it.sentence())
            })?;
        }
        for (daemon, lines) in ["bfdd", "bgpd"]
            .into_iter()
            .zip(router.documented("FRR")?.split("!\n"))
        {
            router.vty(daemon, &format!("configure\n{lines}\nend"))?;
        }
        Ok(router)
    }

    /// Removes the router and its client, if they exist.
    pub fn remove(self) -> Result<(), LabError> {
        let dirs = self.lab.dirs();
        cgroup_records::create(dirs, NAME)?.kill()?;
        if lan::has_port(dirs, NAME) {
            lan::unplug(dirs, NAME)?;
        }
        netns::delete(&dirs.name(NAME))?;
        netns::delete(&self.client())?;
        files::remove_dir(&dirs.file(NAME))
    }

    /// The namespace of the client behind the router.
    #[must_use]
    pub fn client(self) -> String {
        self.lab.dirs().name("remote")
    }

    fn connect(self) -> Result<(), LabError> {
        let (router, client) = (
            lan::machine(self.lab.dirs(), NAME, plan::ROUTER)?,
            self.client(),
        );
        netns::create(&client)?;
        let nic = |name, host| {
            format!(
                "link set {name} up\naddr add 10.80.0.{host}/24 dev {name}\naddr add fd80::{host}/64 dev {name} nodad\n"
            )
        };
        lan::batch(
            &router,
            &format!(
                "link add eth1 type veth peer name eth0 netns {client}\n{}",
                nic("eth1", 1)
            ),
        )?;
        lan::batch(
            &client,
            &(nic("eth0", plan::CLIENT)
                + "route add default via 10.80.0.1\nroute add default via fd80::1\n"),
        )?;
        for family in ["ipv4", "ipv6"] {
            self.run(&format!(
                "sysctl net.{family}.conf.all.forwarding=1 net.{family}.fib_multipath_hash_policy=1"
            ))?;
        }
        Ok(())
    }

    /// The block below a heading of the book's page; its line for the first node is repeated for all.
    fn documented(self, heading: &str) -> Result<String, LabError> {
        let page = files::read(&tools::checkout().join("docs/bgp.md"))?;
        let lines = page
            .lines()
            .skip_while(|it| *it != format!("### {heading}"))
            .skip_while(|it| !it.starts_with("```"))
            .skip(1);
        let mut text = String::new();
        for line in lines.take_while(|it| *it != "```") {
            let nodes = if line.contains(&address(1)) {
                self.lab.nodes()
            } else {
                1
            };
            text.extend((1..=nodes).map(|node| line.replace(&address(1), &address(node)) + "\n"));
        }
        Ok(text)
    }

    fn spawn(self, daemon: &str, mounts: &str, flags: &str) -> Result<(), LabError> {
        let dirs = self.lab.dirs();
        let script = format!("cd \"$0\"\n{mounts}\nexec \"$@\" {flags}");
        let mut argv: Vec<String> = [
            "unshare",
            "--mount",
            "sh",
            "-ec",
            &script,
            &dirs.file(NAME).display().to_string(),
        ]
        .map(str::to_owned)
        .into();
        let folder = if daemon == "bird" { "" } else { "../lib/frr/" };
        argv.extend(tools::unpacked(&format!("{folder}{daemon}")));
        let order = SpawnOrder {
            group: cgroup_records::create(dirs, NAME)?,
            netns: Some(dirs.name(NAME)),
            log: dirs.log(NAME),
            argv,
        };
        spawn::start(dirs, daemon, &order).map(drop)
    }

    /// Sends lines to a daemon of FRR, and returns the replies.
    pub fn vty(self, daemon: &str, lines: &str) -> Result<String, LabError> {
        let path = self.lab.dirs().file(NAME).join(format!("{daemon}.vty"));
        let exchange = || {
            let (mut stream, mut text) = (BufReader::new(UnixStream::connect(&path)?), Vec::new());
            for line in std::iter::once("enable").chain(lines.lines()) {
                stream.get_mut().write_all(format!("{line}\0").as_bytes())?;
                // A reply ends with three zero bytes and a status; 1 is only a warning.
                let mut end = [0; 3];
                stream.read_until(0, &mut text)?;
                text.pop();
                stream.read_exact(&mut end)?;
                if end[2] > 1 {
                    return Err(io::Error::other(format!(
                        "{line}: {}",
                        String::from_utf8_lossy(&text)
                    )));
                }
            }
            Ok(String::from_utf8_lossy(&text).into_owned())
        };
        exchange().map_err(|source| LabError::File {
            doing: "talk to",
            path,
            source,
        })
    }

    /// Runs a command on the router; no argument has a space.
    pub fn run(self, words: &str) -> Result<String, LabError> {
        run::output(&mut self.lab.command_at(NAME, words.split(' '))?)
    }

    /// Waits until exactly these nodes are the next hops of an IPv4 prefix in the kernel.
    pub fn expect(self, prefix: &str, nodes: &[u8]) -> Result<String, LabError> {
        wait::until(
            &format!("a route to {prefix} by nodes {nodes:?}"),
            TIMEOUT,
            || {
                let shown = self
                    .run(&format!("ip route show {prefix}"))
                    .map_err(|it| it.sentence())?;
                let found = (1..=self.lab.nodes())
                    .filter(|node| shown.contains(&format!("via {} ", address(*node))));
                if found.eq(nodes.iter().copied()) {
                    Ok(shown)
                } else {
                    Err(shown)
                }
            },
        )
    }

    /// The remote address and port of each BGP connection. A session reset changes the port.
    pub fn connections(self) -> Result<BTreeSet<String>, LabError> {
        let shown = self.run("ss -tnH state established sport = :179")?;
        Ok(shown
            .lines()
            .filter_map(|it| it.split_whitespace().last())
            .map(str::to_owned)
            .collect())
    }

    /// Records the changes of one IPv4 host route in the kernel.
    pub fn monitor(self, ip: &str) -> Result<Monitor, LabError> {
        let mut command = self
            .lab
            .command_at(NAME, ["ip", "-oneline", "monitor", "route"])?;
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
                .flat_map(|it| BufReader::new(it).lines())
                .map_while(Result::ok);
            lines
                .filter(|it| it.contains(&word))
                .try_for_each(|line| sender.send((Instant::now(), line)))
        });
        let monitor = Monitor { child, changes };
        // A route in an unused table shows that the monitor listens.
        wait::until("the route monitor", TIMEOUT, || {
            for verb in ["add", "del"] {
                self.run(&format!("ip route {verb} blackhole {ip} table 99"))
                    .map_err(|it| it.sentence())?;
            }
            monitor
                .next(Duration::from_secs(1), |it| it.starts_with("Deleted"))
                .ok_or_else(String::new)
        })?;
        Ok(monitor)
    }
}

/// A node's IPv4 address.
#[must_use]
pub fn address(node: u8) -> String {
    Network::Lan.v4(plan::node_host(node))
}

/// The changes of a route, as lines of `ip monitor`.
#[derive(Debug)]
pub struct Monitor {
    child: Child,
    pub(crate) changes: Receiver<(Instant, String)>,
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
