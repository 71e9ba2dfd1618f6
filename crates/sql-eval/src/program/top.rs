//! [`TopN`]: lets a scan return only the rows that `ORDER BY … LIMIT` can need. Since cluster version 7.
//!
//! Each run of the program returns its own first rows, and the gateway sorts those of all runs. Of rows with equal keys
//! the earlier ones stay, as in the gateway's sort. Since cluster version 8 it can do that for each partition of a window.

use std::cmp::Ordering;
use std::sync::Arc;

use base::map::HashMap;
use datum::batch::Batch;
use datum::error::Result;
use datum::value::Datum;

use crate::expr::{EvalContext, Expr};

/// The first rows in an order.
#[derive(Clone, Debug)]
pub struct TopN {
    /// The sort keys: expression, descending, nulls first.
    pub keys: Vec<(Expr, bool, bool)>,
    /// The greatest rank that is needed.
    pub limit: u64,
    /// How rows are ranked.
    pub ranking: Ranking,
}

/// The default numbers all rows one by one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ranking {
    /// Rows that differ in so many of the first keys are ranked separately.
    pub partition_keys: usize,
    /// What rows with equal keys get.
    pub rank: Rank,
}

/// The window functions with these names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rank {
    /// `row_number`
    #[default]
    RowNumber = 0,
    /// `rank`
    Sparse = 1,
    /// `dense_rank`
    Dense = 2,
}

impl TopN {
    /// The expressions of its keys.
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        self.keys.iter().map(|key| &key.0)
    }

    /// Compares two rows of a partition that begin with the values of the keys.
    fn compare(&self, a: &[Datum], b: &[Datum]) -> Ordering {
        let keys = a.iter().zip(b).zip(&self.keys).skip(self.ranking.partition_keys);
        let mut orders = keys.map(|((a, b), key)| sort_order(a, b, key.1, key.2));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    /// How many of these sorted rows are needed. `None` if further rows after them would be needed too.
    fn needed(&self, rows: &[Vec<Datum>]) -> Option<usize> {
        let last = usize::try_from(self.limit).unwrap_or(usize::MAX).max(1);
        let mut ends = rows.chunk_by(|a, b| self.compare(a, b).is_eq()).scan(0, |end, peers| {
            *end += peers.len();
            Some(*end)
        });
        match self.ranking.rank {
            Rank::RowNumber => (rows.len() >= last).then_some(last),
            Rank::Sparse => ends.find(|end| *end >= last),
            Rank::Dense => ends.nth(last - 1),
        }
    }
}

/// The order of two values under a sort key.
#[inline]
pub fn sort_order(a: &Datum, b: &Datum, desc: bool, nulls_first: bool) -> Ordering {
    match (a.is_null(), b.is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) if nulls_first => Ordering::Less,
        (true, false) => Ordering::Greater,
        (false, true) if nulls_first => Ordering::Greater,
        (false, true) => Ordering::Less,
        (false, false) if desc => b.compare(a),
        (false, false) => a.compare(b),
    }
}

/// The best rows so far.
#[derive(Debug)]
pub(super) struct TopRows {
    top: Arc<TopN>,
    width: usize,
    partitions: Vec<Partition>,
    /// Their positions, by the values of their keys. Without such keys there is one partition, and no entry.
    positions: HashMap<Vec<Datum>, usize>,
    /// The keys of the row that was tested last, and the position of its partition.
    candidate: Vec<Datum>,
    current: usize,
    bytes: usize,
}

/// It collects twice the rows that it has kept, sorts them and drops the worse ones.
#[derive(Debug, Default)]
struct Partition {
    /// The values of each row's keys, followed by its output.
    rows: Vec<Vec<Datum>>,
    /// How many have stayed in the last sort.
    kept: usize,
    /// No row that is worse than the last of these is needed.
    is_full: bool,
}

impl TopRows {
    pub(super) fn new(top: Arc<TopN>, width: usize) -> TopRows {
        let (positions, candidate) = Default::default();
        let partitions =
            if top.ranking.partition_keys == 0 { vec![Partition::default()] } else { Vec::new() };
        TopRows { top, width, partitions, positions, candidate, current: 0, bytes: 0 }
    }

    /// Whether a row can be one of the first. This reads only the columns of the keys.
    pub(super) fn admits(&mut self, row: &[Datum]) -> Result<bool> {
        self.candidate.clear();
        for key in self.top.exprs() {
            self.candidate.push(key.eval(row, &EvalContext::none())?);
        }
        Ok(self.admits_candidate())
    }

    /// Adds a row if it can be one of the first. The values are those of its keys, followed by its output.
    pub(super) fn offer(&mut self, mut values: impl Iterator<Item = Datum>) {
        self.candidate.clear();
        self.candidate.extend(values.by_ref().take(self.top.keys.len()));
        if self.admits_candidate() {
            self.candidate.extend(values);
            self.keep_candidate();
        }
    }

