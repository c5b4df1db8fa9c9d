//! A model of the API server: Services with versions, a watch that lags, and
//! writes that are refused if the version is not the present one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::report::ReportKind::L2Status;
use ferrolb_core::change::Change;
use ferrolb_core::config::Config;
use ferrolb_core::key::ObjectKey;

use super::sources::Sources;
use crate::reconcile::effect::apply;
use crate::reconcile::{
    Action, Announcement, BackgroundWrite, ClusterChange, ConfigState, NodeView, Notice,
    PoolNotice, Reconciler, ServiceNotice, StatusWrite, WriteOutcome,
};
use crate::service::ServiceView;
use crate::tests::{config, key, service};

/// The report of a speaker about a Service: the addresses it announces on `eth0`, with
/// epochs. The object is named after node and Service.
pub(super) fn report(node: &str, service: &str, ips: &[(&str, u64)]) -> Announcement {
    let announces = ips.iter().map(|(ip, epoch)| (ip.parse().unwrap(), *epoch));
    Announcement {
        name: format!("{node}-{service}").into(),
        uid: format!("{node}-{service}"),
        version: "1".to_owned(),
        service: key(service),
        node: Some(node.to_owned()),
        interfaces: vec!["eth0".to_owned()],
        announces: announces.collect(),
        conflicts: BTreeMap::new(),
        unannounced: BTreeMap::new(),
    }
}

pub(super) fn node(name: &str, ready: bool) -> NodeView {
    NodeView {
        boot: String::new(),
        name: name.to_owned(),
        ready,
        ..NodeView::default()
    }
}

/// What the watch has yet to show.
enum WatchEvent {
    Changed(Box<ServiceView>),
    Deleted(ObjectKey),
}

/// The server, and the one controller that talks to it.
pub(super) struct World {
    clock: u64,
    pub(super) services: BTreeMap<ObjectKey, ServiceView>,
    sources: Sources,
    pub(super) config: Config,
    watch_events: VecDeque<WatchEvent>,
    pub(super) writes: VecDeque<StatusWrite>,
    retries: Vec<ObjectKey>,
    pub(super) notified: Vec<ServiceNotice>,
    pub(super) background: Vec<BackgroundWrite>,
    pub(super) pool_notices: Vec<PoolNotice>,
    /// Status writes so far.
    pub(super) written: usize,
    pub(super) reported: BTreeMap<String, Announcement>,
    /// Whether the CRD of the reports is installed.
    speakers: bool,
    /// The Nodes that are Ready.
    pub(super) ready: BTreeSet<String>,
    now: Duration,
    pub(super) controller: Reconciler,
}

impl World {
    /// A server with a configuration and a controller that leads.
    pub(super) fn new(pools: &str) -> Self {
        let mut world = Self {
            clock: 0,
            services: BTreeMap::new(),
            sources: Sources::new(pools),
            config: config(pools),
            watch_events: VecDeque::new(),
            writes: VecDeque::new(),
            retries: Vec::new(),
            notified: Vec::new(),
            background: Vec::new(),
            pool_notices: Vec::new(),
            written: 0,
            reported: BTreeMap::new(),
            speakers: false,
            ready: ["n1", "n2"].map(str::to_owned).into(),
            now: Duration::ZERO,
            controller: Reconciler::default(),
        };
        world.restart();
        world
    }

    /// The controller dies and another one begins to lead.
    pub(super) fn restart(&mut self) {
        self.watch_events.clear();
        self.writes.clear();
        self.retries.clear();
        self.controller = Reconciler::default();
        self.tick();
        self.controller.set_leading(true);
        let states = self.sources.list(self.now);
        self.configured(states);
        self.controller
            .namespaces_changed(Change::Reset(Vec::new()));
        self.controller
            .cluster_changed(ClusterChange::Endpoints(Change::Reset(Vec::new())));
        let services = self.services.values().cloned().collect();
        self.controller.services_changed(Change::Reset(services));
        self.list_announcements();
        self.act();
        self.list_nodes();
    }

