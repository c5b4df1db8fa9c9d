//! Finds out whether our rules may change a packet's headers.

use std::io::ErrorKind;

use ferrolb_core::forwarding::Feature;
use ferrolb_core::range::Family;

use super::chain::Chain;
use super::expressions::Rule;
use super::field::Rewriting;
use super::{Batch, DupMethod, Nft, Table};

impl Nft {
    /// Also tries a rule that only drops, because a missing capability makes the kernel refuse both rules.
    pub(crate) fn rewriting(&mut self) -> Rewriting {
        let mut trial = |rule| {
            let mut batch = Batch::new(Table::Trial(Feature::Ping, DupMethod::Dup), [].into());
            let chain = Chain::regular("rewrite".to_owned(), vec![rule]);
            batch.create_table(Family::V4, Vec::new(), vec![chain]);
            batch.delete_tables();
            self.commit(batch).map_err(|error| error.kind())
        };
        let is_denied =
            trial(Rule::default().set_ttl(Family::V4, 1)) == Err(ErrorKind::PermissionDenied);
        if is_denied && trial(Rule::default().discard()).is_ok() {
            Rewriting::Forbidden
        } else {
            Rewriting::Allowed
        }
    }
}
