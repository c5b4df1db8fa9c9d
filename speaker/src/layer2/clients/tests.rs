//! Tests of the limits and the lifetime of the lists.

use std::net::{Ipv4Addr, Ipv6Addr};

use ferrolb_core::mac::Mac;

use super::*;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));
const SECOND: Duration = Duration::from_secs(1);

fn host(number: u32) -> Client {
    let [a, b, c, d] = number.to_be_bytes();
    Client::new(Mac([2, 0, a, b, c, d]), Ipv4Addr::new(10, b, c, d).into()).unwrap()
}

fn service(number: usize) -> IpAddr {
    Ipv4Addr::from(0xc000_0000 + u32::try_from(number).unwrap()).into()
}

fn known(clients: &Clients, ip: IpAddr) -> Vec<Client> {
    let pairs = clients.of(&[ip].into()).into_iter().rev();
    pairs.map(|(_, client)| client).collect()
}

/// 100,000 invented requesters in 100 s, spread over `ips`. Returns the bytes of gossip in the second half.
fn flood(clients: &mut Clients, ips: usize, start: Instant) -> usize {
    let mut bytes = 0;
    for number in 0..100_000 {
        let now = start + Duration::from_millis(number.into());
        clients.asked(service(number as usize % ips), host(1_000 + number), now);
        if number % 250 == 249 {
            clients.trim(3);
            assert!(clients.count() <= MOST_PER_NODE.min(ips * MOST_PER_IP) + 2);
            let list = clients.share(now).filter(|_| number >= 50_000);
            bytes += list.and_then(|(_, list)| list).map_or(0, |list| list.len());
        }
    }
    bytes
}

#[test]
fn invented_requesters_displace_no_earlier_client_and_stop_causing_gossip() {
    for ips in [1, 20] {
        let (start, ip) = (Instant::now(), service(0));
        let mut clients = Clients::new(start);
        clients.asked(ip, host(1), start);
        clients.asked(ip, host(2), start);
        clients.asked(ip, host(2), start + STEADY_AFTER);
        assert_eq!(flood(&mut clients, ips, start + STEADY_AFTER), 0);
        assert_eq!(
            known(&clients, ip)[LATEST],
            host(2),
            "steady clients go next"
        );
        assert!(known(&clients, ip).contains(&host(1)));
    }
}

#[test]
fn a_client_that_comes_after_a_flood_keeps_its_place_once_it_asks_again() {
    let (start, ip) = (Instant::now(), service(0));
    let mut clients = Clients::new(start);
    flood(&mut clients, 1, start);
    let later = start + 200 * SECOND;
    for number in 1..10 {
        clients.asked(
            ip,
            host(number),
            later + Duration::from_millis(number.into()),
        );
        assert_eq!(clients.trim(3), 1);
    }
    clients.asked(ip, host(1), later + 2 * STEADY_AFTER);
    let (_, list) = clients.share(later + 2 * STEADY_AFTER).unwrap();
    assert!(list.unwrap().contains("02:00:00:00:00:01 10.0.0.1 0 1"));
    (200_000..201_000).for_each(|number| clients.asked(ip, host(number), later + 3 * STEADY_AFTER));
    clients.trim(3);
    assert!(known(&clients, ip).contains(&host(1)));
}

#[test]
fn a_successor_with_full_lists_makes_room_for_the_clients_that_it_inherits() {
    let start = Instant::now();
    let [mut owner, mut successor] = [Clients::new(start), Clients::new(start)];
    owner.asked(service(99), host(1), start);
    flood(&mut successor, 20, start);
    successor.adopt(service(99), &owner.share(start).unwrap().1.unwrap());
    assert_eq!(successor.trim(3), 1);
    assert_eq!(known(&successor, service(99)), [host(1)]);
}

#[test]
fn the_lists_of_a_cluster_and_the_number_of_lists_are_bounded() {
    let now = Instant::now();
    let mut clients = Clients::new(now);
    (0..2_000).for_each(|number| clients.asked(service(number), host(1), now));
    assert_eq!(clients.trim(3), 2_000 - MOST_IPS);
    clients.trim(100);
    assert_eq!(clients.count(), MOST_PER_CLUSTER / 100);
    assert_eq!(clients.lists.len(), clients.count());
}

