//! The sessions of this node, and the routes that each session carries. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::bgp::{Password, is_quotable};
use ferrolb_core::config::{BfdProfile, Bgp, BgpAdvertisement, BgpPeer, Neighbour};
use ferrolb_core::selector::admits;
use ipnet::IpNet;
use sha2::{Digest, Sha256};

use crate::errors::PeerError;
use crate::plan::{Cluster, Decision, Offer, Plan};

/// How the node reaches a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Path {
    pub(crate) neighbour: IpAddr,
    /// The source address that the kernel chooses.
    pub(crate) source: Option<IpAddr>,
    pub(crate) distance: Distance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Distance {
    /// A routing daemon on the node itself.
    SameHost,
    /// In a subnet of the node.
    OnLink,
    /// Behind a router.
    Routed,
}

/// The path to each peer, or why there is none.
pub(crate) type Paths = BTreeMap<String, Result<Path, PeerError>>;

/// A text that may stand between double quotes in BIRD's configuration. No other text of a user
/// reaches that file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Text<'a>(&'a str);

impl<'a> Text<'a> {
    fn new(field: &'static str, text: &'a str) -> Result<Self, PeerError> {
        is_quotable(text)
            .then_some(Self(text))
            .ok_or(PeerError::Unquotable { field })
    }

    pub(crate) fn quoted(self) -> String {
        format!("\"{}\"", self.0)
    }
}

/// The checked parts of a session.
pub(crate) struct Transport<'a> {
    pub(crate) path: Path,
    pub(crate) password: Option<Text<'a>>,
    pub(crate) interface: Option<Text<'a>>,
    pub(crate) vrf: Option<Text<'a>>,
}

/// A peer that selects this node.
pub(crate) struct Session<'a> {
    bgp: &'a Bgp,
    pub(crate) peer: &'a BgpPeer,
    /// The name of BIRD's protocol. It depends only on the peer's name, because renaming resets a session.
    pub(crate) symbol: String,
    pub(crate) transport: Result<Transport<'a>, PeerError>,
}

/// The attributes of a route.
#[derive(Debug, Default)]
pub(crate) struct Attributes {
    /// Two numbers for a standard community, three for a large one.
    pub(crate) communities: BTreeSet<Vec<u32>>,
    /// The highest of the advertisements; 0 if none has one.
    pub(crate) local_pref: u32,
    /// The highest `asPathPrepend` of the advertisements.
    pub(crate) prepends: Option<u8>,
    /// Some address in the prefix is more than a last resort.
    pub(crate) is_preferred: bool,
}

/// The peers that select this node.
pub(crate) fn peers(cluster: &Cluster) -> impl Iterator<Item = &BgpPeer> {
    let all = cluster.config.iter().flat_map(|config| &config.bgp.peers);
    all.filter(|peer| {
        cluster
            .own_node()
            .is_some_and(|node| admits(&peer.node_selectors, &node.labels))
    })
}

/// A session for each peer that selects this node.
pub(crate) fn sessions<'a>(cluster: &'a Cluster, paths: &Paths) -> Vec<Session<'a>> {
    let session = |peer: &'a BgpPeer| {
        let readable: String = peer
            .name
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .take(24)
            .collect();
        Some(Session {
            bgp: &cluster.config.as_ref()?.bgp,
            peer,
            symbol: format!("peer_{readable}_{:08x}", hash(&peer.name)),
            transport: transport(peer, cluster, paths),
        })
    };
    let mut all: Vec<Session<'a>> = Vec::new();
    for mut session in peers(cluster).filter_map(session) {
        if let Some(first) = all.iter().find(|first| first.blocks(&session)) {
            session.transport = Err(PeerError::Duplicate {
                of: first.peer.name.clone(),
            });
        }
        all.push(session);
    }
    all
}

/// A hash that is the same in every release.
pub(crate) fn hash(text: &str) -> u32 {
    let digest = Sha256::digest(text);
    u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
}

fn transport<'a>(
    peer: &'a BgpPeer,
    cluster: &'a Cluster,
    paths: &Paths,
) -> Result<Transport<'a>, PeerError> {
    Ok(Transport {
        password: match cluster.passwords.get(&peer.name) {
            None => return Err(PeerError::PasswordPending),
            Some(Password::Unavailable(why)) => {
                return Err(PeerError::PasswordUnavailable(why.clone()));
            }
            Some(Password::Set(text)) => Some(Text::new("password", text)?),
            Some(Password::Unset) => None,
        },
        interface: match &peer.neighbour {
            Neighbour::Interface(name) => Some(Text::new("interface", name)?),
            Neighbour::Address(_) => None,
        },
        vrf: peer
            .vrf
            .as_deref()
            .map(|name| Text::new("vrf", name))
            .transpose()?,
        path: paths
            .get(&peer.name)
            .ok_or(PeerError::PathPending)?
            .clone()?,
    })
}

impl Session<'_> {
    /// BIRD runs one session for each address, port and VRF.
    fn blocks(&self, other: &Self) -> bool {
        let own = self.peer;
        let theirs = other.peer;
        self.transport.is_ok()
            && (&own.neighbour, own.peer_port, &own.vrf)
                == (&theirs.neighbour, theirs.peer_port, &theirs.vrf)
    }

    pub(crate) fn bfd(&self) -> Option<&BfdProfile> {
        self.bgp
            .bfd_profiles
            .iter()
            .find(|profile| self.peer.bfd_profile.as_ref() == Some(&profile.name))
    }

    /// The prefixes in which this peer is to get an address, each with its advertisement.
    pub(crate) fn prefixes(
        &self,
        ip: IpAddr,
        decision: &Decision,
    ) -> impl Iterator<Item = (IpNet, &BgpAdvertisement)> {
        let is_offered = matches!(decision.offer, Offer::Route | Offer::LastResort(_))
            && self.peer.carries(ip.is_ipv6())
            && !decision.left_to_others.contains(&self.peer.name);
        decision.advertisements.iter().filter_map(move |index| {
            let advertisement = self
                .bgp
                .advertisements
                .get(*index)
                .filter(|advertisement| is_offered && advertisement.is_for(&self.peer.name))?;
            let length = if ip.is_ipv6() {
                advertisement.aggregation_length_v6
            } else {
                advertisement.aggregation_length
            };
            Some((IpNet::new(ip, length).ok()?.trunc(), advertisement))
        })
    }

    /// All routes for this peer.
    pub(crate) fn routes(&self, plan: &Plan) -> BTreeMap<IpNet, Attributes> {
        let mut routes: BTreeMap<IpNet, Attributes> = BTreeMap::new();
        for (ip, decision) in &plan.decisions {
            for (prefix, advertisement) in self.prefixes(*ip, decision) {
                let route = routes.entry(prefix).or_default();
                route.communities.extend(
                    advertisement
                        .communities
                        .iter()
                        .filter_map(|name| self.community(name)),
                );
                route.local_pref = route.local_pref.max(advertisement.local_pref);
                route.prepends = route.prepends.max(advertisement.as_path_prepend);
                route.is_preferred |= decision.offer == Offer::Route;
            }
        }
        routes
    }

    fn community(&self, text: &str) -> Option<Vec<u32>> {
        let mut aliases = self
            .bgp
            .communities
            .iter()
            .flat_map(|community| &community.communities);
        let value = aliases
            .find(|alias| alias.name == text)
            .map_or(text, |alias| &alias.value);
        value
            .trim_start_matches("large:")
            .split(':')
            .map(|number| number.parse().ok())
            .collect()
    }
}
