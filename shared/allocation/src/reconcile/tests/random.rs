//! Random lives, other hosts on the LAN included: no address is shown twice or moved
//! without a cause, and no Service waits while an address is free.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::objects::Service;
use ferrolb_core::key::ObjectKey;
use proptest::prelude::*;
use serde_json::json;

use super::server::{World, report};
use super::status::garble_messages;
use crate::service::{Request, ServiceView};
use crate::tests::key;
use crate::view;

/// The pools in the ConfigMap. Another one, `extra`, is an object.
const POOL: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.4]}]";
const EXTRA: &str = "10.0.1.1-10.0.1.2";
const SHRUNK: &str = "[{name: lan, addresses: [10.0.0.2-10.0.0.3]}]";
const MOVED: &str = "[{name: new, addresses: [10.0.0.3-10.0.0.6]}]";

/// What a Service requests: the last numbers of addresses in `spec.loadBalancerIP` and in
/// the annotation under two prefixes.
type Wishes = [Option<u8>; 3];

/// What may happen to a cluster.
#[derive(Debug, Clone)]
enum Step {
    Create(usize),
    Delete(usize),
    ChangeType(usize, bool),
    Request(usize, Wishes),
    Wipe(usize),
    /// Another controller writes an address of its own.
    Overwrite(usize),
    /// The pool `extra` is created, or deleted.
    SetExtra(bool),
    Configure(usize),
    /// Another host uses the address that the Service has now.
    Conflict(usize),
    Announce(usize),
    /// The speakers report nothing about it.
    RemoveReport(usize),
    Pass(u64),
    /// The node of the speaker is Ready from now on, or is not.
    SetReady(bool),
    Restart,
    Show,
    Write {
        answered: bool,
    },
    Retry,
}

const NAMES: [&str; 7] = ["a", "b", "c", "d", "shop/a", "shop/e", "other/a"];

/// Mostly one wish, or the same several times.
fn wishes() -> impl Strategy<Value = Wishes> {
    let places = prop::array::uniform3(any::<bool>());
    let one =
        (1u8..7, places).prop_map(|(ip, places)| places.map(|is_there| is_there.then_some(ip)));
    let several = prop::array::uniform3(prop::option::of(1u8..7));
    prop_oneof![3 => one, 1 => several]
}

/// What the API server's object says, as it is read.
fn request(wishes: Wishes) -> Request {
    let [field, ours, metallb] = wishes.map(|last| match last {
        Some(last) => format!("10.0.0.{last}"),
        None => String::new(),
    });
    let object = json!({
        "metadata": {"annotations": {
            "ferrolb.io/loadBalancerIPs": ours,
            "metallb.io/loadBalancerIPs": metallb,
        }},
        "spec": {"loadBalancerIP": field},
    });
    let object: Service = serde_json::from_value(object).unwrap();
    view::service(&object).request
}

/// Steps that leave a Service no reason to change its address.
fn peaceful() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0..NAMES.len()).prop_map(Step::Create),
        1 => (0..NAMES.len()).prop_map(Step::Overwrite),
        1 => Just(Step::Restart),
        1 => any::<bool>().prop_map(Step::SetExtra),
        6 => Just(Step::Show),
        6 => any::<bool>().prop_map(|answered| Step::Write { answered }),
        2 => Just(Step::Retry),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    let who = 0..NAMES.len();
    prop_oneof![
        12 => peaceful(),
        2 => who.clone().prop_map(Step::Delete),
        1 => (who.clone(), any::<bool>()).prop_map(|(who, on)| Step::ChangeType(who, on)),
        2 => (who.clone(), wishes()).prop_map(|(who, wishes)| Step::Request(who, wishes)),
        1 => who.clone().prop_map(Step::Wipe),
        1 => who.clone().prop_map(Step::Overwrite),
        2 => who.clone().prop_map(Step::Conflict),
        2 => who.clone().prop_map(Step::Announce),
        1 => who.prop_map(Step::RemoveReport),
        2 => prop::sample::select(vec![1, 10, 30, 600]).prop_map(Step::Pass),
        1 => any::<bool>().prop_map(Step::SetReady),
        1 => (0usize..3).prop_map(Step::Configure),
    ]
}

fn take(world: &mut World, step: &Step) {
    match *step {
        Step::Create(who) => world.create(NAMES[who]),
        Step::Delete(who) => world.delete(NAMES[who]),
        Step::ChangeType(who, on) => world.change(NAMES[who], |view| view.load_balancer = on),
        Step::Request(who, wishes) => {
            world.change(NAMES[who], |view| view.request = request(wishes));
        }
        Step::Wipe(who) => world.change(NAMES[who], |view| view.status.clear()),
        Step::Overwrite(who) => world.change(NAMES[who], |view| {
            view.status = vec![[192, 0, 2, who as u8].into()];
            view.status_writer = Some("k3s".to_owned());
        }),
        Step::SetExtra(there) => world.set_pool("extra", there.then_some(EXTRA)),
        Step::Configure(which) => world.configure([POOL, SHRUNK, MOVED][which]),
        Step::Conflict(who) | Step::Announce(who) => {
            let view = world.services.get(&key(NAMES[who]));
            let Some(ip) = view.and_then(|view| view.status.first().copied()) else {
                return;
            };
            let mut reported = report("n1", NAMES[who], &[]);
            match step {
                Step::Conflict(_) => drop(
                    reported
                        .conflicts
                        .insert(ip, "02:00:00:00:00:99".parse().unwrap()),
                ),
                _ => drop(reported.announces.insert(ip, 1)),
            }
            world.announce(reported);
        }
        Step::RemoveReport(who) => world.remove_report(&format!("n1-{}", NAMES[who])),
        Step::Pass(seconds) => world.pass(seconds),
        Step::SetReady(ready) => world.set_ready("n1", ready),
        Step::Restart => world.restart(),
        Step::Show => world.show(),
        Step::Write { answered } => world.write(answered),
        Step::Retry => world.retry(),
    }
}

