//! `cargo xtask`: the tasks of this repository that need more than a shell. Reads the
//! command line; each task has its file.

mod images;

use std::io::Write;

use anyhow::Result;
use clap::{Parser, Subcommand};

/// Tasks of the FerroLB repository.
#[derive(Parser)]
#[command(name = "xtask", bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Build the image with both programs as OCI archives and print their paths.
    Images {
        /// Architectures; without one, this machine's.
        architectures: Vec<images::Architecture>,
        /// Build in a fraction of the time, for trying it on this machine: larger programs,
        /// and the image of the sample workload too.
        #[arg(long, conflicts_with = "architectures")]
        quick: bool,
    },
}

fn main() -> Result<()> {
    match Cli::parse().task {
        Task::Images { quick: true, .. } => images::build_quickly().and_then(|lines| print(&lines)),
        Task::Images { architectures, .. } => {
            images::build(&architectures).and_then(|lines| print(&lines))
        }
    }
}

fn print(text: &str) -> Result<()> {
    Ok(writeln!(std::io::stdout(), "{text}")?)
}
