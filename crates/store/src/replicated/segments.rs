//! The files of the replicated log, and the thread that appends to them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use super::format;
use crate::disk::{self, AppendFile, Disk};

/// A file of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LogSegment {
    /// Its number, which names the file.
    pub(super) number: u64,
    /// The highest index of an entry in it, even if that was replaced since.
    pub(super) last: u64,
    /// Its length.
    pub(super) bytes: u64,
}

/// What is done with the files, in order.
pub(super) enum LogWrite {
    /// Appends lines.
    Append(Vec<u8>),
    /// Starts a segment with these lines.
    Rotate { number: u64, lines: Vec<u8> },
    /// Deletes a segment that a snapshot has replaced.
    Delete { number: u64 },
}

/// The open end of the log.
#[derive(Debug)]
pub(super) struct SegmentWriter {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    file: Box<dyn AppendFile>,
    /// The first failure. What is on the disk after it is unknown, so nothing is retried.
    pub(super) failure: Arc<OnceLock<String>>,
}

/// Returns the path of a segment.
pub(super) fn path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("raft-{number:020}.aof"))
}

/// Parses the number of a segment from its name.
pub(super) fn number_of(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_prefix("raft-")?.strip_suffix(".aof")?.parse().ok()
}

impl SegmentWriter {
    /// Opens the last segment, and cuts off an incomplete write.
    pub(super) fn open(disk: Arc<dyn Disk>, directory: &Path, last: LogSegment) -> io::Result<Self> {
        let mut file = disk.append(&path(directory, last.number))?;
        if file.length()? != last.bytes {
            file.truncate(last.bytes)?;
            file.sync()?;
        }
        Ok(Self { disk, directory: directory.to_owned(), file, failure: Arc::default() })
    }

    /// Starts a segment.
    pub(super) fn start(
        disk: Arc<dyn Disk>,
        directory: &Path,
        number: u64,
        lines: &[u8],
    ) -> io::Result<Self> {
        let file = new_segment(&*disk, directory, number, lines)?;
        Ok(Self { disk, directory: directory.to_owned(), file, failure: Arc::default() })
    }

    /// Performs writes in order, then flushes them if `sync`.
    pub(super) fn write(&mut self, writes: &[LogWrite], sync: bool) -> io::Result<()> {
        if let Some(reason) = self.failure.get() {
            return Err(io::Error::other(reason.clone()));
        }
        self.perform(writes, sync).inspect_err(|error| {
            let directory = self.directory.display();
            self.failure.get_or_init(|| match disk::is_full(error) {
                true => format!("the disk of {directory} is full: make room, then start the node again"),
                false => format!("the log in {directory} cannot be written: {error}"),
            });
        })
    }

    fn perform(&mut self, writes: &[LogWrite], sync: bool) -> io::Result<()> {
        for write in writes {
            match write {
                LogWrite::Append(lines) => self.file.append(lines)?,
                LogWrite::Rotate { number, lines } => {
                    self.file.sync()?;
                    self.file = new_segment(&*self.disk, &self.directory, *number, lines)?;
                }
                LogWrite::Delete { number } => {
                    let obsolete = path(&self.directory, *number);
                    if let Err(error) = self.disk.remove(&obsolete) {
                        // It does no harm, and the next start deletes it.
                        tracing::warn!(%error, file = %obsolete.display(), "an old log segment cannot be deleted");
                    }
                }
            }
        }
        if sync { self.file.sync() } else { Ok(()) }
    }
}

fn new_segment(
    disk: &dyn Disk,
    directory: &Path,
    number: u64,
    lines: &[u8],
) -> io::Result<Box<dyn AppendFile>> {
    let path = path(directory, number);
    let mut file = disk.append(&path)?;
    // Left by an earlier attempt.
    file.truncate(0)?;
    file.append(&[format::header(number).as_slice(), lines].concat())?;
    file.sync()?;
    disk::sync_parent(disk, &path)?;
    Ok(file)
}
