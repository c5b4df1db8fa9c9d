//! Watches clients, owners, processes and logs while the events happen, and the cluster after the last event.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::pod_logs::Logs;

use super::census::Census;
use super::clients::{self, Group};
use super::evidence::LAG;
use super::leaks::Course;
use super::pins;
use super::report::Report;
use super::scene::Entrance;
use super::work::rest;
use crate::ingress::visitors::now;
use crate::say;
use crate::testbed::Testbed;
use crate::wire::observed;
use crate::wire::watcher::Watcher;

/// The replies count towards the twelve ARP frames a second that a node allows itself, so faster requests would leave
/// no room for the announcements to phones.
const ARP_INTERVAL: Duration = Duration::from_millis(2_500);
/// Two owners are harm if both answer all requests of this time. After a pause, both answer for a moment.
const OVERLAP: Duration = Duration::from_millis(5_500);
const OVERLAP_REQUESTS: usize = 2;
/// conntrack keeps a closed connection for two minutes, and the forwarder looks for such entries once a minute.
const QUIET: Duration = Duration::from_secs(200);

pub(super) struct Observer<'a> {
    lab: &'a Lab,
    groups: Vec<Group>,
    owners: Vec<(Ipv4Addr, Watcher)>,
    course: Course,
    census: Census,
    /// The MAC address to which the laptop sends for each address.
    next_hops: BTreeMap<IpAddr, String>,
    pub(super) logs: Logs,
    pub(super) report: Report,
}

impl<'a> Observer<'a> {
    pub(super) fn start(
        testbed: &'a Testbed,
        entrances: &[Entrance],
        folder: &Path,
    ) -> Result<Self> {
        let lab = &testbed.lab;
        let watch = |entrance: &Entrance| {
            Ok((entrance.ip, testbed.watch_every(entrance.ip, ARP_INTERVAL)?))
        };
        Ok(Self {
            lab,
            census: Census::start(lab)?,
            next_hops: BTreeMap::new(),
            groups: clients::start(lab, entrances, &folder.join("clients"))?,
            owners: entrances.iter().map(watch).collect::<Result<_>>()?,
            course: Course::default(),
            logs: Logs::new(lab.dirs().root().to_owned()),
            report: Report::new(folder),
        })
    }

    /// Looks at everything once a second, until `work` has ended.
    pub(super) fn during(&mut self, work: impl FnOnce() -> Result<()> + Send) -> Result<()> {
        std::thread::scope(|scope| {
            let worker = scope.spawn(work);
            while !worker.is_finished() {
                rest(1)?;
                self.look()?;
            }
            worker.join().map_err(|_| anyhow!("the soak panicked"))?
        })
    }

    fn look(&mut self) -> Result<()> {
        self.logs.discover();
        self.course.sample(self.lab);
        self.gather_evidence()?;
        let (report, end) = (&mut self.report, now() - LAG);
        for group in &mut self.groups {
            for request in group.news(end)? {
                let client = &mut group.clients[request.client];
                report.count(&group.visitors.name, client, &request);
                let last = client.last.clone();
                match client.judge(&request, &report.evidence) {
                    Some((symptom, Some(excuse))) => {
                        *report.excused.entry((symptom, excuse)).or_default() += 1
                    }
                    Some((symptom, None)) => {
                        let details =
                            format!("{}\n  {request:?}\n  after {last:?}", group.visitors.name);
                        report.harm(self.lab, &format!("{symptom:?}"), &details)?;
                    }
                    None => {}
                }
            }
        }
        // A request belongs to the step in which it began.
        report.judge_outages(self.lab, end - 2.0 * LAG)?;
        for (ip, watcher) in &self.owners {
            if observed::contested(&watcher.since(Instant::now() - OVERLAP)) >= OVERLAP_REQUESTS {
                report.harm(self.lab, "TwoOwners", &ip.to_string())?;
            }
        }
        Ok(())
    }

    fn gather_evidence(&mut self) -> Result<()> {
        let evidence = &mut self.report.evidence;
        evidence.pods.extend(self.census.lists.try_iter());
        for line in self
            .lab
            .client("ip neighbour show dev eth0".split(' '))?
            .lines()
        {
            if let [ip, "lladdr", mac, ..] = Vec::from_iter(line.split(' '))[..] {
                let ip = ip.parse()?;
                let former = self.next_hops.insert(ip, mac.to_owned());
                evidence
                    .moves
                    .extend(former.filter(|former| former != mac).map(|_| (now(), ip)));
            }
        }
        let clients = self.groups.iter().flat_map(|group| &group.clients);
        for client in clients.filter(|client| client.may_be_pinned()) {
            let entrance = client.site.entrance;
            let owner = self.next_hops.get(&entrance);
            let pod = owner.and_then(|mac| pins::pod_of(self.lab, mac, entrance));
            evidence.pins.extend(pod.map(|pod| (now(), entrance, pod)));
        }
        Ok(())
    }

    /// Ends the clients, and checks what remains.
    pub(super) fn end(&mut self) -> Result<()> {
        self.groups.clear();
        say::print(&self.course.sensitivity());
        let deadline = Instant::now() + QUIET;
        while !self.leftovers()?.is_empty() && Instant::now() < deadline {
            self.during(|| rest(5))?;
        }
        let panics = Vec::from_iter(
            self.logs
                .show_no_panic()
                .err()
                .map(|error| error.to_string()),
        );
        for (kind, found) in [
            ("Leftover", self.leftovers()?),
            ("Growth", self.course.growth()),
            ("Panic", panics),
        ] {
            if !found.is_empty() {
                self.report.harm(self.lab, kind, &found.join("; "))?;
            }
        }
        Ok(())
    }

    fn leftovers(&self) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for node in 1..=self.lab.nodes() {
            let tables = self.lab.node(node).exec(["nft", "list", "tables"])?;
            let temporary = tables.lines().filter(|table| {
                table.contains("ferrolb-") && !table.ends_with("ferrolb-fragments")
            });
            found.extend(temporary.map(|table| format!("{table} on node-{node}")));
        }
        let ready =
            "wait pods -A --field-selector=status.phase=Running --for=condition=Ready --timeout=0";
        found.extend(
            self.lab
                .kubectl(ready.split(' '))
                .err()
                .map(|error| error.sentence()),
        );
        for (ip, watcher) in &self.owners {
            if observed::sole(&watcher.since(Instant::now() - OVERLAP), 1).is_none() {
                found.push(format!("{ip} has no single owner"));
            }
        }
        Ok(found)
    }
}
