//! Executes one statement: binds it, runs it, commits an implicit transaction, and sends the results. After a conflict
//! the transaction is retried ([`super::replay`]).
//!
//! Each `await` copies its future, and a future is as large as the largest one that it awaits. So steps that most
//! statements skip are boxed, here and in all code on their path.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use base::interrupt::{Interrupt, Watch};
use base::{Timestamp, trace};
use catalog::SessionCatalog;
use catalog::access::{ClientRoles, Rights};
use catalog::layout::TABLE_PREFIX;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_operators::dml::boxed;
use exec_operators::{Calls, Running, StatementState, TxHandle};
use exec_state::basics::api::{Completion, Format, Sink};
use exec_state::basics::error::{client_gone, is_retryable};
use exec_state::basics::time::to_postgres;
use exec_state::session::cancel::CancelHandle;
use exec_state::session::read_only;
use exec_state::transaction::statement::RecordedValues;
use exec_state::transaction::{ReadsAt, StatementSession, Tx};
use proto::FOLLOWER_READ_LAG;
use sql::plan::Query;
use sql::statement::CopyWhat;
use sql::{Statement, StatementKind};
use tokio::time::Instant;

use super::output::Output;
use super::portal::{Bound, Portal, Progress};
use super::portal_rows::{PortalRows, Source, Tag, run_to_end};
use super::replay::{Recorder, ReplayState};
use super::{Block, Session};
use crate::routines::Languages;

/// How to run a statement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    /// Commit the implicit transaction after it.
    pub commit: bool,
    /// Describe the columns before the rows.
    pub describe: bool,
    /// Stop after this number of rows; 0: no limit.
    pub max_rows: usize,
}

