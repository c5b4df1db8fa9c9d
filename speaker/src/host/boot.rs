//! Identifies one boot of this node.

use std::net::Ipv4Addr;

use super::links::created_at;

/// The kernel's boot id, plus the time at which the node got its loopback address. That time tells the boots of
/// a node in a container apart, as in kind.
pub async fn boot_id() -> Option<u64> {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let kernel = u64::from_str_radix(kernel.trim().rsplit('-').next()?, 16).ok()?;
    let loopback = created_at(Ipv4Addr::LOCALHOST.into()).await?;
    Some(kernel.wrapping_add(loopback.into()))
}

#[cfg(test)]
mod tests {
    use super::boot_id;

    #[tokio::test]
    async fn each_speaker_of_one_boot_finds_the_same_id() {
        assert_eq!(boot_id().await.unwrap(), boot_id().await.unwrap());
    }
}
