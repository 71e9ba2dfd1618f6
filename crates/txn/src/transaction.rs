//! [`Transaction`]: the state of a session between BEGIN and COMMIT.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};

use base::memory::Account;
use base::{Key, Span, Timestamp, TxnId, round_trips};
use bytes::Bytes;
use proto::{GuardKind, Piece, Response, TxnRef, UnlockRequest};

use crate::ahead::ReadsAhead;
use crate::buffer::{OwnWrites, Savepoint, WriteBuffer};
use crate::claim::Claims;
use crate::commit::shell;
use crate::coordinator::Coordinator;
use crate::deferred::Deferred;
use crate::error::Error;
use crate::footprint::Footprint;
use crate::guards::Guards;
use crate::holds::Holds;
use crate::isolation::Level;
use crate::leased::{CommitLease, LeasedKey};
use crate::lock_numbers::Numbering;
use crate::long_query::LongQuery;
use crate::planted::{self, Bug};
use crate::read_committed::StatementMark;
use crate::read_set::ReadSet;
use crate::registry::Registration;
use crate::view::{Pin, SharedView, Snapshot, View};

/// Options of a new transaction.
#[derive(Clone, Default)]
pub struct TxnOptions {
    /// For a retry: the state of the first attempt ([`Transaction::first_attempt`]).
    pub first_attempt: Option<FirstAttempt>,
    /// Read at exactly this past timestamp, without writes and locks: AS OF SYSTEM TIME. Such a transaction has no
    /// uncertainty interval and never conflicts, and any replica that has caught up may serve it.
    pub read_at: Option<Timestamp>,
    /// Read at the snapshot of an earlier attempt, because the client has seen rows there that have changed since.
    /// The snapshot never moves. A commit that writes will most likely fail.
    pub stay_at: Option<Timestamp>,
    /// Refuse to write.
    pub read_only: bool,
    /// The account for the memory of the write buffer; `None` uses that of the coordinator.
    pub memory: Option<Account>,
}

/// What retries of a transaction take over from the first attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FirstAttempt {
    /// The start of the first attempt. Older transactions have priority.
    pub age: Timestamp,
    /// The end of its uncertainty interval, if it has read. Everything acknowledged before the transaction began lies
    /// below it. So the snapshot of a later attempt can pass it, and rows that are written all the time do not block
    /// reads for ever.
    pub limit: Option<Timestamp>,
    /// [`hybrid_clock::Clock::boot_time`] when `limit` was computed.
    pub boot_time: Option<u64>,
}

/// The result of a COMMIT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The timestamp of the writes; `None` if there were none.
    pub commit_ts: Option<Timestamp>,
    /// The number of pieces with writes.
    pub pieces: u32,
}

/// A transaction. Dropping it rolls it back.
pub struct Transaction {
    pub(crate) coordinator: Arc<Coordinator>,
    pub(crate) txn: TxnRef,
    pub(crate) start_ts: Timestamp,
    /// The snapshot of the current statement, or of a check.
    pub(crate) view: View,
    pub(crate) shared_view: Option<Arc<SharedView<dyn Send + Sync>>>,
    pub(crate) level: Level,
    pub(crate) guards: Guards,
    pub(crate) read_only: bool,
    pub(crate) buffer: WriteBuffer,
    pub(crate) deferred: Deferred,
    pub(crate) reads: ReadSet,
    /// Spans that were read and that change only together with this key.
    leased: Option<(Arc<LeasedKey>, Vec<Span>)>,
    /// See [`Transaction::set_counted`].
    is_counted: bool,
    pub(crate) locks: Locks,
    pub(crate) holds: Holds,
    pub(crate) footprint: Footprint,
    /// See [`Transaction::note_pause`].
    pub(crate) paused_at: Option<Timestamp>,
    pub(crate) rows_read: u64,
    pub(crate) query: LongQuery,
    pub(crate) ahead: ReadsAhead,
    /// See [`Transaction::refuse_wide_reads`].
    pub(crate) wide_read_refusal: Weak<AtomicBool>,
    /// The size of the largest value that it has written.
    widest_row_bytes: usize,
}

