//! The EndpointSlices of Services that FerroLB does not serve. Such a Service may become a LoadBalancer
//! later, so we store its slices. A cluster may have tens of thousands, so each slice takes only a few
//! short strings and eight bytes per node. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use ferrolb_core::key::ObjectKey;

use ferrolb_eligibility::{Endpoint, Pods, SliceView};

#[derive(Debug, Default)]
pub(super) struct OtherSlices {
    /// By `namespace/slice`.
    slices: BTreeMap<Box<str>, OtherSlice>,
    /// `namespace/service/slice`, to find the slices of a Service.
    of_services: BTreeSet<Box<str>>,
}

/// What is stored of a slice besides its name.
#[derive(Debug)]
struct OtherSlice {
    service: Box<str>,
    ipv6: bool,
    serving: Box<[Endpoint]>,
    pods: Pods,
}

impl OtherSlices {
    pub(super) fn insert(&mut self, slice: &SliceView) {
        self.remove(&slice.key);
        let kept = OtherSlice {
            service: Box::from(&*slice.service.name),
            ipv6: slice.ipv6,
            serving: slice.serving.as_slice().into(),
            pods: slice.pods,
        };
        self.of_services.insert(place(&slice.key, &kept.service));
        self.slices.insert(slice.key.to_string().into(), kept);
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) -> Option<SliceView> {
        let kept = self.slices.remove(&*key.to_string())?;
        self.of_services.remove(&place(key, &kept.service));
        Some(SliceView {
            key: key.clone(),
            service: ObjectKey::new(key.namespace.clone(), kept.service),
            ipv6: kept.ipv6,
            serving: kept.serving.into(),
            pods: kept.pods,
        })
    }

    /// Removes the slices of a Service.
    pub(super) fn take(&mut self, service: &ObjectKey) -> Vec<SliceView> {
        let prefix = format!("{service}/");
        let from = (Bound::Included(&*prefix), Bound::Unbounded);
        let from = self.of_services.range::<str, _>(from);
        let names = from.map_while(|place| place.strip_prefix(&*prefix));
        let names: Vec<String> = names.map(str::to_owned).collect();
        let keys = names.into_iter();
        let keys = keys.map(|name| ObjectKey::new(service.namespace.clone(), name));
        keys.filter_map(|key| self.remove(&key)).collect()
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

fn place(slice: &ObjectKey, service: &str) -> Box<str> {
    format!("{}/{service}/{}", slice.namespace, slice.name).into()
}

#[cfg(test)]
mod tests {
    use super::{Endpoint, OtherSlices};
    use crate::k8s::relay::tests::{key, slice};

    #[test]
    fn what_is_kept_is_returned_with_its_service() {
        let mut others = OtherSlices::default();
        let mut bare = slice("web-2", "web", &[]);
        bare.ipv6 = true;
        let mut outside = slice("web-3", "web", &[]);
        outside.serving = vec![Endpoint::new(None, false), Endpoint::new(Some("b"), true)];
        let of_web = [slice("web-1", "web", &["a"]), bare, outside];
        let of_another = slice("web-2-1", "web-2", &["a"]);
        of_web.iter().for_each(|slice| others.insert(slice));
        others.insert(&of_another);
        assert_eq!(others.take(&key("web")), of_web);
        assert_eq!(others.take(&key("web")), []);
        assert_eq!(others.remove(&of_another.key), Some(of_another));
        assert!(others.of_services.is_empty());
    }

    #[test]
    fn a_slice_that_changes_its_service_is_kept_once() {
        let mut others = OtherSlices::default();
        others.insert(&slice("web-1", "web", &["a"]));
        others.insert(&slice("web-1", "dns", &["a"]));
        assert_eq!(others.take(&key("web")), []);
        assert_eq!(others.take(&key("dns")).len(), 1);
    }
}
