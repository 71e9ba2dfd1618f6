//! Finds the rows that are nearest to a cube, through an inverted index with [its terms](sql_eval::inverted::cubes).
//!
//! 1. It reads the neighbours of the cube in the index, until enough of their rows pass the filter. The distance of the
//!    last row that is needed is a *bound*: no wanted row is farther away.
//! 2. It returns the keys of all entries within the bound. The sort above the scan then finds the exact rows.
//!
//! Neighbours in the index can be far apart. So if the bound encloses many entries, the search tries smaller radii
//! first, whose rows give a better bound.

use std::collections::BTreeSet;

use base::Key;
use catalog::InvertedLayout;
use datum::Result;
use datum::extensions::cube::{Cube, Metric};
use exec_state::basics::error::corrupt;
use sql::plan::Nearest;
use sql_eval::Expr;
use sql_eval::inverted::cubes;
use txn::ScanOptions;

use super::{RowKeys, Search};
use crate::key_query::{Entries, of_terms};
use crate::scan::CandidateRows;
use crate::{Cx, eval_row};

/// The fewest neighbours that are read on each side.
const NEIGHBOURS_MIN: usize = 4;
/// A radius is too large if it encloses so many entries for each neighbour that was needed on one side.
const ENTRIES_PER_NEIGHBOUR: usize = 24;
/// How often the radius is divided by 4, at most.
const SHRINKS_MAX: u32 = 10;

/// The distances of the rows that have passed the filter so far.
struct Sample<'a> {
    rows: CandidateRows,
    /// The key of the index, over the table's row.
    value: &'a Expr,
    origin: &'a Cube,
    metric: Metric,
    wanted: usize,
    seen: BTreeSet<Key>,
    /// The shortest ones, in order.
    distances: Vec<f64>,
}

impl Sample<'_> {
    /// Returns false if there is no memory for the rows.
    async fn add(&mut self, keys: &BTreeSet<Key>, cx: &mut Cx<'_>) -> Result<bool> {
        let new: Vec<Key> = keys.difference(&self.seen).cloned().collect();
        let (value, mut done) = (self.value, 0);
        while done < new.len() {
            let Some(part) = self.rows.fetch_first(&new[done..], cx).await? else { return Ok(false) };
            done += part.keys;
            for at in 0..part.rows.len() {
                let row = part.rows.row(at);
                let found = eval_row(cx, |eval| value.eval(row, eval)).await?;
                if !found.is_null() {
                    self.distances.push(self.metric.between(&Cube::of(&found)?, self.origin));
                }
            }
        }
        self.seen.extend(new);
        self.distances.retain(|distance| distance.is_finite());
        self.distances.sort_by(f64::total_cmp);
        self.distances.truncate(self.wanted);
        Ok(true)
    }

    fn bound(&self) -> Option<f64> {
        self.distances.last().copied().filter(|_| self.distances.len() == self.wanted)
    }
}

impl Search<'_> {
    /// Keys that include those of the nearest rows, with all ties. `None` if the index has too few rows that pass the
    /// filter, or if they cost too much to find.
    pub(super) async fn nearest(
        &mut self,
        nearest: &Nearest,
        filter: Option<&Expr>,
        cx: &mut Cx<'_>,
    ) -> Result<RowKeys> {
        let table = self.table;
        let index = table.inverted.iter().find(|index| index.id == nearest.index);
        let found = index.and_then(|index| Some((index, index.keys.get(nearest.key)?)));
        let (index, (value, class)) = found.ok_or_else(|| corrupt("an inverted index lacks a key"))?;
        // Errors are left to the sort, which raises them only if there is a row.
        let origin = nearest.origin.eval(&[], &cx.eval()).and_then(|origin| Cube::of(&origin)).ok();
        let wanted = nearest.count.eval(&[], &cx.eval()).ok().and_then(|count| count.as_i64());
        let wanted = wanted.and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
        let (Some(origin), Some(wanted)) = (origin, wanted) else { return Ok(None) };
        let columns: Vec<usize> = value.columns().into_iter().map(|at| at as usize).collect();
        let mut sample = Sample {
            rows: CandidateRows::new(table, &columns, filter.cloned(), None),
            value,
            origin: &origin,
            metric: nearest.metric,
            wanted,
            seen: BTreeSet::new(),
            distances: Vec::new(),
        };

        let mut neighbours = wanted.max(NEIGHBOURS_MIN);
        let mut bound = loop {
            let Some(keys) = self.neighbours(index, nearest.key, &origin, neighbours, cx).await? else {
                return Ok(None);
            };
            if keys.is_subset(&sample.seen) || !sample.add(&keys, cx).await? {
                return Ok(None);
            }
            match sample.bound() {
                Some(bound) => break bound,
                None => neighbours *= 4,
            }
        };

        let (mut radius, mut shrinks_left) = (bound, SHRINKS_MAX);
        loop {
            let query = of_terms(&cubes::within(*class, &origin, radius), index, nearest.key, 0)?;
            let found = match shrinks_left {
                0 => self.in_rounds(&query, cx).await?,
                _ => self.round(&query, neighbours * ENTRIES_PER_NEIGHBOUR, true, cx).await?,
            };
            let Some(keys) = found else {
                if shrinks_left == 0 || !self.is_cut {
                    return Ok(None);
                }
                shrinks_left = if radius > 0.0 { shrinks_left - 1 } else { 0 };
                radius /= 4.0;
                continue;
            };
            if radius < bound && !sample.add(&keys, cx).await? {
                return Ok(None);
            }
            bound = sample.bound().unwrap_or(bound);
            if bound <= radius {
                return Ok(Some(keys));
            }
            shrinks_left = 0;
            radius = if radius > 0.0 { bound.min(2.0 * radius) } else { bound };
        }
    }

    /// The keys of so many entries on each side of a cube. `None` if the search may not read as many.
    async fn neighbours(
        &mut self,
        index: &InvertedLayout,
        key: usize,
        origin: &Cube,
        count: usize,
        cx: &mut Cx<'_>,
    ) -> Result<RowKeys> {
        let [first, own, last] = cubes::around(origin);
        let entries = Entries::new(index.id, &index.layout, Vec::new());
        let mut found = BTreeSet::new();
        self.memory.clear();
        for (from, to, reverse) in [(&first, &own, true), (&own, &last, false)] {
            for span in index.spans(key, from, to)? {
                if count > self.entries_left.min(self.keys_max) {
                    return Ok(None);
                }
                let options = ScanOptions { row_limit: count as u64, reverse, ..ScanOptions::default() };
                if self.read(&entries, &span, options, &mut found, cx).await?.is_none() {
                    return Ok(None);
                }
            }
        }
        Ok(Some(found))
    }
}
