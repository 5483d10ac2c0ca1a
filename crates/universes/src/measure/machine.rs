//! Describes the machine of a measurement.

use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;

/// The machine and the file system of a measurement; unknown values are null.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Machine {
    /// The number of processors available to this process.
    pub cores: usize,
    /// The memory in bytes.
    pub memory_bytes: Option<u64>,
    /// The operating system, such as linux.
    pub system: &'static str,
    /// The processor architecture, such as x86_64.
    pub architecture: &'static str,
    /// The type of the file system that was measured, such as ext4.
    pub file_system: Option<String>,
}

impl Machine {
    /// Describes this machine, with the file system of a directory.
    pub fn with(directory: &Path) -> Self {
        Self {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: telemetry::available_memory(),
            system: std::env::consts::OS,
            architecture: std::env::consts::ARCH,
            file_system: file_system(directory),
        }
    }
}

/// Returns the type of the file system that contains the directory: that of the longest mount
/// point.
fn file_system(directory: &Path) -> Option<String> {
    let directory = directory.canonicalize().ok()?;
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
    // The fields: number, parent, device, root, mount point, options …, "-", type, source, options.
    let mounts = mounts.lines().filter_map(|line| {
        let (before, behind) = line.split_once(" - ")?;
        Some((before.split(' ').nth(4)?, behind.split(' ').next()?))
    });
    let above = mounts.filter(|(point, _)| directory.starts_with(point));
    above.max_by_key(|(point, _)| point.len()).map(|(_, kind)| kind.to_owned())
}
