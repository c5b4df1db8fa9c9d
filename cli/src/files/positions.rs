//! The line and column of each field of a YAML text, by the paths that the reader's faults use. Pure.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{Event, Marker, Parser};

/// Line and column, both from 1.
pub(super) type Position = (usize, usize);

/// No field of the configuration has a longer path. The limit bounds the memory of the index.
const MAX_PATH: usize = 512;

/// The positions in one document. A field has the position of its key.
#[derive(Default)]
pub(super) struct Positions(BTreeMap<String, Position>);

enum Open {
    Sequence { next: usize },
    Mapping { key: Option<String> },
}

#[derive(Default)]
pub(super) struct Index {
    /// The documents that are mappings.
    pub(super) documents: Vec<Positions>,
    /// The first syntax error or duplicate key.
    pub(super) error: Option<Position>,
}

impl Positions {
    /// The position of a path, or of its closest ancestor if the field is missing.
    pub(super) fn find(&self, mut path: &str) -> Position {
        while !path.is_empty() && !self.0.contains_key(path) {
            path = &path[..path.rfind(['.', '[']).unwrap_or(0)];
        }
        self.0.get(path).copied().unwrap_or((1, 1))
    }
}

pub(super) fn join(parent: &str, key: &str) -> String {
    match parent {
        "" => key.to_owned(),
        _ => format!("{parent}.{key}"),
    }
}

fn position(marker: &Marker) -> Position {
    (marker.line(), marker.col() + 1)
}

impl Index {
    pub(super) fn of(text: &str) -> Self {
        let mut index = Self::default();
        let mut found = Positions::default();
        let mut open: Vec<(String, Open)> = Vec::new();
        for event in Parser::new_from_str(text) {
            let (event, at) = match event {
                Ok((event, span)) => (event, position(&span.start)),
                Err(error) => {
                    index.error.get_or_insert(position(error.marker()));
                    break;
                }
            };
            let (scalar, opens) = match &event {
                Event::Scalar { value, .. } => (&**value, None),
                Event::Alias { .. } => ("", None),
                Event::SequenceStart { .. } => ("", Some(Open::Sequence { next: 0 })),
                Event::MappingStart { .. } => ("", Some(Open::Mapping { key: None })),
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    if matches!(open.pop(), Some((_, Open::Mapping { .. }))) && open.is_empty() {
                        index.documents.push(std::mem::take(&mut found));
                    }
                    continue;
                }
                _ => continue,
            };
            let path = match open.last_mut() {
                None => {
                    found.0.clear();
                    String::new()
                }
                Some((parent, Open::Sequence { next })) => {
                    *next += 1;
                    format!("{parent}[{}]", *next - 1)
                }
                Some((parent, Open::Mapping { key })) => key.take().unwrap_or_else(|| {
                    let path = key.insert(join(parent, scalar));
                    if found.0.contains_key(path) {
                        index.error.get_or_insert(at);
                    }
                    path.clone()
                }),
            };
            let path = ferrolb_core::text::shortened(path, MAX_PATH);
            found.0.entry(path.clone()).or_insert(at);
            open.extend(opens.map(|opened| (path, opened)));
        }
        index
    }
}
