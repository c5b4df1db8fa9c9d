//! The speaker's Events about Services and Nodes. Pure.

use std::net::IpAddr;

use ferrolb_runtime::kube::events::{EventNote, reference};

use crate::layer2::election::{Action, Cause};
use ferrolb_eligibility::ServiceView;

/// The Event about an action, for one Service that has the IP. Some actions have no Event.
#[must_use]
pub fn of_action(action: &Action, node: &str, service: &ServiceView) -> Option<EventNote> {
    let (warning, reason, verb, note) = match action {
        Action::TakeOver {
            ip, cause, from, ..
        } => {
            let how = how(*cause, node, from.as_deref().unwrap_or("another node"));
            let note = format!("Node {node} announces {ip}{how}");
            (false, "Announced", "Announce", note)
        }
        Action::Withdraw { ip, to: Some(to) } => {
            let note = format!("Node {node} withdrew {ip}; node {to} announces it");
            (false, "HandedOver", "Withdraw", note)
        }
        Action::Conflict { ip, mac } => {
            let note = format!(
                "Another host ({mac}) claims {ip} on the LAN; give that host another address, \
                 or exclude the IP from its pool"
            );
            (true, "AddressConflict", "Announce", note)
        }
        Action::Tested { ip, mac } => {
            let note = format!(
                "Another host ({mac}) tests whether {ip} is free, and may take it; if it does, give \
                 that host another address, or exclude the IP from its pool"
            );
            (true, "AddressConflict", "Announce", note)
        }
        _ => return None,
    };
    Some(event(service, warning, reason, verb, note))
}

/// Warns that no node is eligible for all Services that share an IP.
#[must_use]
pub fn no_common_node(ip: IpAddr, service: &ServiceView, all: &[String]) -> EventNote {
    let all = all.join(", ");
    let note = format!(
        "No node is eligible for all Services that share {ip} ({all}), so not all of them \
         are reachable; give them endpoints on a common node, or IPs of their own"
    );
    event(service, true, "NoCommonNode", "Announce", note)
}

/// The Event about an interface whose sockets do not open.
#[must_use]
pub fn link_unusable(node: &str, link: &str, error: &str) -> EventNote {
    let note = format!(
        "Node {node} announces nothing on {link}: {error}. If memory is the cause, raise \
         net.core.optmem_max"
    );
    node_warning(node, "LinkUnusable", "Announce", note)
}

/// The Event about a node that has got another address in place of `former`.
#[must_use]
pub fn address_changed(node: &str, former: IpAddr) -> EventNote {
    let note = format!(
        "Node {node} no longer has its address {former}, and leaves the Services' addresses to the \
         nodes that have kept theirs. Restart its kubelet and its network plugin, or k3s, and give \
         the node a fixed address"
    );
    node_warning(node, "NodeAddressChanged", "Withdraw", note)
}

/// Tells a shutdown from a failure.
#[must_use]
pub fn shutdown(node: &str) -> EventNote {
    let note = format!(
        "Node {node} shuts down, so other nodes take over its addresses. This is no failure (docs/operate.md#reboot-a-node)"
    );
    EventNote {
        warning: false,
        ..node_warning(node, "NodeShuttingDown", "Withdraw", note)
    }
}

/// A takeover from a node that shuts down is no failover, even if the node's speaker was killed.
#[must_use]
pub fn with_shutdowns(mut action: Action, shuts_down: impl Fn(&str) -> bool) -> Action {
    if let Action::TakeOver {
        cause: cause @ Cause::Failover,
        from: Some(from),
        ..
    } = &mut action
        && shuts_down(from)
    {
        *cause = Cause::HandOver;
    }
    action
}

/// A warning about a Service.
#[must_use]
pub fn service_warning(service: &ServiceView, reason: &'static str, note: String) -> EventNote {
    event(service, true, reason, "Announce", note)
}

/// Gossip keeps a deleted node's claims for ten minutes. Such a node was not serving the IP, so the
/// Event must not speak of a failover.
#[must_use]
pub fn without_deleted_owner(mut action: Action, exists: impl Fn(&str) -> bool) -> Action {
    if let Action::TakeOver {
        cause: cause @ Cause::Failover,
        from: Some(from),
        ..
    } = &mut action
        && !exists(from)
    {
        *cause = Cause::Fresh;
    }
    action
}

