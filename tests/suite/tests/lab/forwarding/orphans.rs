//! Every connection that has lost its node gets a reset, whatever the other nodes remember about its port.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Shutdown, TcpStream};
use std::ops::Range;
use std::time::{Duration, Instant};

use ferrolb_lab::connections::ask;
use ferrolb_lab::forwarding::{exclude, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;

use super::flows::connect_from;
use super::reboot::announce_from;
use super::site::RESET;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nHost: echo\r\nConnection: close\r\n\r\n";
/// The client's ports. Node 1 has a closed conntrack entry for each of these.
const CLOSED: Range<u16> = 700..720;
/// For these, only a pod has a socket in TIME_WAIT.
const FLUSHED: Range<u16> = 720..740;
const HALF_CLOSED: Range<u16> = 740..760;
const FRESH: Range<u16> = 760..780;

pub(crate) fn are_reset(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = announce_from(fixture, 1)?;
    let connect = |ports: Range<u16>| -> Result<Vec<TcpStream>, Failure> {
        let pairs = ports.zip(ips.iter().cycle());
        pairs
            .map(|(port, ip)| connect_from(fixture, port, *ip))
            .collect()
    };
    let use_once = |ports| -> Result<(), Failure> {
        for mut stream in connect(ports)? {
            stream.write_all(REQUEST)?;
            stream.read_to_end(&mut Vec::new())?;
        }
        Ok(())
    };
    use_once(FLUSHED)?;
    a_flush_breaks_no_local_connection(fixture, &ips)?;
    a_former_pod_keeps_no_connection(fixture, ips[0])?;
    use_once(CLOSED)?;

    // Node 2 accepts the connections and dies, and node 1 takes over.
    [3, 1]
        .into_iter()
        .try_for_each(|node| exclude(lab, node, true))?;
    for ip in &ips {
        expect_owner(lab, *ip, |owner| owner == 2)?;
    }
    exclude(lab, 1, false)?;
    expect_ready_for_pauses(lab)?;
    let [closed, flushed, half_closed, fresh] = [CLOSED, FLUSHED, HALF_CLOSED, FRESH].map(connect);
    let mut groups = [closed?, flushed?, fresh?, half_closed?];
    for stream in groups.iter_mut().flatten() {
        ask(stream)?;
    }
    lab.fail(2, FailureMode::Power)?;
    let [sending @ .., closing] = &mut groups;
    sending
        .iter_mut()
        .flatten()
        .try_for_each(|stream| stream.write_all(REQUEST))?;
    closing
        .iter()
        .try_for_each(|stream| stream.shutdown(Shutdown::Write))?;
    let deadline = Instant::now() + RESET;
    let hanging = groups.map(|streams| {
        streams
            .iter()
            .filter(|stream| !is_reset(stream, deadline))
            .count()
    });
    ensure(hanging == [0; 4], || {
        format!("of the closed, flushed, fresh and half-closed ports, {hanging:?} got no reset")
    })?;
    lab.heal(2)?;
    fixture.unexpose()
}

/// Linux picks such a connection up again, so an address that has lost no node must not reset it.
fn a_flush_breaks_no_local_connection(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    let mut stream = connect_from(fixture, 0, ips[0])?;
    ask(&mut stream)?;
    for ip in ips {
        fixture.on("node-1", &format!("conntrack -D --orig-dst {ip}"))?;
    }
    ask(&mut stream)?;
    Ok(())
}

/// The rule stands for a kube-proxy that still lists a pod from before the boot.
fn a_former_pod_keeps_no_connection(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let mut stream = connect_from(fixture, 699, ip)?;
    ask(&mut stream)?;
    let chain = "type nat hook prerouting priority -110; tcp sport 699 dnat to 10.78.1.200";
    fixture.on(
        "node-1",
        &format!(
            "nft 'table ip stale {{ chain c {{ {chain}; }}; }}'; conntrack -D -p tcp --sport 699"
        ),
    )?;
    stream.write_all(REQUEST)?;
    fixture.wait("the stale entry", || {
        fixture.on(
            "node-1",
            "conntrack -L | grep -F 10.78.1.200 && nft delete table ip stale",
        )
    })?;
    stream.set_read_timeout(Some(Duration::from_secs(20)))?;
    Ok(stream.read_exact(&mut [0])?)
}

fn is_reset(mut stream: &TcpStream, deadline: Instant) -> bool {
    let left = deadline.saturating_duration_since(Instant::now());
    stream
        .set_read_timeout(Some(left.max(Duration::from_millis(1))))
        .and_then(|()| stream.read_exact(&mut [0]))
        .is_err_and(|error| error.kind() == ErrorKind::ConnectionReset)
}
