//! The keys that a speaker publishes in gossip; `reading` reads them. Pure. This
//! is the protocol between speakers: a key never changes its meaning.
//!
//! | key | value |
//! | --- | --- |
//! | `claims/IP` | its claims on the 64 IPs from that one on (`claim_blocks.rs`) |
//! | `boot` | identifies the boot of its node, decimal; published before `starting` and `links` |
//! | `revision` | how often its claims have changed, decimal |
//! | `mute-after-ms` | how soon it stops answering after a stall, decimal |
//! | `draining` | `1` while it is leaving |
//! | `halted` | `1` if it stops and its kubelet is gone too, so that its node shuts down |
//! | `starting` | `1` until it knows enough to own anything |
//! | `isolated` | `1` while no other speaker answers it on the LAN |
//! | `api-lost` | `1` while the API server does not answer it |
//! | `outdated` | `1` while it yields because of that |
//! | `failed/NODE` | `1` while that node does not answer it on the LAN, or on one of several |
//! | `helper` | `1` if it answers for the IPs of nodes whose speaker is being restarted |
//! | `restarting` | `1` when it is about to stop, and the next speaker on its node will go on |
//! | `restarting/NODE` | while that node's speaker is being restarted: its last `revision` |
//! | `late/NODE` | `1` while that node's speaker misses its hellos, but that node's kernel accepts its connections |
//! | `unhelped/NODE` | `1` for a moment after clients have missed its answers on behalf of that node |
//! | `forced/IP` | how often in quick succession it took each of these 64 IPs from live nodes (`claim_blocks.rs`) |
//! | `follows-pods` | `1` if it lets IPs follow their pods; published before `starting` |
//! | `offers/IP` | its claims among these 64 IPs that a node with their pods may take |
//! | `conflict/IP` | the MAC of a foreign host that uses that IP |
//! | `clients/IP` | the recent clients of that IP, comma-separated: MAC address, IP address, idle hours, and `1` if steady (`clients.rs`) |
//! | `links` | JSON list of its suitable links with carrier |
//! | `links-down` | the same of its links with addresses that are down; none is no key |
//! | `addresses` | its node's addresses on all interfaces with neighbours, comma-separated |
//! | `bond-macs` | the MAC addresses of the ports of its bonds, comma-separated |
//! | `proxy` | `healthy`, `unhealthy` or `absent`: its kube-proxy; no key if it does not check |
//! | `forwarder` | `starting` or `ready`; no key if it does not forward (`forwarder_key.rs`) |
//! | `detours` | `1` while it can send new connections around a silent node |
//! | `answers-probes` | `1` while its forwarder answers probes for a source filter |
//! | `proxy-rules-lost` | `1` while kube-proxy's rules are gone; `proxy` is then `unhealthy` |
//! | `proxy-lags` | the IPs for whose pods its kube-proxy has no current rules, comma-separated |
//! | `sealing-keys` | ids of the keys it may seal with, comma-separated (`gossip/membership/key_store.rs`) |

mod reading;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::announcement::write_networks;
use ferrolb_core::mac::Mac;
use ipnet::IpNet;

pub use self::reading::{
    Peer, Stage, claim_keys, has_halted, has_introduced_itself, has_settled, helps, read,
    read_addresses, read_all_links, read_claims, read_links_down, read_proxy, stage,
};
use crate::layer2::claim_blocks;
use crate::layer2::election::{Election, Epoch};
use crate::layer2::links::LanLink;
use ferrolb_core::proxy::ProxyHealth;

