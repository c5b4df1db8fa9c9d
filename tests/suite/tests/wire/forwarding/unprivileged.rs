//! A forwarder in a user namespace, as in Proxmox's containers. Current kernels let it rewrite no packet.

use std::process::Command;

use ferrolb_core::forwarding::pool_rules::{GatewayRoute, PoolRules, Uplink};

use super::*;

/// Set in the copy of this program that runs in the user namespace.
pub(crate) const INSIDE: &str = "FERROLB_WIRE_UNPRIVILEGED";

pub(crate) fn one_refused_rule_takes_no_other_rule_with_it() {
    let mut command = Command::new("unshare");
    command.arg("-Urn").arg(std::env::current_exe().unwrap());
    run::output(command.env(INSIDE, "1")).unwrap();
}

pub(crate) fn inside() {
    run::line("ip link add eth0 index 2 type veth peer name eth1 index 3").unwrap();
    let control = "table ip control { chain control { ip ttl set 1; }; }\n";
    let may_rewrite = run::with_input(&mut run::words("nft -f-"), control).is_ok();

    let [wide, narrow] = [(2, "eth0", 9000), (3, "eth1", 1500)].map(|(index, name, mtu)| Uplink {
        index,
        name: name.to_owned(),
        mtu,
    });
    let pools = PoolRules {
        gateways: vec![GatewayRoute {
            ranges: vec![ip(KEPT)..=ip(KEPT)],
            gateway: ip("192.0.2.1"),
            link: narrow.clone(),
            neighbours: None,
        }],
        uplinks: vec![wide, narrow],
        ..PoolRules::default()
    };
    let update = Update {
        pod_detours: Some(detours()),
        pools: Some(pools),
        ..update()
    };
    let missing = missing(Forwarder::default().apply(update, Instant::now()));
    assert!(!missing.contains_key(&Feature::Detour), "{missing:?}");
    let rules = run::line("nft list ruleset").unwrap();
    for part in ["192.0.2.241 . tcp . 80", "fwd ip to 192.0.2.1"] {
        assert!(rules.contains(part), "{part}: {rules}");
    }
    let names_cause =
        (missing.get(&Feature::Forward)).is_some_and(|cause| cause.contains("user namespace"));
    assert_eq!(names_cause, !may_rewrite, "{missing:?}");
}
