//! One range's log and vote, in the log engine.
//!
//! ```text
//!   engine:  [ purged ][ ......... readable ......... ]
//!   tail:                          [ .. not applied .. | .. not written .. ]
//!            ^                     ^                                      ^
//!            purged                tail's first                           last
//! ```
//!
//! An entry can be read as soon as `append` has returned, from the tail in memory; it leaves the tail once it is
//! both in the engine and applied. What openraft must wait for (a vote, the flush of entries) it hears from the
//! [`LogWriter`], which keeps the order in which this store handed its writes in.
//!
//! Invariants
//!   - the tail holds every entry that the engine does not show yet;              [`Tail::trim`]
//!   - nothing is purged beyond the applied index that is durable in the data engine (T13).  [`LogStore::purge`]

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use base::GroupId;
use base::env::Env;
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use proto::wire::Durable;
use proto::wire::replication::{Applied, Entry, LogId, Vote};
use storage::keys::{self, RaftState, RangeState};
use storage::{CursorOptions, Engine, Space};
use tokio::sync::oneshot;

use super::codec::{entry_from, entry_to, log_id_from, log_id_to, vote_from, vote_to};
use super::log_writer::{Done, LogWriter};
use super::types::{RaftEntry, RaftLogId, RaftVote, Types, trace_of};
use crate::disk_admission::Writers;
use crate::planted::{Bug, Bugs};

base::threshold! {
    /// Positions in a log are remembered about this far apart, to know how much a truncation would free.
    MARK_BYTES: u64 = 64 << 10, Bytes "raft.log_mark_bytes", drawn 256..=(8 << 10);
    /// The most log entries that are read from the engine at once.
    READ_ENTRIES_MAX: u64 = 4096, Count "raft.read_entries", drawn 1..=16;
    /// A message to a follower takes more entries from the engine until it has this size.
    MESSAGE_BYTES: usize = 2 << 20, Bytes "raft.message_bytes", drawn (4 << 10)..=(64 << 10);
}

/// The engine whose durable applied index a purge must respect (T13). Only a log without a state machine has none.
pub(crate) type PurgeGuard = Option<Arc<dyn Engine>>;

/// The Raft log and the vote of one range. Clones are the same log.
#[derive(Clone)]
pub(crate) struct LogStore(Arc<Shared>);

struct Shared {
    group: GroupId,
    env: Env,
    engine: Arc<dyn Engine>,
    writer: Arc<LogWriter>,
    guard: PurgeGuard,
    bugs: Bugs,
    /// Proposals whose entries the writer waits for.
    announced: AtomicU64,
    /// See [`LogStore::hide_lease`].
    hides_lease: AtomicBool,
    /// The term of the last vote that openraft has begun to store.
    entered_term: AtomicU64,
    /// See [`LogStore::report_terms`].
    roster: std::sync::OnceLock<Arc<range::Roster>>,
    state: Mutex<State>,
}

struct State {
    vote: Option<Vote>,
    purged: Option<LogId>,
    /// Index of the first entry that is there; of the next to come if there is none.
    first: u64,
    last: Option<LogId>,
    committed: Option<LogId>,
    /// `committed` is newer than what the writer was given.
    committed_dirty: bool,
    tail: Tail,
    size: Size,
}

/// The newest entries, consecutive, up to the last one.
#[derive(Default)]
struct Tail {
    entries: VecDeque<RaftEntry>,
    /// Index of the first one; of the next to come if there is none.
    first: u64,
    /// Entries below can be read from the engine.
    written: u64,
    /// Entries below have been applied.
    applied: u64,
    /// Grows with every truncation, so that a completion from before one says nothing about what came after.
    epoch: u64,
}

impl Tail {
    fn trim(&mut self) {
        let keep_from = self.written.min(self.applied);
        while self.first < keep_from && self.entries.pop_front().is_some() {
            self.first += 1;
        }
    }

    fn truncate_from(&mut self, index: u64) {
        self.epoch += 1;
        self.written = self.written.min(index);
        let keep = index.saturating_sub(self.first) as usize;
        self.entries.truncate(keep);
        if self.entries.is_empty() {
            self.first = index.min(self.first + keep as u64);
        }
    }
}

/// How many bytes the log takes, roughly.
#[derive(Default)]
struct Size {
    /// Bytes appended since the store was opened, and before.
    appended: u64,
    purged: u64,
    /// (index, bytes appended up to and with it), about [`MARK_BYTES`] apart.
    marks: VecDeque<(u64, u64)>,
}

