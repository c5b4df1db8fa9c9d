//! Searches conntrack in a thread of its own. A search can take seconds on a busy node, and must delay no table.

use std::sync::mpsc::{self, Sender};
use std::thread;

use crate::nft::Nft;

type Search = Box<dyn FnOnce(&mut Nft) + Send>;

/// The thread starts with the first search, in the network namespace of its caller.
#[derive(Debug, Default)]
pub(crate) struct Searcher(Option<Sender<Search>>);

impl Searcher {
    /// Runs `search` after the search that is under way. It replaces a search that has not begun.
    pub(crate) fn start(&mut self, search: impl FnOnce(&mut Nft) + Send + 'static) {
        if self
            .0
            .get_or_insert_with(spawn)
            .send(Box::new(search))
            .is_err()
        {
            self.0 = None;
        }
    }
}

fn spawn() -> Sender<Search> {
    let (sender, searches) = mpsc::channel::<Search>();
    let spawned = thread::Builder::new()
        .name("conntrack".to_owned())
        .spawn(move || {
            let mut nft = Nft::default();
            for search in &searches {
                searches.try_iter().last().unwrap_or(search)(&mut nft);
            }
        });
    if let Err(error) = spawned {
        tracing::warn!(%error, "cannot start the thread that searches conntrack");
    }
    sender
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_search_holds_up_no_caller_and_only_the_latest_search_follows_it() {
        let mut searcher = Searcher::default();
        let (begin, begun) = mpsc::channel();
        let (release, released) = mpsc::channel();
        let first = begin.clone();
        searcher.start(move |_| {
            first.send(1).unwrap();
            released.recv().unwrap()
        });
        assert_eq!(begun.recv(), Ok(1));
        for (number, begin) in [(2, begin.clone()), (3, begin)] {
            searcher.start(move |_| begin.send(number).unwrap());
        }
        release.send(()).unwrap();
        assert_eq!(Vec::from_iter(begun), [3]);
    }
}
