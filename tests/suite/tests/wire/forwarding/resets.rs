//! Resets of real connections. The peer is client and proxy; the node routes to two pods in the bridge's
//! namespace, and has NAT rules in place of kube-proxy.

use std::io::{ErrorKind, Read};
use std::net::{TcpListener, TcpStream};

use ferrolb_core::forwarding::{Action, ResetPlan};

use super::*;
use crate::lan::ip as configure;
use crate::wait::TIMEOUT;

/// The last part of each address.
const LOST: u8 = 2;
const LIVE: u8 = 3;
/// Both Services lead to the lost pod.
const SERVICE: u8 = 8;
const OTHER_SERVICE: u8 = 9;
const RESET: Result<(), ErrorKind> = Err(ErrorKind::ConnectionReset);

struct Site {
    lan: Lan,
    /// The start of the addresses of pods and Services.
    prefix: &'static str,
    client: IpAddr,
    pods: TcpListener,
    forwarder: Forwarder,
    update: Update,
    now: Instant,
    resets: u64,
    /// Whether the last reply named an address with connections to substitutes.
    is_substituted: bool,
}

/// The client's end of a connection, and the pod's end.
struct Connection(TcpStream, TcpStream);

impl Connection {
    /// The client sends first.
    fn request(&mut self) -> Result<(), ErrorKind> {
        self.0.write_all(b"?").map_err(|error| error.kind())?;
        let outcome = until("the request or a reset", || {
            match self.0.take_error().unwrap() {
                Some(error) => Some(Err(error.kind())),
                None => self.1.read_exact(&mut [0]).ok().map(Ok),
            }
        });
        outcome.0
    }

    /// The pod sends first.
    fn push(&mut self) {
        self.1.write_all(b"!").unwrap();
        self.0.read_exact(&mut [0]).unwrap();
    }
}

impl Site {
    fn in_each_family() -> impl Iterator<Item = Self> {
        let families = [
            ("ip", "192.0.2.", "10.0.0.", "24"),
            ("ip6", "2001:db8::", "fd00::", "64 nodad"),
        ];
        families
            .into_iter()
            .map(|(family, outside, prefix, length)| {
                let lan = Lan::new();
                let [node, pods] = [lan.speaker(), lan.bridge()];
                let routing = [
                    "sysctl",
                    "net.ipv4.ip_forward=1",
                    "net.ipv6.conf.all.forwarding=1",
                    "net.ipv6.conf.default.accept_dad=0",
                ];
                run::output(&mut netns::exec(&node, routing)).unwrap();
                configure(
                    &node,
                    &format!("link add pods type veth peer name pods netns {pods}"),
                );
                for (namespace, host) in [(&node, 1), (&pods, LOST), (&pods, LIVE)] {
                    configure(
                        namespace,
                        &format!("addr add {prefix}{host}/{length} dev pods"),
                    );
                    configure(namespace, "link set pods up");
                }
                configure(&pods, &format!("route add default via {prefix}1"));
                configure(&lan.peer(), &format!("route add default via {outside}10"));
                let services = format!("{prefix}{SERVICE}-{prefix}{OTHER_SERVICE}");
                let rule = format!("{family} daddr {services} dnat to {prefix}{LOST}");
                let hook = "type nat hook prerouting priority -100";
                nft(
                    &lan,
                    &format!("table {family} proxy {{ chain in {{ {hook}; {rule}; }}; }}\n"),
                );
                Self {
                    pods: netns::enter(&pods, || TcpListener::bind("[::]:80").unwrap()).unwrap(),
                    lan,
                    prefix,
                    client: ip(&format!("{outside}20")),
                    forwarder: Forwarder::default(),
                    update: update(),
                    now: Instant::now(),
                    resets: 0,
                    is_substituted: false,
                }
            })
    }

    fn port(&self, host: u8) -> ServicePort {
        port(&format!("{}{host}", self.prefix), Protocol::Tcp)
    }

    fn connect(&self, host: u8) -> Connection {
        let address = self.port(host).address;
        let connect = || TcpStream::connect_timeout(&address, TIMEOUT).unwrap();
        let client = netns::enter(&self.lan.peer(), connect).unwrap();
        client.set_read_timeout(Some(TIMEOUT)).unwrap();
        let (pod, _) = self.pods.accept().unwrap();
        pod.set_nonblocking(true).unwrap();
        Connection(client, pod)
    }

