//! Builds the Go programs, again only when go.mod, go.sum, sources or flags change.

use std::path::{Path, PathBuf};
use std::process::Command;

use sha2::{Digest, Sha256};

use super::{Tools, checkout, missing};
use crate::error::LabError;
use crate::host::packages::Packages;
use crate::host::progress::Progress;
use crate::host::{files, run};

/// Packages of one module that are built with the same flags.
#[derive(Debug)]
pub(super) struct Part {
    /// Its name in progress messages, and the name of its stamp file.
    name: &'static str,
    /// Directory of the module in the checkout.
    module: &'static str,
    /// Own source files in addition to go.mod and go.sum.
    sources: &'static [&'static str],
    /// `go build`, or `go test -c` for a test binary.
    verb: &'static str,
    packages: &'static [&'static str],
    /// Directory below the tools' directory.
    into: &'static str,
    /// File names of the programs.
    programs: &'static [&'static str],
    tags: &'static str,
    ldflags: &'static str,
    /// Linked against C libraries.
    cgo: bool,
    /// Build time without caches on two cores.
    takes: &'static str,
}

/// etcd and Kubernetes in one program. The version flags are required: without them nodes
/// report a meaningless version and `kubectl version` fails.
pub(super) const CONTROL_PLANE: Part = Part {
    name: "control-plane",
    module: "tests/control-plane",
    sources: &["main.go"],
    verb: "build",
    packages: &["."],
    into: "bin",
    programs: &["control-plane"],
    tags: "",
    ldflags: "-s -w -X k8s.io/component-base/version.gitVersion=v1.37.3 -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37",
    cgo: false,
    takes: "6 to 10 minutes",
};

