//! `cargo xtask`: the tasks of this repository that need more than a shell. Reads the
//! command line; each task has its file.

mod images;

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use ferrolb_image::product::Image;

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
    /// Build the files of one image as a tar archive, for the Dockerfile.
    Layer {
        /// ferrolb, ferrolb-bgp or ferrolb-echo.
        #[arg(value_parser = image_named)]
        image: Image,
        architecture: images::Architecture,
        /// The file to write.
        archive: PathBuf,
        /// The commit that the programs report with their version.
        #[arg(long)]
        commit: Option<String>,
    },
}

fn main() -> Result<()> {
    match Cli::parse().task {
        Task::Images { quick: true, .. } => images::build_quickly().and_then(|lines| print(&lines)),
        Task::Images { architectures, .. } => {
            images::build(&architectures).and_then(|lines| print(&lines))
        }
        Task::Layer {
            image,
            architecture,
            archive,
            commit,
        } => images::build_layer(image, architecture, commit.as_deref(), &archive),
    }
}

fn image_named(name: &str) -> Result<Image> {
    let image = Image::ALL.into_iter().find(|image| image.name() == name);
    image.with_context(|| format!("the images are {}", Image::ALL.map(Image::name).join(", ")))
}

fn print(text: &str) -> Result<()> {
    Ok(writeln!(std::io::stdout(), "{text}")?)
}
