//! [`Stopwatch`]: estimates the CPU time of a sampled request.
//!
//! Reading a thread's CPU clock is a system call, so requests for a few keys use the monotonic clock. That also runs
//! while the thread is preempted, throttled by its cgroup, or waits for the disk. So a long step of such a request counts
//! only up to a limit. Other requests may really compute for long, and only the CPU clock can tell that.

use std::time::Duration;

use base::Span;
use base::env::{Blocking, Cpu, Env};
use proto::Request;
use tokio::time::Instant;

/// A request for more keys is not small.
const SMALL_KEYS: usize = 16;
/// A step of a small request counts as at most this long.
const STEP_MAX: Duration = Duration::from_micros(250);

/// Adds up the steps of one request.
pub(super) struct Stopwatch<'a> {
    /// `None` for the monotonic clock.
    cpu: Option<&'a dyn Cpu>,
    pub took: Duration,
}

impl<'a> Stopwatch<'a> {
    pub fn new(env: &'a Env, is_small: bool) -> Stopwatch<'a> {
        // Simulated time stands still during a step. Only the model of the CPU knows its cost.
        let needs_cpu = !is_small || env.blocking() == Blocking::Inline;
        let cpu: &dyn Cpu = &**env.cpu();
        Stopwatch { cpu: needs_cpu.then_some(cpu), took: Duration::ZERO }
    }

    pub fn time<T>(&mut self, step: impl FnOnce() -> T) -> T {
        if let Some(cpu) = self.cpu {
            let begun = cpu.thread_time();
            let output = step();
            self.took += cpu.thread_time().saturating_sub(begun);
            return output;
        }
        let begun = Instant::now();
        let output = step();
        self.took += begun.elapsed().min(STEP_MAX);
        output
    }
}

/// Whether a request works on only a few single keys.
pub(super) fn is_small(request: &Request) -> bool {
    let are_few = |spans: &[Span]| spans.len() <= SMALL_KEYS && spans.iter().all(Span::is_point);
    match request {
        Request::Get(get) => get.keys.len() <= SMALL_KEYS,
        Request::Lock(lock) => lock.keys.len() <= SMALL_KEYS,
        Request::Unlock(unlock) => unlock.keys.len() <= SMALL_KEYS,
        Request::Validate(validate) => are_few(&validate.spans),
        Request::Resolve(resolve) => are_few(&resolve.spans),
        Request::Commit(commit) => commit.writes.len() <= SMALL_KEYS && are_few(&commit.reads.spans),
        Request::DeferredCommit(deferred) => {
            deferred.commit.writes.len() <= SMALL_KEYS && are_few(&deferred.commit.reads.spans)
        }
        Request::Prepare(prepare) => prepare.writes.len() <= SMALL_KEYS && are_few(&prepare.reads.spans),
        Request::Update(_) | Request::Record(_) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use base::env::ModelCpu;

    use super::*;

    #[test]
    fn only_the_cpu_clock_counts_a_long_step_in_full() {
        let mut small = Stopwatch { cpu: None, took: Duration::ZERO };
        small.time(|| {
            let begun = Instant::now();
            while begun.elapsed() < STEP_MAX * 2 {
                std::hint::spin_loop();
            }
        });
        assert_eq!(small.took, STEP_MAX);
        let cpu = ModelCpu::new(1.0);
        let mut large = Stopwatch { cpu: Some(&cpu), took: Duration::ZERO };
        large.time(|| cpu.charge(STEP_MAX * 9));
        assert_eq!(large.took, STEP_MAX * 9);
    }
}
