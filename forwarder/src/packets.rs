//! Turns the kernel's counters, which start again with each new table, into increments. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::Action;

use crate::nft::Counter;

const READ_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Packets {
    /// None before the first reading, which has the packets that an earlier process has reported.
    last: Option<(BTreeMap<Counter, u64>, Instant)>,
    unreported: BTreeMap<Action, u64>,
}

impl Packets {
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.last
            .as_ref()
            .is_none_or(|(_, read)| now >= *read + READ_INTERVAL)
    }

    pub(crate) fn observe(&mut self, reading: BTreeMap<Counter, u64>, now: Instant) {
        if let Some((last, _)) = &self.last {
            for (counter, packets) in &reading {
                let before = last.get(counter).filter(|before| *before <= packets);
                *self.unreported.entry(counter.action).or_default() +=
                    packets - before.unwrap_or(&0);
            }
        }
        self.last = Some((reading, now));
    }

    pub(crate) fn take(&mut self) -> BTreeMap<Action, u64> {
        std::mem::take(&mut self.unreported)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nft::Table;

    #[test]
    fn each_packet_is_reported_once_across_a_restart_and_a_new_table() {
        let counter = Counter {
            action: Action::Passed,
            table: Table::Main,
            family: 2,
        };
        let mut packets = Packets::default();
        let reported = [100, 130, 130, 4].map(|value| {
            packets.observe([(counter, value)].into(), Instant::now());
            packets.take().values().sum::<u64>()
        });
        assert_eq!(reported, [0, 30, 0, 4]);
    }
}
