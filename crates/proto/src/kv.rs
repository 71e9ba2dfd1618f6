//! Requests to ranges, and their responses.

use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use bytes::Bytes;
use datum::Batch;
use hybrid_clock::ClockId;
use serde::{Deserialize, Serialize};
use sql_eval::{Program, RowUpdate};

use crate::batch::{BatchRequest, BatchResponse};
use crate::deferred::DeferredCommitRequest;
use crate::export::{ExportRequest, ExportResponse, ShardFilter};
use crate::guard::Guard;
use crate::load::LoadRequest;
use crate::locks::{AnnounceRequest, LockOptions, PassLocksRequest, UnlockNumbersRequest};
use crate::marks::{Mark, MarkRequest, Marks};
use crate::merge::MergeRequest;
use crate::records::{Evidence, Intent, RangeDescriptor, Staged, TxnRecord, TxnRef};

/// A request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Point reads.
    Get(GetRequest),
    /// A scan, with or without a program that runs at the leaseholder.
    Scan(ScanRequest),
    /// Checks that no other transaction has a version in `(read_ts, commit_ts]`, and that none can appear later (T2).
    Validate(ValidateRequest),
    /// Takes row locks. They only prevent conflicts; validation guarantees correctness.
    Lock(LockRequest),
    /// Releases the locks of a transaction.
    Unlock(UnlockRequest),
    /// One-range commit: validates, picks commit_ts and writes committed versions, in one consensus round.
    Commit(CommitRequest),
    /// One-range commit that reads, changes and writes one row, evaluated at the leaseholder.
    Update(UpdateRequest),
    /// Writes intents, and with the anchor the STAGING record.
    Prepare(PrepareRequest),
    /// Compare-and-set of a transaction record (T5).
    Record(RecordRequest),
    /// Reads a transaction record.
    QueryRecord(QueryRecordRequest),
    /// Makes a missing prepare impossible, and returns whether it is missing (T5).
    Recover(RecoverRequest),
    /// Turns the intents of a decided transaction into versions, or removes them.
    Resolve(ResolveRequest),
    /// The same for several transactions at once, in one range: `RangeChanged` if they lie in more.
    ResolveAll(Vec<ResolveRequest>),
    /// Removes all versions in a span that no current transaction reads any more (dropped tables).
    ClearSpan(ClearSpanRequest),
    /// Raises the GC threshold, and removes versions that can no longer be read (T8).
    Gc(GcRequest),
    /// Splits the range.
    Split(SplitRequest),
    /// Asks for the value of a key, and for a promise that it does not change for a while.
    ReadLease(ReadLeaseRequest),
    /// A step of a merge of two ranges.
    Merge(MergeRequest),
    /// Frees the locks that a transaction took after a savepoint.
    UnlockNumbers(UnlockNumbersRequest),
    /// Tells other transactions about an index entry that a scan must check.
    Announce(AnnounceRequest),
    /// Locks the first free rows of a list.
    LockFree(LockFreeRequest),
    /// A page of the versions that were committed between two timestamps.
    Export(ExportRequest),
    /// A commit that updates rows at their newest versions.
    DeferredCommit(Box<DeferredCommitRequest>),
    /// Many small reads in one range.
    Batch(BatchRequest),
    /// An export of some indexes in the shards of one group.
    ExportShards(ExportRequest, ShardFilter),
    /// Commits a block of sorted keys outside of a transaction.
    Load(Box<LoadRequest>),
    /// Gives the row locks of a transaction to its new id.
    PassLocks(PassLocksRequest),
    /// Gives some keys a Raft group of their own. The answer is that of a split.
    Leave(LeaveRequest),
    /// Lets a follower serve the reads of one snapshot. Since cluster version 9.
    Mark(MarkRequest),
}

/// Options of a read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReadOptions {
    /// The reading transaction. Its own intents and locks do not block it. `None` for reads outside of transactions.
    pub txn: Option<TxnRef>,
    /// The snapshot.
    pub read_ts: Timestamp,
    /// The end of the uncertainty interval, inclusive. Equal to `read_ts` if there is none.
    pub uncertainty_limit: Timestamp,
    /// Take this lock on each key that is returned (after filters).
    pub lock: Option<LockOptions>,
    /// Any replica whose closed timestamp covers `read_ts` may serve the read. Only for reads of the past, which have
    /// no uncertainty interval and take no locks.
    pub stale_ok: bool,
    /// Only for [`GetRequest`]: the transaction is likely to write these rows back. Such transactions queue for each
    /// row, from this read until they end. The value is the longest wait in the queue. A place in the queue is not a
    /// lock, and may be lost.
    pub turn: Option<Duration>,
    /// From a transaction that cannot move `read_ts` any more. A leaseholder with this clock knows that every version
    /// that it has written above the reading is newer than the transaction. On the way to another node the reading is
    /// replaced by one of that node's clock.
    #[serde(skip)]
    pub begun: Option<Reading>,
    /// Set in a long query: this node's replica should serve the read under one of these marks, or under a new one.
    #[serde(skip)]
    pub marks: Option<Arc<Marks>>,
}

