//! The watch against scripted answers, in virtual time.

mod outages;

use std::collections::VecDeque;
use std::convert::identity;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{Request, Response};
use ferrolb_core::key::ObjectKey;
use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{ANSWER_TIMEOUT, Change, Limit, SILENCE, Selection, WatchOptions, watch, watch_with};
use crate::kube::LastAnswers;
use crate::metrics::Metrics;
use crate::ready::Readiness;

/// One answer of the API server.
enum Answer {
    Complete(String),
    /// This much of the text, and then nothing more.
    Hangs(String),
    /// The connection times out.
    HostDies,
    Refused(u16),
    /// The answer for a kind whose CRD was deleted.
    NoSuchPage,
}

impl Answer {
    fn response(self) -> Response<Body> {
        let text = |text: String| stream::iter([Ok::<_, !>(Bytes::from(text))]);
        let (code, body) = match self {
            Self::Complete(all) => (200, Body::from(all)),
            Self::Hangs(part) => (200, Body::from_stream(text(part).chain(stream::pending()))),
            Self::HostDies => {
                let timeout = async {
                    tokio::time::sleep(Duration::from_secs(2)).await;
                    Err::<Bytes, _>(std::io::Error::from(std::io::ErrorKind::TimedOut))
                };
                (200, Body::from_stream(stream::once(timeout)))
            }
            Self::NoSuchPage => (404, Body::from("404 page not found\n")),
            Self::Refused(code) => {
                let status = json!({"kind": "Status", "status": "Failure", "code": code,
                                    "message": "no", "reason": "No"});
                (code, Body::from(status.to_string()))
            }
        };
        Response::builder().status(code).body(body).unwrap()
    }
}

/// A client that gets these answers and then none, and its queries.
fn client(answers: Vec<Answer>) -> (Client, Arc<Mutex<Vec<String>>>) {
    let queries = Arc::new(Mutex::new(Vec::new()));
    let (asked, answers) = (Arc::clone(&queries), Mutex::new(VecDeque::from(answers)));
    let server = tower::service_fn(move |request: Request<kube::client::Body>| {
        let query = request.uri().query().unwrap_or_default();
        asked.lock().unwrap().push(query.to_owned());
        let answer = answers.lock().unwrap().pop_front();
        async move {
            match answer {
                Some(answer) => Ok::<_, !>(answer.response()),
                None => std::future::pending().await,
            }
        }
    });
    (Client::new(server, "default"), queries)
}

/// The changes until there are as many as wanted, in the names of ConfigMaps, and
/// the queries that led to them. Objects named `hidden` have no view.
async fn run(
    answers: Vec<Answer>,
    selection: Selection,
    wanted: usize,
) -> (Vec<Change<String>>, Vec<String>) {
    run_within(None, answers, selection, wanted).await
}

async fn run_within(
    limit: Option<Limit<String>>,
    answers: Vec<Answer>,
    selection: Selection,
    wanted: usize,
) -> (Vec<Change<String>>, Vec<String>) {
    let (client, queries) = client(answers);
    let api: Api<ConfigMap> = Api::default_namespaced(client);
    let (metrics, readiness) = (Metrics::default(), Readiness::default());
    let last_answers = LastAnswers::register("ferrolb-test", &metrics, &readiness).unwrap();
    let (sender, mut changes) = mpsc::unbounded_channel();
    let view = |map: ConfigMap| Some(map.name_any()).filter(|name| name != "hidden");
    let sink = |change| {
        sender.send(change).unwrap();
        std::future::ready(())
    };
    let answer = last_answers.of("maps");
    let relists = None;
    let watching = watch_with(
        WatchOptions { limit, relists },
        api,
        selection,
        answer,
        view,
        sink,
    );
    let collecting = async {
        let mut seen = Vec::new();
        while seen.len() < wanted {
            seen.push(changes.recv().await.unwrap());
        }
        seen
    };
    let seen = tokio::select! {
        () = watching => panic!("the watch ended"),
        seen = collecting => seen,
    };
    let queries = queries.lock().unwrap().clone();
    (seen, queries)
}

fn map(name: &str, version: u32) -> Value {
    json!({"metadata": {"name": name, "namespace": "default", "resourceVersion": version.to_string()}})
}

fn list(names: &[&str], token: &str) -> String {
    let items: Vec<Value> = names.iter().map(|name| map(name, 1)).collect();
    let metadata = json!({"resourceVersion": "5", "continue": token});
    json!({"kind": "ConfigMapList", "apiVersion": "v1", "metadata": metadata, "items": items})
        .to_string()
}