    /// Lists the Ready Nodes.
    pub(super) fn install_nodes(&mut self, ready: &[&str]) {
        self.ready = ready.iter().map(|name| (*name).to_owned()).collect();
        self.list_nodes();
    }

    fn list_nodes(&mut self) {
        let ready = self.ready.iter();
        let ready = ready.map(|name| node(name, true)).collect();
        let change = ClusterChange::Nodes(Change::Reset(ready));
        self.controller.cluster_changed(change);
        self.act();
    }

    /// The watch shows a Node that is Ready, or is not.
    pub(super) fn set_ready(&mut self, name: &str, is_ready: bool) {
        if is_ready {
            self.ready.insert(name.to_owned())
        } else {
            self.ready.remove(name)
        };
        let change = Change::Apply(node(name, is_ready));
        self.controller
            .cluster_changed(ClusterChange::Nodes(change));
        self.act();
    }

    /// The CRD of the reports is installed.
    pub(super) fn install_speakers(&mut self) {
        self.speakers = true;
        self.list_announcements();
        self.act();
    }

    fn list_announcements(&mut self) {
        if self.speakers {
            let all = self.reported.values().cloned().collect();
            self.controller
                .announcements_changed(L2Status, Change::Reset(all));
        }
    }

    pub(super) fn create(&mut self, name: &str) {
        self.create_as(name, |_| {});
    }

    pub(super) fn create_as(&mut self, name: &str, shape: impl FnOnce(&mut ServiceView)) {
        let mut view = ServiceView {
            uid: format!("{name}-{}", self.clock),
            created: i64::try_from(self.clock).unwrap(),
            ..service(name)
        };
        shape(&mut view);
        if !self.services.contains_key(&view.key) {
            self.store(view);
        }
    }

    pub(super) fn change(&mut self, name: &str, change: impl FnOnce(&mut ServiceView)) {
        if let Some(mut view) = self.services.get(&key(name)).cloned() {
            change(&mut view);
            self.store(view);
        }
    }

    pub(super) fn delete(&mut self, name: &str) {
        if self.services.remove(&key(name)).is_some() {
            self.watch_events.push_back(WatchEvent::Deleted(key(name)));
        }
    }

    pub(super) fn configure(&mut self, pools: &str) {
        let states = self.sources.set_text(pools);
        self.configured(states);
    }

    /// Creates, changes or deletes a pool as an object.
    pub(super) fn set_pool(&mut self, name: &str, addresses: Option<&str>) {
        let states = self.sources.set_object(name, addresses);
        self.configured(states);
    }

    fn configured(&mut self, states: Vec<ConfigState>) {
        for state in states {
            if let ConfigState::Valid(config) = &state {
                self.config = config.clone();
            }
            self.controller.config_changed(state);
        }
        self.act();
    }

    /// The watch shows one change.
    pub(super) fn show(&mut self) {
        match self.watch_events.pop_front() {
            Some(WatchEvent::Changed(view)) => {
                self.controller.services_changed(Change::Apply(*view))
            }
            Some(WatchEvent::Deleted(key)) => self.controller.services_changed(Change::Delete(key)),
            None => {}
        }
        self.act();
    }

    /// One write arrives; `answered` is whether its answer comes back.
    pub(super) fn write(&mut self, answered: bool) {
        let Some(write) = self.writes.pop_front() else {
            return;
        };
        let outcome = self.serve(&write);
        let outcome = if answered {
            outcome
        } else {
            WriteOutcome::Failed
        };
        self.controller.written(&write, outcome);
        self.act();
    }

    /// One write arrives, and the watch shows it before its answer is back.
    pub(super) fn write_shown_before_answered(&mut self) {
        let write = self.writes.pop_front().unwrap();
        let outcome = self.serve(&write);
        self.show();
        self.controller.written(&write, outcome);
        self.act();
    }