    #[inline]
    fn admits_candidate(&mut self) -> bool {
        let own = &self.candidate[..self.top.ranking.partition_keys];
        let first = self.partitions.get(self.current).and_then(|partition| partition.rows.first());
        if !own.is_empty() && !first.is_some_and(|row| row.starts_with(own)) {
            self.current = self.positions.get(own).copied().unwrap_or(self.partitions.len());
            if self.current == self.partitions.len() {
                self.positions.insert(own.to_vec(), self.current);
                self.partitions.push(Partition::default());
                self.bytes += size_of::<Partition>() + bytes_of(own);
            }
        }
        let partition = &self.partitions[self.current];
        !partition.is_full
            || match self.top.compare(&self.candidate, &partition.rows[partition.kept - 1]) {
                Ordering::Equal => self.top.ranking.rank != Rank::RowNumber,
                order => order.is_lt(),
            }
    }

    /// Adds the row that was just admitted.
    pub(super) fn add(&mut self, columns: &[Expr], row: &[Datum]) -> Result<()> {
        for column in columns {
            self.candidate.push(column.eval(row, &EvalContext::none())?);
        }
        self.keep_candidate();
        Ok(())
    }

    /// The candidate has got its output too.
    fn keep_candidate(&mut self) {
        self.bytes += bytes_of(&self.candidate);
        let partition = &mut self.partitions[self.current];
        // In a search for the latest rows, nearly each row beats the one before. It takes its place without an allocation.
        if self.top.limit == 1 && self.top.ranking.rank == Rank::RowNumber {
            if let Some(best) = partition.rows.first_mut() {
                self.bytes -= bytes_of(best);
                std::mem::swap(best, &mut self.candidate);
                return;
            }
            (partition.kept, partition.is_full) = (1, true);
        }
        let next = Vec::with_capacity(self.candidate.len());
        partition.rows.push(std::mem::replace(&mut self.candidate, next));
        if partition.rows.len() as u64 / 2 >= self.top.limit.max(partition.kept as u64) {
            self.bytes -= partition.trim(&self.top);
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn finish(self) -> Batch {
        let mut batch = Batch::new(self.width);
        for mut partition in self.partitions {
            partition.trim(&self.top);
            for keyed in partition.rows {
                batch.push(keyed.into_iter().skip(self.top.keys.len()));
            }
        }
        batch
    }
}

impl Partition {
    /// Returns the size of the rows that it has dropped.
    fn trim(&mut self, top: &TopN) -> usize {
        self.rows.sort_by(|a, b| top.compare(a, b));
        let needed = top.needed(&self.rows);
        (self.kept, self.is_full) = (needed.unwrap_or(self.rows.len()), needed.is_some());
        self.rows.drain(self.kept..).map(|row| bytes_of(&row)).sum()
    }
}

fn bytes_of(values: &[Datum]) -> usize {
    values.iter().map(Datum::memory_size).sum()
}

#[cfg(test)]
mod tests {
    use datum::Type;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_run_returns_exactly_the_rows_up_to_the_rank(
            rows in prop::collection::vec((0..3_i32, 0..6_i32), 0..80),
            limit in 1..5_u64,
            rank in prop::sample::select(vec![Rank::RowNumber, Rank::Sparse, Rank::Dense]),
        ) {
            let keys = [0, 1].map(|at| (Expr::Column(at, Type::Int4), false, false)).to_vec();
            let top = TopN { keys, limit, ranking: Ranking { partition_keys: 1, rank } };
            let (mut run, number) = (TopRows::new(Arc::new(top), 1), [Expr::Column(2, Type::Int4)]);
            for (at, (partition, value)) in (0..).zip(&rows) {
                let row = [*partition, *value, at].map(Datum::Int4);
                if run.admits(&row).unwrap() {
                    run.add(&number, &row).unwrap();
                }
            }
            let mut returned: Vec<usize> = run.finish().rows().map(|row| row[0].as_i64().unwrap() as usize).collect();
            returned.sort_unstable();
            let before = |at: usize| {
                let is_before = |other: &usize| match rank {
                    Rank::RowNumber => (rows[*other].1, *other) < (rows[at].1, at),
                    _ => rows[*other].1 < rows[at].1,
                };
                let others = (0..rows.len()).filter(|other| rows[*other].0 == rows[at].0).filter(is_before);
                let values: Vec<i32> = others.map(|other| rows[other].1).collect();
                if rank == Rank::Dense { std::collections::BTreeSet::from_iter(values).len() } else { values.len() }
            };
            prop_assert_eq!(returned, (0..rows.len()).filter(|at| (before(*at) as u64) < limit).collect::<Vec<_>>());
        }
    }
}
