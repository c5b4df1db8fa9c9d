//! What `make fuzz` searches for as long as it is allowed, tried for some seconds: each
//! property of `fuzz/properties` on all seeds, and on thousands of mutations of them that are
//! the same in every run. Overflow and debug assertions are on.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    reason = "every line here is a test"
)]

#[path = "../../../../fuzz/properties/annotations.rs"]
mod annotations;
#[path = "../../../../fuzz/properties/config.rs"]
mod config;
#[path = "../../../../fuzz/properties/datagrams.rs"]
mod datagrams;
#[path = "../../../../fuzz/properties/frames.rs"]
mod frames;
#[path = "../../../../fuzz/properties/gossip.rs"]
mod gossip;

use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

use ferrolb_speaker::gossip::is_message;
use rand::{Rng, RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

const MUTATIONS: usize = 3_000;
/// Changes in one mutation at most.
const CHANGES: usize = 4;

fn seeds(target: &str) -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz/seeds");
    let files = fs::read_dir(folder.join(target)).expect("seeds");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    let seeds = paths.iter().map(|path| fs::read(path).expect("a seed"));
    seeds.collect()
}

/// Overwrites, cuts, doubles, or joins with another seed.
fn mutate(input: &mut Vec<u8>, seeds: &[Vec<u8>], random: &mut XorShiftRng) {
    let place = random.random_range(0..=input.len());
    let end = (place + random.random_range(0..16)).min(input.len());
    match random.random_range(0..6) {
        0 => input.truncate(place),
        1 => drop(input.drain(place..end)),
        2 => {
            let doubled = input[place..end].repeat(random.random_range(1..40));
            input.splice(place..place, doubled);
        }
        3 => {
            let other = &seeds[random.random_range(0..seeds.len())];
            let from = random.random_range(0..=other.len());
            input.splice(place.., other[from..].iter().copied());
        }
        _ => {
            let byte = random.next_u32() as u8;
            input[place..end]
                .iter_mut()
                .take(2)
                .for_each(|target| *target = byte);
        }
    }
}

/// Tries a property; an input that breaks it is shown so that it can become a seed.
fn try_all(target: &str, check: fn(&[u8])) {
    let seeds = seeds(target);
    assert!(!seeds.is_empty());
    let mut random = XorShiftRng::seed_from_u64(7);
    for seed in &seeds {
        check(seed);
        for _ in 0..MUTATIONS {
            let mut input = seed.clone();
            for _ in 0..random.random_range(1..=CHANGES) {
                mutate(&mut input, &seeds, &mut random);
            }
            if catch_unwind(|| check(&input)).is_err() {
                let text = input.escape_ascii();
                panic!("save this to fuzz/seeds/{target}: printf '%b' \"{text}\"");
            }
        }
    }
}

/// As the fuzzer does for properties of texts.
fn of_text(input: &[u8], check: fn(&str)) {
    check(&String::from_utf8_lossy(input));
}

#[test]
fn no_frame_breaks_its_parser() {
    try_all("frames", frames::check);
}

#[test]
fn no_datagram_breaks_its_reader() {
    // Otherwise the mutations would be refused at once.
    assert!(seeds("datagrams").iter().all(|seed| is_message(seed)));
    try_all("datagrams", datagrams::check);
}

#[test]
fn no_configuration_breaks_its_reader() {
    try_all("config", |input| of_text(input, config::check));
}

#[test]
fn no_gossip_value_breaks_its_reader() {
    try_all("gossip", |input| of_text(input, gossip::check));
}

#[test]
fn no_annotation_breaks_its_reader() {
    try_all("annotations", |input| of_text(input, annotations::check));
}
