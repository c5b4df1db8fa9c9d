//! The controller's Events; they are written after everything else.

use std::sync::Arc;

use ferrolb_api::pool::IPAddressPool;
use ferrolb_core::config::Kind;
use ferrolb_core::names::{ACCEPTED_CONFIG_MAP, CONFIG_MAP, CONTROLLER, METALLB_GROUP};
use ferrolb_runtime::kube::events::{self, EventNote, EventWriter, Reporter};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Client, Resource};

use crate::metrics::ControllerMetrics;
use ferrolb_allocation::config::{ConfigNotice, Namespaces};
use ferrolb_allocation::decide::ReleaseReason;
use ferrolb_allocation::reconcile::{InvalidConfig, Notice, PoolNotice, ServiceNotice};

/// Accepts Events; never waits.
#[derive(Clone)]
pub struct EventSender {
    sender: events::EventSender,
    namespaces: Namespaces,
    /// `metadata.uid` of the ConfigMap, by which `kubectl describe` finds Events.
    config_map: String,
}

/// Both ends of the queue. `instance` names this process.
#[must_use]
pub fn channel(
    client: Client,
    namespaces: Namespaces,
    instance: &str,
    metrics: Arc<ControllerMetrics>,
) -> (EventSender, EventWriter) {
    let reporter = Reporter {
        controller: CONTROLLER,
        instance: instance.to_owned(),
    };
    let count = move |outcome| metrics.event_ended(outcome);
    let (sender, writer) = events::channel(client, reporter, Arc::new(count));
    let sender = EventSender {
        sender,
        namespaces,
        config_map: String::new(),
    };
    (sender, writer)
}

impl EventSender {
    /// The ConfigMap has this `metadata.uid` now; `None` when it does not exist.
    pub fn config_map_changed(&mut self, uid: Option<String>) {
        self.config_map = uid.unwrap_or_default();
    }

    /// Reports to the owner of a Service.
    pub fn service(&self, notice: &ServiceNotice) {
        let (warning, reason, action) = match &notice.notice {
            Notice::Assigned(_) => (false, "IPAllocated", "Allocate"),
            Notice::Caveat(_) => (true, "AllocationWarning", "Allocate"),
            Notice::Announced(_) => (false, "Announced", "Announce"),
            Notice::NotAnnounced(_) => (true, "NotAnnounced", "Announce"),
            Notice::Refused(_) | Notice::StillRefused(_) => (true, "AllocationFailed", "Allocate"),
            Notice::Released(lost) => match lost.why {
                ReleaseReason::ForeignHost(_) => (true, "AddressConflict", "Release"),
                _ => (true, "ClearAssignment", "Release"),
            },
            Notice::Conflict { .. } => (true, "AddressConflict", "Announce"),
            Notice::OtherProvider(_) => (true, "OtherProvider", "Allocate"),
            Notice::OtherClass { .. } | Notice::Abandoned => {
                (true, "OtherLoadBalancerClass", "Allocate")
            }
        };
        let namespace = &notice.key.namespace;
        let name = &notice.key.name;
        self.send(EventNote {
            regarding: reference("Service", namespace, name, &notice.uid),
            warning,
            reason,
            action,
            note: notice.notice.to_string(),
        });
    }

    /// Reports what is wrong with the configuration;
    /// `configured` is whether an earlier one is in force.
    pub fn config(&self, faulty: &InvalidConfig, configured: bool) {
        if faulty.uid.is_empty() {
            // There is no ConfigMap; the faults are reported at the objects.
            return;
        }
        let instead = match (&faulty.in_force, configured) {
            (Some(_), _) => {
                format!("still using the last accepted version (ConfigMap {ACCEPTED_CONFIG_MAP})")
            }
            (None, true) => "still using the last valid version".to_owned(),
            (None, false) => "no address is assigned until it is corrected".to_owned(),
        };
        let note = format!("Configuration rejected, {instead}: {}", faulty.faults);
        self.send(EventNote {
            regarding: config_map(&self.namespaces, &faulty.uid),
            warning: true,
            reason: "ConfigInvalid",
            action: "Load",
            note,
        });
    }

