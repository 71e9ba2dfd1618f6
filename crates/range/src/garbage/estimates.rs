//! [`RangeEstimates`]: in which ranges of a Raft group its garbage lies. They are in memory only.
//!
//! A stored record has one estimate for a whole group, and a cut does not tell on which side the garbage is. Each range
//! that may have such garbage *inherits* all of the estimate. So inherited estimates are copies, and are never added up.

use base::{Key, Span, Timestamp};
use proto::{RangeDescriptor, SpanSet};
use storage::keys::mvcc_prefix;
use storage::mvcc::Garbage;

/// What is known about the garbage of one range.
#[derive(Clone, Debug)]
pub struct RangeGarbage {
    /// The keys of the range.
    pub span: Span,
    /// The garbage that this leaseholder has counted in it.
    pub counted: Garbage,
    /// Earlier garbage, which may lie in this range or in others.
    pub inherited: Garbage,
    /// No write before this has left garbage. `ZERO` if nothing is known, and `MAX` if the range has none.
    pub unswept_since: Timestamp,
}

impl RangeGarbage {
    /// All garbage that the range may have.
    pub fn estimate(&self) -> Garbage {
        let mut all = self.counted;
        all.join(self.inherited);
        all
    }
}

struct Entry {
    range: RangeGarbage,
    /// The first key of the range, as the engine has it.
    mvcc_start: Vec<u8>,
    /// The garbage since the last pass has begun, and the time of the first write since then. That pass may miss them.
    recent: Garbage,
    recent_since: Timestamp,
}

impl Entry {
    fn new(span: Span, inherited: Garbage, unswept_since: Timestamp) -> Entry {
        Entry {
            mvcc_start: mvcc_prefix(span.start.as_bytes()),
            range: RangeGarbage { span, counted: Garbage::default(), inherited, unswept_since },
            recent: Garbage::default(),
            recent_since: Timestamp::MAX,
        }
    }

    fn note_write(&mut self, written_at: Timestamp) {
        self.range.unswept_since = self.range.unswept_since.min(written_at);
        self.recent_since = self.recent_since.min(written_at);
    }
}

/// The estimates of all ranges of a group.
pub(super) struct RangeEstimates {
    /// The group at the last [`RangeEstimates::follow`].
    group: RangeDescriptor,
    /// In key order, and never empty. They cover all keys that the group has now, and may cover more.
    entries: Vec<Entry>,
}

impl RangeEstimates {
    pub(super) fn new(
        group: &RangeDescriptor,
        inherited: Garbage,
        unswept_since: Timestamp,
    ) -> RangeEstimates {
        let entries = group.each_range().map(|range| Entry::new(range.span, inherited, unswept_since));
        RangeEstimates { group: group.clone(), entries: entries.collect() }
    }

    /// Makes one entry for each range that the group has now.
    pub(super) fn follow(&mut self, group: &RangeDescriptor) {
        if group.generation < self.group.generation || *group == self.group {
            return;
        }
        self.entries = group.each_range().map(|range| self.entry_for(range.span)).collect();
        self.group = group.clone();
    }

    /// Adds the ranges of a group that is about to be merged or to join. The caller has followed the own group.
    pub(super) fn absorb(&mut self, other: &RangeDescriptor, inherited: Garbage, swept: Timestamp) {
        // Those of an attempt that has failed.
        self.entries.retain(|entry| !other.overlaps(&entry.range.span));
        for range in other.each_range() {
            let mut entry = Entry::new(range.span, inherited, swept);
            // A pass may have read these keys before they have left.
            entry.note_write(swept);
            entry.recent = inherited;
            self.entries.push(entry);
        }
        self.entries.sort_by(|a, b| a.range.span.start.cmp(&b.range.span.start));
    }

    /// The ranges of the group, beginning with the first that has keys from `first` on.
    pub(super) fn round_from(&self, first: &Key) -> Vec<RangeGarbage> {
        let own = self.entries.iter().filter(|entry| self.group.has_span(&entry.range.span));
        let mut ranges: Vec<RangeGarbage> = own.map(|entry| entry.range.clone()).collect();
        let passed = ranges.partition_point(|range| range.span.end <= *first);
        ranges.rotate_left(passed);
        ranges
    }

    /// The garbage of all ranges for whose span `includes` is true.
    pub(super) fn total(&self, includes: impl Fn(&Span) -> bool) -> Garbage {
        let mut counted = Garbage::default();
        let mut inherited = Garbage::default();
        for entry in self.entries.iter().filter(|entry| includes(&entry.range.span)) {
            counted.join(entry.range.counted);
            inherited = larger(inherited, entry.range.inherited);
        }
        counted.join(inherited);
        counted
    }

    /// No write before this has left garbage in any range.
    pub(super) fn unswept_since(&self) -> Timestamp {
        self.entries.iter().map(|entry| entry.range.unswept_since).min().unwrap_or(Timestamp::ZERO)
    }

