//! Reads the keys that other speakers publish.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use ferrolb_core::announcement::read_networks;
use ferrolb_core::key::NodeName;
use ferrolb_core::proxy::ProxyHealth;
use ipnet::IpNet;

use super::{
    ADDRESSES, API_LOST, BOND_MACS, BOOT, CLAIMS, CONFLICT, DRAINING, FAILED, FOLLOWS_PODS, FORCED,
    HALTED, HELPER, ISOLATED, Keys, LATE, LINKS, LINKS_DOWN, MUTE_AFTER, OFFERS, OUTDATED, PROXY,
    RESTARTING, RESTARTING_OTHER, REVISION, STARTING, UNHELPED, is_claims,
};
use crate::gossip::Member;
use crate::layer2::claim_blocks;
use crate::layer2::election::{Epoch, MemberState};
use crate::layer2::forwarder_key::{DETOURS, Forwarder};
use crate::layer2::links::LanLink;

/// What a speaker promises that does not say it.
pub(super) const USUAL_MUTE_AFTER: Duration = Duration::from_millis(125);

/// The longest mute time that a speaker can be configured with. A longer one is cut to this, or a
/// dead peer could keep its IPs for any length of time.
const LONGEST_MUTE_AFTER: Duration = Duration::from_secs(4);

/// What a member published beside what the election needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    /// The peer's suitable links with carrier.
    pub links: Vec<LanLink>,
    /// How soon it stops answering after a stall.
    pub mute_after: Duration,
    /// How often its claims have changed.
    pub revision: u64,
    /// Identifies the boot of its node. Speakers up to 0.5.0 do not say.
    pub boot: Option<u64>,
    /// The nodes that do not answer it on the LAN.
    pub failed: BTreeSet<NodeName>,
    /// The peer answers for nodes whose speaker is restarting.
    pub helps: bool,
    /// The state of its forwarder, if it forwards.
    pub forwarder: Option<Forwarder>,
    /// The peer can send new connections around a silent node.
    pub detours: bool,
    /// The nodes that the peer reports as restarting, each with the revision of the claims to preserve.
    pub restarting: BTreeMap<NodeName, u64>,
    /// The nodes whose speaker the peer has found late.
    pub late: BTreeSet<NodeName>,
    /// The restarting nodes whose clients miss the peer's answers.
    pub unhelped: BTreeSet<NodeName>,
}

/// Where a speaker is between its start and its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The speaker does not know the desired IPs yet.
    Starting,
    /// The speaker can own IPs.
    Running,
    /// The speaker is about to stop, and the next speaker on its node will continue.
    Restarting,
    /// The speaker is handing its IPs over.
    Draining,
}

/// Whether a member answers for restarting speakers. Such a member has a port that shows its end.
#[must_use]
pub fn helps(member: &Member) -> bool {
    member.state.contains_key(HELPER)
}

/// Whether a member says that its kubelet is gone, and that it stops too.
#[must_use]
pub fn has_halted(member: &Member) -> bool {
    member.state.contains_key(HALTED)
}

/// Whether the key `boot` has arrived, if the member has that key. Keys arrive in order.
#[must_use]
pub fn has_introduced_itself(member: &Member) -> bool {
    [BOOT, STARTING, MUTE_AFTER, LINKS]
        .iter()
        .any(|key| member.state.contains_key(*key))
}

/// Whether a member has ended its start. The key `starting` precedes the mute time.
#[must_use]
pub fn has_settled(member: &Member) -> bool {
    member.state.contains_key(MUTE_AFTER) && !member.state.contains_key(STARTING)
}

/// The stage of a member, by its own keys.
#[must_use]
pub fn stage(member: &Member) -> Stage {
    let has = |key: &str| member.state.contains_key(key);
    if has(DRAINING) {
        Stage::Draining
    } else if has(RESTARTING) {
        Stage::Restarting
    } else if has(STARTING) {
        Stage::Starting
    } else {
        Stage::Running
    }
}

/// Reads the health of a member's kube-proxy.
#[must_use]
pub fn read_proxy(state: &Keys) -> Option<ProxyHealth> {
    let label = state.get(PROXY)?;
    ProxyHealth::ALL
        .into_iter()
        .find(|health| health.label() == label)
}

/// Reads a member's links that are down.
#[must_use]
pub fn read_links_down(state: &Keys) -> Vec<LanLink> {
    read_links(LINKS_DOWN, state)
}

/// Reads all links of a member, whether they have carrier or not.
#[must_use]
pub fn read_all_links(state: &Keys) -> Vec<LanLink> {
    [read_links(LINKS, state), read_links(LINKS_DOWN, state)].concat()
}

