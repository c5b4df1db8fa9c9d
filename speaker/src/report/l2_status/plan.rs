//! Plans the requests that bring the API server's objects to the desired state. The work for a
//! change does not depend on the number of objects. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ferrolb_core::change::Change;

use crate::report::l2_status::{L2StatusChanges, Report};

/// A change of this node's objects on the API server: names, and contents where they can
/// be read.
pub(super) type ObjectChange = Change<(String, Option<Report>), String>;

/// This node's objects: the wanted contents, and the known contents on the API server.
#[derive(Debug, Default)]
pub(super) struct Objects {
    desired: BTreeMap<String, Arc<Report>>,
    /// What is on the API server; `None` where the content is unknown.
    known: BTreeMap<String, Option<Arc<Report>>>,
    /// Objects that may have to be deleted.
    surplus: BTreeSet<String>,
    /// Objects that may have to be written.
    stale: BTreeSet<String>,
    /// The desired state is complete. Until then, the previous speaker's objects stay.
    complete: bool,
}

/// One request, or a few about one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Write the content; the status only where it may differ.
    Write {
        name: String,
        content: Arc<Report>,
        status: bool,
    },
    /// Delete an object of this node.
    Delete { name: String },
}

impl Objects {
    /// Follows a change on the API server. Of an object that was written, this speaker
    /// knows the content already.
    pub(super) fn seen(&mut self, change: Option<ObjectChange>) {
        match change {
            Some(Change::Reset(all)) => self.listed(all.into_iter().collect()),
            Some(Change::Delete(name)) => self.deleted(name),
            Some(Change::Apply(_)) | None => {}
        }
    }

    /// Replaces the known objects by a complete list from the API server.
    fn listed(&mut self, all: BTreeMap<String, Option<Report>>) {
        let desired = &self.desired;
        let all = all.into_iter().map(|(name, content)| {
            let content = content.map(|content| shared(desired.get(&name), content));
            (name, content)
        });
        self.known = all.collect();
        self.stale = self.desired.keys().cloned().collect();
        self.find_surplus();
    }

    fn find_surplus(&mut self) {
        let known = self.known.keys().filter(|_| self.complete);
        let surplus = known.filter(|name| !self.desired.contains_key(*name));
        self.surplus = surplus.cloned().collect();
    }

    /// Records a deletion by any client.
    fn deleted(&mut self, name: String) {
        self.known.remove(&name);
        if self.desired.contains_key(&name) {
            self.stale.insert(name);
        }
    }

    /// Updates the desired state.
    pub(super) fn change(&mut self, changes: L2StatusChanges) {
        if changes.none_left {
            self.desired.clear();
            self.stale.clear();
            self.surplus = self.known.keys().cloned().collect();
        }
        for (name, content) in changes.own {
            if let Some(content) = content {
                self.surplus.remove(&name);
                self.stale.insert(name.clone());
                let known = self.known.get(&name).and_then(Option::as_ref);
                let content = shared(known, content);
                self.desired.insert(name, content);
            } else {
                self.stale.remove(&name);
                self.desired.remove(&name);
                self.surplus.insert(name);
            }
        }
        if changes.complete {
            self.complete = true;
            self.find_surplus();
        }
    }

    /// The next steps, at most `most`: deletions come first. Until a step succeeds, the
    /// content of its object is unknown.
    pub(super) fn next_steps(&mut self, most: usize) -> Vec<Step> {
        let known = &self.known;
        self.surplus.retain(|name| known.contains_key(name));
        let desired = &self.desired;
        let is_right =
            |name: &String| known.get(name).and_then(Option::as_ref) == self.desired.get(name);
        self.stale.retain(|name| !is_right(name));
        let delete = self.surplus.iter();
        let delete = delete.map(|name| Step::Delete { name: name.clone() });
        let write = self.stale.iter().filter_map(|name| {
            let content = desired.get(name)?;
            let before = known.get(name).and_then(Option::as_ref);
            let same_status = |before: &Arc<Report>| {
                before.service == content.service && before.interfaces == content.interfaces
            };
            Some(Step::Write {
                name: name.clone(),
                content: Arc::clone(content),
                status: !before.is_some_and(same_status),
            })
        });
        let steps: Vec<Step> = delete.chain(write).take(most).collect();
        for step in &steps {
            let (Step::Write { name, .. } | Step::Delete { name }) = step;
            self.known.insert(name.clone(), None);
        }
        steps
    }

    pub(super) fn done(&mut self, step: Step) {
        match step {
            Step::Write { name, content, .. } => {
                self.known.insert(name, Some(content));
            }
            Step::Delete { name } => {
                self.known.remove(&name);
            }
        }
    }
}

