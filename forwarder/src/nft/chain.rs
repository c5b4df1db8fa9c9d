//! A chain with its rules. Pure.

use ferrolb_core::forwarding::pool_rules::Uplink;
use netlink_packet_netfilter::nftables::{DevHookNumber, Hook, HookNumber, InetHookNumber};

use super::expressions::Rule;

pub(crate) struct Chain {
    pub(crate) name: String,
    /// The type and the hook of a base chain.
    pub(crate) hook: Option<(&'static str, Vec<Hook>)>,
    pub(crate) rules: Vec<Rule>,
}

impl Chain {
    pub(crate) const fn regular(name: String, rules: Vec<Rule>) -> Self {
        let hook = None;
        Self { name, hook, rules }
    }

    pub(crate) fn base(
        name: &str,
        (kind, hook, priority): (&'static str, InetHookNumber, i32),
        rules: Vec<Rule>,
    ) -> Self {
        let name = name.to_owned();
        let hook = vec![
            Hook::Number(HookNumber::Inet(hook)),
            Hook::Priority(priority.cast_unsigned()),
        ];
        let hook = Some((kind, hook));
        Self { name, hook, rules }
    }

    /// The name has the device's index, because `nft` could not read every device's name back.
    pub(crate) fn of_device(device: &Uplink, hook: DevHookNumber, rules: Vec<Rule>) -> Self {
        let side = if hook == DevHookNumber::Egress {
            "out"
        } else {
            "in"
        };
        let name = format!("{side}_{}", device.index);
        let hook = vec![
            Hook::Number(HookNumber::Dev(hook)),
            Hook::Priority(0),
            Hook::NetDeviceName(device.name.clone()),
        ];
        let hook = Some(("filter", hook));
        Self { name, hook, rules }
    }
}