impl Transaction {
    pub(crate) fn new(
        coordinator: Arc<Coordinator>,
        options: TxnOptions,
        start_ts: Timestamp,
    ) -> Transaction {
        let account = options.memory.as_ref().unwrap_or(&coordinator.memory);
        let settings = &coordinator.settings;
        let limit = options.first_attempt.and_then(|first| first.limit);
        let end = |at: Timestamp| limit.unwrap_or_else(|| at.add(coordinator.clock.max_offset())).max(at);
        let stays = options.stay_at.map(|at| Snapshot { read_ts: at, limit: end(at) });
        let pin = options.read_at.map(|_| Pin::Historical).or(stays.map(|_| Pin::ShownToClient));
        let txn = coordinator.fresh_ref(options.first_attempt.map_or(start_ts, |first| first.age));
        Transaction {
            footprint: Footprint::new(txn.id),
            txn,
            start_ts,
            view: View {
                snapshot: options.read_at.map(|at| Snapshot { read_ts: at, limit: at }).or(stays),
                limit,
                boot_time: options.first_attempt.and_then(|first| first.boot_time),
                has_followed_step: false,
            },
            shared_view: None,
            level: Level { pin, ..Level::default() },
            read_only: options.read_only || options.read_at.is_some(),
            buffer: WriteBuffer::new(account, settings.write_buffer_bytes_max, coordinator.spill_dir.clone()),
            reads: ReadSet::new(settings.read_set_spans_max),
            leased: None,
            guards: Guards::default(),
            deferred: Deferred::default(),
            is_counted: false,
            locks: Locks::default(),
            holds: Holds::new(account),
            paused_at: None,
            rows_read: 0,
            query: LongQuery::default(),
            ahead: ReadsAhead::default(),
            wide_read_refusal: Weak::new(),
            widest_row_bytes: 0,
            coordinator,
        }
    }

    /// The id of this attempt.
    pub fn id(&self) -> TxnId {
        self.txn.id
    }

    /// Its writes go to a temporary file beyond this size, unless they would do so earlier anyway.
    pub fn spill_beyond(&mut self, bytes: u64) {
        self.buffer.spill_beyond(bytes);
    }

    /// The start of the first attempt.
    pub fn age(&self) -> Timestamp {
        self.txn.age
    }

    /// The state that a retry needs.
    pub fn first_attempt(&self) -> FirstAttempt {
        FirstAttempt { age: self.txn.age, limit: self.view.limit, boot_time: self.view.boot_time }
    }

    /// The coordinator that it belongs to.
    pub fn coordinator(&self) -> &Arc<Coordinator> {
        &self.coordinator
    }

