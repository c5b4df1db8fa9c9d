//! `/state?ips=A,B`: the page with only these addresses, so that its cost does not depend on the
//! number of Services. Excerpts are not cached, but rendered one at a time with a pause.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use axum::body::Bytes;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::Render;

const MAX_IPS: usize = 16;
const MIN_GAP: Duration = Duration::from_millis(20);

pub(super) struct Excerpts {
    render: Render,
    not_before: Mutex<Instant>,
}

impl Excerpts {
    pub(super) fn new(render: Render) -> Self {
        let not_before = Mutex::new(Instant::now());
        Self { render, not_before }
    }

    pub(super) async fn get(&self, ips: BTreeSet<IpAddr>) -> Option<Bytes> {
        let mut not_before = self.not_before.lock().await;
        sleep_until(*not_before).await;
        *not_before = Instant::now() + MIN_GAP;
        (self.render)(Some(ips)).await.map(Bytes::from)
    }
}

/// The addresses in a query, if it has the parameter `ips`.
pub(super) fn requested(query: &str) -> Option<Result<BTreeSet<IpAddr>, String>> {
    let list = query
        .split('&')
        .find_map(|parameter| parameter.strip_prefix("ips="))?;
    let list = list.to_uppercase().replace("%2C", ",").replace("%3A", ":");
    let ips: Option<BTreeSet<_>> = list
        .split_terminator(',')
        .map(|ip| ip.parse().ok())
        .collect();
    let usage = || format!("ips takes up to {MAX_IPS} IP addresses, separated by commas\n");
    Some(ips.filter(|ips| ips.len() <= MAX_IPS).ok_or_else(usage))
}
