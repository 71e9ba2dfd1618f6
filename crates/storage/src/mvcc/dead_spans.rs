//! [`DeadSpans`]: where a range has only deleted keys, so that scans can seek over them.
//!
//! ```text
//!   keys     ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ row ✕ ✕ ✕ ✕ ✕ ✕ ✕ ✕ row row
//!   pieces   [────── @10 ──────)[─ @70 ─)[@90)     [───── @50 ─────)
//!   read at 80   seeks ────────────────► steps ►   seeks ─────────► steps
//! ```
//!
//! *Guarantee*: no key of a piece has an intent, and the newest version of each is a tombstone at or below the
//! timestamp of the piece. That includes writes that are evaluated and not applied yet.
//! *Not guaranteed*: that deleted keys are in a piece. Any piece may be forgotten.
//! *Enforced by* the leaseholder, which passes each write to [`DeadSpans::cut`] before others can see it, and tells a
//! [`Survey`] of the writes in flight (Q1 and Q2 in docs/internals/queues.md).

mod cursor;
mod survey;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};

use base::key::common_length;
use base::metrics::Counter;
use base::{Key, Span, Timestamp};
use parking_lot::Mutex;

pub(super) use self::cursor::SparseCursor;
pub use self::cursor::check_whole_dead_spans;
pub use self::survey::Survey;
use crate::batch::{Op, WriteBatch};
use crate::engine::Space;
use crate::keys::{decode_mvcc_prefix, user_key_prefix};

base::threshold! {
    /// Scans remember and skip this many consecutive deleted keys. A step over fewer costs about as much as a new
    /// cursor.
    RUN_MIN: u64 = 32, Count "storage.dead_span_keys", drawn 2..=8;
    /// A scan over this many fragments of deleted spans surveys them again. Most are empty, and each costs a cursor.
    FRAGMENTS_MAX: usize = 8, Count "storage.dead_span_fragments", drawn 2..=4;
    /// The most spans of deleted keys that one range remembers.
    PIECES_MAX: usize = 1_024, Count "storage.dead_spans", drawn 4..=32;
}

/// A gap is long with more than so many times [`RUN_MIN`] keys.
const LONG_GAP_RUNS: u64 = 8;

/// See [`DeadSpans::review`].
pub struct ScanReview {
    /// What the scan has read.
    pub span: Span,
    /// A survey would make its next scan cheaper.
    pub wants_survey: bool,
    /// Its runs of adjacent dead spans. Each costs a scan a new cursor.
    pub gaps: u64,
}

/// The dead spans of one incarnation of a range.
#[derive(Default)]
pub struct DeadSpans {
    /// There is a piece or a survey. Reads and writes look at this before they take the mutex.
    is_used: AtomicBool,
    state: Mutex<State>,
    /// Counts the keys that walks over spans have looked at.
    stepped: Counter,
}

#[derive(Default)]
struct State {
    /// By their start. They do not overlap.
    pieces: BTreeMap<Key, Piece>,
    /// The surveys in progress. Their spans do not overlap.
    candidates: Vec<Candidate>,
}

/// A span whose keys were all deleted at or below `deleted_ts`.
#[derive(Clone, Debug)]
struct Piece {
    span: Span,
    deleted_ts: Timestamp,
    /// The least `deleted_ts` of the pieces that were joined into this one.
    oldest_ts: Timestamp,
    /// The estimated number of keys.
    keys: u64,
    /// A write has cut it off another piece, so it may have all of its keys or none.
    is_fragment: bool,
}

/// The span of a survey, and what was written there since it began.
struct Candidate {
    span: Span,
    written: Vec<Span>,
}

impl DeadSpans {
    /// No dead spans. `stepped` counts the keys that scans, validations and surveys look at.
    pub fn new(stepped: Counter) -> DeadSpans {
        DeadSpans { stepped, ..DeadSpans::default() }
    }