    /// Starts a statement. The first one takes the snapshot; under READ COMMITTED each one does. Each statement sees the
    /// transaction's writes of earlier statements, but not its own.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn begin_statement(&mut self) -> Result<(), Error> {
        self.enter_statement();
        self.snapshot().map(drop)
    }

    pub(crate) fn enter_statement(&mut self) {
        self.forget_pause();
        self.buffer.begin_statement();
        self.query = LongQuery::after(self.rows_read);
        self.next_statement();
        self.locks.live.iter().for_each(Registration::beat);
    }

    /// Continues a marked statement. It does not see writes made after it began.
    pub fn resume_statement(&mut self, mark: StatementMark) {
        self.forget_pause();
        self.resume(mark);
        self.locks.live.iter().for_each(Registration::beat);
    }

    /// A statement has ended, and the client could commit now. If it does that next, and a read has changed only
    /// meanwhile, the transaction may commit at the present time.
    pub fn note_pause(&mut self) {
        if self.has_writes() && self.rules().validates_reads {
            self.paused_at = self.coordinator.clock.now().ok();
        }
    }

    /// The transaction has more to do than to commit.
    pub fn forget_pause(&mut self) {
        self.paused_at = None;
    }

    /// The number up to which such a read sees the transaction's writes.
    pub fn read_sequence(&self, own: crate::OwnWrites) -> u64 {
        self.buffer.read_sequence(own)
    }

    /// Whether the transaction has written or deleted a key after a read at this number.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn is_written_after(&self, key: &Key, sequence: u64) -> Result<bool, Error> {
        self.buffer.is_written_after(key, sequence)
    }

    /// Whether the transaction's last write of a key is a deletion.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn has_deleted(&self, key: &Key) -> Result<bool, Error> {
        Ok(matches!(self.own_write(key)?, Some(None)))
    }

    /// The transaction's last write of a key: a value, or `Some(None)` for a deletion. After a deferred update the value
    /// is provisional, until the row is read or overwritten (G5).
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn own_write(&self, key: &Key) -> Result<Option<Option<Bytes>>, Error> {
        self.buffer.get(key, self.buffer.read_sequence(OwnWrites::All))
    }

    /// Before a row is written under several keys. It has `bytes` in all, of which `written_bytes` are written.
    ///
    /// # Errors
    /// If the row is too large.
    pub fn admit_row(&mut self, bytes: usize, written_bytes: usize) -> Result<(), Error> {
        self.coordinator.check_row_size(bytes)?;
        self.widest_row_bytes = self.widest_row_bytes.max(written_bytes);
        Ok(())
    }

    /// Writes a value at COMMIT.
    ///
    /// # Errors
    /// If memory and temporary files are exhausted, the value is too large, or the transaction is read-only.
    pub fn put(&mut self, key: Key, value: Bytes) -> Result<(), Error> {
        self.check_writable()?;
        self.coordinator.check_row_size(value.len())?;
        self.widest_row_bytes = self.widest_row_bytes.max(value.len());
        self.overwrite_deferred(&key);
        self.footprint.note(&key);
        self.buffer.put(key, Some(value))
    }

    /// Deletes at COMMIT.
    ///
    /// # Errors
    /// As [`Transaction::put`].
    pub fn delete(&mut self, key: Key) -> Result<(), Error> {
        self.check_writable()?;
        self.overwrite_deferred(&key);
        self.footprint.note(&key);
        self.buffer.put(key, None)
    }

    /// A transaction that reads the past takes no locks.
    pub(crate) fn check_lockable(&self) -> Result<(), Error> {
        if self.is_fixed() { Err(Error::ReadOnly) } else { Ok(()) }
    }

    fn check_writable(&self) -> Result<(), Error> {
        if self.read_only { Err(Error::ReadOnly) } else { Ok(()) }
    }

    /// Sets a savepoint.
    pub fn savepoint(&mut self) -> Savepoint {
        let savepoint = self.buffer.savepoint();
        self.locks.numbering.enter(savepoint);
        savepoint
    }

    /// Discards the writes since the savepoint. The savepoint and the read set stay, and so do the locks
    /// ([`Transaction::unlock_since`]).
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.end_check();
        self.guard_claims_since(savepoint);
        self.buffer.rollback_to(savepoint);
        self.undo_deferred(savepoint);
        self.forget_guards_since(savepoint);
        if planted::on(Bug::SavepointForgetsReads) {
            self.reads = ReadSet::new(self.coordinator.settings.read_set_spans_max);
        }
    }

    /// Removes the savepoint. The writes stay.
    pub fn release(&mut self, savepoint: Savepoint) {
        self.buffer.release(savepoint);
        self.locks.numbering.leave(savepoint);
    }

    /// Adds a span to the read set that was read in another way, as of read_ts (a cached descriptor, for example).
    pub fn add_read(&mut self, span: Span) {
        self.track(span, Some(GuardKind::Unchanged));
    }

    /// The same for a span that changes only in transactions that also write `with`. While that key is leased, the
    /// span need not be validated.
    pub fn add_read_with(&mut self, span: Span, with: &Arc<LeasedKey>) {
        if !self.is_fixed() {
            self.leased.get_or_insert_with(|| (with.clone(), Vec::new())).1.push(span);
            if !self.rules().validates_reads {
                self.guards.leased_since.push(self.read_ts().unwrap_or(self.start_ts));
            }
        }
    }

    /// [`Transaction::add_read_with`] for a span that was read at a later timestamp than the snapshot.
    pub fn add_later_read(&mut self, span: Span, with: &Arc<LeasedKey>, since_ts: Timestamp) {
        if !self.rules().validates_reads {
            self.leased.get_or_insert_with(|| (with.clone(), Vec::new())).1.push(span);
            self.guards.leased_since.push(since_ts);
        } else if self.read_ts().is_some_and(|read_ts| with.covers(read_ts, since_ts)) {
            self.add_read_with(span, with);
        } else {
            self.forget_pause();
            self.guards.add_lasting(span, since_ts);
        }
    }

    /// Takes back the last [`Transaction::add_read_with`] of a span. No write may depend on that read any more.
    pub fn forget_read_with(&mut self, span: &Span) {
        let Some((_, spans)) = &mut self.leased else { return };
        let Some(at) = spans.iter().rposition(|read| read == span) else { return };
        spans.remove(at);
        if at < self.guards.leased_since.len() {
            self.guards.leased_since.remove(at);
        }
    }

    pub(crate) fn leased_count(&self) -> usize {
        self.leased.as_ref().map_or(0, |(_, spans)| spans.len())
    }

    /// The spans to validate, to be sure that no read has changed between these timestamps.
    pub(crate) fn reads_between(&self, from: Timestamp, to: Timestamp) -> Vec<Span> {
        if self.is_checking() {
            return Vec::new();
        }
        // Under READ COMMITTED they may belong to earlier statements, and only the commit validates them.
        let leased =
            self.leased.iter().filter(|(key, _)| self.rules().validates_reads && !key.covers(from, to));
        self.reads.spans().chain(leased.flat_map(|(_, spans)| spans).cloned()).collect()
    }

    /// For a commit: the read lease that protects the leased spans. Without one, or if `plainly`, these spans are
    /// validated like all others from now on.
    pub(crate) fn commit_lease(&mut self, plainly: bool) -> Result<Option<CommitLease>, Error> {
        let Some((key, spans)) = &mut self.leased else { return Ok(None) };
        let read_ts = self.view.snapshot.map_or(self.start_ts, |snapshot| snapshot.read_ts);
        let read_ts = self.guards.leased_since.iter().min().copied().unwrap_or(read_ts);
        // A transaction that writes the key itself would wait for its own lease.
        let writes = self.buffer.get(key.key(), self.buffer.read_sequence(OwnWrites::All))?.is_some();
        let lease = if plainly || writes { None } else { key.hold_for_commit(read_ts) };
        if lease.is_none() {
            let spans = std::mem::take(spans);
            self.validate_leased(spans);
        }
        Ok(lease)
    }

    /// Whether the key of [`Transaction::add_read_with`] is known to have kept its value from the snapshot until now.
    pub(crate) async fn is_leased_key_unchanged(&mut self) -> bool {
        let Some((key, _)) = &self.leased else { return true };
        let (Some(read_ts), Ok(now)) = (self.read_ts(), self.coordinator.clock.now()) else { return false };
        key.read_at(now).await.is_some() && key.covers(read_ts, now)
    }

    /// The spans that were read so far.
    pub fn read_set(&self) -> &ReadSet {
        &self.reads
    }

    /// How many rows and index entries its gets have found and its scans have examined.
    pub fn rows_read(&self) -> u64 {
        self.rows_read
    }

    /// Whether COMMIT would write something. After a rollback to a savepoint it may return true although nothing is
    /// left.
    pub fn has_writes(&self) -> bool {
        !self.buffer.is_empty() || !self.deferred.is_empty()
    }

    /// Whether it may have written a key in the span.
    pub fn has_writes_in(&self, span: &Span) -> bool {
        self.buffer.touches(span)
    }

    /// Says that [`Coordinator::update_row`] has committed a change for this transaction, and has counted it.
    pub fn set_counted(&mut self) {
        self.is_counted = true;
    }

    /// Commits. Dropping this future does not stop a commit that has begun: it goes on in a task of its own. But a
    /// future that is kept must be polled, or the commit stands still with its locks and latches.
    ///
    /// # Errors
    /// `Conflict`: nothing was written, run the transaction again. `Unknown`: the outcome cannot be known. After any
    /// other error nothing was written.
    pub async fn commit(mut self) -> Result<Committed, Error> {
        if !self.has_writes() {
            self.commit_read_only();
            return Ok(Committed { commit_ts: None, pieces: 0 });
        }
        self.end_check();
        if !self.deferred.is_empty() {
            self.settle_undone().await?;
        }
        let _turn = match self.widest_row_bytes > crate::wide_rows::WIDE_ROW_BYTES {
            true => self.admit_wide_row(self.widest_row_bytes).await?,
            false => None,
        };
        if !self.rules().validates_reads && self.guards.omits_locks() {
            self.check_holds().await?;
        }
        self.seal_guards()?;
        self.coordinator.footprints.add(&mut self.footprint);
        shell::commit(self).await
    }

    /// [`Transaction::commit`] of a transaction without writes. It needs no validation, and cannot fail.
    pub fn commit_read_only(mut self) {
        base::invariant!(self.buffer.is_empty(), "a read-only commit has no writes");
        if !self.is_counted {
            self.coordinator.metrics.read_only.inc();
        }
        self.coordinator.footprints.add(&mut self.footprint);
        self.release_locks();
    }

    /// Rolls back: discards all writes and releases all locks. The same as dropping it.
    pub fn rollback(self) {
        drop(self);
    }

    /// Releases the locks in the background ([`Coordinator::unlocked`] waits for that).
    pub(crate) fn release_locks(&mut self) {
        let unlocking = self.holds_locks().then(|| self.coordinator.unlocking.register(self.txn.id));
        self.release_locks_except(None, None, unlocking);
    }

    /// The same after a commit, which has already released the locks in the piece `except`. No client waits for the
    /// others. `committed` is the commit timestamp, if the commit has left intents.
    pub(crate) fn release_locks_after_commit(&mut self, except: Option<Piece>, committed: Option<Timestamp>) {
        self.release_locks_except(except, committed, None);
    }

    fn release_locks_except(
        &mut self,
        except: Option<Piece>,
        committed: Option<Timestamp>,
        unlocking: Option<Registration>,
    ) {
        let Locks { keys, live, .. } = std::mem::take(&mut self.locks);
        if keys.is_empty() {
            return;
        }
        let coordinator = self.coordinator.clone();
        let txn = self.txn.id;
        let Ok(_runtime) = tokio::runtime::Handle::try_current() else { return };
        let busy = coordinator.intent_resolver.busy();
        let env = coordinator.env.clone();
        let releasing = async move {
            if unlocking.is_none() {
                round_trips::leave();
            }
            // BU3: after a commit with intents, the answers may be waiting for the records of other transactions. The
            // commit itself keeps this one pending until its record is written.
            let live = live.filter(|_| committed.is_none());
            let pieces = by_piece(&coordinator, keys.into_keys().collect()).await;
            let left =
                pieces.into_iter().filter(|(piece, _)| Some(*piece) != except || *piece == UNKNOWN_PIECE);
            // Send all requests at once: a transaction may be waiting in each piece.
            let unlocks = left.map(async |(_, keys)| {
                let request = UnlockRequest { txn, keys, committed };
                match coordinator.send_idempotent(proto::Request::Unlock(request)).await {
                    // The transaction that gets the lock will meet the intents next.
                    Ok(Response::Unlocked { wanted: true }) => coordinator.live.want(txn),
                    Ok(_) => {}
                    Err(error) => {
                        tracing::debug!(%txn, %error, "locks could not be released; transactions that wait for them will ask this node");
                    }
                }
            });
            futures::future::join_all(unlocks).await;
            drop(live);
            drop(unlocking);
            drop(busy);
        };
        env.spawn("unlock", round_trips::inherit(releasing));
    }

    /// Remembers that locks may be held on these keys. Called before the locks are requested.
    pub(crate) async fn note_locks(&mut self, keys: impl IntoIterator<Item = Key>) {
        self.locks.held = true;
        self.end_sharing();
        self.note_places(keys).await;
    }

    /// The same for places in read-modify-write queues. They cannot be part of a deadlock, since a transaction that
    /// holds anything does not wait there. So they do not count as locks.
    pub(crate) async fn note_places(&mut self, keys: impl IntoIterator<Item = Key>) {
        if self.locks.live.is_none() {
            self.locks.live = Some(self.coordinator.live.register(self.txn.id));
        }
        let number = self.locks.numbering.last;
        self.locks.numbering.last_used = number;
        self.locks.keys.extend(keys.into_iter().map(|key| (key, number)));
        if self.locks.keys.len() > LOCK_KEYS_MAX.get() {
            // One key in each piece is enough to release all locks there.
            let all: Vec<Key> = self.locks.keys.keys().cloned().collect();
            let kept = Box::pin(by_piece(&self.coordinator, all)).await;
            if kept.len() < LOCK_KEYS_MAX.get() / 2 {
                self.locks.keys =
                    kept.into_values().filter_map(|keys| Some((keys.into_iter().next()?, number))).collect();
            }
        }
    }

    pub(crate) fn holds_locks(&self) -> bool {
        self.locks.held
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        self.release_locks();
    }
}

