//! The warnings and errors in logs, grouped. Pure.

use std::collections::BTreeMap;

/// So many characters of a line are shown.
const SHOWN: usize = 200;

/// How often each came; what differs only in numbers is one.
#[derive(Debug, Default)]
pub(super) struct Warnings(BTreeMap<String, usize>);

impl Warnings {
    pub(super) fn add(&mut self, log: &str) {
        let levels = [" WARN ", " ERROR "];
        for line in log.lines() {
            let mut texts = levels.iter().filter_map(|level| line.split_once(level));
            if let Some((_, text)) = texts.next() {
                *self.0.entry(without_numbers(text)).or_default() += 1;
            }
        }
    }

    /// A line for each, the most frequent first.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let line = |(text, count): (&String, &usize)| format!("{count:>7}  {text}");
        all.into_iter().map(line).collect()
    }
}

fn without_numbers(text: &str) -> String {
    let mut short = String::new();
    for character in text.chars().take(SHOWN) {
        // A hardware address has letters in its numbers.
        let in_number = short.ends_with('#') || short.ends_with("#:");
        let is_digit = character.is_ascii_digit() || (in_number && character.is_ascii_hexdigit());
        if !is_digit {
            short.push(character);
        } else if !short.ends_with('#') {
            short.push('#');
        }
    }
    short
}

#[cfg(test)]
mod tests {
    use super::Warnings;

    #[test]
    fn lines_that_differ_in_numbers_are_one() {
        let mut warnings = Warnings::default();
        warnings.add(
            "2026-01-01T00:00:00Z  INFO a: took over IP ip=10.0.0.1\n\
             2026-01-01T00:00:01Z  WARN a: member is silent node=\"member-7\"\n\
             2026-01-01T00:00:02Z ERROR a: no more\n\
             2026-01-01T00:00:03Z  WARN a: member is silent node=\"member-12\"\n",
        );
        let expected = [
            "      2  a: member is silent node=\"member-#\"",
            "      1  a: no more",
        ];
        assert_eq!(warnings.lines(), expected);
    }

    #[test]
    fn so_are_those_that_differ_in_hardware_addresses() {
        let mut warnings = Warnings::default();
        warnings.add("Z WARN a: mac=02:09:00:00:1f:ab\nZ WARN a: mac=02:09:00:00:c3:00\n");
        assert_eq!(warnings.lines(), ["      2  a: mac=#:#:#:#:#:#"]);
    }
}
