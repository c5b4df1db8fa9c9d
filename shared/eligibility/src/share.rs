//! How addresses without an owner are spread over nodes. The election and the plugin's forecast of
//! a drain both use this rule.

use std::cmp::Reverse;

/// The least number of IPs that each node owns after `ips` more are spread evenly. `owned` has the
/// present number of each node.
#[must_use]
pub fn even_share(mut owned: Vec<usize>, ips: usize) -> usize {
    owned.sort_unstable();
    // A node above the share gets no IP and must not count. The lowest average excludes such
    // nodes.
    let mut all = ips;
    let averages = owned.into_iter().enumerate().map(|(before, owned)| {
        all += owned;
        all / (before + 1)
    });
    averages.min().unwrap_or_default()
}

/// Orders the successors for an IP; the lowest key wins. Preference comes first, then how far one
/// more IP would take the node above its share, then rank. All nodes below their share are equal, so
/// that the order stays stable while many IPs are taken.
#[must_use]
pub fn succession_key(
    preference: impl Ord + Copy,
    owned: usize,
    share: usize,
    rank: u64,
) -> impl Ord + Copy {
    let excess = (owned + 1).saturating_sub(share);
    (Reverse(preference), excess, Reverse(rank))
}
