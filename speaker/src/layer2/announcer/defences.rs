//! The IPs that this node announces on behalf of their owner, because a foreign host has claimed
//! them while the owner's speaker is being restarted: at once, and once more, since some equipment
//! ignores a second change of a neighbour entry within one second. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::deadlines::Deadlines;

use crate::layer2::wire::frame::Form;

/// The time between two announcements of an IP, however often it is claimed.
const GAP: Duration = Duration::from_millis(1100);

/// The announcements still to be made.
#[derive(Debug, Default)]
pub(super) struct Defences {
    queue: Deadlines<IpAddr, Instant>,
    ips: BTreeMap<IpAddr, Defence>,
}

/// The remaining defences of an IP. The entry stays for one gap after the last announcement, which
/// delays the next defence by that gap.
#[derive(Debug)]
struct Defence {
    /// The forms that are left of this announcement.
    forms: &'static [Form],
    /// Whether another announcement follows.
    is_repeated: bool,
}

impl Defences {
    /// A foreign host claimed an IP.
    pub(super) fn begin(&mut self, ip: IpAddr, now: Instant) {
        let known = self.ips.get(&ip).map(|defence| defence.forms);
        if known.is_none() {
            self.queue.set(ip, now);
        }
        let forms = known.filter(|forms| !forms.is_empty());
        let defence = Defence {
            forms: forms.unwrap_or(Form::of(ip)),
            is_repeated: true,
        };
        self.ips.insert(ip, defence);
    }

    /// Whether [`next_frame`](Self::next_frame) has something to do.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.next_timeout().is_some_and(|at| at <= now)
    }

    /// Takes the next frame: the IP, and the form. There is none for an IP whose last gap is over.
    pub(super) fn next_frame(&mut self, now: Instant) -> Option<(IpAddr, Form)> {
        let ip = self.queue.pop_due(now)?;
        let defence = self.ips.remove(&ip)?;
        let (form, rest) = defence.forms.split_first()?;
        let is_over = rest.is_empty();
        let next = Defence {
            forms: if is_over && defence.is_repeated {
                Form::of(ip)
            } else {
                rest
            },
            is_repeated: defence.is_repeated && !is_over,
        };
        self.ips.insert(ip, next);
        let gap = if is_over { GAP } else { Duration::ZERO };
        self.queue.set(ip, now + gap);
        Some((ip, *form))
    }

    /// When the next frame is due.
    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.queue.next_timeout()
    }
}
