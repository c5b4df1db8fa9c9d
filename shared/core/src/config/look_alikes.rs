//! Reads a text that was pasted from a web page or a word processor, with no-break spaces,
//! typographic quotation marks and the like. Pure.

use super::{Faults, Loaded, Sources, Warning, read};
use crate::text::{intended, without_look_alikes};

/// Reads the sources. A text that is valid as written keeps that meaning, since a name or a password
/// may have any character. Any other text is read with ASCII in place of the look-alikes.
pub(super) fn load(sources: &Sources) -> Result<Loaded, Faults> {
    let as_written = read::load(sources, false);
    let text = sources.text.as_deref().unwrap_or_default();
    let cleaned = without_look_alikes(text);
    if cleaned == text {
        return as_written;
    }
    let cleaned = Sources {
        text: Some(cleaned.into_owned()),
        objects: sources.objects.clone(),
    };
    match (as_written, read::load(&cleaned, false)) {
        (Ok(mut loaded), Ok(cleaned)) if loaded.config != cleaned.config => {
            loaded.warnings.extend(warning(text));
            Ok(loaded)
        }
        (as_written, cleaned) => as_written.or(cleaned),
    }
}

/// Names the lines that have a look-alike outside of a comment.
fn warning(text: &str) -> Option<Warning> {
    let lines = text.trim_start_matches('\u{feff}').lines().zip(1_usize..);
    let places = lines.filter_map(|(line, number)| {
        let mut characters = line.chars().take_while(|character| *character != '#');
        let found = characters.find(|character| intended(*character) != Some(*character))?;
        Some(format!("U+{:04X} in line {number}", u32::from(found)))
    });
    let places = places.take(5).collect::<Vec<_>>().join(", ");
    (!places.is_empty()).then(|| Warning {
        path: String::new(),
        problem: format!(
            "a typographic or invisible character is read as part of a value; type it in ASCII or remove it: {places}"
        ),
    })
}
