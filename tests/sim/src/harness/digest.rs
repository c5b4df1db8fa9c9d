//! A digest of the outputs of all agents in one run, to prove that a refactoring changes no
//! behaviour. If `FERROLB_SIM_DIGESTS` names a file, each run appends one line to that file.

use std::fs::OpenOptions;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::time::Instant;

use ferrolb_core::forwarding::Update;
use ferrolb_speaker::layer2::agent::{Note, Output};
use ferrolb_speaker::layer2::election::Action;

const FILE: &str = "FERROLB_SIM_DIGESTS";

/// The digest of one run; written when it is dropped.
pub(crate) struct Digest {
    /// None unless a digest was asked for.
    file: Option<String>,
    seed: u64,
    start: Instant,
    outputs: u64,
    hash: DefaultHasher,
}

impl Digest {
    pub(crate) fn new(seed: u64, start: Instant) -> Self {
        Self {
            file: std::env::var(FILE).ok(),
            seed,
            start,
            outputs: 0,
            hash: DefaultHasher::new(),
        }
    }

    /// Adds an output of a station. Times count from the start of the run. Transitions of peers are
    /// left out, since only logs and metrics use them.
    pub(crate) fn add(&mut self, station: usize, output: &Output, now: Instant) {
        if self.file.is_none()
            || matches!(output, Output::Note(Note::Transition(_) | Note::Life(_)))
        {
            return;
        }
        let (start, hash) = (self.start, &mut self.hash);
        self.outputs += 1;
        (station, now - start).hash(hash);
        match output {
            Output::Renew(time) | Output::Relist(time) => (*time - start).hash(hash),
            Output::Hello { link, mac, request } => {
                (link, mac.0, request.form as u8, &request.to, request.nonce).hash(hash);
            }
            Output::Note(Note::Action {
                action: Action::Probe { ip, from, until },
                ..
            }) => (ip, *from - start, *until - start).hash(hash),
            other => format!("{other:?}").hash(hash),
        }
    }

    /// Adds an update for a station's forwarder.
    pub(crate) fn add_update(&mut self, station: usize, update: &Update, now: Instant) {
        if self.file.is_some() {
            (station, now - self.start, format!("{update:?}")).hash(&mut self.hash);
        }
    }
}

impl Drop for Digest {
    fn drop(&mut self) {
        let Some(path) = &self.file else { return };
        let thread = std::thread::current();
        let test = thread.name().unwrap_or("-");
        let (seed, outputs, hash) = (self.seed, self.outputs, self.hash.finish());
        let line = format!("{test} seed {seed}: {outputs} outputs, {hash:016x}\n");
        let file = OpenOptions::new().create(true).append(true).open(path);
        file.and_then(|mut file| file.write_all(line.as_bytes()))
            .expect("the file of digests can be written");
    }
}
