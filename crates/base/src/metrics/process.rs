//! The `process_*` metrics that all client libraries of Prometheus have, read from Linux's `/proc`.

use std::fmt::Write as _;

/// The unit of times in `/proc`, on all architectures that Holdfast runs on.
const TICKS_PER_SECOND: f64 = 100.0;

/// Appends the metrics. One that cannot be read is left out.
pub(super) fn render(out: &mut String) {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let (stat, status) = (read("/proc/self/stat"), read("/proc/self/status"));
    let seconds = |field| Some(stat_field(&stat, field)? / TICKS_PER_SECOND);
    let bytes = |key| Some(number_after(&status, key)? * 1024.0);
    let cpu = seconds(14).zip(seconds(15)).map(|(user, system)| user + system);
    let start = number_after(&read("/proc/stat"), "btime").zip(seconds(22)).map(|(boot, since)| boot + since);
    let open = std::fs::read_dir("/proc/self/fd").ok().map(|files| files.count() as f64);
    let limit = number_after(&read("/proc/self/limits"), "Max open files");
    let metrics = [
        ("cpu_seconds_total", "counter", "User and system CPU time.", cpu),
        ("max_fds", "gauge", "Limit of open file descriptors.", limit),
        ("open_fds", "gauge", "Open file descriptors.", open),
        ("resident_memory_bytes", "gauge", "Resident memory.", bytes("VmRSS:")),
        ("start_time_seconds", "gauge", "Start of the process, since the Unix epoch.", start),
        ("threads", "gauge", "Threads.", number_after(&status, "Threads:")),
        ("virtual_memory_bytes", "gauge", "Virtual memory.", bytes("VmSize:")),
    ];
    for (name, kind, help, value) in metrics {
        if let Some(value) = value {
            let _ = writeln!(
                out,
                "# HELP process_{name} {help}\n# TYPE process_{name} {kind}\nprocess_{name} {value}"
            );
        }
    }
}

/// A field of `/proc/PID/stat`, numbered as in proc(5). The second one is the name, which may contain spaces.
fn stat_field(stat: &str, number: usize) -> Option<f64> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(number - 3)?.parse().ok()
}

/// The first number in the line that begins with `key`.
fn number_after(text: &str, key: &str) -> Option<f64> {
    text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_formats_of_proc() {
        let stat = "7 (a) b c) S 1 7 7 0 -1 4194304 90 0 0 0 250 31 0 0 20 0 9 0 12345 8192";
        assert_eq!(
            [14, 15, 22].map(|field| stat_field(stat, field)),
            [Some(250.0), Some(31.0), Some(12345.0)]
        );
        assert_eq!(stat_field("", 14), None);
        let limits =
            "Max processes  10  20  processes\nMax open files  1024  4096  files\nMax locks  unlimited";
        assert_eq!(number_after(limits, "Max open files"), Some(1024.0));
        assert_eq!(number_after(limits, "Max locks"), None);
    }
}
