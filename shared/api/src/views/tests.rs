//! The JSON of a page.

use ferrolb_core::ineligible::{Ineligible, UnannouncedReason};

use super::{IpView, LinkView, MemberView, SpeakerState};

#[test]
fn the_state_of_a_speaker_is_read_back_as_it_was() {
    let draining = Ineligible::Draining {
        taint: "going".to_owned(),
    };
    let state = SpeakerState {
        down: Vec::new(),
        node: "a".to_owned(),
        settled: true,
        kept_seconds: Some(7),
        members: vec![MemberView {
            node: "b".to_owned(),
            alive: true,
            hellos_dropped: false,
            state: "up".to_owned(),
            lan: None,
        }],
        links: vec![LinkView {
            name: "eth0".to_owned(),
            bridge: false,
            default_routes: Vec::new(),
            unsuitable: None,
        }],
        forwarding: None,
        ips: vec![IpView {
            spread: None,
            ip: "192.0.2.1".parse().unwrap(),
            services: vec!["default/web".to_owned()],
            owner: None,
            reason: Some(UnannouncedReason::NoEligibleNode),
            ineligible: [("b".to_owned(), draining)].into(),
            candidates: Vec::new(),
            ownership: None,
        }],
        held: [("a".to_owned(), 0)].into(),
        loose_arp: None,
        proxy: None,
        gateways: Vec::new(),
        detect_time: None,
    };
    let json = serde_json::to_value(&state).unwrap();
    assert_eq!(json["ips"][0]["ineligible"]["b"]["reason"], "Draining");
    assert_eq!(json["ips"][0]["reason"], "NoEligibleNode");
    assert_eq!(serde_json::from_value::<SpeakerState>(json).unwrap(), state);
}
