//! Tests with a peer that has forgotten dead speakers, as a speaker does five minutes after their death.

use super::*;
use crate::gossip::datagram::fragments::Reassembler;
use crate::gossip::datagram::seal::CLUSTER;
use crate::gossip::exchange::link::{Link, Received};
use crate::gossip::exchange::message::{DigestEntry, Message};

/// Opens exchanges with this digest, until `gossip` sends keys of `node`.
async fn request_keys(gossip: &Gossip, digest: &[DigestEntry], node: &str) {
    let options = options("peer", QUICK);
    let any = options.listen;
    let all: Filter = Arc::new(|_| true);
    let link = Link::bind(any, any, options.keyring, Arc::default(), all).unwrap();
    let (mut buffer, mut reassembler) = (vec![0; 2_000], Reassembler::default());
    let deadline = Instant::now() + DEADLINE;
    loop {
        assert!(Instant::now() < deadline, "never the keys of {node}");
        let (digest, cluster) = (digest.to_vec(), CLUSTER.to_owned());
        link.send([gossip.advertised()], Message::Syn { digest, cluster });
        tokio::time::sleep(QUICK).await;
        while let Received::Part { from, fragment } = link.receive(&mut buffer).unwrap() {
            // A greeting has no fragment.
            if let Ok(Some(whole)) = reassembler.add(from, &fragment)
                && let Message::SynAck { deltas, .. } | Message::Ack { deltas } =
                    Message::unpack(&whole).unwrap()
                && deltas.iter().any(|delta| delta.id.node == node)
            {
                return;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn speakers_that_a_peer_has_forgotten_do_not_crowd_out_the_keys_of_live_ones() {
    let a = start(options("a", QUICK)).await;
    for generation in 1..=20 {
        let b = start(GossipOptions {
            generation,
            ..options("b", QUICK)
        })
        .await;
        let value = format!("{generation:01000}");
        b.publish(set("links", &value)).await;
        meet(&b, &[&a]);
        let has_keys = |view: &View| value_of(view, "b", "links").as_ref() == Some(&value);
        until(&a, "the keys of b", has_keys).await;
    }
    let behind = DigestEntry {
        id: a.publisher().own,
        heartbeat: 1,
        last_gc_version: 0,
        max_version: 1,
    };
    request_keys(&a, &[behind], "a").await;
    // A new speaker knows nobody, and needs the claims of its predecessor.
    request_keys(&a, &[], "b").await;
}
