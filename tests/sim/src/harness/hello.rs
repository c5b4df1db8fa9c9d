//! Hellos on the simulated LAN: asked by an agent, answered by a responder.

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::hello::{HelloAnswer, HelloForm};

use crate::harness::member::node_name;
use crate::harness::scene::{self, LINK};
use crate::harness::world::{Event, World};

/// A question, or its answer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Hello {
    pub(crate) form: HelloForm,
    pub(crate) nonce: u64,
    /// The revision of the answering station's claims.
    pub(crate) revision: Option<u64>,
}

impl World {
    /// Sends a hello to the station with this hardware address.
    pub(crate) fn send_hello(&mut self, from: usize, to: Mac, hello: Hello) {
        let Some(to) = scene::station(to) else {
            return;
        };
        if !self.hosts[from].carrier {
            return;
        }
        self.frames[from] += usize::from(hello.form == HelloForm::Arp);
        if !self.lan.passes_hellos(hello.form, [from, to]) {
            return;
        }
        for delay in self.lan.carry(from, to, &mut self.rng) {
            self.schedule(self.now + delay, Event::Hello(from, to, hello));
        }
    }

    /// A hello arrives. The responder answers only while it may; a frozen one does not.
    pub(crate) fn hello(&mut self, from: usize, to: usize, hello: Hello) {
        let (now, answers) = (self.now, self.hosts[to].may_answer(self.now));
        let carrier = self.hosts[to].carrier;
        let Some(process) = self.hosts[to].awake().filter(|_| carrier) else {
            return;
        };
        let Some(revision) = hello.revision else {
            let revision = Some(process.speaker.table.revision);
            if answers {
                let to_asker = scene::mac(from);
                self.send_hello(to, to_asker, Hello { revision, ..hello });
            }
            return;
        };
        process.speaker.agent.hello_answered(&HelloAnswer {
            form: hello.form,
            link: LINK,
            node: node_name(from),
            mac: scene::mac(from),
            nonce: hello.nonce,
            revision,
            at: now,
        });
        self.poll(to);
    }
}
