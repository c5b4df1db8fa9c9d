//! The counts of a soak, and the evidence for each harm.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{files, netns, plan, run};

use super::attempts::Attempts;
use super::bounds;
use super::clients::NEW_INTERVAL;
use super::evidence::Evidence;
use super::excuses::{self, Excuse, Site};
use super::verdict::{Client, Habit, Symptom};
use crate::figures::Table;
use crate::ingress::records::{Outcome, Request};
use crate::say;

/// Runs in a machine's network namespace, so it also works while a node is frozen.
const EVIDENCE: &str = "exec 2>&1; date -u +%T.%N; ss -tuanio; ip neighbour; conntrack -L; nft list ruleset; \
    curl -sm1 http://127.0.0.1:9617/state; true";

#[derive(Default)]
pub(super) struct Report {
    folder: PathBuf,
    pub(super) evidence: Evidence,
    /// The seconds of failed new requests, by the index of a step that is not judged yet, and by client.
    outages: BTreeMap<(usize, String), (Site, f64)>,
    attempts: Attempts,
    /// By kind of step: the largest share of its bound that an outage has taken, with its step and its client.
    closest: BTreeMap<String, (f64, String)>,
    /// By step and kind: the first harm, and their number.
    harms: BTreeMap<(usize, String), (String, usize)>,
    pub(super) excused: BTreeMap<(Symptom, Excuse), usize>,
    /// By the step's index: the failed and the sent new requests, to replicas and to single pods.
    requests: BTreeMap<usize, [usize; 4]>,
    /// The applications that have answered from each pod address.
    applications: BTreeMap<Ipv4Addr, BTreeSet<u8>>,
    substituted: usize,
}

impl Report {
    pub(super) fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn count(&mut self, name: &str, client: &Client, request: &Request) {
        if let Some(path) = &request.path {
            self.applications
                .entry(path.address)
                .or_default()
                .insert(client.site.workload as u8);
            self.substituted += usize::from(excuses::is_substitute(path));
        }
        // With forwarding, the owner deletes such entries.
        let meets_entry = self.evidence.lacks_forwarding
            && self.attempts.is_repeated(request, client.site.entrance);
        if client.habit == Habit::New
            && let Some(step) = self
                .evidence
                .spans
                .iter()
                .rposition(|span| span.began <= request.began)
        {
            let column = 2 * usize::from(client.site.workload.is_single());
            let counts = self.requests.entry(step).or_default();
            counts[column] += usize::from(request.outcome != Outcome::Answered);
            counts[column + 1] += 1;
            if meets_entry {
                let excuse = (Symptom::Outage, excuses::REPEATED);
                *self.excused.entry(excuse).or_default() += 1;
            } else if request.outcome != Outcome::Answered {
                let outage = self.outages.entry((step, name.to_owned()));
                outage.or_insert((client.site, 0.0)).1 += NEW_INTERVAL;
            }
        }
    }

    /// Compares the failed new requests with their bound, for each step that had ended by `end`.
    pub(super) fn judge_outages(&mut self, lab: &Lab, end: f64) -> Result<()> {
        let open = self
            .evidence
            .spans
            .partition_point(|span| span.ended <= end);
        let later = self.outages.split_off(&(open, String::new()));
        for ((step, name), (site, seconds)) in std::mem::replace(&mut self.outages, later) {
            let span = &self.evidence.spans[step];
            let bound = bounds::seconds(site, span, &self.evidence);
            let excess = seconds - bound - NEW_INTERVAL / 2.0;
            if excess > 0.0 && excess <= bounds::of_reused_addresses(site, span, &self.evidence) {
                *self
                    .excused
                    .entry((Symptom::Outage, excuses::REUSED))
                    .or_default() += 1;
                continue;
            }
            let closest = self.closest.entry(span.step.0[0].kind()).or_default();
            if seconds / bound > closest.0 {
                *closest = (seconds / bound, format!("{}: {name}", span.step));
            }
            if excess > 0.0 {
                let details = format!(
                    "{name} failed for {seconds:.1} s in step {}, and the bound is {bound:.1} s",
                    step + 1
                );
                self.harm(lab, "Outage", &details)?;
            }
        }
        Ok(())
    }

    /// Prints a step's first harm of each kind, and saves the state of all machines for it.
    pub(super) fn harm(&mut self, lab: &Lab, kind: &str, details: &str) -> Result<()> {
        let number = self.evidence.spans.len();
        let step = self
            .evidence
            .spans
            .last()
            .map(|span| span.step.to_string())
            .unwrap_or_default();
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
            for machine in (1..=lab.nodes())
                .map(plan::node_name)
                .chain(["client".to_owned()])
            {
                let state = run::output(&mut netns::exec(
                    &lab.namespace_of(&machine)?,
                    ["sh", "-c", EVIDENCE],
                ));
                files::write(
                    &folder.join(machine + ".txt"),
                    state.unwrap_or_else(|error| error.sentence()),
                )?;
            }
        }
        Ok(())
    }

    pub(super) fn reused_addresses(&self) -> usize {
        self.applications
            .values()
            .filter(|seen| seen.len() > 1)
            .count()
    }

    /// Prints the report, and fails if there was harm.
    pub(super) fn finish(&self) -> Result<()> {
        let mut lines = self.table().lines();
        for (share, which) in self.closest.values().filter(|(share, _)| *share > 0.5) {
            lines.push(format!("{:.0} % of the bound in {which}", 100.0 * share));
        }
        for ((symptom, limit), count) in &self.excused {
            lines.push(format!("{count:>5} × {symptom:?}, excused: {limit}"));
        }
        lines.extend(
            self.harms
                .values()
                .map(|(first, count)| format!("{count:>5} × HARM in {first}")),
        );
        let steps = Vec::from_iter(self.evidence.spans.iter().map(|span| span.step.to_string()));
        let events: usize = self
            .evidence
            .spans
            .iter()
            .map(|span| span.step.0.len())
            .sum();
        let (harms, reused, substituted) =
            (self.harms.len(), self.reused_addresses(), self.substituted);
        lines.push(format!("to repeat: --events {}", steps.join(",")));
        lines.push(format!("{events} events, {harms} harms; {reused} pod addresses reused, {substituted} answers from substitutes"));
        lines.iter().for_each(|line| say::print(line));
        files::write(&self.folder.join("report.txt"), lines.join("\n") + "\n")?;
        ensure!(
            harms == 0,
            "there was harm; {} has the evidence",
            self.folder.display()
        );
        Ok(())
    }

    /// A step of several events counts for its first.
    fn table(&self) -> Table {
        let mut kinds: BTreeMap<String, Vec<[usize; 4]>> = BTreeMap::new();
        for (step, counts) in &self.requests {
            kinds
                .entry(self.evidence.spans[*step].step.0[0].kind())
                .or_default()
                .push(*counts);
        }
        let mut table = Table::new(
            1,
            &[
                "new requests",
                "steps",
                "replicas: failed",
                "sent",
                "one pod: failed",
                "sent",
                "worst, of its bound",
            ],
        );
        for (kind, steps) in kinds {
            let sums = (0..4).map(|column| {
                steps
                    .iter()
                    .map(|counts| counts[column])
                    .sum::<usize>()
                    .to_string()
            });
            let (share, _) = self.closest.get(&kind).cloned().unwrap_or_default();
            let worst = format!("{:.0} %", 100.0 * share);
            table.row(
                [kind, steps.len().to_string()]
                    .into_iter()
                    .chain(sums)
                    .chain([worst])
                    .collect(),
            );
        }
        table
    }
}
