//! [`ChangedKeys`]: the keys that were written lately, so that an export or a long validation need not scan its range.
//!
//! ```text
//!   versions:  ─── any key ───────────┬── generation ──┬── generation ──┬── … ──► time
//!                                   since
//! ```
//!
//! *Guarantee* (B4): each key of the range with a version above `since` is listed, from before any snapshot shows that
//! version. Whatever is not listed raises `since`: the versions of earlier incarnations and of a merged range, the writes
//! while no export wants the keys, and generations that are dropped. So the list needs no scan to begin, and a range
//! without writes has a complete list that is empty.
//! *Not guaranteed*: that a listed key has such a version. Intents are not listed, because they have an index.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::ops::Bound;
use std::time::Duration;

use base::metrics::{Counter, Gauge, Registry};
use base::{Key, Span, Timestamp};
use parking_lot::Mutex;
use storage::keys::{Suffix, decode_mvcc_prefix, mvcc_span, split_mvcc};
use storage::{Op, Reader, Space, WriteBatch};

/// After an export, keys are listed for twice the age of its `after`, but at least for this long …
const WINDOW_MIN: Duration = Duration::from_secs(60);
/// … and at most for this long.
const WINDOW_MAX: Duration = Duration::from_secs(3 * 3600);
/// One trim frees about this much at most, because the writes of the range wait for it (A1).
const TRIM_BYTES_MAX: u64 = 8 << 20;
/// The memory of an empty generation, and of an entry without its key.
const GENERATION_BYTES: u64 = 448;
const ENTRY_BYTES: u64 = 64;
/// A step may pass this many entries for each key that it may return. They cost far less than a seek.
const ENTRIES_PER_KEY: usize = 16;
/// The most spans of loaded blocks that are listed.
const SPANS_MAX: usize = 64;

base::threshold! {
    /// A range begins a new list of changed keys after this time, so that an export passes few keys that are too old
    /// for it.
    GENERATION_TIME: Duration = Duration::from_secs(10), Time "range.changed_keys_time",
        drawn Duration::from_millis(100)..=Duration::from_millis(1000);
    /// A range begins a new list of changed keys at this size, so that freeing one takes a fraction of a millisecond.
    GENERATION_BYTES_MAX: u64 = 512 << 10, Bytes "range.changed_keys_bytes", drawn (1 << 10)..=(16 << 10);
}

/// What the exports of all ranges of a node share: the memory for changed keys, and metrics. Cheap to clone.
#[derive(Clone)]
pub struct Exports {
    bytes_max: u64,
    bytes: Gauge,
    pub(crate) scans: Counter,
    pub(crate) shortcuts: Counter,
    pub(crate) examined: Counter,
}

impl Exports {
    /// The changed keys of all ranges may take `bytes_max` bytes, and those of one range half of that.
    pub fn new(bytes_max: u64, metrics: &Registry) -> Exports {
        let help = "Pages of exports that this node has answered, by the way to find the changes.";
        let pages = |way| metrics.counter("export_pages_total", &[("way", way)], help);
        Exports {
            bytes_max,
            bytes: metrics.gauge("export_changed_keys_bytes", &[], "Memory of the lists of changed keys."),
            scans: pages("scan"),
            shortcuts: pages("shortcut"),
            examined: metrics.counter("export_keys_total", &[], "Keys that exports have looked at."),
        }
    }

    fn used(&self) -> u64 {
        self.bytes.get().unsigned_abs()
    }

    /// Whether trims should also free keys that an export may still need. Ask once for the trims of all ranges.
    /// Otherwise the first ones would lose all their keys in the end, and the others none.
    pub fn lacks_memory(&self) -> bool {
        self.used() > self.bytes_max / 2
    }
}

impl Default for Exports {
    fn default() -> Exports {
        Exports::new(128 << 20, &Registry::default())
    }
}

/// The changed keys of one incarnation.
pub(crate) struct ChangedKeys(Mutex<State>);

/// All keys of a list that lie between the start of a span and `end`.
pub(crate) struct KeyList {
    /// Ascending.
    pub keys: Vec<Key>,
    pub end: Key,
}

struct State {
    node: Exports,
    since: Timestamp,
    /// The oldest first.
    generations: VecDeque<Generation>,
    /// The spans of loaded blocks with their timestamps, the oldest first. Exports scan them.
    spans: VecDeque<(Span, Timestamp)>,
    bytes: u64,
    /// Without it, no key is listed.
    demand: Option<Demand>,
}

/// What the exports so far suggest about the next ones.
struct Demand {
    /// The slowest consumer needs the changes of this time.
    window: Duration,
    /// If it has not returned by then, it has stopped.
    until: Timestamp,
    /// Where the last export began. Older changes are the first to go when memory is short.
    last_after: Timestamp,
}

