//! Peer `b` holds an address that floats between nodes.

use ipnet::IpNet;

use super::*;
use crate::layer2::links::put_own_first;
use crate::layer2::liveness::targets::adjacencies;

/// The target of our probes, and the next hops of passed packets.
fn used(gossip: IpAddr, mut published: Vec<IpNet>) -> (Option<IpAddr>, Vec<IpAddr>) {
    let mut node = Node::new();
    let mut own = link(1);
    own.subnets.push("2001:db8::1/64".parse().unwrap());
    node.agent.links_changed(vec![own.clone()], node.start);
    put_own_first(&mut published, gossip);
    node.peer_link.subnets = published;
    node.peer_gossip = gossip;
    let mut update = node.sees(Some(Forwarder::Ready), Duration::ZERO);
    let links = &node.agent.state().peers.get("b").unwrap().links;
    (
        adjacencies(&[own], links)[0].address,
        update.lan.peers.remove("b").unwrap(),
    )
}

#[test]
fn only_the_nodes_own_address_is_probed_and_gets_packets() {
    for (prefix, lengths) in [("192.0.2.", [24, 32]), ("2001:db8::", [64, 128])] {
        let net = |host, length| format!("{prefix}{host}/{length}").parse::<IpNet>().unwrap();
        let own = net(11, lengths[0]);
        let expected = (Some(own.addr()), vec![own.addr()]);
        for floating in [5, 50]
            .into_iter()
            .flat_map(|host| lengths.map(|length| net(host, length)))
        {
            assert_eq!(
                used(own.addr(), vec![floating, own]),
                expected,
                "{floating}"
            );
            let elsewhere = [198, 51, 100, 2].into();
            assert_eq!(used(elsewhere, vec![own, floating]), expected, "{floating}");
        }
    }
}
