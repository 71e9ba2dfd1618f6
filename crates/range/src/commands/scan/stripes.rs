//! The turns of a long scan that may use the cache of columns (docs/internals/stripes.md).
//!
//! ```text
//!   next keys ──┬─ in stripes with its columns ──────────────────────────► program
//!               ├─ in a stripe that is worth filling ─► engine ─► stripe ─► program
//!               └─ others ────────────────────────────► engine ───────────► program; their span is noted
//! ```
//! All this happens behind the checks of the read, on its snapshot (CC4).

#[cfg(test)]
mod tests;

use std::sync::Arc;

use base::{Key, Span};
use proto::{KvError, ScanCounter, ScanRequest};
use sql_eval::program::{Output, Stripe, StripeBuilder, StripeColumns};
use storage::keys::mvcc_prefix;
use storage::stripes::{Content, Filling, Stretch, StripeView};

use super::{Pass, Progress, Sink, Source};
use crate::planted::{self, Bug};
use crate::settings::Settings;

/// A turn over cached stripes has so many times the rows of one over the engine.
const CACHED_TURN_FACTOR: u64 = 4;
/// A larger stripe is used once, and not cached.
const STRIPE_BYTES_MAX: usize = 256 << 10;
/// With false, a vector search reads the entries of its index from the engine.
const CACHES_CELLS: bool = true;

/// How far a pass is with the cache of columns.
pub(super) enum Striping {
    /// It locks, runs in reverse, or needs whole rows.
    Never,
    /// Before the first turn in a span.
    Unknown,
    /// The same for the cells of a vector index. They are short, but each search reads dozens, so they count as long.
    Cells,
    /// The scan of the span is short so far, with this many rows.
    Short(u64),
    Long(Box<LongScan>),
}

pub(super) struct LongScan {
    /// What was left of the span when the scan became long.
    span: Span,
    columns: Arc<StripeColumns>,
    builder: Option<StripeBuilder>,
    /// The last stripe that has served it.
    neighbour: Option<Content>,
    /// Where the scanner of the pass ends, if it stands at the start of the rest.
    scanner_end: Option<Key>,
}

impl Striping {
    pub fn of(request: &ScanRequest) -> Striping {
        let is_plain = !request.reverse && request.read.lock.is_none();
        match request.program.as_ref().filter(|_| is_plain).map(|program| &program.output) {
            Some(Output::Estimates(_)) if CACHES_CELLS => Striping::Cells,
            None | Some(Output::Sample(_) | Output::Estimates(_)) => Striping::Never,
            Some(_) => Striping::Unknown,
        }
    }

    /// The pass goes on with another span. After a short one, it is not worth a look at the cache.
    pub fn restart(&mut self) {
        match self {
            Striping::Long(_) => *self = Striping::Unknown,
            Striping::Short(rows) => *rows = 0,
            Striping::Never | Striping::Unknown | Striping::Cells => {}
        }
    }
}

impl Pass {
    /// Reads the next rows, from the cache of columns if it can. `source` is that of [`Pass::new`].
    pub(super) fn turn(&mut self, source: &Source, settings: &Settings) -> Result<Progress, KvError> {
        self.turn_keys = self.rows_per_turn;
        let view = source.reader.snapshot().stripes().filter(|_| !matches!(self.striping, Striping::Never));
        let Some(view) = view else { return self.turn_in_engine(None, settings) };
        let is_long = match self.striping {
            Striping::Unknown => {
                self.rows_left >= settings.stripe_scan_rows && view.has_stripe_within(&self.span)
            }
            _ => matches!(self.striping, Striping::Cells),
        };
        if is_long {
            self.striping = self.long_scan();
        }
        let rows_earlier = match std::mem::replace(&mut self.striping, Striping::Short(0)) {
            Striping::Long(mut long) => {
                let progress = self.long_turn(&mut long, view, source, settings);
                self.striping = Striping::Long(long);
                return progress;
            }
            Striping::Short(rows) => rows,
            Striping::Never | Striping::Unknown | Striping::Cells => 0,
        };
        let start = self.span.start.clone();
        let examined_earlier = self.examined;
        let progress = self.turn_in_engine(None, settings)?;
        let rows = rows_earlier + self.examined - examined_earlier;
        self.striping = Striping::Short(rows);
        // A page of wide rows is full before that, but the scan goes on.
        let has_filled_page =
            matches!(progress, Progress::Done(Some(_))) && self.rows_left >= settings.stripe_scan_rows;
        if rows >= settings.stripe_scan_rows || has_filled_page {
            view.note(&self.read_since(start, &progress));
            self.striping = self.long_scan();
        }
        Ok(progress)
    }

