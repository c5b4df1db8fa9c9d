//! The counts of a soak, and the evidence for each harm.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{files, netns, run};

use super::bounds;
use super::clients::{Group, silence};
use super::events::{Event, OnCluster};
use super::evidence::{Evidence, LAG, Setup};
use super::history::Witnesses;
use super::losses::Losses;
use super::verdict::{Exemption, Habit, Promise, Site, Verdict};
use crate::ingress::records::{Outcome, Request};
use crate::say;

/// Runs in a machine's network namespace, so it also works while a node is frozen.
const EVIDENCE: &str = "exec 2>&1; date -u +%T.%N; ss -tuanio; ip neighbour; conntrack -L; nft list ruleset; \
    curl -sm1 http://127.0.0.1:9617/state; true";

/// One case of any kind fails the run.
#[derive(Debug, Clone, Copy)]
pub(super) enum Harm {
    Client(Promise),
    ShutPort,
    TwoServices,
    TwoOwners,
    /// Failed new requests beyond their bound.
    Outage,
    History,
    Growth,
    Leftover,
    Panic,
    Unfinished,
}

#[derive(Default)]
pub(super) struct Report {
    folder: PathBuf,
    /// The nodes and the laptop, each with its network namespace.
    machines: Vec<(&'static str, String)>,
    pub(super) evidence: Evidence,
    pub(super) losses: Losses,
    pub(super) witnesses: Witnesses,
    /// The seconds of failed new requests, by the index of a step that is not judged yet, and by client.
    outages: BTreeMap<(usize, String), (Site, f64)>,
    /// By step and kind: the first harm, and their number.
    harms: BTreeMap<(usize, String), (String, usize)>,
    exemptions: BTreeMap<Exemption, usize>,
    /// The applications that have answered from each pod address.
    applications: BTreeMap<Ipv4Addr, BTreeSet<u8>>,
}

impl Report {
    pub(super) fn new(lab: &Lab, folder: &Path, setup: Setup) -> Result<Self> {
        let mut report = Self::default();
        (report.folder, report.evidence.setup) = (folder.to_owned(), setup);
        for machine in ["node-1", "node-2", "node-3", "client"] {
            report.machines.push((machine, lab.namespace_of(machine)?));
        }
        Ok(report)
    }

    pub(super) fn judge(&mut self, group: &mut Group, request: &Request) -> Result<()> {
        let client = &mut group.clients[request.client];
        let last = client.last.clone();
        let verdict = client.judge(request, &self.evidence);
        self.count(group, request, verdict);
        match verdict {
            Some(Verdict::Broken(promise)) => {
                let details = format!("{}\n  {request:?}\n  after {last:?}", group.visitors.name);
                self.harms(Harm::Client(promise), [details])?;
            }
            Some(Verdict::Exempt(why)) => *self.exemptions.entry(why).or_default() += 1,
            Some(Verdict::Lost) | None => {}
        }
        Ok(())
    }

    fn count(&mut self, group: &Group, request: &Request, verdict: Option<Verdict>) {
        let (client, evidence) = (&group.clients[request.client], &self.evidence);
        let (site, is_answered) = (client.site, request.outcome == Outcome::Answered);
        if let Some(path) = &request.path {
            let seen = self.applications.entry(path.address).or_default();
            seen.insert(site.workload as u8);
        }
        let mut spans = evidence.spans.iter();
        let Some(index) = spans.rposition(|span| span.began <= request.began) else {
            return;
        };
        let events = &evidence.spans[index].step.0;
        // An address that has left its Service is a change in the history, and no outage.
        let is_witness = group.is_witness && !events.contains(&Event::Cluster(OnCluster::Renumber));
        if is_witness && is_answered {
            self.witnesses.note(site.entrance, request.ended, true);
        } else if is_witness && !evidence.is_ending(site.host, request.began) {
            self.witnesses.note(site.entrance, request.began, false);
        }
        let seconds = silence(client.habit, request);
        if client.habit == Habit::New && !is_answered {
            let outage = self.outages.entry((index, group.visitors.name.clone()));
            outage.or_insert((site, 0.0)).1 += seconds;
        }
        if let Some(kind) = &group.kind
            && events.iter().all(|event| event.is_compared())
        {
            // Where the scheduler has put a single pod decides these failures, and the load balancer does not.
            let is_away = || {
                site.workload.is_single()
                    && evidence.away(site.host, request.began - LAG, request.ended + LAG) > 0.0
            };
            let is_exempt = matches!(verdict, Some(Verdict::Exempt(_)));
            let failed = f64::from(!is_answered && !is_exempt && !is_away());
            let broken = f64::from(verdict.is_some() && !is_exempt);
            self.losses
                .add(&events[0].kind(), kind, [failed, broken, failed * seconds]);
        }
    }