impl Size {
    fn append(&mut self, index: u64, bytes: u64) {
        self.appended += bytes;
        let before = self.marks.len().checked_sub(2).map_or(self.purged, |i| self.marks[i].1);
        match self.marks.back_mut() {
            Some(mark) if self.appended - before <= MARK_BYTES.get() => *mark = (index, self.appended),
            _ => self.marks.push_back((index, self.appended)),
        }
    }

    fn purge(&mut self, upto: u64) {
        while let Some(&(index, sum)) = self.marks.front() {
            if index > upto {
                break;
            }
            self.purged = sum;
            self.marks.pop_front();
        }
    }

    fn truncate(&mut self, from: u64) {
        while self.marks.back().is_some_and(|(index, _)| *index >= from) {
            self.marks.pop_back();
        }
        self.appended = self.marks.back().map_or(self.purged, |(_, sum)| *sum);
    }

    /// The bytes of the entries below this index.
    fn below(&self, index: u64) -> u64 {
        let marks = self.marks.partition_point(|(last, _)| *last < index);
        marks.checked_sub(1).map_or(0, |at| self.marks[at].1.saturating_sub(self.purged))
    }

    fn bytes(&self) -> u64 {
        self.appended - self.purged
    }
}

fn corrupt(group: GroupId, what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("log of {group}: {what}"))
}

fn failed(e: storage::Error) -> io::Error {
    io::Error::other(e)
}

/// Whether the data engine holds anything that the range has applied.
fn has_applied(group: GroupId, guard: &PurgeGuard) -> io::Result<bool> {
    let Some(data) = guard else { return Ok(false) };
    let key = keys::range_state_key(group, RangeState::Applied);
    Ok(data.get(Space::Local, &key).map_err(failed)?.is_some())
}

/// The last applied entry, if the log on disk contradicts it. `last` is the last entry of the log.
///
/// A follower applies committed entries before they are in its log on disk. If they replace entries of an earlier
/// leader, a crash can leave those in the log.
fn contradicted(
    group: GroupId,
    log: &dyn Engine,
    data: &dyn Engine,
    last: LogId,
) -> io::Result<Option<LogId>> {
    let applied =
        data.get(Space::Local, &keys::range_state_key(group, RangeState::Applied)).map_err(failed)?;
    let applied = applied.map(|bytes| Applied::decode(&bytes)).transpose().map_err(|e| corrupt(group, e))?;
    let Some(applied) = applied.and_then(|applied| applied.last) else { return Ok(None) };
    let differs = match log.get(Space::Log, &keys::entry_key(group, applied.index)).map_err(failed)? {
        Some(entry) => Entry::decode(&entry).map_err(|e| corrupt(group, e))?.id != applied,
        None => last.index < applied.index && last.term > applied.term,
    };
    Ok(differs.then_some(applied))
}

