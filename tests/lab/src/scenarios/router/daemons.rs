//! The routing daemons. Each runs the configuration that `docs/bgp.md` shows, without any policy.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;

use super::{Router, Software, TIMEOUT, address};
use crate::error::LabError;
use crate::host::{files, netns, run, wait};
use crate::plan::{self, Network};
use crate::processes::cgroup_records;
use crate::processes::spawn::{self, SpawnOrder};
use crate::tools;

/// FRR insists on a group of its own, and writes below `/run` and `/var/tmp`.
const FRR_MOUNTS: &str =
    "mount --bind group /etc/group; mount -t tmpfs none /run; mount -t tmpfs none /var/tmp";
const FRR_FLAGS: &str = "-u root -g root -f /dev/null -z $PWD/zebra.api --vty_socket $PWD -P 0 --log stdout --limit-fds 1024";

const GOBGP_FLAGS: &str = "--log-plain --pprof-disable --api-hosts 127.0.0.1:50051";

/// GoBGP 3.10 cannot talk to the zebra of FRR 8.4. So this filter turns each set of best paths that
/// GoBGP reports into a command for `ip`.
const GOBGP_TO_KERNEL: &str = r#"group_by(.nlri.prefix)[] | .[0].nlri.prefix as $prefix
    | if .[0].withdrawal then "route del \($prefix)"
      else "route replace \($prefix) proto bgp " + ([.[].attrs[].nexthop // empty | "nexthop via \(.)"] | sort | join(" ")) end"#;

/// A GoBGP that takes routes from its own host, as a network plugin's daemon does.
const GOBGP_ON_NODE: &str = r#"
global.config = {as = 64513, router-id = "10.0.0.99"}
neighbors = [{config = {neighbor-address = "127.0.0.1", peer-as = 64512}, transport.config.passive-mode = true}]
"#;

/// The first code block below a heading of `docs/bgp.md`.
pub(crate) fn code_block(heading: &str) -> Result<String, LabError> {
    let page = files::read(&tools::checkout().join("docs/bgp.md"))?;
    let section = page.lines().skip_while(|line| *line != heading);
    let block = section.skip_while(|line| !line.starts_with("```")).skip(1);
    Ok(block
        .take_while(|line| *line != "```")
        .flat_map(|line| [line, "\n"])
        .collect())
}

/// The command line of an unpacked program, by its path from `/usr/sbin`.
fn program(path: &str) -> String {
    tools::unpacked(path).join(" ")
}

impl Router<'_> {
    pub(super) fn start_daemons(self) -> Result<(), LabError> {
        let (folder, namespace) = (self.folder(), self.namespace());
        match self.software {
            Software::Frr => {
                files::write(&folder.join("group"), "root:x:0:\nfrrvty:x:0:root\n")?;
                for daemon in ["zebra", "bfdd", "bgpd"] {
                    let path = program(&format!("../lib/frr/{daemon}"));
                    let script =
                        format!("{FRR_MOUNTS}; exec {path} {FRR_FLAGS} -i $PWD/{daemon}.pid");
                    self.spawn(daemon, &namespace, &script)?;
                    wait::until(daemon, TIMEOUT, || {
                        self.vty(daemon, "").map_err(|error| error.sentence())
                    })?;
                }
                self.configure_frr("bgpd", &self.documented("### FRR")?)
            }
            Software::Bird => {
                files::write(&folder.join("bird.conf"), self.documented("### BIRD")?)?;
                let script = format!("exec {} -f -c bird.conf -s bird.ctl", program("bird"));
                self.spawn("bird", &namespace, &script)
            }
            Software::Gobgp => {
                self.start_gobgp("gobgpd", &namespace, &self.documented("### GoBGP")?)?;
                let (gobgp, jq) = (program("../bin/gobgp"), program("../bin/jq"));
                let script = format!(
                    "{gobgp} monitor global rib --current --json | {jq} -r --unbuffered '{GOBGP_TO_KERNEL}' | ip -force -batch -"
                );
                self.spawn("gobgp-routes", &namespace, &script)
            }
        }
    }

    /// Turns BFD on in FRR.
    pub fn enable_bfd(self) -> Result<(), LabError> {
        let lines = self.documented("### BFD in FRR")?;
        let mut parts = ["bfdd", "bgpd"].into_iter().zip(lines.split("!\n"));
        parts.try_for_each(|(daemon, lines)| self.configure_frr(daemon, lines))
    }

    fn configure_frr(self, daemon: &str, lines: &str) -> Result<(), LabError> {
        self.vty(daemon, &format!("configure\n{lines}\nend"))
            .map(drop)
    }

    /// Starts a GoBGP on a node, which ends with this router. [`gobgp_table`] shows its routes.
    pub fn start_gobgp_on(self, node: u8) -> Result<(), LabError> {
        self.start_gobgp(
            "gobgpd-on-node",
            &self.lab.node_namespace(node),
            GOBGP_ON_NODE,
        )
    }

    fn start_gobgp(self, name: &str, namespace: &str, config: &str) -> Result<(), LabError> {
        files::write(&self.folder().join(format!("{name}.toml")), config)?;
        let script = format!(
            "exec {} {GOBGP_FLAGS} -f {name}.toml",
            program("../bin/gobgpd")
        );
        self.spawn(name, namespace, &script)?;
        wait::until(name, TIMEOUT, || {
            gobgp_table(namespace).map_err(|error| error.sentence())
        })
        .map(drop)
    }

    /// The nodes from which the daemon holds a path to an IPv4 address, chosen or not.
    pub fn paths(self, ip: &str) -> Result<Vec<u8>, LabError> {
        let (table, after) = match self.software {
            Software::Frr => (self.vty("bgpd", &format!("show bgp ipv4 {ip}/32"))?, "from"),
            Software::Bird => {
                let socket = self.folder().join("bird.ctl");
                let words = format!(
                    "{} -s {} show route where net = {ip}/32",
                    program("birdcl"),
                    socket.display()
                );
                (self.run(&words)?, "on")
            }
            Software::Gobgp => {
                let table = gobgp_table(&self.namespace())?;
                let rows = table
                    .lines()
                    .filter(|row| row.contains(&format!("{ip}/32")));
                (rows.collect(), "")
            }
        };
        let has_path = |node: &u8| table.contains(&format!("{} {after}", address(*node)));
        Ok((1..=self.lab.nodes()).filter(has_path).collect())
    }

    /// A block of the book's page with this router's address; its line for the first node is repeated
    /// for all nodes.
    fn documented(self, heading: &str) -> Result<String, LabError> {
        let block =
            code_block(heading)?.replace(&Network::Lan.v4(plan::ROUTERS[0].0), &self.address());
        let mut text = String::new();
        for line in block.lines() {
            let nodes = if line.contains(&address(1)) {
                self.lab.nodes()
            } else {
                1
            };
            text.extend((1..=nodes).map(|node| line.replace(&address(1), &address(node)) + "\n"));
        }
        Ok(text)
    }

    fn spawn(self, daemon: &str, namespace: &str, script: &str) -> Result<(), LabError> {
        let (dirs, name) = (self.lab.dirs(), self.name());
        let script = format!("cd {}; {script}", self.folder().display());
        let order = SpawnOrder {
            group: cgroup_records::create(dirs, &name)?,
            netns: Some(namespace.to_owned()),
            log: dirs.log(&name),
            argv: ["unshare", "--mount", "sh", "-ec", &script]
                .map(str::to_owned)
                .into(),
        };
        spawn::start(dirs, &format!("{name}-{daemon}"), &order).map(drop)
    }

    /// Sends lines to a daemon of FRR, and returns the replies.
    pub fn vty(self, daemon: &str, lines: &str) -> Result<String, LabError> {
        let path = self.folder().join(format!("{daemon}.vty"));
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
}

/// The IPv4 routes of the GoBGP in a network namespace.
pub fn gobgp_table(namespace: &str) -> Result<String, LabError> {
    let words = format!("{} global rib", program("../bin/gobgp"));
    run::output(&mut netns::exec(namespace, words.split(' ')))
}
