//! The event handlers: which part of which machine does what, and what it sends.

use std::time::Duration;

use ferrolb_speaker::layer2::wire::frame::Frame;
use ferrolb_speaker::layer2::wire::sightings::Sighting;
use rand::RngExt;
use rand::seq::SliceRandom;

use crate::harness::host::{Freeze, Process};
use crate::harness::member::Message;
use crate::harness::world::{Event, World};

/// So many polls in a row that leave the timeout due would keep a real engine on its CPU.
const BUSY_LOOP: u32 = 1000;

/// Parts of a thawed process, which run in any order.
#[derive(Debug, Clone, Copy)]
enum Part {
    Gossip,
    Responder,
    Engine,
}

impl World {
    pub(super) fn process(&mut self, station: usize) -> Option<&mut Process> {
        self.hosts[station].awake()
    }

    pub(crate) fn datagram(&mut self, from: usize, to: usize, message: Message) {
        let now = self.now;
        let Some(process) = self.process(to) else {
            return self.hosts[to].keep_datagram(from, message);
        };
        let answer = process.member.receive(from, &message, now);
        if let Some(answer) = answer {
            self.send_datagram(to, from, &answer);
        }
        self.show(to);
    }

    /// Gives the speaker the gossip view, if it changed.
    fn show(&mut self, station: usize) {
        let now = self.now;
        let Some(process) = self.process(station) else {
            return;
        };
        if let Some(view) = process.member.refresh(now) {
            process.speaker.view_changed(view);
            self.poll(station);
        }
        self.plan_round(station);
    }

    /// Wakes gossip for its next round, unless it wakes sooner anyway.
    pub(crate) fn plan_round(&mut self, station: usize) {
        let now = self.now;
        let Some(process) = self.process(station) else {
            return;
        };
        let (next, start) = (process.member.next_round(now).max(now), process.start);
        if process
            .round_at
            .is_none_or(|planned| next < planned || planned < now)
        {
            process.round_at = Some(next);
            self.schedule(next, Event::Round(station, start));
        }
    }

    pub(crate) fn round(&mut self, station: usize, start: u64) {
        let now = self.now;
        let process = self
            .process(station)
            .filter(|process| process.start == start);
        if process.is_some_and(|process| {
            process
                .round_at
                .take_if(|planned| *planned <= now)
                .is_some()
        }) {
            self.gossip_round(station);
        }
    }

    fn gossip_round(&mut self, station: usize) {
        self.show(station);
        let (now, stations) = (self.now, self.size.stations);
        if let Some(process) = self.process(station)
            && process.member.next_round(now) <= now
        {
            let chosen = process.member.round(stations, now);
            let syn = process.member.syn(now);
            process.round_at = None;
            for to in chosen {
                self.send_datagram(station, to, &syn);
            }
        }
        self.plan_round(station);
    }

    pub(crate) fn frame(&mut self, to: usize, frame: Frame) {
        if !self.hosts[to].carrier {
            return;
        }
        if let Some(reply) = self.hosts[to].kernel(&frame) {
            self.send_frame(to, reply);
        }
        let mute = !self.hosts[to].may_answer(self.now);
        if let Some(seen) = self.read(to, &frame, mute) {
            self.sighted(to, &seen);
            self.poll(to);
        }
    }

    /// A responder reads a frame; it is queued if the process is frozen.
    fn read(&mut self, station: usize, frame: &Frame, mute: bool) -> Option<Sighting> {
        let (now, mac) = (self.now, self.hosts[station].mac());
        let Some(process) = self.process(station) else {
            self.hosts[station].keep_frame(*frame);
            return None;
        };
        let (reply, seen) = process.read(frame, mac, mute, now);
        let ends = process.sightings.ends();
        if let Some(at) = ends.filter(|_| process.flush_at.is_none()) {
            process.flush_at = Some(at);
            let start = process.start;
            self.schedule(at, Event::Flush(station, start));
        }
        if let Some(reply) = reply {
            self.send_frame(station, reply);
        }
        seen
    }

