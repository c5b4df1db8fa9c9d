//! `bundle`: one archive with reports, objects, logs and the pods' pages.
//!
//! Secrets are never requested. The ConfigMap `ferrolb` is left out, because its text may contain
//! BGP passwords; the accepted configuration has none.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anstream::adapter::strip_str;
use anyhow::{Context, Result};
use ferrolb_core::names::{CONTROLLER, SPEAKER};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use crate::cluster::collect::{self, HEALTH};
use crate::cluster::connect::Session;
use crate::cluster::pods::{self, PARALLEL_PODS};
use crate::cluster::reader::{Query, Reader};
use crate::cluster::{record, surroundings};
use crate::history::{self, Scope};
use crate::model::Snapshot;
use crate::model::objects::{name, namespace};
use crate::redact::{is_ours, redact};
use crate::report::cell::Cell;
use crate::report::text::{Options, render};
use crate::report::{Report, Section};
use crate::views::status;

const MAX_LOG_LINES: usize = 10_000;

/// The name and the content of each file.
type Files = Vec<(String, Vec<u8>)>;

pub(crate) async fn run(session: &Session, path: Option<&Path>, since: Duration) -> Result<Report> {
    let reader = Reader::new(session);
    let snapshot = collect::snapshot(&reader, &HEALTH, Some(Query::load_balancers())).await?;
    let default = snapshot
        .now
        .strftime("ferrolb-%Y%m%d-%H%M%S.tar.gz")
        .to_string();
    let path = path.unwrap_or(Path::new(&default));
    let cannot = || format!("cannot create {}", path.display());
    let archive = File::create_new(path).with_context(cannot)?;
    let around = surroundings::read(&reader, &snapshot).await;
    let plain = |report| {
        strip_str(&render(
            &report,
            Options {
                wide: true,
                no_headers: false,
            },
        ))
        .to_string()
    };
    let mut files = objects(&reader, &snapshot).await;
    let pods = stream::iter(snapshot.install.pods.iter().flatten());
    files.extend(
        pods.map(|pod| of_pod(&reader, pod, since))
            .buffered(PARALLEL_PODS)
            .concat()
            .await,
    );
    let accepted = snapshot
        .config()
        .map(ferrolb_core::config::write)
        .transpose()?;
    let texts = [
        ("history.json", history(&reader, &snapshot).await),
        ("status.txt", plain(status::status(&snapshot))),
        ("check.txt", plain(status::check(&snapshot, &around))),
        ("accepted.yaml", accepted.unwrap_or_default()),
        ("plugin-version.txt", env!("CARGO_PKG_VERSION").to_owned()),
        ("missing.txt", reader.gaps().join("\n")),
    ];
    files.extend(texts.map(|(name, text)| (name.to_owned(), text.into())));
    write(archive, &files, snapshot.now.as_second().unsigned_abs()).with_context(cannot)?;
    let record = vec![
        ("archive", Cell::text(path.display())),
        ("files", Cell::count(files.len())),
    ];
    let mut report = Report::new(
        "Bundle",
        vec![Section::records("archives", [record])],
        Vec::new(),
    );
    report.gaps = reader.gaps();
    Ok(report)
}

async fn history(reader: &Reader<'_>, snapshot: &Snapshot) -> String {
    let record = record::read(reader, &snapshot.install.namespace).await;
    let record = reader
        .or_gap("read the history", record)
        .unwrap_or_default();
    let incidents = history::select(&record, &Scope::All, None);
    let table = history::table("entries", &incidents, &record::clock());
    crate::report::json::json(&Report::new("History", vec![table], Vec::new()))
}

async fn objects(reader: &Reader<'_>, snapshot: &Snapshot) -> Files {
    let install = &snapshot.install;
    let own = |api, plural| (plural, Query::new(api, plural).within(&install.namespace));
    let [controller, speaker] =
        [CONTROLLER, SPEAKER].map(|program| format!("reportingComponent={program}"));
    // The snapshot's typed objects lack the fields that the plugin does not know.
    let (workloads, pods, lease) = tokio::join!(
        collect::workloads::<Value>(reader, &install.namespace),
        collect::own_pods::<Value>(reader, &install.namespace),
        collect::lease::<Value>(reader, &install.namespace)
    );
    let resources = snapshot
        .sources
        .iter()
        .flat_map(|sources| &sources.objects)
        .map(|(_, object)| object.clone());
    let mut lists = vec![
        ("workloads", json!(workloads)),
        ("pods", json!(pods)),
        ("lease", json!(lease)),
        ("configuration", resources.collect()),
    ];
    for (name, query) in [
        ("nodes", Query::core("nodes")),
        ("services", Query::load_balancers()),
        (
            "controller-events",
            Query::core("events").fields(&controller),
        ),
        ("speaker-events", Query::core("events").fields(&speaker)),
        own("v1", "events"),
        own("metallb.io/v1beta1", "servicel2statuses"),
        own("ferrolb.io/v1", "speakerreports"),
        own("ferrolb.io/v1", "bgpreports"),
    ] {
        lists.extend(
            reader
                .list::<Value>(query)
                .await
                .map(|objects| (name, objects.into())),
        );
    }
    let files = lists.into_iter().map(|(name, mut list)| {
        redact(&mut list);
        (format!("objects/{name}.json"), format!("{list:#}\n").into())
    });
    files.collect()
}

async fn of_pod(reader: &Reader<'_>, pod: &Pod, since: Duration) -> Files {
    let name = name(pod);
    let mut files = Files::new();
    for (path, file) in [("/state", "state.json"), ("/metrics", "metrics.txt")] {
        let page = pods::page(reader, pod, path).await;
        files.extend(page.map(|content| (format!("pods/{name}/{file}"), content.into())));
    }
    let url = format!(
        "{}/{name}/log?tailLines={MAX_LOG_LINES}&sinceSeconds={}",
        Query::core("pods").within(namespace(pod)).path(),
        since.as_secs().max(1)
    );
    for container in own_containers(pod) {
        let previous = has_restarted(pod, container).then_some(("&previous=true", "previous.log"));
        for (option, ending) in previous.into_iter().chain([("", "log")]) {
            let log = reader
                .text(&format!("{url}&container={container}{option}"))
                .await;
            let log = reader.or_gap(&format!("get pods/log of {name}"), log);
            files.extend(
                log.map(|content| (format!("pods/{name}/{container}.{ending}"), content.into())),
            );
        }
    }
    files
}

/// The names of FerroLB's containers in a pod.
fn own_containers(pod: &Pod) -> impl Iterator<Item = &str> {
    pod.spec
        .iter()
        .flat_map(|spec| {
            spec.containers
                .iter()
                .chain(spec.init_containers.iter().flatten())
        })
        .filter(|container| is_ours(&json!(container)))
        .map(|container| container.name.as_str())
}

fn has_restarted(pod: &Pod, container: &str) -> bool {
    pod.status
        .iter()
        .flat_map(|status| {
            status
                .container_statuses
                .iter()
                .chain(&status.init_container_statuses)
        })
        .flatten()
        .any(|status| status.name == container && status.restart_count != 0)
}

fn write(file: File, files: &Files, time: u64) -> Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len().try_into()?);
        header.set_mode(0o644);
        header.set_mtime(time);
        archive.append_data(&mut header, format!("ferrolb/{name}"), content.as_slice())?;
    }
    archive.into_inner()?.finish()?;
    Ok(())
}
