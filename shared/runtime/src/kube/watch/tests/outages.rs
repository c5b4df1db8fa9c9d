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

#[tokio::test(start_paused = true)]
async fn relist_replaces_a_watch_that_hangs_and_returns_after_the_new_list() {
    let (client, _) = client(vec![
        Answer::Complete(list(&["old"], "")),
        Answer::Hangs(String::new()),
        Answer::Refused(500),
        Answer::Complete(list(&["new"], "")),
    ]);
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
    let relisted = tokio::time::timeout(Duration::from_secs(1), relister.relist()).await;
    assert_eq!(
        (relisted, changes.try_recv()),
        (Ok(()), Ok(reset(&["new"])))
    );
}
