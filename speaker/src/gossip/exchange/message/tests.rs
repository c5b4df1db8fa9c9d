//! Tests of messages: what is read is what was written, parts fit and follow on each
//! other, and nothing beyond the limits is read.

use proptest::prelude::*;

use super::format::MalformedMessage;
use super::{Change, DigestEntry, Message, NodeDelta, PARTS_MAX};
use crate::gossip::datagram::fragments;
use crate::gossip::membership::roster::Incarnation;

fn id(number: u8) -> Incarnation {
    Incarnation {
        node: format!("worker-{number}.example.org"),
        generation: 1_766_000_000_000 + u64::from(number),
        addr: ([10, 0, 0, number], 9618).into(),
    }
}

fn entry(number: u8) -> DigestEntry {
    DigestEntry {
        id: id(number),
        heartbeat: 70_000 + u64::from(number) * 1_000,
        last_gc_version: 0,
        max_version: 40,
    }
}

/// A speaker's keys, each with a value of `length` bytes that hardly compress.
fn deltas(number: u8, keys: u64, length: usize) -> NodeDelta {
    let mut seed = u64::from(number) + 1;
    let mut noise = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from(b'!' + u8::try_from((seed >> 33) % 90).unwrap())
    };
    let changes = (1..=keys).map(|version| Change {
        key: format!("claims/10.77.{version}.0"),
        value: (0..length).map(|_| noise()).collect(),
        version,
        deleted: false,
    });
    NodeDelta {
        id: id(number),
        last_gc_version: 0,
        from_version: 0,
        changes: changes.collect(),
        max_version: None,
    }
}

fn deltas_of(message: &Message) -> &[NodeDelta] {
    match message {
        Message::SynAck { deltas, .. } | Message::Ack { deltas } => deltas,
        _ => &[],
    }
}

#[test]
fn every_kind_is_read_back() {
    let digest = vec![entry(1), entry(2)];
    let mut deleted = deltas(1, 2, 5);
    deleted.changes[1].deleted = true;
    let bare = NodeDelta {
        changes: Vec::new(),
        max_version: Some(9),
        ..deltas(2, 0, 0)
    };
    let cluster = "ferrolb".to_owned();
    let messages = [
        Message::Syn {
            digest: digest.clone(),
            cluster,
        },
        Message::SynAck {
            digest,
            deltas: vec![deleted.clone(), bare],
        },
        Message::Ack {
            deltas: vec![deleted],
        },
        Message::BadCluster,
    ];
    for message in messages {
        assert_eq!(Message::read_own(&message.write()), Ok(message.clone()));
        assert_eq!(Message::unpack(&message.pack()), Ok(message.clone()));
    }
}

#[test]
fn each_part_fits_into_one_datagram_and_follows_on_the_one_before() {
    let digest: Vec<DigestEntry> = (1..=10).map(entry).collect();
    let all = [deltas(1, 12, 450), deltas(2, 3, 300)];
    let deltas = all.to_vec();
    let parts = Message::SynAck { digest, deltas }.split();
    assert!((5..=8).contains(&parts.len()), "{} parts", parts.len());
    let mut final_version = [0, 0];
    for part in &parts {
        assert_eq!(fragments::split(&part.pack(), 1).unwrap().len(), 1);
        for deltas in deltas_of(part) {
            let speaker = usize::from(deltas.id == id(2));
            assert_eq!(deltas.from_version, final_version[speaker]);
            final_version[speaker] = deltas.final_version();
        }
    }
    assert_eq!(final_version, [12, 3]);
}

#[test]
fn more_deltas_than_a_speaker_sends_at_once_are_refused() {
    let whole = Message::Ack {
        deltas: vec![deltas(1, 12, 450)],
    };
    for part in whole.clone().split() {
        assert_eq!(Message::unpack(&part.pack()), Ok(part));
    }
    assert_eq!(Message::unpack(&whole.pack()), Err(MalformedMessage));
}

#[test]
fn no_more_is_sent_in_one_go_than_a_receiver_can_buffer() {
    let deltas = vec![deltas(1, 160, 450)];
    assert_eq!(Message::Ack { deltas }.split().len(), PARTS_MAX);
}

#[test]
fn the_digest_of_thirty_speakers_fits_into_one_datagram() {
    let digest = (1..=30).map(entry).collect();
    let cluster = "ferrolb".to_owned();
    let packed = Message::Syn { digest, cluster }.pack();
    assert_eq!(fragments::split(&packed, 1).unwrap().len(), 1);
}

#[test]
fn only_messages_of_larger_clusters_are_compressed() {
    let is_compressed = |speakers| {
        let digest = (1..=speakers).map(entry).collect();
        let cluster = "ferrolb".to_owned();
        Message::Syn { digest, cluster }.pack()[0] == 1
    };
    assert_eq!([3, 10].map(is_compressed), [false, true]);
}

#[test]
fn versions_that_would_make_chitchat_panic_are_refused() {
    let read = |deltas: NodeDelta| {
        Message::read_own(
            &Message::Ack {
                deltas: vec![deltas],
            }
            .write(),
        )
    };
    assert!(read(deltas(1, 2, 1)).is_ok());
    let mut falling = deltas(1, 2, 1);
    falling.changes[1].version = 1;
    let mut endless = deltas(1, 2, 1);
    endless.changes[1].version = u64::MAX;
    let mut lower = deltas(1, 2, 1);
    lower.max_version = Some(1);
    for made_up in [falling, endless, lower] {
        assert_eq!(read(made_up), Err(MalformedMessage));
    }
}

#[test]
fn a_small_datagram_that_unpacks_to_much_is_refused() {
    let bomb = zstd::bulk::compress(&vec![0; 1 << 24], 1).unwrap();
    assert!(bomb.len() < 1_232);
    let packed = [&[1], &bomb[..]].concat();
    assert_eq!(Message::unpack(&packed), Err(MalformedMessage));
    let block = zstd::bulk::compress(&[0; 65_535], 1).unwrap();
    let mut blocks = vec![0x53, 0xB0, 0, 2];
    for _ in 0..20 {
        blocks.push(1);
        blocks.extend(u16::try_from(block.len()).unwrap().to_le_bytes());
        blocks.extend(&block);
    }
    blocks.push(0);
    let packed = [&[0], &blocks[..]].concat();
    assert_eq!(Message::unpack(&packed), Err(MalformedMessage));
}

#[test]
fn the_own_chitchat_may_say_more_than_others_may() {
    let deltas = (1..=8).map(|number| deltas(number, 160, 450)).collect();
    let message = Message::Ack { deltas };
    assert_eq!(Message::read_own(&message.write()), Ok(message.clone()));
    assert_eq!(Message::unpack(&message.pack()), Err(MalformedMessage));
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let kinds = (0..3).map(|kind| [&[0x53, 0xB0, 0, kind], &bytes[..]].concat());
        for message in kinds {
            let _ = Message::read_own(&message);
        }
        let _ = Message::unpack(&bytes);
    }

    #[test]
    fn a_message_with_one_wrong_byte_never_panics(at in 0_usize..400, byte in any::<u8>()) {
        let digest = vec![entry(1), entry(2)];
        let mut bytes = Message::SynAck { digest, deltas: vec![deltas(3, 3, 40)] }.write();
        let at = at % bytes.len();
        bytes[at] = byte;
        if let Ok(message) = Message::read_own(&bytes) {
            prop_assert_eq!(Message::read_own(&message.write()), Ok(message.clone()));
            message.split();
        }
    }
}
