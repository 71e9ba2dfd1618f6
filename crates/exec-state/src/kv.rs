//! [`Txn`]: a transaction whose operations return SQL errors.
//!
//! All errors of the transaction layer become SQL errors here. A conflict travels in its error, see
//! [`crate::error::conflict_of`].

mod ahead;
mod deferred;
mod postponed;
mod read_committed;
mod row_identity;
mod snapshot_isolation;
mod span_scan;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Env;
use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use datum::Result;
use parking_lot::Mutex;
use proto::{LockOptions, LockPurpose, LockStrength, LockWait, Request, ScanRows, UnlockRequest};
use txn::{GetOptions, LeasedKey, OwnWrites, Savepoint, ScanOptions, ScanStream, StatementMark, Transaction};

use self::postponed::Postponed;
pub use self::postponed::{CheckOrigin, CheckScope, Constraint, SuspendedScope, TrySize};
pub use self::span_scan::SpanScan;
use crate::error::{from_commit, from_operation, from_txn, lock_timeout};
use crate::hot_rows::ReadKeys;
use crate::table_usage::TableUsage;

/// Locks that no statement requested are released after this time, because the client may be idle.
const GUARD_FOR: Duration = Duration::from_secs(1);
/// The maximum wait for a place in the read-modify-write queue of a row.
const QUEUE_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long to wait until the session's previous transaction has released its locks.
const UNLOCK_WAIT_MAX: Duration = Duration::from_secs(1);

/// See [`Txn::read_keys`].
const READ_KEYS_MAX: usize = 8;

/// Keys that the transaction has locked without being asked. `None` once a statement has requested a lock.
type GuardedKeys = Arc<Mutex<Option<Vec<Key>>>>;

/// What the functions of a session know about the snapshot of its transaction.
pub struct SharedSnapshot {
    /// The read timestamp.
    pub read_ts: Mutex<Timestamp>,
    /// Other transactions read at `read_ts` too, so it must not move in later statements.
    pub is_exported: AtomicBool,
    /// The exporting transaction will only read, so it can go on as one that reads the past.
    pub(crate) only_reads: AtomicBool,
    /// A function has returned `read_ts` in the current statement.
    pub(crate) is_shown: AtomicBool,
    /// The last result of pg_current_snapshot(), with its timestamp.
    pub(crate) ids: Mutex<Option<(Timestamp, Arc<Vec<u8>>)>>,
    /// What the client has read of the catalog.
    pub(crate) catalog_queries: Mutex<crate::state::CatalogQueries>,
}

/// A transaction whose operations return SQL errors.
pub struct Txn {
    inner: Transaction,
    /// The read timestamp, shared with the session.
    pub snapshot: Arc<SharedSnapshot>,
    /// The number of puts and deletes.
    pub writes: u64,
    /// Some of them are deletes.
    has_deleted: bool,
    /// How often writes were taken back.
    pub(crate) rollbacks: u64,
    /// See [`Txn::note_moved`].
    moved_rows: usize,
    /// See [`Txn::fence_exported_snapshot`].
    is_export_fenced: bool,
    /// The snapshot was taken for the current statement.
    fresh: bool,
    /// What it has read by key, see [`crate::hot_rows`].
    pub seen: ReadKeys,
    /// What the client's current statement has read and written.
    pub usage: TableUsage,
    /// It has read rows through the read-modify-write queue, see [`crate::rmw_prediction`].
    has_queued: bool,
    guarded: Option<GuardedKeys>,
    /// A statement has requested a lock.
    locks: bool,
    /// The value of `writes` when its only locks and writes were those of idempotency keys.
    only_keys_at: Option<u64>,
    /// The lock mode of a scan that has not started yet.
    scan_lock: Option<LockOptions>,
    /// The session's previous transaction, whose locks are released in the background.
    after: Option<TxnId>,
    /// The error 23505 for the client, if the last conflict is about a duplicate and no retry settles it (K2).
    pub duplicate: Option<datum::Error>,
    /// Locks are being freed after a rollback to a savepoint.
    pub is_unlocking: bool,
    /// The rows that scans without bounds have locked, see `exec_operators::dml::target_scan`.
    pub scan_locks: usize,
    /// It has read something that is not in the read set, so [`Txn::renew_if_unread`] does nothing.
    pub has_unlisted_reads: bool,
    /// Increments of counters may be left to the commit, see [`Txn::defer_update`].
    pub may_defer: bool,
    /// How many were.
    pub deferred_updates: u32,
    postponed: Postponed,
    /// While this is set, it gets the first keys that are read without a lock. See `exec_operators::triggers::lookups`.
    pub read_keys: Option<Vec<Key>>,
    /// The lookups of the triggers that fire now were read ahead. Like other reads of many keys, they queue for no row.
    pub has_guessed_keys: bool,
}

