//! The configuration: its types, and the reader that finds every fault in one.
//!
//! Pure: text and objects in, [`Config`] or [`Faults`] out. The types are in
//! `pool`, `l2`, `bgp` and `selection`; reading is in `read`, faults in `fault`,
//! typed access with paths in `node`, overlaps in `overlap`, writing in `write`.

mod bgp;
mod fault;
mod l2;
mod look_alikes;
pub mod map;
mod node;
mod overlap;
mod pool;
mod protocols;
mod read;
mod selection;
mod source;
#[cfg(test)]
mod tests;
mod write;

pub use bgp::{
    BfdProfile, Bgp, BgpAdvertisement, BgpPeer, Community, CommunityAlias, DynamicAsn, Neighbour,
    PeerAsn, Seconds, SecretName,
};
pub use fault::{Fault, Faults, Warning};
pub use l2::{L2Advertisement, PreferredNodes};
pub use pool::{Pool, ServiceAllocation};
pub use protocols::Protocols;
pub use read::passwords::{REDACTED, redact_peer};
pub use selection::PoolSelection;
pub use source::{Kind, Object, Sources};
pub use write::write;

use serde::Serialize;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// The pools of the text in their order, then the pools of objects by name. Earlier pools are tried
    /// first.
    pub pools: Vec<Pool>,
    /// The layer 2 advertisements, in the same order. If the sources define no
    /// advertisement of any kind, there is one named [`IMPLIED_ADVERTISEMENT`]
    /// that announces every pool on every node. The controller leaves out the pools that were silent before.
    pub l2_advertisements: Vec<L2Advertisement>,
    #[serde(flatten)]
    pub bgp: Bgp,
}

/// Name of the default advertisement, which applies where none is configured.
pub const IMPLIED_ADVERTISEMENT: &str = "implied";

/// A configuration and the warnings about it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Loaded {
    pub config: Config,
    /// Remarks that do not prevent its use.
    pub warnings: Vec<Warning>,
    /// Whether the sources define no advertisement, so that `config` has the implied one.
    pub implies_advertisement: bool,
}

impl Config {
    /// Reads the YAML text of the ConfigMap alone, leaving out the warnings.
    ///
    /// `pools` is required but may be empty: `pools: []` clearly states that no
    /// address is to be assigned, while an empty text or a missing `pools` is more
    /// likely an accident, and an accident must change nothing.
    ///
    /// # Errors
    /// All faults, not only the first.
    pub fn from_yaml(text: &str) -> Result<Self, Faults> {
        let sources = Sources {
            text: Some(text.to_owned()),
            objects: Vec::new(),
        };
        load(&sources).map(|loaded| loaded.config)
    }

    /// Reads what a controller has accepted and [`write()`] has written. Controller and speakers are
    /// upgraded one after the other, so a field of a newer version is ignored, unless the text declares
    /// a newer format.
    ///
    /// # Errors
    /// All faults, not only the first.
    pub fn from_accepted(text: &str) -> Result<Self, Faults> {
        write::check_format(text)?;
        let sources = Sources {
            text: Some(text.to_owned()),
            objects: Vec::new(),
        };
        read::load(&sources, true).map(|loaded| loaded.config)
    }
}

/// Reads all sources as one configuration.
///
/// # Errors
/// All faults, not only the first.
pub fn load(sources: &Sources) -> Result<Loaded, Faults> {
    look_alikes::load(sources)
}
