//! [`Partition`]: the sorted rows of one partition, and the frames of the current row.
//!
//! ```text
//!   row      0   1   2   3   4
//!   key      a   a   b   c   c
//!   group    0   0   1   2   2      peers: rows that are equal for ORDER BY
//! ```
//! The rows may be on disk. The ends of a frame only move forward, so each is found by reading on from its last place.

use std::ops::Range;

use datum::{Datum, Error, Result};
use sql::plan::SortKey;
use sql_eval::window::{Frame, FrameBound, FrameExclude, FrameUnit, RangeLimit, row_offset};

use crate::Cx;
use crate::kept_rows::{KeptRows, PageCache};

/// Each row has the columns of the input and of further arguments, then the value of the first ORDER BY key (or
/// NULL), then the number of its group of peers.
pub(super) struct Partition {
    rows: KeptRows,
    cache: PageCache,
    /// Whether the first ORDER BY key is descending, and has NULLs first.
    direction: (bool, bool),
    /// The position of the current row.
    pub at: usize,
    /// The number of its group of peers, and the position of the first of them.
    pub group: i64,
    pub first_peer: usize,
    /// No further than the end of its peers.
    peers_end: usize,
}

/// The columns that [`Partition`] needs at the end of each row.
pub(super) const ADDED_COLUMNS: usize = 2;

fn key_and_group(row: &[Datum]) -> Result<(&Datum, i64)> {
    match row {
        [.., key, Datum::Int8(group)] => Ok((key, *group)),
        _ => Err(Error::internal("a row of a partition lacks its group")),
    }
}

/// A frame, and where it was for the last row.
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
    pub fn new(rows: KeptRows, order: Option<&SortKey>) -> Partition {
        let direction = order.map_or((false, false), |key| (key.desc, key.nulls_first));
        Partition {
            rows,
            cache: PageCache::default(),
            direction,
            at: 0,
            group: 0,
            first_peer: 0,
            peers_end: 0,
        }
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Appends a row. Frames reach no further than the rows so far.
    #[inline]
    pub async fn push(&mut self, row: impl IntoIterator<Item = Datum>, cx: &Cx<'_>) -> Result<()> {
        self.rows.push(row, cx.state.work_mem, cx.node).await
    }

    #[inline]
    pub async fn row(&mut self, at: usize, cx: &Cx<'_>) -> Result<&[Datum]> {
        self.rows.row(at, &mut self.cache, cx.node).await
    }

    /// Makes a row the current one, and returns it. The rows must be taken one after the other.
    pub async fn move_to(&mut self, at: usize, cx: &Cx<'_>) -> Result<&[Datum]> {
        let row = self.rows.row(at, &mut self.cache, cx.node).await?;
        let (_, group) = key_and_group(row)?;
        if group != self.group {
            (self.group, self.first_peer) = (group, at);
        }
        self.at = at;
        Ok(row)
    }

    /// The position after the last peer of the current row.
    pub async fn peers_end(&mut self, cx: &Cx<'_>) -> Result<usize> {
        if self.peers_end <= self.at {
            let own = self.group;
            self.peers_end = self.skip(self.at + 1, |_, group| group == own, cx).await?;
        }
        Ok(self.peers_end)
    }

    /// The first position from `from` on whose key and group do not meet a condition.
    async fn skip(
        &mut self,
        mut from: usize,
        is_skipped: impl Fn(&Datum, i64) -> bool,
        cx: &Cx<'_>,
    ) -> Result<usize> {
        while from < self.len() {
            let (key, group) = key_and_group(self.row(from, cx).await?)?;
            if !is_skipped(key, group) {
                break;
            }
            from += 1;
            cx.session().cancel.check()?;
        }
        Ok(from)
    }

    /// The rows in the frame of the current row, in their order. Without EXCLUDE, all are in the first part.
    pub async fn frame(&mut self, moving: &mut MovingFrame, cx: &Cx<'_>) -> Result<[Range<usize>; 3]> {
        let MovingFrame { frame, start, end } = moving;
        *start = self.bound(frame.unit, &frame.start, true, *start, cx).await?;
        *end = self.bound(frame.unit, &frame.end, false, *end, cx).await?;
        let (start, end, at) = (*start, (*end).max(*start), self.at);
        let cut = match frame.exclude {
            FrameExclude::NoOthers => return Ok([start..end, 0..0, 0..0]),
            FrameExclude::CurrentRow => at..at + 1,
            FrameExclude::Group | FrameExclude::Ties => self.first_peer..self.peers_end(cx).await?,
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
        cx: &Cx<'_>,
    ) -> Result<usize> {
        let (offset, forward) = match bound {
            FrameBound::UnboundedPreceding => return Ok(0),
            FrameBound::UnboundedFollowing => return Ok(self.len()),
            FrameBound::CurrentRow if unit == FrameUnit::Rows => return Ok(self.at + usize::from(!is_start)),
            FrameBound::CurrentRow if is_start => return Ok(self.first_peer),
            FrameBound::CurrentRow => return self.peers_end(cx).await,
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
                Ok(at.clamp(0, self.len() as i64) as usize)
            }
            FrameUnit::Groups => {
                let wanted = row_offset(self.group, offset, forward, is_start)?;
                self.skip(last, |_, group| group < wanted, cx).await
            }
            FrameUnit::Range => {
                let (desc, nulls_first) = self.direction;
                let (own, _) = key_and_group(self.row(self.at, cx).await?)?;
                if own.is_null() {
                    // NULLs are peers of each other and of nothing else.
                    return if is_start { Ok(self.first_peer) } else { self.peers_end(cx).await };
                }
                let limit = RangeLimit::new(own, offset, forward != desc, &cx.eval())?;
                let is_before = |key: &Datum, _| {
                    if key.is_null() {
                        return nulls_first;
                    }
                    let order = if desc { limit.place_of(key).reverse() } else { limit.place_of(key) };
                    if is_start { order.is_lt() } else { order.is_le() }
                };
                self.skip(last, is_before, cx).await
            }
        }
    }
}