    /// Compares the failed new requests with their bound, for each step that had ended by `end`.
    pub(super) fn judge_outages(&mut self, end: f64) -> Result<()> {
        let open = (self.evidence.spans).partition_point(|span| span.ended <= end);
        let later = self.outages.split_off(&(open, String::new()));
        for ((step, name), (site, seconds)) in std::mem::replace(&mut self.outages, later) {
            let bound = bounds::seconds(site, &self.evidence.spans[step], &self.evidence);
            // The sum of the intervals has rounding errors.
            if seconds > bound + 0.1 {
                let details = format!(
                    "{name} failed for {seconds:.1} s in step {}, and the bound is {bound:.1} s",
                    step + 1
                );
                self.harms(Harm::Outage, [details])?;
            }
        }
        Ok(())
    }

    /// MetalLB has made no promises, so its runs only count losses.
    pub(super) fn harms(
        &mut self,
        harm: Harm,
        cases: impl IntoIterator<Item = String>,
    ) -> Result<()> {
        let kind = match harm {
            _ if self.evidence.setup == Setup::MetalLB => return Ok(()),
            Harm::Client(promise) => format!("{promise:?}"),
            other => format!("{other:?}"),
        };
        cases
            .into_iter()
            .try_for_each(|details| self.harm(&kind, &details))
    }

    /// Prints a step's first harm of each kind, and saves the state of all machines for it.
    fn harm(&mut self, kind: &str, details: &str) -> Result<()> {
        let number = self.evidence.spans.len();
        let step = (self.evidence.spans.last()).map_or_default(|span| span.step.to_string());
        let text = format!("step {number} ({step}): {kind}: {details}");
        let (_, count) = self
            .harms
            .entry((number, kind.to_owned()))
            .or_insert((text.clone(), 0));
        *count += 1;
        let folder = self.folder.join(format!("step-{number}-{kind}"));
        files::write(
            &folder.join(format!("harm-{count}.txt")),
            text.clone() + "\n",
        )?;
        if *count == 1 {
            say::note(&format!("HARM in {text}"));
            for (machine, namespace) in &self.machines {
                let state = run::output(&mut netns::exec(namespace, ["sh", "-c", EVIDENCE]));
                let state = state.unwrap_or_else(|error| error.sentence());
                files::write(&folder.join(format!("{machine}.txt")), state)?;
            }
        }
        Ok(())
    }

    pub(super) fn reused_addresses(&self) -> usize {
        let applications = self.applications.values();
        applications.filter(|seen| seen.len() > 1).count()
    }

    /// Saves the report. Returns its text, and the number of harms and of losses beyond MetalLB's.
    pub(super) fn save(&self, metallb: &[Losses]) -> Result<(String, usize)> {
        let mut lines = self.losses.lines(metallb);
        let exemptions = self.exemptions.iter();
        lines.extend(exemptions.map(|(why, count)| format!("{count:>5} × not compared: {why:?}")));
        let worse = self.losses.worse_than(metallb);
        lines.extend(worse.iter().map(|case| format!("WORSE in {case}")));
        let harms = self.harms.values();
        lines.extend(harms.map(|(first, count)| format!("{count:>5} × HARM in {first}")));
        let steps = Vec::from_iter(self.evidence.spans.iter().map(|span| span.step.to_string()));
        lines.push(format!("to repeat: --events {}", steps.join(",")));
        lines.push(format!(
            "{} steps, {} harms, {} losses beyond MetalLB's; {} pod addresses reused",
            steps.len(),
            self.harms.len(),
            worse.len(),
            self.reused_addresses()
        ));
        files::write(&self.folder.join("report.txt"), lines.join("\n") + "\n")?;
        files::write_json(&self.folder.join("losses.json"), &self.losses)?;
        Ok((lines.join("\n"), self.harms.len() + worse.len()))
    }
}
