//! Retries that clients do not notice. After a conflict, a transaction is replayed at a new snapshot. It continues if
//! the replay returns the same results as before.
//!
//! ```text
//!   BEGIN ─ s1 ─ s2 ─ s3 ✗ conflict            the log: s1, s2 with their inputs and a digest of their results
//!              │
//!              ▼  the first attempt is aborted; the next has a new transaction id and the same age
//!             s1' ─ s2' ─ s3' ─ s4 ─ COMMIT    s1' and s2' send nothing: their digests must agree, else 40001
//! ```
//!
//! The last attempt commits, and is validated like any other. The client has seen exactly the results of that attempt,
//! so the earlier ones do not matter. Equality of results is never assumed: the digests are compared. Each attempt binds
//! its statements and checks their privileges in its own catalog, so that may differ from the first attempt's.
//!
//! | file | |
//! |---|---|
//! | `log.rs` | the steps, and what cannot be replayed |
//! | `RecordedValues` of `exec-state` | time, random numbers, sequence values: a replay gets the same ones |
//! | `recorder.rs`, `digest.rs` | the results |
//! | [`exec_state::node::rmw_prediction`], [`exec_state::node::hot_rows`] | prevent conflicts that a replay cannot settle |

mod copy;
pub(crate) mod digest;
mod doomed;
mod log;
mod recorder;

use std::sync::Arc;

use catalog::SessionCatalog;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::basics::conflict::{explain, serialization_failure};
use exec_state::basics::error::{conflict_of, is_retryable};
use exec_state::basics::planted::{self, Bug};
use exec_state::node::hot_rows::ReadKeys;
use exec_state::node::remedies::Situation;
use exec_state::node::replay_metrics::Outcome;
use exec_state::transaction::idempotency;
use exec_state::transaction::statement::RecordedValues;
use sql::StatementKind;
use tokio::time::Instant;

pub(super) use log::{Log, ReplayState};
use log::{PortalRef, PortalSpec, Step, StepKind};
pub(crate) use recorder::NullSink;
pub(super) use recorder::Recorder;

use super::output::Output;
use super::portal::{Portal, Progress};
use super::prepared_statements::StatementChange;
use super::run::Run;
use super::{Block, Session};

/// Why a replay has stopped.
enum Stop {
    /// It returned other results than the client has seen.
    Differs,
    /// It met an error.
    Failed(Error),
}

/// Errors that do not depend on the data: a cancelled statement, a lock timeout, a full disk.
fn is_outside(error: &Error) -> bool {
    let code = if error.fields().is_raised { sqlstate::RAISE_EXCEPTION } else { error.code() };
    matches!(code, sqlstate::LOCK_NOT_AVAILABLE | sqlstate::CONNECTION_FAILURE)
        || ["53", "57", "58", "XX"].iter().any(|class| code.starts_with(class))
}

impl Session {
    /// The facts from which the remedies for conflicts are chosen.
    pub(super) fn situation(&self) -> Situation {
        Situation {
            is_read_only: self.shared.is_read_only(),
            isolation: self.shared.isolation_in_effect(),
            is_autocommit: self.autocommit,
            caller: self.caller,
            wants_replay: self.log.wanted,
            is_replay_barred: self.log.barred.is_some(),
            keeps_old_snapshot: self.log.stay_at.is_some(),
            has_sent_counters: self.log.has_sent_counters,
            replays: self.log.runs,
            escalated_replays: self.log.escalation.uncounted_runs,
        }
    }

    /// Starts the log of a new transaction.
    pub(super) fn begin_log(&mut self) {
        self.log = Log::default();
        self.statements.begin_transaction();
        self.log.block = self.block;
        (self.log.read_only, self.log.read_at) = (self.shared.is_read_only(), self.read_at);
        self.log.wanted = self.shared.change_settings(|settings| settings.cached().replay);
        if let Some(values) = self.shared.sequences.if_used() {
            self.log.sequences = values.clone();
        }
        if !self.portals.is_empty() {
            self.log.held = self.portals.values().filter_map(Portal::fork).collect();
        }
    }

    fn push_step(&mut self, what: StepKind, recorded: Arc<RecordedValues>, result_digest: u128) {
        self.log.push(
            Step { what, recorded, result_digest },
            self.node.config.replay_bytes_max,
            &self.memory,
        );
    }

    /// Logs that Bind made a named portal.
    pub(super) fn note_bound(&mut self, portal: &Portal) {
        self.push_step(StepKind::Bound(PortalSpec::of(portal)), Arc::default(), 0);
    }

