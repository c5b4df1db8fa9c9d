//! Whether an admission policy limits each of FerroLB's wide rights.

use super::outcome::Outcome;
use crate::book;
use crate::model::guards::{Guard, Method, Tested};
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem};

pub(crate) fn check(guards: &[Tested]) -> Outcome {
    let failed = guards.iter().filter(|tested| !tested.is_enforced);
    let findings = Vec::from_iter(failed.map(|tested| unguarded(tested.guard)));
    let is_proven = guards.iter().any(|tested| tested.method == Method::DryRun);
    let is_read = guards.iter().any(|tested| tested.method == Method::Read);
    let method = match (is_proven, is_read) {
        (true, true) => "dry run, some read",
        (true, false) => "dry run",
        (false, _) => "read",
    };
    let working = guards.len() - findings.len();
    let all = guards.len();
    Outcome::new(format!("{working} of {all} in force ({method})"), findings)
}

fn unguarded(guard: Guard) -> Finding {
    let (level, danger) = match guard {
        Guard::PodStatus => (Problem, "change the labels and addresses of any pod"),
        Guard::Endpoints => (Problem, "redirect any Service of the cluster"),
        Guard::ApiSlice => (Problem, "redirect any Service of its namespace"),
        Guard::PodDeletion => (Problem, "delete any pod of its namespace"),
        // Harmless in a namespace of FerroLB's own, and 0.2.0 has no such policy.
        Guard::OwnObjects => (Note, "create any Secret in its namespace"),
        Guard::Crds => (Problem, "create any CRD"),
        Guard::SpeakerReports | Guard::BgpReports => (Problem, "report in the name of other nodes"),
        Guard::SpeakerEvents => (Problem, "write any Event"),
    };
    let account = guard.account().label();
    let message = format!(
        "This admission policy is not in force, so the account ferrolb-{account} can {danger}."
    );
    let finding = level.finding("UnguardedRight", guard.policy(), message);
    finding
        .next("Apply FerroLB's current manifests or chart again.")
        .see(book::POLICIES)
}
