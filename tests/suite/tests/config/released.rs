//! No flag, variable or metric of a release vanishes. `released.txt` lists them by program; the suite
//! `api` checks its routes.

use std::collections::BTreeSet;

use crate::flags::programs;
use crate::metrics;

/// The lines that `released.txt` would have for this version.
fn present() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for (program, command) in programs() {
        for flag in command.get_arguments() {
            let aliases = flag.get_all_aliases().unwrap_or_default();
            let names = flag.get_long().into_iter().chain(aliases);
            lines.extend(names.map(|name| format!("{program} --{name}")));
            lines.extend(
                flag.get_env()
                    .map(|name| format!("{program} {}", name.display())),
            );
        }
    }
    for (program, metrics) in [
        ("controller", metrics::controller()),
        ("speaker", metrics::speaker()),
    ] {
        let metrics = metrics.expect("metrics").into_iter();
        lines.extend(metrics.map(|metric| format!("{program} {}", metric.name)));
    }
    lines
}

#[test]
fn released_flags_variables_and_metrics_still_exist() {
    let present = present();
    let released = include_str!("released.txt").lines();
    let released = released.filter(|line| !line.starts_with('#') && !line.starts_with("route "));
    let gone = released.filter(|line| !present.contains(*line));
    assert_eq!(gone.collect::<Vec<_>>(), [""; 0]);
}
