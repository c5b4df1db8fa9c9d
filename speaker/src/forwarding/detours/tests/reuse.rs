//! Two applications on one port take turns at the addresses of node `b`, through terminations, lives and boots.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::pods::*;
use super::*;

/// Envoy keeps an idle connection for this long.
const POOL_TIME: Duration = Duration::from_secs(60 * 60);
const APPS: [&str; 2] = ["app", "other"];

#[derive(Debug, Clone, Copy)]
enum Event {
    /// The pod at an address enters its next phase. If there is no pod, a pod of this application starts.
    Advance {
        host: u8,
        app: usize,
    },
    /// All pods are deleted by force, so they never terminate.
    Delete,
    /// Kubernetes drops the pods from before a boot.
    Report,
    Silence(Silence),
    Shutdown,
    Return,
    Boot,
    Wait(Duration),
    /// Until the next absence, the speaker sees no change of the slices.
    Lag,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Ready,
    Terminating,
}

#[derive(Debug, Clone, Copy)]
struct Pod {
    app: usize,
    phase: Phase,
}

struct Cluster {
    node: Node,
    silent: &'static str,
    lags: bool,
    pods: BTreeMap<IpAddr, Pod>,
    /// The slices still list these pods from before a boot.
    stale: BTreeMap<IpAddr, Pod>,
    /// The proxy's connections: the address that it called, and the Services of the substitute. A connection that
    /// must end stays idle for as long as a proxy pools it, so that a later plan could keep it again.
    pool: BTreeMap<(IpAddr, BTreeSet<usize>), Instant>,
}

impl Cluster {
    fn new() -> Self {
        let first = Pod {
            app: 0,
            phase: Phase::Ready,
        };
        Self {
            node: site(app(), &[]),
            silent: "",
            lags: false,
            pods: [([10, 0, 2, 1].into(), first)].into(),
            stale: BTreeMap::new(),
            pool: BTreeMap::new(),
        }
    }

    /// Each application also has a pod on node `c`.
    fn listed(&self) -> impl Iterator<Item = (IpAddr, &str, Pod)> {
        let phase = Phase::Ready;
        let on_c = (1..).zip(0..APPS.len());
        let on_c = on_c.map(move |(host, app)| ([10, 0, 3, host].into(), "c", Pod { app, phase }));
        let on_b = self.stale.iter().chain(&self.pods);
        on_b.map(|(ip, pod)| (*ip, "b", *pod)).chain(on_c)
    }

    fn services_of(&self, address: IpAddr) -> BTreeSet<usize> {
        let pods = self.listed().filter(|(ip, ..)| *ip == address);
        pods.map(|(.., pod)| pod.app).collect()
    }

    fn slice(&self, app: usize) -> Value {
        let mut slice = managed(&format!("{}-1", APPS[app]), "");
        let pods = self.listed().filter(|(.., pod)| pod.app == app);
        let endpoints = pods.map(|(ip, node, Pod { phase, .. })| {
            let conditions =
                json!({"ready": phase == Phase::Ready, "terminating": phase == Phase::Terminating});
            json!({"addresses": [ip], "nodeName": node, "conditions": conditions})
        });
        slice["endpoints"] = endpoints.collect();
        slice
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Advance { host, app } => self.advance([10, 0, 2, host].into(), app),
            Event::Delete => self.pods.clear(),
            Event::Report => self.stale.clear(),
            Event::Silence(silence) => (self.silent, self.node.silence) = ("b", silence),
            Event::Shutdown => self.node.shutting_down = "b",
            Event::Return => (self.silent, self.node.shutting_down) = ("", ""),
            Event::Boot => {
                (self.silent, self.node.shutting_down) = ("", "");
                self.node.generation += 1;
                self.stale = std::mem::take(&mut self.pods);
            }
            Event::Wait(time) => self.node.now += time,
            Event::Lag => self.lags = true,
        }
        self.lags &= !matches!(event, Event::Silence(_) | Event::Shutdown);
        if !self.lags {
            self.node.list(&slices(&[self.slice(0), self.slice(1)]));
        }
        self.node.after(Duration::ZERO, self.silent);
    }

    fn advance(&mut self, ip: IpAddr, app: usize) {
        let (app, phase) = match self.pods.remove(&ip).map(|pod| (pod.app, pod.phase)) {
            None if self.silent.is_empty() && self.node.shutting_down.is_empty() => {
                (app, Phase::Starting)
            }
            Some((app, Phase::Starting)) => (app, Phase::Ready),
            Some((app, Phase::Ready)) => (app, Phase::Terminating),
            None | Some((_, Phase::Terminating)) => return,
        };
        self.pods.insert(ip, Pod { app, phase });
    }

    /// The proxy connects to every substitute. Returns the addresses whose connections the forwarder keeps.
    fn connect(&mut self) -> Option<BTreeSet<IpAddr>> {
        let plans = self.node.detours.take(false);
        let mut kept = plans.resets?.unused;
        for detour in plans.pods?.rules.substitutes {
            let called = detour.port.address.ip();
            kept.insert(called);
            for substitute in detour.live {
                self.pool
                    .insert((called, self.services_of(substitute.ip())), self.node.now);
            }
        }
        Some(kept)
    }
}

fn event() -> impl Strategy<Value = Event> {
    let hosts = prop_oneof![5 => Just(1), 1 => Just(2)];
    let times = vec![REFRESH, GRACE, GRACE, PROXY_SYNC_TIME, POOL_TIME];
    prop_oneof![
        8 => (hosts, 0..APPS.len()).prop_map(|(host, app)| Event::Advance { host, app }),
        3 => prop::sample::select(times).prop_map(Event::Wait),
        2 => Just(Event::Silence(Silence::Long)),
        1 => Just(Event::Silence(Silence::Brief)),
        1 => Just(Event::Shutdown),
        2 => Just(Event::Return),
        1 => Just(Event::Delete),
        1 => Just(Event::Boot),
        1 => Just(Event::Report),
        1 => Just(Event::Lag),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_kept_connection_leads_outside_the_services_that_list_its_address(
        events in prop::collection::vec(event(), 0..60),
    ) {
        let mut cluster = Cluster::new();
        let mut kept = BTreeSet::new();
        for event in events {
            cluster.apply(event);
            let now = cluster.node.now;
            cluster.pool.retain(|(called, _), last_kept| {
                if kept.contains(called) {
                    *last_kept = now;
                }
                now < *last_kept + POOL_TIME
            });
            kept = cluster.connect().unwrap_or(kept);
            let substituted = cluster.pool.keys().map(|(called, _)| *called).collect();
            cluster.node.detours.only_substituted(&substituted);
            for (called, reached) in cluster.pool.keys().filter(|(called, _)| kept.contains(called)) {
                let meant = cluster.services_of(*called);
                prop_assert!(meant.is_subset(reached), "{called} is in {meant:?}, and leads to {reached:?}");
            }
        }
    }
}
