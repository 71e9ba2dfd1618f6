//! [`TopN`]: lets a scan return only the rows that `ORDER BY … LIMIT` can need. Since cluster version 7.
//!
//! Each run of the program returns its own first rows, and the gateway sorts those of all runs. Of rows with equal keys
//! the earlier ones stay, as in the gateway's sort.

use std::cmp::Ordering;
use std::sync::Arc;

use datum::batch::Batch;
use datum::error::Result;
use datum::value::Datum;

use crate::expr::{EvalContext, Expr};

/// The first rows in an order.
#[derive(Clone, Debug)]
pub struct TopN {
    /// The sort keys: expression, descending, nulls first.
    pub keys: Vec<(Expr, bool, bool)>,
    /// How many rows are needed.
    pub limit: u64,
}

impl TopN {
    /// The expressions of its keys.
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        self.keys.iter().map(|key| &key.0)
    }

    /// Compares two rows that begin with the values of the keys.
    fn compare(&self, a: &[Datum], b: &[Datum]) -> Ordering {
        let mut orders = a.iter().zip(b).zip(&self.keys).map(|((a, b), key)| sort_order(a, b, key.1, key.2));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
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

/// The best rows so far. It collects twice the limit, sorts them and drops the worse half.
#[derive(Debug)]
pub(super) struct TopRows {
    top: Arc<TopN>,
    width: usize,
    /// The values of each row's keys, followed by its output.
    rows: Vec<Vec<Datum>>,
    /// The position of the worst row that has stayed in the last sort.
    worst: Option<usize>,
    /// The keys of the row that was tested last.
    candidate: Vec<Datum>,
    bytes: usize,
}

impl TopRows {
    pub(super) fn new(top: Arc<TopN>, width: usize) -> TopRows {
        TopRows { top, width, rows: Vec::new(), worst: None, candidate: Vec::new(), bytes: 0 }
    }

    /// Whether a row can be one of the first. This reads only the columns of the keys.
    pub(super) fn admits(&mut self, row: &[Datum]) -> Result<bool> {
        self.candidate.clear();
        for key in self.top.exprs() {
            self.candidate.push(key.eval(row, &EvalContext::none())?);
        }
        Ok(self.worst.is_none_or(|worst| self.top.compare(&self.candidate, &self.rows[worst]).is_lt()))
    }

    /// Adds the row that was just admitted.
    pub(super) fn add(&mut self, columns: &[Expr], row: &[Datum]) -> Result<()> {
        let mut keyed = Vec::with_capacity(self.candidate.len() + columns.len());
        keyed.append(&mut self.candidate);
        for column in columns {
            keyed.push(column.eval(row, &EvalContext::none())?);
        }
        self.bytes += keyed.iter().map(Datum::memory_size).sum::<usize>();
        self.rows.push(keyed);
        if self.rows.len() as u64 / 2 >= self.top.limit {
            self.trim();
        }
        Ok(())
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn finish(mut self) -> Batch {
        self.trim();
        let key_count = self.top.keys.len();
        let mut batch = Batch::with_capacity(self.width, self.rows.len());
        for keyed in self.rows {
            batch.push(keyed.into_iter().skip(key_count));
        }
        batch
    }

    fn trim(&mut self) {
        let top = &*self.top;
        self.rows.sort_by(|a, b| top.compare(a, b));
        self.rows.truncate(usize::try_from(top.limit).unwrap_or(usize::MAX));
        self.worst = self.rows.len().checked_sub(1);
        self.bytes = self.rows.iter().flatten().map(Datum::memory_size).sum();
    }
}
