//! [`Survey`]: finds the dead spans in a part of a range that a scan has just passed.
//!
//! ```text
//!   DeadSpans::survey ──► exclude the keys in flight ──► snapshot ──► finish
//!   └──────────────── each write that is evaluated in this time is cut out of the result ───┘
//! ```

use base::{Key, Span, Timestamp};

use super::{Candidate, DeadSpans, Piece, RUN_MIN, State, join};
use crate::engine::Snapshot;
use crate::error::Result;
use crate::keys::Suffix;
use crate::mvcc::version::decode_version;
use crate::mvcc::walk::{Walk, span_cursor};

/// The most keys that one survey looks at. It does not yield.
const KEYS_MAX: u64 = 4_096;

/// A survey in progress. Dropping it changes no dead span.
pub struct Survey<'a> {
    dead_spans: &'a DeadSpans,
    span: Span,
    /// The pieces in the span when it began.
    known: Vec<Piece>,
    /// Keys of commands that were in flight then.
    excluded: Vec<Key>,
}

impl DeadSpans {
    /// Begins a survey of the span and of the pieces that touch it. `None` if another one is at work there.
    pub fn survey(&self, span: &Span) -> Option<Survey<'_>> {
        self.change(|state| {
            let start = state.pieces.range::<Key, _>(..&span.start).next_back().map(|(_, piece)| &piece.span);
            let start =
                start.filter(|piece| piece.end >= span.start).map_or(&span.start, |piece| &piece.start);
            let end =
                state.before(span.end.as_bytes()).map_or(&span.end, |piece| (&piece.span.end).max(&span.end));
            let span = Span::new(start.clone(), end.clone());
            if span.is_empty() || state.candidates.iter().any(|other| other.span.overlaps(&span)) {
                return None;
            }
            let known = state.overlapping(&span).cloned().collect();
            state.candidates.push(Candidate { span: span.clone(), written: Vec::new() });
            Some(Survey { dead_spans: self, span, known, excluded: Vec::new() })
        })
    }
}

impl Survey<'_> {
    /// The keys that it is about.
    pub fn span(&self) -> &Span {
        &self.span
    }

    /// These keys may be written without being in the snapshot (Q1).
    pub fn exclude(&mut self, keys: Vec<Key>) {
        self.excluded = keys;
    }

    /// Reads the span, and replaces its pieces. The snapshot was taken after the survey began, and `gc_threshold` after
    /// the snapshot (Q2).
    pub fn finish(mut self, snapshot: &dyn Snapshot, gc_threshold: Timestamp, now: Timestamp) -> Result<()> {
        let mut runs = Runs {
            snapshot,
            dead_spans: self.dead_spans,
            pieces: Vec::new(),
            run_start: 0,
            keys_left: KEYS_MAX,
        };
        let mut at = self.span.start.clone();
        for piece in std::mem::take(&mut self.known) {
            runs.read(&Span::new(at, piece.span.start.clone()))?;
            at = piece.span.end.clone();
            if piece.is_fragment { runs.add_fragment(piece)? } else { runs.add(piece) }
        }
        runs.read(&Span::new(at, self.span.end.clone()))?;
        runs.end_run();

        let mut pieces = runs.pieces;
        for piece in &mut pieces {
            // An older reader may still see rows whose tombstones are collected.
            piece.deleted_ts = piece.deleted_ts.max(gc_threshold);
            piece.oldest_ts = piece.oldest_ts.max(gc_threshold);
        }
        // A piece may cover as much time as has passed since. So a queue has a logarithmic number of them, and a reader
        // whose snapshot is a second old steps only over the keys that were deleted in the last two seconds.
        join(&mut pieces, |deleted_ts, oldest_ts| {
            deleted_ts.wall - oldest_ts.wall <= now.wall.saturating_sub(deleted_ts.wall)
        });
        self.dead_spans.change(|state| {
            let written = self.withdraw(state);
            state.take(&self.span);
            pieces.into_iter().for_each(|piece| state.insert(piece));
            for span in written.into_iter().chain(self.excluded.iter().cloned().map(Span::point)) {
                state.cut(&span);
            }
        });
        // Another survey may have the same span by now.
        self.span.end = Key::MIN;
        Ok(())
    }

    /// Removes its candidate. Returns what was written there.
    fn withdraw(&self, state: &mut State) -> Vec<Span> {
        let own = state.candidates.iter().position(|candidate| candidate.span == self.span);
        own.map(|at| state.candidates.swap_remove(at).written).unwrap_or_default()
    }
}

