//! Inclusive ranges of IP addresses of one family and their text form. Pure;
//! independent of pools.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::{IpNet, Ipv4Subnets, Ipv6Subnets};
use serde::{Deserialize, Serialize, Serializer};
use thiserror::Error;

use crate::text::{Quoted, without_look_alikes};

mod spelling;
#[cfg(test)]
mod tests;

pub(crate) use spelling::items;

/// An IP family. IPv4 orders first, as in most Kubernetes output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Family {
    /// IPv4, 32 bits.
    #[serde(rename = "IPv4")]
    V4,
    /// IPv6, 128 bits.
    #[serde(rename = "IPv6")]
    V6,
}

impl Family {
    pub const ALL: [Self; 2] = [Self::V4, Self::V6];

    /// The family of an address.
    #[must_use]
    pub const fn of(ip: IpAddr) -> Self {
        match ip {
            IpAddr::V4(_) => Self::V4,
            IpAddr::V6(_) => Self::V6,
        }
    }

    /// The address of this family with the given numeric value; `None` if the
    /// value needs more bits than the family has.
    #[must_use]
    pub fn address(self, bits: u128) -> Option<IpAddr> {
        match self {
            Self::V4 => u32::try_from(bits)
                .ok()
                .map(|bits| Ipv4Addr::from_bits(bits).into()),
            Self::V6 => Some(Ipv6Addr::from_bits(bits).into()),
        }
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        })
    }
}

/// The numeric value of an address; orders addresses within a family.
#[must_use]
pub fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => u128::from(ip.to_bits()),
        IpAddr::V6(ip) => ip.to_bits(),
    }
}

/// Addresses from `first` to `last`, both included, of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IpRange {
    first: IpAddr,
    last: IpAddr,
}

/// Why a text or a pair of addresses is not a range.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RangeError {
    #[error("{} is not an IP address{}", Quoted(.0), spelling::hint(.0))]
    Address(String),
    /// A range in another notation, such as `10.0.0.1-10.0.0.9/24`, and its probable meaning.
    #[error("{} is neither a prefix nor a range; write \"{}\"", Quoted(.0), .1)]
    Misspelt(String, String),
    /// Another notation whose meaning is not clear.
    #[error("{} must be written as a prefix (10.0.0.0/24) or as a range (10.0.0.1-10.0.0.9)", Quoted(.0))]
    Notation(String),
    /// An IPv4-mapped IPv6 address, which Kubernetes rejects.
    #[error("{0} is an IPv4-mapped IPv6 address; write it as IPv4")]
    Mapped(Ipv6Addr),
    /// The part after the slash is not a prefix length of the family.
    #[error("prefix length must be between 0 and {longest}, not {}", Quoted(.prefix))]
    Prefix {
        /// The text after the slash.
        prefix: String,
        /// The longest prefix of the family.
        longest: u8,
    },
    /// An address without a prefix length or an end address.
    #[error("{0} has no prefix length; for a single address write \"{0}/{1}\"")]
    Bare(IpAddr, u8),
    /// One end is IPv4, the other IPv6.
    #[error("the range {0}-{1} mixes IPv4 and IPv6")]
    Mixed(IpAddr, IpAddr),
    /// The first address comes after the last.
    #[error("the range {0}-{1} is reversed; write the lower address first")]
    Reversed(IpAddr, IpAddr),
}

impl IpRange {
    /// A range from `first` to `last`, both included.
    ///
    /// # Errors
    /// When the families differ or `first` comes after `last`.
    pub fn new(first: IpAddr, last: IpAddr) -> Result<Self, RangeError> {
        if Family::of(first) != Family::of(last) {
            return Err(RangeError::Mixed(first, last));
        }
        if first > last {
            return Err(RangeError::Reversed(first, last));
        }
        Ok(Self { first, last })
    }

    /// A range whose ends are known to be of one family and in order.
    pub(crate) const fn between(first: IpAddr, last: IpAddr) -> Self {
        Self { first, last }
    }

    /// The range of one address.
    #[must_use]
    pub const fn single(ip: IpAddr) -> Self {
        Self::between(ip, ip)
    }

    /// The only address, if there is only one.
    #[must_use]
    pub fn as_single(&self) -> Option<IpAddr> {
        (self.first == self.last).then_some(self.first)
    }

