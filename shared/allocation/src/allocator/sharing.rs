//! When two Services may share one address. Pure.

use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

use super::Allocator;
use super::assignments::Standing;
use super::refusal::{ClaimRefusal, Conflict};
use crate::service::{Claimant, Terms};

/// A Service and its terms.
pub(super) type Party<'a> = (&'a ObjectKey, Option<&'a Terms>);

/// Why both may not share one address; `None` if they may.
pub(super) fn conflict(a: Party<'_>, b: Party<'_>) -> Option<Conflict> {
    let (Some(ours), Some(theirs)) = (a.1, b.1) else {
        return Some(Conflict::Unshared);
    };
    if ours.key != theirs.key {
        return Some(Conflict::Key);
    }
    let apart = a.0.namespace != b.0.namespace;
    let named = ours.names(&b.0.namespace) && theirs.names(&a.0.namespace);
    if apart && !named {
        return Some(Conflict::Namespace);
    }
    if let Some(port) = common_port(ours, theirs) {
        return Some(port);
    }
    if ours.local.is_some() != theirs.local.is_some() {
        return Some(Conflict::Policy);
    }
    // Equal labels select different pods in different namespaces.
    let local = ours.local.is_some();
    let has_other_pods = ours.local != theirs.local || (apart && local);
    (has_other_pods && !(ours.accepts_other_pods && theirs.accepts_other_pods))
        .then_some(Conflict::Pods)
}

/// Whether both Services may get one address.
#[must_use]
pub fn may_share(a: Claimant<'_>, b: Claimant<'_>) -> bool {
    conflict(
        (a.key, a.terms.map(Arc::as_ref)),
        (b.key, b.terms.map(Arc::as_ref)),
    )
    .is_none()
}

pub(super) fn common_port(ours: &Terms, theirs: &Terms) -> Option<Conflict> {
    let (protocol, port) = ours.ports.intersection(&theirs.ports).next()?;
    Some(Conflict::Port(*protocol, *port))
}

/// Whether both Services shared this address under the previous load balancer and can go on.
/// MetalLB lets Services of any namespaces share.
fn is_inherited(a: Party<'_>, b: Party<'_>, ip: IpAddr) -> bool {
    a.1.zip(b.1).is_some_and(|(ours, theirs)| {
        let both = ours.inherited.contains(&ip) && theirs.inherited.contains(&ip);
        both && ours.key == theirs.key && ours.ports.is_disjoint(&theirs.ports)
    })
}