/// A clock reading that was taken at or after the beginning of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The clock, within this process.
    pub clock: ClockId,
    /// The timestamp that it showed.
    pub ts: Timestamp,
}

/// How far `follower_read_timestamp()` lies in the past. Ranges close timestamps about 3 s back, and the rest is the
/// time until followers know it. With a shorter lag leaseholders would have to serve the reads; with a longer one the
/// data would be older than necessary.
pub const FOLLOWER_READ_LAG: Duration = Duration::from_millis(4_200);

/// Point reads at one snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GetRequest {
    /// The keys, in any order.
    pub keys: Vec<Key>,
    /// Options.
    pub read: ReadOptions,
}

/// A [`GetRequest`] with [`LockWait::SkipLocked`] that stops when it has enough rows, and at the first key of another
/// range. The answer is a [`Response::Get`] for the keys up to there, at least one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockFreeRequest {
    /// The keys, the most wanted one first.
    pub get: GetRequest,
    /// How many rows to lock.
    pub wanted: u32,
}

/// A scan at one snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScanRequest {
    /// The keys.
    pub span: Span,
    /// From the end to the start.
    pub reverse: bool,
    /// Stop after this many rows of the program's output, before aggregation; 0 = no limit.
    pub row_limit: u64,
    /// Stop when the answer has about this many bytes; 0 = no limit.
    pub byte_limit: u64,
    /// The program that processes the rows at the leaseholder; `None` returns keys and values.
    #[serde(with = "crate::wire::message::own")]
    pub program: Option<Arc<Program>>,
    /// Options.
    pub read: ReadOptions,
}

/// Checks that reads are still valid at a later timestamp.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ValidateRequest {
    /// The transaction that has read.
    pub txn: TxnRef,
    /// The spans that were read.
    pub spans: Vec<Span>,
    /// The timestamp of the reads.
    pub read_ts: Timestamp,
    /// There must be no version of another transaction in `(read_ts, commit_ts]`, and no intent at or below
    /// `commit_ts`.
    pub commit_ts: Timestamp,
    /// See [`Validation::guards`].
    #[serde(skip)]
    pub guards: Option<Vec<Guard>>,
}

/// The strength of a lock: one of PostgreSQL's four row locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LockStrength {
    /// FOR KEY SHARE.
    KeyShare,
    /// FOR SHARE.
    Share,
    /// FOR NO KEY UPDATE.
    NoKeyUpdate,
    /// FOR UPDATE.
    Update,
}

/// What to do if another transaction holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockWait {
    /// Wait at most this long.
    Wait(Duration),
    /// Fail at once.
    NoWait,
    /// Leave the row out.
    SkipLocked,
}

/// Locks keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockRequest {
    /// The transaction.
    pub txn: TxnRef,
    /// The keys.
    pub keys: Vec<Key>,
    /// How to lock them.
    pub lock: LockOptions,
}

/// Releases all locks that the transaction holds in the ranges of these keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnlockRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The keys.
    pub keys: Vec<Key>,
    /// Set if the transaction has committed (T4) and may have left intents. The next holder of a lock then reads
    /// through them.
    pub committed: Option<Timestamp>,
}

/// A write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The key.
    pub key: Key,
    /// The value; `None` deletes the key.
    pub value: Option<Bytes>,
}

/// The reads that a commit or prepare command validates before it writes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Validation {
    /// Spans that were read in this range.
    pub spans: Vec<Span>,
    /// The snapshot of these reads.
    pub read_ts: Timestamp,
    /// If set, these conditions are checked in place of the spans. They lie within the spans, and `read_ts` is at or
    /// below all their timestamps. Calls carry them beside the request.
    #[serde(skip)]
    pub guards: Option<Vec<Guard>>,
}