impl LogStore {
    /// Opens the log of a range.
    pub(crate) fn open(
        group: GroupId,
        env: Env,
        engine: Arc<dyn Engine>,
        writer: Arc<LogWriter>,
        guard: PurgeGuard,
        bugs: Bugs,
    ) -> io::Result<LogStore> {
        let get = |state| engine.get(Space::Log, &keys::raft_state_key(group, state)).map_err(failed);
        let decode_id = |bytes: Option<bytes::Bytes>| -> io::Result<Option<LogId>> {
            bytes.map(|b| LogId::decode(&b)).transpose().map_err(|e| corrupt(group, e))
        };
        let vote =
            get(RaftState::Vote)?.map(|b| Vote::decode(&b)).transpose().map_err(|e| corrupt(group, e))?;
        let mut purged = decode_id(get(RaftState::Purged)?)?;
        let committed = decode_id(get(RaftState::Committed)?)?;

        let (lower, upper) = keys::entry_span(group, purged.map_or(0, |id| id.index + 1), u64::MAX);
        let snapshot = engine.snapshot().map_err(failed)?;
        let options = CursorOptions::within(lower.clone(), upper.clone());
        let mut cursor = snapshot.cursor(Space::Log, options).map_err(failed)?;
        let mut there = None;
        if cursor.seek_to_first().map_err(failed)? {
            let (_, index) = keys::decode_entry_key(cursor.key()).map_err(|e| corrupt(group, e))?;
            there = Some(index);
        }
        if purged.is_none() && there != Some(0) && has_applied(group, &guard)? {
            // The range was split off. No replica has its entry 0, which stands for the state of the parent at the split.
            purged = Some(LogId::default());
        }
        let mut last = purged;
        let mut first = there.unwrap_or_else(|| purged.map_or(0, |id| id.index + 1));
        if cursor.seek_to_last().map_err(failed)? {
            let entry = Entry::decode(cursor.value()).map_err(|e| corrupt(group, e))?;
            last = last.max(Some(entry.id));
        }
        drop(cursor);
        if let (Some(data), Some(end)) = (&guard, last)
            && let Some(applied) = contradicted(group, &*engine, &**data, end)?
        {
            // The entries up to the applied one are not needed. Those after it follow an entry that was replaced, so
            // they can never be committed. T13: the applied state takes their place only when it is durable.
            tracing::info!(range = %group, %applied, "deleting log entries that a later leader has replaced");
            data.sync().map_err(failed)?;
            let key = keys::raft_state_key(group, RaftState::Purged);
            let delete = |batch: &mut storage::WriteBatch| {
                batch.delete_range(Space::Log, &lower, &upper);
                batch.put(Space::Log, &key, &applied.encode());
            };
            writer.enqueue(true, delete, None);
            (purged, last, first) = (Some(applied), Some(applied), applied.index + 1);
        }
        let appended = match last == purged {
            true => 0,
            false => engine.approximate_size(Space::Log, &lower, &upper).map_err(failed)?,
        };
        let next = last.map_or(0, |id| id.index + 1);
        let mut size = Size { appended, ..Size::default() };
        if let Some(id) = last.filter(|_| appended > 0) {
            size.marks.push_back((id.index, appended));
        }
        let tail = Tail { first: next, written: next, ..Tail::default() };
        let state = State { vote, purged, first, last, committed, committed_dirty: false, tail, size };
        let (announced, state) = (AtomicU64::new(0), Mutex::new(state));
        let hides_lease = AtomicBool::new(false);
        Ok(LogStore(Arc::new(Shared {
            group,
            env,
            engine,
            writer,
            guard,
            bugs,
            announced,
            hides_lease,
            entered_term: AtomicU64::new(0),
            roster: std::sync::OnceLock::new(),
            state,
        })))
    }

    /// A proposal was handed to Raft: its entry will be appended in a moment, or [`LogStore::settle`] called.
    pub(crate) fn announce(&self) {
        self.0.announced.fetch_add(1, Ordering::Relaxed);
        self.0.writer.announce();
    }

    /// Nothing that was announced has to be waited for.
    pub(crate) fn settle(&self) {
        match self.0.announced.swap(0, Ordering::Relaxed) {
            0 => {}
            count => self.0.writer.arrived(count),
        }
    }

    /// The writers of this node that wait for space on a full disk.
    pub(crate) fn waiting_for_room(&self) -> &Writers {
        self.0.writer.waiting_for_room()
    }

