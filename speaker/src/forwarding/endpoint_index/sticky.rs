//! The Services that routes make sticky. Pure.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};
use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;

type RouteId = (RouteKind, ObjectKey);

#[derive(Debug, Default)]
pub(super) struct StickyServices {
    by_route: BTreeMap<RouteId, Box<[ObjectKey]>>,
    by_service: BTreeMap<ObjectKey, BTreeSet<RouteId>>,
}

impl StickyServices {
    pub(super) fn apply(&mut self, kind: RouteKind, change: Change<StickyRoute>) {
        match change {
            Change::Reset(all) => {
                let former = self.by_route.keys().filter(|(other, _)| *other == kind);
                for route in Vec::from_iter(former.cloned()) {
                    self.remove(&route);
                }
                all.into_iter().for_each(|route| self.insert(kind, route));
            }
            Change::Apply(route) => self.insert(kind, route),
            Change::Delete(key) => self.remove(&(kind, key)),
        }
    }

    pub(super) fn contains(&self, service: &ObjectKey) -> bool {
        self.by_service.contains_key(service)
    }

    fn insert(&mut self, kind: RouteKind, StickyRoute { key, services }: StickyRoute) {
        let route = (kind, key);
        self.remove(&route);
        for service in &services {
            let routes = self.by_service.entry(service.clone()).or_default();
            routes.insert(route.clone());
        }
        self.by_route.insert(route, services);
    }

    fn remove(&mut self, route: &RouteId) {
        for service in self.by_route.remove(route).into_iter().flatten() {
            if let Some(routes) = self.by_service.get_mut(&service)
                && routes.remove(route)
                && routes.is_empty()
            {
                self.by_service.remove(&service);
            }
        }
    }
}