const TRUE: &str = "1";
const CLAIMS: &str = "claims/";
const BOOT: &str = "boot";
const REVISION: &str = "revision";
const MUTE_AFTER: &str = "mute-after-ms";
const DRAINING: &str = "draining";
const HALTED: &str = "halted";
const STARTING: &str = "starting";
const ISOLATED: &str = "isolated";
const API_LOST: &str = "api-lost";
const OUTDATED: &str = "outdated";
const FAILED: &str = "failed/";
const HELPER: &str = "helper";
const RESTARTING: &str = "restarting";
const RESTARTING_OTHER: &str = "restarting/";
const LATE: &str = "late/";
const UNHELPED: &str = "unhelped/";
const FORCED: &str = "forced/";
const FOLLOWS_PODS: &str = "follows-pods";
const OFFERS: &str = "offers/";
const CONFLICT: &str = "conflict/";
const LINKS: &str = "links";
const LINKS_DOWN: &str = "links-down";
const BOND_MACS: &str = "bond-macs";
const PROXY: &str = "proxy";
const ADDRESSES: &str = "addresses";

/// A key to set, or to delete where there is no value.
pub type KeyChange = (String, Option<String>);

type Keys = BTreeMap<String, String>;

/// The keys for these IPs: the claims, forced takeovers and offers of each block, and each IP's conflict with a
/// foreign host. A key without a value is deleted. When a node fails, thousands of IPs change at once.
#[must_use]
pub fn about(ips: &BTreeSet<IpAddr>, election: &Election) -> Vec<KeyChange> {
    let of_block = |block: IpAddr| {
        let claims = || election.claims(block, claim_blocks::last_of(block));
        let times = |ip| election.forced_takeovers(ip).map(Epoch::from);
        let forced = claims().filter_map(|(ip, _)| Some((ip, times(ip)?)));
        let offers = claims().filter(|(ip, _)| election.following.offers(*ip));
        [
            (format!("{CLAIMS}{block}"), claim_blocks::write(claims())),
            (format!("{FORCED}{block}"), claim_blocks::write(forced)),
            (format!("{OFFERS}{block}"), claim_blocks::write(offers)),
        ]
    };
    let of_ip = |ip: &IpAddr| {
        let foreign = election.foreign_host(*ip);
        let mac = foreign.map(|host| host.mac.to_string());
        (format!("{CONFLICT}{ip}"), mac)
    };
    let blocks: BTreeSet<IpAddr> = ips.iter().copied().map(claim_blocks::block_of).collect();
    let of_blocks = blocks.into_iter().flat_map(of_block);
    of_blocks.chain(ips.iter().map(of_ip)).collect()
}

/// Whether a key contains claims.
#[must_use]
pub fn is_claims(key: &str) -> bool {
    key.starts_with(CLAIMS)
}

/// The key with the recent clients of an IP.
#[must_use]
pub fn clients_of(ip: IpAddr) -> String {
    format!("clients/{ip}")
}

/// Whether this node is leaving, and hands its IPs over.
#[must_use]
pub fn draining(draining: bool) -> KeyChange {
    flag(DRAINING.to_owned(), draining)
}

/// This speaker stops, and its kubelet is gone too.
#[must_use]
pub fn halted() -> KeyChange {
    flag(HALTED.to_owned(), true)
}

/// Whether this node does not know yet what there is to own.
#[must_use]
pub fn starting(starting: bool) -> KeyChange {
    flag(STARTING.to_owned(), starting)
}

/// Whether no other speaker answers this node on the LAN.
#[must_use]
pub fn isolated(isolated: bool) -> KeyChange {
    flag(ISOLATED.to_owned(), isolated)
}

/// Whether the API server does not answer this node.
#[must_use]
pub fn api_lost(lost: bool) -> KeyChange {
    flag(API_LOST.to_owned(), lost)
}

/// Whether this node yields its IPs because its view of the cluster is stale.
#[must_use]
pub fn outdated(outdated: bool) -> KeyChange {
    flag(OUTDATED.to_owned(), outdated)
}

/// Whether a node does not answer this one on the LAN.
#[must_use]
pub fn failed(node: &str, failed: bool) -> KeyChange {
    flag(format!("{FAILED}{node}"), failed)
}

/// This node answers for the IPs of nodes whose speaker is being restarted.
#[must_use]
pub fn helper() -> KeyChange {
    flag(HELPER.to_owned(), true)
}