    /// Logs that the client closed a portal that the log knows.
    pub(super) fn note_closed(&mut self, name: &str) {
        if self.block != Block::None {
            self.push_step(StepKind::Closed(name.to_owned()), Arc::default(), 0);
        }
    }

    /// Logs that the client prepared or closed a statement.
    pub(super) fn note_statement_change(&mut self, change: StatementChange) {
        self.push_step(StepKind::Statements(change), Arc::default(), 0);
    }

    /// Logs a statement that has ended while its transaction continues.
    pub(super) fn note_run(
        &mut self,
        portal: &mut Portal,
        run: Run,
        result: &Result<Completion>,
        recorder: Recorder<'_>,
    ) {
        if self.block == Block::None
            || self.log.barred.is_some()
            || self.log.replay_state == ReplayState::Lost
        {
            return;
        }
        if self.block == Block::Failed && self.tx.is_none() && self.log.replay_state == ReplayState::Complete
        {
            // Only ROLLBACK is possible now.
            return self.log.bar("an error in the transaction");
        }
        self.log.copied.clear();
        let kind = portal.kind();
        if matches!(kind, Some(StatementKind::Commit | StatementKind::Rollback)) {
            // AND CHAIN: the new transaction begins after this statement.
            return;
        }
        if let Some(why) = kind.and_then(log::bars) {
            return self.log.bar(why);
        }
        let what = match (kind, result) {
            (_, Err(error)) if is_outside(error) || is_retryable(error) => {
                if !recorder.is_silent() {
                    return self.log.bar("a statement that was stopped after it had returned rows");
                }
                StepKind::Failed
            }
            (Some(StatementKind::Session("PREPARE" | "DEALLOCATE" | "DEALLOCATE ALL")), _) => {
                if result.is_ok() { StepKind::Nothing } else { StepKind::Failed }
            }
            // The prepared statement did not exist, or its arguments were wrong: no data was read.
            (Some(StatementKind::Execute), Err(_)) => StepKind::Failed,
            _ => {
                let which = PortalRef::of(portal);
                portal.logged = true;
                StepKind::Run { portal: which, run }
            }
        };
        let recorded = self.recorded.clone();
        self.push_step(what, recorded, recorder.finish(result));
    }

    /// Logs a failure outside of a statement.
    pub(super) fn note_failure(&mut self) {
        if self.block == Block::Failed {
            self.push_step(StepKind::Failed, Arc::default(), 0);
        }
    }

    /// The error for a statement whose retry returns other rows than those that the client has.
    pub(super) fn results_differ(&mut self) -> Error {
        self.give_up(Outcome::Differs);
        serialization_failure()
            .detail("A retry of the statement returned other rows than those already sent.")
    }

    /// Finishes a replay that was stopped half way, before the next statement runs.
    pub(super) async fn catch_up(&mut self, next: &mut Portal) -> Result<()> {
        match self.log.replay_state {
            ReplayState::Complete => Ok(()),
            ReplayState::Lost if self.runs_although_doomed(next.kind()) => Ok(()),
            ReplayState::Lost => Err(self.lost_error()),
            ReplayState::Behind => {
                let stopped = serialization_failure().detail("A retry of the transaction was stopped.");
                self.replay(stopped, Some(next)).await
            }
        }
    }

