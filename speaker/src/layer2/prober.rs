//! When an IP is asked for: four times, evenly spread over the time until the decision, so
//! that one lost frame does not decide it; or once, where nothing depends on it. A repeat
//! is left out if the port has no room for it. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::deadlines::Deadlines;

use crate::layer2::arp_budget::MAX_PACED;

/// Probes for one decision.
const PROBES: u32 = 4;
/// A single question is not sent if it is late by more than this.
const LATEST: Duration = Duration::from_secs(1);

/// The IPs being probed.
#[derive(Debug, Default)]
pub struct Prober {
    queue: Deadlines<IpAddr, Instant>,
    open: BTreeMap<IpAddr, ProbeSchedule>,
}

#[derive(Debug)]
struct ProbeSchedule {
    gap: Duration,
    until: Instant,
    has_asked: bool,
}

impl Prober {
    /// Probes an IP from `from` until `until`.
    pub fn start(&mut self, ip: IpAddr, from: Instant, until: Instant) {
        let gap = until.saturating_duration_since(from) / PROBES;
        self.plan(
            ip,
            from,
            ProbeSchedule {
                gap,
                until,
                has_asked: false,
            },
        );
    }

    /// Asks for an IP once.
    pub fn ask(&mut self, ip: IpAddr, next: Instant) {
        let gap = LATEST;
        let until = next + LATEST;
        self.plan(
            ip,
            next,
            ProbeSchedule {
                gap,
                until,
                has_asked: false,
            },
        );
    }

    fn plan(&mut self, ip: IpAddr, next: Instant, probe: ProbeSchedule) {
        self.queue.set(ip, next);
        self.open.insert(ip, probe);
    }

    /// Ends the probing of an IP, because another host answered.
    pub fn stop(&mut self, ip: IpAddr) {
        self.open.remove(&ip);
        self.queue.remove(&ip);
    }

    /// The number of IPv4 addresses being probed, unless they are too many to fit any port's limit.
    #[must_use]
    pub fn awaited_frames(&self) -> usize {
        match self.open.len() {
            ..=MAX_PACED => self.open.keys().filter(|ip| ip.is_ipv4()).count(),
            _ => 0,
        }
    }

    /// The IPs to probe now, if the port has `room` for so many ARP frames.
    pub fn due(&mut self, room: usize, now: Instant) -> Vec<IpAddr> {
        // An announcement follows each decision, and cannot wait.
        let mut room = match self.open.len() {
            open @ ..=MAX_PACED => room.saturating_sub(open),
            _ => usize::MAX,
        };
        let mut due = Vec::new();
        for ip in self.queue.take_due(now) {
            if let Some(mut probe) = self.open.remove(&ip).filter(|probe| now < probe.until) {
                if !std::mem::replace(&mut probe.has_asked, true) || ip.is_ipv6() || room > 0 {
                    room = room.saturating_sub(ip.is_ipv4().into());
                    due.push(ip);
                }
                self.plan(ip, now + probe.gap.max(Duration::from_millis(1)), probe);
            }
        }
        due
    }

    /// When [`due`](Self::due) will next have something.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        self.queue.next_timeout()
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::{Duration, Instant};

    use super::{LATEST, Prober};

    const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

    /// The milliseconds at which the IP is probed.
    fn probed(prober: &mut Prober, start: Instant) -> Vec<u64> {
        let due = |ms: &u64| {
            !prober
                .due(usize::MAX, start + Duration::from_millis(*ms))
                .is_empty()
        };
        (0..400).filter(due).collect()
    }

    #[test]
    fn probes_four_times_until_the_end() {
        for (time, expected) in [(60, [0, 15, 30, 45]), (300, [0, 75, 150, 225])] {
            let (mut prober, start) = (Prober::default(), Instant::now());
            prober.start(IP, start, start + Duration::from_millis(time));
            assert_eq!(probed(&mut prober, start), expected);
            assert_eq!(prober.next_timeout(), None);
        }
    }

    #[test]
    fn begins_when_it_is_told_to() {
        let (mut prober, start) = (Prober::default(), Instant::now());
        let from = start + Duration::from_millis(100);
        prober.start(IP, from, from + Duration::from_millis(60));
        assert_eq!(probed(&mut prober, start), [100, 115, 130, 145]);
    }

    #[test]
    fn a_single_question_is_not_repeated() {
        let (mut prober, start) = (Prober::default(), Instant::now());
        prober.ask(IP, start + Duration::from_millis(100));
        assert_eq!(probed(&mut prober, start), [100]);
        assert!(prober.due(usize::MAX, start + LATEST * 2).is_empty());
        assert_eq!(prober.next_timeout(), None);
    }

    #[test]
    fn an_answer_ends_the_probing() {
        let (mut prober, start) = (Prober::default(), Instant::now());
        prober.start(IP, start, start + Duration::from_millis(60));
        prober.stop(IP);
        assert!(prober.due(usize::MAX, start).is_empty());
        assert_eq!(prober.next_timeout(), None);
    }

    #[test]
    fn repeats_leave_room_for_the_announcements_unless_very_many_ips_are_probed() {
        for (ips, frames) in [(1, 4), (3, 6), (6, 6), (40, 160)] {
            let (mut prober, start) = (Prober::default(), Instant::now());
            for host in 0..ips {
                prober.start(
                    [192, 0, 2, host].into(),
                    start,
                    start + Duration::from_millis(300),
                );
            }
            let mut sent = 0;
            while let Some(at) = prober.next_timeout() {
                sent += prober.due(9_usize.saturating_sub(sent), at).len();
            }
            assert_eq!(sent, frames, "{ips} IPs");
        }
    }
}
