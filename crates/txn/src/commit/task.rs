//! [`CommitTask`]: a commit that its caller polls until the answer, and that goes on alone when it is dropped.
//!
//! A small commit in one range ends with its answer, and so never becomes a task of the runtime.

use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll};

use base::env::Env;
use base::interrupt;
use base::read_sources::ReadSources;
use proto::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot::{self, error::TryRecvError};

pub(super) struct CommitTask<'a> {
    env: &'a Env,
    /// The caller may be dropped outside of its runtime, and a commit must not outlive that.
    runtime: Handle,
    /// `None` when it has ended.
    work: Option<BoxFuture<'static, ()>>,
}

impl<'a> CommitTask<'a> {
    pub fn new(env: &'a Env, work: BoxFuture<'static, ()>) -> CommitTask<'a> {
        CommitTask { env, runtime: Handle::current(), work: Some(work) }
    }

    /// Runs the work until it has answered. `None` if it has ended without an answer.
    pub async fn run_until<T>(&mut self, mut answer: oneshot::Receiver<T>) -> Option<T> {
        poll_fn(|context| {
            self.step(context);
            // Only a step can answer, so the channel needs no waker.
            match answer.try_recv() {
                Err(TryRecvError::Empty) => Poll::Pending,
                received => Poll::Ready(received.ok()),
            }
        })
        .await
    }

    /// As in a task of its own, nothing interrupts the work, its reads are not those of the statement, and a panic ends
    /// only the work. The client then learns that the outcome is unknown.
    fn step(&mut self, context: &mut Context<'_>) {
        let Some(work) = &mut self.work else { return };
        let mut ignored = ReadSources::default();
        let mut work = ignored.collect(u8::MAX, work);
        let polled =
            catch_unwind(AssertUnwindSafe(|| interrupt::shielded(|| Pin::new(&mut work).poll(context))));
        if !matches!(polled, Ok(Poll::Pending)) {
            self.work = None;
        }
    }
}

impl Drop for CommitTask<'_> {
    fn drop(&mut self) {
        if let Some(work) = self.work.take() {
            let _entered = self.runtime.enter();
            self.env.spawn("commit", work);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn it_goes_on_if_it_is_dropped_before_or_after_its_answer() {
        let env = base::env::os::env();
        for answers_at_once in [false, true] {
            let (answer, received) = oneshot::channel();
            let (end, ended) = oneshot::channel();
            let work = async move {
                if !answers_at_once {
                    tokio::task::yield_now().await;
                }
                let _gone = answer.send(());
                tokio::task::yield_now().await;
                end.send(()).unwrap();
            };
            let mut task = CommitTask::new(&env, Box::pin(work));
            assert_eq!(task.run_until(received).now_or_never().is_some(), answers_at_once);
            drop(task);
            ended.await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_panic_does_not_reach_the_caller() {
        let env = base::env::os::env();
        let (answer, received) = oneshot::channel::<()>();
        let work = async move {
            let _answer = answer;
            panic!("a bug");
        };
        let mut task = CommitTask::new(&env, Box::pin(work));
        assert_eq!(task.run_until(received).await, None);
    }
}