fn event(kind: &str, object: &Value) -> String {
    format!("{}\n", json!({"type": kind, "object": object}))
}

fn delete(name: &str) -> Change<String> {
    Change::Delete(ObjectKey::new("default", name))
}

fn reset(names: &[&str]) -> Change<String> {
    Change::Reset(names.iter().map(|name| (*name).to_owned()).collect())
}

#[tokio::test(start_paused = true)]
async fn all_pages_of_a_list_become_one_reset_and_events_follow() {
    let events = event("ADDED", &map("c", 6))
        + &event("MODIFIED", &map("hidden", 7))
        + &event("DELETED", &map("a", 8));
    let answers = vec![
        Answer::Complete(list(&["a", "hidden"], "more")),
        Answer::Complete(list(&["b"], "")),
        Answer::Hangs(events),
    ];
    let (seen, queries) = run(answers, Selection::all(), 4).await;
    let changes = [
        reset(&["a", "b"]),
        Change::Apply("c".to_owned()),
        delete("hidden"),
        delete("a"),
    ];
    assert_eq!(seen, changes);
    assert!(queries[1].contains("continue=more"), "{queries:?}");
    assert!(queries[2].contains("resourceVersion=5"), "{queries:?}");
}

#[tokio::test(start_paused = true)]
async fn objects_without_room_are_left_out_until_others_are_gone() {
    let limit = Limit {
        bytes: 300,
        size: |_| 100,
        owner: identity,
        evicted: Metrics::default().gauge("ferrolb_test", "A test").unwrap(),
    };
    let events = event("ADDED", &map("aa", 6))
        + &event("DELETED", &map("a", 7))
        + &event("DELETED", &map("aa", 8));
    let answers = vec![
        Answer::Complete(list(&["a", "b"], "more")),
        Answer::Complete(list(&["c", "d"], "")),
        Answer::Complete(events),
        Answer::Complete(list(&["b", "c", "d"], "")),
    ];
    let evicted = limit.evicted.clone();
    let (seen, _) = run_within(Some(limit), answers, Selection::all(), 6).await;
    let changes = [
        reset(&["a", "b", "c"]),
        delete("c"),
        Change::Apply("aa".to_owned()),
        delete("a"),
        delete("aa"),
        reset(&["b", "c", "d"]),
    ];
    assert_eq!(seen, changes);
    assert_eq!(evicted.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn of_objects_in_one_namespace_whoever_has_most_has_to_do_without_some() {
    let limit = Limit {
        bytes: 300,
        size: |_| 100,
        owner: |key| ObjectKey {
            namespace: Arc::from(&key.name[..1]),
            ..key
        },
        evicted: Metrics::default().gauge("ferrolb_test", "A test").unwrap(),
    };
    let answers = vec![Answer::Complete(list(&["a1", "a2", "a3", "b1"], ""))];
    let (seen, _) = run_within(Some(limit), answers, Selection::all(), 1).await;
    assert_eq!(seen, [reset(&["a1", "a2", "b1"])]);
}

#[tokio::test(start_paused = true)]
async fn a_list_that_stops_in_the_middle_is_given_up_and_not_shown() {
    let begun = Instant::now();
    let whole = list(&["a", "b"], "");
    let answers = vec![
        Answer::Hangs(whole[..whole.len() - 30].to_owned()),
        Answer::Complete(list(&["c"], "")),
    ];
    let (seen, _) = run(answers, Selection::all(), 1).await;
    assert_eq!(seen, [reset(&["c"])]);
    assert!(begun.elapsed() < ANSWER_TIMEOUT + Duration::from_secs(5));
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_ends_is_started_again_from_the_last_bookmark() {
    let bookmark = json!({"kind": "ConfigMap", "apiVersion": "v1",
                          "metadata": {"resourceVersion": "9"}});
    let answers = vec![
        Answer::Complete(list(&[], "")),
        Answer::Complete(event("BOOKMARK", &bookmark)),
        Answer::Hangs(event("ADDED", &map("a", 10))),
    ];
    let (seen, queries) = run(answers, Selection::all(), 2).await;
    assert_eq!(seen, [reset(&[]), Change::Apply("a".to_owned())]);
    assert!(queries[2].contains("resourceVersion=9"), "{queries:?}");
}

#[tokio::test(start_paused = true)]
async fn changes_that_the_server_may_have_forgotten_are_listed_again() {
    let gone = json!({"kind": "Status", "status": "Failure", "code": 410,
                      "message": "too old", "reason": "Expired"});
    for forgotten in [
        Answer::Refused(410),
        Answer::Hangs(event("ERROR", &gone)),
        Answer::Refused(504),
        Answer::Hangs(String::new()),
    ] {
        let begun = Instant::now();
        let answers = vec![
            Answer::Complete(list(&["a"], "")),
            forgotten,
            Answer::Complete(list(&["b"], "")),
        ];
        let (seen, _) = run(answers, Selection::all(), 2).await;
        assert_eq!(seen, [reset(&["a"]), reset(&["b"])]);
        assert!(begun.elapsed() < SILENCE + Duration::from_secs(5));
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_cannot_select_by_a_field_is_asked_without_it() {
    let selection = Selection::all().fields_if_supported("spec.type=LoadBalancer");
    let answers = vec![Answer::Refused(400), Answer::Complete(list(&["a"], ""))];
    let (seen, queries) = run(answers, selection, 1).await;
    assert_eq!(seen, [reset(&["a"])]);
    assert!(queries[0].contains("fieldSelector"), "{queries:?}");
    assert!(!queries[1].contains("fieldSelector"), "{queries:?}");
}

#[tokio::test(start_paused = true)]
async fn requests_without_an_answer_fail_until_one_is_answered_and_a_refusal_is_an_answer() {
    let whole = list(&["a"], "");
    let half = Answer::Hangs(whole[..whole.len() / 2].to_owned());
    let (client, _) = client(vec![Answer::Refused(500), half, Answer::Complete(whole)]);
    let api: Api<ConfigMap> = Api::default_namespaced(client);
    let (metrics, readiness) = (Metrics::default(), Readiness::default());
    let answers = LastAnswers::register("ferrolb-test", &metrics, &readiness).unwrap();
    let mut failures = answers.failures();
    let sink = |_| std::future::ready(());
    let watching = watch(api, Selection::all(), answers.of("maps"), Some, sink);
    let following = async {
        let mut seen = Vec::new();
        while seen.len() < 3 {
            failures.changed().await.unwrap();
            seen.push(*failures.borrow_and_update());
        }
        seen
    };
    let seen = tokio::select! {
        () = watching => panic!("the watch ended"),
        seen = following => seen,
    };
    assert_eq!(seen, [true, false, true]);
}

#[tokio::test(start_paused = true)]
async fn a_program_stays_ready_when_a_watch_is_refused_that_it_had_the_right_to() {
    for (code, pending) in [(403, &[][..]), (404, &[][..]), (500, &["maps"][..])] {
        let list = Answer::Complete(list(&["a"], ""));
        let (client, _) = client(vec![list, Answer::Refused(code)]);
        let api: Api<ConfigMap> = Api::default_namespaced(client);
        let (metrics, readiness) = (Metrics::default(), Readiness::default());
        let answers = LastAnswers::register("ferrolb-test", &metrics, &readiness).unwrap();
        let sink = |_| std::future::ready(());
        let watching = watch(api, Selection::all(), answers.of("maps"), Some, sink);
        tokio::pin!(watching);
        let time = Duration::from_secs(10);
        assert!(tokio::time::timeout(time, &mut watching).await.is_err());
        let later = std::time::Instant::now() + Duration::from_secs(300);
        assert_eq!(readiness.pending_at(later), pending);
    }
}

#[tokio::test(start_paused = true)]
async fn a_kind_that_vanishes_and_returns_is_listed_again() {
    let answers = vec![
        Answer::Complete(list(&["a"], "")),
        Answer::NoSuchPage,
        Answer::NoSuchPage,
        Answer::Complete(list(&["b"], "")),
    ];
    let changes = tokio::time::timeout(SILENCE, run(answers, Selection::all(), 2));
    assert_eq!(changes.await.unwrap().0, [reset(&["a"]), reset(&["b"])]);
}

#[tokio::test(start_paused = true)]
async fn a_watch_on_a_dead_host_goes_on_without_a_list_or_a_pause() {
    let begun = Instant::now();
    let answers = vec![
        Answer::Complete(list(&[], "")),
        Answer::HostDies,
        Answer::Hangs(event("ADDED", &map("a", 6))),
    ];
    let changes = tokio::time::timeout(SILENCE, run(answers, Selection::all(), 2));
    let (seen, queries) = changes.await.unwrap();
    assert_eq!(seen, [reset(&[]), Change::Apply("a".to_owned())]);
    assert!(queries[2].contains("resourceVersion=5"), "{queries:?}");
    assert_eq!(begun.elapsed(), Duration::from_secs(2));
}
