//! [`GarbageTracker`]: what a leaseholder knows about the garbage of its Raft group, so that passes go where garbage is.
//!
//! Evaluation finds the version that a write hides anyway, and a pass counts what it leaves. The estimate is only a hint.
//! It is stored with some writes, so a new leaseholder lacks its last part. The time of the last pass is exact, and so
//! bounds how long garbage can be overlooked (GC1 and GC2 in docs/internals/garbage-collection.md).
//!
//! The record also says how far an unfinished pass has come. The next one begins there, so that garbage goes even if
//! no leaseholder lasts for a whole pass.
//!
//! The record is one for the whole group. Which of its ranges have the garbage is known only in memory (`estimates`).

mod estimates;

use std::sync::Arc;

use base::encoding::{put_u64, take_u64};
use base::{GroupId, Key, Span, Timestamp};
use proto::RangeDescriptor;
use smallvec::SmallVec;
use storage::keys::{RangeState, Suffix, decode_mvcc_prefix, range_state_key, split_mvcc, user_key_prefix};
use storage::mvcc::{Garbage, decode_version};
use storage::{Op, Reader, Space, WriteBatch};

use self::estimates::RangeEstimates;
pub use self::estimates::RangeGarbage;
use crate::in_flight::Footprint;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::sweep_offers::DELETION_ENTRIES;

const FORMAT: u8 = 1;

base::threshold! {
    /// A range stores its estimate of garbage again when that has grown by this size, or has doubled.
    STORE_BYTES: u64 = 64 << 10, Bytes "gc.stored_estimate_bytes", drawn 64..=(4 << 10);
}

/// What decides which ranges of a Raft group get a pass of garbage collection.
#[derive(Clone, Debug)]
pub struct GarbageStatus {
    /// The group.
    pub descriptor: Arc<RangeDescriptor>,
    /// Its garbage, as far as it is known.
    pub estimate: Garbage,
    /// No write before this has left garbage. `ZERO` if nothing is known, and `MAX` if the group has none.
    pub unswept_since: Timestamp,
    /// Its ranges, beginning where the last pass has stopped. Passes in this order reach each of them, even if no
    /// leaseholder lasts for all.
    pub ranges: Vec<RangeGarbage>,
}

/// The garbage that one command leaves, by the index of its range.
#[derive(Default)]
pub(crate) struct NewGarbage(SmallVec<(usize, Garbage), 4>);

impl NewGarbage {
    fn add(&mut self, index: usize, garbage: Garbage) {
        match self.0.last_mut() {
            Some((last, sum)) if *last == index => sum.join(garbage),
            _ => self.0.push((index, garbage)),
        }
    }
}

/// The stored form. The default stands for a range without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GarbageRecord {
    estimate: Garbage,
    /// No write before this has left garbage: the threshold of the last complete pass, the first write since then to a
    /// range that this pass has left out, or a time at which the group was empty.
    swept: Timestamp,
    /// The key that an unfinished pass has reached. Since cluster version 8.
    position: Key,
}

impl GarbageRecord {
    /// The record of a range. One that cannot be decoded only costs a pass.
    pub(crate) fn load(reader: &Reader, group: GroupId) -> storage::Result<Option<GarbageRecord>> {
        let stored = reader.snapshot().get(Space::Local, &range_state_key(group, RangeState::Garbage))?;
        Ok(stored.and_then(|bytes| GarbageRecord::decode(&bytes)))
    }

    fn put(&self, batch: &mut WriteBatch, group: GroupId) {
        batch.put(Space::Local, &range_state_key(group, RangeState::Garbage), &self.encode());
    }

    fn encode(&self) -> Vec<u8> {
        let Garbage { versions, bytes, oldest, newest } = self.estimate;
        let mut out = vec![FORMAT];
        for number in [versions, bytes, oldest.wall, newest.wall, self.swept.wall] {
            put_u64(&mut out, number);
        }
        out.extend_from_slice(self.position.as_bytes());
        out
    }

    fn decode(stored: &[u8]) -> Option<GarbageRecord> {
        let mut rest = stored.strip_prefix(&[FORMAT])?;
        let mut next = || take_u64(&mut rest).ok();
        let at = |wall: u64| Timestamp::new(wall, 0);
        let estimate =
            Garbage { versions: next()?, bytes: next()?, oldest: at(next()?), newest: at(next()?) };
        let swept = at(next()?);
        Some(GarbageRecord { estimate, swept, position: Key::from(rest.to_vec()) })
    }
}

/// The garbage of one incarnation.
pub(crate) struct GarbageTracker {
    record: GarbageRecord,
    ranges: RangeEstimates,
    /// The size of the estimate when it was last stored. `None`: the next write stores it.
    stored_bytes: Option<u64>,
}

