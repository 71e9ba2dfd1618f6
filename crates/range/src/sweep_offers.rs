//! [`SweepOffers`]: the spans in which scans have passed mostly dead entries, until the node sweeps them.
//!
//! ```text
//!   a turn of a scan ──► new ──► swept at once ──► repeated ──► swept again, when the young versions are old enough
//! ```
//!
//! An offer is only a hint, and may be dropped: the next scan makes it again. One within a span that waits for its
//! repetition is dropped, so the scans of a busy table cannot keep the node sweeping it.
//!
//! A mass deletion does not wait for a scan. Some of its tombstones each begin a *trail*, which the node follows for as
//! long as it finds something to move.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Key, Span, Timestamp};
use parking_lot::Mutex;
use storage::mvcc::DeadSpans;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A scan offers its span only with this many dead entries for each row. With fewer, a sweep would leave it as it is.
const DEAD_PER_ROW_MIN: u64 = 2;
/// A seek over a dead span counts as so many dead entries, except for the first few of a scan: a queue has those.
const ENTRIES_PER_GAP: u64 = 64;
const GAPS_UNCOUNTED: u64 = 2;
/// The cost of an offer, beside its keys.
const OFFER_OVERHEAD_BYTES: usize = 128;

base::threshold! {
    /// A turn of a scan that passes this many dead entries offers its span for a sweep.
    ENTRIES_MIN: u64 = 1_024, Count "sweep.offer_entries", drawn 1..=16;
    /// Of the scans that pass fewer, one offers its span each time that they have passed this many together.
    SHARED_ENTRIES: u64 = 65_536, Count "sweep.shared_offer_entries", drawn 4..=64;
    /// A command with this many tombstones begins trails for sweeps.
    pub(crate) DELETION_ENTRIES: usize = 256, Count "sweep.deletion_entries", drawn 2..=16;
    /// Among the tombstones of such commands, one in this many begins a trail.
    TRAIL_ENTRIES: usize = 4_096, Count "sweep.trail_entries", drawn 16..=256;
    /// The memory for the spans that wait for a sweep.
    BYTES_MAX: usize = 256 << 10, Bytes "sweep.offer_bytes", drawn 512..=(4 << 10);
}

/// The offers of a node.
#[derive(Default)]
pub struct SweepOffers {
    /// The dead entries of the turns that were too small to offer their span.
    shared_entries: AtomicU64,
    queues: Mutex<Queues>,
    offered: Notify,
    /// The tombstones of all mass deletions.
    deleted_entries: AtomicUsize,
    has_trail: Notify,
    watched: Mutex<WatchedSpans>,
}

/// The spans in which a leaseholder may have dead spans, by their ends. They do not overlap.
#[derive(Default)]
struct WatchedSpans(BTreeMap<Key, (Span, Weak<DeadSpans>)>);

#[derive(Default)]
struct Queues {
    new: VecDeque<Span>,
    /// Each with the time at which it is due.
    repeated: VecDeque<(Instant, Span)>,
    /// Each with the time of its deletion.
    trails: VecDeque<(Instant, Span)>,
    bytes: usize,
}

impl SweepOffers {
    /// Waits for the next span to sweep. A new one is returned once more after `repeat_after`. For one task only.
    pub async fn next(&self, repeat_after: Duration) -> Span {
        loop {
            let taken = self.queues.lock().take(Instant::now(), repeat_after);
            match taken {
                Ok(span) => return span,
                Err(Some(due)) => drop(tokio::time::timeout_at(due, self.offered.notified()).await),
                Err(None) => self.offered.notified().await,
            }
        }
    }

    /// Waits for the next trail whose tombstone has this age. For one task only.
    pub async fn next_trail(&self, age: Duration) -> Span {
        loop {
            let taken = self.queues.lock().take_trail(Instant::now(), age);
            match taken {
                Ok(trail) => return trail,
                Err(Some(due)) => tokio::time::sleep_until(due).await,
                Err(None) => self.has_trail.notified().await,
            }
        }
    }

    /// A mass deletion has written so many tombstones. Returns the position of the first that begins a trail, and the
    /// distance between those.
    pub(crate) fn note_deletion(&self, tombstones: usize) -> (usize, usize) {
        let distance = TRAIL_ENTRIES.get();
        let before = self.deleted_entries.fetch_add(tombstones, Ordering::Relaxed);
        (distance - 1 - before % distance, distance)
    }

    /// The span begins at a tombstone. Trails leave half of the memory to the offers of scans.
    pub(crate) fn add_trail(&self, span: Span) {
        let mut queues = self.queues.lock();
        if queues.bytes + size(&span) <= BYTES_MAX.get() / 2 {
            queues.bytes += size(&span);
            queues.trails.push_back((Instant::now(), span));
            self.has_trail.notify_one();
        }
    }