    pub(crate) fn flush(&mut self, station: usize, start: u64) {
        let now = self.now;
        let Some(process) = self
            .process(station)
            .filter(|process| process.start == start)
        else {
            return;
        };
        let passed = process.sightings.flush(now);
        process.flush_at = process.sightings.ends();
        let next = process.flush_at;
        if let Some(at) = next {
            self.schedule(at, Event::Flush(station, start));
        }
        for seen in &passed {
            self.sighted(station, seen);
        }
        if !passed.is_empty() {
            self.poll(station);
        }
    }

    fn sighted(&mut self, station: usize, seen: &Sighting) {
        if let Some(process) = self.process(station) {
            process.speaker.agent.observe(seen);
            self.carry_out(station);
        }
    }

    pub(crate) fn wake(&mut self, station: usize, start: u64) {
        let now = self.now;
        let process = self
            .process(station)
            .filter(|process| process.start == start);
        if process.is_some_and(|process| process.wake_at == Some(now)) {
            self.poll(station);
        }
    }

    /// The engine polls the agent.
    pub(crate) fn poll(&mut self, station: usize) {
        self.answer_relist(station);
        let now = self.now;
        let Some(process) = self.process(station) else {
            return;
        };
        process.speaker.poll(now);
        let is_at_rest = process.speaker.agent.state().monitor.needs_no_gossip();
        let was_at_rest = process.member.set_at_rest(is_at_rest);
        let left = process.speaker.agent.has_left(now);
        if was_at_rest && !is_at_rest {
            self.plan_round(station);
        }
        self.carry_out(station);
        self.note_verdicts(station);
        if left {
            self.leave(station);
        } else {
            self.plan_turn(station);
        }
    }

    fn plan_turn(&mut self, station: usize) {
        let now = self.now;
        let Some(process) = self.process(station) else {
            return;
        };
        let next = process.speaker.agent.next_timeout();
        process.overdue_polls = if next <= now {
            process.overdue_polls + 1
        } else {
            0
        };
        assert!(
            process.overdue_polls < BUSY_LOOP,
            "node-{station} spins: its agent's timeout stays in the past"
        );
        let next = next.max(now + Duration::from_micros(1));
        if process.wake_at != Some(next) {
            process.wake_at = Some(next);
            let start = process.start;
            self.schedule(next, Event::Wake(station, start));
        }
    }

    fn leave(&mut self, station: usize) {
        if let Some(process) = self.process(station) {
            let unclaimed = process.speaker.agent.retire();
            self.publish(station, &unclaimed.unwrap_or_default());
        }
        self.note(format!("node-{station}: left"));
        self.hosts[station].process = None;
    }

    pub(super) fn freeze(&mut self, station: usize, freeze: Freeze) {
        let before = std::mem::replace(&mut self.hosts[station].freeze, freeze);
        if before != Freeze::No && freeze == Freeze::No {
            self.thaw(station);
        }
    }

    /// Everything that was queued is due at once, in any order.
    fn thaw(&mut self, station: usize) {
        let mut parts = [Part::Gossip, Part::Responder, Part::Engine];
        parts.shuffle(&mut self.rng);
        let mute = !self.hosts[station].may_answer(self.now);
        for part in parts {
            match part {
                Part::Gossip => self.thaw_gossip(station),
                Part::Responder => self.thaw_responder(station, mute),
                Part::Engine => self.poll(station),
            }
        }
    }

    fn thaw_gossip(&mut self, station: usize) {
        if self.rng.random_bool(0.5) {
            self.gossip_round(station);
        }
        let Some(process) = self.process(station) else {
            return;
        };
        for (from, message) in std::mem::take(&mut process.datagrams) {
            self.datagram(from, station, message);
        }
        self.plan_round(station);
    }

    /// Queued frames are reported; they are answered only if the watchdog did not expire.
    fn thaw_responder(&mut self, station: usize, mute: bool) {
        let Some(process) = self.process(station) else {
            return;
        };
        let frames = std::mem::take(&mut process.frames);
        let mut passed: Vec<Sighting> = Vec::new();
        for frame in &frames {
            passed.extend(self.read(station, frame, mute));
        }
        let start = self.hosts[station].starts;
        for seen in &passed {
            self.sighted(station, seen);
        }
        self.poll(station);
        self.flush(station, start);
    }
}
