//! Watches whose API server starts or hangs.

use std::future::ready;

use super::*;
use crate::kube::Relister;

fn last_answers() -> LastAnswers {
    LastAnswers::register("ferrolb-test", &Metrics::default(), &Readiness::default()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn starting_server_is_an_outage_and_is_asked_every_two_seconds() {
    let (client, queries) = client(Vec::from_iter((0..100).map(|_| Answer::Refused(503))));
    let (api, answers) = (Api::<ConfigMap>::default_namespaced(client), last_answers());
    let answer = answers.of("maps");
    tokio::spawn(watch(api, Selection::all(), answer, Some, |_| ready(())));
    for _ in 0..15 {
        tokio::time::sleep(Duration::from_millis(2_010)).await;
        assert!(queries.lock().unwrap().drain(..).count() > 0);
        assert!(*answers.failures().borrow());
    }
}

/// Runs a watch for a second, in which it lists `old` and then hangs.
async fn hanging(then: Vec<Answer>) -> (Relister, mpsc::UnboundedReceiver<Change<String>>) {
    let first = [
        Answer::Complete(list(&["old"], "")),
        Answer::Hangs(String::new()),
    ];
    let (client, _) = client(first.into_iter().chain(then).collect());
    let (mut relister, (sender, mut changes)) = (Relister::default(), mpsc::unbounded_channel());
    tokio::spawn(watch_with(
        WatchOptions {
            limit: None,
            relists: Some(relister.subscribe()),
        },
        Api::default_namespaced(client),
        Selection::all(),
        last_answers().of("maps"),
        |map: ConfigMap| Some(map.name_any()),
        move |change| {
            sender.send(change).unwrap();
            ready(())
        },
    ));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(changes.try_recv(), Ok(reset(&["old"])));
    (relister, changes)
}

#[tokio::test(start_paused = true)]
async fn resume_returns_after_the_missed_changes_and_not_while_the_server_hangs() {
    let missed = Answer::Hangs(event("DELETED", &map("old", 6)));
    for (answers, expected) in [(vec![missed], Some(delete("old"))), (Vec::new(), None)] {
        let (relister, mut changes) = hanging(answers).await;
        let resumed = tokio::time::timeout(Duration::from_millis(100), relister.resume()).await;
        assert_eq!(resumed.is_ok(), expected.is_some());
        assert_eq!(changes.try_recv().ok(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn relist_replaces_a_watch_that_hangs_and_returns_after_the_new_list() {
    let answers = vec![Answer::Refused(500), Answer::Complete(list(&["new"], ""))];
    let (relister, mut changes) = hanging(answers).await;
    let relisted = tokio::time::timeout(Duration::from_secs(1), relister.relist()).await;
    assert_eq!(
        (relisted, changes.try_recv()),
        (Ok(()), Ok(reset(&["new"])))
    );
}