    /// The index of the range with this key.
    pub(super) fn index_of(&self, key: &Key) -> usize {
        self.entries[1..].partition_point(|entry| entry.range.span.start <= *key)
    }

    /// The end of the range with this key.
    pub(super) fn end_of_range(&self, key: &Key) -> Key {
        self.entries[self.index_of(key)].range.span.end.clone()
    }

    /// The index of the range with this key of the engine.
    pub(super) fn index_of_version(&self, mvcc_key: &[u8]) -> usize {
        self.entries[1..].partition_point(|entry| entry.mvcc_start.as_slice() <= mvcc_key)
    }

    /// Counts garbage. If the group has changed since the index was looked up, only the estimates are wrong (GC1).
    pub(super) fn note_garbage(&mut self, index: usize, garbage: Garbage) {
        if let Some(entry) = self.entries.get_mut(index) {
            entry.range.counted.join(garbage);
            entry.recent.join(garbage);
        }
    }

    /// GC2: a write to these keys may have left garbage.
    pub(super) fn note_write(&mut self, keys: &[Key], spans: &[Span], written_at: Timestamp) {
        if let [only] = self.entries.as_mut_slice() {
            if !keys.is_empty() || !spans.is_empty() {
                only.note_write(written_at);
            }
            return;
        }
        for key in keys {
            let index = self.index_of(key);
            self.entries[index].note_write(written_at);
        }
        for span in spans {
            let indexes = self.overlapping(span);
            self.entries[indexes].iter_mut().for_each(|entry| entry.note_write(written_at));
        }
    }

    /// A pass removes this many versions from the range with this key.
    pub(super) fn note_removal(&mut self, key: &Key, versions: u64) {
        let index = self.index_of(key);
        let range = &mut self.entries[index].range;
        let uncounted = versions.saturating_sub(range.counted.versions);
        range.counted.remove(versions);
        // What was found here is in none of the ranges that have a copy of the estimate.
        let inherited = range.inherited;
        for entry in self.entries.iter_mut().filter(|entry| entry.range.inherited == inherited) {
            entry.range.inherited.remove(uncounted);
        }
    }

    /// A pass is about to read this span. Its snapshots may lack the writes from `since` on.
    pub(super) fn begin_pass(&mut self, span: &Span, since: Timestamp) {
        if let Some(entry) = self.exactly(span) {
            entry.recent = Garbage::default();
            entry.recent_since = since;
        }
    }

    /// A pass has read this span, and has counted the versions that are `left`. Returns false unless the span is still
    /// one whole range (GC2).
    pub(super) fn end_pass(&mut self, span: &Span, mut left: Garbage) -> bool {
        let Some(entry) = self.exactly(span) else { return false };
        let left_since = if left.versions > 0 { left.oldest } else { Timestamp::MAX };
        entry.range.unswept_since = left_since.min(entry.recent_since);
        left.join(entry.recent);
        entry.range.counted = left;
        entry.range.inherited = Garbage::default();
        true
    }

    fn exactly(&mut self, span: &Span) -> Option<&mut Entry> {
        let index = self.index_of(&span.start);
        self.entries.get_mut(index).filter(|entry| entry.range.span == *span)
    }

    fn overlapping(&self, span: &Span) -> std::ops::Range<usize> {
        let first = self.entries.partition_point(|entry| entry.range.span.end <= span.start);
        first..first + self.entries[first..].partition_point(|entry| entry.range.span.start < span.end)
    }

    /// What the present entries say about the keys of a range.
    fn entry_for(&self, span: Span) -> Entry {
        let sources = &self.entries[self.overlapping(&span)];
        let known: SpanSet = sources.iter().map(|source| source.range.span.clone()).collect();
        let mut entry = Entry::new(span, Garbage::default(), Timestamp::MAX);
        if !known.covers(&entry.range.span) {
            entry.note_write(Timestamp::ZERO);
        }
        for source in sources {
            let inherited = if entry.range.span.contains_span(&source.range.span) {
                entry.range.counted.join(source.range.counted);
                source.range.inherited
            } else {
                source.range.estimate()
            };
            entry.range.inherited = larger(entry.range.inherited, inherited);
            entry.range.unswept_since = entry.range.unswept_since.min(source.range.unswept_since);
            entry.recent.join(source.recent);
            entry.recent_since = entry.recent_since.min(source.recent_since);
        }
        entry
    }
}

/// Both may be copies from one split. Their sum would double each time that a range leaves its group and joins it again.
fn larger(a: Garbage, b: Garbage) -> Garbage {
    let mut both = a;
    both.join(b);
    Garbage { versions: a.versions.max(b.versions), bytes: a.bytes.max(b.bytes), ..both }
}