/// Shares the memory of an equal report. Almost all observed reports equal the desired reports.
fn shared(other: Option<&Arc<Report>>, content: Report) -> Arc<Report> {
    let same = other.filter(|other| ***other == content);
    same.cloned().unwrap_or_else(|| Arc::new(content))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ferrolb_core::key::ObjectKey;

    use super::{Objects, Step};
    use crate::report::l2_status::{L2StatusChanges, Report};

    fn content(epoch: u64, interface: &str) -> Report {
        Report {
            service: Some(ObjectKey::new("default", "web")),
            announces: [("192.0.2.1".parse().unwrap(), epoch)].into(),
            interfaces: [interface.to_owned()].into(),
            ..Report::default()
        }
    }

    fn wanted(content: Option<Report>) -> L2StatusChanges {
        L2StatusChanges {
            own: [("l2-x".to_owned(), content)].into(),
            ..L2StatusChanges::default()
        }
    }

    fn writes(content: Report, status: bool) -> Vec<Step> {
        vec![Step::Write {
            name: "l2-x".to_owned(),
            content: Arc::new(content),
            status,
        }]
    }

    /// With this object on the API server, and nothing wanted.
    fn listed(content: Option<Report>) -> Objects {
        let mut objects = Objects::default();
        objects.listed([("l2-x".to_owned(), content)].into());
        objects
    }

    fn all_done(objects: &mut Objects) -> usize {
        let steps = objects.next_steps(9);
        let count = steps.len();
        steps.into_iter().for_each(|step| objects.done(step));
        count
    }

    #[test]
    fn writes_only_what_is_another_than_before() {
        let one = || wanted(Some(content(1, "eth0")));
        for (before, expected) in [
            (None, writes(content(1, "eth0"), true)),
            (Some(content(1, "eth0")), vec![]),
            (Some(content(9, "eth0")), writes(content(1, "eth0"), false)),
            (Some(content(1, "eth9")), writes(content(1, "eth0"), true)),
        ] {
            let mut objects = listed(before);
            objects.change(one());
            assert_eq!(objects.next_steps(9), expected);
        }
    }

    #[test]
    fn what_a_failed_write_left_is_written_or_removed() {
        let mut objects = Objects::default();
        objects.change(wanted(Some(content(1, "eth0"))));
        let expected = writes(content(1, "eth0"), true);
        assert_eq!(objects.next_steps(9), expected);
        assert_eq!(objects.next_steps(9), expected);
        objects.change(wanted(None));
        let gone = Step::Delete {
            name: "l2-x".to_owned(),
        };
        assert_eq!(objects.next_steps(9), [gone]);
    }

    #[test]
    fn leftovers_are_removed_once_as_soon_as_all_is_reported() {
        let mut objects = listed(None);
        assert_eq!(all_done(&mut objects), 0);
        objects.change(L2StatusChanges {
            complete: true,
            ..L2StatusChanges::default()
        });
        assert_eq!(all_done(&mut objects), 1);
        assert_eq!(all_done(&mut objects), 0);
    }

    #[test]
    fn a_change_during_a_write_is_written_too() {
        let mut objects = Objects::default();
        objects.change(wanted(Some(content(1, "eth0"))));
        let steps = objects.next_steps(9);
        objects.change(wanted(Some(content(2, "eth0"))));
        steps.into_iter().for_each(|step| objects.done(step));
        assert_eq!(objects.next_steps(9), writes(content(2, "eth0"), false));
    }

    #[test]
    fn when_none_is_left_all_are_deleted() {
        let mut objects = Objects::default();
        objects.change(wanted(Some(content(1, "eth0"))));
        assert_eq!(all_done(&mut objects), 1);
        objects.change(L2StatusChanges {
            none_left: true,
            ..L2StatusChanges::default()
        });
        let gone = Step::Delete {
            name: "l2-x".to_owned(),
        };
        assert_eq!(objects.next_steps(9), [gone]);
    }

    #[test]
    fn an_object_that_somebody_deletes_is_written_again_with_its_status() {
        let mut objects = listed(Some(content(1, "eth0")));
        objects.change(wanted(Some(content(1, "eth0"))));
        assert_eq!(objects.next_steps(9), []);
        objects.deleted("l2-x".to_owned());
        objects.deleted("l2-unknown".to_owned());
        assert_eq!(objects.next_steps(9), writes(content(1, "eth0"), true));
    }

    #[test]
    fn an_object_that_is_as_it_should_be_takes_memory_once() {
        let is_shared = |objects: &Objects| {
            let (known, desired) = (&objects.known["l2-x"], &objects.desired["l2-x"]);
            known
                .as_ref()
                .is_some_and(|known| Arc::ptr_eq(known, desired))
        };
        let mut objects = listed(Some(content(1, "eth0")));
        objects.change(wanted(Some(content(1, "eth0"))));
        assert!(is_shared(&objects));
        // All are listed again every ten minutes.
        objects.listed([("l2-x".to_owned(), Some(content(1, "eth0")))].into());
        assert!(is_shared(&objects));
    }

    #[test]
    fn takes_no_more_steps_at_once_than_it_may() {
        let many = (0..9).map(|number| (format!("l2-{number}"), Some(content(1, "eth0"))));
        let mut objects = Objects::default();
        objects.change(L2StatusChanges {
            own: many.collect(),
            ..L2StatusChanges::default()
        });
        assert_eq!(objects.next_steps(4).len(), 4);
    }
}
