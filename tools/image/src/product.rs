//! The programs that go into images: their names, their images, the cargo command that builds them, and
//! their paths. Starts no process.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::ImageSpec;

/// The variable that tells the compiler which commit it builds.
const COMMIT: &str = "FERROLB_COMMIT";

/// A program of this workspace that goes into an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Product {
    Controller,
    Speaker,
    /// The optional second container of the speaker's pod.
    Forwarder,
    /// The program that drives BIRD.
    Bgp,
    /// The sample workload of the test lab.
    Echo,
}

impl Product {
    const ALL: [Self; 5] = [
        Self::Forwarder,
        Self::Bgp,
        Self::Controller,
        Self::Speaker,
        Self::Echo,
    ];

    /// The common name of package and program.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Controller => "ferrolb-controller",
            Self::Speaker => "ferrolb-speaker",
            Self::Forwarder => "ferrolb-forwarder",
            Self::Bgp => "ferrolb-bgp",
            Self::Echo => "ferrolb-echo",
        }
    }

    /// The file that [`build_command`] creates for a target triple.
    #[must_use]
    pub fn program(self, triple: &str, profile: Profile) -> PathBuf {
        let folder = target_dir().join(triple).join(profile.name());
        folder.join(self.name())
    }
}

/// How programs are built; see the profiles in Cargo.toml.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// In a fraction of the time, for trying them.
    Quick,
    /// As small as possible, for users.
    Dist,
}

impl Profile {
    fn name(self) -> &'static str {
        match self {
            Self::Quick => "quick",
            Self::Dist => "dist",
        }
    }
}

/// An image of this workspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Image {
    /// What users install: controller, speaker and forwarder.
    Ferrolb,
    /// The optional image with `ferrolb-bgp`; [`crate::bird`] has its other files.
    Bgp,
    /// The sample workload of the test lab.
    Echo,
}

impl Image {
    /// Every image.
    pub const ALL: [Self; 3] = [Self::Ferrolb, Self::Bgp, Self::Echo];

    /// The name without the registry.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Ferrolb => "ferrolb",
            Self::Bgp => "ferrolb-bgp",
            Self::Echo => "ferrolb-echo",
        }
    }

    #[must_use]
    pub fn products(self) -> &'static [Product] {
        match self {
            Self::Ferrolb => &[Product::Controller, Product::Speaker, Product::Forwarder],
            Self::Bgp => &[Product::Bgp],
            Self::Echo => &[Product::Echo],
        }
    }

    /// The image with these files of its programs. The kubelet needs a numeric user to check
    /// `runAsNonRoot`.
    #[must_use]
    pub fn spec(self, programs: impl IntoIterator<Item = PathBuf>) -> ImageSpec {
        ImageSpec {
            user: (self == Self::Ferrolb).then_some("65532:65532"),
            ..ImageSpec::of_programs(&self.reference(), programs)
        }
    }

    /// The name and tag, as in the manifests.
    #[must_use]
    pub fn reference(self) -> String {
        let version = env!("CARGO_PKG_VERSION");
        format!("ferrolb.local/{}:{version}", self.name())
    }
}

/// The labels of an image that users install; the `Dockerfile` sets the same.
#[must_use]
pub fn labels(image: Image, commit: Option<&str>) -> BTreeMap<String, String> {
    let labels = [
        ("title", "FerroLB"),
        (
            "description",
            "External IPs for Services of type LoadBalancer on bare-metal clusters",
        ),
        ("version", env!("CARGO_PKG_VERSION")),
        ("revision", commit.unwrap_or("unknown")),
    ];
    // BIRD's packages have many licences, which /usr/share/doc lists.
    let licence = (image == Image::Ferrolb).then_some(("licenses", env!("CARGO_PKG_LICENSE")));
    let named = |(name, value): (&str, &str)| {
        let name = format!("org.opencontainers.image.{name}");
        (name, value.to_owned())
    };
    labels.into_iter().chain(licence).map(named).collect()
}

/// The cargo command that builds in this checkout, still without what to build.
#[must_use]
pub fn cargo_build() -> Command {
    let mut command = Command::new("cargo");
    command
        .args(["build", "--quiet", "--target-dir"])
        .arg(target_dir())
        .current_dir(checkout());
    // Variables that cargo set for this program's own package: build scripts that depend
    // on them would cause a rebuild for each caller.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

/// The cargo command that builds these products for a target triple.
#[must_use]
pub fn build_command(products: &[Product], triple: &str, profile: Profile) -> Command {
    let mut command = cargo_build();
    command
        .args(["--target", triple])
        .args(["--profile", profile.name()]);
    // A static program runs in an image without any other file.
    command.env("RUSTFLAGS", "-C target-feature=+crt-static");
    // All packages, whichever are built: the features of the crates that they share depend on the
    // packages that are named, and with other features cargo builds these crates again.
    for product in Product::ALL {
        command.args(["--package", product.name()]);
    }
    for product in products {
        command.args(["--bin", product.name()]);
    }
    command
}

/// The command for the programs that users install. These programs contain the commit but no path of the
/// build machine, so the same sources give the same bytes everywhere.
#[must_use]
pub fn dist_command(
    products: &[Product],
    triple: &str,
    commit: Option<&str>,
    cargo_home: &Path,
) -> Command {
    let mut command = build_command(products, triple, Profile::Dist);
    let remap = |from: &Path, to: &str| format!("--remap-path-prefix={}={to}", from.display());
    let flags = [
        "-Ctarget-feature=+crt-static".to_owned(),
        remap(&checkout(), "ferrolb"),
        remap(cargo_home, "cargo"),
    ];
    command
        .arg("--locked")
        .env_remove("RUSTFLAGS")
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
    match commit {
        Some(commit) => command.env(COMMIT, commit),
        None => command.env_remove(COMMIT),
    };
    // ring and zstd have C code. Debian's gcc has this name both as a native and as a cross compiler.
    // Ubuntu's gcc would call checked functions, which only glibc has.
    let compiler = triple.replace("unknown-linux-musl", "linux-gnu-gcc");
    let suffix = triple.replace('-', "_");
    let linker = format!("CARGO_TARGET_{}_LINKER", suffix.to_uppercase());
    command
        .env(format!("CC_{suffix}"), compiler)
        .env(format!("CFLAGS_{suffix}"), "-U_FORTIFY_SOURCE")
        .env(linker, "rust-lld");
    command
}

/// The target triple of this machine, from the output of `rustc --version --verbose`.
#[must_use]
pub fn host_triple(rustc_version: &str) -> Option<&str> {
    let mut lines = rustc_version.lines();
    lines.find_map(|line| line.strip_prefix("host: "))
}

/// The root of the checkout that this was built from.
#[must_use]
pub fn checkout() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// Where cargo builds.
#[must_use]
pub fn target_dir() -> PathBuf {
    checkout().join("target")
}
