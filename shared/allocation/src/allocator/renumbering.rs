//! The addresses in a pool that correspond to an address of another subnet. Pure.

use std::net::IpAddr;

use ferrolb_core::range::{Family, IpRange, bits};

use super::Allocator;

impl Allocator {
    /// The addresses of a pool with the last 8 bits of an IPv4 address, or the last 64 bits of an IPv6 address. In a
    /// larger range, the address that has further bits in common comes first.
    pub(crate) fn with_host_number(&self, pool: usize, ip: IpAddr) -> Vec<IpAddr> {
        let family = Family::of(ip);
        let host = u128::from(if ip.is_ipv4() {
            u8::MAX.into()
        } else {
            u64::MAX
        });
        let in_range = |range: &IpRange| {
            let (first, last) = (bits(range.first()), bits(range.last()));
            let varying = u128::MAX.unbounded_shr((first ^ last).leading_zeros());
            let with = |mask: u128| (first & !mask) | (bits(ip) & mask);
            let numbers = [
                with(host | varying),
                with(host),
                with(host).wrapping_add(host + 1),
            ];
            let numbers = numbers
                .into_iter()
                .filter(move |number| (first..=last).contains(number));
            numbers.filter_map(move |number| family.address(number))
        };
        self.ranges(pool, family).flat_map(in_range).collect()
    }

    /// The addresses of a pool that are as far from the start of a range as `ip` was before the last change.
    pub(crate) fn with_offset(&self, pool: usize, ip: IpAddr) -> Vec<IpAddr> {
        let family = Family::of(ip);
        let mut before = self.previous.iter().flat_map(|pool| &pool.ranges);
        let Some(before) = before.find(|range| range.contains(ip)) else {
            return Vec::new();
        };
        let offset = bits(ip) - bits(before.first());
        let in_range = |range: &IpRange| {
            let moved = family.address(bits(range.first()).checked_add(offset)?)?;
            range.contains(moved).then_some(moved)
        };
        self.ranges(pool, family).filter_map(in_range).collect()
    }

    fn ranges(&self, pool: usize, family: Family) -> impl Iterator<Item = &IpRange> {
        let all = self.pool(pool).ranges.iter();
        all.filter(move |range| range.family() == family)
    }
}
