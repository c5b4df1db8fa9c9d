//! How much of a build is left, from what it prints.

use std::sync::atomic::{AtomicUsize, Ordering};

/// The packages of a build: one thread reads its output, another one reports.
#[derive(Debug, Default)]
pub(crate) struct Packages {
    done: AtomicUsize,
    all: AtomicUsize,
    /// Whether the build names each one instead of printing a progress bar.
    named: bool,
}

impl Packages {
    /// Counts the packages that `go build -v` names as it compiles them. Cached packages are not named,
    /// so `all` is an upper bound.
    pub(crate) fn named(all: usize) -> Self {
        Self {
            all: all.into(),
            named: true,
            ..Self::default()
        }
    }

    /// Reads a line of the output; whether it only tells how far the build is.
    pub(crate) fn read(&self, line: &str) -> bool {
        if let Some((done, all)) = bar(line) {
            self.done.store(done, Ordering::Relaxed);
            self.all.store(all, Ordering::Relaxed);
            return true;
        }
        let is_name = self.named && !line.is_empty() && !line.contains(char::is_whitespace);
        self.done.fetch_add(is_name.into(), Ordering::Relaxed);
        is_name
    }

    /// How many are left; nothing as long as the build has not told.
    pub(crate) fn left(&self) -> Option<String> {
        let (done, all) = (&self.done, &self.all);
        let (done, all) = (done.load(Ordering::Relaxed), all.load(Ordering::Relaxed));
        (done > 0).then(|| format!("{} of {all} packages left", all.saturating_sub(done)))
    }
}

/// The numbers in cargo's progress bar, for example `[==>   ] 12/345: serde`.
fn bar(line: &str) -> Option<(usize, usize)> {
    let (_, after) = line.trim_start().strip_prefix('[')?.split_once("] ")?;
    let (done, after) = after.split_once('/')?;
    let all = after.split([':', ' ']).next()?;
    Some((done.parse().ok()?, all.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_counts_in_its_progress_bar() {
        let packages = Packages::default();
        assert!(!packages.read("error[E0425]: cannot find value `a`"));
        assert!(!packages.read("tokio"));
        assert_eq!(packages.left(), None);
        assert!(packages.read("[====>      ] 120/345: kube, tokio          "));
        assert_eq!(packages.left().unwrap(), "225 of 345 packages left");
    }

    #[test]
    fn go_names_each_package_that_it_compiles() {
        let packages = Packages::named(3);
        assert!(!packages.read("go: downloading k8s.io/api v0.36.3"));
        assert_eq!(packages.left(), None);
        assert!(packages.read("k8s.io/api/core/v1"));
        assert_eq!(packages.left().unwrap(), "2 of 3 packages left");
    }
}