/// One-range commit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CommitRequest {
    /// The transaction.
    pub txn: TxnRef,
    /// The HLC at the start of the commit. T9 looks at newer versions only.
    pub start_ts: Timestamp,
    /// The reads to validate in this range.
    pub reads: Validation,
    /// The writes, in key order. At least one, and each key only once.
    pub writes: Vec<Write>,
    /// Commit at or above this.
    pub min_ts: Timestamp,
    /// Commit at exactly `min_ts`, or fail with `Conflict`. Used if reads in other ranges were validated at `min_ts`.
    pub exact: bool,
    /// Do not commit above this (the catalog's `max_ts`).
    pub max_ts: Timestamp,
    /// Not evaluated when the HLC has passed this (T9).
    pub deadline: Timestamp,
}

/// One-range commit that reads one row at its newest version, changes it and writes it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UpdateRequest {
    /// The transaction.
    pub txn: TxnRef,
    /// The HLC at the start of the commit (T9).
    pub start_ts: Timestamp,
    /// The row's key.
    pub key: Key,
    /// The change.
    #[serde(with = "crate::wire::message::own")]
    pub update: Arc<RowUpdate>,
    /// Other spans that were read (the descriptor of the table), with their snapshot.
    pub reads: Validation,
    /// Commit at or above this.
    pub min_ts: Timestamp,
    /// Do not commit above this.
    pub max_ts: Timestamp,
    /// Not evaluated when the HLC has passed this (T9).
    pub deadline: Timestamp,
}

/// The STAGING record that is written by the prepare with the anchor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageRecord {
    /// The number of the stage.
    pub stage: u32,
    /// The evidence for the commit.
    pub staged: Staged,
    /// Spans with intents.
    pub spans: Vec<Span>,
}

/// Writes intents in one range.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PrepareRequest {
    /// The transaction.
    pub txn: TxnRef,
    /// The HLC at the start of the commit (T9).
    pub start_ts: Timestamp,
    /// The number of the prepare within the transaction.
    pub number: u32,
    /// The reads to validate in this range, at exactly `commit_ts`.
    pub reads: Validation,
    /// The writes, in key order. At least one, and each key only once.
    pub writes: Vec<Write>,
    /// The requested commit timestamp.
    pub commit_ts: Timestamp,
    /// The key whose range has the transaction record.
    pub anchor: Key,
    /// The HLC at COMMIT.
    pub birth: Timestamp,
    /// In the prepare with the anchor: the record to write.
    pub stage: Option<StageRecord>,
    /// Do not write intents above this.
    pub max_ts: Timestamp,
    /// Not evaluated when the HLC has passed this (T9).
    pub deadline: Timestamp,
}

/// Compare-and-set of a record: changes it to `new` if it is equal to `expect`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The key whose range has the record.
    pub anchor: Key,
    /// The record as last read; `None` = absent.
    pub expect: Option<TxnRecord>,
    /// The new record; `None` removes a decided record (T5a).
    pub new: Option<TxnRecord>,
}

/// Reads a record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueryRecordRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The key whose range has the record.
    pub anchor: Key,
}

/// A read at `commit_ts` for recovery. It waits for commands in flight on the key, bumps the timestamp cache without
/// an owner, and then looks for the intent of that prepare.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecoverRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The key and the number of the prepare.
    pub evidence: Evidence,
    /// c of the STAGING record.
    pub commit_ts: Timestamp,
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// Its writes are visible from this timestamp on.
    Committed(Timestamp),
    /// Its writes are never visible.
    Aborted,
}

/// Resolves intents.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ResolveRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The spans with its intents.
    pub spans: Vec<Span>,
    /// The outcome of the transaction.
    pub decision: Decision,
    /// Only intents of the prepare with this number; `None` = all of the transaction.
    pub number: Option<u32>,
}

/// Removes everything in a span, whatever its age.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClearSpanRequest {
    /// The keys.
    pub span: Span,
    /// Reads below this timestamp could have seen the removed data. They are refused from now on (T8).
    pub read_below: Timestamp,
}

/// Garbage collection of a span.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GcRequest {
    /// The keys. The [hull](RangeDescriptor::hull) of a Raft group stands for all keys of that group.
    pub span: Span,
    /// Versions that no read at or above this can see are removed.
    pub threshold: Timestamp,
}

/// Splits a range at a key. Does nothing if a range starts there already, so it may be sent again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SplitRequest {
    /// The first key of the right-hand range.
    pub at: Key,
    /// The Raft group that the right-hand range founds. No range may have used its number before.
    pub child: GroupId,
}

