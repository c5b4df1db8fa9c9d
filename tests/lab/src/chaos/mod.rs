//! Faults in a running lab, alone or several at once, while a station on the LAN sees which
//! nodes answer for the IPs of some Services. `faults.sh` has the faults; a seed decides all
//! that is random.

mod cells;
mod record;
mod station;

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

pub use self::cells::{Cell, Faults};
use self::cells::{Fault, pick, script};
use self::record::Owners;
pub use self::station::{Watch, flood};
use crate::clients::observe;
use crate::cluster::ferrolb;
use crate::error::LabError;
use crate::host::{run, wait};
use crate::lab::Lab;
use crate::plan;
use crate::scenarios::failed_nodes;

/// The namespace of the Services.
pub const NAMESPACE: &str = "chaos";
/// How many of them are watched.
const WATCHED: u8 = 6;
/// How long two nodes may answer for an IP on one LAN: the time to notice a failure, and much
/// more, since the machine may be loaded.
const OVERLAP: Duration = Duration::from_secs(2);
/// How long it may take until each IP has one owner.
const SETTLE: Duration = Duration::from_secs(60);

/// A lab with Services whose IPs are watched.
pub struct Chaos {
    lab: Lab,
    watch: Watch,
}

/// What was noticed of some faults.
#[derive(Debug)]
pub struct Outcome {
    /// The longest time in which no node answered for an IP.
    pub silence: Duration,
    /// The longest time in which several did, on one LAN.
    pub overlap: Duration,
    /// IPs with another owner than before.
    pub moved: usize,
    /// The promises that were broken.
    pub broken: Vec<String>,
    /// The faults whose rules in the switch dropped no frame. In a pair, one fault can hide the other.
    pub without_effect: Vec<String>,
}

/// The cluster when nothing happens.
struct Rest {
    owners: Owners,
    /// Of the Services, one a line.
    addresses: String,
    /// How often each speaker did not run for too long, one a line.
    stalls: String,
    /// The controllers' log lines about failed nodes.
    verdicts: BTreeSet<String>,
}

impl Rest {
    /// The former owner of each IP that has another owner later.
    fn moved_from(&self, later: &Self) -> Vec<u8> {
        let owners = self.owners.iter();
        let moved = owners.filter(|(ip, owner)| later.owners.get(ip) != Some(owner));
        moved.map(|(_, owner)| *owner).collect()
    }

    /// The nodes whose speakers stalled in between. A stall excuses moves from that node only.
    fn stalled_until(&self, later: &Self) -> Vec<u8> {
        let counters = (1..=u8::MAX).zip(self.stalls.lines().zip(later.stalls.lines()));
        // A speaker that was started again counts from zero.
        let rose = counters.filter(|(_, (before, now))| now != before && !now.ends_with(" 0"));
        rose.map(|(node, _)| node).collect()
    }
}

impl Chaos {
    /// Creates the Services, and the pools of their IPs.
    pub fn begin(lab: &Lab) -> Result<Self, LabError> {
        run::output(&mut script(Some(lab), &["setup"]))?;
        let service = |number| format!("watched-{number}");
        let ips =
            (1..=WATCHED).map(|number| observe::wait_for_ip(lab, NAMESPACE, &service(number)));
        Ok(Self {
            watch: Watch::start(lab, ips.collect::<Result<_, _>>()?)?,
            lab: lab.clone(),
        })
    }

