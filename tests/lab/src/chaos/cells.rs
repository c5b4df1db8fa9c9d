//! The faults that `faults.sh` lists, and which of them happen together.

use std::collections::BTreeSet;
use std::fmt;
use std::process::Command;
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::error::LabError;
use crate::host::run;
use crate::lab::Lab;
use crate::tools;

/// All faults, in the order in which several begin.
#[derive(Debug)]
pub struct Faults(Vec<Fault>);

/// One fault, and what may happen to IPs meanwhile.
#[derive(Debug, Clone)]
pub(super) struct Fault {
    pub(super) name: String,
    /// The IPs may move to other nodes.
    pub(super) moves: bool,
    /// The IPs have an owner on each side of the LAN.
    pub(super) splits: bool,
    /// The other nodes cannot reach the node, so its pods may be marked not ready.
    pub(super) cuts_off: bool,
    /// For how long nobody may answer.
    pub(super) silence: Duration,
}

/// Faults that happen together, and the seed of all that is random.
#[derive(Debug)]
pub struct Cell {
    pub(super) faults: Vec<Fault>,
    /// The same seed gives the same times, and chooses the nodes in the same way.
    pub seed: u64,
}

impl Faults {
    pub fn read() -> Result<Self, LabError> {
        let list = run::output(&mut script(None, &["list"]))?;
        let faults: Option<Vec<Fault>> = list.lines().map(fault).collect();
        faults.map(Self).ok_or_else(|| LabError::UnexpectedAnswer {
            origin: "the list of faults".to_owned(),
            answer: list,
        })
    }

    /// Each fault alone.
    #[must_use]
    pub fn each(&self, seed: u64) -> Vec<Cell> {
        let indices = 0..self.0.len();
        indices.map(|index| self.cell([index], seed)).collect()
    }

    /// The faults with these names, joined by `+`.
    pub fn named(&self, names: &str, seed: u64) -> Result<Cell, LabError> {
        let index = |name: &str| {
            let index = self.0.iter().position(|fault| fault.name == name);
            index.ok_or_else(|| LabError::UnknownFault {
                name: name.to_owned(),
                known: self.names(),
            })
        };
        let indices: Result<BTreeSet<usize>, _> = names.split('+').map(index).collect();
        Ok(self.cell(indices?, seed))
    }

    fn names(&self) -> String {
        let names: Vec<&str> = self.0.iter().map(|fault| fault.name.as_str()).collect();
        names.join(", ")
    }

    /// Two faults that the seed chooses.
    #[must_use]
    pub fn pair(&self, seed: u64) -> Cell {
        let count = self.0.len();
        let first = pick(seed, "first", count);
        let second = (first + 1 + pick(seed, "second", count - 1)) % count;
        self.cell(BTreeSet::from([first, second]), seed)
    }

    fn cell(&self, indices: impl IntoIterator<Item = usize>, seed: u64) -> Cell {
        let faults = indices.into_iter().map(|index| self.0[index].clone());
        let faults = faults.collect();
        Cell { faults, seed }
    }
}

impl Cell {
    /// For how long nobody may answer.
    pub(super) fn longest_silence(&self) -> Duration {
        self.faults.iter().map(|fault| fault.silence).sum()
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self
            .faults
            .iter()
            .map(|fault| fault.name.as_str())
            .collect();
        f.write_str(&names.join("+"))
    }
}

/// A command of `faults.sh`, if need be in a lab. Should it hang, it ends after five minutes.
pub(super) fn script(lab: Option<&Lab>, words: &[&str]) -> Command {
    let mut command = run::words("timeout --foreground 300 bash");
    command.arg(tools::checkout().join("tests/lab/src/chaos/faults.sh"));
    if let Some(dirs) = lab.map(Lab::dirs) {
        command.env("LAB", dirs.lab_binary());
        command.env("LAB_DIR", dirs.root());
    }
    command.args(words);
    command
}

/// A number below `end` that depends only on the seed and on what it is for.
pub(super) fn pick(seed: u64, purpose: &str, end: usize) -> usize {
    let digest = Sha256::digest(format!("{seed} {purpose}"));
    let bytes = digest.iter().take(7);
    bytes.fold(0_usize, |number, byte| (number << 8) | usize::from(*byte)) % end
}

/// A line of the list.
fn fault(line: &str) -> Option<Fault> {
    let mut words = line.split(' ');
    let (name, ips, seconds) = (words.next()?, words.next()?, words.next()?);
    Some(Fault {
        name: name.to_owned(),
        moves: ips != "stays",
        splits: ips == "splits",
        cuts_off: ["lost", "splits"].contains(&ips),
        silence: Duration::from_secs(seconds.parse().ok()?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_can_be_repeated_by_its_seed_or_its_names() {
        let faults = Faults::read().unwrap();
        for seed in 0..100 {
            let pair = faults.pair(seed).to_string();
            assert_eq!(pair.split('+').count(), 2, "{pair}");
            assert_eq!(faults.pair(seed).to_string(), pair);
            assert_eq!(faults.named(&pair, seed).unwrap().to_string(), pair);
        }
    }
}
