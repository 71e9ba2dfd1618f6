//! [`Partition`]: the current row among the sorted rows of one partition, and its frames.
//!
//! ```text
//!   row      0   1   2   3   4
//!   key      a   a   b   c   c
//!   group    0   0   1   2   2      peers: rows that are equal for ORDER BY
//! ```
//! The rows may be on disk. The ends of a frame only move forward, so each is found by reading on from its last place.

use std::ops::Range;
use std::pin::Pin;

use datum::{Datum, Error, Result};

use super::{Frame, FrameBound, FrameExclude, FrameUnit, RangeLimit, row_offset};
use crate::expr::{EvalContext, Expr};

/// What an evaluation has to wait for.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// The rows of one partition so far, in their order. Frames reach no further.
pub trait PartitionRows: Send {
    /// How many there are.
    fn count(&self) -> usize;

    /// Precedes each use of a row. The caller waits if the row is on disk, or if other tasks should run.
    fn fetch(&mut self, at: usize) -> Option<Pending<'_, ()>>;

    /// The row that was fetched last.
    fn row(&self, at: usize) -> Result<&[Datum]>;

    /// Its value of the first ORDER BY key (or NULL), and the number of its group of peers.
    fn key_and_group(&self, at: usize) -> Result<(&Datum, i64)>;

    /// The context of arguments.
    fn context(&self) -> EvalContext<'_>;

    /// The value of an argument over that row, if this error has only stopped it for a wait. Otherwise the error.
    fn resume<'a>(&'a mut self, error: Error, argument: &'a Expr, at: usize) -> Pending<'a, Datum>;
}

/// The place of the current row in a partition.
pub struct Partition {
    /// Whether the first ORDER BY key is descending, and has NULLs first.
    direction: (bool, bool),
    /// The position of the current row.
    pub(super) at: usize,
    /// The number of its group of peers, and the position of the first of them.
    pub(super) group: i64,
    pub(super) first_peer: usize,
    /// No further than the end of its peers.
    peers_end: usize,
}

/// A frame, and where it was for the last row.
#[derive(Clone)]
pub(super) struct MovingFrame {
    frame: Frame,
    start: usize,
    end: usize,
}

impl MovingFrame {
    pub fn new(frame: Frame) -> MovingFrame {
        MovingFrame { frame, start: 0, end: 0 }
    }

    pub fn excludes_rows(&self) -> bool {
        self.frame.exclude != FrameExclude::NoOthers
    }
}

impl Partition {
    /// Before the first row. `direction`: whether the first ORDER BY key is descending, and has NULLs first.
    pub fn new(direction: (bool, bool)) -> Partition {
        Partition { direction, at: 0, group: 0, first_peer: 0, peers_end: 0 }
    }

    /// Fetches a row, and makes it the current one. The rows must be taken one after the other.
    pub async fn move_to(&mut self, at: usize, rows: &mut dyn PartitionRows) -> Result<()> {
        fetch(rows, at).await?;
        let (_, group) = rows.key_and_group(at)?;
        if group != self.group {
            (self.group, self.first_peer) = (group, at);
        }
        self.at = at;
        Ok(())
    }

    /// The position after the last peer of the current row.
    pub(super) async fn peers_end(&mut self, rows: &mut dyn PartitionRows) -> Result<usize> {
        if self.peers_end <= self.at {
            let own = self.group;
            self.peers_end = skip(self.at + 1, |_, group| group == own, rows).await?;
        }
        Ok(self.peers_end)
    }

    /// The rows in the frame of the current row, in their order. Without EXCLUDE, all are in the first part.
    pub(super) async fn frame(
        &mut self,
        moving: &mut MovingFrame,
        rows: &mut dyn PartitionRows,
    ) -> Result<[Range<usize>; 3]> {
        let MovingFrame { frame, start, end } = moving;
        *start = self.bound(frame.unit, &frame.start, true, *start, rows).await?;
        *end = self.bound(frame.unit, &frame.end, false, *end, rows).await?;
        let (start, end, at) = (*start, (*end).max(*start), self.at);
        let cut = match frame.exclude {
            FrameExclude::NoOthers => return Ok([start..end, 0..0, 0..0]),
            FrameExclude::CurrentRow => at..at + 1,
            FrameExclude::Group | FrameExclude::Ties => self.first_peer..self.peers_end(rows).await?,
        };
        let has_own = frame.exclude == FrameExclude::Ties && (start..end).contains(&at);
        let own = if has_own { at..at + 1 } else { 0..0 };
        Ok([start..cut.start.clamp(start, end), own, cut.end.clamp(start, end)..end])
    }

    /// Where the frame of the current row starts, or where it ends (exclusive). `last` is that of the last row.
    async fn bound(
        &mut self,
        unit: FrameUnit,
        bound: &FrameBound,
        is_start: bool,
        last: usize,
        rows: &mut dyn PartitionRows,
    ) -> Result<usize> {
        let (offset, forward) = match bound {
            FrameBound::UnboundedPreceding => return Ok(0),
            FrameBound::UnboundedFollowing => return Ok(rows.count()),
            FrameBound::CurrentRow if unit == FrameUnit::Rows => return Ok(self.at + usize::from(!is_start)),
            FrameBound::CurrentRow if is_start => return Ok(self.first_peer),
            FrameBound::CurrentRow => return self.peers_end(rows).await,
            FrameBound::Preceding(offset) => (offset, false),
            FrameBound::Following(offset) => (offset, true),
        };
        if offset.is_null() {
            let message =
                format!("frame {} offset must not be null", if is_start { "starting" } else { "ending" });
            return Err(Error::new(datum::error::sqlstate::NULL_VALUE_NOT_ALLOWED, message));
        }
        match unit {
            FrameUnit::Rows => {
                let at = row_offset(self.at as i64, offset, forward, is_start)?;
                Ok(at.clamp(0, rows.count() as i64) as usize)
            }
            FrameUnit::Groups => {
                let wanted = row_offset(self.group, offset, forward, is_start)?;
                skip(last, |_, group| group < wanted, rows).await
            }
            FrameUnit::Range => {
                let (desc, nulls_first) = self.direction;
                fetch(rows, self.at).await?;
                let own = rows.key_and_group(self.at)?.0.clone();
                if own.is_null() {
                    // NULLs are peers of each other and of nothing else.
                    return if is_start { Ok(self.first_peer) } else { self.peers_end(rows).await };
                }
                let limit = RangeLimit::new(&own, offset, forward != desc, &rows.context())?;
                let is_before = |key: &Datum, _| {
                    if key.is_null() {
                        return nulls_first;
                    }
                    let order = if desc { limit.place_of(key).reverse() } else { limit.place_of(key) };
                    if is_start { order.is_lt() } else { order.is_le() }
                };
                skip(last, is_before, rows).await
            }
        }
    }
}

/// See [`PartitionRows::fetch`].
#[inline]
pub(super) async fn fetch(rows: &mut dyn PartitionRows, at: usize) -> Result<()> {
    let Some(pending) = rows.fetch(at) else { return Ok(()) };
    pending.await
}

/// The first position from `from` on whose key and group do not meet a condition.
async fn skip(
    mut from: usize,
    is_skipped: impl Fn(&Datum, i64) -> bool,
    rows: &mut dyn PartitionRows,
) -> Result<usize> {
    while from < rows.count() {
        fetch(rows, from).await?;
        let (key, group) = rows.key_and_group(from)?;
        if !is_skipped(key, group) {
            break;
        }
        from += 1;
    }
    Ok(from)
}
