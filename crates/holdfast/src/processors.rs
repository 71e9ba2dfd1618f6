//! [`Processors`]: the CPU capacity of this process and its use, as the operating system reports them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use base::env::{Cpu, CpuReading};

use crate::cgroup::{self, Read};

/// The unit of `/proc/stat`.
const TICK_MS: u64 = 10;

/// The processors of this process. Quotas are read each time, because a container can be resized.
pub struct Processors {
    groups: Vec<PathBuf>,
    threads: usize,
}

impl Processors {
    /// For a node with so many worker threads.
    pub fn new(threads: usize) -> Processors {
        Processors { groups: cgroup::folders("cpu", &cgroup::read_file), threads }
    }

    /// The cores, and how long they were taken. A quota is taken in each period in which its group is throttled.
    /// Without a quota, the node shares its processors with all processes of the machine.
    fn capacity(&self, read: Read<'_>) -> (f64, Duration) {
        let unknown = || (std::thread::available_parallelism().map_or(1, usize::from) as f64, Duration::ZERO);
        let quotas = self.groups.iter().filter_map(|group| quota(group, read));
        let (cores, taken) =
            quotas.fold(
                machine(read).unwrap_or_else(unknown),
                |least, next| if next.0 < least.0 { next } else { least },
            );
        (cores.min(self.threads as f64), taken)
    }
}

impl Cpu for Processors {
    fn thread_time(&self) -> Duration {
        cpu_time(libc::CLOCK_THREAD_CPUTIME_ID)
    }

    fn reading(&self) -> CpuReading {
        let (cores, taken) = self.capacity(&cgroup::read_file);
        CpuReading { cores, used: cpu_time(libc::CLOCK_PROCESS_CPUTIME_ID), taken }
    }
}

fn cpu_time(clock: libc::clockid_t) -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call only writes to `time`, which outlives it. If it fails, the time is zero.
    unsafe { libc::clock_gettime(clock, &raw mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The quota of a cgroup in cores, and the length of all periods in which it was throttled.
fn quota(group: &Path, read: Read<'_>) -> Option<(f64, Duration)> {
    let file = |name: &str| read(&group.join(name));
    let first_version = || Some(format!("{} {}", file("cpu.cfs_quota_us")?, file("cpu.cfs_period_us")?));
    let limit = file("cpu.max").or_else(first_version)?;
    // Without a quota the first word is "max" or "-1".
    let mut numbers = limit.split_whitespace().map(|word| word.parse::<u64>().ok().filter(|us| *us > 0));
    let (quota_us, period_us) = (numbers.next()??, numbers.next()??);
    let stat = file("cpu.stat").unwrap_or_default();
    let throttled = field(&stat, "nr_throttled ").and_then(|count| count.parse().ok()).unwrap_or(0);
    Some((quota_us as f64 / period_us as f64, Duration::from_micros(period_us.saturating_mul(throttled))))
}

/// The number of processors on which this process may run, and how long they were busy on average.
fn machine(read: Read<'_>) -> Option<(f64, Duration)> {
    let (status, stat) = (read("/proc/self/status".as_ref())?, read("/proc/stat".as_ref())?);
    let mut allowed = Vec::new();
    for part in field(&status, "Cpus_allowed_list:")?.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        allowed.push(first.parse::<u32>().ok()?..=last.parse::<u32>().ok()?);
    }
    let (mut count, mut ticks) = (0_u32, 0_u64);
    for (number, times) in stat.lines().filter_map(|line| line.strip_prefix("cpu")?.split_once(' ')) {
        let times: Vec<u64> = times.split(' ').filter_map(|time| time.parse().ok()).collect();
        if number.parse::<u32>().is_ok_and(|number| allowed.iter().any(|part| part.contains(&number)))
            && let [user, nice, system, _idle, _io_wait, irq, soft_irq, stolen, ..] = times[..]
        {
            count += 1;
            ticks += user + nice + system + irq + soft_irq + stolen;
        }
    }
    Some((f64::from(count), Duration::from_millis(ticks * TICK_MS).checked_div(count)?))
}

fn field<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn capacity(files: &[(&str, &str)]) -> (f64, u64) {
        let stat = "cpu  9 9 9 9 9 9 9 9\ncpu0 100 0 100 900 50 0 0 0\ncpu1 9000 0 0 0 0 0 0 0\ncpu2 300 0 0 9 0 0 0 100";
        let all =
            [&[("/proc/stat", stat), ("/proc/self/status", "Cpus_allowed_list:\t0,2-7")], files].concat();
        let processors = Processors { groups: vec!["/pod/node".into(), "/pod".into()], threads: 4 };
        let (cores, taken) = processors.capacity(&|path| {
            all.iter().find(|file| Path::new(file.0) == path).map(|file| format!("{}\n", file.1))
        });
        (cores, taken.as_secs())
    }

    #[test]
    fn the_smallest_quota_counts() {
        let stat = ("/pod/cpu.stat", "nr_periods 900\nnr_throttled 500");
        let second = [("/pod/node/cpu.max", "100000 100000"), ("/pod/cpu.max", "3000 20000"), stat];
        assert_eq!(capacity(&second), (0.15, 10));
        let first = [("/pod/cpu.cfs_quota_us", "3000"), ("/pod/cpu.cfs_period_us", "20000"), stat];
        assert_eq!(capacity(&first), (0.15, 10));
    }

    #[test]
    fn without_a_quota_the_allowed_processors_count() {
        assert_eq!(
            capacity(&[("/pod/cpu.max", "max 100000"), ("/pod/node/cpu.max", "800000 100000")]),
            (2.0, 3)
        );
        assert_eq!(
            capacity(&[("/pod/cpu.cfs_quota_us", "-1"), ("/pod/cpu.cfs_period_us", "100000")]),
            (2.0, 3)
        );
    }
}
