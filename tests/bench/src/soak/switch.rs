//! A switch that inspects ARP, with thirty phones behind one port.

use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_lab::crowd::Crowd;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{netns, plan, run};

const PHONES: u32 = 30;
/// The seconds in which the new addresses are still being announced.
const QUIET: u64 = 10;

/// Notes a port at its 16th ARP frame in a second. The port stays open, so that the run can find further harm.
const RULES: &str = r#"table bridge soak {
    set shut { type ifname; flags dynamic; }
    set counted { type ifname; flags dynamic, timeout; timeout 1s; }
    chain inspect {
        type filter hook prerouting priority 1
        ether type arp iifname "node-*" add @counted { iifname limit rate over 1/hour burst 15 packets } add @shut { iifname }
    }
}
"#;

pub(super) struct Switch {
    namespace: String,
    phones: Crowd,
    ip: Ipv4Addr,
    requests: u32,
}

impl Switch {
    /// The phones use `ip`. They all resolve it at once, so the switch begins to count afterwards.
    pub(super) fn start(lab: &Lab, ip: Ipv4Addr) -> Result<Self> {
        let switch = Self {
            namespace: lab.lan_namespace(),
            phones: Crowd::resolve(lab, PHONES, &[ip])?,
            ip,
            requests: 0,
        };
        super::work::rest(QUIET)?;
        switch.nft(RULES)?;
        Ok(switch)
    }

    /// Lets the next phone refresh its entry, and returns the nodes that have exceeded the limit since the last look.
    pub(super) fn look(&mut self) -> Result<Vec<String>> {
        self.requests += 1;
        self.phones.ask(self.requests % PHONES, self.ip);
        let set = self.nft("list set bridge soak shut")?;
        let nodes = (1..=3).map(plan::node_name);
        let shut = Vec::from_iter(nodes.filter(|node| set.contains(node)));
        if !shut.is_empty() {
            self.nft("flush set bridge soak shut")?;
        }
        Ok(shut)
    }

    fn nft(&self, commands: &str) -> Result<String> {
        let mut nft = netns::exec(&self.namespace, ["nft", "-f-"]);
        Ok(run::with_input(&mut nft, commands)?)
    }
}
