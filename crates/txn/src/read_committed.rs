//! READ COMMITTED: a snapshot and a read set for each statement. docs/internals/isolation.md has the invariants.
//!
//! ```text
//!   read               at                 a refresh validates it    the commit validates it
//!   plain              the statement's    yes                       no
//!   any other          the statement's    yes                       by a guard
//!   within a check     now                no                        by a guard
//! ```
//! The fields `view` and `reads` of a [`Transaction`] are those of its current statement. Those of cursors and of
//! outer statements wait in [`Statements`].

use std::collections::BTreeMap;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{GetRequest, GuardKind, LockOptions, LockStrength, LockWait, ReadOptions, Request, Response};

use crate::buffer;
use crate::error::Error;
use crate::memory::Memory;
use crate::read::GetOptions;
use crate::read_set::{ReadSet, is_successor};
use crate::transaction::Transaction;
use crate::view::{ReadMode, View};

/// What a statement sees, kept for later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementMark {
    writes: buffer::StatementMark,
    /// The number of its snapshot, under READ COMMITTED.
    statement: Option<u64>,
}

/// The state to which a statement returns before it runs again.
#[derive(Debug)]
pub struct RestartPoint {
    sees: buffer::StatementMark,
    savepoint: buffer::Savepoint,
}

impl RestartPoint {
    /// The writes that a restart discards are those after this savepoint.
    pub fn savepoint(&self) -> buffer::Savepoint {
        self.savepoint
    }
}

/// The statements of a READ COMMITTED transaction that have begun, and may continue.
#[derive(Default)]
pub(crate) struct Statements {
    current: Statement,
    last_number: u64,
    suspended: BTreeMap<u64, (Statement, Seen)>,
    /// The kept snapshot, while the current statement has [left it](Transaction::has_left_snapshot).
    kept: Option<Seen>,
}

/// A snapshot that is not in use, with what was read there.
struct Seen {
    view: View,
    reads: ReadSet,
    memory: Option<Box<Memory>>,
}

#[derive(Default)]
struct Statement {
    number: u64,
    /// Its first read_ts: it must see what was acknowledged before (RC1).
    began: Option<Timestamp>,
    /// The number of marks that refer to it.
    marks: u32,
    /// See [`Transaction::guard_all_reads`].
    guards_all: bool,
}

impl Statements {
    /// `began` is the snapshot of a statement that is under way.
    pub fn begun_at(began: Option<Timestamp>) -> Statements {
        Statements { current: Statement { began, ..Statement::default() }, ..Statements::default() }
    }

    /// See [`Transaction::guard_all_reads`].
    pub fn guards_all(&self) -> bool {
        self.current.guards_all
    }

    /// The kept snapshot, if the current statement has left it.
    pub fn left_snapshot(&self) -> Option<&View> {
        self.kept.as_ref().map(|kept| &kept.view)
    }
}

impl Transaction {
    /// The current statement reads as under SERIALIZABLE: at one snapshot, and the commit validates all of its reads.
    /// That is never the kept snapshot.
    pub fn guard_all_reads(&mut self) {
        if self.keeps_snapshot() && !self.validates_statement() {
            self.end_check();
            self.leave_kept_snapshot(self.nothing_seen());
        }
        if let Some(statements) = &mut self.level.statements {
            statements.current.guards_all = true;
        }
    }

    /// Marks the current statement, so that a cursor can later continue with what it sees now.
    pub fn mark_statement(&mut self) -> StatementMark {
        let statement = self.level.statements.as_mut().map(|statements| {
            statements.current.marks += 1;
            statements.current.number
        });
        StatementMark { writes: self.buffer.mark_statement(), statement }
    }

    /// Continues a marked statement after statements inside of it, and removes the mark.
    pub fn return_to(&mut self, mark: StatementMark) {
        self.buffer.return_to(mark.writes);
        self.switch_to(mark.statement);
        if let Some(statements) = &mut self.level.statements
            && mark.statement == Some(statements.current.number)
        {
            statements.current.marks = statements.current.marks.saturating_sub(1);
        }
    }

    pub(crate) fn resume(&mut self, mark: StatementMark) {
        self.buffer.resume_statement(mark.writes);
        self.switch_to(mark.statement);
    }

    /// Under READ COMMITTED: the next read takes a new snapshot.
    pub(crate) fn next_statement(&mut self) {
        self.level.has_lost_row = false;
        self.end_check();
        let Some(statements) = &mut self.level.statements else { return };
        statements.last_number += 1;
        let next = Statement { number: statements.last_number, ..Statement::default() };
        self.replace_statement(next, self.nothing_seen());
    }

    fn switch_to(&mut self, number: Option<u64>) {
        self.end_check();
        let found = number
            .zip(self.level.statements.as_mut())
            .and_then(|(number, all)| all.suspended.remove(&number));
        if let Some((statement, seen)) = found {
            self.replace_statement(statement, seen);
            self.publish_view();
        }
    }

