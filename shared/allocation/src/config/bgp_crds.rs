//! Notices peers and BGP advertisements that were deleted together with their CRD, as by
//! `helm uninstall metallb`. The configuration in force then stays as a whole, because these objects
//! refer to others. Pure.
//!
//! The accepted configuration records the uid of each CRD, so a new leader comes to the same result.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_core::config::{Config, Kind};

use super::Crd;
use super::accepted::Accepted;
use super::objects::Objects;

/// The kinds whose loss would withdraw routes. Without a BFD profile or a community that is in use, the
/// configuration is invalid anyway.
pub const ROUTING_KINDS: [Kind; 2] = [Kind::BgpPeer, Kind::BgpAdvertisement];

/// A word in the annotation that names the sources of the accepted configuration.
const RECORD: &str = "CRD";

/// The CRDs as last read; `None` if the controller may not read one. A kind that is not served has
/// no entry.
#[derive(Debug, Default)]
pub(super) struct BgpCrds(pub(super) BTreeMap<Kind, Option<Crd>>);

impl BgpCrds {
    /// The uids of the CRDs that have objects, as parts of the annotation.
    pub(super) fn record<'a>(&'a self, objects: &'a Objects) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|(kind, crd)| match crd {
            Some(Crd::Installed(uid)) if objects.iter().any(|entry| entry.object.kind == *kind) => {
                Some(format!("{RECORD}/{kind}@{uid}"))
            }
            _ => None,
        })
    }

    /// The objects in force that went with their CRD, and that `loaded` has not replaced.
    pub(super) fn lost(&self, accepted: &Accepted, loaded: &Config) -> Vec<String> {
        let mut lost = Vec::new();
        for kind in ROUTING_KINDS
            .into_iter()
            .filter(|kind| self.has_vanished(*kind, accepted))
        {
            let now = names(loaded, kind);
            let before = accepted.config().map(|config| names(config, kind));
            // An entry with a new name is a replacement.
            if before.is_some_and(|before| now.is_subset(&before)) {
                let gone = accepted
                    .sources(kind.name())
                    .filter(|(name, _)| !now.contains(name));
                lost.extend(gone.map(|(name, _)| format!("{kind}/{name}")));
            }
        }
        lost
    }

    fn has_vanished(&self, kind: Kind, accepted: &Accepted) -> bool {
        match self.0.get(&kind) {
            None | Some(Some(Crd::Gone)) => true,
            Some(Some(Crd::Installed(uid))) => {
                let mut recorded = accepted.sources(RECORD);
                recorded.any(|(name, old)| name == kind.name() && old != uid)
            }
            Some(None) => false,
        }
    }
}

fn names(config: &Config, kind: Kind) -> BTreeSet<&str> {
    match kind {
        Kind::BgpPeer => config.bgp.peers.iter().map(|peer| &*peer.name).collect(),
        _ => config
            .bgp
            .advertisements
            .iter()
            .map(|advertisement| &*advertisement.name)
            .collect(),
    }
}