#[test]
fn the_longest_list_fits_into_a_value_of_gossip() {
    let now = Instant::now();
    let mut clients = Clients::new(now);
    for number in 0..1_000 {
        let address = Ipv6Addr::from(u128::MAX / 3 + number).into();
        clients.asked(IP, Client::new(host(1).mac(), address).unwrap(), now);
    }
    clients.trim(3);
    (1..=10).for_each(|hours| clients.age(|_| false, now + HOUR * hours));
    let list = clients.share(now).unwrap().1.unwrap();
    assert!((30_000..=32 * 1024).contains(&list.len()));
}

#[test]
fn a_client_is_remembered_for_a_day_however_often_the_ip_moves() {
    let start = Instant::now();
    let mut clients = Clients::new(start);
    clients.asked(IP, host(1), start);
    for hours in 1..=25 {
        let now = start + HOUR * hours;
        assert!(known(&clients, IP).contains(&host(1)), "after {hours} h");
        clients.age(|_| false, now);
        clients.asked(IP, host(2), now);
        let list = clients.share(now).unwrap().1.unwrap();
        clients = Clients::new(now);
        clients.adopt(IP, &list);
    }
    assert_eq!(known(&clients, IP), [host(2)]);
}

#[test]
fn the_refreshes_of_a_steady_client_cause_no_gossip() {
    let start = Instant::now();
    let mut clients = Clients::new(start);
    let shared = (0..100).filter(|half_minutes| {
        let now = start + SECOND * 30 * *half_minutes;
        clients.asked(IP, host(1), now);
        clients.age(|_| false, now);
        clients.share(now).is_some()
    });
    assert_eq!(Vec::from_iter(shared), [0, 1]);
}

#[test]
fn a_former_owner_deletes_its_list_within_an_hour() {
    let start = Instant::now();
    let mut clients = Clients::new(start);
    clients.asked(IP, host(1), start);
    clients.age(|ip| ip == IP, start + HOUR);
    let deletion = ("clients/192.0.2.100".to_owned(), None);
    assert_eq!(clients.share(start + HOUR), Some(deletion));
    assert_eq!(clients.count(), 0);
}

#[test]
fn an_entry_that_cannot_be_read_or_names_a_group_is_skipped() {
    let mut clients = Clients::new(Instant::now());
    let list = ",x,ff:ff:ff:ff:ff:ff 10.0.0.3 0 1,02:00:00:00:00:02 224.0.0.1 0 1,02:00:00:00:00:01 10.0.0.1 3 0 more";
    clients.adopt(IP, list);
    assert_eq!(known(&clients, IP), [host(1)]);
}

#[test]
fn a_successor_knows_the_latest_requester_even_beside_an_older_list() {
    let start = Instant::now();
    let [mut former, mut owner, mut successor] = [(); 3].map(|()| Clients::new(start));
    (1..=30).for_each(|number| former.asked(IP, host(number), start));
    let older = former.share(start).unwrap().1.unwrap();
    owner.adopt(IP, &older);
    (1..=30).for_each(|number| owner.asked(IP, host(number), start));
    owner.share(start).unwrap();
    owner.asked(IP, host(7), start + SECOND);
    successor.adopt(IP, &owner.share(start + SECOND).unwrap().1.unwrap());
    successor.adopt(IP, &older);
    assert_eq!(known(&successor, IP)[..4], [7, 30, 29, 28].map(host));
}

#[test]
fn a_newcomer_to_a_list_of_steady_clients_replaces_the_longest_idle_and_is_shared() {
    let (start, ip) = (Instant::now(), service(0));
    let mut clients = Clients::new(start);
    for at in [start, start + STEADY_AFTER] {
        (1..=512).for_each(|number| clients.asked(ip, host(number), at));
    }
    clients.share(start + STEADY_AFTER);
    let later = start + 60 * SECOND;
    clients.asked(ip, host(600), later);
    assert_eq!(clients.trim(3), 1);
    let mut successor = Clients::new(later);
    successor.adopt(ip, &clients.share(later).unwrap().1.unwrap());
    let known = known(&successor, ip);
    assert_eq!(known[0], host(600));
    assert!(!known.contains(&host(1)) && known.contains(&host(2)));
}
