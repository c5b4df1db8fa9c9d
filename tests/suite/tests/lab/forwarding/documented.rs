//! Compares the tables in a node's kernel with the examples in the README.

use ferrolb_lab::files;

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, checkout};

/// The lines inside the block that begins with `head`.
fn block<'a>(lines: &[&'a str], head: &str) -> Vec<&'a str> {
    let mut depth = 1;
    let inside = lines.iter().skip_while(|line| **line != head).skip(1);
    let inside = inside.take_while(|line| {
        depth = depth + line.matches('{').count() - line.matches('}').count();
        depth > 0
    });
    inside.copied().collect()
}

/// An administrator may save the whole ruleset, and one error at the next boot would reject that file.
fn the_listing_loads_again(fixture: &Fixture, node: &str) -> Result<(), Failure> {
    let ours = "nft list tables | grep ' ferrolb' | xargs -L1 nft list";
    let boot = "ip link add eth0 type veth && nft -f -";
    fixture.on(node, &format!("{ours} | unshare --net sh -c '{boot}'"))?;
    Ok(())
}

/// The README names every set and chain of `table` that has no number, and has the rules of `chains` in
/// their order. In the README, `…` stands for rules that are left out.
pub(super) fn rules_are_documented(
    fixture: &Fixture,
    table: &str,
    chains: &[&str],
) -> Result<(), Failure> {
    the_listing_loads_again(fixture, "node-2")?;
    let listed = fixture.on("node-2", &format!("nft --terse list table ip {table}"))?;
    let page = files::read(checkout("forwarder/README.md").as_ref())?;
    let [kernel, book] = [&listed, &page].map(|text| {
        block(
            &Vec::from_iter(text.lines().map(str::trim)),
            &format!("table ip {table} {{"),
        )
    });
    let is_fixed =
        |line: &&&str| line.ends_with('{') && !line.contains(|c: char| c.is_ascii_digit());
    for head in kernel.iter().filter(is_fixed) {
        ensure(book.iter().any(|line| line.starts_with(head)), || {
            format!("the README lacks {head}")
        })?;
    }
    for chain in chains {
        let [real, shown] =
            [&kernel, &book].map(|lines| block(lines, &format!("chain {chain} {{")));
        let mut parts = shown.split(|line| line.starts_with('…'));
        let first = parts.next().unwrap_or_default();
        let agrees = match parts.next_back() {
            Some(last) => real.starts_with(first) && real.ends_with(last),
            None => real == shown,
        };
        ensure(agrees && !real.is_empty(), || {
            format!("chain {chain} has {real:#?}, but the README shows {shown:#?}")
        })?;
    }
    Ok(())
}

/// The README has each rule of a table for pools, whose chains are named after the node's devices.
pub(crate) fn rules_of_pools_are_documented(fixture: &Fixture, table: &str) -> Result<(), Failure> {
    let listed = fixture.on("node-1", &format!("nft --terse list table {table}"))?;
    let page = files::read(checkout("forwarder/README.md").as_ref())?;
    let rules = Vec::from_iter(
        listed
            .lines()
            .map(str::trim)
            .filter(|line| line.contains("@lease")),
    );
    ensure(
        !rules.is_empty() && rules.iter().all(|rule| page.contains(rule)),
        || format!("the README differs from {listed}"),
    )
}
