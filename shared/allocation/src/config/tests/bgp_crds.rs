//! BGP peers that are deleted together with their CRD.

use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Kind};
use serde_json::json;

use super::{config_map, ours, sources_after, stored};
use crate::config::{ConfigSources, Crd, SourceEvent};

const PEER: Kind = Kind::BgpPeer;

fn installed(uid: &str) -> Option<Crd> {
    Some(Crd::Installed(uid.to_owned()))
}

/// A leader that has read the ConfigMap. Its `accepted_write` always shows what is in force.
fn leader(previous: Option<&ConfigSources>, served: &[Kind]) -> ConfigSources {
    let mut sources = sources_after(previous.and_then(ConfigSources::accepted_write).as_ref());
    sources.apply(SourceEvent::Served(served.into()));
    sources.apply(config_map("pools: []"));
    sources
}

/// The peers in force once the watch has listed these peers.
fn list(sources: &mut ConfigSources, crd: Option<Crd>, names: &[&str]) -> Vec<String> {
    let peers = names.iter().zip(1..).map(|(name, host)| {
        let mut peer = ours(name, "");
        peer.object.kind = PEER;
        peer.object.spec =
            json!({"myASN": 1, "peerASN": 2, "peerAddress": format!("10.0.0.{host}")});
        peer
    });
    sources.apply(SourceEvent::BgpCrd(PEER, crd));
    sources.apply(SourceEvent::Objects(PEER, Change::Reset(peers.collect())));
    in_force(sources)
}

fn in_force(sources: &mut ConfigSources) -> Vec<String> {
    sources.apply(stored(None, "2"));
    let config = Config::from_accepted(&sources.accepted_write().unwrap().text).unwrap();
    config.bgp.peers.into_iter().map(|peer| peer.name).collect()
}

fn with_two_peers() -> ConfigSources {
    let mut sources = leader(None, &[PEER]);
    assert_eq!(
        list(&mut sources, installed("first"), &["a", "b"]),
        ["a", "b"]
    );
    sources
}

#[test]
fn a_peer_that_the_user_deletes_goes_at_once() {
    assert_eq!(
        list(&mut with_two_peers(), installed("first"), &["a"]),
        ["a"]
    );
    assert_eq!(list(&mut with_two_peers(), None, &["a"]), ["a"]);
}

#[test]
fn peers_outlive_their_crd_until_all_are_back() {
    let mut sources = with_two_peers();
    for (crd, peers) in [
        (Some(Crd::Gone), &["a"][..]),
        (Some(Crd::Gone), &[]),
        (installed("second"), &[]),
        (installed("second"), &["a"]),
        (installed("second"), &["a", "b"]),
    ] {
        assert_eq!(list(&mut sources, crd, peers), ["a", "b"]);
    }
    assert_eq!(list(&mut sources, installed("second"), &["a"]), ["a"]);
}

#[test]
fn a_peer_with_a_new_name_replaces_the_lost_peers() {
    assert_eq!(
        list(&mut with_two_peers(), installed("second"), &["c"]),
        ["c"]
    );
}

#[test]
fn a_new_leader_keeps_the_lost_peers() {
    let before = with_two_peers();
    assert_eq!(in_force(&mut leader(Some(&before), &[])), ["a", "b"]);
    let mut next = leader(Some(&before), &[PEER]);
    assert_eq!(list(&mut next, installed("second"), &[]), ["a", "b"]);
}
