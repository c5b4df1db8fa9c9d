//! Finds the text of the configuration in a ConfigMap or a file. Pure.

use std::collections::BTreeMap;

use encoding_rs::UTF_8;

use crate::names::{CONFIG_KEY, LEGACY_CONFIG_KEY};
use crate::range;
use crate::text::listed;

/// `kubectl create configmap --from-file` names the key after the file.
const FILE_ENDINGS: [&str; 4] = [".yaml", ".yml", ".json", ".txt"];

/// The text of a saved file, which is UTF-8 unless a byte order mark names another encoding.
#[must_use]
pub fn decode(bytes: &[u8]) -> String {
    UTF_8.decode(bytes).0.into_owned()
}

/// The text under our key, under MetalLB's, or under the only key if that is the name of a file.
///
/// # Errors
/// When no key or more than one key qualifies.
pub fn text(mut data: BTreeMap<String, String>) -> Result<String, String> {
    match (data.remove(CONFIG_KEY), data.remove(LEGACY_CONFIG_KEY)) {
        (Some(_), Some(_)) => Err(format!(
            "the ConfigMap has both keys {CONFIG_KEY} and {LEGACY_CONFIG_KEY}; remove one of them"
        )),
        (Some(text), None) | (None, Some(text)) => Ok(text),
        (None, None) => match data.first_key_value() {
            Some((key, text)) if data.len() == 1 && is_file_name(key) => Ok(text.clone()),
            Some(_) => Err(format!(
                "the ConfigMap has no key {CONFIG_KEY}, only {}; {}",
                listed(data.keys(), 10),
                advice(&data)
            )),
            None => Err(format!("the ConfigMap has no key {CONFIG_KEY}")),
        },
    }
}

fn advice(data: &BTreeMap<String, String>) -> String {
    let pools = data
        .iter()
        .filter_map(|(key, value)| kube_vip_pool(key, value));
    match pools.collect::<Vec<_>>().join(", ").as_str() {
        "" => format!("put the whole configuration below `{CONFIG_KEY}: |`"),
        pools => format!("in place of kube-vip's keys, write `{CONFIG_KEY}: 'pools: [{pools}]'`"),
    }
}

/// Translates kube-vip's `range-SCOPE` or `cidr-SCOPE`, where the scope is `global` or a namespace.
fn kube_vip_pool(key: &str, ranges: &str) -> Option<String> {
    let scope = key.strip_prefix("range-").or(key.strip_prefix("cidr-"))?;
    let mut fields = format!("name: {key}, addresses: {:?}", range::items(ranges));
    if key.starts_with("cidr-") {
        fields += ", avoidBuggyIPs: true";
    }
    if scope != "global" {
        fields += &format!(", serviceAllocation: {{namespaces: [{scope:?}]}}");
    }
    Some(format!("{{{fields}}}"))
}

fn is_file_name(key: &str) -> bool {
    let key = key.to_lowercase();
    FILE_ENDINGS.iter().any(|ending| key.ends_with(ending))
}
