//! The file system of the operating system.

use std::fmt::Debug;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::{AppendFile, Disk, private};

/// The file system of the operating system.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealFile(File);

/// Error codes if the system or the process has no free file descriptor.
const ENFILE: i32 = 23;
const EMFILE: i32 = 24;

/// How long to wait for a descriptor.
const PATIENCE: Duration = Duration::from_secs(5);

/// Opens a file. A burst of connections can take all file descriptors for a moment, which must not
/// count as a failure of the disk: that would stop all writes until a restart.
#[expect(clippy::disallowed_methods, reason = "the store writes on threads of its own")]
fn with_descriptor<T>(open: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let began = Instant::now();
    loop {
        match open() {
            Err(error)
                if matches!(error.raw_os_error(), Some(ENFILE | EMFILE)) && began.elapsed() < PATIENCE =>
            {
                std::thread::sleep(Duration::from_millis(5));
            }
            opened => return opened,
        }
    }
}

impl Disk for RealDisk {
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        private::make_dir(path)
    }

    fn restrict_to_owner(&self, directory: &Path) -> io::Result<bool> {
        private::restrict_to_owner(directory)
    }

    fn free_bytes(&self, path: &Path) -> Option<u64> {
        let disk = rustix::fs::statvfs(path).ok()?;
        // File systems without a size, such as ramfs and some of FUSE, report zeros.
        (disk.f_blocks > 0 && disk.f_frsize > 0).then(|| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    fn total_bytes(&self, path: &Path) -> Option<u64> {
        rustix::fs::statvfs(path).ok().map(|disk| disk.f_blocks.saturating_mul(disk.f_frsize))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        with_descriptor(|| fs::read_dir(path))?.map(|entry| entry.map(|entry| entry.path())).collect()
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(with_descriptor(|| File::open(path))?))
    }

    fn append(&self, path: &Path) -> io::Result<Box<dyn AppendFile>> {
        let open = || private::options().read(true).append(true).create(true).open(path);
        Ok(Box::new(RealFile(with_descriptor(open)?)))
    }

    fn length(&self, path: &Path) -> Option<u64> {
        fs::metadata(path).ok().map(|file| file.len())
    }

    fn created_at(&self, path: &Path) -> Option<u64> {
        let made = fs::metadata(path).ok()?.created().ok()?;
        u64::try_from(made.duration_since(std::time::UNIX_EPOCH).ok()?.as_nanos()).ok()
    }

    fn boot(&self) -> Option<String> {
        Some(fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?.trim().to_owned())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        with_descriptor(|| File::open(path))?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync + Debug>> {
        let file = private::options().write(true).create(true).truncate(false).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(DirectoryLock(file))),
            Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

/// The lock of a directory. Closing the file would not be enough: a child process that is just
/// being started still has a copy of it.
#[derive(Debug)]
struct DirectoryLock(File);

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // Nothing can be done about a failure; the lock ends with the process at the latest.
        let _ = self.0.unlock();
    }
}

impl AppendFile for RealFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        #[cfg(debug_assertions)]
        slow::wait();
        self.0.sync_data()
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn length(&self) -> io::Result<u64> {
        self.0.metadata().map(|about| about.len())
    }
}

/// Simulates a slow disk for tests of the binary: HELIOS_TEST_SYNC_MS is the longest extra time of
/// a flush. Not in release builds.
#[cfg(debug_assertions)]
mod slow {
    use std::sync::LazyLock;
    use std::time::Duration;

    use base::Random;

    static MOST_MS: LazyLock<u64> = LazyLock::new(|| {
        std::env::var("HELIOS_TEST_SYNC_MS").ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    });

    #[expect(clippy::disallowed_methods, reason = "the writer of the store has its own thread")]
    pub(super) fn wait() {
        if *MOST_MS > 0 {
            std::thread::sleep(Random::from_system().up_to(Duration::from_millis(*MOST_MS)));
        }
    }
}