    fn long_scan(&mut self) -> Striping {
        let Sink::Program(runner) = &mut self.sink else { return Striping::Never };
        let span = self.span.clone();
        let scanner_end = Some(span.end.clone());
        Striping::Long(Box::new(LongScan {
            span,
            columns: runner.stripe_columns(),
            builder: None,
            neighbour: None,
            scanner_end,
        }))
    }

    fn long_turn(
        &mut self,
        long: &mut LongScan,
        view: StripeView<'_>,
        source: &Source,
        settings: &Settings,
    ) -> Result<Progress, KvError> {
        let count_max = (CACHED_TURN_FACTOR * self.rows_per_turn).div_ceil(settings.stripe_rows.max(1));
        let serves =
            |content: &Content| content.downcast_ref::<Stripe>().is_some_and(|it| it.has(&long.columns));
        let stretch = view.next(&self.span, self.at.read_ts, count_max as usize, &serves);
        let mut scanner_end = long.scanner_end.take();
        let end = match stretch {
            Stretch::Cached { contents, span } => {
                long.neighbour = contents.last().cloned();
                return self.run_cached(contents, span, settings);
            }
            Stretch::Fill { end, known } => match self.fill(long, &end, known, view, source, settings)? {
                Some(progress) => return Ok(progress),
                None => {
                    scanner_end = None;
                    end
                }
            },
            Stretch::Plain(end) => end,
        };
        if scanner_end.as_ref() != Some(&end) {
            self.open_scanner(source, &end, settings)?;
        }
        let start = self.span.start.clone();
        let progress = self.turn_in_engine(Some(&end), settings)?;
        view.note(&self.read_since(start, &progress));
        long.scanner_end = Some(end);
        Ok(progress)
    }

    /// Runs the rows of the stripes in `span`, as far as they belong to the pass.
    fn run_cached(
        &mut self,
        contents: Vec<Content>,
        span: Span,
        settings: &Settings,
    ) -> Result<Progress, KvError> {
        base::sometimes!("a scan read cached columns");
        // CC4
        let clips = !planted::on(Bug::StripeExceedsSpan);
        let lower = (clips && span.start < self.span.start).then(|| mvcc_prefix(self.span.start.as_bytes()));
        let upper = (clips && span.end > self.span.end).then(|| mvcc_prefix(self.span.end.as_bytes()));
        let stripes =
            contents.into_iter().map(|content| content.downcast::<Stripe>()).collect::<Result<Vec<_>, _>>();
        let stripes = stripes.map_err(|_| KvError::Corrupt("a stripe has an unknown content".into()))?;
        let examined_earlier = self.examined;
        let (_, full_at) = self.run_program(|_, runner| {
            stripes.into_iter().all(|stripe| {
                let first = lower.as_ref().map_or(0, |lower| stripe.count_below(lower));
                let end = upper.as_ref().map_or(stripe.count(), |upper| stripe.count_below(upper));
                runner.push_stripe(stripe, first..end)
            })
        })?;
        let rows = self.examined - examined_earlier;
        settings.cached_rows.add(rows);
        if let Some(counter) = ScanCounter::current() {
            counter.add_cached_rows(rows);
        }
        self.turn_keys = 1 + rows / CACHED_TURN_FACTOR;
        let rest = self.rest_after_stripes(full_at.as_ref(), span.end);
        Ok(self.go_on(rest, full_at.is_some()))
    }