    /// Takes the keys to which the batch adds a version or an intent out of the dead spans.
    pub fn cut(&self, batch: &WriteBatch) {
        if !self.is_used() {
            return;
        }
        let mut key = Vec::new();
        self.change(|state| {
            for op in batch.iter() {
                let Op::Put { space: Space::Mvcc, key: entry, .. } = op else { continue };
                key.clear();
                match decode_mvcc_prefix(user_key_prefix(entry), &mut key) {
                    Ok(()) if state.covers(&key) => state.cut(&Span::point(Key::from(&key[..]))),
                    Ok(()) => {}
                    Err(_) => state.cut(&Span::all()),
                }
            }
        });
    }

    /// Forgets what is known about the span.
    pub fn forget(&self, span: &Span) {
        self.change(|state| state.cut(span));
    }

    /// Whether there is any dead span, or is about to be one.
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::SeqCst)
    }

    /// A sweep has moved the tombstones of this span up to `swept_ts`. Forgets the gaps that have no others: a step over
    /// nothing costs less than a new cursor.
    ///
    /// The largest one stays if it is long, as at the head of a queue. The engine may still step over its keys.
    pub fn forget_swept(&self, span: &Span, swept_ts: Timestamp) {
        self.change(|state| {
            let pieces: Vec<Piece> = state.overlapping(span).cloned().collect();
            let gaps = pieces.chunk_by(|piece, next| piece.span.end == next.span.start);
            let mut swept: Vec<&[Piece]> =
                gaps.filter(|gap| gap.iter().all(|piece| piece.deleted_ts <= swept_ts)).collect();
            let keys = |gap: &[Piece]| gap.iter().map(|piece| piece.keys).sum::<u64>();
            swept.sort_by_key(|gap| keys(gap));
            swept.pop_if(|largest| keys(largest) > LONG_GAP_RUNS * RUN_MIN.get());
            for piece in swept.into_iter().flatten() {
                state.pieces.remove(&piece.span.start);
            }
        });
    }

    /// What follows from a scan of the span that has met `run` deleted keys in a row. `None` if nothing does.
    pub fn review(&self, run: u64, span: impl FnOnce() -> Span) -> Option<ScanReview> {
        let has_run = run >= RUN_MIN.get();
        let span = (has_run || self.is_used()).then(span)?;
        let state = self.state.lock();
        let mut fragments = 0;
        let mut gaps = 0;
        let mut last_end = None;
        for piece in state.overlapping(&span) {
            fragments += usize::from(piece.is_fragment);
            gaps += u64::from(last_end.replace(&piece.span.end) != Some(&piece.span.start));
        }
        Some(ScanReview { span, wants_survey: has_run || fragments >= FRAGMENTS_MAX.get(), gaps })
    }

    /// The first part of the span in which all keys were deleted at or below `read_ts`; with `reverse`, the last one.
    /// Also its estimated number of keys.
    fn next_gap(&self, span: &Span, read_ts: Timestamp, reverse: bool) -> Option<(Span, u64)> {
        if !self.is_used() {
            return None;
        }
        let state = self.state.lock();
        let mut usable = state.overlapping(span).filter(|piece| piece.deleted_ts <= read_ts);
        let mut next = || if reverse { usable.next_back() } else { usable.next() };
        let first = next()?;
        let (mut start, mut end, mut keys) = (&first.span.start, &first.span.end, first.keys);
        while let Some(piece) = next() {
            if piece.span.start == *end {
                end = &piece.span.end;
            } else if piece.span.end == *start {
                start = &piece.span.start;
            } else {
                break;
            }
            keys += piece.keys;
        }
        Some((Span::new(start.clone(), end.clone()).intersect(span)?, keys))
    }

    pub(super) fn stepped(&self) -> &Counter {
        &self.stepped
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let out = change(&mut state);
        if state.pieces.len() > PIECES_MAX.get() {
            state.shrink();
        }
        self.is_used.store(!state.pieces.is_empty() || !state.candidates.is_empty(), Ordering::SeqCst);
        out
    }
}

impl State {
    /// The last piece that starts at or before the key.
    fn before(&self, key: &[u8]) -> Option<&Piece> {
        let mut before = self.pieces.range::<[u8], _>((Bound::Unbounded, Bound::Included(key)));
        before.next_back().map(|(_, piece)| piece)
    }

