//! Warnings about pools that contain addresses with another role, and about namespaces that name too
//! many addresses. Pure.

use std::collections::BTreeMap;

use crate::allocator::{Allocator, WithheldAddresses};

/// A pool, and the reason of an Event about it.
type Subject = (String, &'static str);

/// The warnings that were reported last.
#[derive(Debug, Default)]
pub(super) struct WithheldWarnings(BTreeMap<Subject, String>);

impl WithheldWarnings {
    /// The warnings that are new or have changed. Looks at the pools only after a role or the
    /// pools have changed.
    pub(super) fn update(&mut self, allocator: &mut Allocator) -> Vec<(Subject, String)> {
        if !allocator.reserved.take_changed() {
            return Vec::new();
        }
        let mut warnings = BTreeMap::new();
        for (index, pool) in allocator.pools().enumerate() {
            let name = &pool.name;
            if let Some(list) = shortened(&allocator.reserved_in(index)) {
                let text = format!("Pool {name} contains addresses that no Service gets: {list}");
                warnings.insert((name.clone(), "AddressesWithheld"), text);
            }
            if let Some(list) = shortened(&allocator.exceeding(index)) {
                let text = format!(
                    "Services and EndpointSlices name more addresses of pool {name} than are withheld \
                     for their namespaces: {list}. The excess addresses are assigned last, \
                     and nodes may send their traffic to those namespaces. Remove the addresses from \
                     the pool or, if tenants are not trusted, enable the admission plugin \
                     DenyServiceExternalIPs of the API server"
                );
                warnings.insert((name.clone(), "AddressesNotWithheld"), text);
            }
        }
        let before = std::mem::replace(&mut self.0, warnings);
        let new = self.0.iter();
        let new = new.filter(|(subject, text)| before.get(*subject) != Some(*text));
        new.map(|(subject, text)| (subject.clone(), text.clone()))
            .collect()
    }
}

/// Lists the first few items; `None` if there are none.
fn shortened<T: ToString>(all: &[T]) -> Option<String> {
    let named = all.iter().take(WithheldAddresses::NAMED);
    let named: Vec<_> = named.map(ToString::to_string).collect();
    let more = if all.len() > named.len() {
        ", and more"
    } else {
        ""
    };
    (!named.is_empty()).then(|| named.join(", ") + more)
}

#[cfg(test)]
mod tests {
    use super::WithheldWarnings;
    use crate::allocator::{Reservation, Role, Source};
    use crate::tests::{allocator, config, key};

    const LAN: &str = "[{name: lan, addresses: [10.0.0.0/24]}]";

    fn node(name: &str, ip: &str) -> (Source, Vec<Reservation>) {
        let role = Role::Node(name.to_owned());
        let range = format!("{ip}/32").parse().unwrap();
        (Source::Node(name.to_owned()), vec![(range, role)])
    }

    #[test]
    fn a_pool_is_reported_once_and_again_only_after_a_change() {
        let (mut warnings, mut allocator) = (WithheldWarnings::default(), allocator(LAN));
        let mut texts = |allocator: &mut _| {
            let new = warnings.update(allocator).into_iter();
            new.map(|(_, text)| text).collect::<Vec<_>>()
        };
        assert!(texts(&mut allocator).is_empty());
        allocator.reserve([node("a", "10.0.0.5"), node("b", "10.9.0.5")]);
        let expected =
            "Pool lan contains addresses that no Service gets: 10.0.0.5 is an address of node a";
        assert_eq!(texts(&mut allocator), [expected]);
        allocator.reserve([node("a", "10.0.0.5")]);
        allocator.reconfigure(&config(LAN));
        assert!(texts(&mut allocator).is_empty());
        allocator.reserve([(Source::Node("a".to_owned()), Vec::new())]);
        assert!(texts(&mut allocator).is_empty());
        allocator.reserve([node("a", "10.0.0.5")]);
        assert_eq!(texts(&mut allocator), [expected]);
    }

    #[test]
    fn a_namespace_that_names_more_addresses_than_are_withheld_is_reported() {
        let (mut warnings, mut allocator) = (WithheldWarnings::default(), allocator(LAN));
        let role = Role::ExternalIp(key("mallory/x"));
        let ips = (1..=5).map(|last| format!("10.0.0.{last}/32").parse().unwrap());
        let all = ips.map(|ip| (ip, role.clone())).collect();
        allocator.reserve([(Source::Service(key("mallory/x")), all)]);
        let new = warnings.update(&mut allocator);
        let reasons: Vec<_> = new.iter().map(|((_, reason), _)| *reason).collect();
        assert_eq!(reasons, ["AddressesNotWithheld", "AddressesWithheld"]);
        let text = &new[0].1;
        assert!(text.contains("namespaces: mallory. "), "{text}");
    }

    #[test]
    fn many_addresses_make_one_short_warning() {
        let (mut warnings, mut allocator) = (WithheldWarnings::default(), allocator(LAN));
        let nodes = (1..=9).map(|last| node(&format!("n{last}"), &format!("10.0.0.{last}")));
        allocator.reserve(nodes);
        let text = warnings.update(&mut allocator).remove(0).1;
        assert!(
            text.ends_with("10.0.0.5 is an address of node n5, and more"),
            "{text}"
        );
    }
}
