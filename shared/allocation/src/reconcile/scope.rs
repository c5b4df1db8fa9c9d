//! The context of a decision about one Service: the class that is served, the
//! labels of the namespaces, and which Services are being deleted. Pure.

use std::collections::BTreeSet;

use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::selector::Labels;

use crate::decide::{Context, Leaving, Namespaces};
use crate::service::ServiceView;

/// The installation, the namespaces, and the Services that are being deleted.
#[derive(Debug, Default)]
pub(super) struct Scope {
    installation: Installation,
    namespaces: Namespaces,
    /// Services that are being deleted.
    leaving: Leaving,
    /// Seconds since 1970.
    pub(super) time: i64,
}

impl Scope {
    /// The Services of this installation; no namespace is known yet.
    pub(super) fn new(installation: Installation) -> Self {
        Self {
            installation,
            ..Self::default()
        }
    }

    /// Records whether a Service is terminating. Returns true when the deletion begins.
    pub(super) fn record_deletion(&mut self, view: &ServiceView) -> bool {
        if !view.deleting {
            self.leaving.remove(&view.key);
            return false;
        }
        self.leaving.insert(view.key.clone())
    }

    pub(super) fn forget(&mut self, key: &ObjectKey) {
        self.leaving.remove(key);
    }

    /// An empty scope of the same installation.
    pub(super) fn take(&mut self) -> Self {
        Self {
            time: self.time,
            ..Self::new(std::mem::take(&mut self.installation))
        }
    }

    /// The context of a decision.
    pub(super) fn context(&self) -> Context<'_> {
        Context {
            time: self.time,
            ..Context::new(&self.installation, &self.namespaces, &self.leaving)
        }
    }

    /// Stores a change, and returns the namespaces whose labels have changed.
    pub(super) fn apply(&mut self, change: Change<(String, Labels), String>) -> BTreeSet<String> {
        match change {
            Change::Apply((name, labels)) => {
                let before = self.namespaces.insert(name.clone(), labels);
                let differs = before.as_ref() != self.namespaces.get(&name);
                differs.then_some(name).into_iter().collect()
            }
            Change::Delete(name) => {
                let before = self.namespaces.remove(&name);
                before.map(|_| name).into_iter().collect()
            }
            Change::Reset(all) => {
                let all = all.into_iter().collect();
                let before = std::mem::replace(&mut self.namespaces, all);
                let names = before.keys().chain(self.namespaces.keys()).cloned();
                names
                    .filter(|name| before.get(name) != self.namespaces.get(name))
                    .collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_core::change::Change;
    use ferrolb_core::selector::Labels;

    use super::Scope;

    fn labels(value: &str) -> Labels {
        [("env".to_owned(), value.to_owned())].into()
    }

    fn changed(scope: &mut Scope, change: Change<(String, Labels), String>) -> Vec<String> {
        scope.apply(change).into_iter().collect()
    }

    #[test]
    fn names_the_namespaces_whose_labels_differ() {
        let mut scope = Scope::default();
        let one = |name: &str, value| (name.to_owned(), labels(value));
        let all = Change::Reset(vec![one("a", "x"), one("b", "x")]);
        assert_eq!(changed(&mut scope, all), ["a", "b"]);
        let again = Change::Apply(one("a", "x"));
        assert_eq!(changed(&mut scope, again), Vec::<String>::new());
        assert_eq!(changed(&mut scope, Change::Apply(one("a", "y"))), ["a"]);
        let all = Change::Reset(vec![one("a", "y"), one("c", "x")]);
        assert_eq!(changed(&mut scope, all), ["b", "c"]);
        assert_eq!(changed(&mut scope, Change::Delete("c".to_owned())), ["c"]);
        let unknown = Change::Delete("c".to_owned());
        assert_eq!(changed(&mut scope, unknown), Vec::<String>::new());
    }
}
