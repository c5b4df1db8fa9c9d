//! Services that share an address cannot all be edited at once. The first edited Service breaks the
//! sharing rules, and stays an assignee as a guest until the others follow. How long it may wait is up to
//! the caller. Pure.

use std::net::IpAddr;

use ferrolb_core::key::ObjectKey;

use super::sharing::common_port;
use super::{Allocator, ClaimRefusal};
use crate::service::Claimant;

impl Allocator {
    /// Claims an address that the Service has already, if necessary as a guest.
    ///
    /// # Errors
    /// When no pool offers the address, or one of two Services in conflict has no sharing key.
    pub fn hold(&mut self, claimant: Claimant<'_>, ip: IpAddr) -> Result<(), ClaimRefusal> {
        let claim = self.claim(claimant, ip);
        let may_wait = matches!(claim, Err(ClaimRefusal::InUse { .. }))
            && claimant.terms.is_some()
            && self.assignments.of(ip).all(|(_, terms)| terms.is_some());
        if !may_wait {
            return claim;
        }
        self.assign(claimant, ip);
        self.assignments.set_guest(claimant.key, ip, true);
        Ok(())
    }

    /// The addresses that a Service has as a guest.
    #[must_use]
    pub fn guest_addresses(&self, key: &ObjectKey) -> Vec<IpAddr> {
        let assigned_ips = self.assignments.addresses_of(key);
        assigned_ips
            .filter(|ip| self.assignments.is_guest(key, *ip))
            .collect()
    }

    /// Names another assignee of the address that has one of the Service's ports.
    #[must_use]
    pub fn port_in_use(&self, claimant: Claimant<'_>, ip: IpAddr) -> Option<ClaimRefusal> {
        let mut others = self
            .assignments
            .of(ip)
            .filter(|(key, _)| *key != claimant.key);
        others.find_map(|(assignee, terms)| {
            let conflict = common_port(claimant.terms?, terms?)?;
            let assignee = assignee.clone();
            Some(ClaimRefusal::InUse {
                ip,
                assignee,
                conflict,
            })
        })
    }
}
