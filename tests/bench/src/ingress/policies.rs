//! Imitates default-deny NetworkPolicies on the sites and their proxies: the lab's network plugin has none.

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{netns, plan, run};

use super::site::NAMESPACES;

/// Runs `work` while those pods can only open and accept connections on the ports that they need: DNS, the
/// proxy, the sites and the API server.
pub(super) fn enforced<T>(lab: &Lab, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let mut pods = Vec::new();
    for namespace in NAMESPACES {
        let ips = lab.kubectl([
            "-n",
            namespace,
            "get",
            "pods",
            "-ojsonpath={..status.podIP}",
        ])?;
        pods.extend(ips.split_whitespace().map(str::to_owned));
    }
    let (pods, api) = (pods.join(", "), plan::API_PORT);
    let table = format!(
        "table ip policies {{
            chain forward {{
                type filter hook forward priority filter
                ct state established,related accept
                ct state new udp dport 53 accept
                ct state new tcp dport {{ 53, 8000, 8080, {api} }} accept
                ip saddr {{ {pods} }} drop
                ip daddr {{ {pods} }} drop
            }}
        }}\n"
    );
    on_all_nodes(lab, &table)?;
    let result = work()?;
    on_all_nodes(lab, "delete table ip policies\n")?;
    Ok(result)
}

fn on_all_nodes(lab: &Lab, commands: &str) -> Result<()> {
    for node in 1..=lab.nodes() {
        let mut nft = netns::exec(&lab.node_namespace(node), ["nft", "-f", "-"]);
        run::with_input(&mut nft, commands)?;
    }
    Ok(())
}
