//! One machine: a kernel that answers for its own addresses, and a speaker with its
//! gossip member and responder, which may be killed, frozen and restarted.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::answer::answer;
use ferrolb_speaker::layer2::wire::frame::Frame;
use ferrolb_speaker::layer2::wire::sightings::{Observed, Sighting, Sightings, is_of_interest};

use crate::harness::member::{Member, Message};
use crate::harness::scene::{LINK, addresses, mac};
use crate::harness::size::Size;
use crate::harness::speaker::{Desired, Owned, Speaker};

/// How long claims on an IP count as answers after it was asked for.
const ANSWERS: Duration = Duration::from_secs(1);
/// The sockets' queues are bounded.
const DATAGRAMS: usize = 300;
const FRAMES: usize = 1000;

/// Which part of a machine is frozen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freeze {
    No,
    /// The speaker's process: its messages are queued.
    Process,
    /// All of it: messages are lost.
    Machine,
}

pub(crate) struct Process {
    pub(crate) start: u64,
    pub(crate) speaker: Speaker,
    pub(crate) member: Member,
    pub(crate) sightings: Sightings,
    /// When its gossip wakes at the latest.
    pub(crate) round_at: Option<Instant>,
    /// When its agent is polled at the latest.
    pub(crate) wake_at: Option<Instant>,
    /// Polls in a row after which the agent's timeout was still due.
    pub(crate) overdue_polls: u32,
    pub(crate) flush_at: Option<Instant>,
    /// The carrier is back, and no frame was received since: the next one is reported.
    pub(crate) returned: bool,
    /// Queued while it was frozen.
    pub(crate) datagrams: Vec<(usize, Message)>,
    pub(crate) frames: Vec<Frame>,
}

pub(crate) struct Host {
    pub(crate) station: usize,
    own: Owned,
    pub(crate) starts: u64,
    /// Counts the boots; none if the speakers do not publish their boot, as in 0.5.0.
    pub(crate) boot: Option<u64>,
    pub(crate) process: Option<Process>,
    pub(crate) freeze: Freeze,
    pub(crate) on: bool,
    pub(crate) carrier: bool,
    pub(crate) has_kubelet: bool,

    /// The API server answers no list of this machine.
    pub(crate) api_hangs: bool,
}

impl Host {
    pub(crate) fn new(station: usize) -> Self {
        let own = addresses(station).map(|ip| (ip, Arc::<[u32]>::from([LINK])));
        Self {
            station,
            own: own.into(),
            starts: 0,
            boot: Some(0),
            process: None,
            freeze: Freeze::No,
            on: true,
            carrier: true,
            has_kubelet: true,
            api_hangs: false,
        }
    }

    pub(crate) fn mac(&self) -> Mac {
        mac(self.station)
    }

    /// Starts a speaker without any state.
    pub(crate) fn start(&mut self, size: Size, desired: Desired, now: Instant) -> u64 {
        self.starts += 1;
        let who = (self.station, self.starts);
        self.process = Some(Process {
            start: self.starts,
            speaker: Speaker::new(who, size, desired, now),
            member: Member::new(who),
            sightings: Sightings::default(),
            round_at: None,
            wake_at: None,
            overdue_polls: 0,
            flush_at: None,
            returned: false,
            datagrams: Vec::new(),
            frames: Vec::new(),
        });
        self.starts
    }

    /// The speaker, if it runs and is not frozen.
    pub(crate) fn awake(&mut self) -> Option<&mut Process> {
        let runs = self.on && self.freeze == Freeze::No;
        self.process.as_mut().filter(|_| runs)
    }

    /// The process, if it is awake.
    pub(crate) fn awake_ref(&self) -> Option<&Process> {
        let runs = self.on && self.freeze == Freeze::No;
        self.process.as_ref().filter(|_| runs)
    }

    /// Whether the speaker answers at `now`, as far as this machine goes.
    pub(crate) fn may_answer(&self, now: Instant) -> bool {
        let process = self.awake_ref();
        let until = process.and_then(|process| process.speaker.table.renewed_until);
        self.carrier && until.is_some_and(|until| now < until)
    }

    pub(crate) fn kernel_runs(&self) -> bool {
        self.on && self.freeze != Freeze::Machine
    }

    /// Whether its kernel forwards what it gets on the LAN.
    pub(crate) fn forwards(&self) -> bool {
        self.kernel_runs() && self.carrier
    }

    pub(crate) fn kernel(&self, frame: &Frame) -> Option<Frame> {
        let mac = self.mac();
        let answer = answer(frame, mac, |ip| owns(&self.own, ip).then_some(mac));
        answer.filter(|_| self.kernel_runs())
    }

    /// Queues a datagram for a frozen process.
    pub(crate) fn keep_datagram(&mut self, from: usize, message: Message) {
        let queues = self.on && self.freeze == Freeze::Process;
        if let Some(process) = self.process.as_mut().filter(|_| queues)
            && process.datagrams.len() < DATAGRAMS
        {
            process.datagrams.push((from, message));
        }
    }

    /// Queues a frame for a frozen process.
    pub(crate) fn keep_frame(&mut self, frame: Frame) {
        let queues = self.on && self.freeze == Freeze::Process;
        if let Some(process) = self.process.as_mut().filter(|_| queues)
            && process.frames.len() < FRAMES
        {
            process.frames.push(frame);
        }
    }
}

impl Process {
    /// The responder reads a frame: its answer, and what it reports to the engine.
    pub(crate) fn read(
        &mut self,
        frame: &Frame,
        mac: Mac,
        mute: bool,
        now: Instant,
    ) -> (Option<Frame>, Option<Sighting>) {
        // The real one does so, too: helpers answer and announce with the owner's address, and the
        // next speaker there must not take itself for another host.
        if [frame.sender(), frame.eth_src()].contains(&mac) {
            return (None, None);
        }
        let table = &self.speaker.table;
        let (ip, kind) = frame.claim();
        let watched = table.watched.contains(&ip);
        let asked = table.asked.get(&ip).is_some_and(|at| now < *at + ANSWERS);
        let relevant = is_of_interest(kind, owns(&table.owned, ip), watched, asked);
        let mac_of = |ip| {
            let owned = owns(&table.owned, ip).then_some(mac);
            owned.or(table.on_behalf.get(&ip).copied())
        };
        let reply = answer(frame, mac, mac_of).filter(|_| !mute);
        let sighting = Sighting {
            link: LINK,
            ip,
            mac: frame.sender(),
            kind,
            at: now,
        };
        // Answers to questions are what matters here, so all count as such.
        let passes = std::mem::take(&mut self.returned)
            || (relevant && self.sightings.observe(sighting, true) == Observed::Passes);
        (reply, passes.then_some(sighting))
    }
}

fn owns(owned: &Owned, ip: IpAddr) -> bool {
    owned.get(&ip).is_some_and(|links| links.contains(&LINK))
}
