//! [`SparseCursor`]: a cursor over a span that leaves out its dead spans.
//!
//! Each stretch between two dead spans gets a cursor of the engine with its own bounds. A seek would not be enough:
//! after a garbage collection, the engine's next step would pass over all of its own marks of deletion.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{Span, Timestamp};

use super::DeadSpans;
use crate::engine::{Cursor, Snapshot};
use crate::error::Result;
use crate::keys::Suffix;
use crate::mvcc::version::decode_version;
use crate::mvcc::walk::{Walk, scan_cursor, span_cursor};

/// With debug assertions, a dead span of up to this many keys is read each time that it is left out. A check of larger
/// ones would make the queues of such a build age.
const CHECKED_KEYS_MAX: u64 = 256;

static CHECKS_WHOLE: AtomicBool = AtomicBool::new(false);

/// With debug assertions, this process checks dead spans of any size from now on.
pub fn check_whole_dead_spans() {
    CHECKS_WHOLE.store(true, Ordering::Relaxed);
}

/// Moves on to the next stretch only in the direction of its scan. All other moves, and the targets of seeks, must stay
/// at the current user key or directly beside it.
pub(in crate::mvcc) struct SparseCursor {
    stretch: Box<dyn Cursor>,
    stretches: Stretches,
}

/// The parts of a span between its dead spans.
struct Stretches {
    snapshot: Arc<dyn Snapshot>,
    dead_spans: Arc<DeadSpans>,
    read_ts: Timestamp,
    reverse: bool,
    /// What lies behind the current stretch and the dead span that ends it.
    rest: Option<Span>,
}

impl SparseCursor {
    /// A cursor over the span for a reader that ignores keys which were deleted at or below `read_ts`.
    pub fn open(
        snapshot: &Arc<dyn Snapshot>,
        dead_spans: &Arc<DeadSpans>,
        span: &Span,
        read_ts: Timestamp,
        reverse: bool,
    ) -> Result<Box<dyn Cursor>> {
        let (snapshot, dead_spans) = (snapshot.clone(), dead_spans.clone());
        let mut stretches = Stretches { snapshot, dead_spans, read_ts, reverse, rest: None };
        let stretch = stretches.first_of(span.clone())?;
        Ok(if stretches.rest.is_some() { Box::new(SparseCursor { stretch, stretches }) } else { stretch })
    }

    /// Completes a move in the direction `reverse`, which has `landed` on an entry of the stretch or at its end.
    #[inline]
    fn land(&mut self, mut landed: bool, reverse: bool) -> Result<bool> {
        while !landed && reverse == self.stretches.reverse {
            let Some(rest) = self.stretches.rest.take() else { break };
            self.stretch = self.stretches.first_of(rest)?;
            landed = if reverse { self.stretch.seek_to_last()? } else { self.stretch.seek_to_first()? };
        }
        Ok(landed)
    }
}

impl Stretches {
    /// A cursor over the first stretch of the span.
    fn first_of(&mut self, mut span: Span) -> Result<Box<dyn Cursor>> {
        while let Some((gap, keys)) = self.dead_spans.next_gap(&span, self.read_ts, self.reverse) {
            if cfg!(debug_assertions) {
                self.check(&gap, keys)?;
            }
            let (below, above) = (Span::new(span.start, gap.start), Span::new(gap.end, span.end));
            let (stretch, rest) = if self.reverse { (above, below) } else { (below, above) };
            if stretch.is_empty() {
                span = rest;
            } else {
                self.rest = Some(rest).filter(|rest| !rest.is_empty());
                span = stretch;
                break;
            }
        }
        scan_cursor(&*self.snapshot, &span, self.read_ts)
    }

    /// Reads what the scan leaves out. An intent proves nothing: it may have been resolved since the snapshot.
    fn check(&self, gap: &Span, keys: u64) -> Result<()> {
        let mut keys_left = match CHECKS_WHOLE.load(Ordering::Relaxed) {
            true => u64::MAX,
            false if keys <= CHECKED_KEYS_MAX => CHECKED_KEYS_MAX,
            false => return Ok(()),
        };
        let mut walk = Walk::new(span_cursor(&*self.snapshot, gap)?);
        let mut more = walk.cursor().seek_to_first()?;
        while more && keys_left > 0 {
            walk.enter()?;
            if let Suffix::Version(ts) = walk.suffix()? {
                let is_dead = ts <= self.read_ts && decode_version(walk.value())?.1.is_none();
                base::invariant!(is_dead, "Q1: the dead span {gap:?} hides a version at {ts}");
            }
            keys_left -= 1;
            more = walk.skip_key()?;
        }
        Ok(())
    }
}

impl Cursor for SparseCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        let landed = self.stretch.seek(key)?;
        self.land(landed, false)
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<bool> {
        let landed = self.stretch.seek_before(key)?;
        self.land(landed, true)
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        let landed = self.stretch.seek_to_first()?;
        self.land(landed, false)
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        let landed = self.stretch.seek_to_last()?;
        self.land(landed, true)
    }

    fn next(&mut self) -> Result<bool> {
        let landed = self.stretch.next()?;
        self.land(landed, false)
    }

    fn prev(&mut self) -> Result<bool> {
        let landed = self.stretch.prev()?;
        self.land(landed, true)
    }

    fn valid(&self) -> bool {
        self.stretch.valid()
    }

    fn key(&self) -> &[u8] {
        self.stretch.key()
    }

    fn value(&self) -> &[u8] {
        self.stretch.value()
    }
}