/// Divides a Raft group. Does nothing unless the group has all these keys, and keeps its first one (RG1).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeaveRequest {
    /// The keys of the new group. A range is cut where one of these spans begins or ends inside of it.
    pub spans: Vec<Span>,
    /// The first of two ids for each span, which no range has used before. The new group gets this one.
    pub child: GroupId,
}

/// Requests a read lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReadLeaseRequest {
    /// The key.
    pub key: Key,
    /// The node that will use the lease.
    pub holder: NodeId,
    /// The current process of that node.
    pub process: ProcessId,
}

/// A promise that a key keeps its value until a timestamp, unless the holder gives it back earlier (Gray and
/// Cheriton, "Leases", 1989).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadLease {
    /// The value.
    pub value: Option<Bytes>,
    /// The timestamp of the value.
    pub since: Timestamp,
    /// The key is not written up to this timestamp, inclusive.
    pub until: Timestamp,
}

/// A response. The variant matches the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Response {
    /// For [`Request::Get`]: the values, in the order of the keys. A row skipped by SKIP LOCKED is absent.
    Get(Vec<Option<Bytes>>),
    /// For [`Request::Scan`].
    Scan(ScanResponse),
    /// The request was executed, and there is nothing to return.
    Done,
    /// For [`Request::Unlock`].
    Unlocked {
        /// Whether another transaction holds or waits for a lock on one of these keys.
        wanted: bool,
    },
    /// For [`Request::Commit`] and [`Request::DeferredCommit`].
    Committed(Timestamp),
    /// For [`Request::Update`].
    Updated(UpdateResponse),
    /// For [`Request::Prepare`]: the timestamp of the intents, at or above the requested one.
    Prepared(Timestamp),
    /// For [`Request::QueryRecord`].
    Record {
        /// The record, if there is one.
        record: Option<TxnRecord>,
        /// Records with a birth at or below this may have been removed (T5a).
        threshold: Timestamp,
    },
    /// For [`Request::Recover`]: the intent of that prepare, if it exists.
    Recovered(Option<Intent>),
    /// For [`Request::Resolve`] and [`Request::ResolveAll`]: the number of intents. For a [`Request::Record`] that
    /// has resolved some: how many of the first spans of the record have no intent of the transaction any more.
    Resolved(u64),
    /// For [`Request::Gc`]: the number of removed versions.
    Collected(u64),
    /// For [`Request::Split`]: the ranges on both sides of the key, or the one that already started there.
    Split(Vec<RangeDescriptor>),
    /// For [`Request::ReadLease`]: `None` if the key is about to be written.
    ReadLease(Option<ReadLease>),
    /// For [`MergeRequest::Freeze`]: nothing was read or closed above this timestamp.
    Frozen(Timestamp),
    /// For [`MergeRequest::Commit`] and [`MergeRequest::Abort`]: whether the attempt is committed. That never changes.
    Merged(bool),
    /// Only between nodes: [`Response::Scan`] with its [`ScanResponse::examined`].
    CountedScan(ScanResponse, u64),
    /// Only between nodes: [`Response::Updated`] whose [`UpdateResponse::existed`] is true.
    UpdatedExisting(UpdateResponse),
    /// For [`Request::Announce`]: the keys of other transactions.
    Announced(Vec<Key>),
    /// For [`Request::Export`].
    Export(ExportResponse),
    /// For [`Request::Batch`].
    Batch(BatchResponse),
    /// For [`Request::Load`]: this key has a value, and nothing was written.
    Duplicate(Key),
    /// For [`Request::Mark`].
    Mark(Mark),
}

impl Response {
    /// The form in which the response keeps its statistics on the way to another node.
    pub fn with_statistics(self) -> Response {
        match self {
            Response::Scan(found) => {
                let examined = found.examined;
                Response::CountedScan(found, examined)
            }
            Response::Updated(done) if done.existed => Response::UpdatedExisting(done),
            other => other,
        }
    }

    /// The inverse of [`Response::with_statistics`].
    pub fn received(self) -> Response {
        match self {
            Response::CountedScan(found, examined) => Response::Scan(ScanResponse { examined, ..found }),
            Response::UpdatedExisting(done) => Response::Updated(UpdateResponse { existed: true, ..done }),
            other => other,
        }
    }
}

/// The result of a scan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScanResponse {
    /// The rows.
    pub rows: ScanRows,
    /// The rest of the span, if a limit was reached. The same request with this span continues the scan.
    pub resume: Option<Span>,
    /// How many rows were read, also those that the program has dropped or aggregated. For statistics only.
    #[serde(skip)]
    pub examined: u64,
}