struct Generation {
    /// Keys as the engine encodes them, each with the timestamp of its newest version.
    keys: BTreeMap<Box<[u8]>, Timestamp>,
    first: Timestamp,
    newest: Timestamp,
    bytes: u64,
}

impl ChangedKeys {
    /// The range has no version above `since`.
    pub(crate) fn new(node: Exports, since: Timestamp) -> ChangedKeys {
        ChangedKeys(Mutex::new(State {
            node,
            since,
            generations: VecDeque::new(),
            spans: VecDeque::new(),
            bytes: 0,
            demand: None,
        }))
    }

    /// Lowers the timestamp of [`ChangedKeys::new`]. Nothing may have been noted yet.
    pub(crate) fn begin_earlier(&self, since: Timestamp) {
        let state = &mut *self.0.lock();
        state.since = state.since.min(since);
    }

    /// Notes the versions of an effect. Call it before the effect is proposed.
    pub(crate) fn note(&self, writes: &WriteBatch) {
        let state = &mut *self.0.lock();
        let before = state.bytes;
        for op in writes.iter() {
            if let Op::Put { space: Space::Mvcc, key, .. } = op
                && let Ok((prefix, Suffix::Version(commit_ts))) = split_mvcc(key)
                && commit_ts > state.since
            {
                match state.demand {
                    Some(_) => state.insert(prefix, commit_ts),
                    None => state.since = commit_ts,
                }
            }
        }
        if state.bytes > before {
            state.node.bytes.add((state.bytes - before) as i64);
            let bytes_max = state.node.bytes_max;
            state.drop_while(|state, _| state.bytes > bytes_max / 2 || state.node.used() > bytes_max);
        }
    }

    /// Notes that any key of a span may get a version. Call it before the effect is proposed.
    pub(crate) fn note_span(&self, span: &Span, commit_ts: Timestamp) {
        let state = &mut *self.0.lock();
        state.spans.push_back((span.clone(), commit_ts));
        let kept = if state.demand.is_some() { SPANS_MAX } else { 0 };
        let excess = state.spans.len().saturating_sub(kept);
        state.since = state.spans.drain(..excess).map(|(_, at)| at).fold(state.since, Timestamp::max);
    }

    /// The range gets versions up to this timestamp that were not noted.
    pub(crate) fn missed_up_to(&self, bound: Timestamp) {
        let state = &mut *self.0.lock();
        state.since = state.since.max(bound);
    }

    /// An export has asked for the changes above `after`. Keys are listed until the next one is overdue.
    pub(crate) fn want(&self, after: Timestamp, now: Timestamp) {
        let window = listing_time(after, now);
        let wanted = Demand { window, until: now.add(window), last_after: after };
        match &mut self.0.lock().demand {
            Some(slower) if slower.until > wanted.until => slower.last_after = after,
            demand => *demand = Some(wanted),
        }
    }

    /// At or above all versions of the range.
    pub(crate) fn newest(&self) -> Timestamp {
        let state = self.0.lock();
        let loaded = state.spans.iter().map(|(_, commit_ts)| *commit_ts);
        state.generations.iter().map(|generation| generation.newest).chain(loaded).fold(state.since, Ord::max)
    }

    /// Drops the keys that no export is expected to need. Call it every few seconds.
    pub(crate) fn trim(&self, now: Timestamp, lacks_memory: bool) {
        let state = &mut *self.0.lock();
        state.demand.take_if(|demand| demand.until < now);
        let needed_above = match &state.demand {
            None => Timestamp::MAX,
            // Not all at once: a stream would then leave nothing for a backup, or for another stream that catches up.
            Some(demand) if lacks_memory => {
                now.sub(demand.window).max(demand.last_after.min(state.end_of_oldest_quarter(now)))
            }
            Some(demand) => now.sub(demand.window),
        };
        let bytes_min = state.bytes.saturating_sub(TRIM_BYTES_MAX);
        state.drop_while(|state, oldest| {
            state.bytes > bytes_min && oldest.newest <= needed_above.max(state.since)
        });
    }

    /// The first keys of a span at which a reader may find a version above `after` or an intent (B2), at most `keys_max`.
    /// `None` if they are not known.
    pub(crate) fn candidates(
        &self,
        reader: &Reader,
        mut span: Span,
        after: Timestamp,
        keys_max: usize,
    ) -> storage::Result<Option<KeyList>> {
        let Some(KeyList { mut keys, end }) = self.list(&span, after, keys_max)? else { return Ok(None) };
        span.end = end;
        keys.extend(reader.keys_with_intents(&span, keys_max)?);
        keys.sort();
        keys.dedup();
        // Either list may have been cut off, but only behind so many keys.
        if let Some(last) = keys.get(keys_max - 1) {
            span.end = last.next();
            keys.truncate(keys_max);
        }
        Ok(Some(KeyList { keys, end: span.end }))
    }