impl Drop for Survey<'_> {
    fn drop(&mut self) {
        if !self.span.is_empty() {
            self.dead_spans.change(|state| self.withdraw(state));
        }
    }
}

/// Collects pieces in key order. Those without a row between them are a *run*, and are made to adjoin.
struct Runs<'a> {
    snapshot: &'a dyn Snapshot,
    dead_spans: &'a DeadSpans,
    pieces: Vec<Piece>,
    /// The first piece of the current run.
    run_start: usize,
    keys_left: u64,
}

impl Runs<'_> {
    fn add(&mut self, piece: Piece) {
        if let Some(last) = self.pieces[self.run_start..].last_mut() {
            last.span.end = piece.span.start.clone();
        }
        self.pieces.push(piece);
    }

    fn end_run(&mut self) {
        if self.pieces[self.run_start..].iter().map(|piece| piece.keys).sum::<u64>() < RUN_MIN.get() {
            self.pieces.truncate(self.run_start);
        }
        self.run_start = self.pieces.len();
    }

    fn walk(&self, span: &Span) -> Result<Walk> {
        Ok(Walk::new(span_cursor(self.snapshot, span)?).counted(self.dead_spans.stepped()))
    }

    /// Adds the deleted keys of a span about which nothing is known.
    fn read(&mut self, span: &Span) -> Result<()> {
        if span.is_empty() {
            return Ok(());
        }
        if self.keys_left == 0 {
            self.end_run();
            return Ok(());
        }
        let mut walk = self.walk(span)?;
        let (mut open, mut last) = (None::<Piece>, Vec::new());
        let mut more = walk.cursor().seek_to_first()?;
        while more && self.keys_left > 0 {
            self.keys_left -= 1;
            walk.enter()?;
            match walk.suffix()? {
                Suffix::Version(ts) if decode_version(walk.value())?.1.is_none() => {
                    last.clear();
                    walk.decode_key(&mut last)?;
                    let piece = open.get_or_insert_with(|| Piece {
                        span: Span::point(Key::from(&last[..])),
                        deleted_ts: ts,
                        oldest_ts: ts,
                        keys: 0,
                        is_fragment: false,
                    });
                    piece.deleted_ts = piece.deleted_ts.max(ts);
                    piece.keys += 1;
                }
                _ => {
                    self.close(open.take(), &last);
                    self.end_run();
                }
            }
            more = walk.skip_key()?;
        }
        self.close(open, &last);
        if more {
            self.end_run();
        }
        Ok(())
    }

    /// Adds a new piece, whose last key is `last`.
    fn close(&mut self, open: Option<Piece>, last: &[u8]) {
        if let Some(piece) = open {
            let span = Span::new(piece.span.start, Key::from(last).next());
            self.add(Piece { span, oldest_ts: piece.deleted_ts, ..piece });
        }
    }

    /// Narrows a fragment to its keys, so that the next insert beside them does not cut it again. If it has only a few,
    /// they count like any other deleted keys.
    fn add_fragment(&mut self, fragment: Piece) -> Result<()> {
        if self.keys_left < 2 * RUN_MIN.get() {
            self.add(Piece { keys: fragment.keys.max(RUN_MIN.get()), ..fragment });
            return Ok(());
        }
        let mut walk = self.walk(&fragment.span)?;
        let (mut first, mut keys) = (None, 0);
        let mut more = walk.cursor().seek_to_first()?;
        while more && keys < RUN_MIN.get() {
            walk.enter()?;
            if first.is_none() {
                first = Some(walk.key()?);
            }
            keys += 1;
            more = walk.skip_key()?;
        }
        self.keys_left -= keys.max(1);
        let Some(first) = first else { return Ok(()) };
        if !more || !walk.cursor().seek_to_last()? {
            return self.read(&fragment.span);
        }
        walk.enter()?;
        let span = Span::new(first, walk.key()?.next());
        self.add(Piece { span, keys: fragment.keys.max(RUN_MIN.get()), is_fragment: false, ..fragment });
        Ok(())
    }
}
