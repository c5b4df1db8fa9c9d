//! Tests where endpoints, nodes and advertisements let Services be served, as a client sees
//! them.

mod troubles;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrolb_allocation::config::{ConfigObject, ConfigSources, Namespaces, SourceEvent};
use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Kind, Object};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::NAMESPACE;
use ferrolb_eligibility::{Endpoint, NodeFilter, NodeView, ServiceView, SliceView, Transport};
use ferrolb_speaker::layer2::policy::Policy;
use serde_json::{Value, json};

use crate::harness::fault::Fault;
use crate::harness::member::node_name;
use crate::harness::replay::{ensure, on_seeds, within};
use crate::harness::world::World;
use crate::scenarios::one_owner::GOSSIP;
use crate::scenarios::ports::question;

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("demo", name)
}

fn node(station: usize) -> NodeView {
    NodeView {
        name: node_name(station),
        labels: [].into(),
        taints: [].into(),
        trouble: None,
        shutting_down: false,
        identity: 0,
        addresses: crate::harness::scene::addresses(station).into(),
    }
}

pub(crate) fn service(name: &str, ip: IpAddr) -> ServiceView {
    ServiceView {
        key: key(name),
        uid: name.to_owned(),
        labels: [].into(),
        ips: vec![ip],
        local: false,
        affinity: false,
        spread: false,
        follows_pods: None,
        shares_with_other_pods: false,
        transport: Default::default(),
    }
}

/// The policy of three nodes for Services with these names, which share an IP and have no
/// endpoints.
pub(crate) fn sharing<const N: usize>(ip: IpAddr, names: [&str; N]) -> Policy {
    let mut policy = Policy::new(NodeFilter::default());
    let pool = format!("pools: [{{name: lan, addresses: [{ip}/32]}}]");
    policy.configure(Config::from_yaml(&pool).expect("a valid configuration"));
    policy.eligibility.reset_nodes((0..3).map(node).collect());
    for name in names {
        policy.eligibility.apply_service(service(name, ip));
    }
    policy
}

/// The endpoint of a Service is on this station, or there is none.
pub(crate) fn place(policy: &mut Policy, service: &str, station: Option<usize>) {
    let endpoint = |station| Endpoint::new(Some(&node_name(station)), false);
    set_endpoint(policy, service, station.map(endpoint));
}

/// The endpoint of a Service is outside the cluster, so the address has no pod to follow.
fn place_outside(policy: &mut Policy, service: &str) {
    set_endpoint(policy, service, Some(Endpoint::new(None, false)));
}

fn set_endpoint(policy: &mut Policy, service: &str, endpoint: Option<Endpoint>) {
    policy.eligibility.apply_slice(SliceView {
        key: key(service),
        service: key(service),
        ipv6: false,
        serving: Vec::from_iter(endpoint),
        pods: Default::default(),
    });
}

/// The API server shows that to all speakers.
pub(crate) fn show(world: &mut World, policy: &mut Policy) {
    show_to(world, policy, 0..world.size.stations);
}

pub(crate) fn show_to(
    world: &mut World,
    policy: &mut Policy,
    stations: impl IntoIterator<Item = usize>,
) {
    policy.update(world.now);
    world.desired.clone_from(policy.desired());
    world.placements.extend(policy.take_placements());
    let desired = world.shared_desired();
    for station in stations {
        if let Some(process) = world.hosts[station].awake() {
            process.speaker.set_desired(Arc::clone(&desired));
            let placements = world.placements.clone().into_iter();
            process.speaker.agent.pods_placed(placements, world.now);
        }
        world.poll(station);
    }
}

/// How many stations answer a client that asks for an IP.
fn answers(world: &mut World, ip: IpAddr) -> usize {
    let (now, request) = (world.now, question(ip));
    let hosts = world.hosts.iter_mut();
    let answers = hosts.filter_map(|host| {
        let (mac, mute) = (host.mac(), !host.may_answer(now));
        host.awake()?.read(&request, mac, mute, now).0
    });
    answers.count()
}