    fn replace_statement(&mut self, next: Statement, mut seen: Seen) {
        let (is_kept, has_own_snapshot) = (self.keeps_snapshot(), next.guards_all);
        let Some(statements) = &mut self.level.statements else { return };
        let last = std::mem::replace(&mut statements.current, next);
        let kept = statements.kept.take().filter(|_| is_kept);
        if !is_kept {
            seen = self.swap_seen(seen);
        } else {
            let of_last = kept.map_or(self.nothing_seen(), |kept| self.swap_seen(kept));
            let of_next = std::mem::replace(&mut seen, of_last);
            if has_own_snapshot {
                self.leave_kept_snapshot(of_next);
            }
        }
        if let Some(statements) = self.level.statements.as_mut().filter(|_| last.marks > 0) {
            statements.suspended.insert(last.number, (last, seen));
        }
    }

    fn leave_kept_snapshot(&mut self, own: Seen) {
        let kept = self.swap_seen(own);
        if let Some(statements) = &mut self.level.statements {
            statements.kept = Some(kept);
        }
    }

    fn swap_seen(&mut self, next: Seen) -> Seen {
        Seen {
            view: std::mem::replace(&mut self.view, next.view),
            reads: std::mem::replace(&mut self.reads, next.reads),
            memory: std::mem::replace(&mut self.ahead.memory, next.memory),
        }
    }

    fn nothing_seen(&self) -> Seen {
        let reads = ReadSet::new(self.coordinator.settings.read_set_spans_max);
        Seen { view: View::default(), reads, memory: None }
    }

    /// A snapshot was taken.
    pub(crate) fn note_snapshot(&mut self, read_ts: Timestamp) {
        if let Some(statements) = &mut self.level.statements {
            statements.current.began.get_or_insert(read_ts);
        }
    }

    /// When the statement began, if leaseholders are to ignore versions that they know to be newer.
    pub(crate) fn statement_began(&self) -> Option<Timestamp> {
        let has_own_snapshot = !self.keeps_snapshot() || self.has_left_snapshot();
        self.level.statements.as_ref().filter(|_| has_own_snapshot && !self.is_checking())?.current.began
    }