/// Whether a pool contains an address.
fn is_covered(world: &World, ip: IpAddr) -> bool {
    let mut pools = world.config.pools.iter();
    pools.any(|pool| pool.ranges[0].contains(ip))
}

/// Whether no pool can have what a Service requests, so that what another controller wrote
/// stays.
fn is_hopeless(world: &World, view: &ServiceView) -> bool {
    match &view.request {
        Request::Any => false,
        Request::These(ips) => !ips.iter().all(|ip| is_covered(world, *ip)),
        Request::Malformed(_) | Request::TooLarge => true,
    }
}

/// At rest every Service has an address unless each is taken.
fn check_no_service_waits_for_a_free_address(world: &World) {
    let shown = world.shown();
    let pools = || world.config.pools.iter();
    let full = pools().filter(|pool| pool.auto_assign).all(|pool| {
        let range = pool.ranges[0];
        let taken = shown.keys().filter(|ip| range.contains(**ip));
        taken.count() as u128 == range.size()
    });
    for view in world.services.values().filter(|view| view.load_balancer) {
        let without_wish = view.request == Request::Any;
        assert!(
            full || !without_wish || !view.status.is_empty(),
            "{} waits",
            view.key
        );
        let covered = view.status.iter().all(|ip| is_covered(world, *ip));
        assert!(
            covered || is_hopeless(world, view),
            "{} shows a foreign address",
            view.key
        );
    }
}

/// At rest no condition names an address that the Service does not have.
fn check_condition_addresses(world: &World) {
    for view in world.services.values() {
        let Some(reported) = &view.announced else {
            continue;
        };
        let (first, _) = reported.message.split_once(' ').unwrap();
        let has = view
            .status
            .iter()
            .map(ToString::to_string)
            .any(|ip| ip == first);
        assert!(
            has,
            "{} has {:?}: {}",
            view.key, view.status, reported.message
        );
    }
}

/// A Service as the tests name it.
fn place(view: &ServiceView) -> String {
    let text = view.key.to_string();
    text.strip_prefix("default/").unwrap_or(&text).to_owned()
}

/// At rest what the node announces is certain while it is Ready, and only then.
fn check_readiness(world: &World) {
    let ready = world.ready.contains("n1");
    let expected = if ready { "True" } else { "Unknown" };
    for view in world.services.values().filter(|view| view.load_balancer) {
        let reported = world.reported.get(&format!("n1-{}", place(view)));
        let announced = |ip: &IpAddr| {
            let announces = reported.is_some_and(|reported| reported.announces.contains_key(ip));
            announces && is_covered(world, *ip)
        };
        if !view.status.is_empty() && view.status.iter().all(announced) {
            let shown = world.announced(&place(view));
            assert_eq!(shown.map(|(status, ..)| status), Some(expected));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn no_address_is_ever_shown_twice(steps in prop::collection::vec(any_step(), 0..120)) {
        let mut world = World::new(POOL);
        world.install_speakers();
        world.install_nodes(&["n1"]);
        for step in &steps {
            take(&mut world, step);
            world.shown();
        }
        world.rest();
        // Until the pause after the last write of the other controller is over.
        world.pass(600);
        world.rest();
        check_no_service_waits_for_a_free_address(&world);
        check_condition_addresses(&world);
        check_readiness(&world);
    }

    #[test]
    fn no_address_moves_without_a_cause_even_if_its_pool_is_replaced(steps in prop::collection::vec(peaceful(), 0..120)) {
        let mut world = World::new(POOL);
        let mut before = world.shown();
        let mut first: BTreeMap<ObjectKey, IpAddr> = BTreeMap::new();
        for step in &steps {
            take(&mut world, step);
            let mut now = world.shown();
            now.retain(|ip, _| is_covered(&world, *ip));
            for (ip, assignee) in &before {
                let replaced = matches!(step, Step::Overwrite(who) if *assignee == key(NAMES[*who]));
                prop_assert!(replaced || now.get(ip) == Some(assignee));
            }
            if matches!(step, Step::Restart) {
                // Of what another controller has replaced, the next leader knows nothing.
                first.retain(|assignee, ip| now.get(ip) == Some(assignee));
            }
            for (ip, assignee) in &now {
                let expected = *first.entry(assignee.clone()).or_insert(*ip);
                prop_assert_eq!(*ip, expected, "{} has moved", assignee);
            }
            before = now;
        }
    }
}

/// The Services after a step and a change of leader, without versions and messages.
fn decided(world: &mut World, step: &Step, edit: fn(&mut ServiceView)) -> Vec<ServiceView> {
    take(world, step);
    world.rest();
    world.services.values_mut().for_each(edit);
    world.restart();
    world.rest();
    let views = world.services.values().cloned().map(|mut view| {
        garble_messages(&mut view);
        (view.uid, view.version, view.created) = Default::default();
        view
    });
    views.collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn nonsense_in_every_message_changes_no_decision(steps in prop::collection::vec(any_step(), 0..60)) {
        let [mut plain, mut garbled] = [POOL; 2].map(World::new);
        plain.install_speakers();
        garbled.install_speakers();
        let start = [Step::Create(0), Step::Create(1), Step::Announce(0), Step::Announce(1)];
        for step in start.iter().chain(&steps) {
            let expected = decided(&mut plain, step, |_| {});
            prop_assert_eq!(decided(&mut garbled, step, garble_messages), expected);
        }
    }
}
