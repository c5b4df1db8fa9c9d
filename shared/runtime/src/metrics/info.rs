//! A gauge with thousands of series, all with the value 1. The library needs over a kilobyte for each series, so we
//! keep only the text of the labels, and write the series at a scrape.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug, Clone)]
pub struct InfoGauge {
    pub(super) name: &'static str,
    pub(super) help: &'static str,
    pub(super) labels: &'static [&'static str],
    pub(super) series: Arc<Mutex<BTreeSet<Box<str>>>>,
}

impl InfoGauge {
    /// Adds the series with these label values.
    pub fn insert(&self, values: &[String]) {
        self.series().insert(self.text(values));
    }

    pub fn remove(&self, values: &[String]) {
        self.series().remove(&self.text(values));
    }

    pub fn clear(&self) {
        self.series().clear();
    }

    pub(super) fn render(&self, page: &mut Vec<u8>) -> io::Result<()> {
        let Self { name, help, .. } = self;
        let series = self.series();
        if !series.is_empty() {
            writeln!(page, "# HELP {name} {help}\n# TYPE {name} gauge")?;
        }
        series
            .iter()
            .try_for_each(|labels| writeln!(page, "{name}{{{labels}}} 1"))
    }

    fn series(&self) -> MutexGuard<'_, BTreeSet<Box<str>>> {
        self.series.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn text(&self, values: &[String]) -> Box<str> {
        let pairs = self.labels.iter().zip(values).map(|(label, value)| {
            let value = value
                .replace('\\', r"\\")
                .replace('"', r#"\""#)
                .replace('\n', r"\n");
            format!("{label}=\"{value}\"")
        });
        Vec::from_iter(pairs).join(",").into()
    }
}

#[cfg(test)]
mod tests {
    use crate::metrics::Metrics;

    #[test]
    fn the_page_is_the_same_as_with_the_librarys_gauge() {
        let (ours, theirs) = (Metrics::default(), Metrics::default());
        let info = ours.info("test", "A test", &["a", "b"]).unwrap();
        let gauges = theirs.gauges("test", "A test", &["a", "b"]).unwrap();
        let values = ["x/y", "\"\\\n"].map(str::to_owned);
        info.insert(&values);
        gauges.with_label_values(&values).set(1);
        assert_eq!(ours.render().unwrap(), theirs.render().unwrap());
        info.remove(&values);
        assert!(ours.render().unwrap().is_empty());
    }
}
