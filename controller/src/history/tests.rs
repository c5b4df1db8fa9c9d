//! Tests of what the controller adds to the speakers' facts.

use std::collections::BTreeMap;

use ferrolb_allocation::reconcile::NodeView;
use ferrolb_allocation::view::nodes::node;
use ferrolb_api::history::{AddressChange, End, Fact, Gap, Lack, MAX_NAMED, Record, Sign, What};
use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;
use serde_json::json;

use super::{Edit, Inbox, Testimony};

/// Node `a` is Ready, and node `b` is as given.
fn nodes(is_ready: bool, boot: &str) -> BTreeMap<String, NodeView> {
    let view = |(name, is_ready, boot): (&str, bool, &str)| {
        let conditions =
            json!([{"type": "Ready", "status": if is_ready { "True" } else { "Unknown" }}]);
        let object = json!({"metadata": {"name": name}, "status": {"conditions": conditions, "nodeInfo": {"bootID": boot}}});
        (
            name.to_owned(),
            node(serde_json::from_value(object).unwrap()),
        )
    };
    [("a", true, "1"), ("b", is_ready, boot)].map(view).into()
}

#[test]
fn an_outage_stays_open_while_a_witness_or_kubernetes_shows_it() {
    let (mut inbox, mut record, dns) = (
        Inbox::default(),
        Record::default(),
        ObjectKey::new("home", "dns"),
    );
    let facts = [
        What::Node {
            node: "b".to_owned(),
            signs: [Sign::KernelSilent].into(),
        },
        What::Down {
            service: dns.to_string(),
            ip: [192, 0, 2, 1].into(),
            lack: Lack::ReadyPod,
        },
    ];
    let facts = facts.map(|what| Fact::new(1_000, End::Open, what)).into();
    inbox.reports_changed(Change::Reset(vec![Testimony {
        name: "a-2".to_owned(),
        witness: "a".to_owned(),
        facts,
    }]));
    inbox.services_changed(Change::Reset(vec![(&dns, false)]));
    let mut ends = |inbox: &mut Inbox, is_ready, now| {
        inbox.enter(&mut record, &nodes(is_ready, "1"), now);
        Vec::from_iter(record.facts.iter().map(|fact| fact.end))
    };
    assert_eq!(ends(&mut inbox, true, 5_000), [End::Open; 2]);
    inbox.services_changed(Change::Apply((&dns, true)));
    inbox.reports_changed(Change::Delete("a-2".to_owned()));
    assert_eq!(ends(&mut inbox, false, 60_000), [End::Open; 2]);
    assert_eq!(ends(&mut inbox, true, 70_000), [End::By(70_000), End::Open]);
    inbox.services_changed(Change::Apply((&dns, false)));
    assert_eq!(
        ends(&mut inbox, true, 80_000),
        [End::By(70_000), End::By(80_000)]
    );
}

#[test]
fn a_power_cut_of_all_nodes_leaves_a_gap_and_the_boots() {
    let mut record = Record::default();
    Inbox::after_vacancy(Some(1_000), 16_000).enter(&mut record, &nodes(true, "1"), 16_000);
    Inbox::after_vacancy(Some(20_000), 90_000).enter(&mut record, &nodes(true, "2"), 91_000);
    let gap = Fact::new(20_000, End::At(90_000), What::Gap(Gap::NoController));
    assert_eq!(
        record.facts,
        [
            gap,
            Fact::at(
                91_000,
                What::Boot {
                    node: "b".to_owned()
                }
            )
        ]
    );
}

#[test]
fn a_burst_of_address_changes_is_one_fact() {
    let (mut inbox, mut record) = (Inbox::default(), Record::default());
    let change = AddressChange {
        service: "home/dns".to_owned(),
        from: Vec::new(),
        to: vec![[192, 0, 2, 1].into()],
    };
    for now in [1_000, 4_000, 8_000, 20_000] {
        inbox.addresses_changed(vec![change.clone(); 20], now);
        inbox.enter(&mut record, &BTreeMap::new(), now);
    }
    let burst = |count, named| What::Addresses {
        count,
        first: vec![change.clone(); named],
    };
    assert_eq!(
        record.facts,
        [
            Fact::new(1_000, End::At(8_000), burst(60, MAX_NAMED)),
            Fact::at(20_000, burst(20, 20))
        ]
    );
}

#[test]
fn a_change_of_the_configuration_names_its_pools_and_the_latest_manager() {
    let edit = |manager, second| {
        let entry = |manager, second, subresource: Option<&str>| json!({"manager": manager, "time": format!("2027-01-08T10:00:{second}Z"), "subresource": subresource});
        let entries = [
            entry("helm", 10, None),
            entry(manager, second, None),
            entry("ferrolb-controller", 59, Some("status")),
        ];
        Some(Edit::of(
            &serde_json::from_value(json!({"managedFields": entries})).unwrap(),
        ))
    };
    let text = |subnet| {
        format!(
            "pools: [{{name: lan, addresses: [10.0.{subnet}.0/28]}}, {{name: dmz, addresses: [10.1.0.0/28]}}]"
        )
    };
    let (mut inbox, mut record) = (Inbox::default(), Record::default());
    assert!(!inbox.accepted(Some(&text(1)), 1_000));
    inbox.edited(edit("flux", 30));
    inbox.edited(edit("kubectl", 20));
    inbox.accepted(Some(&text(5)), 2_000);
    inbox.edited(None);
    inbox.edited(edit("flux", 30));
    inbox.accepted(None, 2_500);
    inbox.accepted(Some(&text(1)), 3_000);
    inbox.enter(&mut record, &BTreeMap::new(), 3_000);
    let change = |manager: Option<&str>, from, to| {
        let pool = json!({"pool": "lan", "from": [format!("10.0.{from}.0/28")], "to": [format!("10.0.{to}.0/28")]});
        json!({"config": {"manager": manager, "pools": [pool], "parts": ["pools"]}})
    };
    let whats = Vec::from_iter(record.facts.iter().map(|fact| json!(fact.what)));
    assert_eq!(whats, [change(Some("flux"), 1, 5), change(None, 5, 1)]);
}
