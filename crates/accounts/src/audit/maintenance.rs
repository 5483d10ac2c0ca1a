//! Maintenance of the audit log: seals old records into segments, and deletes expired segments.

use std::io;
use std::ops::Range;
use std::time::Duration;

use super::chain::AuditLog;
use super::head::AuditHead;
use super::segments::{AuditSegment, SEGMENT, SEGMENT_BYTES};
use super::{HEAD, key_of};
use store::{AtomicCommit, Check, Command, CommitOutcome, Condition, StoreError, Value, View};

/// The interval between two checks for records to seal.
const LOOK_EVERY: Duration = Duration::from_secs(5);

impl AuditLog {
    /// Seals the records that exceed what the store keeps, and deletes expired segments. Returns
    /// when the store closes.
    pub async fn run_maintenance(self) {
        let ((head, _), segments) = (AuditHead::of(&self.view()), self.segments());
        if let Err(error) = blocking(move || segments.replicate(&head)).await {
            tracing::error!(%error, "old segments of the audit log are on this node only: keep its disk");
        }
        loop {
            match self.seal_or_delete().await {
                Ok(true) => continue,
                Ok(false) => {}
                Err(error) => {
                    tracing::error!(%error, "audit records cannot be sealed; they stay in the store")
                }
            }
            tokio::select! {
                () = tokio::time::sleep(LOOK_EVERY) => {}
                () = self.store().ended() => return,
            }
        }
    }

    /// Seals one segment, or deletes one that has expired. Returns whether it did either.
    ///
    /// # Errors
    /// If the store or a file cannot be read or written.
    pub async fn seal_or_delete(&self) -> io::Result<bool> {
        let (head, _) = AuditHead::of(&self.view());
        if head.number + 1 >= head.first + self.keep() + self.segment() {
            return match self.seal().await {
                // Sealing needs room, which only a deletion can make.
                Err(_) if self.delete_expired().await? => Ok(true),
                sealed => sealed,
            };
        }
        self.delete_expired().await
    }

    /// The highest number of records in a segment.
    fn segment(&self) -> u64 {
        SEGMENT.min(self.keep()).max(1)
    }

    async fn seal(&self) -> io::Result<bool> {
        let _guard = self.write_lock().await;
        let (view, segments) = (self.view(), self.segments());
        let (mut head, version) = AuditHead::of(&view);
        let sealed = records(&view, head.first..head.first + self.segment());
        let Some(last) = sealed.last().map(|last| super::record::hash(last)) else { return Ok(false) };
        let segment = AuditSegment { first: head.first, last: head.first + sealed.len() as u64 - 1 };
        blocking(move || segments.seal(segment, &sealed)).await?;
        (head.oldest, head.first, head.before) = (head.oldest(), segment.last + 1, Some(last));
        let gone = (segment.first..=segment.last).map(|number| Command::delete(key_of(number)));
        self.replace(&head, version, gone.collect()).await
    }

    /// Deletes the oldest segment if it has expired.
    async fn delete_expired(&self) -> io::Result<bool> {
        let (head, _) = AuditHead::of(&self.view());
        let (oldest, segments, keep_ms) = (head.oldest(), self.segments(), self.keep_ms());
        let old = self.store().now_ms().checked_sub(keep_ms).filter(|_| keep_ms > 0);
        let end = head.first;
        let found = blocking(move || {
            // Left over from a power failure.
            for stray in segments.before(oldest)? {
                segments.remove(stray)?;
            }
            let Some(first) = segments.between(oldest, end)?.first().copied().filter(|_| old.is_some())
            else {
                return Ok(None);
            };
            let last =
                segments.read(first).ok().and_then(|records| records.last().map(|(record, _)| record.at));
            Ok(last.filter(|at| old.is_some_and(|old| *at < old)).map(|_| first))
        });
        let Some(first) = found.await? else { return Ok(false) };
        // A backup may have copied a head that names the segment, and not the segment yet.
        let _no_backup = match self.store().block_backups() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
            // As for a backup, a lock file that cannot be opened is no obstacle.
            locked => locked.ok(),
        };
        let _guard = self.write_lock().await;
        // Records may have been appended meanwhile.
        let (segments, (head, version)) = (self.segments(), AuditHead::of(&self.view()));
        if head.oldest() != oldest {
            return Ok(false);
        }
        // The head is written first: a segment that is missing without that was removed by someone
        // else.
        let done = self.replace(&AuditHead { oldest: first.last + 1, ..head }, version, Vec::new()).await?;
        if done {
            blocking(move || segments.remove(first)).await?;
        }
        Ok(done)
    }

    /// Writes the head unless it has changed meanwhile. Returns whether it was written.
    async fn replace(&self, head: &AuditHead, version: u64, mut commands: Vec<Command>) -> io::Result<bool> {
        let bytes = serde_json::to_vec(head).unwrap_or_default();
        commands.push(Command::set(HEAD, Value::json(bytes)));
        let checks = vec![Check { key: HEAD.into(), condition: Condition::IfVersion(version) }];
        let commit = AtomicCommit { checks, commands, ..AtomicCommit::default() };
        match self.store().commit_with_priority(commit).await {
            Ok(CommitOutcome::Done { .. }) => Ok(true),
            Ok(_) | Err(StoreError::Closed) => Ok(false),
            Err(error) => Err(io::Error::other(error)),
        }
    }
}

/// The records as they are in the store, as many as fit into a segment; empty if one is missing.
fn records(view: &View, numbers: Range<u64>) -> Vec<Vec<u8>> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    for number in numbers {
        let Some(entry) = view.get(&key_of(number)) else { return Vec::new() };
        records.push(entry.value.as_bytes().to_vec());
        bytes += entry.value.len();
        if bytes >= SEGMENT_BYTES {
            break;
        }
    }
    records
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error)))
}
