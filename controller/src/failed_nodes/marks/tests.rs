//! Tests which pods are marked, and in which order.

use super::Choice::{In, Out, Unset};
use super::*;

/// Each Service is served or not, has a choice, and has pods whose names begin with their
/// node.
fn objects(services: &[(bool, Choice, &str)]) -> (Vec<Service>, Vec<Slice>) {
    let objects = services
        .iter()
        .enumerate()
        .map(|(number, &(is_served, choice, pods))| {
            let ready = pods.split(' ').enumerate().map(|(index, pod)| Endpoint {
                index,
                pod: Some(pod.to_owned()),
                node: Some(pod[..1].to_owned()),
            });
            let name = number.to_string();
            let slice = Slice {
                name: name.clone(),
                version: String::new(),
                service: name.clone(),
                follows_pods: true,
                ready: ready.collect(),
            };
            let service = Service {
                name,
                is_served,
                publishes_not_ready: false,
                choice,
            };
            (service, slice)
        });
    objects.unzip()
}

/// The pods in the order of their marks, if the nodes `x` and `y` are silent.
fn marked(scope: Scope, services: &[(bool, Choice, &str)]) -> String {
    let (services, slices) = objects(services);
    let silent = ["x".to_owned(), "y".to_owned()].into();
    let wanted = markable(
        scope,
        DetourCoverage::Everywhere,
        &services,
        &slices,
        &silent,
    );
    let mut pods = Vec::from_iter(wanted.keys().copied());
    pods.retain(|pod| wanted[pod] != Priority::Spared);
    pods.sort_by_key(|pod| wanted[pod]);
    pods.join(" ")
}

#[test]
fn pods_behind_served_services_go_first() {
    let (internal, served) = ((false, Unset, "a1 x1 x2"), (true, Unset, "a1 x2 x3"));
    assert_eq!(
        marked(Scope::All, &[internal, served, internal]),
        "x2 x3 x1"
    );
}

#[test]
fn with_detours_only_the_scope_all_and_the_annotation_keep_a_mark_quick() {
    let (services, slices) = objects(&[
        (true, Unset, "a1 x1 x2"),
        (false, In, "a1 x2"),
        (true, In, "a1 x3"),
    ]);
    let silent = ["x".to_owned()].into();
    for (scope, first) in [
        (Scope::Served, Priority::AfterGrace),
        (Scope::All, Priority::Served),
    ] {
        let wanted = markable(
            scope,
            DetourCoverage::Everywhere,
            &services,
            &slices,
            &silent,
        );
        let quick = [wanted["x2"], wanted["x3"]];
        assert!(
            wanted["x1"] == first && !quick.contains(&Priority::AfterGrace),
            "{wanted:?}"
        );
    }
}

#[test]
fn only_endpoints_that_kubernetes_would_change_are_withdrawn() {
    let web = (true, Unset, "a1 x2 x1");
    let (mut services, mut slices) = objects(&[
        (false, Unset, "x1 a1"),
        web,
        web,
        web,
        (true, Unset, "a1 x2"),
    ]);
    services[2].publishes_not_ready = true;
    slices[3].follows_pods = false;
    let found = lagging(&services, &slices, &["x1"].into());
    let found = Vec::from_iter(
        found
            .into_iter()
            .map(|(slice, indices)| (&*slice.name, indices)),
    );
    assert_eq!(found, [("1", vec![2]), ("0", vec![0])]);
}

#[test]
fn scope_and_annotations_choose_the_services() {
    let services = [
        (true, Unset, "a1 x1"),
        (false, Unset, "a2 x2"),
        (false, In, "a3 x3"),
        (true, Out, "a4 x4"),
    ];
    assert_eq!(marked(Scope::Served, &services), "x3 x1");
    assert_eq!(marked(Scope::All, &services), "x1 x2 x3");
    assert_eq!(marked(Scope::None, &services), "");
}

#[test]
fn last_ready_endpoints_stay_even_across_two_silent_nodes() {
    assert_eq!(marked(Scope::All, &[(true, In, "x1 x2 y1")]), "");
}

#[test]
fn only_pods_that_would_be_marked_count_as_spared() {
    let (services, slices) = objects(&[
        (true, Unset, "x1"),
        (false, Unset, "x2"),
        (true, Out, "x3"),
        (true, Unset, "a1 x4"),
    ]);
    let silent = ["x".to_owned()].into();
    assert_eq!(
        spared(&markable(
            Scope::Served,
            DetourCoverage::Everywhere,
            &services,
            &slices,
            &silent
        )),
        ["x1"]
    );
}

#[test]
fn any_service_can_protect_a_pod() {
    let web = (true, Unset, "a1 x1 x2 x3");
    let (primary, opted_out) = ((false, Unset, "x1"), (false, Out, "a1 x2"));
    assert_eq!(marked(Scope::Served, &[web, primary, opted_out]), "x3");
}

#[test]
fn annotation_is_read_as_people_write_it() {
    assert_eq!(Choice::read(None), Ok(Unset));
    assert_eq!(Choice::read(Some(" True\n")), Ok(In));
    assert_eq!(Choice::read(Some("off")), Ok(Out));
    let problem = Choice::read(Some("flase")).unwrap_err();
    assert!(problem.contains(MARK_PODS) && problem.contains("flase"));
}

#[test]
fn a_pass_marks_each_due_pod_once_and_names_the_next_priority() {
    let pods = [
        "served", "other", "marked", "undone", "late", "spared", "unwanted",
    ]
    .map(|uid| NodePod {
        namespace: "demo".to_owned(),
        name: uid.to_owned(),
        uid: uid.to_owned(),
        version: String::new(),
        is_marked: uid == "marked",
        is_daemon: false,
    });
    let wanted = BTreeMap::from([
        ("served", Priority::Served),
        ("other", Priority::Other),
        ("marked", Priority::Served),
        ("undone", Priority::Served),
        ("late", Priority::AfterGrace),
        ("spared", Priority::Spared),
    ]);
    // The kubelet has undone the mark of this pod.
    let done = ["undone".to_owned()].into();
    for (priority, expected, next) in [
        (Priority::Served, &["served"][..], Priority::Other),
        (Priority::Other, &["served", "other"], Priority::AfterGrace),
        (
            Priority::AfterGrace,
            &["served", "other", "late"],
            Priority::Spared,
        ),
    ] {
        let (due, marked, left) = sort(&pods, &wanted, priority, &done);
        assert_eq!(Vec::from_iter(due.iter().map(|pod| &pod.uid)), expected);
        assert_eq!((marked, left), (["marked"].into(), Some(next)));
    }
}

#[test]
fn without_detours_the_marks_cover_all_services_but_still_wait_for_the_grace_time() {
    let (services, slices) = objects(&[
        (true, Unset, "a1 x1"),
        (false, Unset, "a1 x2"),
        (false, Out, "a1 x3"),
    ]);
    let wanted = markable(
        Scope::Served,
        DetourCoverage::Lacking,
        &services,
        &slices,
        &["x".to_owned()].into(),
    );
    assert_eq!(
        wanted,
        [("x1", Priority::AfterGrace), ("x2", Priority::AfterGrace)].into()
    );
}