    /// After a conflict: replays all steps of the transaction at a new snapshot. `current` is the portal of the
    /// statement that met the conflict; it is reset to its state before that statement. The earlier attempt cannot
    /// commit any more: either it never tried, or its commit has definitely failed (T9, T11).
    ///
    /// # Errors
    /// The error for the client, if the transaction cannot be replayed or its results would differ.
    pub(super) async fn replay(&mut self, mut error: Error, current: Option<&mut Portal>) -> Result<()> {
        // The transaction and its view of the catalog may be gone when a conflict is reported.
        let catalog = self.session_catalog();
        self.count(&error);
        self.node.report_if_deadlock(&self.shared, &error).await;
        let keeps_locks = self.must_keep_table_locks(&error).then_some("a deadlock after LOCK TABLE");
        let lost_row = self.has_lost_row().then_some("a row has changed since the snapshot");
        let cursor = self.has_cursor_at_kept_snapshot().then_some("a cursor at the snapshot");
        if let Some(why) = self.log.barred.or(keeps_locks).or(lost_row).or(cursor) {
            self.learn(&error, self.seen());
            self.node.counters.replays.ended(Outcome::Barred);
            tracing::debug!(why, "a transaction is not retried");
            let txn = conflict_of(&error).and(self.shared.txn());
            let error = self.error_for_client(error, &catalog);
            return Err(self.node.with_cycle(error, txn).await);
        }
        // If it has only read so far and its results differ at a newer snapshot, it can continue at this one.
        let only_read = self.tx.as_ref().filter(|tx| tx.has_only_read() && tx.txn().rules().validates_reads);
        let mut shown_at = only_read.map(|tx| tx.read_ts());
        if self.log.stay_at.take().is_some() {
            shown_at = None;
        }
        let queue = std::mem::take(&mut self.queue);
        self.save_portals();
        if self.log.replay_state == ReplayState::Complete {
            self.log.at_conflict = (self.block, self.shared.is_read_only(), self.read_at);
            self.log.replay_state = ReplayState::Behind;
        }
        loop {
            if self.escalate(&error) {
                self.log.since = None;
            } else if self.is_over_limit() {
                self.learn(&error, self.seen());
                self.give_up(Outcome::Limit);
                return Err(self.error_for_client(error, &catalog));
            }
            if self.must_keep_table_locks(&error) || !self.shared.advisory.rewind() {
                self.give_up(Outcome::Barred);
                return Err(self.error_for_client(error, &catalog));
            }
            self.log.runs += 1;
            self.node.counters.retries.inc();
            self.observer.retried();
            let _span = base::trace::span(base::trace::Kind::Retry);
            tracing::debug!(run = self.log.runs, why = %error, at = ?self.log.stay_at, "a transaction is retried");
            self.drop_tx();
            self.rewind_table_locks(&error).await;
            if let Some(conflict) = conflict_of(&error)
                && self.log.stay_at.is_none()
            {
                self.node.coordinator.before_retry(conflict, self.log.runs - 1).await;
            }
            match self.replay_steps().await {
                Ok(()) => break,
                Err(Stop::Failed(next)) if is_retryable(&next) && self.log.stay_at.is_none() => {
                    self.count(&next);
                    error = next;
                    self.node.report_if_deadlock(&self.shared, &error).await;
                }
                Err(Stop::Failed(other)) if self.log.stay_at.is_none() => {
                    self.give_up(Outcome::Failed);
                    return Err(other);
                }
                // Its results differ, or it could not read at the old snapshot.
                Err(_) => match shown_at.take() {
                    Some(at) => self.log.stay_at = Some(at),
                    None => {
                        // The reads of the attempt that met the conflict, not those of this one.
                        self.learn(&error, &self.log.seen);
                        self.give_up(Outcome::Differs);
                        let mut failure = serialization_failure();
                        failure.fields_mut().cause = error.fields().cause.clone();
                        let mut error = self.error_for_client(failure, &catalog);
                        let sent = "The client has already received results that may differ now.";
                        let detail = &mut error.fields_mut().detail;
                        *detail =
                            Some(detail.take().map_or(sent.to_owned(), |what| format!("{what} {sent}")));
                        return Err(error);
                    }
                },
            }
        }
        if self.log.stay_at.is_some() {
            base::sometimes!("a transaction continued at the snapshot that its client had seen");
        }
        self.log.replay_state = ReplayState::Complete;
        self.shared.table_locks.end_replay();
        self.node.counters.replays.ended(Outcome::Settled);
        self.queue = queue;
        self.log.saved_statements = None;
        self.put_portals_back(current);
        Ok(())
    }

    /// The same after a conflict while no statement runs: at Parse, Bind or Describe.
    pub(super) async fn replay_between_statements(&mut self, error: Error) -> Result<()> {
        let cancel = self.shared.cancel.clone();
        let deadline = self.statement_deadline();
        let replayed = super::cancellable(&cancel, deadline, Box::pin(self.replay(error, None))).await;
        replayed.inspect_err(|_| self.leave_replay())
    }

    fn count(&self, error: &Error) {
        if let Some(conflict) = conflict_of(error) {
            self.shared.count_if_deadlock(error);
            let deadlock = matches!(conflict, txn::Error::Deadlock { .. });
            // A commit consumes its transaction.
            self.node.counters.replays.met(deadlock, self.tx.is_none());
        }
    }

    fn is_over_limit(&mut self) -> bool {
        let since = *self.log.since.get_or_insert_with(Instant::now);
        let config = &self.node.config;
        // A build takes as long as it takes, and a replay does not repeat it.
        let is_overdue = since.elapsed() > config.replay_time_max && !self.shared.builds.is_used();
        !self.situation().replays_again(config.attempts_max, is_overdue)
    }

    /// Ends the current attempt.
    pub(super) fn drop_tx(&mut self) {
        if let Some(mut tx) = self.tx.take() {
            self.first_attempt = Some(tx.txn().first_attempt());
            self.last = Some(tx.txn().id());
            self.log.seen = std::mem::take(&mut tx.reads.seen);
        }
    }