/// A warning about a Node.
#[must_use]
pub fn node_warning(
    node: &str,
    reason: &'static str,
    action: &'static str,
    note: String,
) -> EventNote {
    EventNote {
        // The kubelet names its Node by the name in place of the uid.
        regarding: reference("v1", "Node", None, node, node),
        warning: true,
        reason,
        action,
        note,
    }
}

fn how(cause: Cause, node: &str, from: &str) -> String {
    match cause {
        Cause::Fresh => String::new(),
        Cause::Failover => format!(", taken over from {from}, which stopped responding"),
        Cause::HandOver => format!(", handed over by {from}"),
        Cause::Preferred => format!(", taken over from {from}, because {node} is preferred"),
        Cause::Rebalance => format!(", taken over from {from} to balance the load"),
        Cause::Pods => format!(", handed over by {from}, which has no ready pod"),
    }
}

fn event(
    service: &ServiceView,
    warning: bool,
    reason: &'static str,
    action: &'static str,
    note: String,
) -> EventNote {
    let namespace = &service.key.namespace;
    let name = &service.key.name;
    EventNote {
        regarding: reference("v1", "Service", Some(namespace), name, &service.uid),
        warning,
        reason,
        action,
        note,
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::{no_common_node, of_action};
    use crate::layer2::election::{Action, Cause};
    use ferrolb_core::key::ObjectKey;
    use ferrolb_core::mac::Mac;
    use ferrolb_eligibility::ServiceView;

    const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

    fn service() -> ServiceView {
        let key = ObjectKey::new("default", "web");
        ServiceView {
            key,
            uid: "7".to_owned(),
            labels: [].into(),
            ips: vec![IP],
            local: false,
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: false,
            transport: Default::default(),
        }
    }

    #[test]
    fn a_take_over_names_both_nodes_and_the_cause() {
        let note = |cause, from: Option<&str>| {
            let action = Action::TakeOver {
                ip: IP,
                epoch: 2,
                cause,
                from: from.map(str::to_owned),
            };
            of_action(&action, "a", &service()).unwrap().note
        };
        assert_eq!(note(Cause::Fresh, None), "Node a announces 192.0.2.1");
        let expected = "Node a announces 192.0.2.1, taken over from b, which stopped responding";
        assert_eq!(note(Cause::Failover, Some("b")), expected);
    }

    #[test]
    fn a_conflict_is_a_warning_with_ip_and_mac() {
        let mac = Mac([2, 0, 0, 0, 0, 9]);
        let event = of_action(&Action::Conflict { ip: IP, mac }, "a", &service()).unwrap();
        assert!(event.warning);
        assert!(event.note.contains("192.0.2.1") && event.note.contains("02:00:00:00:00:09"));
        assert_eq!(event.regarding.uid.as_deref(), Some("7"));
        let tested = of_action(&Action::Tested { ip: IP, mac }, "a", &service()).unwrap();
        let what = "Another host (02:00:00:00:00:09) tests whether 192.0.2.1 is free";
        assert!(tested.note.starts_with(what), "{}", tested.note);
    }

    #[test]
    fn an_action_that_moves_nothing_has_no_event() {
        for action in [
            Action::Announce { ip: IP },
            Action::Withdraw { ip: IP, to: None },
        ] {
            assert!(of_action(&action, "a", &service()).is_none());
        }
    }

    #[test]
    fn services_without_a_common_node_are_all_named() {
        let all = ["default/web".to_owned(), "default/dns".to_owned()];
        let note = no_common_node(IP, &service(), &all).note;
        assert!(note.contains("192.0.2.1") && note.contains("default/web, default/dns"));
    }

    #[test]
    fn no_ip_is_taken_over_from_a_deleted_node() {
        let taken = |cause| Action::TakeOver {
            ip: [192, 0, 2, 1].into(),
            epoch: 2,
            cause,
            from: Some("gone".to_owned()),
        };
        for (exists, cause) in [(true, Cause::Failover), (false, Cause::Fresh)] {
            let shown = super::without_deleted_owner(taken(Cause::Failover), |_| exists);
            assert_eq!(shown, taken(cause));
        }
    }
}
