//! Repeats the transactions that Holdfast runs for itself: those of jobs, slots, table locks and so on.
//!
//! A [`RetryPolicy`] says which failures are repeated, how often, and with which pauses. [`Attempts`] applies it.
//!
//! | the caller | uses |
//! |---|---|
//! | has a body for a [`Transaction`] | [`Coordinator::run`], or [`Coordinator::run_with`] for another policy |
//! | begins and commits by itself, as the SQL layer does | [`Coordinator::repeat`] |
//! | also changes its own state in each attempt | [`Coordinator::attempts`] |
//!
//! The transactions of clients are not repeated here, because a client may already have seen their results.

use std::sync::Arc;

use base::TxnId;
use base::backoff::Backoff;
use datum::error::sqlstate;
use proto::BoxFuture;

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::transaction::{Transaction, TxnOptions};

/// When an internal transaction runs again. Every policy repeats conflicts and deadlocks.
#[derive(Clone, Copy, Debug)]
pub struct RetryPolicy {
    /// The limit on attempts, including the first. `None` means [`crate::Settings::attempts_max`].
    pub attempts_max: Option<u32>,
    /// The further failures that are repeated. List [`FailureKind::UnknownOutcome`] only if it does no harm that the
    /// earlier attempt has committed, or still commits.
    pub also_after: &'static [FailureKind],
    /// What happens between two attempts.
    pub pause: RetryPause,
}

/// What happens between two attempts.
#[derive(Clone, Copy, Debug)]
pub enum RetryPause {
    /// The next attempt begins at once. This suits a transaction that waits for a lock anyway.
    None,
    /// See [`Coordinator::before_retry`].
    AfterBlocker,
    /// These pauses, without jitter.
    Growing(Backoff),
}

/// Why an attempt has failed, as far as a [`RetryPolicy`] cares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// A conflict or a deadlock (40001, 40P01), with the transaction to wait for if that is known.
    Conflict(Option<TxnId>),
    /// A lock was not granted in time (55P03).
    LockTimeout,
    /// The versions of the snapshot were garbage-collected (72000).
    SnapshotTooOld,
    /// The commit may or may not have taken effect (40003).
    UnknownOutcome,
    /// Any other error.
    Other,
}

/// Counts the attempts of one transaction.
pub struct Attempts<'a> {
    coordinator: &'a Coordinator,
    policy: RetryPolicy,
    retries: u32,
}

impl Coordinator {
    /// Runs `body` in a transaction and commits it, with [`RetryPolicy::DEFAULT`].
    ///
    /// # Errors
    /// The error of `body` or of the commit. Conflicts are returned only after the last attempt.
    pub async fn run<T, F>(self: &Arc<Self>, options: TxnOptions, mut body: F) -> Result<T, Error>
    where
        F: for<'t> FnMut(&'t mut Transaction) -> BoxFuture<'t, Result<T, Error>>,
    {
        self.run_with(RetryPolicy::DEFAULT, options, &(), move |txn, _| body(txn)).await
    }

    /// Runs `body` in a transaction and commits it. Each further attempt has a new id and the age of the first one.
    /// `context` lends the caller's values to `body`.
    ///
    /// # Errors
    /// The error of the last attempt.
    pub async fn run_with<C, T, F>(
        self: &Arc<Self>,
        policy: RetryPolicy,
        mut options: TxnOptions,
        context: &C,
        mut body: F,
    ) -> Result<T, Error>
    where
        F: for<'t> FnMut(&'t mut Transaction, &'t C) -> BoxFuture<'t, Result<T, Error>>,
    {
        let mut attempts = self.attempts(policy);
        loop {
            let mut txn = self.wait_begin(options.clone()).await?;
            txn.begin_statement()?;
            options.first_attempt = Some(txn.first_attempt());
            let error = match body(&mut txn, context).await {
                Ok(out) => match txn.commit().await {
                    Ok(_) => return Ok(out),
                    Err(error) => error,
                },
                Err(error) => {
                    txn.rollback();
                    error
                }
            };
            if !attempts.retry_after(FailureKind::from(&error)).await {
                return Err(error);
            }
        }
    }

    /// Repeats `attempt`, which begins and ends a transaction by itself.
    ///
    /// # Errors
    /// The error of the last attempt.
    pub async fn repeat<T, F>(&self, policy: RetryPolicy, attempt: impl Fn() -> F) -> datum::Result<T>
    where
        F: Future<Output = datum::Result<T>>,
    {
        let mut attempts = self.attempts(policy);
        loop {
            let error = match attempt().await {
                Ok(out) => return Ok(out),
                Err(error) => error,
            };
            if !attempts.retry_after(FailureKind::from(&error)).await {
                return Err(error);
            }
        }
    }

    /// Begins to count the attempts of a transaction.
    pub fn attempts(&self, policy: RetryPolicy) -> Attempts<'_> {
        Attempts { coordinator: self, policy, retries: 0 }
    }

    /// Before a retry: waits for the transaction that the attempt failed on, without holding locks. From the second
    /// retry on, it then waits for a pause that grows with the attempts.
    pub fn before_retry<'a>(&'a self, error: &'a Error, attempt: u32) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.wait_for_blocker(FailureKind::from(error), attempt).await;
        })
    }

    async fn wait_for_blocker(&self, failure: FailureKind, attempt: u32) {
        if let FailureKind::Conflict(Some(blocker)) = failure {
            self.live.ended(blocker, self.settings.wait_max).await;
        }
        if attempt > 0 {
            tokio::time::sleep(self.pause(attempt - 1)).await;
        }
    }
}

