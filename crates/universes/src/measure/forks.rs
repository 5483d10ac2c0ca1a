//! Compares forks with deep copies: how long they take, and how much memory they share.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::super::path::FILE;
use super::{BenchmarkError, check, timed};
use store::{StoreEntry, Value};
use trie::Tree;

/// The result of comparing forks with deep copies of the same state.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ForkResult {
    /// The size of the state in bytes.
    pub base_bytes: usize,
    /// The number of forks.
    pub forks: usize,
    /// The time for one fork with one change, in microseconds.
    pub fork_us: f64,
    /// The number of deep copies.
    pub copies: usize,
    /// The time for one deep copy with one change, in microseconds.
    pub copy_us: f64,
    /// The time of a copy divided by that of a fork.
    pub speed_up: f64,
}

const VALUE_BYTES: usize = 1_024;

fn name(number: usize) -> Vec<u8> {
    [FILE, format!("{number:08}").as_bytes()].concat()
}

fn base(bytes: usize) -> Tree<StoreEntry> {
    let mut tree = Tree::new();
    for number in 0..(bytes / VALUE_BYTES).max(1) {
        let value = Value::bytes(vec![number as u8; VALUE_BYTES]);
        tree.insert(name(number), StoreEntry { value, version: 1, expires_at: 0 });
    }
    tree
}

fn changed(tree: &mut Tree<StoreEntry>, number: usize, by: u32) {
    let value = Value::bytes([&by.to_le_bytes()[..], &[0; VALUE_BYTES - 4]].concat());
    tree.insert(name(number), StoreEntry { value, version: 2, expires_at: 0 });
}

/// Measures forks and deep copies of a state, each with one changed value, and verifies their
/// isolation.
///
/// # Errors
/// If a fork sees a change of another one, or differs from the corresponding copy.
pub fn fork_speed_up(bytes: usize, forks: usize, copies: usize) -> Result<ForkResult, BenchmarkError> {
    let base = base(bytes);
    let files = base.len();
    let place = |at: usize| at * 31 % files;
    let (made, fork_time) = timed(|| {
        let fork = |at: usize| {
            let mut tree = base.clone();
            changed(&mut tree, place(at), at as u32 + 1);
            tree
        };
        (0..forks).map(fork).collect::<Vec<_>>()
    });
    let (copied, copy_time) = timed(|| {
        let copy = |at: usize| {
            let all = base.iter().map(|(key, entry)| (key.to_vec(), entry.value.as_bytes().to_vec()));
            let mut copy: BTreeMap<Vec<u8>, Vec<u8>> = all.collect();
            let bytes = [&(at as u32 + 1).to_le_bytes()[..], &[0; VALUE_BYTES - 4]].concat();
            copy.insert(name(place(at)), bytes);
            copy
        };
        (0..copies).map(copy).collect::<Vec<_>>()
    });
    for (at, tree) in made.iter().enumerate() {
        check(base.differences(tree).count() == 1, "a fork differs from its source in more than its change")?;
        if let Some(copy) = copied.get(at) {
            let same = tree.iter().zip(copy).all(|((key, entry), (name, bytes))| {
                key == name && entry.value.as_bytes() == bytes.as_slice()
            });
            check(same && tree.len() == copy.len(), "a fork differs from the corresponding deep copy")?;
        }
    }
    let each = |time: Duration, count: usize| time.as_secs_f64() * 1e6 / count.max(1) as f64;
    let (fork_us, copy_us) = (each(fork_time, forks), each(copy_time, copies));
    let base_bytes = files * VALUE_BYTES;
    Ok(ForkResult { base_bytes, forks, fork_us, copies, copy_us, speed_up: copy_us / fork_us })
}

/// How much memory many forks share.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SharingResult {
    /// The number of forks.
    pub universes: usize,
    /// The fraction of values that each fork has changed.
    pub divergence: f64,
    /// The bytes that deep copies would take.
    pub logical_bytes: u64,
    /// The bytes of all distinct nodes.
    pub unique_bytes: u64,
    /// Logical bytes divided by unique bytes.
    pub ratio: f64,
}

/// Creates forks that differ in a fraction of their values and counts their distinct nodes. Returns
/// the forks too, so that the caller can measure the memory of the process while they exist.
///
/// # Errors
/// If a fork does not have exactly its own values and those of the source.
pub fn sharing(
    bytes: usize,
    universes: usize,
    divergence: f64,
) -> Result<(SharingResult, Vec<Tree<StoreEntry>>), BenchmarkError> {
    let base = base(bytes);
    let files = base.len();
    let own = (files as f64 * divergence).round() as usize;
    let mut unique = 0;
    base.new_nodes(&Tree::new(), |_, record| unique += record.len() as u64);
    let mut made = Vec::with_capacity(universes);
    for at in 0..universes {
        let mut tree = base.clone();
        for place in 0..own {
            changed(&mut tree, (at * 31 + place) % files, (at * files + place) as u32 + 1);
        }
        tree.new_nodes(&base, |_, record| unique += record.len() as u64);
        made.push(tree);
    }
    let apart = made.iter().all(|tree| base.differences(tree).count() == own && tree.len() == files);
    check(apart, "a fork does not differ in exactly its own values")?;
    let logical_bytes = (universes * files * VALUE_BYTES) as u64;
    let ratio = logical_bytes as f64 / unique as f64;
    let found = SharingResult { universes, divergence, logical_bytes, unique_bytes: unique, ratio };
    made.push(base);
    Ok((found, made))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forks_share_and_stay_apart() {
        let result = fork_speed_up(1 << 20, 50, 2).unwrap();
        assert!(result.speed_up > 5.0, "{result:?}");
        let (found, _) = sharing(1 << 20, 20, 0.01).unwrap();
        assert!(found.ratio > 5.0 && found.ratio < 20.0, "{found:?}");
        let (found, _) = sharing(1 << 20, 20, 0.0).unwrap();
        assert!(found.ratio > 15.0, "{found:?}");
    }
}