impl GarbageTracker {
    pub(crate) fn load(
        reader: &Reader,
        range: &RangeDescriptor,
        now: Timestamp,
    ) -> storage::Result<GarbageTracker> {
        let stored = GarbageRecord::load(reader, range.id)?;
        let stored_bytes = stored.as_ref().map(|stored| stored.estimate.bytes);
        let mut record = stored.unwrap_or_default();
        // The first range of a new cluster. All others inherit their records.
        if stored_bytes.is_none() && range.span == Span::all() && reader.is_vacant(&range.span)? {
            record.swept = now;
        }
        let forgets = planted::on(Bug::LeaseholderForgetsGarbage);
        // GC2: earlier leaseholders may have written to any range, at any time since the last pass.
        let unswept_since = if forgets { Timestamp::MAX } else { record.swept };
        let ranges = RangeEstimates::new(range, record.estimate, unswept_since);
        Ok(GarbageTracker { record, ranges, stored_bytes })
    }

    pub(crate) fn status(&mut self, descriptor: Arc<RangeDescriptor>) -> GarbageStatus {
        self.ranges.follow(&descriptor);
        let ranges = self.ranges.round_from(&self.record.position);
        let estimate = self.ranges.total(|span| descriptor.overlaps(span));
        let unswept_since = ranges.iter().map(|range| range.unswept_since).min().unwrap_or(Timestamp::ZERO);
        GarbageStatus { descriptor, estimate, unswept_since, ranges }
    }

    /// The group `own` takes over the keys of `other`, which has this record.
    pub(crate) fn absorb(&mut self, own: &RangeDescriptor, other: &RangeDescriptor, record: GarbageRecord) {
        self.ranges.follow(own);
        self.ranges.absorb(other, record.estimate, record.swept);
        self.record.swept = self.record.swept.min(record.swept);
        self.renew_record();
    }

    /// A pass removes this many versions from the range with this key. It may never end.
    pub(crate) fn note_removal(&mut self, key: &Key, versions: u64) {
        self.ranges.note_removal(key, versions);
        self.renew_record();
    }

    /// A pass has read each of these spans, and has counted the versions that are left in it. Returns whether one of them
    /// is a whole range of the group, so that the record has changed.
    pub(crate) fn end_pass(
        &mut self,
        group: &RangeDescriptor,
        threshold: Timestamp,
        read: &[(Span, Garbage)],
    ) -> bool {
        self.ranges.follow(group);
        let mut whole = 0;
        for (span, left) in read {
            if self.ranges.end_pass(span, *left) {
                whole += 1;
                self.record.position = span.end.clone();
            }
        }
        if whole == 0 {
            return false;
        }
        if whole == group.each_range().count() {
            self.record.position = Key::default();
        }
        // GC2: the next leaseholder does not know which ranges this pass has left out.
        self.record.swept = threshold.min(self.ranges.unswept_since());
        self.renew_record();
        true
    }

    fn renew_record(&mut self) {
        self.record.estimate = self.ranges.total(|_| true);
        self.stored_bytes = None;
    }
}

impl Core {
    /// Counts the version of this key that a command hides.
    pub(crate) fn count_hidden(&self, garbage: &mut NewGarbage, key: &Key, bytes: u64) {
        let index = self.garbage.lock().ranges.index_of(key);
        garbage.add(index, Garbage::one(bytes, Timestamp::ZERO));
    }

    /// Counts the versions that a command hides, and its tombstones. Now and then it adds the record to the writes.
    pub(crate) fn note_garbage(&self, mut new: NewGarbage, footprint: &Footprint, writes: &mut WriteBatch) {
        let now = self.clock.last();
        for (_, hidden) in new.0.iter_mut() {
            *hidden = Garbage { oldest: now, newest: now, ..*hidden };
        }
        let mut written_at = now;
        let mut deleted = 0;
        for (key, bytes, commit_ts) in tombstones(writes) {
            let index = self.garbage.lock().ranges.index_of_version(key);
            new.add(index, Garbage::one(bytes, commit_ts));
            written_at = written_at.min(commit_ts);
            deleted += 1;
        }
        if deleted >= DELETION_ENTRIES.get() {
            self.begin_trails(writes, deleted);
        }
        let mut tracker = self.garbage.lock();
        for (index, garbage) in new.0.iter() {
            tracker.ranges.note_garbage(*index, *garbage);
            tracker.record.estimate.join(*garbage);
        }
        // GC2 does not rest on the counts: any command with keys may have left garbage.
        tracker.ranges.note_write(&footprint.keys, &footprint.spans, written_at);
        let bytes = tracker.record.estimate.bytes;
        let has_grown = |stored: u64| bytes.saturating_sub(stored) > stored.min(STORE_BYTES.get());
        if tracker.stored_bytes.is_none_or(has_grown) && !writes.is_empty() {
            tracker.record.put(writes, self.id);
            tracker.stored_bytes = Some(bytes);
        }
    }

