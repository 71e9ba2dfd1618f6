//! Finds the outcome of a commit after [`Error::Unknown`], at any node (G7, docs/internals/exactly-once.md).
//!
//! ```text
//!   a command in one range ──► look for its version ──► again, when no send can be evaluated any more (T9)
//!   a record ────────────────► decide it, as recovery does (T5) ── removed long ago ──► look for its version
//! ```
//! The commit itself has written nothing for this: each version has the id of its transaction anyway.
//!
//! A coordinator uses the same look for its own command, if one send was never answered and the next one is refused.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use proto::{BoxFuture, Decision};
use serde::{Deserialize, Serialize};

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::export::ExportOptions;
use crate::planted::{self, Bug};
use crate::push::Verdict;

/// How far the first attempt of a command without a read lease may write above its least timestamp. Without such a limit
/// its lost sends could not be closed. A command that has waited so long for another writer runs again without one.
pub(crate) const FIRST_ATTEMPT_SPAN: Duration = Duration::from_secs(1);
/// The time for [`Coordinator::close_lost_sends`], without far round trips. It waits for such a limit to pass,
/// and perhaps for an intent whose transaction waits for this one.
const CLOSE_WITHIN: Duration = Duration::from_secs(2);

/// What is needed to find the outcome of a commit whose commands may have been sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentCommit {
    pub(crate) txn: TxnId,
    /// The first write key of its command, which is also the anchor of its record.
    pub(crate) first_key: Key,
    /// It writes nothing below this.
    pub(crate) start_ts: Timestamp,
    /// The deadline of its command, if one command may commit it.
    pub(crate) deadline: Option<Timestamp>,
    /// The birth of its record, if it may have one.
    pub(crate) birth: Option<Timestamp>,
}

/// What has become of a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitStatus {
    /// It has taken effect.
    Committed,
    /// It has not, and never will.
    NotCommitted,
    /// What would show that has been removed.
    Unknown,
}

/// What has become of the sends of a command that were never answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LostSends {
    /// One has taken effect at this timestamp.
    Committed(Timestamp),
    /// None has taken effect, and none can any more.
    Void,
    /// One may still take effect.
    Open,
}

impl Coordinator {
    /// Finds the outcome of a commit, and decides it if nobody has. That may take until its deadline has passed.
    ///
    /// This aborts a transaction that is still staging. So `commit` must come from an [`Error::Unknown`], unchanged.
    ///
    /// # Errors
    /// If the cluster cannot tell now.
    pub fn settle<'a>(
        self: &'a Arc<Self>,
        commit: &'a SentCommit,
    ) -> BoxFuture<'a, Result<CommitStatus, Error>> {
        Box::pin(async move {
            if let Some(deadline) = commit.deadline {
                let status = self.status_by_version(commit, deadline).await?;
                if status != CommitStatus::NotCommitted {
                    return Ok(status);
                }
            }
            let Some(birth) = commit.birth else { return Ok(CommitStatus::NotCommitted) };
            let verdict = self.decide(commit.txn, &commit.first_key, birth).await;
            match verdict.map_err(|error| error.into_error(commit.start_ts))? {
                Verdict::Decided(Decision::Committed(_)) => Ok(CommitStatus::Committed),
                Verdict::Decided(Decision::Aborted) => Ok(CommitStatus::NotCommitted),
                // T5a: the record of a commit is removed only when all its intents are versions.
                Verdict::Forgotten => self.status_by_version(commit, birth).await,
            }
        })
    }

    /// Makes a refusal final before the deadline of its command (T9). No send so far may write above `max_ts`. After a look
    /// at the first key up to there, none can write at or below it either (B1).
    pub(crate) fn close_lost_sends<'a>(
        self: &'a Arc<Self>,
        commit: &'a SentCommit,
        max_ts: Timestamp,
    ) -> BoxFuture<'a, LostSends> {
        Box::pin(async move {
            // Then the deadline ends the doubt sooner.
            if commit.deadline.is_none_or(|deadline| max_ts >= deadline) {
                return LostSends::Open;
            }
            let looking = async {
                let upto = self.clock_above(max_ts).await?;
                self.version_in(commit, commit.start_ts.prev(), upto).await
            };
            match tokio::time::timeout(CLOSE_WITHIN + self.env.topology().farthest() * 2, looking).await {
                Ok(Ok(Some(commit_ts))) => LostSends::Committed(commit_ts),
                Ok(Ok(None)) => {
                    base::sometimes!("the lost sends of a command were closed before its deadline");
                    LostSends::Void
                }
                Ok(Err(_)) | Err(_) => LostSends::Open,
            }
        })
    }

    async fn status_by_version(
        self: &Arc<Self>,
        commit: &SentCommit,
        deadline: Timestamp,
    ) -> Result<CommitStatus, Error> {
        match self.has_version(commit, deadline).await {
            Ok(true) => Ok(CommitStatus::Committed),
            Ok(false) => Ok(CommitStatus::NotCommitted),
            Err(Error::BelowGc { .. }) => Ok(CommitStatus::Unknown),
            Err(error) => Err(error),
        }
    }

    /// Whether the commit has written its first key, or still will. Each look closes the interval that it covers (B1), so
    /// the next one begins at its end.
    async fn has_version(self: &Arc<Self>, commit: &SentCommit, deadline: Timestamp) -> Result<bool, Error> {
        let max_offset = self.clock.max_offset();
        let (start, dead_after) = (commit.start_ts.prev(), deadline.add(max_offset));
        // Most commits that have taken effect are found without a wait.
        let early = self.clock.wait_now().await?.min(dead_after);
        if self.version_in(commit, start, early).await?.is_some() {
            return Ok(true);
        }
        let late = self.clock_above(dead_after).await?;
        if self.version_in(commit, early.max(start), late).await?.is_some() {
            return Ok(true);
        }
        // That look has outlasted each evaluation. But one of them may have chosen a later timestamp, by a faster clock or
        // because of the look itself.
        let limit = self.clock.wait_now().await?.add(max_offset);
        let last = self.clock_above(limit).await?;
        Ok(self.version_in(commit, late, last).await?.is_some())
    }

    /// The timestamp of the commit's version of its first key, if that lies in `(after, upto]`.
    async fn version_in(
        self: &Arc<Self>,
        commit: &SentCommit,
        after: Timestamp,
        upto: Timestamp,
    ) -> Result<Option<Timestamp>, Error> {
        let span = Span::point(commit.first_key.clone());
        let all_versions = !planted::on(Bug::StatusFromNewestVersion);
        let mut export = self.export(ExportOptions { span, after, upto, all_versions });
        while let Some(versions) = export.next_page().await? {
            if let Some(own) = versions.iter().find(|version| version.txn == commit.txn) {
                return Ok(Some(own.commit_ts));
            }
        }
        Ok(None)
    }

    /// Waits until this node's clock has passed a timestamp, and returns its reading. It never moves the clock there.
    async fn clock_above(&self, passed: Timestamp) -> Result<Timestamp, Error> {
        let started = tokio::time::Instant::now();
        // No deadline lies further ahead, unless a clock was wrong.
        let wait_max = 2 * (self.settings.commit_deadline + 2 * self.clock.max_offset());
        loop {
            let now = self.clock.wait_now().await?;
            if now > passed {
                return Ok(now);
            }
            let (waited, left) = (started.elapsed(), Duration::from_nanos(passed.wall - now.wall));
            if waited + left > wait_max {
                let why = format!("the clock of this node has not reached {passed}");
                return Err(Error::Unavailable { waited, why });
            }
            tokio::time::sleep(left + Duration::from_millis(1)).await;
        }
    }
}
