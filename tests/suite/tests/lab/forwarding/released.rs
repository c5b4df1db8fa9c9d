//! The way back to the previous release, and the upgrade from it.

use std::net::IpAddr;

use ferrolb_lab::forwarding::{self, exclude, expect_owner, expect_serving};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{files, tools};

use super::{ALL, breaks_nothing, expose_both_policies};
use crate::failure::{Failure, ensure};
use crate::fixture::{Fixture, checkout};

/// 0.2.0 has forwarding off by default. With forwarding on, its forwarder must find our trails.
pub(crate) fn both_ways(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let release = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?;
    lab.add_release(&release)?;
    let with_forwarding = release.manifests.with_file_name("lab-forwarding");
    let plain = files::read(&release.manifests.join("kustomization.yaml"))?;
    let overlay = plain.replace("source/deploy", "source/deploy/overlays/forwarding");
    files::write(&with_forwarding.join("kustomization.yaml"), overlay)?;

    let ips = expose_both_policies(fixture)?;
    breaks_nothing(fixture, "default settings", &ips, || {
        there_and_back(fixture, &ips, &release.manifests.to_string_lossy())
    })?;
    fixture.kubectl("annotate service local ferrolb.io/spread=true")?;
    expect_serving(lab, ips[0], &ALL)?;
    breaks_nothing(fixture, "spread, and a drained owner", &ips, || {
        let owner = expect_owner(lab, ips[2], |_| true)?;
        exclude(lab, owner, true)?;
        for ip in &ips {
            expect_owner(lab, *ip, |node| node != owner)?;
        }
        there_and_back(fixture, &ips, &with_forwarding.to_string_lossy())
    })?;
    fixture.unexpose()
}

fn there_and_back(fixture: &Fixture, ips: &[IpAddr], earlier: &str) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let owners = || {
        let owners = ips.iter().map(|ip| expect_owner(lab, *ip, |_| true));
        owners.collect::<Result<Vec<u8>, _>>()
    };
    let before = owners()?;
    for manifests in [earlier, &checkout("deploy")] {
        lab.kubectl(["apply", "-k", manifests])?;
        fixture.settle()?;
        let after = owners()?;
        ensure(after == before, || {
            format!("{manifests}: {before:?} became {after:?}")
        })?;
    }
    Ok(forwarding::expect_active(lab)?)
}