    /// After a statement has failed in the middle of a replay: restores the session's state from before the replay.
    pub(super) fn leave_replay(&mut self) {
        if self.log.replay_state != ReplayState::Complete {
            self.restore_portals();
            self.drop_tx();
            let (block, read_only, read_at) = self.log.at_conflict;
            (self.block, self.read_at) = (block, read_at);
            self.shared.set_read_only(read_only);
        }
    }

    /// Drops the transaction: only ROLLBACK is possible.
    fn give_up(&mut self, outcome: Outcome) {
        self.lose();
        self.node.counters.replays.ended(outcome);
    }

    fn lose(&mut self) {
        self.drop_tx();
        self.shared.table_locks.end_transaction();
        self.log.replay_state = ReplayState::Lost;
        self.log.steps = Vec::new();
    }

    /// The keys that the current attempt has read, or the last attempt if its commit has consumed it.
    fn seen(&self) -> &ReadKeys {
        self.tx.as_ref().map_or(&self.log.seen, |tx| &tx.reads.seen)
    }

    /// Learns from a conflict that is returned to a client, to prevent the next one.
    fn learn(&self, error: &Error, seen: &ReadKeys) {
        if let Some(txn::Error::Conflict { key, .. } | txn::Error::Deadlock { key }) = conflict_of(error) {
            self.node.contention.hot_rows.failed(key, seen, self.node.env.clock().monotonic());
        }
    }

    /// The error for a conflict that a retry cannot settle. A deadlock over locks that no statement of the client has
    /// requested is returned as a serialization failure.
    fn error_for_client(&self, error: Error, catalog: &SessionCatalog) -> Error {
        let conflict = conflict_of(&error).cloned();
        let unrequested = self.seen().is_guarded() || self.log.runs > 0;
        let error = match error.code() {
            sqlstate::DEADLOCK_DETECTED if unrequested => serialization_failure(),
            _ => error,
        };
        self.with_detail(error, conflict.as_ref(), catalog)
    }

    /// Explains an error that was returned without a retry.
    pub(in crate::session) fn explained(&mut self, error: Error) -> Error {
        let Some(conflict) = conflict_of(&error).cloned() else {
            return self.error_at_level(self.node.explain_other_commit(self.explain_cut(error)), None);
        };
        self.shared.count_if_deadlock(&error);
        let catalog = self.session_catalog();
        self.with_detail(error, Some(&conflict), &catalog)
    }

    /// Puts the conflict into words. It is no cause after that, so it is neither counted nor explained again.
    fn with_detail(&self, error: Error, conflict: Option<&txn::Error>, catalog: &SessionCatalog) -> Error {
        let error = self.error_at_level(error.without_cause(), conflict);
        match conflict {
            Some(conflict) => explain(error, conflict, catalog, self.shared.settings().format()),
            None => error,
        }
    }

    /// Removes the portals before a replay, which makes them again.
    fn save_portals(&mut self) {
        let portals = std::mem::take(&mut self.portals);
        // After a replay that was stopped, the portals from before that replay count.
        self.log.saved_portals.get_or_insert(portals);
    }

    /// After a successful replay: restores the portals that had not started, because no step of the log makes them.
    fn put_portals_back(&mut self, current: Option<&mut Portal>) {
        for (name, portal) in self.log.saved_portals.take().unwrap_or_default() {
            if !portal.logged {
                self.portals.entry(name).or_insert(portal);
            }
        }
        let Some(portal) = current else { return };
        let again = portal.name.as_ref().and_then(|name| self.portals.remove(name));
        match again {
            Some(again) if portal.logged => *portal = again,
            _ => (portal.progress, portal.sees) = (Progress::New, None),
        }
    }

    /// After a replay that was stopped or has failed: restores the names of portals. Only held cursors can continue.
    /// Restores the prepared statements too.
    pub(super) fn restore_portals(&mut self) {
        self.restore_statements();
        if let Some(portals) = self.log.saved_portals.take() {
            self.portals = portals;
            self.portals.retain(|_, portal| portal.is_held() || portal.logged || !portal.has_begun());
            for portal in self.portals.values_mut().filter(|portal| !portal.is_held() && portal.has_begun()) {
                portal.progress = Progress::Failed;
            }
        }
    }