impl Txn {
    pub(crate) fn new(inner: Transaction) -> Txn {
        Txn {
            snapshot: Arc::new(SharedSnapshot {
                read_ts: Mutex::new(inner.read_ts().unwrap_or_default()),
                is_exported: AtomicBool::new(false),
                only_reads: AtomicBool::new(false),
                is_shown: AtomicBool::new(false),
                ids: Mutex::default(),
                catalog_queries: Mutex::default(),
            }),
            inner,
            writes: 0,
            has_deleted: false,
            rollbacks: 0,
            moved_rows: 0,
            is_export_fenced: false,
            fresh: false,
            seen: ReadKeys::default(),
            usage: TableUsage::default(),
            has_queued: false,
            guarded: None,
            locks: false,
            only_keys_at: None,
            scan_lock: None,
            after: None,
            duplicate: None,
            is_unlocking: false,
            scan_locks: 0,
            has_unlisted_reads: false,
            may_defer: true,
            deferred_updates: 0,
            postponed: Postponed::default(),
            read_keys: None,
            has_guessed_keys: false,
        }
    }

    /// The transaction itself, for code that knows no SQL errors.
    pub fn inner(&mut self) -> &mut Transaction {
        &mut self.inner
    }

    /// Sets the previous transaction of the session.
    pub fn follow(&mut self, last: Option<TxnId>) {
        self.after = last;
    }

    /// Before NOWAIT and SKIP LOCKED: waits until the session's previous transaction has released its locks.
    async fn wait_for_last_txn(&mut self, lock: LockOptions) {
        if !matches!(lock.wait, LockWait::Wait(_))
            && let Some(last) = self.after.take()
        {
            self.inner.coordinator().live().ended(last, UNLOCK_WAIT_MAX).await;
        }
    }

    /// Reads the newest versions, and locks them without being asked. The locks are released if the transaction takes
    /// long, unless a statement requests a lock meanwhile.
    pub async fn get_guarded(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        env: &Env,
    ) -> Result<Vec<Option<Bytes>>> {
        let got = self.inner.get(keys, Some(lock)).await;
        self.add_guarded(keys, env);
        self.note(got)
    }

    /// Locks a key in the same manner.
    pub async fn lock_guarded(&mut self, key: Key, lock: LockOptions, env: &Env) -> Result<()> {
        let locked = self.inner.lock(std::slice::from_ref(&key), lock).await;
        self.add_guarded(&[key], env);
        self.note(locked)
    }

    fn add_guarded(&mut self, keys: &[Key], env: &Env) {
        if self.locks || self.inner.has_holds() {
            return;
        }
        self.inner.forget_locks();
        let (txn, coordinator) = (self.inner.id(), self.inner.coordinator());
        let guarded = self.guarded.get_or_insert_with(|| {
            let guarded: GuardedKeys = Arc::new(Mutex::new(Some(Vec::new())));
            let (coordinator, keys_of_task) = (coordinator.clone(), guarded.clone());
            env.spawn("lent locks", async move {
                while !coordinator.live().ended(txn, GUARD_FOR).await {
                    let Some(keys) = keys_of_task.lock().as_mut().map(std::mem::take) else { return };
                    for key in keys {
                        // This releases all of the transaction's locks in the range of the key.
                        let request = UnlockRequest { txn, keys: vec![key], committed: None };
                        if let Err(error) = coordinator.sender().send(Request::Unlock(request)).await {
                            tracing::debug!(%txn, %error, "cannot release a lock early; it stays until its transaction ends");
                        }
                    }
                }
            });
            guarded
        });
        if let Some(guarded) = &mut *guarded.lock() {
            guarded.extend_from_slice(keys);
        }
    }

