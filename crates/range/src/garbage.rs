//! [`GarbageTracker`]: what a leaseholder knows about the garbage of its range, so that passes go where garbage is.
//!
//! Evaluation finds the version that a write hides anyway, and a pass counts what it leaves. The estimate is only a hint.
//! It is stored with some writes, so a new leaseholder lacks its last part. The time of the last pass is exact, and so
//! bounds how long garbage can be overlooked (GC1 and GC2 in docs/internals/garbage-collection.md).
//!
//! The record also says how far an unfinished pass has come. The next one begins there, so that garbage goes even if
//! no leaseholder lasts for a whole pass.

use std::sync::Arc;

use base::encoding::{put_u64, take_u64};
use base::{GroupId, Key, Span, Timestamp};
use proto::RangeDescriptor;
use storage::keys::{RangeState, Suffix, range_state_key, split_mvcc};
use storage::mvcc::{Garbage, decode_version};
use storage::{Op, Reader, Space, WriteBatch};

use crate::in_flight::Footprint;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};

const FORMAT: u8 = 1;

base::threshold! {
    /// A range stores its estimate of garbage again when that has grown by this size, or has doubled.
    STORE_BYTES: u64 = 64 << 10, Bytes "gc.stored_estimate_bytes", drawn 64..=(4 << 10);
}

/// What decides whether a range gets a pass of garbage collection.
#[derive(Clone, Debug)]
pub struct GarbageStatus {
    /// The range.
    pub descriptor: Arc<RangeDescriptor>,
    /// Its garbage, as far as it is known.
    pub estimate: Garbage,
    /// No write before this has left garbage. `ZERO` if nothing is known, and `MAX` if the range has none.
    pub unswept_since: Timestamp,
}

/// The stored form. The default stands for a range without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GarbageRecord {
    estimate: Garbage,
    /// The threshold of the last complete pass, or a time at which the range was empty.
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
    /// See [`GarbageStatus::unswept_since`].
    unswept_since: Timestamp,
    /// The size of the estimate when it was last stored. `None`: the next write stores it.
    stored_bytes: Option<u64>,
    /// The garbage since the last pass has begun, and the time of the first write since then. That pass may miss them.
    recent: Garbage,
    recent_since: Timestamp,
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
        Ok(GarbageTracker {
            // GC2: earlier leaseholders may have written at any time since the last pass.
            unswept_since: if forgets { Timestamp::MAX } else { record.swept },
            record,
            stored_bytes,
            recent: Garbage::default(),
            recent_since: Timestamp::MAX,
        })
    }

    pub(crate) fn status(&self, descriptor: Arc<RangeDescriptor>) -> GarbageStatus {
        GarbageStatus { descriptor, estimate: self.record.estimate, unswept_since: self.unswept_since }
    }

    /// The range takes over the keys of another one. It keeps the larger estimate, because both may be copies from
    /// one split: their sum would double each time that a range leaves its Raft group and joins it again.
    pub(crate) fn absorb(&mut self, other: GarbageRecord) {
        let own = self.record.estimate;
        self.note(other.estimate, other.swept);
        self.record.estimate.versions = own.versions.max(other.estimate.versions);
        self.record.estimate.bytes = own.bytes.max(other.estimate.bytes);
        self.record.swept = self.record.swept.min(other.swept);
        self.stored_bytes = None;
    }

    /// A pass removes this many versions. It may never end.
    pub(crate) fn note_removal(&mut self, versions: u64) {
        self.record.estimate.remove(versions);
        self.stored_bytes = None;
    }

    /// A pass has read the whole range, and has counted the versions that are `left`.
    pub(crate) fn end_pass(&mut self, threshold: Timestamp, mut left: Garbage) {
        self.unswept_since =
            if left.versions > 0 { left.oldest.min(self.recent_since) } else { self.recent_since };
        left.join(self.recent);
        let swept = threshold.min(self.recent_since);
        self.record = GarbageRecord { estimate: left, swept, position: Key::default() };
        self.stored_bytes = None;
    }

    fn note(&mut self, garbage: Garbage, written_at: Timestamp) {
        self.record.estimate.join(garbage);
        self.recent.join(garbage);
        self.unswept_since = self.unswept_since.min(written_at);
        self.recent_since = self.recent_since.min(written_at);
    }
}

impl Core {
    /// Counts the versions that a command hides, and its tombstones. Now and then it adds the record to the writes.
    pub(crate) fn note_garbage(&self, hidden: Garbage, footprint: &Footprint, writes: &mut WriteBatch) {
        let now = self.clock.last();
        let mut garbage = Garbage { oldest: now, newest: now, ..hidden };
        for op in writes.iter() {
            if let Op::Put { space: Space::Mvcc, key, value } = op
                && let Ok((_, Suffix::Version(commit_ts))) = split_mvcc(key)
                && let Ok((_, None)) = decode_version(value)
            {
                garbage.join(Garbage::one((key.len() + value.len()) as u64, commit_ts));
            }
        }
        let mut tracker = self.garbage.lock();
        // GC2 does not rest on the counts: any command with keys may have left garbage.
        if !footprint.keys.is_empty() || !footprint.spans.is_empty() {
            tracker.note(garbage, garbage.oldest);
        }
        let bytes = tracker.record.estimate.bytes;
        let has_grown = |stored: u64| bytes.saturating_sub(stored) > stored.min(STORE_BYTES.get());
        if tracker.stored_bytes.is_none_or(has_grown) && !writes.is_empty() {
            tracker.record.put(writes, self.id);
            tracker.stored_bytes = Some(bytes);
        }
    }

    /// Gives the child of a split its record. Either side may have all of the garbage, unless the child is empty.
    pub(crate) fn copy_garbage(
        &self,
        reader: &Reader,
        child: &RangeDescriptor,
        writes: &mut WriteBatch,
    ) -> storage::Result<()> {
        let mut answers = child.spans().iter().map(|span| reader.is_vacant(span));
        let record = match answers.find(|is_vacant| *is_vacant != Ok(true)).unwrap_or(Ok(true))? {
            true => GarbageRecord { swept: self.clock.last(), ..GarbageRecord::default() },
            false => self.garbage.lock().record.clone(),
        };
        record.put(writes, child.id);
        Ok(())
    }

    /// A pass is about to take its first snapshot. Returns the key at which it begins.
    pub(crate) fn begin_gc_pass(&self) -> Key {
        let mut tracker = self.garbage.lock();
        tracker.recent = Garbage::default();
        // These were counted already, and the snapshots may lack them.
        tracker.recent_since = if self.in_flight.len() > 0 { self.clock.last() } else { Timestamp::MAX };
        tracker.record.position.clone()
    }

    /// A pass has reached this key.
    pub(crate) fn note_gc_position(&self, key: &Key) {
        self.garbage.lock().record.position = key.clone();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_merge_with_the_child_of_a_split_does_not_double_the_estimate() {
        let at = |wall| Timestamp::new(wall, 0);
        let estimate = Garbage { versions: 10, bytes: 1000, oldest: at(3), newest: at(4) };
        let mut child = GarbageRecord { estimate, swept: at(2), position: Key::default() };
        let mut parent = GarbageTracker {
            record: child.clone(),
            unswept_since: at(2),
            stored_bytes: None,
            recent: Garbage::default(),
            recent_since: Timestamp::MAX,
        };
        child.estimate.join(Garbage::one(100, at(5)));
        parent.absorb(child.clone());
        assert_eq!(parent.record, child);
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