    /// A step of a sweep has read this span. The leaseholders forget the dead spans that only cost their scans now.
    pub fn note_swept(&self, span: &Span, swept_ts: Timestamp) {
        let watched = self.watched.lock().used_in(span);
        for dead_spans in watched {
            dead_spans.forget_swept(span, swept_ts);
        }
    }

    /// The leaseholder of all these keys has begun a survey of some.
    pub(crate) fn watch(&self, span: &Span, dead_spans: &Arc<DeadSpans>) {
        self.watched.lock().replace(span, Arc::downgrade(dead_spans));
    }

    /// A turn of a scan has sought over so many dead spans, and has passed so many rows.
    pub(crate) fn note_gaps(&self, gaps: u64, rows: u64, span: &Span) {
        if gaps > GAPS_UNCOUNTED {
            self.note((gaps - GAPS_UNCOUNTED) * ENTRIES_PER_GAP, rows, || span.clone());
        }
    }

    /// A turn of a scan has passed so many dead entries and rows in the span.
    pub(crate) fn note(&self, dead_entries: u64, rows: u64, span: impl FnOnce() -> Span) {
        if dead_entries < rows.saturating_mul(DEAD_PER_ROW_MIN) {
            return;
        }
        if dead_entries < ENTRIES_MIN.get() {
            let before = self.shared_entries.fetch_add(dead_entries, Ordering::Relaxed);
            if before % SHARED_ENTRIES.get() + dead_entries < SHARED_ENTRIES.get() {
                return;
            }
        }
        // The keys may share the buffer of a large message.
        let Span { start, end } = span();
        let span = Span::new(Key::from(start.as_bytes()), Key::from(end.as_bytes()));
        self.queues.lock().add(span);
        self.offered.notify_one();
    }
}

impl WatchedSpans {
    /// The keys outside of the span stay with their leaseholders, which may have split it off.
    fn replace(&mut self, span: &Span, dead_spans: Weak<DeadSpans>) {
        for (old, of_old) in self.take(span) {
            self.insert(Span::new(old.start, span.start.clone()), of_old.clone());
            self.insert(Span::new(span.end.clone(), old.end), of_old);
        }
        self.insert(span.clone(), dead_spans);
    }

    /// Those that are watched in the span. It stops watching the empty ones.
    fn used_in(&mut self, span: &Span) -> Vec<Arc<DeadSpans>> {
        let mut used = Vec::new();
        for (watched, dead_spans) in self.take(span) {
            if let Some(alive) = dead_spans.upgrade().filter(|alive| alive.is_used()) {
                used.push(alive);
                self.insert(watched, dead_spans);
            }
        }
        used
    }

    fn insert(&mut self, span: Span, dead_spans: Weak<DeadSpans>) {
        if !span.is_empty() && dead_spans.strong_count() > 0 {
            self.0.insert(span.end.clone(), (span, dead_spans));
        }
    }

    /// Removes those that overlap the span.
    fn take(&mut self, span: &Span) -> Vec<(Span, Weak<DeadSpans>)> {
        let behind_start = self.0.range::<Key, _>((Bound::Excluded(&span.start), Bound::Unbounded));
        let overlapping = behind_start.take_while(|(_, (watched, _))| watched.start < span.end);
        let ends: Vec<Key> = overlapping.map(|(end, _)| end.clone()).collect();
        ends.iter().filter_map(|end| self.0.remove(end)).collect()
    }
}

impl Queues {
    fn add(&mut self, mut span: Span) {
        let mut waiting = self.new.iter().chain(self.repeated.iter().map(|(_, span)| span));
        if waiting.any(|other| other.contains_span(&span)) {
            return;
        }
        // The turns of a scan follow each other, in either direction.
        let mut freed_bytes = 0;
        let neighbour = self.new.iter().rposition(|other| other.start <= span.end && span.start <= other.end);
        if let Some(other) = neighbour.map(|at| &self.new[at]) {
            freed_bytes = size(other);
            span = Span::new(span.start.min(other.start.clone()), span.end.max(other.end.clone()));
        }
        let bytes = self.bytes - freed_bytes + size(&span);
        if bytes > BYTES_MAX.get() {
            return;
        }
        self.bytes = bytes;
        match neighbour {
            Some(at) => self.new[at] = span,
            None => self.new.push_back(span),
        }
    }

    /// The next span. Otherwise the time at which one will be due, if any waits.
    fn take(&mut self, now: Instant, repeat_after: Duration) -> Result<Span, Option<Instant>> {
        if let Some((_, span)) = self.repeated.pop_front_if(|(due, _)| *due <= now) {
            self.bytes -= size(&span);
            return Ok(span);
        }
        let Some(span) = self.new.pop_front() else { return Err(self.repeated.front().map(|(due, _)| *due)) };
        self.repeated.push_back((now + repeat_after, span.clone()));
        Ok(span)
    }