    /// The vote on disk.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.0.state.lock().vote
    }

    /// The state machine has applied everything up to and with this index.
    pub(crate) fn applied(&self, index: u64) {
        let mut state = self.0.state.lock();
        state.tail.applied = state.tail.applied.max(index + 1);
        state.tail.trim();
    }

    /// About how many bytes the log takes.
    pub(crate) fn bytes(&self) -> u64 {
        self.0.state.lock().size.bytes()
    }

    /// About how many bytes a flush and a purge could free: the applied entries, unless there is only the one that a
    /// leader keeps.
    pub(crate) fn purgeable_bytes(&self) -> u64 {
        let state = self.0.state.lock();
        if state.tail.applied > state.first + 1 { state.size.below(state.tail.applied) } else { 0 }
    }

    /// About how many bytes the entries up to this index have that are not applied yet.
    pub(super) fn unapplied_bytes(&self, upto: u64) -> u64 {
        let state = self.0.state.lock();
        state.size.below(upto + 1).saturating_sub(state.size.below(state.tail.applied))
    }

    /// Whether there is no entry, and never was one that is purged.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.state.lock().last.is_none()
    }

    /// Whether openraft reads the vote as one for a candidate. An instance that starts with the vote of a leader
    /// neither votes nor stands for one lease.
    pub(super) fn hide_lease(&self, hides: bool) {
        self.0.hides_lease.store(hides, Ordering::Release);
    }

    /// Whether openraft has gone on to a later term. It reports that only once the vote is stored, and the disk may stall.
    pub(super) fn has_left(&self, term: u64) -> bool {
        self.0.entered_term.load(Ordering::Acquire) > term
    }

    /// NW3: from now on, the roster has each term before a vote of it is stored.
    pub(crate) fn report_terms(&self, roster: Arc<range::Roster>) {
        self.0.roster.get_or_init(|| roster).set_term(self.0.group, self.vote().map(|vote| vote.term));
    }

    /// The last entry.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.0.state.lock().last
    }

    /// The vote and the last entry, if all entries are durable and applied.
    pub(super) fn settled(&self) -> Option<(Vote, LogId)> {
        let state = self.0.state.lock();
        let last =
            state.last.filter(|last| state.tail.written > last.index && state.tail.applied == last.index + 1);
        state.vote.zip(last)
    }

    /// Waits until all earlier writes are durable, or the log has failed.
    pub(super) async fn flush(&self) {
        let (tx, rx) = oneshot::channel();
        self.0.writer.enqueue(true, |_| {}, Some(Box::new(move |result| drop(tx.send(result.clone())))));
        // The writer reports its failure itself.
        drop(rx.await);
    }

    /// The last entry that is purged.
    pub(crate) fn purged(&self) -> Option<LogId> {
        self.0.state.lock().purged
    }

    /// The applied entry that a crash would leave in the data engine.
    pub(crate) fn durably_applied(&self) -> io::Result<Option<LogId>> {
        let Some(data) = &self.0.guard else { return Ok(None) };
        let key = keys::range_state_key(self.0.group, RangeState::Applied);
        let bytes = match self.0.bugs.has(Bug::PurgeBeyondDurable) {
            true => data.get(Space::Local, &key),
            false => data.get_durable(Space::Local, &key),
        };
        let bytes = bytes.map_err(failed)?;
        let applied = bytes.map(|b| Applied::decode(&b)).transpose().map_err(|e| corrupt(self.0.group, e))?;
        Ok(applied.and_then(|a| a.last))
    }

    /// T13: makes the effects of the entries up to `upto` durable in the data engine, before these entries are purged.
    async fn make_durable(&self, upto: u64) -> io::Result<()> {
        let Some(data) = self.0.guard.clone() else { return Ok(()) };
        let covered = |id: Option<LogId>| id.is_some_and(|id| id.index >= upto);
        if covered(self.durably_applied()?) {
            return Ok(());
        }
        self.0.env.run_blocking(move || data.sync()).await.map_err(failed)?;
        match covered(self.durably_applied()?) {
            true => Ok(()),
            false => Err(corrupt(self.0.group, format!("purge up to {upto}, which is not applied here"))),
        }
    }

    fn mark_written(&self, next: u64, epoch: u64) {
        let mut state = self.0.state.lock();
        if state.tail.epoch == epoch {
            state.tail.written = state.tail.written.max(next);
            state.tail.trim();
        }
    }

    /// Reads the entries that the log has of `range`. Ends earlier once `bytes` bytes have come from the engine.
    async fn read(&self, range: impl RangeBounds<u64>, bytes: usize) -> io::Result<Vec<RaftEntry>> {
        loop {
            let (from, split, epoch, newer) = {
                let state = self.0.state.lock();
                let (from, to) = clip(&range, &state);
                if from >= to {
                    return Ok(Vec::new());
                }
                let split = state.tail.first.clamp(from, to);
                let skip = (split - state.tail.first.min(split)) as usize;
                let newer: Vec<_> =
                    state.tail.entries.iter().skip(skip).take((to - split) as usize).cloned().collect();
                (from, split, state.tail.epoch, newer)
            };
            if from == split {
                return Ok(newer);
            }
            let read = self.read_written(from, split, bytes).await;
            {
                let state = self.0.state.lock();
                if state.first > from || state.tail.epoch != epoch {
                    // Some of these entries were purged or truncated meanwhile, so that they may not have been found. This
                    // happens to a replication task of openraft that outlives the leadership of this node.
                    continue;
                }
            }
            let mut out = read?;
            if out.len() as u64 == split - from {
                out.extend(newer);
            }
            return Ok(out);
        }
    }

    /// Reads entries `[from, to)`, which have left the tail. Ends earlier once it has read `bytes` bytes.
    async fn read_written(&self, from: u64, to: u64, mut bytes: usize) -> io::Result<Vec<RaftEntry>> {
        let mut out = Vec::new();
        let mut at = from;
        while at < to && bytes > 0 {
            let end = to.min(at + READ_ENTRIES_MAX.get());
            let mut chunk;
            (chunk, bytes) = self.read_engine(at, end, bytes).await?;
            if chunk.len() as u64 != end - at && bytes > 0 {
                return Err(corrupt(self.0.group, format!("entries [{at}, {end}) are not all there")));
            }
            out.append(&mut chunk);
            at = end;
        }
        Ok(out)
    }

    /// Reads what the engine has of the entries `[from, to)`, in one call, until `left` bytes are used up. Also returns
    /// how many are not.
    async fn read_engine(&self, from: u64, to: u64, mut left: usize) -> io::Result<(Vec<RaftEntry>, usize)> {
        let (group, engine) = (self.0.group, self.0.engine.clone());
        let mut read = move || -> io::Result<(Vec<RaftEntry>, usize)> {
            let (lower, upper) = keys::entry_span(group, from, to);
            let snapshot = engine.snapshot().map_err(failed)?;
            let mut cursor =
                snapshot.cursor(Space::Log, CursorOptions::within(lower, upper)).map_err(failed)?;
            let mut out = Vec::new();
            let mut more = cursor.seek_to_first().map_err(failed)?;
            while more {
                let bytes = bytes::Bytes::copy_from_slice(cursor.value());
                left = left.saturating_sub(bytes.len());
                let entry = Entry::decode_shared(bytes).map_err(|e| corrupt(group, e))?;
                let expected = from + out.len() as u64;
                if entry.id.index != expected {
                    return Err(corrupt(group, format!("entry {} where {expected} should be", entry.id)));
                }
                out.push(entry_to(entry).map_err(|e| corrupt(group, e))?);
                more = left > 0 && cursor.next().map_err(failed)?;
            }
            Ok((out, left))
        };
        if to - from <= 1 { read() } else { self.0.env.run_blocking(read).await }
    }
}

