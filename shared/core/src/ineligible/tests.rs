//! What is said about an IP that no node announces.

use super::{Ineligible, Unannounced, UnannouncedReason};

fn unannounced(reasons: &[(&str, Ineligible)]) -> Unannounced {
    let reasons = reasons.iter().cloned();
    let reasons = reasons.map(|(node, reason)| (node.to_owned(), reason));
    Unannounced::new(&reasons.collect())
}

fn draining() -> Ineligible {
    Ineligible::Draining {
        taint: "going".to_owned(),
    }
}

#[test]
fn a_message_has_counts_and_names_per_reason_the_closest_to_announcing_first() {
    let message = unannounced(&[
        ("node-a", Ineligible::NoEndpoint),
        ("node-b", Ineligible::NoEndpoint),
        ("node-c", Ineligible::NotInSubnet),
    ]);
    let expected = "no interface in the subnet on node-c; no endpoint on 2 nodes (node-a, node-b)";
    assert_eq!(message.to_string(), expected);
    assert_eq!(unannounced(&[]).to_string(), "there is no node");
}

#[test]
fn the_role_of_an_address_is_named_once_for_all_nodes() {
    let role = || Ineligible::NodeAddress { of: "c".to_owned() };
    let message = unannounced(&[("a", role()), ("b", role())]);
    let expected = "an address of node c, refused by 2 nodes (a, b)";
    assert_eq!(message.to_string(), expected);
    assert_eq!(message.reason, UnannouncedReason::AddressInUse);
}

#[test]
fn a_message_stays_short_however_many_nodes_there_are() {
    let nodes: Vec<String> = (100..400).map(|number| format!("n{number}")).collect();
    let all: Vec<_> = nodes.iter().map(|name| (&**name, draining())).collect();
    let expected = "drain taint going on 300 nodes (n100, n101, n102, …)";
    assert_eq!(unannounced(&all).to_string(), expected);
    assert_eq!(unannounced(&all).nodes[0].nodes.len(), 3);
}

#[test]
fn the_furthest_node_decides_the_reason() {
    use Ineligible as No;
    let cases = [
        (
            vec![No::NoNode, No::NotSelected],
            UnannouncedReason::NotSelected,
        ),
        (
            vec![No::NotSelected, No::Excluded],
            UnannouncedReason::NoEligibleNode,
        ),
        (
            vec![No::NetworkUnavailable],
            UnannouncedReason::NoEligibleNode,
        ),
        (vec![draining()], UnannouncedReason::NoEligibleNode),
        (vec![No::ShuttingDown], UnannouncedReason::NoEligibleNode),
        (
            vec![No::Excluded, No::NoEndpoint],
            UnannouncedReason::NoEndpoint,
        ),
        (
            vec![No::NoEndpoint, No::NoSpeaker],
            UnannouncedReason::NoSpeaker,
        ),
        (vec![No::NoSpeaker, No::NoLink], UnannouncedReason::NoLink),
        (vec![No::InterfaceNotSelected], UnannouncedReason::NoLink),
        (vec![No::LinkDown], UnannouncedReason::NoLink),
        (vec![No::NotInSubnet], UnannouncedReason::NoLink),
        (vec![], UnannouncedReason::NotSelected),
    ];
    for (reasons, expected) in cases {
        let nodes = ["a", "b"].into_iter().zip(reasons).collect::<Vec<_>>();
        assert_eq!(unannounced(&nodes).reason, expected, "{nodes:?}");
    }
}

#[test]
fn each_reason_has_a_next_step_that_names_what_to_look_at() {
    use Ineligible as No;
    let network = "192.0.2.0/24".parse().unwrap();
    let steps = [
        (No::NoNode, "--node-name"),
        (No::NotSelected, "a node in an L2Advertisement"),
        (
            No::Excluded,
            "label node.kubernetes.io/exclude-from-external-load-balancers",
        ),
        (No::NetworkUnavailable, "network plugin"),
        (draining(), "Remove the taint"),
        (No::ShuttingDown, "up again"),
        (No::NoEndpoint, "a pod of the Service is ready"),
        (No::NoSpeaker, "speaker pods"),
        (No::NoLink, "--exclude-interfaces"),
        (No::InterfaceNotSelected, "`interfaces`"),
        (No::LinkDown, "switch port"),
        (No::NotInSubnet, "an address in the subnet"),
        (No::NodeAddress { of: "c".to_owned() }, "another address"),
        (No::Broadcast { network }, "another address"),
        (No::Unknown, "Upgrade the controller"),
    ];
    for (reason, expected) in steps {
        let step = unannounced(&[("a", reason.clone())]).next_step();
        assert!(step.contains(expected), "{reason:?}: {step}");
        let is_sentence = step.starts_with(char::is_uppercase) && !step.ends_with('.');
        assert!(is_sentence && step.len() < 150, "{reason:?}: {step}");
    }
    let both = unannounced(&[("a", No::Excluded), ("b", No::LinkDown)]);
    assert_eq!(both.next_step(), No::LinkDown.next_step());
    assert_eq!(unannounced(&[]).next_step(), "Check the speaker pods");
}
