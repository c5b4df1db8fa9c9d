//! A test of a speaker whose API server hangs behind a TCP proxy, so that its watches show no change
//! and no error.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{sleep, spawn};
use std::time::Duration;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::{netns, observe};

use crate::harness::failure::{Failure, premise, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, note, service};
use crate::harness::speakers::{metric, wait_for_full_membership};

/// The node whose speaker uses the proxy, and the pod's next node.
const STALE: u8 = 1;
const NEXT: u8 = 2;
const PROXY_PORT: u16 = 16443;
/// How long the address has to stay on the pod's new node.
const OBSERVATION: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(10);

pub(crate) fn an_ip_follows_its_pod_once(fixture: &Fixture) -> Result<(), Failure> {
    let (lab, node) = (&fixture.lab, plan::node_name(STALE));
    let hangs = start_proxy(lab)?;
    // This comes before kube-proxy's rules. Kubelet and kube-proxy do not use the Service's address.
    let redirect = format!(
        "nft 'table ip proxy {{ chain out {{ type nat hook output priority -150; \
         ip daddr {} tcp dport 443 redirect to :{PROXY_PORT}; }}; }}'",
        plan::API_SERVICE
    );
    fixture.on(&node, &redirect)?;
    let outcome = move_the_pod(fixture, &hangs);
    hangs.store(false, Ordering::Relaxed);
    fixture.on(&node, "nft delete table ip proxy")?;
    fixture.kubectl("label pods --all only-")?;
    fixture.kubectl("delete service single --ignore-not-found")?;
    outcome
}

fn move_the_pod(fixture: &Fixture, hangs: &AtomicBool) -> Result<(), Failure> {
    let lab = &fixture.lab;
    lab.restart(&format!("speaker-{STALE}"))?;
    wait_for_full_membership(fixture)?;
    let label = |node, change| {
        let on_node = format!("--field-selector=spec.nodeName={}", plan::node_name(node));
        fixture.kubectl(&format!("label pods {on_node} {change}"))
    };
    label(STALE, "only=yes")?;
    let mut single = service("single", "echo", "Local");
    single["spec"]["selector"]["only"] = "yes".into();
    fixture.apply(&single)?;
    let ip = observe::wait_for_ip(lab, NAMESPACE, "single")?;
    observe::wait_for_answer(lab, ip)?;

    let before = hand_overs(lab)?;
    hangs.store(true, Ordering::Relaxed);
    label(NEXT, "only=yes")?;
    label(STALE, "only-")?;
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 80)))?;
    let next = plan::node_name(NEXT);
    probe.expect("the pod on its new node", TIMEOUT, |by| by.node == next)?;
    probe.finish()?;
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 80)))?;
    sleep(OBSERVATION);
    let (requests, moves) = (probe.finish()?, hand_overs(lab)? - before);
    let (lost, sent) = (requests.lost, requests.sent);
    let result = format!("{moves} moves; {lost} of {sent} later requests failed");
    note(&result);
    timely(moves == 1.0 && lost == 0, || result)?;
    let log = lab.logs(&format!("speaker-{STALE}"))?;
    premise(log.contains("before taking an IP from a live peer"), || {
        "the speaker's view was not stale".into()
    })
}

fn hand_overs(lab: &Lab) -> Result<f64, Failure> {
    let name = r#"ferrolb_speaker_takeovers_total{cause="hand_over"}"#;
    (1..=lab.nodes()).map(|node| metric(lab, node, name)).sum()
}

/// Starts a proxy to the API server on the node. It passes nothing on while the returned flag is set, and
/// stops accepting connections when the flag is dropped.
fn start_proxy(lab: &Lab) -> Result<Arc<AtomicBool>, Failure> {
    let hangs = Arc::new(AtomicBool::new(false));
    let flag = Arc::downgrade(&hangs);
    let api_server = format!("{}:{}", Network::Lan.v4(plan::API), plan::API_PORT);
    netns::enter(&lab.node_namespace(STALE), || {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, PROXY_PORT))?;
        listener.set_nonblocking(true)?;
        spawn(move || -> io::Result<()> {
            while flag.strong_count() > 0 {
                let Ok((client, _)) = listener.accept() else {
                    sleep(POLL);
                    continue;
                };
                let server = TcpStream::connect(&api_server)?;
                for (from, to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
                    let flag = flag.clone();
                    let hangs = move || {
                        flag.upgrade()
                            .is_some_and(|set| set.load(Ordering::Relaxed))
                    };
                    spawn(move || pass_on(from, to, hangs));
                }
            }
            Ok(())
        });
        io::Result::Ok(())
    })??;
    Ok(hangs)
}

fn pass_on(mut from: TcpStream, mut to: TcpStream, hangs: impl Fn() -> bool) -> io::Result<()> {
    let mut buffer = [0; 16_384];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        while hangs() {
            sleep(POLL);
        }
        to.write_all(&buffer[..length])?;
    }
    to.shutdown(Shutdown::Both)
}
