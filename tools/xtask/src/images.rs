//! `cargo xtask images`: the two images that users install, as OCI archives for each
//! architecture in `target/images`, made without a container engine. Beside it lie the
//! image's files alone, from which `deploy/image/Dockerfile` makes the same image. With
//! `--quick` the same image in a fraction of the time, larger, and the sample workload.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use ferrolb_image::bird;
use ferrolb_image::product::{self, Image, Product, Profile};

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
    let triple = architecture.triple();
    let status = product::dist_command(triple, commit, &cargo_home()?)
        .status()
        .context("cannot start cargo")?;
    ensure!(
        status.success(),
        "cargo build failed ({status}); is the target installed? rustup target add {triple}"
    );
    let programs = Image::Ferrolb.products().iter();
    let programs = programs.map(|product| product.program(triple, Profile::Dist));
    let mut spec = Image::Ferrolb.spec(programs);
    spec.labels = product::labels(commit);
    let folder = product::target_dir().join("images");
    let name = architecture.name();
    let archive = folder.join(format!("ferrolb-{name}.tar"));
    ferrolb_image::build(&spec, &archive)?;
    ferrolb_image::write_files(&spec, &folder.join(format!("files-{name}.tar")))?;
    Ok(format!(
        "{}\n{}",
        archive.display(),
        assemble_bgp(architecture, commit)?.display()
    ))
}

fn assemble_bgp(architecture: Architecture, commit: Option<&str>) -> Result<PathBuf> {
    let name = architecture.name();
    let status = bird::fetch_command(name)
        .status()
        .context("cannot start tools/bird.sh")?;
    ensure!(status.success(), "tools/bird.sh failed ({status})");
    let mut spec = Image::Bgp.spec([Product::Bgp.program(architecture.triple(), Profile::Dist)]);
    spec.files.extend(bird::files(name)?);
    spec.labels = product::labels(commit);
    // The packages have many licences, which /usr/share/doc lists.
    spec.labels.remove("org.opencontainers.image.licenses");
    let archive = product::target_dir().join(format!("images/ferrolb-bgp-{name}.tar"));
    ferrolb_image::build(&spec, &archive)?;
    Ok(archive)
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