fn clip(bounds: &impl RangeBounds<u64>, state: &State) -> (u64, u64) {
    let end = state.last.map_or(0, |id| id.index + 1);
    let from = match bounds.start_bound() {
        Bound::Included(i) => *i,
        Bound::Excluded(i) => *i + 1,
        Bound::Unbounded => 0,
    };
    let to = match bounds.end_bound() {
        Bound::Included(i) => i.saturating_add(1),
        Bound::Excluded(i) => *i,
        Bound::Unbounded => u64::MAX,
    };
    (from.max(state.first), to.min(end))
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        self.read(range, usize::MAX).await
    }

    /// openraft's replication reads with this. It takes nothing for "no entries to send", and must not be given entries that
    /// begin after a gap.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<RaftEntry>, io::Error> {
        let entries = self.read(start..end, MESSAGE_BYTES.get()).await?;
        let is_purged = entries.first().is_some_and(|entry| entry.log_id.index > start);
        Ok(if is_purged { Vec::new() } else { entries })
    }

    async fn read_vote(&mut self) -> Result<Option<RaftVote>, io::Error> {
        let vote = self.vote();
        if self.0.hides_lease.load(Ordering::Acquire) || self.0.bugs.has(Bug::VoteWithinLease) {
            return Ok(vote.map(|vote| vote_to(Vote { committed: false, ..vote })));
        }
        Ok(vote.map(vote_to))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let state = self.0.state.lock();
        Ok(LogState {
            last_purged_log_id: state.purged.map(log_id_to),
            last_log_id: state.last.map(log_id_to),
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> Result<(), io::Error> {
        let vote = vote_from(vote);
        self.0.entered_term.store(vote.term, Ordering::Release);
        if let Some(roster) = self.0.roster.get() {
            roster.set_term(self.0.group, Some(vote.term));
        }
        if self.vote() == Some(vote) {
            // After `hide_lease`, the first message of the leader.
            return Ok(());
        }
        let (tx, rx) = oneshot::channel();
        let key = keys::raft_state_key(self.0.group, RaftState::Vote);
        let done: Done = Box::new(move |result| drop(tx.send(result.clone())));
        self.0.writer.enqueue(true, |batch| batch.put(Space::Log, &key, &vote.encode()), Some(done));
        match rx.await {
            Ok(Ok(())) => {
                self.0.state.lock().vote = Some(vote);
                Ok(())
            }
            Ok(Err(why)) => Err(io::Error::other(why)),
            Err(_) => Err(io::Error::other("the log writer is gone")),
        }
    }

    /// Remembered without a sync of its own: it travels with the next append. After a crash an older value only
    /// means that the rest is applied a little later, when the next leader says that it is committed.
    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> Result<(), io::Error> {
        let mut state = self.0.state.lock();
        let committed = committed.as_ref().map(log_id_from);
        if committed > state.committed {
            state.committed = committed;
            state.committed_dirty = true;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, io::Error> {
        Ok(self.0.state.lock().committed.map(log_id_to))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let group = self.0.group;
        let mut encoded: Vec<(u64, Vec<u8>)> = Vec::with_capacity(1);
        let mut traces = Vec::new();
        let mut state = self.0.state.lock();
        for entry in entries {
            let id = log_id_from(&entry.log_id);
            let expected = state.last.map_or(0, |last| last.index + 1);
            // openraft counts from 0 and never leaves a hole; what breaks this would be lost on restart.
            if id.index != expected && state.last.is_some() {
                return Err(corrupt(group, format!("append of {id} where {expected} should be")));
            }
            if state.last.is_none() {
                state.first = id.index;
                state.tail.first = id.index;
                state.tail.written = id.index;
            }
            if let Some(trace) = trace_of(&entry) {
                trace.appended();
                traces.push(trace.clone());
            }
            let bytes = entry_from(&entry).encode();
            state.size.append(id.index, bytes.len() as u64);
            state.last = Some(id);
            state.tail.entries.push_back(entry);
            encoded.push((id.index, bytes));
        }
        let (next, epoch) = (state.last.map_or(0, |id| id.index + 1), state.tail.epoch);
        let committed = std::mem::take(&mut state.committed_dirty).then_some(state.committed).flatten();
        drop(state);

        let store = self.clone();
        let done: Done = Box::new(move |result| {
            if result.is_ok() {
                store.mark_written(next, epoch);
                traces.iter().for_each(|trace| trace.synced());
            }
            callback.io_completed(result.clone().map_err(io::Error::other));
        });
        self.0.writer.enqueue(
            !self.0.bugs.has(Bug::AcknowledgeBeforeSync),
            |batch| {
                // Called while the writer is locked: it waits for announced entries, and receives these now.
                self.settle();
                for (index, bytes) in &encoded {
                    batch.put(Space::Log, &keys::entry_key(group, *index), bytes);
                }
                if let Some(committed) = committed {
                    batch.put(
                        Space::Log,
                        &keys::raft_state_key(group, RaftState::Committed),
                        &committed.encode(),
                    );
                }
            },
            Some(done),
        );
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> Result<(), io::Error> {
        let from = last.as_ref().map_or(0, |id| id.index + 1);
        {
            let mut state = self.0.state.lock();
            if state.last.is_none_or(|last| last.index < from) {
                return Ok(());
            }
            state.tail.truncate_from(from);
            state.size.truncate(from);
            state.last = last.as_ref().map(log_id_from).max(state.purged);
        }
        let (start, end) = keys::entry_span(self.0.group, from, u64::MAX);
        self.0.writer.enqueue(true, |batch| batch.delete_range(Space::Log, &start, &end), None);
        Ok(())
    }

    async fn purge(&mut self, upto: RaftLogId) -> Result<(), io::Error> {
        let upto = log_id_from(&upto);
        self.make_durable(upto.index).await?;
        let first = {
            let mut state = self.0.state.lock();
            if state.purged >= Some(upto) {
                return Ok(());
            }
            let first = state.purged.map_or(0, |id| id.index + 1);
            state.purged = Some(upto);
            state.first = state.first.max(upto.index + 1);
            state.size.purge(upto.index);
            if state.last < Some(upto) {
                // The log lies wholly below a snapshot that was installed.
                state.last = Some(upto);
                let next = upto.index + 1;
                let epoch = state.tail.epoch + 1;
                state.tail = Tail { first: next, written: next, applied: next, epoch, ..Tail::default() };
            } else {
                state.tail.applied = state.tail.applied.max(upto.index + 1);
                state.tail.trim();
            }
            first
        };
        // Not synced: after a crash it is there again, and purged again.
        let (start, end) = keys::entry_span(self.0.group, first, upto.index + 1);
        let key = keys::raft_state_key(self.0.group, RaftState::Purged);
        self.0.writer.enqueue(
            false,
            |batch| {
                batch.delete_range(Space::Log, &start, &end);
                batch.put(Space::Log, &key, &upto.encode());
            },
            None,
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use base::env::Blocking;
    use storage::fault::{Call, FaultEngine};
    use storage::{Engine, MemEngine};

    use super::*;
    use crate::metrics::Metrics;

    const RANGE: GroupId = GroupId(1);

    fn log_id(index: u64) -> RaftLogId {
        log_id_to(LogId { term: 1, index })
    }

    /// A log with the entries 0 to 9, all of them written and applied, so that they are read from the engine.
    async fn ten_entries() -> (LogStore, FaultEngine) {
        let env = crate::testing::env(Blocking::Pool);
        let engine = FaultEngine::new(Arc::new(MemEngine::new()));
        let log: Arc<dyn Engine> = Arc::new(engine.clone());
        let writer = LogWriter::start(
            &env,
            log.clone(),
            Duration::ZERO,
            Default::default(),
            Metrics::default(),
            |_| {},
        );
        let mut store = LogStore::open(RANGE, env, log, writer, None, Bugs::default()).unwrap();
        let entries =
            (0..10).map(|index| RaftEntry { log_id: log_id(index), payload: openraft::EntryPayload::Blank });
        store.append(entries, IOFlushed::noop()).await.unwrap();
        written(&mut store).await;
        store.applied(9);
        (store, engine)
    }

    /// Waits until everything that was handed to the writer is in the engine: it keeps the order.
    async fn written(store: &mut LogStore) {
        store.flush().await;
    }

    fn indexes(entries: &[RaftEntry]) -> Vec<u64> {
        entries.iter().map(|entry| entry.log_id.index).collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn entries_that_are_purged_or_truncated_while_they_are_read_are_no_error() {
        for truncate in [false, true] {
            let (mut store, engine) = ten_entries().await;
            let stall = engine.stall(Call::Read);
            let mut reader = store.clone();
            let read = tokio::spawn(async move { reader.try_get_log_entries(2..8).await });
            let stall = tokio::task::spawn_blocking(move || {
                stall.wait_for(1);
                stall
            });
            let stall = stall.await.unwrap();
            match truncate {
                false => store.purge(log_id(4)).await.unwrap(),
                true => store.truncate_after(Some(log_id(4))).await.unwrap(),
            }
            written(&mut store).await;
            drop(stall);
            let expected = if truncate { vec![2, 3, 4] } else { vec![5, 6, 7] };
            assert_eq!(indexes(&read.await.unwrap().unwrap()), expected);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn entries_that_contradict_the_applied_state_are_deleted_at_the_start() {
        // The log has the entries 0 to 9 of term 1.
        for (term, index, is_kept) in [(1, 6, true), (2, 6, false), (2, 9, false), (0, 12, false)] {
            let (before, _) = ten_entries().await;
            let (last, data) = (Some(LogId { term, index }), Arc::new(MemEngine::new()));
            let mut batch = storage::WriteBatch::new();
            let applied = Applied { last, ..Applied::default() }.encode();
            batch.put(Space::Local, &keys::range_state_key(RANGE, RangeState::Applied), &applied);
            data.write(&batch).unwrap();
            // The second start reads only what the first one has written.
            for guard in [Some(data as Arc<dyn Engine>), None] {
                let Shared { env, engine, writer, .. } = &*before.0;
                let (env, engine, writer) = (env.clone(), engine.clone(), writer.clone());
                let mut store = LogStore::open(RANGE, env, engine, writer, guard, Bugs::default()).unwrap();
                let state = store.get_log_state().await.unwrap();
                let last = last.map(log_id_to);
                let expected = if is_kept { (None, Some(log_id(9))) } else { (last, last) };
                assert_eq!((state.last_purged_log_id, state.last_log_id), expected, "applied {term}.{index}");
                written(&mut store).await;
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn replication_is_never_given_entries_after_a_gap() {
        let (mut store, _) = ten_entries().await;
        store.purge(log_id(4)).await.unwrap();
        assert_eq!(indexes(&store.limited_get_log_entries(5, 8).await.unwrap()), [5, 6, 7]);
        assert_eq!(indexes(&store.limited_get_log_entries(2, 8).await.unwrap()), [0; 0]);
        assert_eq!(indexes(&store.limited_get_log_entries(10, 12).await.unwrap()), [0; 0]);
    }
}
