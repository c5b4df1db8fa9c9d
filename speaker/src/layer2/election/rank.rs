//! Rendezvous hashing: the rank of a node for an IP. Pure.

use std::net::IpAddr;

use sha2::{Digest, Sha256};

/// Rank of a node for an IP; the highest comes first (rendezvous hashing).
///
/// Part of the protocol: every speaker of every version must compute the same.
#[must_use]
pub fn rank(ip: IpAddr, node: &str) -> u64 {
    Ranker::new(ip).rank(node)
}

/// Rank of a watcher for a watched node; the highest ranks watch.
#[must_use]
pub fn pair_rank(watched: &str, watcher: &str) -> u64 {
    let mut hash = Sha256::new();
    hash.update(watched);
    hash.update([0]);
    Ranker(hash).rank(watcher)
}

/// Ranks several nodes for one IP.
pub(super) struct Ranker(Sha256);

impl Ranker {
    pub(super) fn new(ip: IpAddr) -> Self {
        let mut hash = Sha256::new();
        hash.update(ip.to_string());
        hash.update([0]);
        Self(hash)
    }

    pub(super) fn rank(&self, node: &str) -> u64 {
        let mut hash = self.0.clone();
        hash.update(node);
        let digest = hash.finalize();
        let leading = digest.iter().take(8);
        leading.fold(0, |rank, byte| rank << 8 | u64::from(*byte))
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::rank;

    #[test]
    fn rank_is_part_of_the_protocol() {
        // Computed by `printf '192.0.2.1\0node-1' | sha256sum`.
        let ip = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
        assert_eq!(rank(ip, "node-1"), 0x43ab6c4ea88cd256);
    }
}
