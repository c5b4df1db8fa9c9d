//! The image of a release in a container engine, run with the user, the privileges and the file
//! systems that the manifests give each program. `make image-check` makes the archives and starts
//! the engine.

#![allow(clippy::expect_used, reason = "every line here is a test")]

mod engine;
mod pod;

use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::tools::checkout;
use ferrolb_lab::{files, run, wait};

use crate::engine::{Container, docker, sizes};

const ARCHITECTURES: [&str; 2] = ["amd64", "arm64"];
/// Runs programs for arm64 on other machines; from Debian's package qemu-user-static.
const EMULATOR: &str = "/usr/bin/qemu-aarch64-static";
/// An emulated program takes long to start.
const PATIENCE: Duration = Duration::from_secs(120);

/// Loads the archive of an architecture; returns the image's name.
fn loaded(architecture: &str) -> String {
    // Another test could load the other architecture between `load` and `tag`.
    static LOADING: Mutex<()> = Mutex::new(());
    let _loading = LOADING.lock().unwrap_or_else(PoisonError::into_inner);
    let archive = format!("target/images/ferrolb-{architecture}.tar");
    let answer = docker(&["load", "--input", &archive]);
    let answer = String::from_utf8_lossy(&answer);
    let mut names = answer
        .lines()
        .filter_map(|line| line.split("Loaded image: ").nth(1));
    let name = names.next().expect("the name of the image");
    // The image of the other architecture has the same name.
    let own = format!("loaded:{architecture}");
    docker(&["tag", name, &own]);
    own
}

/// The command line of a program in an image, whichever machine this is.
fn command<'a>(architecture: &str, program: &'a str) -> Vec<&'a str> {
    let is_foreign = architecture == "arm64" && !cfg!(target_arch = "aarch64");
    let emulator = is_foreign.then_some("/emulator");
    emulator.into_iter().chain([program]).collect()
}

/// Makes the emulator available in a container.
fn emulator() -> String {
    format!("--volume={EMULATOR}:/emulator:ro")
}

#[test]
fn the_image_runs_without_root_by_default() {
    for architecture in ARCHITECTURES {
        let image = loaded(architecture);
        let user = docker(&["inspect", "--format={{.Config.User}}", &image]);
        assert_eq!(user.trim_ascii(), b"65532:65532", "{image}");
    }
}

#[test]
fn every_program_tells_its_version_on_every_architecture() {
    for architecture in ARCHITECTURES {
        let image = loaded(architecture);
        for program in [
            "/ferrolb-controller",
            "/ferrolb-forwarder",
            "/ferrolb-speaker",
        ] {
            let mut command = command(architecture, program);
            command.push("--version");
            let flags = [emulator(), "--network=none".to_owned()];
            let version = engine::run("--rm", &flags, &image, &command);
            assert!(version.contains(env!("CARGO_PKG_VERSION")), "{version}");
        }
    }
}

#[test]
fn each_program_is_smaller_than_20_megabytes() {
    for architecture in ARCHITECTURES {
        let image = sizes(&loaded(architecture));
        for program in ["ferrolb-controller", "ferrolb-speaker"] {
            let size = image[Path::new(program)];
            assert!(size < 20_000_000, "{program}, {architecture}: {size}");
        }
    }
}

#[test]
fn both_programs_get_ready_with_no_more_than_their_manifests_allow() {
    let folder = checkout().join("target/image-check/server");
    files::remove_dir(&folder).expect("no former server");
    let server = ApiServer::start(&folder).expect("an API server");
    for manifest in ["deploy/ferrolb.yaml", "config/samples/pool.yaml"] {
        let manifest = checkout().join(manifest);
        run::output(server.kubectl().args(["apply", "-f"]).arg(manifest)).expect("objects");
    }
    // The emulator passes netlink on only in part, and speakers need that.
    for (architecture, workload) in [
        ("amd64", "Deployment"),
        ("amd64", "DaemonSet"),
        ("arm64", "Deployment"),
    ] {
        let pod = pod::of(workload);
        let mut flags = pod::flags(&pod);
        flags.extend([
            emulator(),
            // The API server listens on loopback.
            "--network=host".to_owned(),
            format!("--volume={0}:{0}:ro", folder.display()),
            format!("--env=KUBECONFIG={}", server.kubeconfig().display()),
        ]);
        let mut command = command(architecture, pod::program(&pod));
        let image = loaded(architecture);
        let program = Container(engine::run("--detach", &flags, &image, &command));
        command.push("--probe=readyz");
        let what = format!("the {workload} for {architecture} to be ready");
        wait::until(&what, PATIENCE, || program.exec(&command)).expect("a program that is ready");
        // Speakers start with these.
        wait::until("what the controller writes", PATIENCE, || {
            let objects = ["get", "secret/ferrolb-gossip", "configmap/ferrolb-accepted"];
            let mut kubectl = server.kubectl();
            kubectl.arg("--namespace=ferrolb-system").args(objects);
            run::output(&mut kubectl).map_err(|error| error.to_string())
        })
        .expect("the controller's objects");
    }
}
