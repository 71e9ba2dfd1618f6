//! The runtime of a node.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};

/// How long one long computation or disk read can delay the sockets and timers of a node. Far less than a lease.
const WAKE_EVERY: Duration = Duration::from_millis(100);
/// A thread for blocking work ends after this time without any. tokio uses its idle threads in turn, so with its 10 s
/// a few calls a second keep all threads of a burst alive. A read from the disk makes any of them a worker for a while,
/// and mimalloc then reserves megabytes for that thread until it ends.
const IDLE_THREAD_TIME: Duration = Duration::from_millis(250);

/// A runtime with `threads` workers.
///
/// Only one idle worker of tokio waits for sockets and timers, and the others sleep. If it then runs a task that does
/// not yield, no worker takes its place, and the whole node is silent. So a thread regularly wakes a worker with an
/// empty task. That worker then waits for sockets and timers.
pub fn build(threads: usize) -> io::Result<Runtime> {
    let runtime = Builder::new_multi_thread()
        .worker_threads(threads)
        .thread_name("holdfast")
        .thread_keep_alive(IDLE_THREAD_TIME)
        .on_thread_start(crate::allocator::keep)
        .on_thread_stop(crate::allocator::release)
        .enable_all()
        // Operators and EXPLAIN recurse once for each level of a plan. Pages that are not used take no memory.
        .thread_stack_size(64 << 20)
        .build()?;
    let handle = runtime.handle().clone();
    let (running, stopped) = mpsc::channel::<()>();
    // The runtime drops this task when it stops. That ends the thread.
    runtime.spawn(async move {
        let _running = running;
        std::future::pending::<()>().await;
    });
    std::thread::Builder::new().name("holdfast-wake".to_owned()).spawn(move || {
        while stopped.recv_timeout(WAKE_EVERY) == Err(RecvTimeoutError::Timeout) {
            drop(handle.spawn(async {}));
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