    /// Replays all steps of the log.
    async fn replay_steps(&mut self) -> std::result::Result<(), Stop> {
        self.block = self.log.block;
        self.read_at = self.log.read_at;
        self.shared.set_read_only(self.log.read_only);
        self.copy = None;
        self.shared.rewind_frame();
        self.rewind_statements();
        *self.shared.sequences.lock() = self.log.sequences.clone();
        let held = self.log.held.iter().filter_map(Portal::fork);
        self.portals = held.filter_map(|portal| Some((portal.name.clone()?, portal))).collect();
        let (recorded, autocommit) = (self.recorded.clone(), self.autocommit);
        self.autocommit = false;
        if let Err(error) = self.take_escalated_locks().await {
            self.autocommit = autocommit;
            return Err(Stop::Failed(error));
        }
        // By position, not by draining: if this is stopped half way, the log stays complete.
        let mut at = 0;
        while let Some(step) = self.log.steps.get(at).cloned() {
            self.replay_step(&step).await?;
            at += 1;
        }
        // The next statement starts from the beginning. A commit without a statement continues after the last step.
        if !self.log.steps.iter().rev().any(|step| Arc::ptr_eq(&step.recorded, &recorded)) {
            recorded.rewind();
        }
        (self.recorded, self.autocommit) = (recorded, autocommit);
        Ok(())
    }

    async fn replay_step(&mut self, step: &Step) -> std::result::Result<(), Stop> {
        if planted::on(Bug::ForgetTape) {
            self.record_anew();
        } else {
            step.recorded.rewind();
            self.recorded = step.recorded.clone();
        }
        let mut null = NullSink;
        let mut recorder = Recorder::new(&mut null, self.node.digest_key);
        let result = match &step.what {
            StepKind::Run { portal, run } => self.replay_run(portal, *run, &mut recorder).await,
            StepKind::Bound(spec) => {
                let placed = self.place_portal(spec.portal()).await;
                return placed.map_err(Stop::Failed);
            }
            StepKind::Closed(name) => {
                self.portals.remove(name);
                return Ok(());
            }
            StepKind::Copied { data, last } => self.take_again(data, *last).await.map(super::copied),
            StepKind::Nothing => return Ok(()),
            StepKind::Statements(change) => {
                self.apply_statement_change(change.clone());
                return Ok(());
            }
            StepKind::Failed => {
                self.fail_block();
                return Ok(());
            }
        };
        if let Some(notices) = self.shared.take_notices() {
            Box::pin(notices.send(&self.node.temp_files, &mut recorder)).await;
        }
        if let Err(error) = &result
            && (is_retryable(error) || is_outside(error))
        {
            return Err(Stop::Failed(error.clone()));
        }
        let same = recorder.finish(&result) == step.result_digest;
        if !same && !planted::on(Bug::ReplayWithoutComparing) {
            // Another attempt has taken its idempotency key meanwhile. That would have failed the whole transaction at
            // this step, unless the client could return to a savepoint.
            let is_final = self.tx.as_ref().is_none_or(|tx| tx.savepoints.is_empty());
            let refusal = result.err().filter(|error| is_final && idempotency::is_refusal(error));
            return Err(refusal.map_or(Stop::Differs, Stop::Failed));
        }
        if result.is_err() {
            self.fail_block();
        }
        Ok(())
    }

    async fn replay_run(
        &mut self,
        which: &PortalRef,
        run: Run,
        recorder: &mut Recorder<'_>,
    ) -> Result<Completion> {
        let mut portal = match which {
            PortalRef::New(spec) => spec.portal(),
            PortalRef::Named(name) => match self.portals.remove(name) {
                Some(portal) => portal,
                None => return Err(Error::internal("a step names a portal that no earlier step has made")),
            },
        };
        let had_failed = self.block == Block::Failed;
        let done = match portal.kind() {
            None => Ok(Completion::Empty),
            Some(kind) if kind.is_transaction_control() => {
                let marked = self.mark(&portal.prepared.clone(), kind).await;
                portal.progress = Progress::Done;
                marked
            }
            Some(kind) => self.replay_query(&mut portal, kind, run, recorder).await,
        };
        if done.is_err() && !had_failed {
            portal.progress = Progress::Failed;
        }
        // Portals of simple queries never continue.
        if let Some(name) = portal.name.clone() {
            self.portals.insert(name, portal);
        }
        done
    }

    async fn replay_query(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        run: Run,
        recorder: &mut Recorder<'_>,
    ) -> Result<Completion> {
        let mut output = Output::new(recorder, run.describe, &self.memory);
        let done = self.start_portal(portal, kind, run, &mut output).await;
        self.leave_as_of(Some(&mut *portal));
        let completion = done?;
        output.flush().await?;
        if let Some(tx) = &mut self.tx {
            tx.statements += 1;
        }
        Ok(completion)
    }
}
