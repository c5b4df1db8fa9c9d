//! Tracks which Nodes are Ready. Only the cluster can report that a node is gone, and even that is no
//! proof, because a speaker may outlive its kubelet. Pure.

use std::collections::BTreeSet;

use ferrolb_core::change::Change;

/// The Nodes that are Ready.
#[derive(Debug, Default)]
pub(in crate::reconcile) struct Nodes(BTreeSet<String>);

impl Nodes {
    /// Whether a Node exists and is Ready.
    pub(in crate::reconcile) fn is_ready(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Stores a change, and returns the Nodes whose readiness has changed.
    pub(in crate::reconcile) fn apply(
        &mut self,
        change: Change<(String, bool), String>,
    ) -> BTreeSet<String> {
        match change {
            Change::Apply((name, true)) => {
                let became_ready = self.0.insert(name.clone());
                became_ready.then_some(name).into_iter().collect()
            }
            Change::Apply((name, false)) | Change::Delete(name) => {
                self.0.take(&name).into_iter().collect()
            }
            Change::Reset(all) => {
                let ready = all.into_iter().filter(|(_, ready)| *ready);
                let ready = ready.map(|(name, _)| name).collect();
                let before = std::mem::replace(&mut self.0, ready);
                before.symmetric_difference(&self.0).cloned().collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_core::change::Change;

    use super::Nodes;

    fn list(nodes: &[(&str, bool)]) -> Change<(String, bool), String> {
        let nodes = nodes.iter();
        Change::Reset(
            nodes
                .map(|(name, ready)| ((*name).to_owned(), *ready))
                .collect(),
        )
    }

    #[test]
    fn names_the_nodes_that_turned() {
        let mut nodes = Nodes::default();
        let mut apply = |change| nodes.apply(change).into_iter().collect::<Vec<_>>();
        let one = |name: &str, ready| Change::Apply((name.to_owned(), ready));
        assert_eq!(apply(list(&[("a", true), ("b", false)])), ["a"]);
        assert_eq!(apply(one("a", true)), [""; 0]);
        assert_eq!(apply(one("b", true)), ["b"]);
        assert_eq!(apply(Change::Delete("b".to_owned())), ["b"]);
        assert_eq!(apply(list(&[("c", true)])), ["a", "c"]);
        assert!(nodes.is_ready("c") && !nodes.is_ready("a"));
    }
}
