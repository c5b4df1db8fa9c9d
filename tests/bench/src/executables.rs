//! FerroLB's programs for the benches that run them without a kubelet and kube-proxy.

use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Product};
use ferrolb_lab::{netns, run};

pub(crate) struct Executables {
    pub(crate) controller: PathBuf,
    pub(crate) speaker: PathBuf,
    pub(crate) forwarder: PathBuf,
}

impl Executables {
    /// Builds this checkout's programs, unless a `folder` has others.
    pub(crate) fn find(folder: Option<&Path>) -> Result<Self> {
        let products = [Product::Controller, Product::Speaker, Product::Forwarder];
        let [controller, speaker, forwarder] = match folder {
            Some(folder) => products.map(|product| folder.join(product.name())),
            None => tools::build(&products, &Stderr::new())?
                .try_into()
                .map_err(|built| anyhow!("expected three programs, but got {built:?}"))?,
        };
        Ok(Self {
            controller,
            speaker,
            forwarder,
        })
    }
}

/// Adds the one rule of kube-proxy that a forwarder looks for: the addresses of `pool` lead to `endpoint`.
pub(crate) fn imitate_kube_proxy(namespace: &str, pool: &str, endpoint: &str) -> Result<()> {
    let rule = format!(
        "table ip proxy {{ chain output {{ type nat hook output priority -100; ip daddr {pool} dnat to {endpoint}; }}; }}"
    );
    run::with_input(&mut netns::exec(namespace, ["nft", "-f", "-"]), &rule)?;
    Ok(())
}
