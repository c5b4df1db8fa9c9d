//! Asks the pools' gateways for their MAC addresses, because a wrong gateway loses every reply without a trace. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::output::{Output, Outputs};
use crate::layer2::links::LanLink;
use crate::layer2::wire::frame::Frame;
use crate::layer2::wire::sightings::Sighting;

/// The least time between two requests, to any gateways.
const GAP: Duration = Duration::from_secs(1);
/// The time between two requests to a gateway with a verdict.
const INTERVAL: Duration = Duration::from_secs(10);
const MOST_MISSES: u8 = 3;

/// The gateways, each with the kernel index of its link.
#[derive(Debug, Default)]
pub struct Gateways {
    all: BTreeMap<(IpAddr, u32), Gateway>,
    next_request: Option<Instant>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Gateway {
    answers: Option<bool>,
    misses: u8,
    /// None means at once.
    due: Option<Instant>,
}

impl Gateways {
    /// Returns the addresses that are no gateways any more.
    pub(super) fn set(&mut self, gateways: impl Iterator<Item = (IpAddr, u32)>) -> Vec<IpAddr> {
        let mut before = std::mem::take(&mut self.all);
        self.all
            .extend(gateways.map(|key| (key, before.get(&key).copied().unwrap_or_default())));
        before.retain(|(ip, _), _| self.all.keys().all(|(other, _)| other != ip));
        before.into_keys().map(|(ip, _)| ip).collect()
    }

    /// None until a gateway has answered, or has missed some requests.
    #[must_use]
    pub fn answers(&self, ip: IpAddr, link: u32) -> Option<bool> {
        self.all.get(&(ip, link))?.answers
    }

    pub(super) fn observe(&mut self, seen: &Sighting) {
        if let Some(gateway) = self.all.get_mut(&(seen.ip, seen.link)) {
            *gateway = Gateway {
                answers: Some(true),
                misses: 0,
                due: Some(seen.at + INTERVAL),
            };
        }
    }

    pub(super) fn send_due(&mut self, links: &[LanLink], now: Instant, outputs: &mut Outputs) {
        if self.next_request > Some(now) {
            return;
        }
        self.next_request = Some(now + GAP);
        let next = self.all.iter_mut().min_by_key(|(_, gateway)| gateway.due);
        let Some((&(ip, index), gateway)) = next.filter(|(_, gateway)| gateway.due <= Some(now))
        else {
            return;
        };
        let is_silent = gateway.misses == MOST_MISSES;
        gateway.due = Some(if is_silent { now + INTERVAL } else { now });
        if let Some(link) = links.iter().find(|link| link.index == index) {
            gateway.answers = if is_silent {
                Some(false)
            } else {
                gateway.answers
            };
            gateway.misses += u8::from(!is_silent);
            outputs.watch(vec![(ip, true)]);
            outputs.push(Output::Send(
                index,
                Frame::probe(ip, link.sender()).sent_from(link.address_near(ip)),
            ));
        }
    }
}
