//! Runs of the simulator, each in a process of its own.

use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result};

/// A run that has ended.
pub struct Run {
    pub status: ExitStatus,
    pub output: String,
}

impl Run {
    /// Runs one seed with these options of the simulator.
    pub fn of(binary: &Path, seed: u64, options: &[String]) -> Result<Run> {
        let mut command = Command::new(binary);
        command.args(["--seed", &seed.to_string()]).args(options).stderr(Stdio::inherit());
        let done = command.output().context("cannot start the simulator")?;
        let mut output = String::from_utf8_lossy(&done.stdout).into_owned();
        if !output.lines().any(|line| line.starts_with("seed ")) {
            output.push_str(&format!("\nseed {seed}: the simulator has ended with {}\n", done.status));
        }
        Ok(Run { status: done.status, output })
    }

    /// The summary or the violation, without the events before it.
    pub fn conclusion(&self) -> impl Iterator<Item = &str> {
        self.output.lines().skip_while(|line| !line.starts_with("seed "))
    }
}

/// Calls `work` for each item, on `jobs` threads, and gives each result to `report` as soon as it is there. After an
/// error, no more results are reported.
pub fn in_parallel<T: Sync, R: Send>(
    jobs: usize,
    items: &[T],
    work: impl Fn(&T) -> Result<R> + Sync,
    mut report: impl FnMut(&T, R) -> Result<()>,
) -> Result<()> {
    let next = &AtomicUsize::new(0);
    let work = &work;
    std::thread::scope(|scope| {
        let (sender, results) = mpsc::channel();
        for _ in 0..jobs {
            let sender = sender.clone();
            scope.spawn(move || {
                while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if sender.send((item, work(item))).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        results.into_iter().try_for_each(|(item, result)| report(item, result?))
    })
}

/// The result of `work`, and how long it has taken.
#[expect(clippy::disallowed_methods, reason = "a person waits in real time")]
pub fn timed<T>(work: impl FnOnce() -> Result<T>) -> Result<(T, Duration)> {
    let begun = std::time::Instant::now();
    Ok((work()?, begun.elapsed()))
}