#[test]
fn a_client_reaches_a_shared_ip_whatever_becomes_of_the_endpoints_of_one_service() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 1, seed);
        let ip = world.ips[0];
        let mut policy = sharing(ip, ["web", "other"]);
        place(&mut policy, "web", Some(1));
        for endpoint in [None, Some(2), None] {
            place(&mut policy, "other", endpoint);
            show(&mut world, &mut policy);
            world.run(Duration::from_secs(1));
            let one = answers(&mut world, ip) == 1;
            ensure(&world, one, "the client does not get one answer")?;
        }
        // The IP follows its pod, and both nodes answer until the former owner has heard of that.
        within(&world, GOSSIP, Duration::ZERO)
    });
}

/// As after an outage of the control plane, which takes all nodes for dead until it hears them.
#[test]
fn an_ip_without_a_ready_endpoint_stays_for_a_while_even_if_its_speaker_is_restarted() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 1, seed);
        let (ip, from) = (world.ips[0], world.now);
        let owner = world.owners(ip)[0];
        let mut policy = sharing(ip, ["web"]);
        show(&mut world, &mut policy);
        world.run(Duration::from_secs(5));
        if seed.is_multiple_of(2) {
            world.apply(Fault::Stop(owner));
            world.run(Duration::from_secs(1));
            world.apply(Fault::Start(owner));
        }
        world.run(Duration::from_secs(9));
        place_outside(&mut policy, "web");
        show(&mut world, &mut policy);
        world.run(Duration::from_secs(1));
        let moved = world.taken_since(from).count();
        ensure(&world, moved == 0, "an IP moved")?;
        let answered = answers(&mut world, ip) == 1;
        ensure(&world, answered, "the client does not get one answer")?;
        within(&world, Duration::ZERO, Duration::ZERO)?;

        place(&mut policy, "web", None);
        show(&mut world, &mut policy);
        world.run(Duration::from_secs(16));
        let silent = answers(&mut world, ip) == 0;
        ensure(&world, silent, "it is announced without an endpoint")
    });
}

#[test]
fn the_first_endpoint_that_is_ready_again_gets_the_ip_at_once_if_the_policy_is_local() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 1, seed);
        let ip = world.ips[0];
        let owner = world.owners(ip)[0];
        let next = (owner + 1) % 3;
        let mut policy = sharing(ip, ["web"]);
        policy.eligibility.apply_service(ServiceView {
            local: true,
            ..service("web", ip)
        });
        for (endpoint, expected) in [(Some(owner), owner), (None, owner), (Some(next), next)] {
            place(&mut policy, "web", endpoint);
            show(&mut world, &mut policy);
            world.run(Duration::from_secs(1));
            let right = world.owners(ip) == [expected];
            ensure(&world, right, "another node has the IP")?;
        }
        within(&world, GOSSIP, Duration::ZERO)
    });
}

/// The third node is a Windows node: pods run there, and no speaker.
#[test]
fn endpoints_on_windows_nodes_alone_are_reached_through_the_others_unless_the_policy_is_local() {
    on_seeds(2, |seed| {
        let mut world = World::settled(2, 1, seed);
        let ip = world.ips[0];
        let mut policy = sharing(ip, ["web"]);
        place(&mut policy, "web", Some(2));
        for (local, expected) in [(false, 1), (true, 0), (false, 1)] {
            policy.eligibility.apply_service(ServiceView {
                local,
                ..service("web", ip)
            });
            show(&mut world, &mut policy);
            world.run(Duration::from_secs(1));
            let right = answers(&mut world, ip) == expected;
            ensure(&world, right, &format!("not {expected} answers"))?;
        }
        Ok(())
    });
}

fn object(kind: Kind, name: &str, spec: Value) -> ConfigObject {
    let name = name.to_owned();
    ConfigObject {
        namespace: NAMESPACE.to_owned(),
        uid: name.clone(),
        generation: 1,
        object: Object {
            kind,
            name,
            labels: [].into(),
            gateways: serde_json::Value::Null,
            spec,
        },
    }
}

/// The speakers follow the configuration that the controller accepts.
fn follow(world: &mut World, policy: &mut Policy, sources: &ConfigSources) {
    let accepted = sources.accepted_write().expect("a configuration");
    let config = Config::from_accepted(&accepted.text);
    policy.configure(config.expect("a valid configuration"));
    show(world, policy);
    world.run(Duration::from_secs(1));
}

