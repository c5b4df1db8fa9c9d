//! Many Services, and the station on the LAN that watches their IPs.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::interrupt;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::plan::{self, Network};
use kube::Client;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use crate::client::client;
use crate::pause::pause;
use crate::services::{self, Burst};
use crate::wire::record::Record;
use crate::wire::station::Station;

/// The Services of a lab.
pub(crate) struct Workload {
    station: Arc<Station>,
    ips: Arc<Mutex<BTreeSet<Ipv4Addr>>>,
    next_number: Mutex<usize>,
    client: Client,
    runtime: Runtime,
}

impl Workload {
    /// None yet, in this lab.
    pub(crate) fn of(lab: &Lab) -> Result<Self> {
        let from = Network::Lan.v4(plan::GATEWAY).parse()?;
        let nic = Network::Lan.bridge().to_owned();
        let station = Station::start(lab.lan_namespace(), nic, from)?;
        let runtime = Runtime::new().context("cannot start the runtime")?;
        let client = runtime.block_on(client(&lab.dirs().file("admin.kubeconfig")))?;
        Ok(Self {
            station: Arc::new(station),
            ips: Arc::default(),
            next_number: Mutex::default(),
            client,
            runtime,
        })
    }

    /// Creates so many more Services and waits until each has an address.
    pub(crate) fn create(&self, count: usize) -> Result<Burst> {
        let (station, ips) = (Arc::clone(&self.station), Arc::clone(&self.ips));
        let see = move |ip: IpAddr| {
            if let IpAddr::V4(ip) = ip {
                station.request(ip);
                locked(&ips).insert(ip);
            }
        };
        let end = *locked(&self.next_number);
        // Also after a failure, the next ones have other numbers.
        *locked(&self.next_number) += count;
        let create = services::create(&self.client, end..end + count, see);
        self.runtime.block_on(until_interrupted(create))
    }

    pub(crate) fn ips(&self) -> BTreeSet<Ipv4Addr> {
        locked(&self.ips).clone()
    }

    /// What the station has heard about them.
    pub(crate) fn heard(&self) -> MutexGuard<'_, Record> {
        self.station.heard()
    }

    /// Lets time pass without requests from the station.
    pub(crate) fn rest(&self, time: Duration) -> Result<()> {
        self.station.be_quiet(true);
        let passed = pause(time);
        self.station.be_quiet(false);
        passed
    }

    /// Waits until the station has requested every IP anew.
    pub(crate) fn hear_all(&self) {
        std::thread::sleep(self.station.round());
    }

    /// Starts to delete most of them.
    pub(crate) fn start_deletion(&self) -> JoinHandle<Result<()>> {
        let client = self.client.clone();
        let delete = async move { services::delete(&client).await };
        self.runtime.spawn(until_interrupted(delete))
    }

    /// Waits until they are deleted.
    pub(crate) fn finish(&self, deletion: JoinHandle<Result<()>>) -> Result<()> {
        self.runtime.block_on(deletion)?
    }
}

/// The result of some work, or an error as soon as the user interrupts.
async fn until_interrupted<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let interrupted = async {
        loop {
            if let Err(error) = interrupt::check() {
                return Err(error.into());
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::select! {
        done = work => done,
        error = interrupted => error,
    }
}

fn locked<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
