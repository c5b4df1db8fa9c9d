//! Every short sequence of faults on three nodes and one IP: speakers and machines end and
//! return, links and gossip are cut, messages are lost and overtake each other.
//!
//! `FERROLB_SIM_DEPTH` is the number of faults in the longest sequences, and `FERROLB_SIM_ORDERS`
//! in how many orders the messages of each arrive; `make explore` tries more than usual. Sequences
//! are numbered from the shortest, and their numbers are their seeds.

use std::panic::catch_unwind;
use std::time::Duration;

use rand::SeedableRng;
use rand_xorshift::XorShiftRng;

use crate::harness::fault::Fault;
use crate::harness::replay::{Limits, check, on_many_seeds};
use crate::harness::scene::INTERVAL;
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

const DEPTH: &str = "FERROLB_SIM_DEPTH";
const ORDERS: &str = "FERROLB_SIM_ORDERS";
const STATIONS: usize = 3;

const LIMITS: Limits = Limits {
    two: ONE,
    none: ONE.saturating_mul(3),
};

/// The pauses between two faults. Sequences of two have the first one only, and each further
/// fault adds one to choose from.
const PAUSES: [Duration; 3] = [
    // While the fault before is being dealt with,
    Duration::from_millis(130),
    // once that is done,
    Duration::from_millis(450),
    // and before any node has noticed it.
    Duration::from_millis(30),
];

/// How long a machine needs at least until its next speaker starts.
const BOOT: Duration = Duration::from_secs(1);

/// A fault that begins or ends.
type Disturbance = fn(bool) -> Fault;

/// What can happen to messages, for one round of gossip or one hello.
const MESSAGES: [(Disturbance, Duration); 3] = [
    (Fault::GossipLost, INTERVAL),
    (Fault::FramesLost, Duration::from_millis(25)),
    (Fault::Reordered, INTERVAL),
];

type Script = Vec<(Duration, Fault)>;

/// Every sequence of up to `depth` faults, the shortest first.
fn scripts(depth: usize) -> Vec<Script> {
    let pauses = PAUSES.into_iter().take(depth.saturating_sub(1));
    let pauses: Vec<Duration> = pauses.collect();
    let mut longest = vec![Script::new()];
    let mut all = longest.clone();
    for _ in 0..depth {
        let longer = longest
            .iter()
            .flat_map(|sequence| continued(sequence, &pauses));
        longest = longer.collect();
        all.extend_from_slice(&longest);
    }
    all
}

/// A sequence with one more fault, each possible one after each of the pauses.
fn continued(script: &[(Duration, Fault)], pauses: &[Duration]) -> Vec<Script> {
    let begins: Vec<Duration> = match script.last() {
        Some((end, _)) => pauses.iter().map(|pause| *end + *pause).collect(),
        None => vec![Duration::ZERO],
    };
    let mut all = Vec::new();
    for begin in begins {
        let faults = (0..STATIONS).flat_map(|station| faults_of(station, script));
        let faults = faults.map(|(delay, fault)| vec![(begin + delay, fault)]);
        // While nothing is being decided, the next message makes up for a lost one.
        let messages = MESSAGES.iter().filter(|_| !script.is_empty());
        let messages =
            messages.map(|(fault, time)| vec![(begin, fault(true)), (begin + *time, fault(false))]);
        all.extend(faults.chain(messages).map(|more| [script, &more].concat()));
    }
    all
}

/// The faults of a station that change something after the ones before, and how long each takes.
fn faults_of(station: usize, before: &[(Duration, Fault)]) -> Vec<(Duration, Fault)> {
    let count = |fault: Fault| {
        before
            .iter()
            .filter(|(_, earlier)| *earlier == fault)
            .count()
    };
    let toggled = |cut, healed| {
        if count(cut) == count(healed) {
            cut
        } else {
            healed
        }
    };
    let carrier = toggled(
        Fault::Carrier(station, false),
        Fault::Carrier(station, true),
    );
    let gossip = toggled(
        Fault::Gossip(station, station + 1),
        Fault::Gossip(station, 0),
    );
    let (kill, stop) = (Fault::Kill(station), Fault::Stop(station));
    let (off, start) = (Fault::Off(station), Fault::Start(station));
    let mut latest = before.iter().rev().map(|(_, fault)| *fault);
    let faults = match latest.find(|latest| [kill, stop, off, start].contains(latest)) {
        Some(Fault::Off(_)) => return vec![(BOOT, start)],
        Some(Fault::Kill(_) | Fault::Stop(_)) => vec![start, off, carrier],
        _ => vec![kill, stop, off, carrier, gossip],
    };
    let faults = faults.into_iter();
    faults.map(|fault| (Duration::ZERO, fault)).collect()
}

/// Plays a sequence, always from the same state, and waits until an IP without an owner is
/// noticed, even if it was lost some time after the last fault. The messages arrive in the order
/// with this number.
fn play(script: &[(Duration, Fault)], order: u64) -> Result<(), String> {
    let mut world = World::settled(STATIONS, 1, 1);
    world.rng = XorShiftRng::seed_from_u64(order);
    world.play(script);
    let limits = limits(script);
    world.run(limits.none + ONE);
    check(&world, script, limits)
}

/// A link that regains carrier is delayed for up to 35 seconds unless gossip works. A station without
/// gossip cannot tell its peers that it has withdrawn, and it still replies to their hellos. That is a
/// known limit (ARCHITECTURE.md).
fn limits(script: &[(Duration, Fault)]) -> Limits {
    let has = |fault: Fault| script.iter().any(|(_, earlier)| *earlier == fault);
    let is_delayed =
        |station| has(Fault::Gossip(station, station + 1)) && has(Fault::Carrier(station, true));
    if (0..STATIONS).any(is_delayed) {
        Limits {
            none: LIMITS.none + Duration::from_secs(35),
            ..LIMITS
        }
    } else {
        LIMITS
    }
}

#[test]
fn one_node_answers_after_every_short_sequence_of_faults() {
    let number = |name: &str, usual: u64| {
        let text = std::env::var(name).ok();
        text.map_or(usual, |text| text.parse().expect("a number"))
    };
    let (depth, orders) = (number(DEPTH, 2), number(ORDERS, 1));
    let scripts = scripts(usize::try_from(depth).unwrap_or(0));
    let count = u64::try_from(scripts.len()).unwrap_or(u64::MAX);
    on_many_seeds(count, |seed| {
        // The sequence without any fault is the last one.
        let script = &scripts[usize::try_from(seed).unwrap_or(0) % scripts.len()];
        let outcome = catch_unwind(|| (1..=orders).try_for_each(|order| play(script, order)));
        let outcome = outcome.unwrap_or_else(|_| Err(format!("panic; faults: {script:?}")));
        outcome.map_err(|failure| format!("{failure}\n{DEPTH} was {depth}"))
    });
}
