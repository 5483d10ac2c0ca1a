//! The memory that this process may use.

use std::path::Path;
use std::sync::OnceLock;

use base::ByteSize;

/// The memory that limits assume where the system does not tell it.
const MEMORY_UNKNOWN: u64 = 8 << 30;

/// Returns the memory that this process may use in bytes: that of the machine, or the limit of its
/// container (control groups, version 1 and 2) if that is lower. `None` where the system does not
/// tell it.
pub fn available_memory() -> Option<u64> {
    static FOUND: OnceLock<Option<u64>> = OnceLock::new();
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    *FOUND.get_or_init(|| memory_limit(read))
}

/// Returns the bytes of a memory limit. 0 stands for the available memory divided by `divisor`.
pub fn limit_or_share(option: ByteSize, divisor: u64) -> usize {
    match option.0 {
        0 => usize::try_from(available_memory().unwrap_or(MEMORY_UNKNOWN) / divisor).unwrap_or(usize::MAX),
        bytes => bytes,
    }
}

fn memory_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let total = read(Path::new("/proc/meminfo")).and_then(|text| {
        let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
    })?;
    let number = |path: &Path| read(path)?.trim().parse::<u64>().ok();
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let own = groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let root = Path::new("/sys/fs/cgroup");
    // A limit of a group applies to all groups below it. Without a limit the file says "max".
    let above = Path::new(own).ancestors().filter_map(|group| number(&root.join(group).join("memory.max")));
    let version_1 = number(&root.join("memory/memory.limit_in_bytes"));
    above.chain(version_1).chain([total]).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_counts() {
        let of = |files: &[(&str, &str)]| {
            memory_limit(|path| {
                let found = files.iter().find(|(name, _)| Path::new(name) == path);
                found.map(|(_, text)| (*text).to_owned())
            })
        };
        let machine = ("/proc/meminfo", "MemTotal:       1024 kB\nMemFree: 5 kB\n");
        let group = ("/proc/self/cgroup", "0::/system.slice/helios.service\n");
        assert_eq!(of(&[]), None);
        assert_eq!(of(&[machine]), Some(1 << 20));
        assert_eq!(of(&[machine, ("/sys/fs/cgroup/memory.max", "max\n")]), Some(1 << 20));
        assert_eq!(of(&[machine, ("/sys/fs/cgroup/memory.max", "65536\n")]), Some(65_536));
        let slice = ("/sys/fs/cgroup/system.slice/memory.max", "4096\n");
        assert_eq!(of(&[machine, group, slice]), Some(4_096));
        let old = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
        assert_eq!(of(&[machine, old]), Some(1 << 20));
    }
}
