//! The runtime of a node.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use base::long_polls::{self, Ticker};
use tokio::runtime::{Builder, Runtime};

use crate::spare_threads::SpareThreads;

/// How long one long computation or disk read can delay the sockets and timers of a node. Far less than a lease.
const WAKE_EVERY: Duration = Duration::from_millis(100);
/// A thread for blocking work ends after this time without any. tokio uses its idle threads in turn, so with its 10 s
/// a few calls a second keep all threads of a burst alive. A read from the disk makes any of them a worker for a while,
/// and mimalloc then reserves megabytes for that thread until it ends.
const IDLE_THREAD_TIME: Duration = Duration::from_millis(250);
/// tokio's default.
const BLOCKING_THREADS_MAX: usize = 512;
/// Operators and EXPLAIN recurse once for each level of a plan. Pages that are not used take no memory.
const STACK_BYTES: usize = 64 << 20;

/// A runtime with `threads` workers.
///
/// Only one idle worker of tokio waits for sockets and timers, and the others sleep. If it then runs a task that does
/// not yield, no worker takes its place, and the whole node is silent. So a thread regularly wakes a worker with an
/// empty task. That worker then waits for sockets and timers.
///
/// The same thread gives the ticks by which [long computations](long_polls) leave their workers, and looks after
/// the [`SpareThreads`].
pub fn build(threads: usize) -> io::Result<Runtime> {
    let runtime = Builder::new_multi_thread()
        .worker_threads(threads)
        .max_blocking_threads(
            BLOCKING_THREADS_MAX + long_polls::THREADS_MAX + SpareThreads::needed_for(threads),
        )
        .thread_name("holdfast")
        .thread_keep_alive(IDLE_THREAD_TIME)
        .on_thread_start(crate::allocator::keep)
        .on_thread_stop(crate::allocator::release)
        .enable_all()
        .thread_stack_size(STACK_BYTES)
        .build()?;
    let handle = runtime.handle().clone();
    let (running, stopped) = mpsc::channel::<()>();
    // The runtime drops this task when it stops. That ends the thread.
    runtime.spawn(async move {
        let _running = running;
        std::future::pending::<()>().await;
    });
    let ticker = Ticker::new(threads, std::thread::available_parallelism().map_or(threads, usize::from));
    let mut spares = SpareThreads::new(handle.clone(), threads, STACK_BYTES);
    std::thread::Builder::new().name("holdfast-wake".to_owned()).spawn(move || {
        let (mut wait, mut since_wake) = (WAKE_EVERY, Duration::ZERO);
        while stopped.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
            since_wake += wait;
            if since_wake >= WAKE_EVERY {
                since_wake = Duration::ZERO;
                drop(handle.spawn(async {}));
                spares.check();
            }
            wait = ticker.tick(wait).unwrap_or(WAKE_EVERY);
        }
    })?;
    Ok(runtime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_calls_do_not_keep_the_threads_of_a_burst() {
        build(4).unwrap().block_on(async {
            let barrier = std::sync::Arc::new(std::sync::Barrier::new(12));
            let burst = std::iter::repeat_n(barrier, 12).map(|barrier| {
                tokio::task::spawn_blocking(move || {
                    barrier.wait();
                    std::thread::current().id()
                })
            });
            let mut unused = futures::future::try_join_all(burst).await.unwrap();
            for _ in 0..12 {
                tokio::time::sleep(IDLE_THREAD_TIME / 2).await;
                let used = tokio::task::spawn_blocking(|| std::thread::current().id()).await.unwrap();
                unused.retain(|thread| *thread != used);
            }
            assert!(unused.len() >= 4, "{unused:?}");
        });
    }

    #[test]
    fn other_tasks_run_while_more_tasks_compute_than_there_are_workers() {
        use base::interrupt::{self, Interrupt};
        use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

        static BEGUN: AtomicUsize = AtomicUsize::new(0);
        const TASKS: usize = 6;
        let runtime = build(2).unwrap();
        let (ended, has_ended) = mpsc::channel();
        for ended in std::iter::repeat_n(ended, TASKS) {
            runtime.spawn(async move {
                let source = || (BEGUN.load(Relaxed) == TASKS).then_some(Interrupt::Canceled);
                let computing = async {
                    BEGUN.fetch_add(1, Relaxed);
                    while interrupt::check().is_ok() {}
                };
                interrupt::watch(&source, std::pin::pin!(computing)).await;
                ended.send(()).unwrap();
            });
        }
        let all_ended = (0..TASKS).all(|_| has_ended.recv_timeout(Duration::from_secs(30)).is_ok());
        runtime.shutdown_background();
        assert!(all_ended);
    }

    #[test]
    fn timers_fire_while_a_task_does_not_yield() {
        let runtime = build(4).unwrap();
        let (fired, has_fired) = mpsc::channel();
        runtime.spawn(async move {
            tokio::time::sleep(Duration::from_millis(400)).await;
            fired.send(()).unwrap();
        });
        let busy = runtime.spawn(async move {
            // All workers become idle meanwhile. The one that waits for the timer continues this task.
            tokio::time::sleep(Duration::from_millis(200)).await;
            has_fired.recv_timeout(Duration::from_secs(30))
        });
        assert_eq!(runtime.block_on(busy).unwrap(), Ok(()));
    }
}
