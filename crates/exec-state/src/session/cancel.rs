//! Stops the statements of a session, or the session itself: cancel requests, statement timeouts, pg_cancel_backend,
//! pg_terminate_backend, shutdown and transaction_timeout.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use datum::Error;
use datum::error::sqlstate;
use datum::interrupt::Interrupt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Why a statement is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Reason {
    /// A cancel request or pg_cancel_backend.
    User = 1,
    /// pg_terminate_backend.
    Terminate = 2,
    /// The node is stopping.
    Shutdown = 3,
    /// transaction_timeout.
    TransactionTimeout = 4,
    /// The connection to the client is lost.
    Disconnect = 5,
    /// The session listens, and notifications of another node have not reached this one.
    MissedNotifications = 6,
    /// The session holds advisory locks, and the lease of its node has ended.
    AdvisoryLocksLost = 7,
    /// The cluster has become a standby.
    Demoted = 8,
}

#[derive(Default)]
struct State {
    /// A [`Reason`], 0 = none. It stops the current statement, which clears it.
    cancel: AtomicU8,
    /// A [`Reason`] to end the session. It is never cleared.
    end: AtomicU8,
    /// Counts statements, so that a cancel request never stops the next statement. Odd while one runs.
    statement: AtomicU64,
    transaction: Mutex<Transaction>,
    /// Whether that has a limit.
    is_limited: AtomicBool,
    changed: Notify,
}

/// The start of the current transaction, if there is one, and the limit of its duration.
#[derive(Clone, Copy, Default)]
struct Transaction {
    began: Option<Instant>,
    limit: Option<Duration>,
}

impl Transaction {
    fn deadline(&self) -> Option<Instant> {
        Some(self.began? + self.limit?)
    }
}

/// A thread-safe handle to stop a session or its statement. Clones share their state.
#[derive(Clone, Default)]
pub struct CancelHandle(Arc<State>);

impl CancelHandle {
    /// A handle for a new session.
    pub fn new() -> CancelHandle {
        CancelHandle::default()
    }

    /// Cancels the running statement with 57014. Does nothing between statements.
    pub fn cancel(&self) {
        if self.is_running() {
            self.0.cancel.store(Reason::User as u8, Ordering::Release);
            self.0.changed.notify_waiters();
        }
    }

    /// Ends the session: the running statement fails with 57P01, and [`CancelHandle::ended`] resolves.
    pub fn terminate(&self, reason: Reason) {
        self.0.end.store(reason as u8, Ordering::Release);
        self.0.changed.notify_waiters();
    }

    /// Resolves when the session has to end, with the error for the client.
    pub async fn ended(&self) -> Error {
        loop {
            let changed = self.0.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if let Some(error) = self.end_error() {
                return error;
            }
            self.changed_or_late(changed).await;
        }
    }

    /// Waits for a change, or until the transaction has reached its time limit.
    async fn changed_or_late(&self, changed: impl Future<Output = ()>) {
        let deadline = self.deadline();
        let Some(deadline) = deadline else { return changed.await };
        tokio::select! {
            () = changed => {}
            () = tokio::time::sleep_until(deadline) => {
                let late = self.deadline().is_some_and(|at| at <= Instant::now());
                if late {
                    self.terminate(Reason::TransactionTimeout);
                }
            }
        }
    }

    /// A transaction begins, with this time limit.
    pub(crate) fn transaction_begins(&self, limit: Option<Duration>) {
        *self.0.transaction.lock() = Transaction { began: Some(Instant::now()), limit };
        self.0.is_limited.store(limit.is_some(), Ordering::Release);
    }

    /// transaction_timeout has changed. The limit still counts from the transaction's start.
    pub(crate) fn limit_transaction(&self, limit: Option<Duration>) {
        self.0.transaction.lock().limit = limit;
        self.0.is_limited.store(limit.is_some(), Ordering::Release);
        self.0.changed.notify_waiters();
    }

    fn deadline(&self) -> Option<Instant> {
        self.0.is_limited.load(Ordering::Acquire).then(|| self.0.transaction.lock().deadline()).flatten()
    }

    /// Whether there is a transaction with a time limit.
    pub fn has_deadline(&self) -> bool {
        self.deadline().is_some()
    }

