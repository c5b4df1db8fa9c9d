//! Watches clients, owners, processes and logs while the events happen, and the cluster after the last event.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use ferrolb_api::history::Record;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::pod_logs::Logs;
use k8s_openapi::ByteString;

use super::census::Census;
use super::clients::{self, Group};
use super::evidence::{LAG, Setup};
use super::leaks::Course;
use super::report::{Harm, Report};
use super::scene::{Entrance, Exposure};
use super::switch::Switch;
use super::work::rest;
use crate::ingress::visitors::now;
use crate::pause::pause;
use crate::testbed::{SYSTEM, Testbed};
use crate::wire::observed;
use crate::wire::watcher::Watcher;

/// The replies count towards the ten ARP frames a second that a node allows itself, so faster requests would leave
/// no room for the announcements to phones.
const ARP_INTERVAL: Duration = Duration::from_millis(2_500);
/// Two owners are harm if both answer all requests of this time. In a move, both can answer one request, and the new
/// owner's unicast announcement looks like a reply to the previous one.
const OVERLAP: Duration = Duration::from_secs(8);
const OVERLAP_REQUESTS: usize = 3;
/// conntrack keeps a closed connection for two minutes, and the forwarder looks for such entries once a minute.
const QUIET: Duration = Duration::from_secs(200);

pub(super) struct Observer<'a> {
    lab: &'a Lab,
    groups: Vec<Group>,
    owners: Vec<(Ipv4Addr, Watcher)>,
    course: Course,
    census: Census,
    switch: Switch,
    pub(super) logs: Logs,
    pub(super) report: Report,
}

impl<'a> Observer<'a> {
    pub(super) fn start(
        testbed: &'a Testbed,
        setup: Setup,
        entrances: &[Entrance],
        folder: &Path,
    ) -> Result<Self> {
        let lab = &testbed.lab;
        let on_lan = entrances
            .iter()
            .filter(|entrance| entrance.exposure != Exposure::Vlan);
        let ips = BTreeSet::from_iter(on_lan.map(|entrance| entrance.ip));
        // The requests for different addresses are spread over their interval, as on a LAN.
        let watch = |ip: &Ipv4Addr| {
            pause(ARP_INTERVAL / u32::try_from(ips.len())?)?;
            Ok((*ip, testbed.watch_every(*ip, ARP_INTERVAL)?))
        };
        let mut logs = Logs::new(lab.dirs().root().to_owned());
        if setup == Setup::NoForwarding {
            logs.expect_no_forwarder();
        }
        Ok(Self {
            lab,
            census: Census::start(lab)?,
            groups: clients::start(lab, setup, entrances, &folder.join("clients"))?,
            owners: ips.iter().map(watch).collect::<Result<_>>()?,
            switch: Switch::start(lab, entrances[0].ip)?,
            course: Course::default(),
            logs,
            report: Report::new(lab, folder, setup)?,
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
        let (report, end) = (&mut self.report, now() - 2.0 * LAG);
        report.evidence.pods.extend(self.census.pods.try_iter());
        for group in &mut self.groups {
            for request in group.news(end)? {
                report.judge(group, &request)?;
            }
        }
        // A request belongs to the step in which it began.
        report.judge_outages(end - 2.0 * LAG)?;
        for (ip, watcher) in &self.owners {
            if observed::contested(&watcher.since(Instant::now() - OVERLAP)) >= OVERLAP_REQUESTS {
                report.harms(Harm::TwoOwners, [ip.to_string()])?;
            }
        }
        // A renumbering probes all addresses at once. MetalLB would send twice as many broadcasts.
        let shut = self.switch.look()?;
        if !report.evidence.has_renumbered(end) {
            report.harms(Harm::ShutPort, shut)?;
        }
        report.harms(Harm::TwoServices, self.census.doubles())
    }

    /// Ends the clients, and checks what remains.
    pub(super) fn end(&mut self) -> Result<()> {
        self.groups.clear();
        let deadline = Instant::now() + QUIET;
        // The API server closes an idle connection after 90 s, of which the last gap has taken 30.
        self.during(|| rest(70))?;
        while !self.leftovers()?.is_empty() && Instant::now() < deadline {
            self.during(|| rest(5))?;
        }
        let panics = self.logs.show_no_panic().map_err(|error| error.to_string());
        let facts = self.history()?.facts;
        for (harm, found) in [
            (Harm::Leftover, self.leftovers()?),
            (Harm::Growth, self.course.growth()),
            (Harm::Panic, Vec::from_iter(panics.err())),
            (Harm::History, self.report.witnesses.contradictions(&facts)),
        ] {
            self.report.harms(harm, found)?;
        }
        Ok(())
    }

    fn history(&self) -> Result<Record> {
        let get = [
            "-n",
            SYSTEM,
            "get",
            "configmap/ferrolb-history",
            "-ojsonpath={.binaryData.*}",
        ];
        let bytes: ByteString = serde_json::from_value(self.lab.kubectl(get)?.into())?;
        Ok(Record::decode(&bytes.0)?)
    }

    fn leftovers(&self) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for node in 1..=self.lab.nodes() {
            let tables = self.lab.node(node).exec(["nft", "list", "tables"])?;
            let temporary = tables.lines().filter(|table| {
                let is_permanent = ["-fragments", "-loops", "-replies"]
                    .iter()
                    .any(|name| table.ends_with(name));
                table.contains("ferrolb-") && !is_permanent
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