    /// The first keys of a span that may have versions above `after`, at most `keys_max`. `None` if they are not known. It
    /// holds for snapshots that were taken before the call.
    fn list(&self, span: &Span, after: Timestamp, keys_max: usize) -> storage::Result<Option<KeyList>> {
        let state = self.0.lock();
        if after < state.since {
            return Ok(None);
        }
        let loaded = state.spans.iter().filter(|(loaded, at)| *at > after && loaded.overlaps(span));
        let span = &match loaded.map(|(loaded, _)| &loaded.start).min() {
            Some(start) if *start <= span.start => return Ok(None),
            Some(start) => Span::new(span.start.clone(), start.clone()),
            None => span.clone(),
        };
        let (lower, upper) = mvcc_span(span);
        let bounds = (Bound::Included(lower.as_slice()), Bound::Excluded(upper.as_slice()));
        let recent = state.generations.iter().filter(|generation| generation.newest > after);
        let mut runs: Vec<_> = recent.map(|generation| generation.keys.range::<[u8], _>(bounds)).collect();
        let count = runs.len();
        let mut next_of =
            |run: usize| runs[run].next().map(|(prefix, newest)| Reverse((prefix, *newest, run)));
        let mut heads: BinaryHeap<_> = (0..count).filter_map(&mut next_of).collect();
        let (mut keys, mut passed) = (Vec::new(), 0);
        while let Some(&Reverse((prefix, ..))) = heads.peek() {
            if keys.len() >= keys_max || passed >= keys_max * ENTRIES_PER_KEY {
                return Ok(Some(KeyList { keys, end: decoded(prefix)? }));
            }
            let mut is_changed = false;
            while let Some(&Reverse((_, newest, run))) = heads.peek().filter(|head| head.0.0 == prefix) {
                heads.pop();
                heads.extend(next_of(run));
                is_changed |= newest > after;
                passed += 1;
            }
            if is_changed {
                keys.push(decoded(prefix)?);
            }
        }
        Ok(Some(KeyList { keys, end: span.end.clone() }))
    }
}

/// For how long keys are listed after an export of the changes above `after`.
pub(crate) fn listing_time(after: Timestamp, now: Timestamp) -> Duration {
    let age = Duration::from_nanos(now.wall.saturating_sub(after.wall));
    (2 * age).clamp(WINDOW_MIN, WINDOW_MAX)
}

fn decoded(prefix: &[u8]) -> storage::Result<Key> {
    let mut key = Vec::new();
    decode_mvcc_prefix(prefix, &mut key)?;
    Ok(Key::from(key))
}

impl State {
    fn insert(&mut self, prefix: &[u8], commit_ts: Timestamp) {
        let is_open = |last: &Generation| {
            last.bytes < GENERATION_BYTES_MAX.get() && commit_ts < last.first.add(GENERATION_TIME.get())
        };
        if !self.generations.back().is_some_and(is_open) {
            let (keys, bytes) = (BTreeMap::new(), GENERATION_BYTES);
            self.generations.push_back(Generation { keys, first: commit_ts, newest: commit_ts, bytes });
            self.bytes += bytes;
        }
        let last = self.generations.back_mut().expect("there is an open generation");
        last.newest = last.newest.max(commit_ts);
        match last.keys.get_mut(prefix) {
            Some(newest) => *newest = commit_ts.max(*newest),
            None => {
                last.keys.insert(prefix.into(), commit_ts);
                let bytes = ENTRY_BYTES + prefix.len() as u64;
                last.bytes += bytes;
                self.bytes += bytes;
            }
        }
    }

    /// A quarter of the way from the oldest listed version to the present.
    fn end_of_oldest_quarter(&self, now: Timestamp) -> Timestamp {
        let first = self.generations.front().map_or(now, |oldest| oldest.first);
        first.add(Duration::from_nanos(now.wall.saturating_sub(first.wall) / 4))
    }

    /// Drops the oldest generation as long as `goes` says so.
    fn drop_while(&mut self, goes: impl Fn(&State, &Generation) -> bool) {
        while let Some(oldest) = self.generations.front().filter(|oldest| goes(self, oldest)) {
            let (newest, bytes) = (oldest.newest, oldest.bytes);
            self.generations.pop_front();
            self.since = self.since.max(newest);
            self.bytes -= bytes;
            self.node.bytes.add(-(bytes as i64));
        }
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.node.bytes.add(-(self.bytes as i64));
    }
}
