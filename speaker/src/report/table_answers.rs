//! Finds out whether something on the LAN answers ARP in the name of a node that has failed:
//! some switches and access points answer from tables. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_runtime::kube::events::EventNote;

use super::events::node_warning;

/// For this long after a node's last hello, an ARP reply may still come from the node itself.
const OWN: Duration = Duration::from_millis(50);

/// A node whose last hello is older was silent for another reason: hellos do not come through,
/// or its speaker was being restarted.
const RECENT: Duration = Duration::from_secs(5);

/// The last signs of the other nodes.
#[derive(Debug, Default)]
pub struct TableAnswers(BTreeMap<NodeName, Signs>);

#[derive(Debug)]
struct Signs {
    /// The time of the last authenticated hello, or of the last reply that came from a table.
    at: Instant,
    /// An ARP reply with the node's MAC address has arrived since `at`.
    answered: bool,
}

impl TableAnswers {
    /// A member answered a hello.
    pub fn hello(&mut self, node: &NodeName, at: Instant) {
        let answered = false;
        self.set(node, Signs { at, answered });
    }

    /// Records a reply with a member's MAC address that the member cannot have sent.
    pub fn table(&mut self, node: &NodeName, at: Instant) {
        let answered = true;
        self.set(node, Signs { at, answered });
    }

    fn set(&mut self, node: &NodeName, signs: Signs) {
        if let Some(known) = self.0.get_mut(node) {
            *known = signs;
            return;
        }
        self.0.retain(|_, known| signs.at < known.at + RECENT);
        self.0.insert(node.clone(), signs);
    }

    /// Records a reply for a Service's IP with a member's MAC address. The reply counts only if the
    /// member `is_silent` to hellos, because some members get only one hello a second.
    pub fn reply(&mut self, node: &str, is_silent: bool, at: Instant) {
        if let Some(known) = self.0.get_mut(node).filter(|_| is_silent) {
            known.answered |= at > known.at + OWN;
        }
    }

    /// Records a member's failure. Returns true, once, if another device has answered for the
    /// member.
    pub fn failed(&mut self, node: &str, now: Instant) -> bool {
        let signs = self.0.remove(node);
        signs.is_some_and(|signs| signs.answered && now < signs.at + RECENT)
    }
}

/// The Event on the failed Node.
#[must_use]
pub fn event(failed: &str) -> EventNote {
    let note = format!(
        "A device on the LAN answered ARP for node {failed} after the node had failed, which \
         can delay a failover; turn off ARP suppression and proxy ARP on switches and \
         access points for the networks of the pools, and set strictARP if kube-proxy uses IPVS"
    );
    node_warning(failed, "ARPAnsweredFromTables", "TakeOver", note)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{OWN, RECENT, TableAnswers, event};

    const MOMENT: Duration = Duration::from_millis(1);

    /// Whether a switch's cached answers are noticed. Node `b` replies to a hello; after `answer`,
    /// another host answers in the name of `b`; after `failure`, `b` counts as failed.
    fn noticed(answer: Duration, failure: Duration) -> bool {
        let (mut answers, start) = (TableAnswers::default(), Instant::now());
        let b = "b".to_owned();
        answers.hello(&b, start);
        answers.reply(&b, true, start + answer);
        answers.failed(&b, start + failure)
    }

    #[test]
    fn whoever_answers_in_the_name_of_a_failed_node_is_noticed_once() {
        assert!(noticed(OWN + MOMENT, OWN * 3));
        let (mut answers, now) = (TableAnswers::default(), Instant::now());
        let b = "b".to_owned();
        answers.hello(&b, now);
        answers.reply(&b, true, now + OWN * 2);
        assert!(answers.failed(&b, now + OWN * 3));
        assert!(!answers.failed(&b, now + OWN * 3));
        assert!(event("b").note.contains("node b"));
        // Hellos do not come through.
        answers.table(&b, now);
        assert!(answers.failed(&b, now + OWN));
    }

    #[test]
    fn the_answers_of_the_node_itself_are_no_reason_to_warn() {
        assert!(!noticed(OWN, OWN * 3), "before it failed");
        assert!(!noticed(OWN * 2, RECENT), "hellos had stopped long before");
        let (mut answers, now) = (TableAnswers::default(), Instant::now());
        let b = "b".to_owned();
        answers.hello(&b, now);
        answers.reply(&b, true, now + OWN * 2);
        answers.hello(&b, now + OWN * 2);
        assert!(!answers.failed(&b, now + OWN * 5), "it was late");
        answers.hello(&b, now);
        answers.reply(&b, false, now + OWN * 10);
        assert!(!answers.failed(&b, now + OWN * 15), "it was not asked");
    }

    #[test]
    fn nodes_that_are_gone_are_forgotten() {
        let (mut answers, now) = (TableAnswers::default(), Instant::now());
        for number in 0..100 {
            answers.hello(&format!("node-{number}"), now + RECENT * number);
        }
        assert_eq!(answers.0.len(), 1);
    }
}
