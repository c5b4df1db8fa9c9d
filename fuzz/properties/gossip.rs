//! Whatever a member publishes in gossip, its keys are read without a panic, and a block of
//! claims gives no more claims than it has addresses.
//!
//! The input: a key and its value on each line, separated by `=`.

use std::net::Ipv4Addr;

use ferrolb_speaker::gossip::Member;
use ferrolb_speaker::layer2::gossip_keys::{
    claim_keys, read, read_addresses, read_claims, read_links_down,
};

/// The addresses of a block.
const BLOCK: usize = 64;

pub(crate) fn check(input: &str) {
    let pairs = input.lines().filter_map(|line| line.split_once('='));
    let pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let member = Member {
        node: "b".to_owned(),
        generation: 7,
        addr: (Ipv4Addr::LOCALHOST, 9618).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state: pairs.collect(),
    };
    let (_, peer) = read(&member);
    assert!(
        peer.mute_after.as_secs() <= 4,
        "dead members keep their IPs"
    );
    let _ = read_links_down(&member.state);
    let _ = read_addresses(&member.state);
    for (key, value) in claim_keys(&member.state) {
        assert!(read_claims(key, value).len() <= BLOCK);
    }
}