impl RetryPolicy {
    /// Repeats only conflicts and deadlocks. An unknown outcome goes to the caller.
    pub const DEFAULT: RetryPolicy =
        RetryPolicy { attempts_max: None, also_after: &[], pause: RetryPause::AfterBlocker };

    /// Repeats only conflicts and deadlocks, without a pause.
    pub const fn at_once(attempts_max: u32) -> RetryPolicy {
        RetryPolicy { attempts_max: Some(attempts_max), also_after: &[], pause: RetryPause::None }
    }

    /// Whether such a failure is repeated while attempts are left.
    pub fn repeats(&self, failure: FailureKind) -> bool {
        matches!(failure, FailureKind::Conflict(_)) || self.also_after.contains(&failure)
    }
}

impl Attempts<'_> {
    /// Notes that an attempt has failed. If the policy allows another, waits until it is due and returns `true`. The
    /// failed attempt must hold no locks by now.
    pub async fn retry_after(&mut self, failure: FailureKind) -> bool {
        let attempts_max = self.policy.attempts_max.unwrap_or(self.coordinator.settings.attempts_max);
        if !self.policy.repeats(failure) || self.retries + 1 >= attempts_max {
            return false;
        }
        match self.policy.pause {
            RetryPause::None => {}
            RetryPause::AfterBlocker => self.coordinator.wait_for_blocker(failure, self.retries).await,
            RetryPause::Growing(backoff) => tokio::time::sleep(backoff.pause(self.retries)).await,
        }
        self.retries += 1;
        true
    }
}

impl From<&Error> for FailureKind {
    fn from(error: &Error) -> FailureKind {
        match error {
            Error::Conflict { blocker, .. } => FailureKind::Conflict(*blocker),
            Error::Deadlock { .. } => FailureKind::Conflict(None),
            Error::Locked { .. } => FailureKind::LockTimeout,
            Error::BelowGc { .. } => FailureKind::SnapshotTooOld,
            Error::Unknown { .. } => FailureKind::UnknownOutcome,
            _ => FailureKind::Other,
        }
    }
}

impl From<&datum::Error> for FailureKind {
    fn from(error: &datum::Error) -> FailureKind {
        match error.code() {
            // A user's function can raise any SQLSTATE. That says nothing about the transaction.
            _ if error.fields().is_raised => FailureKind::Other,
            sqlstate::SERIALIZATION_FAILURE | sqlstate::DEADLOCK_DETECTED => FailureKind::Conflict(None),
            sqlstate::LOCK_NOT_AVAILABLE => FailureKind::LockTimeout,
            sqlstate::SNAPSHOT_TOO_OLD => FailureKind::SnapshotTooOld,
            sqlstate::STATEMENT_COMPLETION_UNKNOWN => FailureKind::UnknownOutcome,
            _ => FailureKind::Other,
        }
    }
}
