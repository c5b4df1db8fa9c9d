//! Splits the text of a Kubernetes list into its items while it arrives, so that no
//! more than one item is in memory. Pure.
//!
//! `serde_json` can skip what is not needed of an item, but it reads a list either
//! whole or from a thread that blocks. This only counts brackets outside of strings;
//! everything else is left to `serde_json`.

/// What has arrived of a list.
#[derive(Debug, Default)]
pub(super) struct Items {
    /// The list without its items.
    around: Vec<u8>,
    /// The beginning of an item whose end has not arrived.
    item: Vec<u8>,
    depth: usize,
    /// The only array directly in a list is `items`.
    in_items: bool,
    in_string: bool,
    escaped: bool,
}

/// How deep the members of a list are, and the items in its array.
const MEMBER: usize = 1;
const ITEM: usize = 2;

impl Items {
    /// Takes the next part of the text, and hands over each item that is complete.
    ///
    /// # Errors
    /// The first that `each` returns.
    pub(super) fn push<E>(
        &mut self,
        part: &[u8],
        mut each: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        // Where the item that is being read begins in this part.
        let mut start = 0;
        for (at, &byte) in part.iter().enumerate() {
            let was_inside = self.is_inside_item();
            self.read(byte);
            match (was_inside, self.is_inside_item()) {
                (false, true) => start = at,
                (true, false) => {
                    let end = part.get(start..=at).unwrap_or_default();
                    if self.item.is_empty() {
                        each(end)?;
                    } else {
                        self.item.extend_from_slice(end);
                        // A large one does not keep its memory.
                        each(&std::mem::take(&mut self.item))?;
                    }
                }
                (false, false) if !self.is_between_items(byte) => self.around.push(byte),
                _ => {}
            }
        }
        if self.is_inside_item() {
            let begun = part.get(start..).unwrap_or_default();
            self.item.extend_from_slice(begun);
        }
        Ok(())
    }

    /// The list without its items.
    pub(super) fn around(&self) -> &[u8] {
        &self.around
    }

    const fn is_inside_item(&self) -> bool {
        self.in_items && self.depth > ITEM
    }

    /// Commas, and the space that some servers put there.
    const fn is_between_items(&self, byte: u8) -> bool {
        self.in_items && self.depth == ITEM && byte != b'['
    }

    fn read(&mut self, byte: u8) {
        if self.in_string {
            match byte {
                _ if self.escaped => self.escaped = false,
                b'\\' => self.escaped = true,
                b'"' => self.in_string = false,
                _ => {}
            }
            return;
        }
        match byte {
            b'"' => self.in_string = true,
            b'{' | b'[' => {
                self.in_items |= byte == b'[' && self.depth == MEMBER;
                self.depth += 1;
            }
            b'}' | b']' => {
                self.depth = self.depth.saturating_sub(1);
                self.in_items &= self.depth > MEMBER;
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {

    use serde_json::{Value, json};

    use super::Items;

    /// The items and the rest, when the text arrives in parts of this size.
    fn split(text: &str, size: usize) -> (Vec<Value>, Value) {
        let (mut items, mut found) = (Items::default(), Vec::new());
        for part in text.as_bytes().chunks(size) {
            let each = |item: &[u8]| {
                found.push(serde_json::from_slice(item).unwrap());
                Ok::<_, !>(())
            };
            items.push(part, each).unwrap();
        }
        (found, serde_json::from_slice(items.around()).unwrap())
    }

    #[test]
    fn finds_the_items_however_the_text_is_cut() {
        let tricky = json!([
            {"a": "]}\"\\", "b": [{"c": [1, 2]}, {}]},
            {"items": [{"d": "[{"}], "e\\": "\\\""},
            {},
        ]);
        let around = json!({"kind": "List", "metadata": {"continue": "[\"x"}, "items": []});
        let mut list = around.clone();
        list["items"] = tricky.clone();
        for text in [
            list.to_string(),
            serde_json::to_string_pretty(&list).unwrap(),
        ] {
            for size in 1..=text.len() {
                let (items, rest) = split(&text, size);
                assert_eq!(Value::from(items), tricky, "in parts of {size}");
                assert_eq!(rest, around, "in parts of {size}");
            }
        }
    }

    #[test]
    fn a_list_without_items_has_none() {
        for items in [json!([]), Value::Null] {
            let list = json!({"items": items, "metadata": {"resourceVersion": "7"}});
            let (found, rest) = split(&list.to_string(), 3);
            assert!(found.is_empty());
            assert_eq!(rest, list);
        }
    }
}
