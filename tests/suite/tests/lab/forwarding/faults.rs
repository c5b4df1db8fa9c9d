//! Where a node cannot forward, traffic flows as without the option, and an Event names the cause.

use std::net::IpAddr;
use std::time::Duration;

use ferrolb_lab::forwarding::{self, expect_owner};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::{bgp, observe};

use super::spread::are_served_by;
use super::{ALL, SPEAKERS, apply_without_rollout, own_table, ping};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, checkout, note};
use crate::outages::failover::TIMEOUT;

pub(crate) fn all(fixture: &Fixture) -> Result<(), Failure> {
    let ip = observe::wait_for_ip(&fixture.lab, NAMESPACE, "echo")?.into();
    forwarding::turn_off(&fixture.lab)?;
    fixture.kubectl("annotate service echo ferrolb.io/spread=ture")?;
    fixture.shows("describe service echo", "use true or false")?;
    fixture.kubectl("annotate service echo --overwrite ferrolb.io/spread=true")?;
    owner_serves_alone(fixture, ip, "forwarding.enabled")?;
    unfinished_rollout(fixture, ip)?;
    host_settings(fixture, ip)?;
    refused_rules(fixture, ip)?;
    other_proxies(fixture, ip)?;
    abandoned_tables(fixture, ip)
}

fn owner_serves_alone(fixture: &Fixture, ip: IpAddr, cause: &str) -> Result<(), Failure> {
    note(cause);
    fixture.shows("get events --field-selector=reason=NotSpread", cause)?;
    shell::answers(fixture, "kubectl ferrolb explain demo/echo", 0, &[cause])?;
    are_served_by(fixture, &[ip], &[expect_owner(&fixture.lab, ip, |_| true)?])
}

/// The owner and one other node have the forwarder.
fn unfinished_rollout(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let lab = &fixture.lab;
    apply_without_rollout(fixture, &checkout("deploy"))?;
    let old = expect_owner(lab, ip, |_| true)? % 3 + 1;
    let new: Vec<u8> = ALL.into_iter().filter(|node| *node != old).collect();
    for node in &new {
        fixture.kubectl(&format!(
            "-n ferrolb-system delete {}",
            fixture.pods("speaker", Some(*node))?[0]
        ))?;
    }
    fixture.shows(
        "describe service echo",
        &format!("node node-{old} does not forward"),
    )?;
    fixture.shows(&format!("describe node node-{old}"), "has no forwarder")?;
    are_served_by(fixture, &[ip], &new)?;
    forwarding::turn_on(lab)?;
    are_served_by(fixture, &[ip], &ALL)
}

fn host_settings(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let owner = format!("node-{}", expect_owner(&fixture.lab, ip, |_| true)?);
    let firewall = "nft 'add table ip wall
        add chain ip wall out { type filter hook output priority 0; }
        add rule ip wall out ct state new,established,related accept
        add rule ip wall out drop'";
    let loose = |value| format!("sysctl net.netfilter.nf_conntrack_tcp_loose={value}");
    for (fault, cause, fix) in [
        (
            firewall,
            "drops untracked packets",
            "nft insert rule ip wall out ct state untracked accept",
        ),
        (&loose(0), "tcp_loose", &loose(1)),
    ] {
        fixture.on(&owner, fault)?;
        owner_serves_alone(fixture, ip, cause)?;
        fixture.shows(&format!("describe node {owner}"), cause)?;
        shell::answers(fixture, "kubectl ferrolb status", 0, &["NotForwarding"])?;
        fixture.on(&owner, fix)?;
        are_served_by(fixture, &[ip], &ALL)?;
    }
    fixture.on(&owner, "nft delete table ip ferrolb")?;
    fixture.wait("the repair", || {
        fixture.on(&owner, "nft list set ip ferrolb lease | grep eth0")
    })?;
    are_served_by(fixture, &[ip], &ALL)
}

fn refused_rules(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let owner = expect_owner(&fixture.lab, ip, |_| true)?;
    let mut nft = own_table(fixture, owner, "ferrolb")?;
    owner_serves_alone(fixture, ip, "refused the nftables tables")?;
    nft.wait()?;
    are_served_by(fixture, &[ip], &ALL)
}

/// The lab has neither IPVS nor an eBPF proxy, so this imitates their signs while kube-proxy runs on: the
/// interface of IPVS, and a destination that changes before our rules see it.
fn other_proxies(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let owner = format!("node-{}", expect_owner(&fixture.lab, ip, |_| true)?);
    let ebpf = format!(
        "nft 'table ip ebpf {{ chain out {{ type filter hook output priority -400
        ip daddr {ip} ip daddr set 10.77.0.200; }}; }}'"
    );
    for (fault, cause, fix) in [
        (
            "ip link add kube-ipvs0 type bridge",
            "IPVS mode, which takes",
            "ip link delete kube-ipvs0",
        ),
        (&ebpf, "an eBPF proxy", "nft delete table ip ebpf"),
    ] {
        fixture.on(&owner, fault)?;
        fixture.shows("get events --field-selector=reason=NotSpread", cause)?;
        are_served_by(fixture, &[ip], &[expect_owner(&fixture.lab, ip, |_| true)?])?;
        fixture.on(&owner, fix)?;
        are_served_by(fixture, &[ip], &ALL)?;
    }
    Ok(())
}

fn abandoned_tables(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let variable = "FERROLB_RESTART_LIMIT_SECONDS=15";
    fixture.kubectl(&format!("set env {SPEAKERS} {variable}"))?;
    forwarding::expect_active(&fixture.lab)?;
    ping(fixture, ip)?;
    bgp::kubectl(&fixture.lab, "apply -k deploy/overlays/no-forwarding")?;
    fixture.settle()?;
    fixture.wait("the end of the lease", || {
        fixture
            .on_nodes("nft list set ip ferrolb lease; ! nft list set ip ferrolb lease | grep eth0")
    })?;
    owner_serves_alone(fixture, ip, "forwarding.enabled")?;
    ensure(ping(fixture, ip).is_err(), || {
        "ping is still answered".to_owned()
    })
}

/// The only pod of a `Local` Service moves to a node whose forwarder hangs, and whose rules name the former owner.
pub(crate) fn a_hanging_forwarder_is_restarted(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    one_pod::roll_out(lab, 1, Strategy::Recreate)?;
    let ip = one_pod::expose(
        lab,
        "web",
        &[r#"--overrides={"spec":{"externalTrafficPolicy":"Local"}}"#],
    )?;
    forwarding::expect_ready_for_pauses(lab)?;
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 8080)))?;
    fixture.on("node-2", "kill -STOP $(pidof ferrolb-forwarder)")?;
    let explained = std::thread::scope(|scope| {
        let rollout = scope.spawn(|| one_pod::roll_out(lab, 2, Strategy::RollingUpdate));
        let explain = "kubectl ferrolb explain demo/echo";
        let explained = shell::answers(
            fixture,
            explain,
            0,
            &["no reply from the forwarder on node-2"],
        );
        rollout
            .join()
            .is_ok_and(|rolled| rolled.is_ok())
            .then_some(explained)
    });
    explained.ok_or_else(|| Failure::new("the rollout failed"))??;
    probe.expect("the new pod", TIMEOUT, |by| by.node == "node-2")?;
    probe.expect_further(20, TIMEOUT)?;
    let failing = probe.finish()?.failing;
    note(&format!("requests failed for {failing:.1?}"));
    ensure(failing < Duration::from_secs(15), String::new)?;
    Ok(one_pod::delete(lab)?)
}
