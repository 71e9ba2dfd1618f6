//! [`BandSearch`]: finds the right rows of a join that lie in a [`Band`], without a test of each pair.
//!
//! A *group* is the right rows with one key, or all of them in a nested loop. Once the join has tried many pairs, each
//! group is sorted by the band's column at its next use, and two binary searches give the candidates for a left row.
//! The join still tests its whole condition for them, and its rows keep their order.

use std::cmp::Ordering;
use std::ops::Range;

use base::map::HashMap;
use base::memory::Reservation;
use datum::{Batch, Datum};
use sql::plan::JoinKind;
use sql_eval::Expr;
use sql_eval::join::{Band, BandEnd};
use sql_eval::key_bound::{self, End};

use super::Cx;

/// Sorting a right row costs about as much as testing so many pairs, and so does the search for a left row.
const ROW_PAIRS: usize = 3;
/// The memory for each right row, with its share of the groups.
const ROW_BYTES: u64 = 16;

base::threshold! {
    /// A join with fewer right rows tests all pairs, also if its condition has a range.
    ROWS_MIN: usize = 64, Count "sql.band_search_rows", drawn 1..=4;
}

pub(super) struct BandSearch<'p> {
    band: Band<'p>,
    /// The position of its column in the right rows.
    column: usize,
    /// The join returns pairs, so the order of the candidates shows.
    keeps_order: bool,
    /// How many more pairs the join may test before the searches begin.
    pairs_left: usize,
    /// Set once they have begun.
    memory: Option<Reservation>,
    /// The rows of the groups that are sorted, without NULLs, and the place of each group by its first row.
    sorted: Vec<u32>,
    groups: HashMap<u32, Range<usize>>,
    candidates: Candidates,
}

/// The right rows that are left for the current left row.
enum Candidates {
    /// The rest of its group.
    All,
    /// These positions in [`BandSearch::sorted`].
    Sorted(Range<usize>),
    Listed(std::vec::IntoIter<u32>),
}

impl<'p> BandSearch<'p> {
    /// `None` unless the condition, which is over a left row and a right row, has a band for a right column.
    pub fn new(
        condition: Option<&'p Expr>,
        kind: JoinKind,
        left_width: usize,
        right_rows: usize,
    ) -> Option<Box<BandSearch<'p>>> {
        // For NOT IN it matters whether a condition is false or NULL.
        let condition =
            condition.filter(|_| right_rows >= ROWS_MIN.get() && kind != JoinKind::NullAwareAnti)?;
        let band = Band::of(std::slice::from_ref(condition), &|column| column as usize >= left_width)?;
        Some(Box::new(BandSearch {
            band,
            column: band.column as usize - left_width,
            keeps_order: matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Right | JoinKind::Full),
            pairs_left: right_rows * ROW_PAIRS,
            memory: None,
            sorted: Vec::new(),
            groups: HashMap::default(),
            candidates: Candidates::All,
        }))
    }

    /// The first candidate for a left row. Its group begins with the row `first` of `rows`, and goes on by `following`.
    pub fn first(
        &mut self,
        first: u32,
        following: impl Fn(u32) -> Option<u32>,
        rows: &Batch,
        left: &[Datum],
        cx: &Cx<'_>,
    ) -> Option<u32> {
        self.candidates = Candidates::All;
        if self.memory.is_none() && self.pairs_left == 0 {
            self.memory = cx.state.memory.reserve(rows.len() as u64 * ROW_BYTES).ok();
            self.pairs_left = usize::MAX / 2;
        }
        if self.memory.is_none() {
            self.pairs_left = self.pairs_left.saturating_add(ROW_PAIRS - 1);
            return Some(first);
        }
        // Another condition may be the guard of an end that fails.
        let end = |end: BandEnd<'_>| cx.guess(|cx| end.value.eval(left, &cx.eval()));
        let (Some(lower), Some(upper)) = (end(self.band.lower), end(self.band.upper)) else {
            return Some(first);
        };
        if lower.is_null() || upper.is_null() {
            return None;
        }
        let column = self.column;
        let value = |row: &u32| &rows.row(*row as usize)[column];
        let group = self.groups.entry(first).or_insert_with(|| {
            let (start, all) = (self.sorted.len(), std::iter::successors(Some(first), |row| following(*row)));
            self.sorted.extend(all.filter(|row| !value(row).is_null()));
            self.sorted[start..].sort_unstable_by(|a, b| value(a).compare(value(b)));
            start..self.sorted.len()
        });
        let (offset, group) = (group.start, &self.sorted[group.clone()]);
        let eval = cx.eval();
        let position = |bound: Datum, inclusive: bool, end: End| {
            let (bound, inclusive) =
                key_bound::bound(bound, inclusive, end, self.band.ty, &eval.settings().timezone);
            group.partition_point(|row| match value(row).compare(&bound) {
                Ordering::Equal => inclusive == (end == End::Upper),
                order => order.is_lt(),
            })
        };
        let start = position(lower, self.band.lower.inclusive, End::Lower);
        let end = position(upper, self.band.upper.inclusive, End::Upper).max(start);
        self.candidates = if self.keeps_order && end - start > 1 {
            let mut listed = group[start..end].to_vec();
            listed.sort_unstable();
            Candidates::Listed(listed.into_iter())
        } else {
            Candidates::Sorted(offset + start..offset + end)
        };
        self.following(None)
    }

    /// The next candidate. `in_group` is the row that follows the last one in its group.
    pub fn following(&mut self, in_group: Option<u32>) -> Option<u32> {
        match &mut self.candidates {
            Candidates::All => {
                self.pairs_left = self.pairs_left.saturating_sub(1);
                in_group
            }
            Candidates::Sorted(positions) => positions.next().map(|at| self.sorted[at]),
            Candidates::Listed(rows) => rows.next(),
        }
    }
}
