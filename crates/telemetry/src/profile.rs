//! A sampling CPU profiler: the stacks of all threads, for flame graphs.

use std::fmt::{self, Write};

use pprof::{ProfilerGuard, ProfilerGuardBuilder};
use thiserror::Error;

/// Samples per second of processor time. A prime number, so that work that repeats itself is not
/// met at the same place.
const FREQUENCY: i32 = 99;

/// Rare stacks are left out above this size.
const BYTES_MAX: usize = 512 << 10;

/// Stacks are not walked in these libraries, where the signal may have interrupted a lock of the
/// walk itself.
const BLOCKED: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];

/// A profile that is being recorded. There can be one at a time in a process.
pub struct CpuProfile(ProfilerGuard<'static>);

impl fmt::Debug for CpuProfile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CpuProfile")
    }
}

/// There is no profile.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ProfileError {
    /// Another one is being recorded.
    #[error("another profile is being recorded")]
    Busy,
    /// There is no place for the samples.
    #[error("the profiler cannot create a temporary file: set TMPDIR to a writable directory")]
    TemporaryFile,
    /// The system does not allow it.
    #[error("the system does not allow CPU profiling")]
    Unavailable,
}

impl CpuProfile {
    /// Begins a profile.
    ///
    /// # Errors
    /// If there is one already, or the system does not allow it.
    pub fn begin() -> Result<Self, ProfileError> {
        let builder = ProfilerGuardBuilder::default().frequency(FREQUENCY).blocklist(&BLOCKED);
        match builder.build() {
            Ok(guard) => Ok(Self(guard)),
            Err(pprof::Error::Running) => Err(ProfileError::Busy),
            Err(pprof::Error::CreatingError) => Err(ProfileError::TemporaryFile),
            Err(_) => Err(ProfileError::Unavailable),
        }
    }

    /// Ends it. Each line is a stack, from the thread to the innermost function, separated by
    /// semicolons, and the number of its samples: "collapsed stacks", which tools for flame graphs
    /// read. Takes a second or more, because it reads the symbols of the program.
    ///
    /// # Errors
    /// If the samples cannot be read.
    pub fn stacks(self) -> Result<String, ProfileError> {
        let report = self.0.report().build().map_err(|_| ProfileError::Unavailable)?;
        let mut stacks: Vec<_> = report.data.iter().collect();
        stacks.sort_unstable_by_key(|(_, count)| -**count);
        let mut text = String::new();
        for (stack, count) in stacks {
            text.push_str(&stack.thread_name_or_id());
            for symbol in stack.frames.iter().rev().flat_map(|frame| frame.iter().rev()) {
                let _ = write!(text, ";{}", symbol.name());
            }
            let _ = writeln!(text, " {count}");
            if text.len() > BYTES_MAX {
                break;
            }
        }
        Ok(text)
    }
}