    fn apply(&mut self) -> BTreeMap<Feature, String> {
        let apply = || self.forwarder.apply(self.update.clone(), self.now);
        let node = self.lan.speaker();
        let reply = netns::enter(&node, apply).unwrap();
        if let Reply::Applied {
            packets,
            substituted,
            ..
        } = &reply
        {
            self.is_substituted = substituted.as_ref().is_none_or(|lost| !lost.is_empty());
            self.resets += packets.get(&Action::Reset).unwrap_or(&0);
        }
        missing(reply)
    }

    /// Declares the lost pod dead for one Service, and for these proxies.
    fn declare_dead(&mut self, proxies: &[IpAddr]) {
        let lost = self.port(LOST);
        self.update.resets = Some(ResetPlan {
            of_services: [(self.port(SERVICE), lost.address.ip())].into(),
            of_proxies: proxies.iter().map(|proxy| (lost, *proxy)).collect(),
            unused: [lost.address.ip()].into(),
        });
        self.apply();
    }

    fn declare_alive(&mut self) {
        self.update.resets = Some(ResetPlan::default());
        self.update.pod_detours = Some(DetourPlan::default());
        self.apply();
    }

    fn substitute(&mut self) {
        let mut plan = DetourPlan::default();
        plan.rules.proxies.insert(self.client);
        plan.rules.substitutes.push(Detour {
            port: self.port(LOST),
            by: SpreadBy::Flow,
            source_ranges: None,
            is_local: false,
            live: vec![self.port(LIVE).address],
            lost: vec![self.port(LOST).address],
        });
        self.update.pod_detours = Some(plan);
        // The client must not be behind an uplink.
        self.update.lan.links.retain(|link, _| *link == 1);
        self.apply();
        assert!(self.is_substituted);
    }

    fn expect_no_table(&mut self) {
        until("the end of the table", || {
            self.apply();
            (!nft(&self.lan, "list tables\n").contains("ferrolb-reset")).then_some(())
        });
        assert!(!self.is_substituted);
    }
}

pub(crate) fn only_the_named_connections_are_reset_and_idle_ones_survive_a_return() {
    for mut site in Site::in_each_family() {
        let [mut busy, mut direct, mut of_proxy] =
            [SERVICE, LOST, LOST].map(|host| site.connect(host));
        let mut other = site.connect(OTHER_SERVICE);
        let mut idle = [SERVICE, LOST].map(|host| site.connect(host));
        site.declare_dead(&[]);
        assert_eq!(
            [other.request(), direct.request(), busy.request()],
            [Ok(()), Ok(()), RESET]
        );
        other.push();
        direct.push();
        site.declare_dead(&[site.client]);
        assert_eq!(of_proxy.request(), RESET);
        site.declare_alive();
        assert_eq!(idle.each_mut().map(Connection::request), [Ok(()); 2]);
        assert_eq!(site.resets, 2);
        site.expect_no_table();
    }
}

pub(crate) fn a_live_pod_at_a_dead_address_gets_no_reset_although_the_speaker_lags() {
    for mut site in Site::in_each_family() {
        let mut idle = site.connect(SERVICE);
        site.declare_dead(&[site.client]);
        let mut new = [LOST, SERVICE].map(|host| site.connect(host));
        site.now += Duration::from_secs(6);
        site.apply();
        assert_eq!(new.each_mut().map(Connection::request), [Ok(()); 2]);
        // The speaker withdraws an element that the rules have deleted.
        site.declare_dead(&[]);
        assert_eq!(site.apply(), [].into());
        site.declare_dead(&[site.client]);
        idle.push();
        assert_eq!(idle.request(), Ok(()));
    }
}

pub(crate) fn resets_stop_without_a_speaker() {
    let mut site = Site::in_each_family().next().unwrap();
    let [mut first, mut second] = [SERVICE; 2].map(|host| site.connect(host));
    site.declare_dead(&[]);
    assert_eq!(first.request(), RESET);
    std::thread::sleep(Duration::from_millis(10_100));
    assert_eq!(second.request(), Ok(()));
}