/// Rows of a scan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ScanRows {
    /// Without a program: keys and values in scan order.
    Raw(Vec<(Key, Bytes)>),
    /// With a program: its output rows, in scan order. For aggregates: partial states, one row for each group.
    Program(#[serde(with = "crate::wire::message::own")] Batch),
}

/// The result of an update.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UpdateResponse {
    /// The returned columns of the affected row; `None` if no row qualified.
    #[serde(with = "crate::wire::message::own")]
    pub row: Option<Batch>,
    /// The commit timestamp; `None` if nothing was written.
    pub commit_ts: Option<Timestamp>,
    /// The key had a row before. For statistics only.
    #[serde(skip)]
    pub existed: bool,
}

impl Request {
    /// Whether it only reads, so that it may be split by range.
    pub fn is_read(&self) -> bool {
        matches!(
            self,
            Request::Get(_)
                | Request::Scan(_)
                | Request::Validate(_)
                | Request::Export(_)
                | Request::ExportShards(..)
                | Request::Batch(_)
                | Request::Mark(_)
        )
    }

    /// The timestamp of a read that any replica may serve if the timestamp is closed there.
    pub fn closed_read_ts(&self) -> Option<Timestamp> {
        let read = match self {
            Request::Get(request) => &request.read,
            Request::Scan(request) => &request.read,
            Request::Batch(request) => &request.read,
            _ => return None,
        };
        (read.stale_ok && read.lock.is_none()).then_some(read.read_ts)
    }

    /// Whether it is a read that also takes locks.
    pub fn is_locking_read(&self) -> bool {
        match self {
            Request::Get(request) => request.read.lock.is_some(),
            Request::Scan(request) => request.read.lock.is_some(),
            _ => false,
        }
    }

    /// [`Validation::guards`], for requests that may have them.
    pub fn guards_mut(&mut self) -> Option<&mut Option<Vec<Guard>>> {
        match self {
            Request::Validate(request) => Some(&mut request.guards),
            Request::Commit(request) => Some(&mut request.reads.guards),
            Request::DeferredCommit(request) => Some(&mut request.commit.reads.guards),
            Request::Prepare(request) => Some(&mut request.reads.guards),
            _ => None,
        }
    }

    /// [`ReadOptions::begun`], for requests that have it.
    pub fn begun_mut(&mut self) -> Option<&mut Option<Reading>> {
        match self {
            Request::Get(request) => Some(&mut request.read.begun),
            Request::Scan(request) => Some(&mut request.read.begun),
            Request::Mark(request) => Some(&mut request.read.begun),
            _ => None,
        }
    }

    /// A key in the range that the request goes to; for reads that may be split, the first one.
    pub fn route_key(&self) -> Option<&Key> {
        match self {
            Request::Get(r) => r.keys.first(),
            Request::LockFree(r) => r.get.keys.first(),
            Request::Scan(r) => Some(&r.span.start),
            Request::Validate(r) => r.spans.first().map(|s| &s.start),
            Request::Lock(r) => r.keys.first(),
            Request::Unlock(r) => r.keys.first(),
            Request::Commit(r) => r.writes.first().map(|w| &w.key),
            Request::DeferredCommit(r) => r.commit.writes.first().map(|w| &w.key),
            Request::Update(r) => Some(&r.key),
            Request::Prepare(r) => r.writes.first().map(|w| &w.key),
            Request::Load(r) => Some(&r.block.span.start),
            Request::Record(r) => Some(&r.anchor),
            Request::QueryRecord(r) => Some(&r.anchor),
            Request::Recover(r) => Some(&r.evidence.key),
            Request::Resolve(r) => r.spans.first().map(|s| &s.start),
            Request::ResolveAll(all) => all.first().and_then(|r| r.spans.first()).map(|s| &s.start),
            Request::ClearSpan(r) => Some(&r.span.start),
            Request::Gc(r) => Some(&r.span.start),
            Request::Split(r) => Some(&r.at),
            Request::Leave(r) => r.spans.first().map(|s| &s.start),
            Request::ReadLease(r) => Some(&r.key),
            Request::Merge(r) => Some(r.route_key()),
            Request::UnlockNumbers(r) => r.keys.first(),
            Request::PassLocks(r) => r.keys.first(),
            Request::Announce(r) => Some(&r.key),
            Request::Export(r) | Request::ExportShards(r, _) => Some(&r.from.key),
            Request::Batch(r) => r.first_key(),
            Request::Mark(r) => Some(&r.span.start),
        }
    }
}
