//! `make bench-restart`: what do clients notice while speakers are restarted, killed and
//! upgraded, and nodes rebooted? Established connections most of all.

mod events;
mod results;
mod rows;
mod scene;
mod traffic;
mod versions;

use anyhow::{Result, ensure};
use clap::ValueEnum;
use ferrolb_lab::interrupt;

use self::results::Outcome;
use self::rows::Row;
use self::scene::Scene;
use crate::say;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct RestartArgs {
    /// Rows to measure, separated by commas [default: all].
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<Row>,
    /// Seconds for which clients are watched after a node has returned.
    #[arg(long, default_value_t = 60)]
    stay: u64,
    /// Tag or commit of the release to upgrade from. The default is the previous release.
    #[arg(long, default_value = ferrolb_lab::tools::PREVIOUS_RELEASE)]
    from: String,
}

/// Measures the rows and prints the table.
///
/// # Errors
/// Also when two releases did not work together.
pub(crate) fn run(args: &RestartArgs) -> Result<()> {
    let mut rows = match args.rows.as_slice() {
        [] => Row::value_variants().to_vec(),
        chosen => chosen.to_vec(),
    };
    // The rows that move IPs come last.
    rows.sort();
    rows.dedup();
    let mut table = results::table();
    let mut scene = None;
    let mut apart = Vec::new();
    for row in rows {
        say::note(row.label());
        let outcome = measure(&mut scene, row, args);
        let is_answered = outcome.as_ref().is_ok_and(Outcome::is_answered);
        if row.mixes_releases() && !is_answered {
            apart.push(row.label());
        }
        let cells = match outcome {
            Ok(outcome) => outcome.cells(),
            Err(error) => {
                say::note(&format!("{}: {error:#}", row.label()));
                // The next row gets a new lab.
                scene = None;
                vec!["failed".to_owned()]
            }
        };
        say::note(&cells.join("  "));
        table.row([vec![row.label().to_owned()], cells].concat());
        if interrupt::happened() {
            break;
        }
    }
    drop(scene);
    for line in table.lines() {
        say::print(&line);
    }
    interrupt::check()?;
    let apart = apart.join(", ");
    ensure!(apart.is_empty(), "clients lost something: {apart}");
    Ok(())
}

fn measure(slot: &mut Option<Scene>, row: Row, args: &RestartArgs) -> Result<Outcome> {
    let scene = match slot {
        Some(scene) => scene,
        None => slot.insert(Scene::up()?),
    };
    match row {
        Row::Roll => events::rolled(scene),
        Row::Kill => events::killed_in_turn(scene),
        Row::Loop => events::killed_repeatedly(scene),
        Row::NoApi => events::killed_without_api(scene),
        Row::Return => events::returned(scene, args.stay),
        Row::Reboot => events::rebooted(scene),
        Row::Death => events::died_while_restarting(scene),
        Row::Stop => events::stopped_without_ips(scene),
        Row::Upgrade => versions::upgraded(scene, &args.from),
        Row::Downgrade => versions::downgraded(scene, &args.from),
    }
}
