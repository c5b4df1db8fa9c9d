//! Follows each announcement of an IP with a unicast frame to each of its recent clients, and exchanges the lists
//! of clients with gossip. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::range::Family;

use super::output::{Note, Outputs};
use crate::layer2::candidates::AnsweredOn;
use crate::layer2::clients::{Clients, Counts};
use crate::layer2::gossip_keys;
use crate::layer2::peers::Peers;
use crate::layer2::wire::client::Client;

/// How long a restarted speaker lets gossip deliver the lists of its predecessor and of the helper.
const INHERIT_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Unicasts {
    pub(super) clients: Clients,
    /// One for each family, so that the cap of ARP delays no neighbour advertisement.
    rounds: BTreeMap<Family, Round>,
    inherit_at: Option<Instant>,
    /// The frames since the last note, and the number of clients in that note.
    sent: usize,
    noted: usize,
}

#[derive(Debug, Default)]
struct Round {
    /// The IPs that have been announced since their clients were last queued.
    announced: BTreeSet<IpAddr>,
    has_news: bool,
    /// The IPs that we have taken over, and whose clients have not all been told once.
    moved: BTreeSet<IpAddr>,
    /// The clients that wait, with the next one last.
    waiting: Vec<(IpAddr, Client)>,
}

impl Round {
    /// Queues the clients of the announced IPs. A repeat waits until its IP's clients have had their turn, and stands
    /// behind the clients of any moved IP that have not. So a slow rate starves no client.
    fn refill(&mut self, clients: &Clients) {
        if !std::mem::take(&mut self.has_news) && !self.waiting.is_empty() {
            return;
        }
        let waiting = BTreeSet::from_iter(self.waiting.iter().copied());
        let begun = BTreeSet::from_iter(waiting.iter().map(|(ip, _)| *ip));
        self.waiting = clients.of(&(&self.announced | &begun));
        self.waiting
            .retain(|entry| !begun.contains(&entry.0) || waiting.contains(entry));
        self.waiting.sort_by_key(|(ip, _)| self.moved.contains(ip));
        self.announced.retain(|ip| begun.contains(ip));
    }
}

impl Unicasts {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            clients: Clients::new(now),
            rounds: BTreeMap::new(),
            inherit_at: None,
            sent: 0,
            noted: 0,
        }
    }

    /// This speaker continues the claims of this node's previous speaker.
    pub(super) fn resumed(&mut self, now: Instant) {
        self.inherit_at = Some(now + INHERIT_AFTER);
    }

    /// This node has taken an IP over, or has withdrawn it.
    pub(super) fn set_moved(&mut self, ip: IpAddr, is_taken: bool) {
        let round = self.rounds.entry(Family::of(ip)).or_default();
        if is_taken {
            // What is left of an earlier ownership would pass for this move's round.
            round.waiting.retain(|(other, _)| *other != ip);
            round.announced.remove(&ip);
            round.moved.insert(ip);
        } else {
            round.moved.remove(&ip);
        }
    }

    /// An IP has been announced by broadcast. Gossip may have brought more clients since the last time.
    pub(super) fn announced(&mut self, ip: IpAddr, peers: &Peers) {
        self.adopt(ip, peers);
        let round = self.rounds.entry(Family::of(ip)).or_default();
        round.has_news |= round.announced.insert(ip);
    }

    /// The next client to tell in a family, if the rate `allows` a frame. That function gets the IP, and whether the
    /// frame is a repeat.
    pub(super) fn next(
        &mut self,
        family: Family,
        answering: &AnsweredOn,
        allows: impl FnOnce(IpAddr, bool) -> bool,
    ) -> Option<(IpAddr, Client)> {
        let round = self.rounds.get_mut(&family)?;
        round.refill(&self.clients);
        while (round.waiting.pop_if(|(ip, _)| !answering.contains_key(ip))).is_some() {}
        let next = round
            .waiting
            .pop_if(|(ip, _)| allows(*ip, !round.moved.contains(ip)))?;
        if round.moved.contains(&next.0) && !round.waiting.iter().rev().any(|(ip, _)| *ip == next.0)
        {
            round.moved.remove(&next.0);
        }
        self.sent += 1;
        Some(next)
    }

    /// Keeps the lists within their limits, and publishes their changes.
    pub(super) fn maintain(
        &mut self,
        answering: &AnsweredOn,
        peers: &Peers,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        if self.inherit_at.take_if(|at| *at <= now).is_some() {
            for ip in answering.keys() {
                self.adopt(*ip, peers);
            }
        }
        let has_moved =
            |ip| !answering.contains_key(&ip) && peers.members().claims_on(ip).live.is_some();
        self.clients.age(has_moved, now);
        let dropped = self.clients.trim(peers.view().members.len());
        if let Some(list) = self.clients.share(now) {
            outputs.publish(vec![list]);
        }
        let (known, sent) = (self.clients.count(), std::mem::take(&mut self.sent));
        if std::mem::replace(&mut self.noted, known) != known || dropped + sent > 0 {
            outputs.note(Note::Clients(Counts {
                known,
                dropped,
                sent,
            }));
        }
    }

    /// Reads the lists of all other speakers, dead and replaced speakers included. Returns whether there was any.
    pub(super) fn adopt(&mut self, ip: IpAddr, peers: &Peers) -> bool {
        let key = gossip_keys::clients_of(ip);
        let view = peers.view();
        let members = view.members.values();
        let others = members.filter(|member| peers.get(&member.node).is_some());
        let speakers = others.chain(&view.former);
        let lists = Vec::from_iter(speakers.filter_map(|member| member.state.get(&key)));
        lists.iter().for_each(|list| self.clients.adopt(ip, list));
        !lists.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_core::mac::Mac;

    use super::*;

    /// The repeats for `busy` fill the queue, as they do for a minute on a crowded port.
    #[test]
    fn an_ip_that_returns_has_all_its_clients_told_although_its_former_round_has_not_ended() {
        let (now, peers) = (Instant::now(), Peers::new("a".to_owned()));
        let [returning, busy] = [1, 2].map(|host| IpAddr::from([192, 0, 2, host]));
        let answering = AnsweredOn::from([returning, busy].map(|ip| (ip, [2].into())));
        let mut unicasts = Unicasts::new(now);
        for (ip, host) in [(returning, 1), (returning, 2), (busy, 3)] {
            let client = Client::new(Mac([2, 0, 0, 0, 1, host]), [198, 51, 100, host].into());
            unicasts.clients.asked(ip, client.unwrap(), now);
        }
        let mut take_over = |most| {
            unicasts.set_moved(returning, true);
            unicasts.announced(busy, &peers);
            unicasts.announced(returning, &peers);
            let next = || unicasts.next(Family::V4, &answering, |_, is_repeat| !is_repeat);
            let told = std::iter::from_fn(next).take(most).count();
            unicasts.set_moved(returning, false);
            told
        };
        assert_eq!([take_over(1), take_over(9)], [1, 2]);
    }
}