    /// Reports at the ConfigMap which other providers there are.
    pub fn other_providers(&self, providers: &str) {
        let note = format!(
            "Other load balancers may write the addresses of Services that FerroLB serves: {providers}. \
             Disable the other load balancers, or give FerroLB a class of its own: --load-balancer-class \
             (docs/install.md#turn-off-other-load-balancers)"
        );
        self.send(EventNote {
            regarding: config_map(&self.namespaces, &self.config_map),
            warning: true,
            reason: "OtherProvider",
            action: "Allocate",
            note,
        });
    }

    /// Reports how full a pool is, at its object or at the ConfigMap it is in.
    pub fn pool(&self, notice: PoolNotice) {
        self.send(EventNote {
            regarding: pool(&notice, &self.namespaces, &self.config_map),
            warning: true,
            reason: notice.reason,
            action: "Allocate",
            note: notice.note,
        });
    }

    /// Reports at a Node. kubectl describe looks for those Events under the name in place of the uid.
    pub fn node(&self, node: &str, reason: &'static str, note: String) {
        self.send(EventNote {
            regarding: events::reference("v1", "Node", None, node, node),
            warning: true,
            reason,
            action: "Announce",
            note,
        });
    }

    /// Reports at an object of the configuration.
    pub fn object(&self, notice: &ConfigNotice) {
        let namespace = &notice.namespace;
        let name = &notice.name;
        let mut regarding = reference(notice.kind, namespace, name, &notice.uid);
        let known = Kind::ALL
            .into_iter()
            .find(|kind| kind.name() == notice.kind);
        if let Some(kind) = known {
            regarding.api_version = Some(format!("{METALLB_GROUP}/{}", kind.version()));
        }
        self.send(EventNote {
            regarding,
            warning: true,
            reason: notice.reason,
            action: "Load",
            note: notice.note.clone(),
        });
    }

    pub(in crate::k8s) fn send(&self, note: EventNote) {
        self.sender.send(note);
    }
}

/// The object of a pool, or the ConfigMap with this uid if the pool is in that.
fn pool(notice: &PoolNotice, namespaces: &Namespaces, map_uid: &str) -> ObjectReference {
    let Some(uid) = &notice.uid else {
        return config_map(namespaces, map_uid);
    };
    ObjectReference {
        api_version: Some(IPAddressPool::api_version(&()).into_owned()),
        ..reference("IPAddressPool", &namespaces.metallb, &notice.pool, uid)
    }
}

fn config_map(namespaces: &Namespaces, uid: &str) -> ObjectReference {
    reference("ConfigMap", &namespaces.own, CONFIG_MAP, uid)
}

fn reference(kind: &str, namespace: &str, name: &str, uid: &str) -> ObjectReference {
    events::reference("v1", kind, Some(namespace), name, uid)
}

#[cfg(test)]
mod tests {
    use super::{Namespaces, PoolNotice, pool};

    #[test]
    fn an_event_about_a_pool_is_in_the_namespace_of_the_object_that_it_names() {
        let metallb = Some("metallb-system".to_owned());
        let namespaces = Namespaces::new("ferrolb-system".to_owned(), metallb);
        let place = |uid: Option<&str>| {
            let notice = PoolNotice {
                pool: "lan".to_owned(),
                uid: uid.map(str::to_owned),
                reason: "PoolExhausted",
                note: String::new(),
            };
            let regarding = pool(&notice, &namespaces, "8");
            let (kind, namespace) = (regarding.kind.unwrap(), regarding.namespace.unwrap());
            format!("{kind} in {namespace}")
        };
        assert_eq!(place(Some("7")), "IPAddressPool in metallb-system");
        assert_eq!(place(None), "ConfigMap in ferrolb-system");
    }
}
