//! What was measured at each number of Services, as a table. Pure.

use crate::figures::{Figures, Table};

/// The results at one number of Services: name and value, in the order of the table.
#[derive(Debug, Default)]
pub(super) struct Results(Vec<(&'static str, String)>);

impl Results {
    pub(super) fn add(&mut self, name: &'static str, value: impl Into<String>) {
        self.0.push((name, value.into()));
    }

    /// Adds one value for each node, or each trial.
    pub(super) fn add_each(&mut self, name: &'static str, values: &[f64], digits: usize) {
        let each = values.iter().map(|value| format!("{value:.digits$}"));
        self.add(name, each.collect::<Vec<_>>().join(" / "));
    }

    /// Adds the median and the maximum.
    pub(super) fn add_figures(&mut self, name: &'static str, values: &[f64]) {
        if let Some(figures) = Figures::of(values) {
            self.add(name, format!("{:.0} / {:.0}", figures.median, figures.max));
        }
    }

    fn value(&self, name: &str) -> Option<&str> {
        let mut found = self.0.iter().filter(|(other, _)| *other == name);
        found.next().map(|(_, value)| value.as_str())
    }
}

/// One column for each number of Services. What was not reached is a dash.
pub(super) fn table(columns: &[Results]) -> Table {
    let longest = columns.iter().max_by_key(|column| column.0.len());
    let names = longest.into_iter().flat_map(|column| &column.0);
    let mut rows = names.map(|(name, _)| {
        let cells = columns
            .iter()
            .map(|column| column.value(name).unwrap_or("–").to_owned());
        std::iter::once((*name).to_owned()).chain(cells).collect()
    });
    let head: Vec<String> = rows.next().unwrap_or_default();
    let head: Vec<&str> = head.iter().map(String::as_str).collect();
    let mut table = Table::new(1, &head);
    rows.for_each(|row| table.row(row));
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_not_measured_is_a_dash() {
        let mut few = Results::default();
        few.add("Services", "10");
        few.add_each("frames/s", &[1.0, 2.25], 1);
        few.add_figures("ms", &[3.0, 9.0, 1.0]);
        let mut many = Results::default();
        many.add("Services", "1000");
        assert_eq!(
            table(&[many, few]).lines(),
            [
                "Services  1000         10",
                "frames/s     –  1.0 / 2.2",
                "ms           –      3 / 9",
            ]
        );
    }
}