/// etcd alone, for Kubernetes that was not built here. In one module with containerd, so that what
/// both need is compiled once.
pub(super) const ETCD: Part = Part {
    name: "etcd",
    module: "tests/node-runtime",
    sources: &[],
    verb: "build",
    packages: &["go.etcd.io/etcd/server/v3"],
    into: "etcd",
    programs: &["server"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "1 to 2 minutes",
};

/// containerd, its shim and client, without unused snapshotters.
pub(super) const CONTAINERD: Part = Part {
    name: "containerd",
    module: "tests/node-runtime",
    sources: &[],
    verb: "build",
    packages: &[
        "github.com/containerd/containerd/v2/cmd/containerd",
        "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
        "github.com/containerd/containerd/v2/cmd/ctr",
    ],
    into: "bin",
    programs: &["containerd", "containerd-shim-runc-v2", "ctr"],
    tags: "no_btrfs no_devmapper no_zfs no_aufs no_tracing",
    ldflags: "-s -w",
    cgo: false,
    takes: "1 to 2 minutes",
};

/// The three CNI plugins.
pub(super) const CNI: Part = Part {
    name: "cni",
    module: "tests/node-runtime",
    sources: &[],
    verb: "build",
    packages: &[
        "github.com/containernetworking/plugins/plugins/ipam/host-local",
        "github.com/containernetworking/plugins/plugins/main/bridge",
        "github.com/containernetworking/plugins/plugins/main/loopback",
    ],
    into: "cni",
    programs: &["host-local", "bridge", "loopback"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "10 seconds",
};

/// runc, with the C library that it needs for seccomp profiles, linked statically.
pub(super) const RUNC: Part = Part {
    name: "runc",
    module: "tests/node-runtime",
    sources: &[],
    verb: "build",
    packages: &["github.com/opencontainers/runc"],
    into: "bin",
    programs: &["runc"],
    tags: "seccomp netgo osusergo",
    ldflags: "-s -w -linkmode external -extldflags -static",
    cgo: true,
    takes: "20 seconds",
};

/// The pods' sandbox process.
pub(super) const PAUSE: Part = Part {
    name: "pause",
    module: "tests/node-runtime",
    sources: &["pause/main.go"],
    verb: "build",
    packages: &["./pause"],
    into: "bin",
    programs: &["pause"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "a few seconds",
};

/// MetalLB, from which the suite migrates a cluster.
pub(super) const METALLB: Part = Part {
    name: "metallb",
    module: "tests/metallb",
    sources: &[],
    verb: "build",
    packages: &[
        "go.universe.tf/metallb/controller",
        "go.universe.tf/metallb/speaker",
    ],
    into: "metallb",
    programs: &["controller", "speaker"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "2 to 4 minutes",
};

/// Kubernetes' own network specs.
pub(super) const SPECS: Part = Part {
    name: "e2e",
    module: "tests/control-plane",
    sources: &["e2e/e2e_test.go"],
    verb: "test -c -vet=off",
    packages: &["./e2e"],
    into: "conformance",
    programs: &["e2e.test"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "5 to 8 minutes",
};

/// The runner of these specs, the server in their pods, and their DNS server.
pub(super) const SPEC_PROGRAMS: Part = Part {
    name: "ginkgo",
    module: "tests/control-plane",
    sources: &["agnhost/main.go", "clusterdns/main.go"],
    verb: "build",
    packages: &[
        "github.com/onsi/ginkgo/v2/ginkgo",
        "./agnhost",
        "./clusterdns",
    ],
    into: "conformance",
    programs: &["ginkgo", "agnhost", "clusterdns"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "20 seconds",
};

/// ExternalDNS, with the providers of all clouds.
pub(super) const EXTERNAL_DNS: Part = Part {
    name: "external-dns",
    module: "tests/external-dns",
    sources: &[],
    verb: "build",
    packages: &["sigs.k8s.io/external-dns"],
    into: "bin",
    programs: &["external-dns"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "5 to 10 minutes",
};

/// The clients of the Ingress bench, and their application.
pub(super) const VISITORS: Part = Part {
    name: "visitors",
    module: "tests/visitors",
    sources: &["http.go", "main.go", "server.go", "udp.go", "websocket.go"],
    verb: "build",
    packages: &["."],
    into: "bin",
    programs: &["visitors"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "20 seconds",
};

/// flanneld, from the main file that [`super::flannel`] writes.
pub(super) const FLANNEL: Part = Part {
    name: "flannel",
    module: "tests/flannel",
    sources: &[],
    verb: "build",
    packages: &["../../target/lab-tools/flannel/flanneld.go"],
    into: "bin",
    programs: &["flanneld"],
    tags: "",
    ldflags: "-s -w",
    cgo: false,
    takes: "2 to 4 minutes",
};

/// Whether the part is built from the current sources.
pub(super) fn is_fresh(tools: &Tools, part: &Part) -> Result<bool, LabError> {
    let built = part
        .programs
        .iter()
        .all(|program| is_program(&tools.dir().join(part.into).join(program)));
    let stamp = files::read_if_there(&stamp_file(tools, part))?;
    Ok(built && stamp == Some(fingerprint(part)?))
}

/// Builds the part unless it is fresh.
pub(super) fn ensure(tools: &Tools, part: &Part, progress: &dyn Progress) -> Result<(), LabError> {
    if is_fresh(tools, part)? {
        return Ok(());
    }
    missing::require(&[&compiler()])?;
    if part.cgo {
        missing::require(&["gcc", "pkg-config"])?;
        missing::require_file(&["/usr/include/seccomp.h"], "libseccomp-dev")?;
    }
    progress.step(&format!(
        "building {} (takes {}, only the first time)",
        part.name, part.takes
    ));
    unlink(tools, part)?;
    let what = format!("building {}", part.name);
    let packages = Packages::named(count(part)?);
    run::build(&mut command(tools, part), &what, packages, progress)?;
    files::write(&stamp_file(tools, part), fingerprint(part)?)
}

/// Removes links to installed programs: the build would write through them.
fn unlink(tools: &Tools, part: &Part) -> Result<(), LabError> {
    for program in part.programs {
        let file = tools.dir().join(part.into).join(program);
        if file.is_symlink() {
            files::remove(&file)?;
        }
    }
    Ok(())
}

fn command(tools: &Tools, part: &Part) -> Command {
    let mut command = go(&format!("{} -v -trimpath", part.verb), part);
    command
        .args(compiler_flags(part))
        // The compiler then takes more memory, and collects garbage less often.
        .env("GOGC", "400")
        .args(["-ldflags", part.ldflags, "-o"])
        .arg(format!("{}/", tools.dir().join(part.into).display()))
        .args(part.packages);
    command
}

/// The linker drops debug information anyway. Inlining takes a third of the compiler's time, so a
/// node's runtime and etcd go without it, except in the standard library. Kubernetes and MetalLB
/// keep it, because the benches depend on their speed.
fn compiler_flags(part: &Part) -> [&'static str; 2] {
    let all = match part.module {
        "tests/node-runtime" => "-gcflags=all=-dwarf=false -l",
        // No packet passes flanneld.
        "tests/flannel" => "-gcflags=all=-dwarf=false -N -l",
        _ => "-gcflags=all=-dwarf=false",
    };
    [all, "-gcflags=std=-dwarf=false"]
}

/// The number of packages that the part consists of.
fn count(part: &Part) -> Result<usize, LabError> {
    let list = match part.verb {
        "build" => "list -deps",
        _ => "list -deps -test",
    };
    let packages = run::output(go(list, part).args(part.packages))?;
    Ok(packages.lines().count())
}

/// A command of Go for the module of a part.
pub(super) fn go(words: &str, part: &Part) -> Command {
    let mut command = run::command(compiler(), words.split(' '));
    command
        // git refuses to describe a checkout that belongs to another user.
        .arg("-buildvcs=false")
        .current_dir(checkout().join(part.module))
        .env("CGO_ENABLED", if part.cgo { "1" } else { "0" })
        .args(["-tags", part.tags]);
    command
}

/// The Go that `tools/go.sh` has downloaded, else the Go on PATH.
pub(super) fn compiler() -> String {
    let downloaded = checkout().join("target/go/bin/go");
    if downloaded.exists() {
        downloaded.display().to_string()
    } else {
        "go".to_owned()
    }
}

fn is_program(file: &Path) -> bool {
    file.is_file() && !file.is_symlink()
}

fn stamp_file(tools: &Tools, part: &Part) -> PathBuf {
    tools.stamps().join(part.name)
}

fn fingerprint(part: &Part) -> Result<String, LabError> {
    let mut hash = Sha256::new();
    for file in ["go.mod", "go.sum"].iter().chain(part.sources) {
        hash.update(files::read(&checkout().join(part.module).join(file))?);
    }
    hash.update(format!(
        "{:?}",
        (part.packages, part.tags, part.ldflags, part.cgo)
    ));
    Ok(files::hex(&hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_has_its_sources_in_the_checkout() {
        for part in [
            &CONTROL_PLANE,
            &ETCD,
            &CONTAINERD,
            &CNI,
            &RUNC,
            &PAUSE,
            &METALLB,
            &SPECS,
            &SPEC_PROGRAMS,
            &EXTERNAL_DNS,
            &VISITORS,
            &FLANNEL,
        ] {
            assert_eq!(fingerprint(part).unwrap().len(), 64, "{}", part.name);
        }
    }

    #[test]
    fn a_program_without_a_stamp_is_not_fresh() {
        let dir = tempfile::tempdir().unwrap();
        let tools = Tools {
            dir: dir.path().to_path_buf(),
        };
        std::fs::create_dir_all(tools.bin()).unwrap();
        std::fs::write(tools.program("pause"), "").unwrap();
        assert!(!is_fresh(&tools, &PAUSE).unwrap());
        files::write(&stamp_file(&tools, &PAUSE), fingerprint(&PAUSE).unwrap()).unwrap();
        assert!(is_fresh(&tools, &PAUSE).unwrap());
    }
}
