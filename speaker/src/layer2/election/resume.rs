//! Lets a restarted speaker continue the claims of the previous speaker.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

use super::members::outranks;
use super::{Action, Claim, Election, ElectionInput, Epoch, YIELDING};

/// The claims of the previous speaker on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeptClaims {
    pub claims: BTreeMap<IpAddr, Epoch>,
    /// A helper has answered for these IPs, so no peer can have taken them. Otherwise we probe the
    /// IPs first.
    pub is_certain: bool,
}

impl Election {
    /// Continues these claims with their old epochs, so that nothing changes for peers or
    /// neighbours. Skips an IP if a peer has a higher claim, or if we can no longer announce it.
    pub fn resume(
        &mut self,
        kept: &KeptClaims,
        input: &ElectionInput<'_>,
        now: Instant,
    ) -> Vec<Action> {
        let mut actions = Vec::new();
        if kept.claims.is_empty() {
            return actions;
        }
        for (ip, epoch) in &kept.claims {
            let candidates = input.candidates.get(ip);
            let can_announce = input.links.contains_key(ip)
                && (candidates.is_some_and(|candidates| candidates.contains_key(&self.me))
                    || input.unserved.contains(ip));
            let own = Claim {
                epoch: *epoch,
                node: &self.me,
            };
            let rival = input.members.claims_on(*ip).live;
            let is_highest = rival.is_none_or(|rival| outranks(*ip, own, rival));
            // Without a helper, even a peer with a yielding claim has been serving the IP.
            let is_replaced =
                !kept.is_certain && rival.is_some_and(|rival| rival.epoch == YIELDING);
            if can_announce && is_highest && !is_replaced {
                self.change(*ip, now, &mut actions, |state, ctx| {
                    state.resume(*epoch, ctx)
                });
            }
        }
        if !kept.is_certain {
            actions.extend(self.verify(now));
        }
        actions
    }
}
