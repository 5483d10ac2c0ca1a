//! The resources that this process uses: processor time, memory, files and threads, as Linux
//! reports them in `/proc`. Elsewhere they are unknown.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{Counter, Gauge};

use super::available_memory;

/// The length of a tick in the kernel's CPU accounting, the same wherever Linux runs.
const TICK: Duration = Duration::from_millis(10);

/// Processor time that this process has used since its start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CpuTime {
    /// In the code of the program.
    pub user: Duration,
    /// In the kernel.
    pub system: Duration,
}

impl CpuTime {
    fn total(self) -> Duration {
        self.user + self.system
    }
}

/// Returns the processor time that this process has used.
pub fn cpu_time() -> Option<CpuTime> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The process name may contain any character, so only the part after it is parsed.
    let mut fields = stat.rsplit(')').next()?.split_whitespace().skip(11);
    let mut next = || Some(TICK * fields.next()?.parse().ok()?);
    Some(CpuTime { user: next()?, system: next()? })
}

/// Returns the memory that this process occupies (the resident set size), in bytes.
pub fn resident_memory() -> Option<u64> {
    Some(status_field("VmRSS:")? * 1_024)
}

fn status_field(name: &str) -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

fn open_files() -> Option<u64> {
    let directory = "/proc/self/fd";
    // Since Linux 6.2 the size of the directory is the number of its entries.
    let size = fs::metadata(directory).ok()?.len();
    if size > 0 { Some(size) } else { Some(fs::read_dir(directory).ok()?.count() as u64) }
}

fn open_files_max() -> Option<u64> {
    let limits = fs::read_to_string("/proc/self/limits").ok()?;
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

/// The metrics of the process, read whenever they are collected.
#[derive(Clone, Debug)]
pub(super) struct ProcessMetrics(Arc<ProcessGauges>);

#[derive(Debug)]
struct ProcessGauges {
    cpu_seconds: Counter,
    cpu_percent: Gauge,
    memory: Gauge,
    memory_available: Gauge,
    files: Gauge,
    files_max: Gauge,
    threads: Gauge,
    /// When the processor time was read last, and what it was.
    last: Mutex<(Instant, Duration)>,
}

/// The shortest time over which the use of the processor is averaged.
const AVERAGE_MIN: Duration = Duration::from_secs(1);

impl ProcessMetrics {
    pub(super) fn new() -> prometheus::Result<Self> {
        let percent = "Use of the processor since the last reading; 100 is one core";
        Ok(Self(Arc::new(ProcessGauges {
            cpu_seconds: Counter::new("helios_cpu_seconds_total", "Processor time used")?,
            cpu_percent: Gauge::new("helios_cpu_usage_percent", percent)?,
            memory: Gauge::new("helios_memory_usage_bytes", "Memory that the process occupies")?,
            memory_available: Gauge::new("helios_memory_available_bytes", "Memory that the process may use")?,
            files: Gauge::new("helios_open_files_count", "Open files and sockets")?,
            files_max: Gauge::new("helios_open_files_max", "Limit of open files and sockets")?,
            threads: Gauge::new("helios_thread_count", "Threads")?,
            last: Mutex::new((Instant::now(), cpu_time().map_or(Duration::ZERO, CpuTime::total))),
        })))
    }
}

impl ProcessGauges {
    fn all(&self) -> [&dyn Collector; 7] {
        let Self { cpu_seconds, cpu_percent, memory, memory_available, files, files_max, threads, .. } = self;
        [cpu_seconds, cpu_percent, memory, memory_available, files, files_max, threads]
    }

    fn read(&self) {
        let known = [
            (&self.memory, resident_memory()),
            (&self.memory_available, available_memory()),
            (&self.files, open_files()),
            (&self.files_max, open_files_max()),
            (&self.threads, status_field("Threads:")),
        ];
        known.into_iter().for_each(|(gauge, value)| gauge.set(value.unwrap_or_default() as f64));
        let Some(used) = cpu_time().map(CpuTime::total) else { return };
        self.cpu_seconds.inc_by((used.as_secs_f64() - self.cpu_seconds.get()).max(0.0));
        let mut last = self.last.lock();
        let (passed, since) = (last.0.elapsed(), used.saturating_sub(last.1));
        if passed >= AVERAGE_MIN {
            self.cpu_percent.set(100.0 * since.as_secs_f64() / passed.as_secs_f64());
            *last = (Instant::now(), used);
        }
    }
}

impl Collector for ProcessMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.0.all().into_iter().flat_map(Collector::desc).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        self.0.read();
        self.0.all().into_iter().flat_map(Collector::collect).collect()
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn the_system_says_what_the_process_uses() {
        let metrics = ProcessMetrics::new().unwrap();
        let started = Instant::now();
        while cpu_time().unwrap().total() < TICK * 3 {
            assert!(started.elapsed() < Duration::from_secs(20));
        }
        let values: Vec<f64> = metrics
            .collect()
            .iter()
            .flat_map(|family| family.get_metric().to_vec())
            .map(|metric| metric.get_gauge().get_value() + metric.get_counter().get_value())
            .collect();
        let [cpu, _, memory, available, files, files_max, threads] = values[..] else { panic!("{values:?}") };
        assert!(cpu >= 0.03 && memory > 1e5 && available > memory, "{values:?}");
        assert!(files >= 3.0 && files_max >= files && threads >= 1.0, "{values:?}");
        while metrics.0.cpu_percent.get() == 0.0 {
            metrics.0.read();
            assert!(started.elapsed() < Duration::from_secs(20), "this loop uses the processor");
        }
    }
}