    /// The same for trails.
    fn take_trail(&mut self, now: Instant, age: Duration) -> Result<Span, Option<Instant>> {
        let Some((_, span)) = self.trails.pop_front_if(|(deleted_at, _)| *deleted_at + age <= now) else {
            return Err(self.trails.front().map(|(deleted_at, _)| *deleted_at + age));
        };
        self.bytes -= size(&span);
        Ok(span)
    }
}

fn size(span: &Span) -> usize {
    span.start.as_bytes().len() + span.end.as_bytes().len() + OFFER_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPEAT_AFTER: Duration = Duration::from_secs(2);

    fn span(start: u32, end: u32) -> Span {
        Span::new(Key::from(&start.to_be_bytes()[..]), Key::from(&end.to_be_bytes()[..]))
    }

    /// All spans that come within a minute.
    async fn drain(offers: &SweepOffers) -> Vec<Span> {
        let mut spans = Vec::new();
        while let Ok(span) = tokio::time::timeout(Duration::from_secs(60), offers.next(REPEAT_AFTER)).await {
            spans.push(span);
        }
        spans
    }

    #[tokio::test(start_paused = true)]
    async fn the_turns_of_a_scan_are_one_offer_that_is_repeated_once() {
        let offers = SweepOffers::default();
        for (start, end) in [(2, 3), (3, 4), (1, 2)] {
            offers.note(6_000, 1_000, || span(start, end));
        }
        offers.note(1_500, 1_000, || span(4, 5));
        let begun = Instant::now();
        assert_eq!(offers.next(REPEAT_AFTER).await, span(1, 4));
        offers.note(6_000, 1_000, || span(2, 3));
        assert_eq!(offers.next(REPEAT_AFTER).await, span(1, 4));
        assert!(begun.elapsed() >= REPEAT_AFTER);
        assert_eq!(drain(&offers).await, []);
    }

    #[tokio::test(start_paused = true)]
    async fn small_scans_make_an_offer_together() {
        let offers = SweepOffers::default();
        for scan in 0..256 {
            offers.note(256, 1, || span(2 * scan, 2 * scan + 1));
        }
        assert_eq!(drain(&offers).await, [span(510, 511), span(510, 511)]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_scan_with_many_dead_spans_between_few_rows_offers_them() {
        let offers = SweepOffers::default();
        for _ in 0..2_000 {
            offers.note_gaps(2, 1, &span(1, 2));
        }
        offers.note_gaps(20, 1_000, &span(3, 4));
        offers.note_gaps(20, 100, &span(5, 6));
        assert_eq!(drain(&offers).await, [span(5, 6), span(5, 6)]);
    }

    #[tokio::test(start_paused = true)]
    async fn trails_follow_the_number_of_tombstones_and_wait_for_their_age() {
        let offers = SweepOffers::default();
        let firsts = [3_000, 3_000, 3_000].map(|tombstones| offers.note_deletion(tombstones).0);
        assert_eq!(firsts, [4_095, 1_095, 2_191]);
        let begun = Instant::now();
        offers.add_trail(span(1, 9));
        assert_eq!(offers.next_trail(REPEAT_AFTER).await, span(1, 9));
        assert!(begun.elapsed() >= REPEAT_AFTER);
        assert_eq!(offers.queues.lock().bytes, 0);
    }

    #[test]
    fn a_step_finds_only_the_leaseholders_of_its_keys() {
        let leaseholders: [Arc<DeadSpans>; 3] = Default::default();
        let _surveys = leaseholders.each_ref().map(|dead_spans| dead_spans.survey(&Span::all()));
        let mut watched = WatchedSpans::default();
        // The last range is split off the first.
        for (range, dead_spans) in [span(0, 20), span(20, 30), span(10, 20)].iter().zip(&leaseholders) {
            watched.replace(range, Arc::downgrade(dead_spans));
        }
        let mut found = |start, end| -> Vec<usize> {
            let number = |used: &Arc<DeadSpans>| leaseholders.iter().position(|it| Arc::ptr_eq(it, used));
            watched.used_in(&span(start, end)).iter().filter_map(number).collect()
        };
        assert_eq!([found(0, 10), found(10, 21), found(5, 40)], [vec![0], vec![2, 1], vec![0, 2, 1]]);
        assert!(found(30, 40).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn offers_beyond_the_memory_are_dropped() {
        let offers = SweepOffers::default();
        let room = BYTES_MAX.get() / size(&span(0, 1));
        for scan in 0..room as u32 + 10 {
            offers.note(6_000, 1, || span(2 * scan, 2 * scan + 1));
        }
        assert_eq!(drain(&offers).await.len(), 2 * room);
        assert_eq!(offers.queues.lock().bytes, 0);
    }
}