/// Stops `work` when its statement is cancelled or the deadline has passed, whether it waits or computes.
pub(crate) async fn cancellable<T>(
    cancel: &CancelHandle,
    deadline: Option<Instant>,
    work: impl Future<Output = Result<T>>,
) -> Result<T> {
    let (mut work, mut watch) = (pin!(work), Watch::default());
    let mut work =
        poll_fn(|cx| match watch.poll(&|| cancel.interrupt(deadline), || work.as_mut().poll(cx)) {
            (polled, None) => polled,
            // The work may have swallowed the error, so its result does not count.
            (polled, Some(interrupt)) => Poll::Ready(Err(match (polled, cancel.error_for(interrupt)) {
                (Poll::Ready(Err(own)), error) if own.code() == error.code() => own,
                (_, error) => error,
            })),
        });
    if deadline.is_none() && !cancel.has_deadline() {
        // Most work ends without waiting, and then nothing has to be watched.
        cancel.check()?;
        if let Poll::Ready(done) = poll_fn(|cx| Poll::Ready(Pin::new(&mut work).poll(cx))).await {
            return done;
        }
    }
    let timeout = async {
        match deadline {
            Some(deadline) => tokio::time::sleep_until(deadline).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        // Busy work can use up the task's cooperative budget. A timer that is polled after it would never fire.
        biased;
        error = cancel.stopped() => Err(error),
        () = timeout => Err(Interrupt::TimedOut.into()),
        done = work => done,
    }
}

impl Session {
    /// Starts or continues a portal.
    pub(super) async fn execute_portal(
        &mut self,
        portal: &mut Portal,
        run: Run,
        sink: &mut dyn Sink,
    ) -> Result<Completion> {
        let clock = self.node.env.clock().clone();
        let before = clock.monotonic();
        self.node.counters.statements.inc();
        self.shared.cancel.begin();
        self.record_anew();
        let (had_failed, asked_level) = (self.block == Block::Failed, self.isolation);
        self.autocommit = run.commit && matches!(self.block, Block::None | Block::Implicit);
        self.observe_begin(portal);
        let audited = self.audit_begin(portal);
        let counting = self.count_begin(portal, before);
        let mut recorder = Recorder::new(sink, self.node.digest_key);
        let context = self.observer.context();
        let round_trips = self.shared.round_trips.clone();
        let mut sources = std::mem::take(&mut self.read_sources);
        let result = {
            let executing = pin!(self.execute_with_retries(portal, run, &mut recorder));
            round_trips.scope(trace::scope(context, sources.collect(TABLE_PREFIX, executing))).await
        };
        if !sources.replicas().is_empty() {
            self.shared.note_read(&mut sources, self.node.coordinator.clock().physical());
        }
        self.read_sources = sources;
        let result = match result {
            Err(error) if self.shared.builds.is_used() => Err(boxed(self.stop_builds(error)).await),
            result => result,
        };
        let result = result
            .map_err(|error| sql::error_without_secrets(self.explained(error), portal.prepared.as_sent()));
        if !matches!(result, Ok(Completion::CopyIn)) {
            self.shared.cancel.end();
            if let Some(tx) = self.tx.as_mut().filter(|_| self.block == Block::Explicit) {
                tx.for_commit().note_pause();
                if let Some(fencing) = tx.fence_exported_snapshot() {
                    fencing.await;
                }
            }
        }
        self.shared.show_build(None);
        self.flush_notices(&mut recorder).await;
        let after = clock.monotonic();
        let took = after.saturating_sub(before);
        self.node.counters.seconds.observe(took);
        self.count_end(counting, portal, (took, run.max_rows), &result);
        if let Err(error) = &result {
            self.report_execution(Some(&portal.prepared), portal.plan.as_deref(), took, Some(error));
            self.leave_as_of(None);
            self.node.counters.errors.inc();
            if is_retryable(error) {
                self.note_shown_conflict(error, asked_level);
            }
            self.leave_replay();
            self.fail_block();
        }
        self.audit_end(audited, portal, &result);
        self.observe_end(portal, &result, (before, after));
        // A statement that a failed transaction rejects changes nothing.
        if !had_failed || result.is_ok() {
            self.note_run(portal, run, &result, recorder);
        }
        self.wait_for_unlock().await;
        result
    }

    async fn execute_with_retries(
        &mut self,
        portal: &mut Portal,
        run: Run,
        recorder: &mut Recorder<'_>,
    ) -> Result<Completion> {
        let Some(mut kind) = portal.kind() else { return Ok(Completion::Empty) };
        self.check_allowed(kind)?;
        self.shared.advisory.check_lease(&self.shared.cancel)?;
        if let Some(error) = self.shared.cancel.end_error() {
            return Err(error);
        }
        if self.log.replay_state != ReplayState::Complete
            && !matches!(kind, StatementKind::Commit | StatementKind::Rollback)
        {
            if let Some(completion) = self.leave_doomed_savepoint(portal, kind)? {
                return Ok(completion);
            }
            Box::pin(self.catch_up(portal)).await?;
        }
        if kind.is_transaction_control() {
            return self.control_once(portal, kind).await;
        }
        self.enter_block();
        let deadline = self.statement_deadline();
        if kind == StatementKind::Execute && matches!(portal.progress, Progress::New) {
            Box::pin(self.resolve_execute(portal)).await?;
            let Some(parsed) = &portal.prepared.parsed else { return Ok(Completion::Empty) };
            kind = parsed.kind();
            self.check_allowed(kind)?;
            if kind.is_transaction_control() {
                return self.control_once(portal, kind).await;
            }
        }
        if self.shared.limits().is_some() {
            Box::pin(self.wait_before_statement(kind, deadline)).await?;
        }
        if let Some(listed) = portal.prepared.listed.get().filter(|_| !portal.has_begun()) {
            listed.count_run();
        }
        loop {
            let mut output = Output::new(&mut *recorder, run.describe, &self.memory);
            let failure = match self.execute_once(portal, kind, run, deadline, &mut output).await {
                Ok(completion) => {
                    let sent = output.flush().await;
                    match sent.and_then(|()| recorder.end_repeat().map_err(client_gone)) {
                        Ok(()) => {
                            if let Some(tx) = &mut self.tx {
                                tx.statements += 1;
                            }
                            return Ok(completion);
                        }
                        Err(error) => error,
                    }
                }
                Err(failure) => failure,
            };
            if self.is_copying() {
                return Err(boxed(self.stop_copy(failure)).await);
            }
            if let StatementKind::Job(_) = kind {
                return Err(self.job_error(failure));
            }
            if recorder.differs() {
                return Err(self.results_differ());
            }
            let may_begin_anew = kind == StatementKind::Select && recorder.is_silent();
            if !(is_retryable(&failure) || may_begin_anew && self.may_repeat_stale(portal, &failure).await) {
                return Err(failure);
            }
            self.shared.notices.lock().clear();
            recorder.restart();
            let cancel = self.shared.cancel.clone();
            let duplicate = self.take_duplicate();
            let replayed =
                cancellable(&cancel, deadline, Box::pin(self.replay(failure, Some(&mut *portal)))).await;
            replayed.map_err(|error| self.doom(error, duplicate))?;
        }
    }

    /// Transaction control statements: a portal runs them once.
    async fn control_once(&mut self, portal: &mut Portal, kind: StatementKind) -> Result<Completion> {
        if !matches!(portal.progress, Progress::New) {
            return Err(portal.cannot_run());
        }
        let completion = self.control(&portal.prepared.clone(), kind).await?;
        portal.progress = Progress::Done;
        Ok(completion)
    }

    async fn execute_once(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        run: Run,
        deadline: Option<Instant>,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        let cancel = self.shared.cancel.clone();
        // A one-row change that is a transaction of its own runs at the leaseholder. Once it is sent, it cannot be
        // cancelled.
        if run.commit && self.may_push_down(portal, kind) {
            let pushed = cancellable(&cancel, deadline, pin!(self.push_down(portal))).await?;
            if let Some(pushed) = pushed {
                match Box::pin(self.run_pushed(portal, pushed, output)).await {
                    Err(error)
                        if super::statements::single_row::must_run_at_gateway(&error)
                            && self.shared.advisory.rewind() =>
                    {
                        self.recorded.rewind()
                    }
                    Ok(completion) => {
                        output.sink.stop();
                        return Ok(completion);
                    }
                    failed => return failed,
                }
            }
        }
        let done = cancellable(&cancel, deadline, pin!(self.start_portal(portal, kind, run, output))).await;
        self.leave_as_of(Some(&mut *portal));
        let completion = done?;
        let ended = !matches!(completion, Completion::Suspended | Completion::CopyIn);
        if run.commit && ended && self.block == Block::Implicit {
            if output.sink.must_repeat() {
                // The run that commits must repeat the results that an earlier run has sent.
                let sent = output.flush().await;
                sent.and_then(|()| output.sink.end_repeat().map_err(client_gone))?;
            }
            self.commit().await?;
            output.sink.stop();
        }
        Ok(completion)
    }

    pub(super) async fn start_portal(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        self.enter_as_of(portal).await?;
        if kind.needs_snapshot() {
            if self.tx.is_none()
                && matches!(portal.progress, Progress::New)
                && self.staleness_allowed().is_some()
            {
                self.ensure_tx_for(kind).await?;
            }
            if self.reads_stale() {
                self.admit_stale_answer(kind)?;
            }
        }
        if let Progress::New = portal.progress {
            self.begin_usage();
            let ended = self.open_portal(portal, kind, run, output).await?;
            if self.note_usage() {
                boxed(self.secure_result()).await?;
            }
            if let Some(completion) = ended {
                portal.progress = Progress::Done;
                return Ok(completion);
            }
        }
        Box::pin(self.stream(portal, run, output)).await
    }

    /// Starts a portal. Returns the completion of a statement that has ended; otherwise the portal has rows now.
    pub(super) async fn open_portal(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Result<Option<Completion>> {
        if kind.needs_snapshot() {
            self.ensure_tx_for(kind).await?;
            self.keep_snapshot(kind).await?;
            if portal.sees.is_none() {
                self.renew_snapshot()?;
            }
            if !self.log.contested.is_empty()
                && matches!(kind, StatementKind::Ddl(_) | StatementKind::Utility(sql::Utility::Do))
            {
                Box::pin(self.queue_for_replay()).await?;
            }
            if let Some(tx) = &mut self.tx {
                match portal.sees {
                    Some(mark) => tx.resume_statement(mark),
                    None => tx.begin_statement()?,
                }
                if kind == StatementKind::Declare && !self.autocommit {
                    boxed(tx.take_cursor_snapshot(&self.node)).await?;
                }
                if tx.has_moved() {
                    Box::pin(tx.follow_catalog()).await?;
                }
            }
        }
        if matches!(kind, StatementKind::Ddl(_) | StatementKind::Utility(_))
            && let Some(tag) = portal.prepared.parsed.as_ref().and_then(sql::Parsed::event_tag)
        {
            self.announce_start(tag).await?;
        }
        let told = !run.describe && portal.prepared.reads_as_of();
        let described = told.then(|| portal.prepared.last_bound()).flatten();
        let bound = loop {
            let bound = match portal.prepared.has_past_source() {
                true => self.bind_with_past_source(&portal.prepared, Some(&portal.params)).await?,
                false => self.bind_prepared(&portal.prepared).await?,
            };
            match self.bind_partitions(&bound, portal.values())? {
                Some(chosen) if !boxed(self.lock_weakly(&chosen)).await? => break chosen,
                None if bound.query.is_some() || !boxed(self.lock_for(&bound)).await? => break bound,
                _ => {}
            }
        };
        if let Some(described) = described
            && !described.gives_the_same(&bound)
        {
            // The client would misread the rows, because it was told other column types.
            portal.prepared.keep(&described);
            return Err(Error::unsupported(
                "AS OF SYSTEM TIME at a time when the result had other columns than described",
            ));
        }
        self.open_bound(portal, kind, bound, run, output).await
    }

    /// The same for a statement that is bound, and has begun in the transaction.
    pub(super) async fn open_bound(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        bound: Arc<Bound>,
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Result<Option<Completion>> {
        portal.plan.clone_from(&bound.query);
        self.check_writable(kind, &bound)?;
        bound.check_privileges()?;
        self.check_past_lookups(&bound)?;
        self.lock_weakly_to_run(&bound).await?;
        if portal.sees.is_some()
            && let Some(tx) = self.tx.as_mut().filter(|tx| portal.savepoints < tx.savepoints.len())
        {
            tx.keep_dependences();
        }
        self.expect_writes(kind);
        if self.situation().locks_before_scan() {
            boxed(self.lock_before_scan(&bound)).await?;
        }
        let Some(query) = bound.query.clone() else {
            let watched = self.watch_command(&portal.prepared);
            let completion = self.utility(portal, kind, &bound, run, output).await;
            self.tx.iter_mut().for_each(|tx| tx.return_to_kept_snapshot());
            let completion = completion.map_err(|error| match &portal.prepared.parsed {
                Some(parsed) => parsed.locate(error),
                None => error,
            })?;
            if let (Some(command), Some(statement)) = (&watched, &bound.statement) {
                self.announce_end(command, statement).await?;
            }
            return Ok((!matches!(portal.progress, Progress::Open(_))).then_some(completion));
        };
        if self.tx.as_ref().is_some_and(Tx::is_as_of) {
            Box::pin(self.check_rows_are_kept(&query)).await?;
        }
        if let Some(rows) = self.read_plainly(&bound, portal).await? {
            return Ok(self.hand_out(rows, bound, portal, run, output));
        }
        Box::pin(self.open_query(portal, kind, bound, query, output)).await
    }

    /// Starts the program or the operators of a query. One that writes runs to its end.
    async fn open_query(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
        bound: Arc<Bound>,
        query: Arc<Query>,
        output: &mut Output<'_, '_>,
    ) -> Result<Option<Completion>> {
        let mut state = self.statement_state(portal.values().clone())?;
        let query = self.plan_for(query, &portal.prepared.custom_tries, &state)?;
        if bound.query.as_ref().is_some_and(|generic| !Arc::ptr_eq(generic, &query)) {
            portal.plan = Some(query.clone());
            if let Some(listed) = portal.prepared.listed.get() {
                listed.count_custom_plan();
            }
        }
        self.pass_cursors(&query, portal, &state)?;
        let mut running = Running::new(query.clone()).with_program(self.program(&bound).cloned());
        let tag = Tag::Counted(kind.command_tag());
        if !query.writes || is_locking_select(kind) {
            let rows = PortalRows::of(Source { running, state }, bound, tag);
            portal.progress = Progress::Open(Box::new(rows));
            return Ok(None);
        }
        // A statement that writes runs to its end; its rows wait in the portal.
        let mut cx = self.cx(&mut state)?;
        let (rows, memory) = run_to_end(&mut running, &mut cx).await?;
        if bound.fields.is_none() {
            output.no_columns();
            return Ok(Some(Completion::Done(format!("{} {}", kind.command_tag(), state.affected))));
        }
        portal.progress = Progress::Open(Box::new(PortalRows::ready(rows, Some(memory), bound, tag)));
        Ok(None)
    }

    /// Sends rows of a portal, up to the limit.
    async fn stream(
        &mut self,
        portal: &mut Portal,
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        let bound = match &portal.progress {
            Progress::Open(rows) => rows.bound.clone(),
            _ => return Err(portal.cannot_run()),
        };
        self.describe_output(&bound, portal.formats(bound.width()), output);
        portal.resume(self.tx.as_mut());
        // W8: the client may have learnt of later commits.
        self.tx.iter_mut().for_each(|tx| tx.end_shared_snapshot());
        let Progress::Open(rows) = &mut portal.progress else { return Err(portal.cannot_run()) };
        let may_send = rows.may_send();
        let max = if run.max_rows == 0 { u64::MAX } else { run.max_rows as u64 };
        let (mut given, is_feed) = (0, rows.is_feed());
        if is_feed {
            Box::pin(output.send_now()).await?;
        }
        while let Some(batch) =
            rows.next(max - given, TxHandle::of(&mut self.tx, &mut self.portals), &self.node).await?
        {
            given += batch.len() as u64;
            output.push(batch, may_send).await?;
            if output.has_sent_all() {
                // W8: a client that stops reading knows that the next calls have not begun.
                self.tx.iter_mut().for_each(|tx| tx.end_shared_snapshot());
            }
            if is_feed {
                Box::pin(output.send_now()).await?;
            }
            if given == max {
                portal.suspend(self.tx.as_mut());
                return Ok(Completion::Suspended);
            }
        }
        Ok(Completion::Done(match rows.tag {
            Tag::Counted(tag) => format!("{tag} {given}"),
            Tag::Plain(tag) => tag.to_owned(),
        }))
    }

    /// Passes the columns to the output.
    pub(super) fn describe_output(
        &mut self,
        bound: &Bound,
        formats: Vec<Format>,
        output: &mut Output<'_, '_>,
    ) {
        let Some(fields) = &bound.fields else { return output.no_columns() };
        let settings = self.shared.change_settings(|s| s.format_at(self.began));
        output.columns(fields, formats, &settings);
        if output.has_objects() {
            output.name_objects(self.session_catalog());
        }
    }

    /// Forgets the non-deterministic values of the last statement. A log or a portal may still have them.
    pub(super) fn record_anew(&mut self) {
        match Arc::get_mut(&mut self.recorded) {
            Some(recorded) => *recorded = RecordedValues::default(),
            None => self.recorded = Arc::default(),
        }
    }

    /// Begins an implicit transaction block unless there is a block.
    pub(super) fn enter_block(&mut self) {
        if self.block == Block::None {
            self.block = Block::Implicit;
            self.began = self.shared.begin_transaction(|| self.node.now());
            let (read_only, follower) =
                self.shared.change_settings(|s| (s.cached().read_only, s.cached().follower_reads));
            let follower = follower && !self.shared.is_logging_in();
            let a_little_ago = || Timestamp::new(self.node.env.clock().wall(), 0).sub(FOLLOWER_READ_LAG);
            self.read_at = follower.then(a_little_ago);
            self.follower_ts = self.read_at;
            let is_standby = self.node.is_standby();
            if is_standby != self.shared.is_on_standby() {
                self.shared.set_on_standby(is_standby);
            }
            self.shared.set_read_only(read_only || follower || is_standby);
            self.choose_isolation();
            self.begin_log();
            self.shared.begin_frame();
        }
    }

    /// Begins the transaction of the current block unless it has begun.
    pub(super) async fn ensure_tx(&mut self) -> Result<()> {
        if let Some(token) = self.unreached_token() {
            boxed(self.reach_token(token)).await?;
        }
        if self.tx.is_none() {
            let first = self.first_attempt.take();
            if first.is_some() {
                self.shared.counters.retry();
            }
            let moment = match (self.read_at, self.log.stay_at) {
                (Some(past), _) => ReadsAt::AsOf(past),
                (None, Some(shown)) => ReadsAt::Shown(shown),
                (None, None) => ReadsAt::Now,
            };
            if moment == ReadsAt::Now && !self.doubts_quorum() {
                self.tx = Tx::begin_at_once(&self.node.catalog, &self.memory, first)
                    .filter(|tx| self.shared.temporary_commits.are_in(&tx.catalog));
            }
            if self.tx.is_none() {
                Box::pin(self.begin_tx(first, moment)).await?;
            }
            let may_defer = self.situation().defers_counters();
            if let Some(tx) = &mut self.tx {
                // SB3: the node may have learnt of a demotion only now.
                if tx.catalog.is_standby() {
                    self.shared.set_read_only(true);
                }
                self.shared.set_txn(tx.txn().id());
                tx.row_locks.last_txn = self.last.take();
                tx.writes.defers_nothing = !may_defer;
                if let Some(bytes) = self.shared.limits().and_then(|limits| limits.write_buffer_bytes()) {
                    tx.spill_beyond(bytes);
                }
                tx.set_isolation(self.shared.isolation_in_effect());
            }
        }
        Ok(())
    }

    async fn begin_tx(&mut self, first: Option<txn::FirstAttempt>, moment: ReadsAt) -> Result<()> {
        let staleness = self.staleness_allowed();
        if let Some(limit) = staleness
            && self.begin_stale_tx(limit).await?
        {
            return Ok(());
        }
        if let Some(read_ts) = self.read_at {
            self.wait_until_past(read_ts).await?;
            self.follow_privileges().await;
        }
        let begun = self.new_tx(first, moment).await;
        // The node may have noticed the cut only now.
        if let Some(limit) = staleness
            && begun.as_ref().is_err_and(|error| error.code() == sqlstate::CANNOT_CONNECT_NOW)
            && self.begin_stale_tx(limit).await?
        {
            return Ok(());
        }
        let mut tx = begun?;
        if tx.is_as_of() && !self.shared.is_read_only() {
            self.adopt_imported_snapshot(&mut tx).await?;
        }
        self.tx = Some(tx);
        Ok(())
    }

    /// Like `ensure_tx`, but SHOW RANGES also works when the catalog's range is unavailable, which is when it is
    /// needed most. It then runs without a transaction, with the last known catalog.
    pub(super) async fn ensure_tx_for(&mut self, kind: StatementKind) -> Result<()> {
        match self.ensure_tx().await {
            Err(error)
                if kind == StatementKind::Utility(sql::Utility::ShowRanges)
                    && error.code() == sqlstate::CANNOT_CONNECT_NOW =>
            {
                Ok(())
            }
            begun => begun,
        }
    }

    /// Before a transaction that reads the past: it needs the privileges of the present too.
    pub(super) async fn follow_privileges(&mut self) {
        if self.shared.change_settings(|settings| settings.cached().enforce_privileges)
            && let Some(reading) = self.node.follow_catalog()
        {
            reading.await;
        }
    }

    /// The catalog as the session sees it now.
    pub(super) fn session_catalog(&mut self) -> SessionCatalog {
        self.catalog_and_rights().0
    }

    pub(super) fn catalog_and_rights(&mut self) -> (SessionCatalog, Arc<Rights>) {
        let versions = self.versions();
        // The `local` numbers are unique only within one transaction, so a catalog with local changes is not cached.
        if let Some((cached, catalog, rights)) = &self.catalog
            && *cached == versions
            && versions.local == 0
            && self.tx.as_ref().is_none_or(|tx| tx.catalog.version == catalog.snapshot.version)
        {
            return (catalog.clone(), rights.clone());
        }
        let (present, past) = match &self.tx {
            Some(tx) if tx.is_as_of() => (self.node.catalog.latest(), Some(tx.catalog.clone())),
            Some(tx) => (tx.catalog.clone(), None),
            None => (self.node.catalog.latest(), None),
        };
        let snapshot = past.as_ref().unwrap_or(&present).clone();
        let (fast, identity) = self.shared.change_settings(|s| (s.cached().clone(), s.identity().clone()));
        let (user, database) = (identity.current(), self.shared.database);
        let rights = Rights::new(present, past, database, (user.id, &user.name), fast.enforce_privileges);
        let client = ClientRoles { session: identity.session.id, role: self.shared.outer_role() };
        let rights = Arc::new(rights.of_client(client).unforced(self.is_unforced));
        let name = &rights.user.role.name;
        let catalog =
            SessionCatalog::new(snapshot, database, name, &fast.search_path, self.shared.temporary());
        let catalog = catalog.with_rights(rights.clone()).with_compatibility(fast.compatibility);
        self.catalog = Some((versions, catalog.clone(), rights.clone()));
        (catalog, rights)
    }

    /// The session as the expressions of a statement see it.
    pub(super) fn statement_session(&mut self) -> Arc<StatementSession> {
        let (catalog, rights) = self.catalog_and_rights();
        // In a transaction AS OF SYSTEM TIME, now() is the time that it reads. A stale one has not asked for that, and
        // must not find that an expired row is still valid.
        let as_of = self.tx.as_ref().filter(|tx| tx.is_as_of());
        let is_as_of = as_of.is_some();
        let past = as_of.filter(|tx| !tx.is_stale()).map(|tx| to_postgres(tx.read_ts().wall));
        let began = past.unwrap_or(self.began);
        let begun = past.unwrap_or_else(|| self.recorded.begun(|| self.node.now()));
        let format = self.shared.change_settings(|settings| settings.format_at(began));
        let deferred = self.tx.as_ref().map_or_else(Arc::default, |tx| tx.effects.deferred.clone());
        let mut session = StatementSession::new(
            &self.node,
            &self.shared,
            catalog,
            rights,
            deferred,
            format,
            began,
            begun,
            self.situation().read_locking(),
            self.recorded.clone(),
        );
        session.semantics = self.nesting.semantics;
        session.is_as_of = is_as_of;
        session.is_in_block = self.block == Block::Explicit;
        session.shares_snapshot = self.nesting.shares_snapshot;
        session.has_written = self.tx.as_ref().is_some_and(|tx| tx.txn().has_writes());
        // The mode ends with the savepoint in which it was set.
        session.only_reads = self.shared.is_read_only()
            && self
                .tx
                .as_ref()
                .is_some_and(|tx| tx.is_as_of() || tx.has_only_read() && tx.savepoints.is_empty());
        session.snapshot = self.tx.as_ref().map(|tx| tx.snapshot.clone());
        session.takes_locks = self.tx.as_ref().is_some_and(|tx| !tx.is_detached && !tx.is_as_of());
        session.committed_catalog = self.tx.as_ref().and_then(|tx| tx.catalog_below_changes());
        Arc::new(session)
    }

    /// The state for the execution of a statement.
    pub(crate) fn statement_state(&mut self, params: Arc<[Datum]>) -> Result<StatementState> {
        let session = self.statement_session();
        let node_bytes = self.node.memory.bytes_max();
        let (work_mem, hash_mem) = self
            .shared
            .change_settings(|settings| (settings.cached().work_mem, settings.cached().hash_mem(node_bytes)));
        let calls = Calls::new(&Languages, self.nesting.depth);
        let mut state = StatementState::new(params, session, self.memory.clone(), calls, work_mem);
        state.hash_mem = hash_mem;
        state.work = self.transition_rows();
        state.past_source = self.past_source.clone();
        Ok(state)
    }

    /// Returns 25006 for statements that a read-only transaction does not allow.
    fn check_writable(&mut self, kind: StatementKind, bound: &Bound) -> Result<()> {
        if !self.shared.is_read_only() {
            return Ok(());
        }
        let creates_table = |statement: &Statement| matches!(statement, Statement::CreateTableAs(_));
        match (&bound.statement, &bound.query) {
            // A query that another statement runs is checked when it begins.
            (_, Some(query)) if query.writes => self.statement_session().check_query_is_allowed(query),
            (Some(Statement::Copy(copy)), _) => match &copy.what {
                CopyWhat::From { table, .. } if !self.statement_session().may_write_in(table.schema) => {
                    Err(read_only::refused("COPY FROM"))
                }
                _ => Ok(()),
            },
            (Some(Statement::Explain(explain)), _)
                if explain.analyze && creates_table(&explain.statement) =>
            {
                Err(read_only::refused("CREATE TABLE AS"))
            }
            (Some(statement), _) if creates_table(statement) => Err(read_only::refused("CREATE TABLE AS")),
            _ if matches!(kind, StatementKind::Ddl(_)) => Err(read_only::refused(kind.command_tag())),
            _ => Ok(()),
        }
    }
}

fn is_locking_select(kind: StatementKind) -> bool {
    // Rows are locked one by one: a SELECT … FOR UPDATE with a row limit locks only the rows that it has returned. If
    // its WITH modifies data, `Running` executes that part before the first row.
    kind == StatementKind::Select
}