    fn serve(&mut self, write: &StatusWrite) -> WriteOutcome {
        match self.services.get(&write.key) {
            Some(view) if view.version == write.version => {
                let mut view = view.clone();
                apply(write, &mut view);
                self.store(view);
                WriteOutcome::Done(Box::new(self.services[&write.key].clone()))
            }
            _ => WriteOutcome::Outdated,
        }
    }

    /// A pause after failures is over.
    pub(super) fn retry(&mut self) {
        for key in std::mem::take(&mut self.retries) {
            self.controller.reconcile(&key);
        }
        self.act();
    }

    pub(super) fn is_at_rest(&self) -> bool {
        self.watch_events.is_empty() && self.writes.is_empty() && self.retries.is_empty()
    }

    /// Everything in flight comes to rest.
    pub(super) fn rest(&mut self) {
        while !self.is_at_rest() {
            self.show();
            self.write(true);
            self.retry();
        }
    }

    pub(super) fn status(&self, name: &str) -> Vec<String> {
        let status = &self.services[&key(name)].status;
        status.iter().map(ToString::to_string).collect()
    }

    pub(super) fn notices(&mut self) -> Vec<Notice> {
        self.notified
            .drain(..)
            .map(|notified| notified.notice)
            .collect()
    }

    /// Who shows which address; panics if two show the same.
    pub(super) fn shown(&self) -> BTreeMap<IpAddr, ObjectKey> {
        let mut shown = BTreeMap::new();
        for view in self.services.values() {
            for ip in &view.status {
                let other = shown.insert(*ip, view.key.clone());
                assert_eq!(other, None, "{} shows {ip} too", view.key);
            }
        }
        shown
    }

    fn store(&mut self, mut view: ServiceView) {
        self.clock += 1;
        view.version = self.clock.to_string();
        self.watch_events
            .push_back(WatchEvent::Changed(Box::new(view.clone())));
        self.services.insert(view.key.clone(), view);
    }

    pub(super) fn pass(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        let states = self.sources.tick(self.now);
        self.tick();
        self.configured(states);
        self.act();
    }

    /// The watch shows the report of a speaker.
    pub(super) fn announce(&mut self, reported: Announcement) {
        self.controller
            .announcements_changed(L2Status, Change::Apply(reported.clone()));
        self.reported.insert(reported.name.to_string(), reported);
        self.act();
    }

    /// The watch shows that a report was removed.
    pub(super) fn remove_report(&mut self, name: &str) {
        self.reported.remove(name);
        self.controller
            .announcements_changed(L2Status, Change::Delete(name.to_owned()));
        self.act();
    }

    /// The condition `Announced`: status, reason and message.
    pub(super) fn announced(&self, name: &str) -> Option<(&str, &str, &str)> {
        let shown = self.services[&key(name)].announced.as_ref()?;
        Some((
            shown.status.as_str(),
            shown.reason?.as_str(),
            &shown.message,
        ))
    }

    fn tick(&mut self) {
        self.controller.set_time(self.now.as_secs().cast_signed());
        self.controller.tick(self.now);
    }

    fn act(&mut self) {
        self.controller.settle();
        self.carry_out();
        // The writer has no room for deferred writes while it has others.
        while self.writes.is_empty() && self.controller.reconcile_deferred() {
            self.carry_out();
        }
    }

    fn carry_out(&mut self) {
        for action in self.controller.take_actions() {
            match action {
                Action::Write(write) => {
                    self.written += 1;
                    self.writes.push_back(write);
                }
                Action::NotifyService(notified) => self.notified.push(notified),
                Action::Retry { key, .. } => self.retries.push(key),
                Action::Background(write) => self.background.push(write),
                Action::NotifyPool(watch_events) => self.pool_notices.push(watch_events),
                Action::NotifyConfig(_)
                | Action::NotifyOtherProviders(_)
                | Action::NotifyNode { .. } => {}
            }
        }
    }
}