impl Allocator {
    /// The other assignees that keep a Service from an address, each with the broken rule. A guest
    /// displaces no member.
    pub fn obstacles<'a>(
        &'a self,
        claimant: Claimant<'a>,
        ip: IpAddr,
    ) -> impl Iterator<Item = (&'a ObjectKey, Conflict)> {
        let ours = (claimant.key, claimant.terms.map(Arc::as_ref));
        let standing = self.assignments.standing(claimant.key, ip);
        self.assignments
            .of(ip)
            .filter_map(move |theirs @ (other, terms)| {
                if other == claimant.key || is_inherited(ours, theirs, ip) {
                    return None;
                }
                let is_guest = self.assignments.is_guest(other, ip);
                let conflict = match standing {
                    Standing::Member if is_guest => None,
                    Standing::Guest if is_guest => common_port(claimant.terms?, terms?),
                    _ => conflict(ours, theirs),
                };
                Some((other, conflict?))
            })
    }

    /// The first address assigned under the Service's sharing key that it may have too and that is not
    /// withheld, else why the first candidate cannot be shared.
    pub(super) fn first_shared(
        &self,
        claimant: Claimant<'_>,
        pool: usize,
        family: Family,
        may_add_address: bool,
        withheld: fn(&Allocator, IpAddr) -> bool,
    ) -> (Option<IpAddr>, Option<ClaimRefusal>) {
        let here = |ip: &IpAddr| Family::of(*ip) == family && self.pool_of(*ip) == Some(pool);
        let usable = |ip: &IpAddr| here(ip) && !withheld(self, *ip);
        let namespace = &claimant.key.namespace;
        let counted =
            |ip: &IpAddr| may_add_address || self.assignments.in_namespace(namespace, *ip);
        let state = &self.pools[pool];
        let mut refusal = None;
        let mut best: Option<IpAddr> = None;
        let addresses = claimant
            .terms
            .map(|terms| self.assignments.shared(&terms.key));
        let addresses = addresses.into_iter().flatten();
        for ip in addresses.filter(usable).filter(counted) {
            match self.check(claimant, ip) {
                Ok(()) if best.is_none_or(|b| state.place(ip) < state.place(b)) => best = Some(ip),
                Ok(()) => {}
                Err(error) => refusal = refusal.or(Some(error)),
            }
        }
        (best, refusal)
    }

    /// Another assignee of the address with which the Service shares only by inheritance, and the rule
    /// that they break.
    #[must_use]
    pub fn tolerated(&self, claimant: Claimant<'_>, ip: IpAddr) -> Option<(&ObjectKey, Conflict)> {
        let ours = (claimant.key, claimant.terms.map(Arc::as_ref));
        let mut others = self
            .assignments
            .of(ip)
            .filter(|theirs| theirs.0 != claimant.key && is_inherited(ours, *theirs, ip));
        others.find_map(|theirs| Some((theirs.0, conflict(ours, theirs)?)))
    }

    /// The other Services that have inherited an address of this Service.
    #[must_use]
    pub fn inherited_partners(&self, key: &ObjectKey) -> Vec<ObjectKey> {
        let assignees = self
            .assignments
            .addresses_of(key)
            .flat_map(|ip| self.assignments.of(ip));
        let heirs = assignees.filter(|(other, terms)| {
            *other != key && terms.is_some_and(|terms| !terms.inherited.is_empty())
        });
        heirs.map(|(other, _)| other.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ferrolb_core::key::ObjectKey;

    use super::{Conflict, conflict};
    use crate::service::{Protocol, ServiceView, Terms, hash};
    use crate::tests::{allocator, ip, service};

    fn key(namespace: &str) -> ObjectKey {
        ObjectKey::new(namespace, "web")
    }

    fn terms(port: u16) -> Terms {
        Terms {
            key: "k".to_owned(),
            ports: BTreeSet::from([(Protocol::Tcp, port)]),
            local: None,
            inherited: Vec::new(),
            accepts_other_pods: false,
            namespaces: BTreeSet::new(),
        }
    }

    fn open_to(namespace: &str, port: u16) -> Terms {
        Terms {
            namespaces: BTreeSet::from([hash(namespace)]),
            ..terms(port)
        }
    }

    fn local(app: &str, port: u16) -> Terms {
        Terms {
            local: Some(hash(app)),
            ..terms(port)
        }
    }

    fn within(a: &Terms, b: &Terms) -> Option<Conflict> {
        conflict((&key("x"), Some(a)), (&key("x"), Some(b)))
    }

    fn sharing(name: &str, terms: Terms) -> ServiceView {
        ServiceView {
            terms: Some(terms.into()),
            ..service(name)
        }
    }

    #[test]
    fn a_guest_obstructs_another_guest_only_with_a_common_port() {
        let mut allocator = allocator("[{name: lan, addresses: [10.0.0.1/32]}]");
        let address = ip("10.0.0.1");
        for guest in [sharing("a", terms(80)), sharing("b", terms(81))] {
            allocator.claim(guest.claimant(), address).unwrap();
            allocator.assignments.set_guest(&guest.key, address, true);
        }
        for (port, expected) in [(81, 0), (80, 1)] {
            let edited = sharing("b", local("b", port));
            let obstacles = allocator.obstacles(edited.claimant(), address);
            assert_eq!(obstacles.count(), expected, "{port}");
        }
    }

    #[test]
    fn an_ordinary_partner_is_no_heir() {
        let mut allocator = allocator("[{name: lan, addresses: [10.0.0.1/32]}]");
        let partners = [sharing("a", terms(80)), sharing("b", terms(81))];
        for partner in &partners {
            allocator.claim(partner.claimant(), ip("10.0.0.1")).unwrap();
        }
        assert_eq!(allocator.inherited_partners(&partners[0].key), []);
    }

    #[test]
    fn one_key_and_different_ports_may_share() {
        assert_eq!(within(&terms(80), &terms(443)), None);
        assert_eq!(within(&local("a", 80), &local("a", 443)), None);
    }

    #[test]
    fn names_the_conflict() {
        let port = Conflict::Port(Protocol::Tcp, 80);
        assert_eq!(within(&terms(80), &terms(80)), Some(port));
        let other = Terms {
            key: "other".to_owned(),
            ..terms(1)
        };
        assert_eq!(within(&terms(80), &other), Some(Conflict::Key));
        assert_eq!(
            within(&local("a", 80), &local("b", 81)),
            Some(Conflict::Pods)
        );
        assert_eq!(within(&local("a", 80), &terms(81)), Some(Conflict::Policy));
        let none = conflict((&key("x"), None), (&key("x"), Some(&terms(1))));
        assert_eq!(none, Some(Conflict::Unshared));
    }

    #[test]
    fn local_services_of_different_pods_share_only_if_both_opt_in() {
        let opted_in = |app, port| Terms {
            accepts_other_pods: true,
            ..local(app, port)
        };
        assert_eq!(within(&opted_in("a", 80), &opted_in("b", 25)), None);
        assert_eq!(
            within(&opted_in("a", 80), &local("b", 25)),
            Some(Conflict::Pods)
        );
        assert_eq!(
            within(&opted_in("a", 80), &terms(25)),
            Some(Conflict::Policy)
        );
    }

    #[test]
    fn across_namespaces_both_sides_must_list_the_other() {
        let between = |a: &Terms, b: &Terms| conflict((&key("x"), Some(a)), (&key("y"), Some(b)));
        assert_eq!(
            between(&open_to("y", 1), &terms(2)),
            Some(Conflict::Namespace)
        );
        assert_eq!(between(&open_to("y", 1), &open_to("x", 2)), None);
    }

    #[test]
    fn equal_labels_in_two_namespaces_are_different_pods() {
        let with_local = |namespace: &str, port| Terms {
            local: local("a", port).local,
            ..open_to(namespace, port)
        };
        let (ours, theirs) = (with_local("y", 1), with_local("x", 2));
        let between = conflict((&key("x"), Some(&ours)), (&key("y"), Some(&theirs)));
        assert_eq!(between, Some(Conflict::Pods));
    }
}
