//! Other ways in which people write addresses and ranges. Pure.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

/// The ranges in one list item. Commas, semicolons and line ends separate ranges; blanks do so only
/// between complete ranges. A text without any range is returned as it is, to be refused.
pub(crate) fn items(text: &str) -> Vec<&str> {
    let is_complete = |word: &str| word.trim_matches(['-', '/']).contains(['-', '/']);
    let mut items = Vec::new();
    for part in text.split([',', ';', '\n']) {
        if part.split_whitespace().all(is_complete) {
            items.extend(part.split_whitespace())
        } else {
            items.push(part.trim())
        }
    }
    if items.is_empty() {
        items.push(text);
    }
    items
}

/// The text without blanks and quotation marks at its ends.
pub(super) fn unquoted(text: &str) -> &str {
    text.trim_matches(|end: char| end.is_whitespace() || matches!(end, '"' | '\''))
}

/// Whether the text has a wildcard, another separator than the dash, or more than one separator.
pub(super) fn is_other_notation(text: &str) -> bool {
    match text.matches(['-', '/']).count() {
        0 => text.contains(['*', '~', ' ']) || text.contains(".."),
        separators => separators > 1,
    }
}

/// The usual spelling of `10.0.0.*`, of a range with prefix lengths, or of a range with another
/// separator.
pub(super) fn corrected(text: &str) -> Option<String> {
    if let Some(network) = text.strip_suffix(".*") {
        let network: Ipv4Addr = format!("{network}.0").parse().ok()?;
        return Some(format!("{network}/24"));
    }
    let separators = ["-", "..", "~", " to "];
    let ends = separators
        .iter()
        .find_map(|separator| text.split_once(separator))?;
    let [first, last] = [ends.0, ends.1].map(|end| match end.trim().split_once('/') {
        Some((address, length)) if length.parse::<u8>().is_ok() => address.trim(),
        _ => end.trim(),
    });
    let first: IpAddr = first.parse().ok()?;
    let last = short_end(first, last).or_else(|| last.parse().ok())?;
    (first.is_ipv4() == last.is_ipv4() && first <= last).then(|| format!("{first}-{last}"))
}

/// The end of a range of which only the last byte (IPv4) or group (IPv6) is written.
pub(super) fn short_end(first: IpAddr, end: &str) -> Option<IpAddr> {
    if !end.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let first = first.to_string();
    let common = first.trim_end_matches(|digit: char| digit.is_ascii_hexdigit());
    let last = format!("{common}{end}").parse().ok();
    last.filter(|_| !end.is_empty())
}

/// An IPv4 network with a netmask. The mask 0.0.0.0 is refused: in an access list it means one host.
pub(super) fn masked(ip: IpAddr, mask: &str) -> Option<IpNet> {
    let mask: Ipv4Addr = mask.parse().ok()?;
    let net = IpNet::with_netmask(ip, mask.into()).ok();
    net.filter(|_| ip.is_ipv4() && !mask.is_unspecified())
}

/// The fix for a text that looks like an address, after a semicolon; empty if there is none.
pub(super) fn hint(text: &str) -> String {
    if let Some(foreign) = text.chars().find(|character| !character.is_ascii()) {
        let code = u32::from(foreign);
        return format!("; {foreign:?} (U+{code:04X}) is not ASCII, so type the address again");
    }
    let is_padded = |part: &str| part.len() > 1 && part.starts_with('0');
    let hint = if text.parse::<IpNet>().is_ok() {
        "; remove the prefix length"
    } else if text.contains('.') && text.split('.').any(is_padded) {
        "; remove the leading zeros"
    } else if text.contains(['$', '{']) {
        "; replace the variable by its value"
    } else {
        ""
    };
    hint.to_owned()
}