    /// Reads one stripe up to at most `end` from the engine, offers it to the cache, and runs it. `None` if the scanner
    /// or the builder has failed. Then nothing has run, and the rows must be read again (CC5).
    fn fill(
        &mut self,
        long: &mut LongScan,
        end: &Key,
        known: Option<Content>,
        view: StripeView<'_>,
        source: &Source,
        settings: &Settings,
    ) -> Result<Option<Progress>, KvError> {
        self.open_scanner(source, end, settings)?;
        let Sink::Program(runner) = &mut self.sink else { return Ok(None) };
        let builder = long.builder.get_or_insert_with(|| runner.stripe_builder());
        let neighbour = long.neighbour.as_deref().filter(|_| known.is_none());
        builder.restart(neighbour.and_then(|content| content.downcast_ref::<Stripe>()));
        let rows_max = (settings.stripe_rows as usize).clamp(1, Stripe::ROWS_MAX);
        let mut fits = true;
        let visited = self.scanner.visit(false, (self.rows_per_turn as usize).max(rows_max), |key, value| {
            fits = builder.push(key, value).is_some();
            fits && builder.count() < rows_max
        });
        let is_cut = match visited {
            Ok(is_cut) if fits => is_cut,
            Err(_) if planted::on(Bug::StripeHidesError) => false,
            _ => return Ok(None),
        };
        let mut span = Span::new(self.span.start.clone(), end.clone());
        if is_cut {
            span.end = self.scanner.last_key().map_err(|e| e.into_kv(self.group))?.next();
        }
        let mut stripe = builder.build();
        let is_settled = self.scanner.is_settled();
        if let Some(known) = known.as_deref().and_then(|known| known.downcast_ref::<Stripe>())
            && is_settled
            && span.end == *end
        {
            stripe.add_columns_of(known);
        }
        let (count, bytes) = (stripe.count(), stripe.memory_bytes());
        let stripe = Arc::new(stripe);
        let is_too_large = bytes > STRIPE_BYTES_MAX;
        let content = (is_settled && !is_too_large).then(|| (stripe.clone() as Content, bytes));
        let is_small = !is_cut && 2 * count < rows_max;
        let read_ts = self.at.read_ts;
        view.store(Filling { span: span.clone(), is_small, content, is_too_large, read_ts }, &long.span);
        let (_, full_at) = self.run_program(|_, runner| runner.push_stripe(stripe, 0..count))?;
        self.turn_keys = if is_cut { rows_max as u64 } else { 1 + count as u64 };
        let rest = self.rest_after_stripes(full_at.as_ref(), span.end);
        self.end_turn(rest, full_at.is_some(), count as u64, settings).map(Some)
    }

    /// Replaces the scanner with one for the rest up to `end`.
    fn open_scanner(&mut self, source: &Source, end: &Key, settings: &Settings) -> Result<(), KvError> {
        let scanner = source.reader.scan(&Span::new(self.span.start.clone(), end.clone()), false, self.at);
        self.scanner = scanner.map_err(|e| e.into_kv(self.group))?.with_intents_max(settings.intents_max);
        Ok(())
    }

    /// What is left after stripes that end at `end`, or after the row that has reached a limit.
    fn rest_after_stripes(&self, full_at: Option<&Key>, end: Key) -> Option<Span> {
        self.rest_from(full_at.map_or(end, Key::next))
    }

    /// What a turn that began at `start` has read.
    fn read_since(&self, start: Key, progress: &Progress) -> Span {
        let end = match progress {
            Progress::More => &self.span.start,
            Progress::Done(Some(rest)) => &rest.start,
            Progress::Done(None) => &self.span.end,
        };
        Span::new(start, end.clone())
    }
}