    /// Lets the faults of a cell happen, and waits until everything is settled again.
    pub fn play(&self, cell: &Cell) -> Result<Outcome, LabError> {
        let before = self.settle()?;
        let _earlier = self.watch.take_worst();
        let (twice, without_effect) = self.happen(cell, &before.owners)?;
        let after = self.settle()?;
        let (silence, overlap) = self.watch.take_worst();
        let moved = before.moved_from(&after);
        let stalled = before.stalled_until(&after);
        let has_cause = moved.iter().all(|node| stalled.contains(node))
            || cell.faults.iter().any(|fault| fault.moves);
        let longest = cell.longest_silence();
        let same = after.addresses == before.addresses;
        let is_fair = after.verdicts.is_subset(&before.verdicts)
            || cell.faults.iter().any(|fault| fault.cuts_off);
        let promises = [
            (silence <= longest, format!("silence of {silence:.1?}")),
            (overlap <= OVERLAP, format!("two owners for {overlap:.1?}")),
            (has_cause, "IPs moved without a cause".into()),
            (
                twice.is_empty(),
                format!("two Services had {}", twice.trim()),
            ),
            (is_fair, "a reachable node counted as failed".into()),
            (same, "a Service has another address".into()),
        ];
        let broken = promises.into_iter().filter(|(holds, _)| !holds);
        Ok(Outcome {
            silence,
            overlap,
            moved: moved.len(),
            without_effect,
            broken: broken.map(|(_, what)| what).collect(),
        })
    }

    /// Begins the faults one after the other, the first at the owner of an IP and each at
    /// another node, and ends them. Returns the addresses that two Services had meanwhile, and
    /// the faults without an effect.
    fn happen(&self, cell: &Cell, owners: &Owners) -> Result<(String, Vec<String>), LabError> {
        let pick = |what: &str, end| pick(cell.seed, what, end);
        let pause = |what: &str, end| sleep(Duration::from_millis(pick(what, end) as u64));
        let Some((ip, owner)) = owners.iter().nth(pick("IP", owners.len())) else {
            return Ok(Default::default());
        };
        let nodes = (1..=self.lab.nodes()).cycle().skip(usize::from(*owner) - 1);
        let places: Vec<(&Fault, u8)> = cell.faults.iter().zip(nodes).collect();
        let act = |action: &str, (fault, node): &(&Fault, u8)| {
            let mut script = script(Some(&self.lab), &[action, &fault.name]);
            script.env("NODE", plan::node_name(*node));
            run::output(script.env("IP", ip.to_string()))
        };
        let (mut result, mut begun) = (Ok(String::new()), 0);
        while let Some(place) = places.get(begun).filter(|_| result.is_ok()) {
            // A fault that has begun only in part must end as well.
            begun += 1;
            result = act("begin", place);
            pause(&place.0.name, 1000);
        }
        sleep(Duration::from_millis(1500));
        pause("last", 3000);
        self.outlast(cell);
        // An API server that is down shows nothing.
        let twice = run::output(&mut script(Some(&self.lab), &["twice"]));
        let mut without_effect = Vec::new();
        for place in places[..begun].iter().rev() {
            result = result.and(act("end", place));
            if result
                .as_ref()
                .is_ok_and(|output| output.contains("dropped nothing"))
            {
                without_effect.push(place.0.name.clone());
            }
            if place.0.splits {
                self.watch.forgive_overlap();
            }
        }
        result.map(|_| (twice.unwrap_or_default(), without_effect))
    }

    /// Lets the faults go on until the speakers have coped with them, or are too late. Otherwise an
    /// outage that only a repair ends would pass for a short one.
    fn outlast(&self, cell: &Cell) {
        let is_split = cell.faults.iter().any(|fault| fault.splits);
        let is_served = || self.watch.is_served(is_split).then_some(());
        // The outcome shows if they were too late.
        let _late = wait::until("an owner of each IP", cell.longest_silence(), || {
            is_served().ok_or_else(String::new)
        });
    }

    /// Waits until everything is ready, and each IP has had one owner for a while.
    fn settle(&self) -> Result<Rest, LabError> {
        let show = |what| run::output(&mut script(Some(&self.lab), &[what]));
        ferrolb::wait(self.lab.dirs())?;
        show("wait")?;
        Ok(Rest {
            owners: wait::until("one owner of each IP", SETTLE, || self.watch.owners())?,
            addresses: show("addresses")?,
            stalls: show("stalls")?,
            verdicts: failed_nodes::verdicts(&self.lab)?,
        })
    }
}