/// This speaker lets IPs follow their pods.
#[must_use]
pub fn follows_pods() -> KeyChange {
    flag(FOLLOWS_PODS.to_owned(), true)
}

/// Whether this speaker is about to stop, and the next one on this node will go on.
#[must_use]
pub fn restarting(restarting: bool) -> KeyChange {
    flag(RESTARTING.to_owned(), restarting)
}

/// The speaker of another node is being restarted, and its claims have changed so often;
/// or it is no longer.
#[must_use]
pub fn restarting_other(node: &str, revision: Option<u64>) -> KeyChange {
    let key = format!("{RESTARTING_OTHER}{node}");
    (key, revision.map(|revision| revision.to_string()))
}

/// Whether this node has found the speaker of another node late.
#[must_use]
pub fn late(node: &str, is_late: bool) -> KeyChange {
    flag(format!("{LATE}{node}"), is_late)
}

/// Whether clients miss this node's answers on behalf of another node.
#[must_use]
pub fn unhelped(node: &str, are_missed: bool) -> KeyChange {
    flag(format!("{UNHELPED}{node}"), are_missed)
}

fn flag(key: String, value: bool) -> KeyChange {
    (key, value.then(|| TRUE.to_owned()))
}

/// How often this node's claims have changed.
#[must_use]
pub fn revision(revision: u64) -> KeyChange {
    (REVISION.to_owned(), Some(revision.to_string()))
}

/// Identifies this boot of the node.
#[must_use]
pub fn boot(id: Option<u64>) -> KeyChange {
    (BOOT.to_owned(), id.map(|id| id.to_string()))
}

/// How soon this node stops answering after a stall.
#[must_use]
pub fn mute_after(time: Duration) -> KeyChange {
    (MUTE_AFTER.to_owned(), Some(time.as_millis().to_string()))
}

/// This node's suitable links with carrier.
#[must_use]
pub fn links(links: &[LanLink]) -> KeyChange {
    // A list of names, numbers and addresses always has a JSON form.
    (LINKS.to_owned(), serde_json::to_string(links).ok())
}

/// This node's links that have addresses and would be suitable, but are down or without carrier. Peers
/// report these links as the reason why this node does not announce.
#[must_use]
pub fn links_down(links: &[LanLink]) -> KeyChange {
    let value = (!links.is_empty()).then(|| serde_json::to_string(links).ok());
    (LINKS_DOWN.to_owned(), value.flatten())
}

/// This node's addresses on all interfaces with neighbours, with their networks.
#[must_use]
pub fn addresses(addresses: &BTreeSet<IpNet>) -> KeyChange {
    let value = (!addresses.is_empty()).then(|| write_networks(addresses));
    (ADDRESSES.to_owned(), value)
}

/// The MAC addresses of the ports of this node's bonds.
#[must_use]
pub fn bond_macs(macs: &BTreeSet<Mac>) -> KeyChange {
    let macs: Vec<String> = macs.iter().map(Mac::to_string).collect();
    let value = (!macs.is_empty()).then(|| macs.join(","));
    (BOND_MACS.to_owned(), value)
}

/// The health of this node's kube-proxy.
#[must_use]
pub fn proxy(health: ProxyHealth) -> KeyChange {
    (PROXY.to_owned(), Some(health.label().to_owned()))
}

/// The keys of a member that has these claims, to build views from.
#[must_use]
pub fn claims_of(claims: impl IntoIterator<Item = (IpAddr, Epoch)>) -> Keys {
    let mut blocks: BTreeMap<IpAddr, Vec<(IpAddr, Epoch)>> = BTreeMap::new();
    for (ip, epoch) in claims {
        let block = blocks.entry(claim_blocks::block_of(ip)).or_default();
        block.push((ip, epoch));
    }
    let blocks = blocks.into_iter();
    blocks
        .filter_map(|(block, claims)| {
            let value = claim_blocks::write(claims.into_iter())?;
            Some((format!("{CLAIMS}{block}"), value))
        })
        .collect()
}

#[cfg(test)]
mod tests;
