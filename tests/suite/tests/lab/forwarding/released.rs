//! The way back to the previous release, and the upgrade from it.

use std::net::IpAddr;
use std::time::Duration;

use ferrolb_lab::forwarding::{self, exclude, expect_owner, expect_serving};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{connections, netns, plan, tools};

use super::site::{FAILING, HERE, Site, answers, reaches};
use super::{ALL, apply_without_rollout, breaks_nothing, expose_both_policies};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, SYSTEM, checkout, note};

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
    fixture.unexpose()?;
    ALL.into_iter()
        .try_for_each(|node| exclude(lab, node, false))?;
    an_address_follows_its_pod_in_both_releases(fixture, &manifests)
}

fn an_address_follows_its_pod_in_both_releases(
    fixture: &Fixture,
    earlier: &str,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    one_pod::roll_out(lab, 1, Strategy::Recreate)?;
    let ip = one_pod::expose(lab, "web", &["--port=8080"])?.into();
    lab.kubectl(["apply", "-k", earlier])?;
    fixture.settle()?;
    one_pod::roll_out(lab, 2, Strategy::Recreate)?;
    expect_owner(lab, ip, |node| node == 2)?;
    forwarding::turn_on(lab)?;
    forwarding::expect_ready_for_pauses(lab)?;
    one_pod::roll_out(lab, 3, Strategy::RollingUpdate)?;
    expect_owner(lab, ip, |node| node == 3)?;
    Ok(one_pod::delete(lab)?)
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

/// Node 1 has the previous release, and then node 2 too. Each speaker stalls while it owns an address.
pub(crate) fn a_stall_in_a_rollout_breaks_nothing(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let release = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?;
    lab.add_release(&release)?;
    let ips = expose_both_policies(fixture)?;
    apply_without_rollout(fixture, &release.manifests.to_string_lossy())?;
    // The rollout never ends, so only the speakers can say that they are ready.
    let state = "curl -sSm5 http://127.0.0.1:9617/state | grep -E 'defersMarks.: ?true'";
    let all_forward = || fixture.wait("all nodes to forward", || fixture.on_nodes(state));
    for old in [1, 2] {
        fixture.kubectl(&format!(
            "-n {SYSTEM} delete {}",
            fixture.pods("speaker", Some(old))?[0]
        ))?;
        all_forward()?;
        for node in [old, 3] {
            let others = || ALL.into_iter().filter(move |other| *other != node);
            others().try_for_each(|other| exclude(lab, other, true))?;
            ips.iter()
                .try_for_each(|ip| expect_owner(lab, *ip, |owner| owner == node).map(drop))?;
            others().try_for_each(|other| exclude(lab, other, false))?;
            breaks_nothing(
                fixture,
                &format!("{old} old speakers, and a stall on node {node}"),
                &ips,
                || {
                    Pause::Speaker.of(lab, node, Duration::from_secs(2))?;
                    all_forward()?;
                    let owners = ips.iter().map(|ip| expect_owner(lab, *ip, |_| true));
                    note(&format!(
                        "owners afterwards: {:?}",
                        owners.collect::<Result<Vec<_>, _>>()?
                    ));
                    Ok(())
                },
            )?;
        }
    }
    Ok(forwarding::turn_on(lab)?)
}

/// Each release must end the detours and resets that the other has written.
pub(crate) fn both_ways_during_a_detour(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let release = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?;
    lab.add_release(&release)?;
    let site = Site::create(fixture)?;
    for (manifests, last_table) in [
        (&*release.manifests.to_string_lossy(), "ferrolb-reset"),
        (&checkout("deploy"), "ferrolb-detour-pods"),
    ] {
        // Fail a node, and wait for the last table that the running release writes.
        forwarding::expect_ready_for_pauses(lab)?;
        let _idle = netns::enter(&site.proxy.network, || connections::connect(site.lost[0]))??;
        lab.fail(FAILING, FailureMode::Link)?;
        fixture.wait(last_table, || {
            let tables = active_tables(fixture)?;
            ensure(tables.contains(last_table), || tables)
        })?;

        // Replace one speaker at once, so that the detour cannot end first. The other speaker stays
        // for now, because only its gossip still knows the failed node.
        apply_without_rollout(fixture, manifests)?;
        let pod = format!(
            "-n {SYSTEM} pods -l app.kubernetes.io/component=speaker --field-selector=spec.nodeName=node-{HERE}"
        );
        fixture.kubectl(&format!("delete {pod}"))?;
        fixture.wait("the new speaker", || {
            fixture.kubectl(&format!("wait {pod} --for=condition=Ready"))
        })?;
        answers(&site.app, site.cluster_ips[0], "")?;
        lab.kubectl(["apply", "-k", manifests])?;

        // After the node's return, no rule acts any more.
        lab.heal(FAILING)?;
        fixture.settle()?;
        fixture.wait("the tables to go or to expire", || {
            let tables = active_tables(fixture)?;
            ensure(tables.is_empty(), || tables)
        })?;
        fixture.wait("answers from all nodes", || {
            reaches(&site.app, site.cluster_ips[0], 3)
        })?;
        reaches(&site.proxy, site.lost[0], 1)?;
    }
    Ok(())
}

/// The tables of detours and resets that have a lease.
fn active_tables(fixture: &Fixture) -> Result<String, Failure> {
    let script = "nft list tables | grep -E 'ferrolb-(detour|reset)' | while read -r _ table; do
        if nft list set $table lease | grep -q expires; then echo $table; fi
    done";
    fixture.on(&plan::node_name(HERE), script)
}