#[must_use]
pub fn read_addresses(state: &Keys) -> Vec<IpNet> {
    let text = state.get(ADDRESSES);
    text.map(|text| read_networks(text)).unwrap_or_default()
}

fn read_links(key: &str, state: &Keys) -> Vec<LanLink> {
    let text = state.get(key);
    let links = text.and_then(|text| serde_json::from_str(text).ok());
    links.unwrap_or_default()
}

/// Reads the keys of a member, claims excepted. A value that cannot be read counts as
/// absent: a newer version may have set it.
#[must_use]
pub fn read(member: &Member) -> (MemberState, Peer) {
    let state = &member.state;
    let links = read_links(LINKS, state);
    let ports = state.get(BOND_MACS).map_or("", String::as_str).split(',');
    let ports = ports.filter_map(|mac| mac.parse().ok());
    let of_member = MemberState {
        generation: member.generation,
        alive: member.alive,
        draining: state.contains_key(DRAINING),
        starting: state.contains_key(STARTING),
        isolated: state.contains_key(ISOLATED),
        api_lost: state.contains_key(API_LOST),
        outdated: state.contains_key(OUTDATED),
        forced_takeovers: forced_takeovers(state).collect(),
        conflicts: ips_under(CONFLICT, state).map(|(ip, _)| ip).collect(),
        offers: state
            .contains_key(FOLLOWS_PODS)
            .then(|| in_blocks(OFFERS, state).map(|(ip, _)| ip).collect()),
        macs: links.iter().map(|link| link.mac).chain(ports).collect(),
    };
    let mute_after = number(MUTE_AFTER, state).map(Duration::from_millis);
    let failed = under(FAILED, state).map(|(node, _)| node.to_owned());
    let restarting = under(RESTARTING_OTHER, state);
    let restarting =
        restarting.filter_map(|(node, restart)| Some((node.to_owned(), restart.parse().ok()?)));
    let peer = Peer {
        links,
        mute_after: mute_after
            .unwrap_or(USUAL_MUTE_AFTER)
            .min(LONGEST_MUTE_AFTER),
        revision: number(REVISION, state).unwrap_or_default(),
        boot: number(BOOT, state),
        failed: failed.collect(),
        helps: state.contains_key(HELPER),
        forwarder: Forwarder::read(state),
        detours: state.contains_key(DETOURS),
        restarting: restarting.collect(),
        late: under(LATE, state)
            .map(|(node, _)| node.to_owned())
            .collect(),
        unhelped: under(UNHELPED, state)
            .map(|(node, _)| node.to_owned())
            .collect(),
    };
    (of_member, peer)
}

/// A member's keys that contain claims, with their values.
pub fn claim_keys(state: &Keys) -> impl Iterator<Item = (&str, &str)> {
    let keys = state.range(CLAIMS.to_owned()..);
    let keys = keys.take_while(|(key, _)| is_claims(key));
    keys.map(|(key, value)| (key.as_str(), value.as_str()))
}

/// The claims under one of these keys.
#[must_use]
pub fn read_claims(key: &str, value: &str) -> BTreeMap<IpAddr, Epoch> {
    let block = key.strip_prefix(CLAIMS).and_then(|ip| ip.parse().ok());
    block
        .map(|block| claim_blocks::read(block, value))
        .unwrap_or_default()
}

fn number<N: FromStr>(key: &str, state: &Keys) -> Option<N> {
    state.get(key)?.parse().ok()
}

/// The keys with a prefix, without it.
fn under<'a>(prefix: &'a str, state: &'a Keys) -> impl Iterator<Item = (&'a str, &'a str)> {
    let keys = state.range(prefix.to_owned()..);
    keys.map_while(move |(key, value)| Some((key.strip_prefix(prefix)?, value.as_str())))
}

fn ips_under<'a>(prefix: &'a str, state: &'a Keys) -> impl Iterator<Item = (IpAddr, &'a str)> {
    under(prefix, state).filter_map(|(ip, value)| Some((ip.parse().ok()?, value)))
}

fn in_blocks<'a>(prefix: &'a str, state: &'a Keys) -> impl Iterator<Item = (IpAddr, Epoch)> {
    ips_under(prefix, state).flat_map(|(block, value)| claim_blocks::read(block, value))
}

fn forced_takeovers(state: &Keys) -> impl Iterator<Item = (IpAddr, u32)> {
    in_blocks(FORCED, state).map(|(ip, times)| (ip, u32::try_from(times).unwrap_or(u32::MAX)))
}
