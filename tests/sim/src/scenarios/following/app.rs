//! An application with policy `Cluster` on three nodes, whose pods a test describes in words.

use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::stay::Stay;
use ferrolb_eligibility::{Endpoint, Pods, ServiceView, SliceView};
use ferrolb_speaker::layer2::policy::Policy;

use crate::harness::fault::Fault;
use crate::harness::member::node_name;
use crate::harness::replay::ensure;
use crate::harness::size::{Mode, Size};
use crate::harness::world::World;
use crate::scenarios::endpoints::{service, sharing, show};

pub(super) const SECOND: Duration = Duration::from_secs(1);
/// Enough for a hand-over.
pub(super) const MOMENT: Duration = Duration::from_millis(150);

pub(super) struct App {
    pub(super) world: World,
    pub(super) policy: Policy,
    pub(super) ip: IpAddr,
    /// The stations that tests call 0, 1 and 2. The first is the first owner.
    pub(super) nodes: [usize; 3],
    seen_moves: usize,
}

pub(super) fn size(mode: Mode) -> Size {
    Size {
        mode: Some(mode),
        ..Size::of(3, 1)
    }
}

impl App {
    /// The Service `web` has the pod `a` on the owner.
    pub(super) fn new(size: Size, seed: u64) -> Self {
        let world = World::settled_as(size, seed);
        let ip = world.ips[0];
        let mut app = Self {
            nodes: [0, 1, 2].map(|step| (world.owners(ip)[0] + step) % 3),
            policy: sharing(ip, ["web"]),
            seen_moves: world.taken.len(),
            world,
            ip,
        };
        app.pods("a0", SECOND * 3);
        app
    }

    pub(super) fn edit(&mut self, name: &str, edit: impl FnOnce(&mut ServiceView)) {
        let mut view = service(name, self.ip);
        edit(&mut view);
        self.policy.eligibility.apply_service(view);
    }

    /// Each word has a pod's name and node. `-` marks a terminating pod that still serves, `?` an unready one,
    /// and `@` one on the host network.
    pub(super) fn list(&mut self, service: &str, words: &str) {
        let key = ObjectKey::new("demo", service);
        let mut slice = SliceView {
            service: key.clone(),
            key,
            ipv6: false,
            serving: Vec::new(),
            pods: Pods::default(),
        };
        for word in words.split_whitespace() {
            let node = node_name(self.nodes[usize::from(word.as_bytes()[1] - b'0')]);
            let host = self.policy.eligibility.nodes()[&node].addresses[0];
            let address = word.contains('@').then_some(host);
            let (is_serving, is_terminating) = (!word.contains('?'), word.contains('-'));
            slice.pods =
                slice
                    .pods
                    .union(Pods::of(&word[..1], address, is_serving, is_terminating));
            slice
                .serving
                .extend(is_serving.then(|| Endpoint::new(Some(&node), is_terminating)));
        }
        self.policy.eligibility.apply_slice(slice);
    }

    /// Shows all speakers each of the comma-separated `steps` of `web` for some `time`.
    pub(super) fn pods(&mut self, steps: &str, time: Duration) {
        for words in steps.split(',') {
            self.list("web", words);
            show(&mut self.world, &mut self.policy);
            self.world.run(time);
        }
    }

    pub(super) fn fault(&mut self, fault: Fault, time: Duration) {
        self.world.apply(fault);
        self.world.run(time);
    }

    /// The owner's reason to keep the address.
    pub(super) fn stay(&self) -> Option<Stay> {
        let owner = self.world.hosts[self.world.owners(self.ip)[0]].awake_ref()?;
        owner.speaker.agent.state().election.following.stay(self.ip)
    }

    /// The nodes that have taken the address since the last call.
    pub(super) fn take_moves(&mut self) -> Vec<usize> {
        let from = std::mem::replace(&mut self.seen_moves, self.world.taken.len());
        let takeovers = self.world.taken[from..].iter();
        takeovers
            .map(|taken| (taken.by + 3 - self.nodes[0]) % 3)
            .collect()
    }

    #[track_caller]
    pub(super) fn expect_moves(&mut self, nodes: &[usize]) -> Result<(), String> {
        let (moves, line) = (self.take_moves(), std::panic::Location::caller());
        ensure(
            &self.world,
            moves == nodes,
            &format!("{line}: moves to {moves:?}, expected {nodes:?}"),
        )
    }
}
