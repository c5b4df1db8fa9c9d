//! `make chaos`: faults in the lab, alone and in pairs, and which promises they break.

use anyhow::{Result, ensure};
use ferrolb_lab::chaos::{Cell, Chaos, Faults, Outcome};
use ferrolb_lab::interrupt;

use crate::figures::Table;
use crate::say;
use crate::testbed::Testbed;

/// Pairs that are tried if nothing is chosen.
const PAIRS: u64 = 20;

/// What to try.
#[derive(Debug, clap::Args)]
pub(crate) struct ChaosArgs {
    /// Faults, separated by commas, or by `+` if they happen together [default: each, and 20 pairs].
    #[arg(long, value_delimiter = ',')]
    faults: Vec<String>,
    /// Number of random pairs of faults, each with a seed of its own.
    #[arg(long)]
    pairs: Option<u64>,
    /// Seed of the first pair, and of all that is random in the others.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

impl ChaosArgs {
    fn cells(&self) -> Result<Vec<Cell>> {
        let faults = Faults::read()?;
        let (mut cells, pairs) = match (self.faults.as_slice(), self.pairs) {
            ([], None) => (faults.each(self.seed), PAIRS),
            (chosen, pairs) => {
                let cells = chosen.iter().map(|names| faults.named(names, self.seed));
                (cells.collect::<Result<_, _>>()?, pairs.unwrap_or(0))
            }
        };
        cells.extend((0..pairs).map(|number| faults.pair(self.seed + number)));
        Ok(cells)
    }
}

/// Tries all, prints the table and what was broken; an error if anything was.
pub(crate) fn run(args: &ChaosArgs) -> Result<()> {
    let cells = args.cells()?;
    let head = ["faults", "seed", "silence, ms", "two owners, ms", "moved"];
    let (mut table, mut broken) = (Table::new(1, &head), Vec::new());
    let mut scene = None;
    for cell in &cells {
        let mut row = vec![cell.to_string(), cell.seed.to_string()];
        let found = match play(&mut scene, cell) {
            Ok(outcome) => {
                let times = [outcome.silence, outcome.overlap];
                row.extend(times.map(|time| time.as_millis().to_string()));
                row.push(outcome.moved.to_string());
                outcome.broken
            }
            Err(error) => {
                scene = None;
                vec![format!("{error:#}")]
            }
        };
        if interrupt::happened() {
            break;
        }
        say::note(&row.join("  "));
        found.iter().for_each(|what| say::note(what));
        table.row(row);
        let again = format!("--faults {cell} --seed {}", cell.seed);
        broken.extend(found.iter().map(|what| format!("{again}: {what}")));
    }
    drop(scene);
    for line in table.lines().iter().chain(&broken) {
        say::print(line);
    }
    interrupt::check()?;
    ensure!(broken.is_empty(), "{} promises were broken", broken.len());
    Ok(())
}

/// Tries one cell, if need be in a new lab.
fn play(slot: &mut Option<(Chaos, Testbed)>, cell: &Cell) -> Result<Outcome> {
    let (chaos, _) = match slot {
        Some(scene) => scene,
        None => {
            let testbed = Testbed::up(3)?;
            slot.insert((Chaos::begin(&testbed.lab)?, testbed))
        }
    };
    Ok(chaos.play(cell)?)
}
