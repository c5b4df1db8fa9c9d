//! Counts the ARP and NDP frames that each node sends, where its port enters the bridge.

use anyhow::{Context, Result};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{netns, run};
use serde_json::Value;

pub(super) fn count(lab: &Lab) -> Result<()> {
    let ports: Vec<String> = (1..=lab.nodes()).map(|node| lab.node_port(node)).collect();
    let mut nft = netns::exec(&lab.lan_namespace(), ["nft", "-f", "-"]);
    run::with_input(&mut nft, &rules(&ports)).context("cannot count frames on the bridge")?;
    Ok(())
}

/// The frames so far, by node.
pub(super) fn read(lab: &Lab) -> Result<Vec<f64>> {
    let list = ["nft", "-j", "list", "counters", "table", "bridge", "scale"];
    let text = run::output(&mut netns::exec(&lab.lan_namespace(), list))?;
    let ports = (1..=lab.nodes()).map(|node| lab.node_port(node));
    ports
        .map(|port| packets(&text, &port).with_context(|| format!("no counter for {port}")))
        .collect()
}

fn rules(ports: &[String]) -> String {
    let counters = ports.iter().map(|port| format!("counter {port} {{}}\n"));
    let counts = ports.iter().map(|port| {
        format!(
            "iifname {port} ether type arp counter name {port}\n\
             iifname {port} icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} \
             counter name {port}\n"
        )
    });
    format!(
        "table bridge scale {{\n{}chain count {{\n\
         type filter hook prerouting priority -300;\n{}}}\n}}\n",
        counters.collect::<String>(),
        counts.collect::<String>()
    )
}

fn packets(json: &str, name: &str) -> Option<f64> {
    let all: Value = serde_json::from_str(json).ok()?;
    let counters = all["nftables"].as_array()?.iter();
    let mut counters = counters.map(|item| &item["counter"]);
    counters.find(|one| one["name"] == name)?["packets"].as_f64()
}

#[cfg(test)]
mod tests {
    use super::packets;

    #[test]
    fn reads_the_counter_of_a_port() {
        let json = r#"{"nftables": [{"metainfo": {"json_schema_version": 1}},
            {"counter": {"name": "node-1", "packets": 7, "bytes": 300}},
            {"counter": {"name": "node-12", "packets": 9, "bytes": 300}}]}"#;
        assert_eq!(packets(json, "node-12"), Some(9.0));
        assert_eq!(packets(json, "node-2"), None);
    }
}
