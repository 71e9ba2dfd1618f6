//! Marks, under which a follower serves the reads of one snapshot (FR5). docs/internals/follower-scans.md has the
//! protocol.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use base::{GroupId, Key, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::kv::{ReadOptions, Reading, Request};
use crate::records::RangeDescriptor;

/// A query leaves a range to its leaseholder after so many marks that have failed, or that its snapshot has outrun.
const SETBACKS_MAX: u32 = 8;

base::threshold! {
    /// A query reads at most so many ranges at its own node under marks.
    RANGES_MAX: usize = 8192, Count "marks.ranges", drawn 1..=64;
}

/// A read without rows. Afterwards no other transaction writes the span at or below the snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MarkRequest {
    /// The keys.
    pub span: Span,
    /// The snapshot and its reader, without a lock or a turn.
    pub read: ReadOptions,
    /// How far the sender has applied the log.
    pub applied: u64,
}

/// The answer to a [`MarkRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The log up to this index has all writes that the snapshot must see.
    pub applied: u64,
    /// The end of the uncertainty interval, as the leaseholder's clock shortens it. `None` if the span had an intent
    /// within the interval: that may yet be committed above any shorter end.
    pub limit: Option<Timestamp>,
}

/// The marks of one query.
#[derive(Debug, Default)]
pub struct Marks {
    /// By the first keys of their ranges.
    entries: Mutex<BTreeMap<Key, Entry>>,
    has_lagged: AtomicBool,
    /// [`ReadOptions::begun`] for the ranges that this node leads. These need no mark, but gain from its limit.
    begun: Option<Reading>,
}

#[derive(Debug)]
struct Entry {
    group: GroupId,
    end: Key,
    reader: Reader,
    read_ts: Timestamp,
    mark: Option<Mark>,
    /// The least [`Mark::limit`] of this reader. It still holds when the snapshot moves.
    limit: Option<Timestamp>,
    setbacks: u32,
}

/// Who reads, and which commits it must see: the transaction, the end of its uncertainty interval, and its beginning.
type Reader = (Option<TxnId>, Timestamp, Option<Reading>);

fn reader_of(read: &ReadOptions) -> Reader {
    (read.txn.as_ref().map(|txn| txn.id), read.uncertainty_limit, read.begun)
}

impl Entry {
    fn is_of(&self, range: &RangeDescriptor) -> bool {
        self.group == range.id && self.end == range.span.end
    }
}

impl Marks {
    /// For a query that may ignore the versions which this node has written after the reading.
    pub fn new(begun: Option<Reading>) -> Marks {
        Marks { begun, ..Marks::default() }
    }

    /// The mark that serves this read in all keys of a range.
    pub fn get(&self, range: &RangeDescriptor, read: &ReadOptions) -> Option<Mark> {
        let entries = self.entries();
        let entry = entries.get(&range.span.start).filter(|entry| entry.is_of(range))?;
        let is_same = entry.read_ts == read.read_ts && entry.reader == reader_of(read);
        entry.mark.filter(|_| is_same || crate::planted::on(crate::planted::Bug::MarkServesOtherSnapshot))
    }

    /// Whether the range has a mark that met no intent. Its next reads are then very likely served here.
    pub fn has_clean_mark(&self, range: &RangeDescriptor) -> bool {
        let entries = self.entries();
        let entry = entries.get(&range.span.start).filter(|entry| entry.is_of(range));
        entry.is_some_and(|entry| {
            entry.setbacks < SETBACKS_MAX && entry.mark.is_some_and(|it| it.limit.is_some())
        })
    }

    /// Whether a new mark for the range is worth its call.
    pub fn may_ask(&self, range: &RangeDescriptor) -> bool {
        if self.has_lagged.load(Ordering::Relaxed) {
            return false;
        }
        let entries = self.entries();
        entries
            .get(&range.span.start)
            .map_or(entries.len() < RANGES_MAX.get(), |it| it.setbacks < SETBACKS_MAX)
    }

    /// Keeps the answer to a request with these options, and returns the mark to read with.
    pub fn insert(&self, range: &RangeDescriptor, read: &ReadOptions, mark: Mark) -> Mark {
        let (reader, mut entries) = (reader_of(read), self.entries());
        let earlier = entries.get(&range.span.start);
        let has_moved = |it: &Entry| it.mark.is_some() && it.read_ts != read.read_ts;
        let setbacks = earlier.map_or(0, |it| it.setbacks + u32::from(has_moved(it)));
        let known = earlier.filter(|it| it.is_of(range) && it.reader == reader).and_then(|it| it.limit);
        let limit = known.into_iter().chain(mark.limit).min();
        let mark = Mark { limit, ..mark };
        let (group, end, read_ts) = (range.id, range.span.end.clone(), read.read_ts);
        let entry = Entry { group, end, reader, read_ts, mark: Some(mark), limit, setbacks };
        entries.insert(range.span.start.clone(), entry);
        mark
    }

    /// The replica has declined a read. The next read of the range asks for a new mark.
    pub fn forget(&self, range: &RangeDescriptor) {
        if let Some(entry) = self.entries().get_mut(&range.span.start) {
            entry.setbacks += u32::from(entry.mark.take().is_some());
        }
    }