    /// Has the node sweep behind a mass deletion with so many tombstones.
    fn begin_trails(&self, writes: &WriteBatch, deleted: usize) {
        let offers = &self.settings.sweep_offers;
        let (first, distance) = offers.note_deletion(deleted);
        for (entry, ..) in tombstones(writes).skip(first).step_by(distance) {
            let mut key = Vec::new();
            if decode_mvcc_prefix(user_key_prefix(entry), &mut key).is_ok() {
                let start = Key::from(key);
                let end = self.garbage.lock().ranges.end_of_range(&start);
                offers.add_trail(Span::new(start, end));
            }
        }
    }

    /// Gives the child of a split its record. Either side of a cut may have all of that range's garbage, unless the
    /// child is empty.
    pub(crate) fn copy_garbage(
        &self,
        reader: &Reader,
        child: &RangeDescriptor,
        writes: &mut WriteBatch,
    ) -> storage::Result<()> {
        let mut answers = child.spans().iter().map(|span| reader.is_vacant(span));
        let record = match answers.find(|is_vacant| *is_vacant != Ok(true)).unwrap_or(Ok(true))? {
            true => GarbageRecord { swept: self.clock.last(), ..GarbageRecord::default() },
            false => {
                let tracker = self.garbage.lock();
                let estimate = tracker.ranges.total(|span| child.overlaps(span));
                GarbageRecord { estimate, ..tracker.record.clone() }
            }
        };
        record.put(writes, child.id);
        Ok(())
    }

    /// A pass is about to take its first snapshot of these spans of the group. Returns the key at which it begins.
    pub(crate) fn begin_gc_pass(&self, group: &RangeDescriptor, spans: &[Span]) -> Key {
        let mut tracker = self.garbage.lock();
        tracker.ranges.follow(group);
        // These were counted already, and the snapshots may lack them.
        let since = if self.in_flight.len() > 0 { self.clock.last() } else { Timestamp::MAX };
        for span in spans {
            tracker.ranges.begin_pass(span, since);
        }
        tracker.record.position.clone()
    }

    /// A pass has reached this key.
    pub(crate) fn note_gc_position(&self, key: &Key) {
        self.garbage.lock().record.position = key.clone();
    }
}

/// The key in the engine, the size and the timestamp of each tombstone that a batch writes.
fn tombstones(writes: &WriteBatch) -> impl Iterator<Item = (&[u8], u64, Timestamp)> {
    writes.iter().filter_map(|op| {
        let Op::Put { space: Space::Mvcc, key, value } = op else { return None };
        let Ok((_, Suffix::Version(commit_ts))) = split_mvcc(key) else { return None };
        matches!(decode_version(value), Ok((_, None))).then_some((
            key,
            (key.len() + value.len()) as u64,
            commit_ts,
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_merge_with_the_child_of_a_split_does_not_double_the_estimate() {
        let at = |wall| Timestamp::new(wall, 0);
        let estimate = Garbage { versions: 10, bytes: 1000, oldest: at(3), newest: at(4) };
        let mut child = GarbageRecord { estimate, swept: at(2), position: Key::default() };
        let range = |id, span, generation| RangeDescriptor {
            id: GroupId(id),
            span,
            replicas: Vec::new(),
            generation,
            raft_group: None,
        };
        let mut ranges = RangeEstimates::new(&range(1, Span::all(), 1), Garbage::default(), at(2));
        ranges.note_garbage(0, estimate);
        let mut parent = GarbageTracker { record: child.clone(), ranges, stored_bytes: None };
        child.estimate.join(Garbage::one(100, at(5)));
        let middle = Key::from(b"m".to_vec());
        let left = range(1, Span::new(Key::MIN, middle.clone()), 2);
        let right = range(2, Span::new(middle, Key::MAX), 2);
        parent.absorb(&left, &right, child.clone());
        assert_eq!(parent.record, child);
        assert_eq!(parent.status(Arc::new(range(1, Span::all(), 3))).estimate, child.estimate);
    }

    #[test]
    fn the_record_keeps_its_bytes() {
        let at = |wall| Timestamp::new(wall, 0);
        let estimate = Garbage { versions: 1, bytes: 2, oldest: at(3), newest: at(4) };
        let record = GarbageRecord { estimate, swept: at(5), position: Key::default() };
        let bytes: Vec<u8> = [1_u8].into_iter().chain((1..=5_u64).flat_map(u64::to_be_bytes)).collect();
        assert_eq!(record.encode(), bytes);
        assert_eq!(GarbageRecord::decode(&bytes), Some(record.clone()));
        assert_eq!(GarbageRecord::decode(&bytes[..40]), None);
        let unfinished = GarbageRecord { position: Key::from(b"key".to_vec()), ..record };
        let bytes = [&bytes[..], b"key"].concat();
        assert_eq!(unfinished.encode(), bytes);
        assert_eq!(GarbageRecord::decode(&bytes), Some(unfinished));
    }
}
