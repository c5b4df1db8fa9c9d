//! The stored history, and its bounds. Pure.

use std::collections::BTreeMap;
use std::io::{self, Read};

use ferrolb_core::key::NodeName;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{End, Fact, Millis};

pub const KEPT_DAYS: i64 = 90;
/// The size of the compressed record. A ConfigMap has room for twice as much.
pub const MAX_BYTES: usize = 512 << 10;
/// The size of the record as JSON, which bounds the memory of its readers.
const MAX_JSON: usize = 8 << 20;
/// So one restless node or Service cannot displace the others.
const MAX_PER_SUBJECT: usize = 1_000;
const DAY: Millis = 24 * 60 * 60 * 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// The oldest first.
    pub facts: Vec<Fact>,
    /// The latest boot ID of each Node.
    pub boots: BTreeMap<NodeName, String>,
    /// The facts of a later version, which must survive a rollback.
    unknown: Vec<Value>,
}

#[derive(Serialize, Deserialize)]
struct Stored<F, B> {
    facts: Vec<F>,
    boots: B,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Either<K, U> {
    Known(K),
    Unknown(U),
}

impl Record {
    /// # Errors
    /// When the bytes are no record.
    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let mut json = Vec::new();
        GzDecoder::new(bytes)
            .take(MAX_JSON as u64)
            .read_to_end(&mut json)?;
        let Stored { facts, boots } = serde_json::from_slice(&json)?;
        let mut record = Self {
            boots,
            ..Self::default()
        };
        for fact in facts {
            match fact {
                Either::Known(fact) => record.facts.push(fact),
                Either::Unknown(fact) => record.unknown.push(fact),
            }
        }
        record.facts.sort_by_key(|fact| fact.began);
        Ok(record)
    }

    /// Drops the oldest facts until the record is within its bounds, and returns its bytes.
    ///
    /// # Errors
    /// When the compression fails.
    pub fn encode(&mut self, now: Millis) -> io::Result<Vec<u8>> {
        self.expire(now);
        loop {
            let unknown = self.unknown.iter().map(Either::Unknown);
            let facts = unknown
                .chain(self.facts.iter().map(Either::Known))
                .collect();
            let json = serde_json::to_vec(&Stored {
                facts,
                boots: &self.boots,
            })?;
            let mut bytes = Vec::new();
            GzEncoder::new(&*json, Compression::default()).read_to_end(&mut bytes)?;
            if self.facts.is_empty() || (json.len() <= MAX_JSON && bytes.len() <= MAX_BYTES) {
                return Ok(bytes);
            }
            self.facts.drain(..self.facts.len().div_ceil(8));
        }
    }

    fn expire(&mut self, now: Millis) {
        let mut counts = BTreeMap::new();
        let newest_first = self.facts.iter().rev().map(|fact| {
            let count = counts.entry(fact.what.subject()).or_insert(0);
            *count += 1;
            *count <= MAX_PER_SUBJECT
                && fact
                    .end
                    .time()
                    .is_none_or(|end| end >= now - KEPT_DAYS * DAY)
        });
        let mut is_kept = Vec::from_iter(newest_first);
        self.facts.retain(|_| is_kept.pop().unwrap_or_default());
    }

    /// Adds a fact, or another account of known facts. A fact from the future would never expire, and is ignored.
    pub fn merge(&mut self, report: &Fact, now: Millis) {
        if report.began > now + DAY {
            return;
        }
        let mut accounts =
            Vec::from_iter(self.facts.extract_if(.., |known| known.is_told_by(report))).into_iter();
        let mut fact = accounts.next().unwrap_or_else(|| report.clone());
        accounts.for_each(|account| fact.absorb(&account));
        fact.absorb(report);
        let place = self.facts.partition_point(|known| {
            (known.began, known.what.subject()) <= (fact.began, fact.what.subject())
        });
        self.facts.insert(place, fact);
    }

    /// The facts whose end is not known yet.
    pub fn open(&mut self) -> impl Iterator<Item = &mut Fact> {
        self.facts.iter_mut().filter(|fact| fact.end == End::Open)
    }
}

#[cfg(test)]
mod tests;
