//! Writes a snapshot in the background: a version never changes, so the writer thread continues
//! meanwhile.

use std::io;
use std::path::Path;

use super::{BLOCK_BYTES, MAGIC, VERSION};
use crate::disk::{self, AppendFile, Disk};
use crate::state::{StoreState, View};
use crate::value::{StoreEntry, ValueKind};

/// What an entry takes besides its key and its value.
const ENTRY_BYTES: usize = 25;

/// Estimates the bytes of a snapshot.
pub(crate) fn size_of(state: &StoreState) -> u64 {
    (state.bytes() + state.entries().len() * ENTRY_BYTES) as u64
}

/// Writes the snapshot of a version and returns its size. The file gets its name only when it is
/// complete and flushed.
///
/// # Errors
/// If the disk is full or fails. The incomplete file is deleted.
pub(crate) fn write(disk: &dyn Disk, directory: &Path, view: &View) -> io::Result<u64> {
    disk::check_room(disk, directory, size_of(&view.clone().into_state()))?;
    let path = super::path(directory, view.revision());
    let temporary = path.with_extension("rdb.tmp");
    let written = write_temporary(disk, &temporary, view).and_then(|bytes| {
        disk.rename(&temporary, &path)?;
        disk::sync_parent(disk, &path)?;
        Ok(bytes)
    });
    if written.is_err() {
        // An error here is ignored: the first one is the cause.
        let _ = disk.remove(&temporary);
    }
    written
}

fn write_temporary(disk: &dyn Disk, temporary: &Path, view: &View) -> io::Result<u64> {
    let mut file = disk.append(temporary)?;
    // Left by an interrupted snapshot.
    file.truncate(0)?;
    file.append(&head(view))?;
    let (mut block, mut checksums) = (Vec::with_capacity(2 * BLOCK_BYTES), 0);
    // With expired keys, so that a node that loads it deletes them on all nodes when it leads.
    for (key, entry) in view.from_rank(0) {
        push(&mut block, key, entry);
        if block.len() >= BLOCK_BYTES {
            end_block(&mut *file, &mut block, &mut checksums)?;
        }
    }
    if !block.is_empty() {
        end_block(&mut *file, &mut block, &mut checksums)?;
    }
    let end = [0_u32.to_le_bytes(), checksums.to_le_bytes()].concat();
    file.append(&end)?;
    file.sync()?;
    file.length()
}

fn head(view: &View) -> Vec<u8> {
    let mut head = MAGIC.to_vec();
    head.extend_from_slice(&VERSION.to_le_bytes());
    for number in [view.revision(), view.now_ms(), view.count(b"") as u64] {
        head.extend_from_slice(&number.to_le_bytes());
    }
    let crc = crc32c::crc32c(&head);
    head.extend_from_slice(&crc.to_le_bytes());
    head
}

fn push(block: &mut Vec<u8>, key: &[u8], entry: &StoreEntry) {
    let value = entry.value.as_bytes();
    let kind = match entry.value.kind() {
        ValueKind::Bytes => 0,
        ValueKind::Json => 1,
    };
    block.extend_from_slice(&(key.len() as u32).to_le_bytes());
    block.extend_from_slice(key);
    block.extend_from_slice(&entry.version.to_le_bytes());
    block.extend_from_slice(&entry.expires_at.to_le_bytes());
    block.push(kind);
    block.extend_from_slice(&(value.len() as u32).to_le_bytes());
    block.extend_from_slice(value);
}

fn end_block(file: &mut dyn AppendFile, block: &mut Vec<u8>, checksums: &mut u32) -> io::Result<()> {
    let crc = crc32c::crc32c(block).to_le_bytes();
    *checksums = crc32c::crc32c_append(*checksums, &crc);
    file.append(&[(block.len() as u32).to_le_bytes(), crc].concat())?;
    file.append(block)?;
    block.clear();
    Ok(())
}
