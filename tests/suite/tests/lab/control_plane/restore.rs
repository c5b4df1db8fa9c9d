//! A test of a cluster whose etcd is restored from a backup.

use std::time::{Duration, Instant};

use ferrolb_lab::observe;
use serde_json::json;

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, note, service};
use crate::outages::failover::TIMEOUT;

/// Kubernetes' own controllers do not notice the restore, so the test writes the EndpointSlice.
pub(crate) fn both_programs_follow_a_restored_etcd(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    lab.back_up_etcd()?;
    let lost = fixture.expose(20)?;
    let processes = || Ok::<_, Failure>([lab.pids("controller")?, lab.pids("speaker-1")?]);
    let before = processes()?;
    lab.restore_etcd()?;
    let restored = Instant::now();
    let mut object = service("new", "", "Cluster");
    object["spec"]["selector"].take();
    object["spec"]["loadBalancerIP"] = json!("10.77.0.180");
    fixture.apply(&object)?;
    fixture.apply(&json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "new", "namespace": NAMESPACE, "labels": {"kubernetes.io/service-name": "new"}},
        "ports": [{"port": 8080}],
        "endpoints": [{"addresses": ["10.78.1.99"]}],
    }))?;
    fixture.shows("get service new -ojson", "10.77.0.180 by node-")?;
    observe::wait_for_one_owner(lab, [10, 77, 0, 180].into(), TIMEOUT)?;
    fixture.wait("the speakers to drop the lost Services", || {
        let owners = observe::owners(lab, lost[0])?;
        ensure(owners.is_empty(), || format!("{owners:?} answer"))
    })?;
    let took = restored.elapsed();
    note(&format!("correct after {took:.1?}"));
    ensure(took < Duration::from_secs(60), || {
        format!("it took {took:?}")
    })?;
    ensure(processes()? == before, || "a program restarted".to_owned())?;
    fixture.kubectl("delete service new")?;
    Ok(())
}
