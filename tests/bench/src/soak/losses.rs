//! What the clients lose in each kind of event, and the comparison with the runs of MetalLB. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::figures::Table;

/// Failed requests, broken connections, and seconds without an answer.
pub(super) type Loss = [f64; 3];
const MEASURES: [&str; 3] = [
    "failed requests",
    "broken connections",
    "seconds without an answer",
];

/// By the kind of event, and by the kind of client.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Losses(BTreeMap<String, BTreeMap<String, Loss>>);

fn sum<'a>(losses: impl Iterator<Item = &'a Loss>) -> Loss {
    losses.fold(Loss::default(), |sum, loss| {
        std::array::from_fn(|index| sum[index] + loss[index])
    })
}

impl Losses {
    pub(super) fn add(&mut self, event: &str, client: &str, loss: Loss) {
        let clients = self.0.entry(event.to_owned()).or_default();
        let total = clients.entry(client.to_owned()).or_default();
        *total = sum([*total, loss].iter());
    }

    fn of(&self, event: &str, client: &str) -> Loss {
        let loss = self.0.get(event).and_then(|clients| clients.get(client));
        loss.copied().unwrap_or_default()
    }

    fn in_event(&self, event: &str) -> Loss {
        sum(self.0.get(event).into_iter().flat_map(BTreeMap::values))
    }

    fn total(&self) -> Loss {
        sum(self.0.values().flat_map(BTreeMap::values))
    }

    /// Where we are behind MetalLB's worst run by more than its runs differ.
    pub(super) fn worse_than(&self, metallb: &[Self]) -> Vec<String> {
        let mut worse = Vec::new();
        for (event, clients) in &self.0 {
            for (client, loss) in clients {
                let theirs = Vec::from_iter(metallb.iter().map(|run| run.of(event, client)));
                for (index, (measure, ours)) in MEASURES.iter().zip(loss).enumerate() {
                    let mut runs = Vec::from_iter(theirs.iter().map(|loss| loss[index]));
                    runs.sort_by(f64::total_cmp);
                    // The sums of seconds have rounding errors.
                    if let Some((best, worst)) = runs.first().zip(runs.last())
                        && ours - worst > worst - best + 0.01
                    {
                        let case = format!("{event}, {client}: {ours:.1} {measure}");
                        worse.push(format!("{case}, and with MetalLB {runs:.1?}"));
                    }
                }
            }
        }
        worse
    }

    /// A table of all runs, and our share of the requests that MetalLB loses.
    pub(super) fn lines(&self, metallb: &[Self]) -> Vec<String> {
        let mut head = vec!["failed / broken / seconds", "FerroLB"];
        head.extend(metallb.iter().map(|_| "MetalLB"));
        let mut table = Table::new(1, &head);
        let mut row = |name: &str, loss: &dyn Fn(&Self) -> Loss| {
            let cells = [self].into_iter().chain(metallb).map(loss);
            let cells = cells
                .map(|[failed, broken, seconds]| format!("{failed} / {broken} / {seconds:.0}"));
            table.row([name.to_owned()].into_iter().chain(cells).collect());
        };
        for event in self.0.keys() {
            row(event, &|run| run.in_event(event));
        }
        row("all", &Self::total);
        let fewest = metallb.iter().map(|run| run.total()[0]).reduce(f64::min);
        let share = fewest.map(|theirs| {
            let share = 100.0 * self.total()[0] / theirs.max(1.0);
            format!("FerroLB loses {share:.1} % of the requests that MetalLB loses in its best run")
        });
        table.lines().into_iter().chain(share).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(event: &str, client: &str, loss: Loss) -> Losses {
        let mut losses = Losses::default();
        losses.add(event, client, loss);
        losses
    }

    #[test]
    fn each_measure_is_judged_for_each_event_and_client_by_the_spread_of_metallb() {
        let metallb = [10.0, 13.0].map(|failed| run("drain", "phone", [failed, 0.0, 2.0]));
        for (event, client, loss, worse) in [
            ("drain", "phone", [16.0, 0.0, 2.0], 0),
            ("drain", "phone", [17.0, 0.0, 2.0], 1),
            ("drain", "phone", [0.0, 1.0, 2.2], 2),
            ("drain", "laptop", [1.0, 0.0, 0.0], 1),
            ("pause", "phone", [1.0, 0.0, 0.0], 1),
        ] {
            let found = run(event, client, loss).worse_than(&metallb);
            assert_eq!(found.len(), worse, "{event} {client} {loss:?}: {found:?}");
        }
        let ours = run("drain", "phone", [11.0, 0.0, 2.0]);
        assert!(ours.worse_than(&[]).is_empty() && ours.worse_than(&metallb[..1]).len() == 1);
    }
}
