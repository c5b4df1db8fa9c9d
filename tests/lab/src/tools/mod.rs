//! The programs of a lab: installed on this machine in a suitable version, installed from
//! conda-forge, or built once from the pinned versions in `tests/control-plane` and
//! `tests/node-runtime`. All are available in one directory, `target/lab-tools`.

mod cargo;
mod conda;
mod debian;
mod flannel;
mod go;
mod installed;
mod libraries;
mod lock;
mod missing;
mod release;

use std::path::{Path, PathBuf};

pub use ferrolb_image::product::checkout;

pub(crate) use cargo::IS_STATIC;
pub use cargo::{Product, build, build_plugin, lab_binary};
pub(crate) use debian::unpacked;
pub(crate) use libraries::{installed_file, libraries_of};
pub(crate) use lock::acquire as lock;
pub use missing::{require, require_root};
pub use release::{PREVIOUS_RELEASE, Release, release};

use crate::error::LabError;
use crate::host::files;
use crate::host::progress::Progress;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// etcd, kube-apiserver and kubectl.
    ApiServer,
    /// The whole control plane, and all programs of a node.
    Cluster,
    /// Like `Cluster`, with Kubernetes compiled from the version in `tests/control-plane`.
    CompiledCluster,
    MetalLb,
    /// Kubernetes' own network specs, and the programs that they need.
    Conformance,
    /// ExternalDNS and a DNS server.
    ExternalDns,
    Traefik,
    CoreDns,
    Flannel,
    /// The clients of the Ingress bench, and their application.
    Visitors,
    Routers,
}

/// The directory of tools: `bin/` (programs), `cni/` (plugins), `images/` (archives),
/// `stamps/` (fingerprints of the sources they were built from).
#[derive(Debug, Clone)]
pub struct Tools {
    dir: PathBuf,
}

impl Tools {
    /// `target/lab-tools` of this checkout.
    #[must_use]
    pub fn standard() -> Self {
        Self {
            dir: checkout().join("target/lab-tools"),
        }
    }

    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The directory with `kubectl-ferrolb` alone, for a PATH.
    #[must_use]
    pub fn plugins(&self) -> PathBuf {
        self.dir.join("plugins")
    }

    /// The directory of programs, for a PATH.
    #[must_use]
    pub fn bin(&self) -> PathBuf {
        self.dir.join("bin")
    }

    /// The directory of CNI plugins.
    #[must_use]
    pub fn cni(&self) -> PathBuf {
        self.dir.join("cni")
    }

    /// The directory of image archives.
    #[must_use]
    pub fn images(&self) -> PathBuf {
        self.dir.join("images")
    }

    /// The directory of MetalLB's programs.
    #[must_use]
    pub fn metallb(&self) -> PathBuf {
        self.dir.join("metallb")
    }

    /// The directory of Kubernetes' specs and their programs.
    #[must_use]
    pub fn conformance(&self) -> PathBuf {
        self.dir.join("conformance")
    }

    /// A program by name, e.g. `kubectl`.
    #[must_use]
    pub fn program(&self, name: &str) -> PathBuf {
        self.bin().join(name)
    }

    /// Ensures that the needed programs exist. A second process waits for the first.
    pub fn ensure(&self, need: Need, progress: &dyn Progress) -> Result<(), LabError> {
        for dir in [self.bin(), self.cni(), self.images(), self.stamps()] {
            files::create_dir(&dir)?;
        }
        let _lock = lock::acquire(&self.dir.join("lock"))?;
        match need {
            Need::ApiServer => self.ensure_kube(&installed::API_SERVER, progress),
            Need::Cluster => {
                self.ensure_kube(&installed::CLUSTER, progress)?;
                self.ensure_runtime(progress)
            }
            Need::CompiledCluster => {
                self.compile_kube(progress)?;
                self.ensure_runtime(progress)
            }
            Need::Routers => debian::ensure(self, progress),
            Need::Flannel => flannel::ensure(self, progress),
            Need::MetalLb => go::ensure(self, &go::METALLB, progress),
            Need::Visitors => go::ensure(self, &go::VISITORS, progress),
            Need::Conformance => {
                go::ensure(self, &go::SPECS, progress)?;
                go::ensure(self, &go::SPEC_PROGRAMS, progress)
            }
            Need::Traefik => self.ensure_packaged(installed::TRAEFIK, "traefik=3.7", progress),
            Need::CoreDns => self.ensure_packaged(installed::COREDNS, "coredns>=1.8.4", progress),
            Need::ExternalDns => {
                debian::ensure(self, progress)?;
                go::ensure(self, &go::EXTERNAL_DNS, progress)
            }
        }
    }