    /// The addresses that are in both ranges.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Option<Self> {
        let ends = (self.first.max(other.first), self.last.min(other.last));
        self.overlaps(other).then(|| Self::between(ends.0, ends.1))
    }

    /// What is left of this range without the addresses of another.
    pub fn without(&self, other: &Self) -> impl Iterator<Item = Self> {
        let family = self.family();
        let part = |first: Option<u128>, last: Option<u128>| {
            let ends = family.address(first?).zip(family.address(last?))?;
            Self::new(ends.0, ends.1).ok()
        };
        let first = bits(self.first);
        let last = bits(self.last);
        let parts = match self.intersection(other) {
            None => [Some(*self), None],
            Some(both) => [
                part(Some(first), bits(both.first).checked_sub(1)),
                part(bits(both.last).checked_add(1), Some(last)),
            ],
        };
        parts.into_iter().flatten()
    }

    #[must_use]
    pub fn first(&self) -> IpAddr {
        self.first
    }

    #[must_use]
    pub fn last(&self) -> IpAddr {
        self.last
    }

    /// The family of all its addresses.
    #[must_use]
    pub fn family(&self) -> Family {
        Family::of(self.first)
    }

    /// Whether the range includes the address.
    #[must_use]
    pub fn contains(&self, ip: IpAddr) -> bool {
        self.family() == Family::of(ip) && self.first <= ip && ip <= self.last
    }

    /// The fewest networks that together are the range.
    pub fn networks(&self) -> impl Iterator<Item = IpNet> + use<> {
        let (v4, v6) = match (self.first, self.last) {
            (IpAddr::V4(first), IpAddr::V4(last)) => (Some((first, last)), None),
            (IpAddr::V6(first), IpAddr::V6(last)) => (None, Some((first, last))),
            // `new` refuses a range of both families.
            _ => (None, None),
        };
        let v4 = v4.map(|(first, last)| Ipv4Subnets::new(first, last, 0));
        let v6 = v6.map(|(first, last)| Ipv6Subnets::new(first, last, 0));
        let v4 = v4.into_iter().flatten().map(IpNet::V4);
        v4.chain(v6.into_iter().flatten().map(IpNet::V6))
    }

    /// Whether any address is in both ranges.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.family() == other.family() && self.first <= other.last && other.first <= self.last
    }

    /// The length of the shortest prefix that lies entirely within the range.
    #[must_use]
    pub fn widest_prefix(&self) -> u8 {
        let longest = longest_prefix(self.first);
        let first = bits(self.first);
        let last = bits(self.last);
        let fits = |length: &u8| {
            let host = u32::from(longest - length);
            let mask = u128::MAX.checked_shl(host).map_or(u128::MAX, |net| !net);
            let start = first.checked_add(mask).map(|end| end & !mask);
            let end = start.and_then(|start| start.checked_add(mask));
            end.is_some_and(|end| end <= last)
        };
        (0..longest).find(fits).unwrap_or(longest)
    }

    /// The number of addresses; `u128::MAX` for all of IPv6.
    #[must_use]
    pub fn size(&self) -> u128 {
        (bits(self.last) - bits(self.first)).saturating_add(1)
    }
}

impl FromStr for IpRange {
    type Err = RangeError;

    /// Reads `10.0.0.0/24` (host bits are dropped, see [`host_bits`]) or `10.0.0.1-10.0.0.9`
    /// (spaces around the dash are allowed). `10.0.0.0/255.255.255.0` and `10.0.0.1-9` mean the same.
    fn from_str(text: &str) -> Result<Self, RangeError> {
        let text = without_look_alikes(text);
        let text = spelling::unquoted(&text);
        if spelling::is_other_notation(text) {
            return Err(match spelling::corrected(text) {
                Some(corrected) => RangeError::Misspelt(text.to_owned(), corrected),
                None => RangeError::Notation(text.to_owned()),
            });
        }
        if let Some((first, last)) = text.split_once('-') {
            let first = address(first)?;
            let short = spelling::short_end(first, last.trim());
            return Self::new(first, short.map_or_else(|| address(last), Ok)?);
        }
        match text.split_once('/') {
            Some((ip, prefix)) => cidr(address(ip)?, prefix.trim()),
            None => address(text).and_then(|ip| Err(RangeError::Bare(ip, longest_prefix(ip)))),
        }
    }
}

impl fmt::Display for IpRange {
    /// The range as a prefix if it is one, else as `first-last`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let differing = 128 - (bits(self.first) ^ bits(self.last)).leading_zeros();
        let prefix = u32::from(longest_prefix(self.first)) - differing;
        let net = u8::try_from(prefix)
            .ok()
            .and_then(|prefix| IpNet::new(self.first, prefix).ok())
            .filter(|net| net.network() == self.first && last_of(*net) == self.last);
        match net {
            Some(net) => write!(f, "{net}"),
            None => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

impl Serialize for IpRange {
    /// As text that parses to the same range.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Parses one address as strictly as Kubernetes does: no leading zeros, no zone,
/// no IPv4-mapped IPv6. Look-alike characters and quotation marks around the address do no harm.
///
/// # Errors
/// When the text is not such an address.
pub fn address(text: &str) -> Result<IpAddr, RangeError> {
    let text = without_look_alikes(text);
    let text = spelling::unquoted(&text);
    match text.parse() {
        Ok(IpAddr::V6(ip)) if ip.to_ipv4_mapped().is_some() => Err(RangeError::Mapped(ip)),
        Ok(ip) => Ok(ip),
        Err(_) => Err(RangeError::Address(text.to_owned())),
    }
}

/// The range of a prefix that is written with another address than its first; `None` for
/// any other text.
#[must_use]
pub fn host_bits(text: &str) -> Option<IpRange> {
    let (ip, _) = text.split_once('/')?;
    let ip = address(ip).ok()?;
    let range = text.parse::<IpRange>().ok()?;
    (range.first() != ip).then_some(range)
}

fn cidr(ip: IpAddr, prefix: &str) -> Result<IpRange, RangeError> {
    let net = prefix
        .parse()
        .ok()
        .and_then(|length| IpNet::new(ip, length).ok());
    let net = net.or_else(|| spelling::masked(ip, prefix));
    let net = net.ok_or_else(|| RangeError::Prefix {
        prefix: prefix.to_owned(),
        longest: longest_prefix(ip),
    })?;
    IpRange::new(net.network(), last_of(net))
}

/// The highest address of a network, which `IpNet` calls broadcast for IPv6 too.
fn last_of(net: IpNet) -> IpAddr {
    net.broadcast()
}

fn longest_prefix(ip: IpAddr) -> u8 {
    match ip {
        IpAddr::V4(_) => 32,
        IpAddr::V6(_) => 128,
    }
}
