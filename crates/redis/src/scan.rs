//! Cursors of SCAN.
//!
//! Clients expect a small number. Keys are ordered by their bytes, so a position is a rank: the
//! number of smaller keys. Deleting keys moves those behind them forward, by one each at most. So a
//! cursor is the rank plus the number of keys ever deleted, above the low bits that record this
//! number, and a scan resumes as many keys earlier as were deleted since. A key that exists all the
//! time is returned, and some may be returned twice; Redis promises the same. This needs no state,
//! however many scans run. Only the keys of recent cursors are remembered ([`super::cursors`]), so
//! that few scans see duplicates.
//!
//! Each process counts its deletions from another number, so a cursor from before a restart or a
//! fail-over points outside the keys. Such a scan begins again.

use super::commands::ReadContext;
use store::RESERVED;

/// Low bits of a cursor: how many keys had been deleted, modulo 2^12. Keys that are repeated
/// because of later deletions do not count towards COUNT, so that a scan makes progress despite any
/// number of deletions.
const DELETED_BITS: u32 = 12;
const DELETED_MASK: u64 = (1 << DELETED_BITS) - 1;

/// Whether a cursor can have been issued: it counts at least the deletions in its low bits.
pub(super) fn is_cursor(cursor: u64) -> bool {
    cursor >> DELETED_BITS >= cursor & DELETED_MASK
}

/// A page of keys, and the next cursor; 0 if they were the last.
pub(super) struct ScanPage<'a> {
    pub(super) keys: Vec<&'a [u8]>,
    pub(super) next: u64,
}

/// The `count` keys after a cursor, of those that begin with `prefix`.
pub(super) fn page<'a>(context: &ReadContext<'a>, cursor: u64, prefix: &[u8], count: usize) -> ScanPage<'a> {
    let (view, deleted) = (context.view, context.port.cursors.base + context.view.deleted());
    let first = view.rank(prefix);
    let last = first + view.count(prefix);
    let place = usize::try_from((cursor >> DELETED_BITS).saturating_sub(deleted)).unwrap_or(usize::MAX);
    // A cursor of another process points outside the keys: the scan begins again.
    let place = if place > view.count(b"") { 0 } else { place };
    let exact = context.port.cursors.get(cursor).map(|key| view.rank(&key));
    let at = if cursor == 0 { first } else { exact.unwrap_or(place).clamp(first, last) };
    let again = if cursor == 0 || exact.is_some() { 0 } else { deleted.wrapping_sub(cursor) & DELETED_MASK };
    let mut left = count.saturating_add(again as usize);
    let (mut keys, mut rank) = (Vec::new(), at);
    while rank < last && left > 0 {
        let mut jump = None;
        for (key, entry) in view.from_rank(rank).take(last - rank) {
            if let Some(family) =
                RESERVED.iter().find(|it| !context.keyspace.has(key) && key.starts_with(it.as_bytes()))
            {
                jump = Some(view.rank(family.as_bytes()) + view.count(family.as_bytes()));
                break;
            }
            if left == 0 {
                break;
            }
            (rank, left) = (rank + 1, left - 1);
            if !entry.expired(view.now_ms()) {
                keys.push(key);
            }
        }
        match jump {
            Some(behind) => rank = behind,
            None => break,
        }
    }
    // At least one key lies before this position, so the cursor is never 0.
    let next =
        if rank >= last { 0 } else { (rank as u64 + deleted) << DELETED_BITS | deleted & DELETED_MASK };
    if next != 0
        && let Some((key, _)) = view.from_rank(rank).next()
    {
        context.port.cursors.put(next, view.revision(), key.to_vec());
    }
    ScanPage { keys, next }
}