    fn stamps(&self) -> PathBuf {
        self.dir.join("stamps")
    }

    /// Uses our own build if it is current, else the installed programs if all are
    /// suitable, else those of conda-forge, else builds now.
    fn ensure_kube(
        &self,
        programs_needed: &[installed::Program],
        progress: &dyn Progress,
    ) -> Result<(), LabError> {
        if go::is_fresh(self, &go::CONTROL_PLANE)? {
            return self.compile_kube(progress);
        }
        let path = installed::search_path(&self.bin());
        if let Some(etcd) = installed::all(&[installed::ETCD], &path)
            && let Some(kubernetes) = installed::all(programs_needed, &path)
        {
            self.link_all(&etcd, &self.bin())?;
            return self.link_all(&kubernetes, &self.bin());
        }
        if let Some(dir) = conda::install(self, "conda", conda::KUBERNETES, progress)?
            && let Some(kubernetes) = installed::all(&installed::CLUSTER, &[dir])
        {
            go::ensure(self, &go::ETCD, progress)?;
            self.link_all(&[("etcd", self.dir.join("etcd/server"))], &self.bin())?;
            return self.link_all(&kubernetes, &self.bin());
        }
        self.compile_kube(progress)
    }

    /// Takes a program from PATH, or else from conda-forge.
    fn ensure_packaged(
        &self,
        program: installed::Program,
        package: &str,
        progress: &dyn Progress,
    ) -> Result<(), LabError> {
        let name = program.name;
        if let Some(found) = installed::all(&[program], &installed::search_path(&self.bin())) {
            return self.link_all(&found, &self.bin());
        }
        let Some(dir) = conda::install(self, name, package, progress)? else {
            return Err(LabError::MissingPrograms(vec![format!(
                "{package}: put {name} on PATH, or put micromamba there and let it reach conda-forge"
            )]));
        };
        self.link_all(&[(name, dir.join(name))], &self.bin())
    }

    fn compile_kube(&self, progress: &dyn Progress) -> Result<(), LabError> {
        go::ensure(self, &go::CONTROL_PLANE, progress)?;
        let ours: Vec<_> = std::iter::once(&installed::ETCD)
            .chain(&installed::CLUSTER)
            .map(|program| (program.name, PathBuf::from("control-plane")))
            .collect();
        self.link_all(&ours, &self.bin())
    }

    fn ensure_runtime(&self, progress: &dyn Progress) -> Result<(), LabError> {
        go::ensure(self, &go::PAUSE, progress)?;
        if !go::is_fresh(self, &go::CONTAINERD)?
            && let Some(programs) =
                installed::all(&installed::RUNTIME, &installed::search_path(&self.bin()))
            && let Some(plugins) = installed::all(&installed::CNI, &installed::cni_path())
        {
            self.link_all(&programs, &self.bin())?;
            return self.link_all(&plugins, &self.cni());
        }
        for part in [&go::CONTAINERD, &go::CNI, &go::RUNC] {
            go::ensure(self, part, progress)?;
        }
        Ok(())
    }

    fn link_all(&self, programs: &[(&'static str, PathBuf)], into: &Path) -> Result<(), LabError> {
        for (name, target) in programs {
            let link = into.join(name);
            if std::fs::read_link(&link).is_ok_and(|now| now == *target) {
                continue;
            }
            files::link(target, &link)?;
        }
        Ok(())
    }
}