pub(crate) fn the_table_of_resets_goes_with_its_last_connection() {
    for mut site in Site::in_each_family() {
        let mut idle = site.connect(SERVICE);
        let without_connection = site.port(7).address.ip();
        site.declare_dead(&[without_connection]);
        until("a finished search", || {
            site.apply();
            (!nft(&site.lan, "list ruleset\n").contains(&without_connection.to_string()))
                .then_some(())
        });
        let listed = nft(&site.lan, "list ruleset\n");
        nft(&site.lan, &format!("flush ruleset\n{listed}"));
        assert_eq!(idle.request(), RESET);
        flows::conntrack(&site.lan, "-F");
        site.now += Duration::from_secs(60);
        site.expect_no_table();
    }
}

pub(crate) fn a_connection_to_a_substitute_lives_until_the_lost_address_is_in_use() {
    for mut site in Site::in_each_family() {
        site.substitute();
        let [mut busy, mut waiting] = [LOST; 2].map(|host| site.connect(host));
        site.update.pod_detours = Some(DetourPlan::default());
        site.declare_dead(&[site.client]);
        site.forwarder = Forwarder::default();
        site.apply();
        assert_eq!(busy.request(), Ok(()));
        site.declare_alive();
        assert_eq!(busy.request(), RESET);
        waiting.push();
        assert_eq!(site.connect(LOST).request(), Ok(()));
        site.substitute();
        assert_eq!(site.connect(LOST).request(), Ok(()), "a second pause");
    }
}

pub(crate) fn a_connection_to_a_substitute_ends_without_a_speaker() {
    let mut sites = Vec::from_iter(Site::in_each_family().map(|mut site| {
        let direct = site.connect(LIVE);
        site.substitute();
        let mut pooled = site.connect(LOST);
        assert_eq!(pooled.request(), Ok(()));
        (site, [direct, pooled])
    }));
    std::thread::sleep(Duration::from_millis(10_100));
    for (_, connections) in &mut sites {
        assert_eq!(
            connections.each_mut().map(Connection::request),
            [Ok(()), RESET]
        );
    }
}

pub(crate) fn a_kernel_that_cannot_reject_still_ends_a_proxys_connections_and_says_so() {
    let mut site = Site::in_each_family().next().unwrap();
    let mut owner = refuse_trials(&site.lan, &["reset"]);
    let mut earlier = site.connect(LOST);
    site.substitute();
    let mut substituted = site.connect(LOST);
    let lost = site.port(LOST).address.ip();
    site.update.pod_detours.as_mut().unwrap().dead.insert(lost);
    site.declare_dead(&[site.client]);
    until("the deletion", || {
        flows::conntrack(&site.lan, &format!("-L -r {lost}"))
            .is_empty()
            .then_some(())
    });
    assert_eq!([earlier.request(), substituted.request()], [RESET, Ok(())]);
    site.declare_alive();
    assert_eq!(substituted.request(), RESET);
    let missing = site.apply();
    assert!(
        missing.len() == 1 && missing[&Feature::Reset].contains("nft_reject_ipv4"),
        "{missing:?}"
    );
    owner.wait().unwrap();
}

pub(crate) fn only_a_local_detour_keeps_the_address_of_an_external_client() {
    for mut site in Site::in_each_family() {
        let family = if site.client.is_ipv4() { "ip" } else { "ip6" };
        let chain = "type nat hook postrouting priority 100; meta mark 0x4000 masquerade;";
        nft(
            &site.lan,
            &format!("table {family} proxy {{ chain out {{ {chain} }}; }}\n"),
        );
        for is_local in [false, true] {
            let live = site.port(LIVE).address;
            let mut plan = DetourPlan::default();
            plan.rules.services.push(Detour {
                port: site.port(SERVICE),
                by: SpreadBy::Flow,
                source_ranges: None,
                is_local,
                live: vec![live],
                lost: Vec::new(),
            });
            site.update.detours = Some(plan);
            site.apply();
            let Connection(_, pod) = site.connect(SERVICE);
            let [own, client] =
                [pod.local_addr(), pod.peer_addr()].map(|end| end.unwrap().ip().to_canonical());
            assert_eq!((own, client == site.client), (live.ip(), is_local));
        }
    }
}
