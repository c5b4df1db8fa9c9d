//! Claims about a node that reads answers only when it looks at its members, as the engine does.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Lets a second pass, or less if `b` fails; one member does not answer. Returns how often the node
/// looked: it does so at least every 20 ms.
fn looks(monitor: &mut Monitor, now: &mut Instant, silent: &str) -> usize {
    let (end, mut looks) = (*now + SECOND, 0);
    let mut answers: Vec<(String, u64, Instant)> = Vec::new();
    while *now < end {
        looks += 1;
        for (node, nonce, at) in std::mem::take(&mut answers) {
            monitor.hello_answered(&node, LINK, (HelloForm::Plain, nonce), at);
        }
        for (node, _, question) in monitor.due(*now) {
            if let Question::Hello(HelloForm::Plain, nonce) = question
                && node != silent
            {
                answers.push((node, nonce, *now + TICK));
            }
        }
        if monitor.reachability(*now)["b"] == Reachability::Failed {
            break;
        }
        let next = monitor.next_timeout().unwrap();
        *now = next.min(*now + TICK * 20);
    }
    looks
}

#[test]
fn fifty_looks_a_second_are_enough_to_notice_the_failure_of_an_owner_in_time() {
    let (mut monitor, mut now) = (Monitor::new(0, REFRESH), Instant::now());
    monitor.set(Targets::from([
        ("b".to_owned(), target(2, Reason::Watched)),
        ("c".to_owned(), target(3, Reason::Reference)),
    ]));
    looks(&mut monitor, &mut now, "");
    let at_rest = looks(&mut monitor, &mut now, "");
    assert!((49..=52).contains(&at_rest), "{at_rest}");
    let from = now;
    looks(&mut monitor, &mut now, "b");
    let time = (now - from).as_millis();
    assert!((100..=135).contains(&time), "{time} ms");
}
