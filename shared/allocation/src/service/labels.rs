//! The labels of a Service in one text. In a map short ones take many times their length, and a
//! tenant decides how many there are. Pure.

use ferrolb_core::selector::Labels;

/// Labels in one text. Neither their names nor their values contain the characters between them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PackedLabels(Box<str>);

impl PackedLabels {
    /// The length in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn unpack(&self) -> Labels {
        let pairs = self.0.split(',').filter_map(|pair| pair.split_once('='));
        let owned = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        owned.collect()
    }
}

impl From<&Labels> for PackedLabels {
    fn from(labels: &Labels) -> Self {
        let pairs = labels.iter().map(|(name, value)| format!("{name}={value}"));
        let pairs: Vec<String> = pairs.collect();
        Self(pairs.join(",").into_boxed_str())
    }
}

#[cfg(test)]
mod tests {
    use super::{Labels, PackedLabels};

    #[test]
    fn labels_are_the_same_after_packing() {
        for pairs in [&[][..], &[("a", "")], &[("a.io/b", "c"), ("d", "e_f")]] {
            let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
            let labels: Labels = pairs.iter().map(owned).collect();
            assert_eq!(PackedLabels::from(&labels).unpack(), labels);
        }
    }
}
