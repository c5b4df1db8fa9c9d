//! A cluster with the parts of k3s: one server, flannel, CoreDNS, and kube-proxy in iptables mode.

use std::io::ErrorKind;
use std::net::TcpStream;

use ferrolb_lab::failed_nodes::wait_for_endpoints;
use ferrolb_lab::lab::{Dns, Options, PodNetwork, ProxyMode};
use ferrolb_lab::{files, netns, policies, run};

use super::pods::expose_on_other_nodes;
use super::site::{ANSWER, FAILING, HTTP, MEMBER, SESSION, Site, reaches};
use crate::control_plane::servers;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE};

/// The switch counts VXLAN, and passes no bare packet to a pod.
const ONLY_VXLAN: &str =
    "nft 'table bridge overlay { chain forward { type filter hook forward priority 0
    ether type ip udp dport 8472 counter; ip daddr 10.78.0.0/16 drop
    ether type ip6 udp dport 8472 counter; ip6 daddr fd78::/16 drop
    }; }'";
/// Resolves the Service `app` with the files in the folder `$0`. glibc repeats no query.
const LOOK_UP: &str = r#"for file in resolv.conf nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done
    for _ in $(seq "$1"); do RES_OPTIONS='timeout:2 attempts:1' getent ahostsv4 app | grep STREAM || break; done"#;
/// kube-proxy would send a third of them to the failed node.
const LOOK_UPS: usize = 40;
/// No pod listens on this port, so without a policy its kernel refuses a connection.
const CLOSED: u16 = 9;

pub(crate) fn layout() -> Options {
    Options {
        proxy_mode: ProxyMode::Iptables,
        pod_network: PodNetwork::Flannel,
        dns: Dns::Coredns,
        ..servers::one_server()
    }
}

/// The only server fails, so nothing can mark its pods. Policies cover the application and the proxy.
pub(crate) fn pods_and_dns_avoid_the_only_server(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let external = expose_on_other_nodes(fixture)?;
    let site = Site::create(fixture)?;
    site.uses_vxlan()?;
    policies::enforced(lab, &[NAMESPACE], &[53, HTTP, MEMBER, SESSION], || {
        site.proxy_is_isolated()?;
        site.survives_a_pause()?;
        // CoreDNS has a ready pod on the node that fails.
        wait_for_endpoints(lab, "-n kube-system", FAILING, true)?;
        site.survives_a_death(&external, || site.resolves_names())
    })??;
    fixture.unexpose()
}

impl Site<'_> {
    fn uses_vxlan(&self) -> Result<(), Failure> {
        self.fixture.on("lan", ONLY_VXLAN)?;
        for address in &self.cluster_ips {
            reaches(&self.app, *address, 3)?;
        }
        let table = self.fixture.on("lan", "nft list table bridge overlay")?;
        self.fixture.on("lan", "nft delete table bridge overlay")?;
        ensure(!table.contains("packets 0 "), || table)
    }

    fn proxy_is_isolated(&self) -> Result<(), Failure> {
        self.proxy.ips.iter().try_for_each(|ip| {
            let error = netns::enter(&self.fixture.lab.node_namespace(FAILING), || {
                TcpStream::connect_timeout(&(*ip, CLOSED).into(), ANSWER)
                    .err()
                    .map(|error| error.kind())
            })?;
            ensure(error == Some(ErrorKind::TimedOut), || {
                format!("no policy protects {ip}: {error:?}")
            })
        })
    }

    /// Uses the resolver settings that the kubelet has given to the pod.
    fn resolves_names(&self) -> Result<(), Failure> {
        let folder = tempfile::tempdir()?;
        let settings = files::read(&self.app.root.join("etc/resolv.conf"))?;
        files::write(&folder.path().join("resolv.conf"), settings)?;
        files::write(&folder.path().join("nsswitch.conf"), "hosts: dns\n")?;
        let mut command = netns::exec(
            &self.app.network,
            ["unshare", "--mount", "sh", "-ec", LOOK_UP],
        );
        let answers = run::output(command.arg(folder.path()).arg(LOOK_UPS.to_string()))?;
        let right = answers
            .matches(&format!("{} ", self.cluster_ips[0].ip()))
            .count();
        ensure(right == LOOK_UPS, || {
            format!("only {right} of {LOOK_UPS} look-ups succeeded: {answers}")
        })
    }
}