/// Each pool has its own advertisement, so that without it nobody may announce its IPs.
#[test]
fn an_advertisement_that_is_deleted_and_created_again_withdraws_no_ip() {
    on_seeds(2, |seed| {
        let mut world = World::settled(3, 1, seed);
        let (ip, from) = (world.ips[0], world.now);
        let mut policy = sharing(ip, ["web"]);
        place_outside(&mut policy, "web");

        let (pool, advertisement) = (Kind::IpAddressPool, Kind::L2Advertisement);
        let ranges = [
            ("lan", format!("{ip}/32")),
            ("other", "198.51.100.0/28".into()),
        ];
        let pools = ranges.map(|(name, range)| object(pool, name, json!({"addresses": [range]})));
        let lan = object(advertisement, "lan", json!({"ipAddressPools": ["lan"]}));
        let other = object(advertisement, "other", json!({"ipAddressPools": ["other"]}));
        let deleted = || {
            let key = ObjectKey::new(NAMESPACE, "lan");
            SourceEvent::Objects(advertisement, Change::Delete(key))
        };
        let namespaces = Namespaces::new(NAMESPACE.to_owned(), None);
        let mut sources = ConfigSources::new(namespaces, true);
        for event in [
            SourceEvent::Accepted(None),
            SourceEvent::ConfigMap(None),
            SourceEvent::Served(vec![pool, advertisement]),
            SourceEvent::Objects(pool, Change::Reset(pools.into())),
            SourceEvent::Objects(advertisement, Change::Reset(vec![lan.clone(), other])),
        ] {
            sources.apply(event);
        }
        follow(&mut world, &mut policy, &sources);

        sources.apply(deleted());
        follow(&mut world, &mut policy, &sources);
        sources.tick(Duration::from_secs(29));
        follow(&mut world, &mut policy, &sources);
        sources.apply(SourceEvent::Objects(advertisement, Change::Apply(lan)));
        follow(&mut world, &mut policy, &sources);
        let moved = world.taken_since(from).count();
        ensure(&world, moved == 0, "an IP moved")?;
        within(&world, Duration::ZERO, Duration::ZERO)?;

        sources.apply(deleted());
        sources.tick(Duration::from_secs(60));
        follow(&mut world, &mut policy, &sources);
        let silent = answers(&mut world, ip) == 0;
        ensure(&world, silent, "it is announced without an advertisement")
    });
}

#[test]
fn only_an_address_without_tcp_ports_stays_with_its_terminating_pod() {
    for udp_only in [[true, true], [true, false], [false, false]] {
        on_seeds(3, |seed| {
            let mut world = World::settled(3, 1, seed);
            let ip = world.ips[0];
            let [owner, terminating, ready] =
                [0, 1, 2].map(|step| (world.owners(ip)[0] + step) % 3);
            let mut policy = sharing(ip, []);
            let meanwhile = if udp_only == [true, true] {
                owner
            } else {
                ready
            };
            for (pods, expected) in [
                (&[owner, terminating, ready][..], meanwhile),
                (&[terminating, ready], ready),
            ] {
                let endpoint =
                    |station: &usize| Endpoint::new(Some(&node_name(*station)), *station != ready);
                for (name, udp_only) in ["game", "other"].into_iter().zip(udp_only) {
                    policy.eligibility.apply_service(ServiceView {
                        local: true,
                        transport: if udp_only {
                            Transport::Udp
                        } else {
                            Transport::Mixed
                        },
                        ..service(name, ip)
                    });
                    policy.eligibility.apply_slice(SliceView {
                        key: key(name),
                        service: key(name),
                        ipv6: false,
                        serving: pods.iter().map(endpoint).collect(),
                        pods: Default::default(),
                    });
                }
                show(&mut world, &mut policy);
                world.run(Duration::from_secs(3));
                ensure(
                    &world,
                    world.owners(ip) == [expected],
                    &format!("{udp_only:?} {pods:?}"),
                )?;
            }
            Ok(())
        });
    }
}
