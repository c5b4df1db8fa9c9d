//! Imitates default-deny NetworkPolicies, in the hook where Calico and kube-router enforce them.

use crate::error::LabError;
use crate::host::{netns, run};
use crate::lab::Lab;

/// Runs `work` while the pods in these namespaces can only open and accept connections on `ports`.
pub fn enforced<T>(
    lab: &Lab,
    namespaces: &[&str],
    ports: &[u16],
    work: impl FnOnce() -> T,
) -> Result<T, LabError> {
    let mut denials = String::new();
    for namespace in namespaces {
        let ips = lab.kubectl([
            "-n",
            namespace,
            "get",
            "pods",
            "-ojsonpath={..podIPs[*].ip}",
        ])?;
        for ip in ips.split_whitespace() {
            let family = if ip.contains(':') { "ip6" } else { "ip" };
            denials += &format!("{family} saddr {ip} drop; {family} daddr {ip} drop\n");
        }
    }
    let ports = Vec::from_iter(ports.iter().map(u16::to_string)).join(", ");
    let table = format!(
        "table inet policies {{
            chain forward {{
                type filter hook forward priority filter
                ct state established,related accept
                ct state new meta l4proto {{ tcp, udp }} th dport {{ {ports} }} accept
                icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
                {denials}
            }}
        }}\n"
    );
    on_all_nodes(lab, &table)?;
    let result = work();
    on_all_nodes(lab, "delete table inet policies\n")?;
    Ok(result)
}

fn on_all_nodes(lab: &Lab, commands: &str) -> Result<(), LabError> {
    for node in 1..=lab.nodes() {
        let mut nft = netns::exec(&lab.node_namespace(node), ["nft", "-f", "-"]);
        run::with_input(&mut nft, commands)?;
    }
    Ok(())
}
