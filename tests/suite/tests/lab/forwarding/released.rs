//! The way back to the previous release, and the upgrade from it.

use std::net::IpAddr;

use ferrolb_lab::forwarding::{self, exclude, expect_owner, expect_serving};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools;

use super::{ALL, breaks_nothing, expose_both_policies};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, checkout};

/// Each release's forwarder must find the trails of the other.
pub(crate) fn both_ways(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let release = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?;
    lab.add_release(&release)?;
    let manifests = release.manifests.to_string_lossy();

    let ips = expose_both_policies(fixture)?;
    breaks_nothing(fixture, "default settings", &ips, || {
        there_and_back(fixture, &ips, &manifests)
    })?;
    fixture.kubectl("annotate service local ferrolb.io/spread=true")?;
    expect_serving(lab, ips[0], &ALL)?;
    breaks_nothing(fixture, "spread, and a drained owner", &ips, || {
        let owner = expect_owner(lab, ips[2], |_| true)?;
        exclude(lab, owner, true)?;
        for ip in &ips {
            expect_owner(lab, *ip, |node| node != owner)?;
        }
        there_and_back(fixture, &ips, &manifests)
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
