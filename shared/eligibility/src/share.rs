//! How addresses without an owner are spread over nodes. The election and the plugin's forecast of
//! a drain both use this rule.

use std::cmp::Reverse;

/// The least number of IPs that each node holds after `ips` more are spread evenly. `held` has the
/// present number of each node.
#[must_use]
pub fn even_share(mut held: Vec<usize>, ips: usize) -> usize {
    held.sort_unstable();
    // A node above the share gets no IP and must not count. The lowest average excludes such
    // nodes.
    let mut all = ips;
    let averages = held.into_iter().enumerate().map(|(before, held)| {
        all += held;
        all / (before + 1)
    });
    averages.min().unwrap_or_default()
}

/// Orders the successors for an IP; the lowest key wins. Preference comes first, then how far one
/// more IP would take the node above its share, then rank. All nodes below their share are equal, so
/// that the order stays stable while many IPs are taken.
#[must_use]
pub fn succession_key(preference: i64, held: usize, share: usize, rank: u64) -> impl Ord + Copy {
    let excess = (held + 1).saturating_sub(share);
    (Reverse(preference), excess, Reverse(rank))
}