    /// A statement requests a lock: from now on all locks are kept until the end.
    fn keep(&mut self) {
        (self.locks, self.only_keys_at) = (true, None);
        self.keep_guarded();
    }

    /// The early release of unrequested locks would free the requested ones in their ranges too.
    fn keep_guarded(&self) {
        if let Some(guarded) = &self.guarded {
            *guarded.lock() = None;
        }
    }

    /// See [`Transaction::note_holds`].
    pub fn note_holds(&mut self, keys: &[Key]) -> Result<()> {
        self.keep_guarded();
        let noted = self.inner.note_holds(keys);
        self.note(noted)
    }

    /// See [`Transaction::has_only_holds`].
    pub fn has_only_holds(&self) -> bool {
        self.inner.has_only_holds()
    }

    /// After the statement that has exported the snapshot: the work that keeps later commits out of it (T1a).
    pub fn fence_exported_snapshot(&mut self) -> Option<proto::BoxFuture<'_, ()>> {
        if !self.snapshot.is_exported.load(Ordering::Relaxed)
            || std::mem::replace(&mut self.is_export_fenced, true)
        {
            return None;
        }
        Some(Box::pin(self.inner.coordinator().fence_commits()))
    }

    /// Rows are about to be read by key, without a lock.
    fn note_keys(&mut self, keys: &[Key]) {
        if let Some(first) = keys.first() {
            self.usage.read(first, keys.len() as u64);
        }
        self.show_keys(keys);
    }

    /// See [`Txn::read_keys`].
    fn show_keys(&mut self, keys: &[Key]) {
        if let Some(read) = &mut self.read_keys {
            let room = READ_KEYS_MAX.saturating_sub(read.len());
            read.extend(keys.iter().take(room).cloned());
        }
    }

    fn note<T>(&self, result: txn::Result<T>) -> Result<T> {
        // Any read may move the snapshot.
        *self.snapshot.read_ts.lock() = self.read_ts();
        result.map_err(from_operation)
    }

    /// Like `note`, for an operation with locks: a failed wait becomes a lock timeout.
    fn note_locking<T>(&mut self, result: txn::Result<T>, lock: Option<LockOptions>) -> Result<T> {
        match (&result, lock.map(|lock| lock.wait)) {
            (Err(txn::Error::Locked { .. }), Some(LockWait::Wait(_))) => Err(lock_timeout()),
            _ => self.note(result),
        }
    }

    /// Like `note_locking`, for a read of rows that began at `before_ts`.
    ///
    /// A read moves the snapshot when it meets an uncertain version. If a query has already put the old timestamp into
    /// its result, the new rows would not belong to that timestamp. The move then counts as a conflict, so that the
    /// query runs again. Transactions that lock or write are exempt, because they must follow the newest versions.
    fn note_rows<T>(
        &mut self,
        result: txn::Result<T>,
        lock: Option<LockOptions>,
        before_ts: Timestamp,
    ) -> Result<T> {
        let rows = self.note_locking(result, lock)?;
        if self.read_ts() != before_ts && self.snapshot.is_shown.swap(false, Ordering::Relaxed) {
            let only_reads = lock.is_none() && !self.locks && !self.usage.is_writing && !self.has_writes();
            if only_reads {
                return Err(self.conflict_at(Key::MIN));
            }
        }
        Ok(rows)
    }

    /// A statement begins.
    pub fn begin_statement(&mut self) -> Result<()> {
        let is_new = self.is_read_committed();
        if self.snapshot.is_exported.load(Ordering::Relaxed) {
            if !is_new && self.snapshot.only_reads.load(Ordering::Relaxed) {
                self.inner.fix_snapshot();
            } else if !is_new || self.keeps_snapshot() {
                self.inner.freeze_snapshot();
            }
        }
        self.snapshot.is_shown.store(false, Ordering::Relaxed);
        self.fresh = is_new || self.inner.read_ts().is_none();
        let begun = self.inner.begin_statement();
        self.note(begun)
    }

    /// Unwraps the transaction. It must have no postponed checks.
    pub fn into_inner(self) -> Transaction {
        self.inner
    }

    /// Whether its read set is empty.
    pub fn is_unread(&self) -> bool {
        self.inner.read_set().is_empty()
    }

    /// See [`Transaction::renew_if_unread`].
    pub fn renew_if_unread(&mut self) -> Result<()> {
        if self.has_unlisted_reads || self.snapshot.is_exported.load(Ordering::Relaxed) {
            return Ok(());
        }
        let renewed = self.inner.renew_if_unread();
        self.note(renewed)
    }

    /// See [`Transaction::mark_statement`].
    pub fn mark_statement(&mut self) -> StatementMark {
        self.inner.mark_statement()
    }

    /// See [`Transaction::resume_statement`].
    pub fn resume_statement(&mut self, mark: StatementMark) {
        self.inner.resume_statement(mark);
        *self.snapshot.read_ts.lock() = self.read_ts();
    }

    /// See [`Transaction::return_to`].
    pub fn return_to(&mut self, mark: StatementMark) {
        self.inner.return_to(mark);
        *self.snapshot.read_ts.lock() = self.read_ts();
    }

    /// The read timestamp, once a statement has begun.
    pub fn read_ts(&self) -> Timestamp {
        self.inner.read_ts().unwrap_or_default()
    }

    pub fn id(&self) -> TxnId {
        self.inner.id()
    }

    /// Moves the snapshot to now, so that the next reads see the newest versions.
    pub async fn catch_up(&mut self) -> Result<()> {
        let moved = self.inner.catch_up().await;
        self.note(moved)
    }

    /// The same for SKIP LOCKED: if the snapshot cannot move, the statement continues with the old one.
    pub async fn catch_up_if_possible(&mut self) -> Result<()> {
        if self.fresh {
            return Ok(());
        }
        match self.inner.catch_up().await {
            Err(error) if error.is_retryable() => Ok(()),
            moved => self.note(moved),
        }
    }

    /// Moves the snapshot forward to a timestamp that the clock has passed. Returns 40001 if an earlier read has changed.
    pub async fn refresh(&mut self, read_ts: Timestamp) -> Result<()> {
        let moved = self.inner.refresh(read_ts).await;
        self.note(moved)
    }

    /// See [`Transaction::move_fixed_snapshot`].
    pub fn move_fixed_snapshot(&mut self, read_ts: Timestamp) {
        self.inner.move_fixed_snapshot(read_ts);
        *self.snapshot.read_ts.lock() = self.read_ts();
    }

    pub fn age(&self) -> Timestamp {
        self.inner.age()
    }

    pub fn first_attempt(&self) -> txn::FirstAttempt {
        self.inner.first_attempt()
    }

    /// Reads a row that the transaction will probably write. Waits first for other transactions that are about to
    /// write it.
    pub async fn get_in_turn(&mut self, key: &Key) -> Result<Option<Bytes>> {
        // A transaction that holds anything that others may wait for must not wait, because that could cause a
        // deadlock. Only a repetition of it waits for its idempotency key, and has no turn yet if it names the key first.
        let may_wait = !self.has_queued && !self.seen.is_guarded() && self.has_only_keys();
        self.has_queued = true;
        self.show_keys(std::slice::from_ref(key));
        let got = self.inner.get_in_turn(key, if may_wait { QUEUE_WAIT_MAX } else { Duration::ZERO }).await;
        self.note(got)
    }

    /// See [`Transaction::rows_read`].
    pub fn rows_read(&self) -> u64 {
        self.inner.rows_read()
    }

    /// Whether it has locked and written nothing, apart from idempotency keys.
    pub fn has_only_keys(&self) -> bool {
        self.only_keys_at == Some(self.writes) || !self.locks && !self.has_writes()
    }

    /// All that it has locked and written so far are idempotency keys.
    pub fn note_only_keys(&mut self) {
        self.only_keys_at = Some(self.writes);
    }

    /// Whether a statement has requested locks.
    pub(crate) fn has_locks(&self) -> bool {
        self.locks
    }

    pub fn has_writes(&self) -> bool {
        self.inner.has_writes()
    }

    /// See [`Transaction::has_writes_in`].
    pub fn has_writes_in(&self, span: &Span) -> bool {
        self.inner.has_writes_in(span)
    }

    /// See [`Transaction::set_counted`].
    pub fn set_counted(&mut self) {
        self.inner.set_counted();
    }

    /// Reads values from before the statement.
    pub async fn get(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<Option<Bytes>>> {
        if let Some(lock) = lock {
            self.before_lock_of(keys, LockPurpose::ClaimOrLock).await?;
            self.wait_for_last_txn(lock).await;
        } else {
            self.note_keys(keys);
        }
        let before_ts = self.read_ts();
        let got = self.inner.get_with(keys, GetOptions { lock, ..GetOptions::default() }).await;
        self.note_rows(got, lock, before_ts)
    }

    /// The same without a lock, for reads that do not affect the transaction's outcome: they do not go into the read
    /// set.
    pub async fn get_untracked(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>> {
        let options = GetOptions { untracked: true, ..GetOptions::default() };
        let got = self.inner.get_with(keys, options).await;
        self.note(got)
    }

    /// SKIP LOCKED: which of these rows could be locked, and have not changed since `as_of`. See
    /// [`Transaction::lock_unchanged`] for `wanted`.
    pub async fn lock_unchanged(
        &mut self,
        keys: &[Key],
        strength: LockStrength,
        as_of: Timestamp,
        wanted: usize,
    ) -> Result<Vec<bool>> {
        let locked = self.inner.lock_unchanged(keys, strength, as_of, wanted).await;
        self.note(locked)
    }

    /// Reads values, including the statement's own writes. Under READ COMMITTED they are the latest ones.
    pub async fn get_now(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>> {
        let options = GetOptions { own_writes: OwnWrites::All, ..GetOptions::default() };
        self.begin_check()?;
        let got = self.inner.get_with(keys, options).await;
        self.inner.end_check();
        self.note(got)
    }

    /// Reads the newest values and locks them, including the statement's own writes.
    pub async fn get_now_locked(&mut self, keys: &[Key], lock: LockOptions) -> Result<Vec<Option<Bytes>>> {
        self.before_lock().await?;
        let options = GetOptions { lock: Some(lock), own_writes: OwnWrites::All, ..GetOptions::default() };
        // The caller is about to change these rows, unless it only keeps their keys (SI2).
        if lock.strength == LockStrength::KeyShare || !self.inner.reads_kept_snapshot() {
            self.begin_check()?;
        }
        let got = self.inner.get_with(keys, options).await;
        self.inner.end_check();
        self.note_locking(got, Some(lock))
    }

    /// See [`Transaction::claim`].
    pub async fn claim(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: txn::RowOf<'_>,
    ) -> Result<Vec<Option<Bytes>>> {
        self.before_lock_of(keys, lock.purpose).await?;
        self.duplicate = None;
        let claiming: proto::BoxFuture<'_, _> =
            Box::pin(self.inner.claim_in_check(keys, lock, row_of, OwnWrites::All));
        let got = claiming.await;
        self.note_locking(got, Some(lock))
    }

    /// See [`Transaction::taken_since`].
    pub fn taken_since<'a>(&'a mut self, keys: &'a [Key]) -> proto::BoxFuture<'a, Option<usize>> {
        Box::pin(self.inner.taken_since(keys, OwnWrites::All))
    }

    /// See [`Transaction::reserve_claims`].
    pub fn reserve_claims(&mut self, count: usize) -> bool {
        self.inner.reserve_claims(count)
    }

    /// See [`Transaction::announce`].
    pub async fn announce(
        &mut self,
        key: Key,
        span: Span,
        lock: LockOptions,
    ) -> proto::BoxFuture<'static, Vec<Key>> {
        self.keep();
        Box::pin(self.inner.announce(key, span, lock).await)
    }

    /// See [`Transaction::wait_for_claims`].
    pub async fn wait_for_claims(&mut self, keys: &[Key], lock: LockOptions) -> Result<()> {
        self.settle_checks().await?;
        self.begin_check()?;
        let waited = self.inner.wait_for_claims(keys, lock).await;
        self.inner.end_check();
        self.note_locking(waited, Some(lock))
    }

    /// Reads values that do not affect the transaction's outcome: they do not go into the read set.
    pub async fn peek(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>> {
        let options = GetOptions { own_writes: OwnWrites::All, untracked: true, ..GetOptions::default() };
        let got = self.inner.get_with(keys, options).await;
        self.note(got)
    }

    /// Locks keys, whether or not they exist.
    pub async fn lock(&mut self, keys: &[Key], lock: LockOptions) -> Result<()> {
        self.before_lock().await?;
        let locked = self.inner.lock(keys, lock).await;
        self.note_locking(locked, Some(lock))
    }

    pub fn scan(&mut self, span: Span, options: ScanOptions) -> ScanStream {
        if let Some(lock) = options.lock {
            self.keep();
            self.scan_lock = Some(lock);
        }
        self.usage.scan(&span);
        self.inner.scan(span, options)
    }

    pub async fn next_page(&mut self, scan: &mut ScanStream) -> Result<Option<ScanRows>> {
        if let Some(lock) = self.scan_lock.take() {
            self.settle_checks().await?;
            self.wait_for_last_txn(lock).await;
        }
        let start = scan.remaining().filter(|_| scan.is_tracked()).map(|span| span.start.clone());
        let before_ts = self.read_ts();
        let page = scan.next_page(&mut self.inner).await;
        if let Some(start) = start {
            self.usage.read(&start, scan.last_examined().max(1));
        }
        self.note_rows(page, scan.lock(), before_ts)
    }

    /// All raw rows of a span, including own writes. Only for small spans.
    pub async fn scan_now(&mut self, span: Span) -> Result<Vec<(Key, Bytes)>> {
        let options = ScanOptions { own_writes: OwnWrites::All, ..ScanOptions::default() };
        let rows = self.inner.scan_all(span, options).await;
        self.note(rows)
    }

    /// The keys of the rows in a span.
    pub async fn scan_keys(&mut self, span: Span, options: ScanOptions) -> Result<Vec<Key>> {
        let rows = self.inner.scan_all(span, options).await;
        self.note(rows).map(|rows| rows.into_iter().map(|(key, _)| key).collect())
    }

    pub fn put(&mut self, key: Key, value: impl Into<Bytes>) -> Result<()> {
        self.seen.change(&key);
        self.usage.write(&key);
        self.writes += 1;
        let put = self.inner.put(key, value.into());
        self.note(put)
    }

    pub fn delete(&mut self, key: Key) -> Result<()> {
        self.seen.change(&key);
        self.usage.write(&key);
        self.writes += 1;
        self.has_deleted = true;
        let deleted = self.inner.delete(key);
        self.note(deleted)
    }

    /// See [`Transaction::read_sequence`].
    pub fn read_sequence(&self, own: OwnWrites) -> u64 {
        self.inner.read_sequence(own)
    }

    /// See [`Transaction::is_written_after`].
    pub fn is_written_after(&self, key: &Key, sequence: u64) -> Result<bool> {
        self.inner.is_written_after(key, sequence).map_err(|error| from_txn(&error))
    }

    pub fn add_read(&mut self, span: Span) {
        self.inner.add_read(span);
    }

    pub fn add_read_with(&mut self, span: Span, with: &Arc<LeasedKey>) {
        self.inner.add_read_with(span, with);
    }

    pub fn savepoint(&mut self) -> Savepoint {
        self.inner.savepoint()
    }

    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.rollbacks += 1;
        self.postponed.rollback_to(savepoint);
        self.inner.rollback_to(savepoint);
    }

    /// See [`Transaction::unlock_since`].
    pub(crate) fn unlock_since(&mut self, savepoint: Savepoint) {
        self.is_unlocking |= self.inner.unlock_since(savepoint);
    }

    pub fn release(&mut self, savepoint: Savepoint) {
        self.inner.release(savepoint);
    }

    /// See [`Transaction::note_pause`].
    pub fn note_pause(&mut self) {
        self.inner.note_pause();
    }

    pub fn forget_pause(&mut self) {
        self.inner.forget_pause();
    }

    /// See [`Transaction::commit_read_only`].
    pub fn commit_read_only(self) {
        self.inner.commit_read_only();
    }

    /// Commits. An error has its [cause](from_commit).
    pub async fn commit(self) -> Result<txn::Committed> {
        if self.has_postponed() {
            return Err(datum::Error::internal("a transaction commits before the checks of its keys"));
        }
        self.inner.commit().await.map_err(from_commit)
    }
}
