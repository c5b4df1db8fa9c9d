//! The requests of a trial, and what must hold before they begin.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::probe::{Probe, Silence, Target};
use ferrolb_lab::{observe, plan, wait};

use super::TIMEOUT;
use super::workloads::configure;
use crate::pause::pause;

/// Moves FerroLB's addresses to `owner`, where they stay, and waits until that node answers for `ips`.
pub(crate) fn announce_from(lab: &Lab, owner: u8, ips: &[Ipv4Addr]) -> Result<()> {
    configure(lab, Some(owner))?;
    for &ip in ips {
        wait_for_owner(lab, owner, ip)?;
    }
    configure(lab, None)
}

/// Waits until `owner` alone answers for `ip`.
pub(crate) fn wait_for_owner(lab: &Lab, owner: u8, ip: Ipv4Addr) -> Result<()> {
    wait::until(
        &format!("{} to announce {ip}", plan::node_name(owner)),
        TIMEOUT,
        || {
            let owners = observe::owners(lab, ip).map_err(|error| error.sentence())?;
            (owners == [owner])
                .then_some(())
                .ok_or(format!("nodes {owners:?} answer"))
        },
    )?;
    Ok(())
}

/// Waits until all nodes serve, and a second passes without a failed request.
pub(crate) fn settle(lab: &Lab, targets: &[Target]) -> Result<()> {
    let count_failures = || -> Result<usize> {
        let probes = start_probes(lab, targets)?;
        for probe in &probes {
            for node in (1..=lab.nodes()).map(plan::node_name) {
                probe.expect(&format!("an answer from {node}"), TIMEOUT, |by| {
                    by.node == node
                })?;
            }
        }
        pause(Duration::from_secs(1))?;
        Ok(finish(probes)?.iter().map(|requests| requests.lost).sum())
    };
    wait::until(
        "a second without a failed request",
        TIMEOUT,
        || match count_failures() {
            Ok(0) => Ok(()),
            Ok(failed) => Err(format!("{failed} failed")),
            Err(error) => Err(format!("{error:#}")),
        },
    )?;
    Ok(())
}

pub(crate) fn start_probes(lab: &Lab, targets: &[Target]) -> Result<Vec<Probe>> {
    let start = |target: &Target| {
        let probe = Probe::start(&lab.client_namespace(), *target)?;
        probe.expect("an answer", TIMEOUT, |_| true)?;
        Ok(probe)
    };
    targets.iter().map(start).collect()
}

pub(crate) fn finish(probes: Vec<Probe>) -> Result<Vec<Silence>> {
    probes
        .into_iter()
        .map(|probe| Ok(probe.finish()?))
        .collect()
}
