//! `cargo xtask images`: the two images that users install, as OCI archives for each
//! architecture in `target/images`, made without a container engine. With `--quick` the same
//! image in a fraction of the time, larger, and the sample workload.
//!
//! `cargo xtask layer`: the files of one image, for the `Dockerfile`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use ferrolb_image::product::{self, Image, Product, Profile};
use ferrolb_image::{ImageSpec, bird};

/// An architecture, in the words of the image specification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Architecture {
    /// x86-64.
    Amd64,
    /// 64-bit ARM.
    Arm64,
}

impl Architecture {
    fn host() -> Self {
        if cfg!(target_arch = "aarch64") {
            Self::Arm64
        } else {
            Self::Amd64
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    /// Programs for users are linked with musl, which comes with Rust: the result does not
    /// depend on the C library of the machine that builds.
    fn triple(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-unknown-linux-musl",
            Self::Arm64 => "aarch64-unknown-linux-musl",
        }
    }
}

/// Builds the programs and their image for each architecture (none given: this machine's);
/// returns one path a line.
pub(crate) fn build(architectures: &[Architecture]) -> Result<String> {
    let commit = commit();
    let host = [Architecture::host()];
    let architectures = match architectures {
        [] => &host,
        chosen => chosen,
    };
    let archives = architectures
        .iter()
        .map(|architecture| build_one(*architecture, commit.as_deref()));
    Ok(archives.collect::<Result<Vec<_>>>()?.join("\n"))
}

fn build_one(architecture: Architecture, commit: Option<&str>) -> Result<String> {
    let images = [Image::Ferrolb, Image::Bgp];
    compile(&images.map(Image::products).concat(), architecture, commit)?;
    let mut archives = Vec::new();
    for image in images {
        let name = format!("{}-{}.tar", image.name(), architecture.name());
        let archive = product::target_dir().join("images").join(name);
        ferrolb_image::build(&assemble(image, architecture, commit)?, &archive)?;
        archives.push(archive.display().to_string());
    }
    Ok(archives.join("\n"))
}

/// Builds the programs of one image, and writes the image's files as a tar archive.
pub(crate) fn build_layer(
    image: Image,
    architecture: Architecture,
    commit: Option<&str>,
    archive: &Path,
) -> Result<()> {
    compile(image.products(), architecture, commit)?;
    let spec = assemble(image, architecture, commit)?;
    Ok(ferrolb_image::write_files(&spec, archive)?)
}

fn compile(products: &[Product], architecture: Architecture, commit: Option<&str>) -> Result<()> {
    let triple = architecture.triple();
    let status = product::dist_command(products, triple, commit, &cargo_home()?)
        .status()
        .context("cannot start cargo")?;
    ensure!(
        status.success(),
        "cargo build failed ({status}); is the target installed? rustup target add {triple}"
    );
    Ok(())
}

/// The image of the compiled programs. Downloads BIRD for the image that contains it.
fn assemble(image: Image, architecture: Architecture, commit: Option<&str>) -> Result<ImageSpec> {
    let products = image.products().iter();
    let programs = products.map(|product| product.program(architecture.triple(), Profile::Dist));
    let mut spec = image.spec(programs);
    spec.labels = product::labels(image, commit);
    if image == Image::Bgp {
        let status = bird::fetch_command(architecture.name())
            .status()
            .context("cannot start tools/bird.sh")?;
        ensure!(status.success(), "tools/bird.sh failed ({status})");
        spec.files.extend(bird::files(architecture.name())?);
    }
    Ok(spec)
}

/// Builds the product's image and the sample workload's image for this machine, as quickly as the lab
/// does. Returns one path a line.
pub(crate) fn build_quickly() -> Result<String> {
    let version = Command::new("rustc")
        .args(["--version", "--verbose"])
        .output()
        .context("cannot start rustc")?;
    let version = String::from_utf8(version.stdout)?;
    let triple = product::host_triple(&version).context("rustc names no host")?;
    let images = [Image::Ferrolb, Image::Echo];
    let products = images.iter().flat_map(|image| image.products());
    let products: Vec<_> = products.copied().collect();
    let status = product::build_command(&products, triple, Profile::Quick).status();
    let status = status.context("cannot start cargo")?;
    ensure!(status.success(), "cargo build failed ({status})");
    let archives = images.map(|image| assemble_quick(image, triple));
    Ok(archives.into_iter().collect::<Result<Vec<_>>>()?.join("\n"))
}

fn assemble_quick(image: Image, triple: &str) -> Result<String> {
    let programs = image.products().iter();
    let programs = programs.map(|product| product.program(triple, Profile::Quick));
    let spec = image.spec(programs);
    let folder = product::target_dir().join("images/quick");
    let archive = folder.join(format!("{}.tar", image.name()));
    ferrolb_image::build(&spec, &archive)?;
    Ok(archive.display().to_string())
}

/// The commit of the checkout, marked if files were changed since; none outside of git.
fn commit() -> Option<String> {
    let describe = [
        "describe",
        "--always",
        "--dirty",
        "--abbrev=12",
        "--exclude=*",
    ];
    let output = Command::new("git")
        .args(describe)
        .current_dir(product::checkout())
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    let text = text.trim();
    (output.status.success() && !text.is_empty()).then(|| text.to_owned())
}

fn cargo_home() -> Result<PathBuf> {
    let chosen = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let default = || std::env::home_dir().map(|home| home.join(".cargo"));
    chosen.or_else(default).context("no home directory")
}
