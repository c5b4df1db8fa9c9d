//! Decides when the active controller deletes a standby replica that shares its node.
//!
//! The scheduler spreads the replicas only over the nodes that work at that moment, and never moves
//! a pod. If both replicas stay on one node, that node's failure marks nothing.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_core::key::NodeName;

/// The taint that the controller's manifest tolerates.
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// The Ready nodes, each with the keys of the taints that keep pods away.
pub type ReadyNodes = BTreeMap<NodeName, BTreeSet<String>>;

/// A pod of the controller that is not being deleted.
#[derive(Debug, Clone)]
pub struct Replica {
    /// The name of the pod.
    pub name: String,
    /// The pod's node, once it is scheduled.
    pub node: Option<NodeName>,
    /// The hash of the pod's template. Hashes differ during a rollout.
    pub template: Option<String>,
}

/// Remembers the nodes that a deletion was meant for. A node selector or an affinity can bring the new
/// pod back to the same node, and the controller must not delete that pod again and again.
#[derive(Debug, Clone, Default)]
pub struct StandbyMover {
    tried: BTreeSet<NodeName>,
}

impl StandbyMover {
    /// The pod that the replica `me` should delete now.
    pub fn standby_to_delete<'a>(
        &mut self,
        me: &str,
        replicas: &'a [Replica],
        nodes: &ReadyNodes,
    ) -> Option<&'a str> {
        let me = replicas.iter().find(|replica| replica.name == me)?;
        let standby = replicas.iter().find(|replica| replica.name != me.name)?;
        let is_settled =
            |replica: &Replica| replica.node.is_some() && replica.template == me.template;
        if !replicas.iter().all(is_settled) {
            return None;
        }
        if replicas.iter().any(|replica| replica.node != me.node) {
            self.tried.clear();
            return None;
        }
        let (home, home_taints) = nodes.get_key_value(me.node.as_ref()?)?;
        let is_tolerated = |taint: &String| taint == CONTROL_PLANE || home_taints.contains(taint);
        let targets = nodes
            .iter()
            .filter(|(node, taints)| *node != home && taints.iter().all(is_tolerated));
        let targets = targets.map(|(node, _)| node.clone()).collect();
        let tried = std::mem::replace(&mut self.tried, targets);
        (!self.tried.is_subset(&tried)).then_some(&standby.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The active replica runs on node a. Returns whether the standby is deleted.
    fn deletes(
        mover: &mut StandbyMover,
        standby: (Option<&str>, &str),
        others: &[(&str, &str)],
    ) -> bool {
        let replicas = [("me", (Some("a"), "v1")), ("standby", standby)];
        let replicas = replicas.map(|(name, (node, template))| Replica {
            name: name.to_owned(),
            node: node.map(str::to_owned),
            template: Some(template.to_owned()),
        });
        let nodes = others.iter().chain(&[("a", "")]).map(|&(node, taints)| {
            (
                node.to_owned(),
                taints.split_whitespace().map(str::to_owned).collect(),
            )
        });
        let standby = mover.standby_to_delete("me", &replicas, &nodes.collect());
        assert_ne!(standby, Some("me"));
        standby.is_some()
    }

    const TOGETHER: (Option<&str>, &str) = (Some("a"), "v1");

    #[test]
    fn standby_stays_without_another_usable_node_and_during_a_rollout() {
        let mover = &mut StandbyMover::default();
        assert!(!deletes(mover, TOGETHER, &[]));
        assert!(!deletes(
            mover,
            TOGETHER,
            &[("b", "node.kubernetes.io/unschedulable")]
        ));
        assert!(!deletes(mover, (Some("a"), "v2"), &[("b", "")]));
        assert!(!deletes(mover, (None, "v1"), &[("b", "")]));
        assert!(deletes(mover, TOGETHER, &[("b", CONTROL_PLANE)]));
    }

    #[test]
    fn standby_is_deleted_once_for_each_node_that_becomes_usable() {
        let (mover, b) = (&mut StandbyMover::default(), [("b", "")]);
        assert!(deletes(mover, TOGETHER, &b));
        assert!(!deletes(mover, TOGETHER, &b));
        assert!(!deletes(mover, TOGETHER, &[]));
        assert!(deletes(mover, TOGETHER, &b));
        assert!(!deletes(mover, (Some("b"), "v1"), &b));
        assert!(deletes(mover, TOGETHER, &b));
    }
}
