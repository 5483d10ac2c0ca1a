//! Copies an object store while a server writes to it: a read transaction gives a consistent
//! snapshot.

use std::path::Path;

use redb::{
    ConcurrencyMode, Database, DatabaseError, Key, ReadTransaction, ReadableDatabase, ReadableTable,
    TableDefinition, Value,
};

use super::super::disk::RealDisk;
use super::database::{PAGES_BYTES, catch_panics, open};
use super::file::{NAMES, OBJECTS};

/// Entries in each write transaction.
const BATCH: usize = 10_000;

/// Copies all objects and names into a new file. Returns `false` if the file needs a repair: then
/// no server has it open.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<bool, redb::Error> {
    catch_panics(|| {
        let mut builder = Database::builder();
        builder.set_cache_size(PAGES_BYTES).set_concurrency_mode(ConcurrencyMode::SingleWriter);
        let source = match builder.open_read_only(from) {
            Err(DatabaseError::RepairAborted) => return Ok(false),
            source => source?,
        };
        let (seen, target) = (source.begin_read()?, open(&RealDisk, to)?);
        copy_table(&seen, &target, OBJECTS)?;
        copy_table(&seen, &target, NAMES)?;
        Ok(true)
    })
}

fn copy_table<K: Key + 'static, V: Value + 'static>(
    seen: &ReadTransaction,
    target: &Database,
    table: TableDefinition<'_, K, V>,
) -> Result<(), redb::Error> {
    let from = seen.open_table(table)?;
    let mut entries = from.iter()?.peekable();
    loop {
        let mut transaction = target.begin_write()?;
        transaction.set_quick_repair(true);
        let mut into = transaction.open_table(table)?;
        for entry in entries.by_ref().take(BATCH) {
            let (key, value) = entry?;
            into.insert(key.value(), value.value())?;
        }
        drop(into);
        transaction.commit()?;
        if entries.peek().is_none() {
            return Ok(());
        }
    }
}