    fn covers(&self, key: &[u8]) -> bool {
        self.before(key).is_some_and(|piece| piece.span.contains(key))
            || self.candidates.iter().any(|candidate| candidate.span.contains(key))
    }

    fn overlapping<'a>(&'a self, span: &'a Span) -> impl DoubleEndedIterator<Item = &'a Piece> {
        let first = self.before(span.start.as_bytes()).filter(|piece| piece.span.end > span.start);
        let start = first.map_or(&span.start, |piece| &piece.span.start);
        let end = if span.is_empty() { start } else { &span.end };
        self.pieces.range::<Key, _>((Bound::Included(start), Bound::Excluded(end))).map(|(_, piece)| piece)
    }

    fn insert(&mut self, piece: Piece) {
        self.pieces.insert(piece.span.start.clone(), piece);
    }

    /// Removes the pieces that overlap the span, and returns them in order.
    fn take(&mut self, span: &Span) -> Vec<Piece> {
        let taken: Vec<Piece> = self.overlapping(span).cloned().collect();
        for piece in &taken {
            self.pieces.remove(&piece.span.start);
        }
        taken
    }

    fn cut(&mut self, span: &Span) {
        for candidate in self.candidates.iter_mut().filter(|candidate| candidate.span.overlaps(span)) {
            candidate.written.push(span.clone());
        }
        for piece in self.take(span) {
            let left = Span::new(piece.span.start.clone(), span.start.clone());
            let right = Span::new(span.end.clone(), piece.span.end.clone());
            for span in [left, right].into_iter().filter(|span| !span.is_empty()) {
                self.insert(Piece { span, keys: piece.keys / 2, is_fragment: true, ..piece });
            }
        }
    }

    /// Makes room for a quarter of [`PIECES_MAX`].
    fn shrink(&mut self) {
        let mut pieces: Vec<Piece> = std::mem::take(&mut self.pieces).into_values().collect();
        // Jobs with random keys leave young pieces between old ones, which age alone never joins.
        let joinable = pieces.windows(2).filter(|pair| pair[0].adjoins(&pair[1]));
        let mut joined_ts: Vec<_> = joinable.map(|pair| pair[0].deleted_ts.max(pair[1].deleted_ts)).collect();
        if joined_ts.len() > PIECES_MAX.get() / 4 {
            joined_ts.sort_unstable();
            let median_ts = joined_ts[joined_ts.len() / 2];
            join(&mut pieces, |deleted_ts, _| deleted_ts <= median_ts);
        }
        // Ascending inserts leave an empty fragment between each two rows. These are the narrowest.
        pieces.sort_by_cached_key(|piece| match piece.is_fragment {
            true => (
                Some(common_length(piece.span.start.as_bytes(), piece.span.end.as_bytes())),
                Reverse(piece.keys),
            ),
            false => (None, Reverse(piece.keys)),
        });
        pieces.into_iter().take(PIECES_MAX.get() * 3 / 4).for_each(|piece| self.insert(piece));
    }
}

impl Piece {
    /// Whether it can be joined with the next piece.
    fn adjoins(&self, next: &Piece) -> bool {
        self.span.end == next.span.start && !self.is_fragment && !next.is_fragment
    }
}

/// Joins neighbours among these ascending pieces, if `may` allows the `deleted_ts` and `oldest_ts` of the result.
fn join(pieces: &mut Vec<Piece>, may: impl Fn(Timestamp, Timestamp) -> bool) {
    pieces.dedup_by(|next, piece| {
        let (deleted_ts, oldest_ts) =
            (piece.deleted_ts.max(next.deleted_ts), piece.oldest_ts.min(next.oldest_ts));
        let joins = piece.adjoins(next) && may(deleted_ts, oldest_ts);
        if joins {
            let span = Span::new(piece.span.start.clone(), next.span.end.clone());
            *piece = Piece { span, deleted_ts, oldest_ts, keys: piece.keys + next.keys, is_fragment: false };
        }
        joins
    });
}