    /// The transaction has ended.
    pub(crate) fn transaction_ends(&self) {
        self.0.transaction.lock().began = None;
    }

    /// Whether the session ends although nobody has asked to stop its statement.
    pub fn is_cut_off(&self) -> bool {
        [Reason::Shutdown as u8, Reason::Disconnect as u8].contains(&self.0.end.load(Ordering::Acquire))
    }

    pub fn end_error(&self) -> Option<Error> {
        match self.0.end.load(Ordering::Acquire) {
            0 => None,
            reason if reason == Reason::MissedNotifications as u8 => Some(Error::new(
                sqlstate::CONNECTION_FAILURE,
                "terminating connection because it may have missed notifications",
            )),
            reason if reason == Reason::Demoted as u8 => Some(Error::new(
                sqlstate::ADMIN_SHUTDOWN,
                "terminating connection because the cluster has become a standby",
            )),
            reason if reason == Reason::TransactionTimeout as u8 => Some(Error::new(
                sqlstate::TRANSACTION_TIMEOUT,
                "terminating connection due to transaction timeout",
            )),
            reason if reason == Reason::AdvisoryLocksLost as u8 => Some(
                Error::new(
                    sqlstate::ADMIN_SHUTDOWN,
                    "terminating connection because its advisory locks are lost",
                )
                .detail("The node could not renew their lease, so other sessions may get these locks."),
            ),
            _ => Some(Error::new(
                sqlstate::ADMIN_SHUTDOWN,
                "terminating connection due to administrator command",
            )),
        }
    }

    /// Whether a statement runs.
    pub fn is_running(&self) -> bool {
        self.0.statement.load(Ordering::Acquire) % 2 == 1
    }

    /// A statement begins: from now on it can be cancelled.
    pub fn begin(&self) {
        self.0.cancel.store(0, Ordering::Release);
        self.0.statement.fetch_or(1, Ordering::AcqRel);
    }

    /// The statement has ended.
    pub fn end(&self) {
        let at = self.0.statement.load(Ordering::Acquire);
        if at % 2 == 1 {
            self.0.statement.store(at + 1, Ordering::Release);
        }
        self.0.cancel.store(0, Ordering::Release);
    }

    /// Returns an error if the running statement has to stop.
    pub fn check(&self) -> Result<(), Error> {
        if let Some(error) = self.end_error() {
            return Err(error);
        }
        if self.0.cancel.load(Ordering::Acquire) != 0 {
            return Err(Interrupt::Canceled.into());
        }
        Ok(())
    }

    /// Why a computation of the running statement has to stop. It cannot wait for timers, so this reads the clock.
    pub fn interrupt(&self, deadline: Option<Instant>) -> Option<Interrupt> {
        let is_late = self.deadline().is_some_and(|at| at <= Instant::now());
        if is_late && self.end_error().is_none() {
            self.terminate(Reason::TransactionTimeout);
        }
        if self.check().is_err() {
            return Some(Interrupt::Canceled);
        }
        deadline.is_some_and(|at| at <= Instant::now()).then_some(Interrupt::TimedOut)
    }

    /// The error of a statement that was interrupted.
    pub fn error_for(&self, interrupt: Interrupt) -> Error {
        self.end_error().unwrap_or_else(|| interrupt.into())
    }

    /// Resolves when the running statement has to stop.
    pub async fn stopped(&self) -> Error {
        loop {
            let changed = self.0.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if let Err(error) = self.check() {
                return error;
            }
            self.changed_or_late(changed).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transaction_timeout_ends_the_session() {
        let handle = CancelHandle::new();
        handle.transaction_begins(Some(Duration::from_secs(5)));
        handle.transaction_ends();
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(handle.end_error(), None);
        // The limit counts from the start of the transaction, even if it is set later.
        handle.transaction_begins(None);
        let began = Instant::now();
        let ended = tokio::spawn({
            let handle = handle.clone();
            async move { handle.ended().await }
        });
        tokio::time::sleep(Duration::from_secs(2)).await;
        handle.limit_transaction(Some(Duration::from_secs(3)));
        assert_eq!(ended.await.map(|error| error.code()).ok(), Some("25P04"));
        assert_eq!(began.elapsed().as_secs(), 3);
        handle.begin();
        assert_eq!(handle.stopped().await.code(), "25P04");
    }
}