    /// Until [`Transaction::end_check`], a READ COMMITTED transaction reads the latest commits, as the check of a
    /// constraint must. Each of these reads is guarded from its own timestamp. Checks do not nest.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn begin_check(&mut self) -> Result<(), Error> {
        if self.rules().checks_latest { self.read_latest(true) } else { Ok(()) }
    }

    pub(crate) fn read_latest(&mut self, is_check: bool) -> Result<(), Error> {
        self.end_check();
        self.snapshot()?;
        self.level.mode = ReadMode::Latest { own: std::mem::take(&mut self.view), is_check };
        if let Some(shared) = self.ahead.shared_checks.upgrade().filter(|_| is_check) {
            self.view = *shared;
        }
        self.snapshot().map(drop).inspect_err(|_| self.end_check())
    }

    /// Returns to the statement's snapshot.
    pub fn end_check(&mut self) {
        if let ReadMode::Latest { own, .. } = std::mem::take(&mut self.level.mode) {
            self.view = own;
        }
    }

    pub(crate) fn is_checking(&self) -> bool {
        matches!(self.level.mode, ReadMode::Latest { .. })
    }

    /// Records a read, with the guard that it needs under READ COMMITTED.
    pub(crate) fn track(&mut self, span: Span, guard: Option<GuardKind>) {
        if self.note_read(&span, guard) {
            self.reads.add(span);
        }
    }

    /// The same for many spans.
    pub(crate) fn track_all(&mut self, mut spans: Vec<Span>, guard: Option<GuardKind>) {
        spans.retain(|span| self.note_read(span, guard.clone()));
        self.reads.add_all(spans);
    }

    /// Records a read, but not in the read set. Returns whether it belongs there.
    fn note_read(&mut self, span: &Span, guard: Option<GuardKind>) -> bool {
        if self.is_fixed() || self.drops_reads() {
            return false;
        }
        self.footprint.note(&span.start);
        if !self.rules().validates_reads {
            let guard = if self.validates_statement() { Some(GuardKind::Unchanged) } else { guard };
            if let Some(kind) = guard {
                self.guard(span.clone(), kind);
            }
        }
        if self.is_checking() {
            self.end_shared_snapshot();
            return false;
        }
        true
    }

    /// Records the read of a row that has just been locked.
    pub(crate) fn track_locked(&mut self, key: &Key, strength: LockStrength) {
        // Others may change such a row, but not its key.
        let kind = if strength == LockStrength::KeyShare { GuardKind::Present } else { GuardKind::Unchanged };
        self.track(Span::point(key.clone()), Some(kind));
        if !self.validates_statement() {
            self.guard_lock(key);
        }
    }

    /// The same for many rows. Consecutive keys share a span, so that a mass change needs few guards.
    pub(crate) fn track_all_locked(&mut self, keys: &[&Key], strength: LockStrength) {
        for run in keys.chunk_by(|a, b| is_successor(a, b)) {
            match run {
                [first, .., last] if strength != LockStrength::KeyShare && !self.validates_statement() => {
                    self.track(Span::new(Key::clone(first), last.next()), Some(GuardKind::Unchanged));
                    run.iter().for_each(|key| self.guard_lock(key));
                }
                _ => run.iter().for_each(|key| self.track_locked(key, strength)),
            }
        }
    }

    /// Records that a locking read has found no row. Only a check depends on that.
    pub(crate) fn track_absent(&mut self, key: &Key) {
        let is_check = matches!(self.level.mode, ReadMode::Latest { is_check: true, .. });
        self.track(Span::point(key.clone()), is_check.then_some(GuardKind::Unchanged));
    }

    /// Under READ COMMITTED: locks rows that the statement has read. Returns the newest versions of those that differ
    /// from its snapshot, which it keeps (RC1).
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn lock_and_compare(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Vec<(Key, Option<Bytes>)>, Error> {
        if keys.is_empty() || self.lock_in_snapshot(keys, lock).await?.is_some() {
            return Ok(Vec::new());
        }
        let newest = Box::pin(self.lock_latest(keys, lock)).await?;
        let seen = Box::pin(self.read_exactly(keys, None)).await?;
        let (mut changed, upto) = (Vec::new(), self.buffer.read_sequence(buffer::OwnWrites::BeforeStatement));
        for ((key, newest), seen) in keys.iter().zip(newest).zip(seen) {
            if newest != seen && self.buffer.get(key, upto)?.is_none() {
                changed.push((key.clone(), newest));
            }
        }
        Ok(changed)
    }

    /// Locks rows and reads them. `None` if one of them has a version above the snapshot.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn lock_in_snapshot(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        self.level.mode = ReadMode::Pinned;
        let got = self.get_unboxed(keys, GetOptions::locking(lock)).await;
        self.end_check();
        match got {
            Err(Error::Conflict { .. }) => Ok(None),
            got => got.map(Some),
        }
    }

    /// Locks rows, and reads their newest versions. The statement keeps its snapshot (RC1).
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn lock_latest(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        self.read_latest(false)?;
        let got = self.get_unboxed(keys, GetOptions::locking(lock)).await;
        self.end_check();
        got
    }

    /// The stored values at read_ts, without an uncertainty interval. The read is not recorded.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn read_exactly(
        &mut self,
        keys: &[Key],
        lock: Option<LockOptions>,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        match self.read(lock, true, |read| Request::Get(GetRequest { keys: keys.to_vec(), read })).await? {
            Response::Get(found) if found.len() == keys.len() => Ok(found),
            _ => Err(crate::read::unexpected("get")),
        }
    }

    /// Frees keys whose rows were there at `seen_ts`, and have gone while this transaction waited for their locks. Keys
    /// that it has written stay locked.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn unlock_vacated(
        &mut self,
        vacated: Vec<Key>,
        seen_ts: Timestamp,
        lock: LockOptions,
    ) -> Result<(), Error> {
        let keys = self.unwritten(&vacated, buffer::OwnWrites::All)?;
        if keys.is_empty() || lock.wait == LockWait::SkipLocked {
            return Ok(());
        }
        // SKIP LOCKED frees each row that has changed since its read_ts. No other request frees single keys.
        let skipping = LockOptions { wait: LockWait::SkipLocked, ..lock };
        let request = |read| {
            let read = ReadOptions { read_ts: seen_ts, uncertainty_limit: seen_ts, ..read };
            Request::Get(GetRequest { keys: keys.clone(), read })
        };
        self.read(Some(skipping), true, request).await.map(|_| ())
    }

    /// Call this before the current statement writes. End it with [`Transaction::end_restarts`].
    pub fn restart_point(&mut self) -> RestartPoint {
        RestartPoint { sees: self.buffer.mark_statement(), savepoint: self.buffer.savepoint() }
    }

    /// Discards the writes and reads of the current statement, and moves its snapshot to now. It keeps its locks, and
    /// the end of its uncertainty interval.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn restart_statement(&mut self, point: &RestartPoint) -> Result<(), Error> {
        self.end_check();
        self.buffer.rollback_to(point.savepoint);
        self.undo_deferred(point.savepoint);
        self.buffer.resume_statement(point.sees);
        self.forget_guards_since(point.savepoint);
        if !self.keeps_snapshot() || self.has_left_snapshot() {
            self.reads = ReadSet::new(self.coordinator.settings.read_set_spans_max);
            self.view.snapshot = None;
        }
        self.coordinator.metrics.statement_restarts.inc();
        base::sometimes!("a statement ran again under READ COMMITTED");
        self.snapshot().map(drop)
    }

    /// The statement will not run again.
    pub fn end_restarts(&mut self, point: RestartPoint) {
        self.buffer.release(point.savepoint);
        self.buffer.unpin(point.sees.sequence());
    }
}