    /// A replica has not applied the index of its mark in time. Those of the other ranges probably lag too, and the query
    /// must not wait for each in turn. So it asks for no further mark.
    pub fn note_lag(&self) {
        self.has_lagged.store(true, Ordering::Relaxed);
    }

    /// The range has no mark that its replica can use. The rest of the query reads the range at its leaseholder.
    pub fn give_up(&self, range: &RangeDescriptor) {
        let entry = Entry {
            group: range.id,
            end: range.span.end.clone(),
            reader: (None, Timestamp::ZERO, None),
            read_ts: Timestamp::ZERO,
            mark: None,
            limit: None,
            setbacks: SETBACKS_MAX,
        };
        self.entries().insert(range.span.start.clone(), entry);
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<Key, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Request {
    /// The options of a Get, a Scan or a Batch.
    pub fn read_options(&self) -> Option<&ReadOptions> {
        match self {
            Request::Get(request) => Some(&request.read),
            Request::Scan(request) => Some(&request.read),
            Request::Batch(request) => Some(&request.read),
            _ => None,
        }
    }

    /// [`Request::read_options`], to change them.
    pub fn read_options_mut(&mut self) -> Option<&mut ReadOptions> {
        match self {
            Request::Get(request) => Some(&mut request.read),
            Request::Scan(request) => Some(&mut request.read),
            Request::Batch(request) => Some(&mut request.read),
            _ => None,
        }
    }
}

impl ReadOptions {
    /// [`ReadOptions::marks`], unless the read locks, queues, or looks for all newer versions.
    pub fn usable_marks(&self) -> Option<&Marks> {
        self.marks.as_deref().filter(|_| self.is_passive() && self.uncertainty_limit != Timestamp::MAX)
    }

    /// The reading by which a leaseholder may shorten the uncertainty interval of this read.
    pub fn reading(&self) -> Option<Reading> {
        self.begun.or_else(|| self.usable_marks()?.begun)
    }
}

#[cfg(test)]
mod tests {
    use base::{NodeId, ProcessId};

    use super::*;
    use crate::TxnRef;

    fn at(wall: u64) -> Timestamp {
        Timestamp::new(wall, 0)
    }

    fn range(id: u64, end: u8) -> RangeDescriptor {
        let span = Span::new(Key::MIN, Key::from(vec![end]));
        RangeDescriptor { id: GroupId(id), span, replicas: Vec::new(), generation: 1, raft_group: None }
    }

    fn read(txn: u128, read_ts: u64, limit: u64) -> ReadOptions {
        let txn = TxnRef { id: TxnId(txn), age: at(1), coordinator: NodeId(1), process: ProcessId(1) };
        ReadOptions {
            txn: Some(txn),
            read_ts: at(read_ts),
            uncertainty_limit: at(limit),
            lock: None,
            stale_ok: false,
            turn: None,
            begun: None,
            marks: None,
        }
    }

    fn mark(applied: u64, limit: Option<u64>) -> Mark {
        Mark { applied, limit: limit.map(at) }
    }

    /// Whether a mark serves its own read, a later snapshot, another interval, and another transaction.
    fn served() -> [bool; 4] {
        let marks = Marks::default();
        marks.insert(&range(1, 9), &read(1, 10, 50), mark(7, Some(12)));
        assert_eq!(marks.get(&range(2, 9), &read(1, 10, 50)), None, "the index is that of another log");
        assert_eq!(marks.get(&range(1, 10), &read(1, 10, 50)), None, "the range has grown");
        [read(1, 10, 50), read(1, 11, 50), read(1, 10, 51), read(2, 10, 50)]
            .map(|read| marks.get(&range(1, 9), &read).is_some())
    }

    #[test]
    fn a_mark_serves_only_the_read_that_asked_for_it() {
        assert_eq!(served(), [true, false, false, false]);
    }

    #[cfg(debug_assertions)]
    #[test]
    fn a_mark_for_other_snapshots_is_noticed() {
        let _planted = crate::planted::plant(crate::planted::Bug::MarkServesOtherSnapshot);
        assert_eq!(served(), [true; 4]);
    }

    #[test]
    fn a_shortened_interval_outlasts_a_move_of_the_snapshot_but_not_its_statement() {
        let (marks, range) = (Marks::default(), range(1, 9));
        marks.insert(&range, &read(1, 10, 50), mark(7, Some(12)));
        assert_eq!(marks.insert(&range, &read(1, 13, 50), mark(8, None)), mark(8, Some(12)));
        assert_eq!(marks.insert(&range, &read(1, 20, 60), mark(9, None)), mark(9, None));
    }

    #[test]
    fn a_query_waits_for_a_lagging_node_only_once() {
        let marks = Marks::default();
        assert!(marks.may_ask(&range(1, 9)));
        marks.note_lag();
        assert!(!marks.may_ask(&range(1, 9)));
    }

    #[test]
    fn a_range_that_declines_again_and_again_is_left_to_its_leaseholder() {
        let (marks, range) = (Marks::default(), range(1, 9));
        for _ in 0..SETBACKS_MAX {
            assert!(marks.may_ask(&range));
            marks.insert(&range, &read(1, 10, 50), mark(7, None));
            marks.forget(&range);
        }
        assert!(!marks.may_ask(&range) && !marks.has_clean_mark(&range));
    }
}
