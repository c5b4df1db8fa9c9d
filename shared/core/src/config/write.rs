//! Writes a configuration as text that reads back as the same configuration.
//! Pure.

use super::{Config, Faults};

/// The comment at the top of the text.
const HEADER: &str =
    "# The active configuration, written by ferrolb-controller. Changes made here are
# overwritten: edit the ConfigMap or the objects that it was made from.
";

/// Precedes the number of the text's format. This is a comment, because 0.1.0 accepts no unknown field.
const FORMAT: &str = "# format: ";
/// Raise this when older readers must not ignore a new field.
const FORMAT_VERSION: u32 = 1;

/// Refuses a text whose format is newer than the present one.
pub(super) fn check_format(text: &str) -> Result<(), Faults> {
    let mut lines = text.lines().take_while(|line| line.starts_with('#'));
    let format = lines.find_map(|line| line.strip_prefix(FORMAT)?.parse::<u32>().ok());
    match format.filter(|format| *format > FORMAT_VERSION) {
        None => Ok(()),
        Some(format) => Err(Faults::whole(format!(
            "has format {format}, and this version reads up to {FORMAT_VERSION}; upgrade it"
        ))),
    }
}

/// The configuration in the native format. The text is JSON below a comment,
/// which is valid YAML and leaves no room for type confusion. Defaults are
/// written out, so that the text means the same to a later version; an implied
/// advertisement is included by name.
///
/// # Errors
/// When a value cannot be serialized; no configuration contains such a value.
pub fn write(config: &Config) -> Result<String, serde_json::Error> {
    let text = serde_json::to_string_pretty(config)?;
    Ok(format!("{HEADER}{FORMAT}{FORMAT_VERSION}\n{text}\n"))
}