/// The piece of keys whose piece is not known.
const UNKNOWN_PIECE: Piece = Piece(u64::MAX);

base::threshold! {
    /// A transaction with more row locks remembers only one key in each range, which is enough to release them.
    LOCK_KEYS_MAX: usize = 4096, Count "locks.remembered_keys", drawn 8..=64;
}

/// The keys on which a transaction may hold locks or places in read-modify-write queues.
#[derive(Default)]
pub(crate) struct Locks {
    /// Each with a number that no lock in its piece, for which it stands, exceeds.
    pub keys: BTreeMap<Key, u64>,
    pub numbering: Numbering,
    pub claims: Claims,
    /// Whether some of them are locks.
    held: bool,
    pub live: Option<Registration>,
    /// See [`Transaction::refuse_lock_waits`].
    pub refusal: std::sync::Weak<()>,
}

pub(crate) async fn by_piece(coordinator: &Coordinator, keys: Vec<Key>) -> BTreeMap<Piece, Vec<Key>> {
    let mut pieces: BTreeMap<Piece, Vec<Key>> = BTreeMap::new();
    match coordinator.partition.pieces(&keys, false).await {
        Ok(found) => {
            for (piece, key) in found.into_iter().zip(keys) {
                pieces.entry(piece).or_default().push(key);
            }
        }
        Err(_) => {
            pieces.insert(UNKNOWN_PIECE, keys);
        }
    }
    pieces
}
