//! [`Joins`]: the part of a program that joins the scanned rows with tables from the gateway. Since cluster version 6.
//!
//! ```text
//!   row:   columns of the layout │ columns of the first table │ columns of the second table │ …
//! ```
//! All expressions of the steps and of the output are over this row. A scan can end only between two stored rows, so
//! the work that one of them causes is limited: see [`FAN_OUT_MAX`].

use std::collections::BTreeSet;
use std::sync::Arc;

use datum::batch::Batch;
use datum::error::{Error, Result};
use datum::value::Datum;
use datum::wire::Wire;

use super::Output;
use crate::expr::{EvalContext, Expr};
use crate::join::{ColumnFilter, JoinTable};

/// The most steps of a program. Each is a level of recursion.
pub const STEPS_MAX: usize = 32;
/// The limit for the product of the [`ProbeKind::fan_out`] of all steps.
pub const FAN_OUT_MAX: u64 = 128;

/// What follows the filter of a program.
#[derive(Clone, Debug)]
pub struct Joins {
    /// Over the layout's columns. They see only rows that have passed the filter.
    pub key_filters: Vec<ColumnFilter>,
    /// The steps, in their order.
    pub steps: Vec<Step>,
    /// What comes out: rows or partial states.
    pub output: Output,
    /// The output has one more column, for [`JoinCounts::take_from`].
    pub is_counted: bool,
}

/// A step of [`Joins`].
#[derive(Clone, Debug)]
pub enum Step {
    /// Drops the rows for which this is not true.
    Filter(Expr),
    /// A hash join.
    Probe(Probe),
}

/// A hash join whose table is built.
#[derive(Clone, Debug)]
pub struct Probe {
    /// Which rows go on.
    pub kind: ProbeKind,
    /// One for each column of the table's keys.
    pub keys: Vec<Expr>,
    /// A further condition for a match.
    pub residual: Option<Expr>,
    /// The build side.
    pub table: Arc<JoinTable>,
}

/// The kinds of join that need not know which rows of the table have matched elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    /// One row for each match.
    Inner,
    /// The same, or one with NULLs if there is none.
    Left,
    /// One row if there is a match.
    Semi,
    /// One row if there is none.
    Anti,
}

impl ProbeKind {
    /// Whether the first match decides, and the table's columns do not go on.
    pub fn is_semi(self) -> bool {
        matches!(self, ProbeKind::Semi | ProbeKind::Anti)
    }

    /// How many rows of the table such a join tries for one row, at most.
    pub fn fan_out(self, table: &JoinTable, has_residual: bool) -> u64 {
        if self.is_semi() && !has_residual { 1 } else { u64::from(table.longest_chain().max(1)) }
    }
}

impl Joins {
    /// Whether it keeps the limits of steps and of work.
    pub fn is_bounded(&self) -> bool {
        let fan_outs = self.probes().map(|probe| probe.kind.fan_out(&probe.table, probe.residual.is_some()));
        self.steps.len() <= STEPS_MAX && fan_outs.fold(1, u64::saturating_mul) <= FAN_OUT_MAX
    }

    fn probes(&self) -> impl Iterator<Item = &Probe> {
        self.steps.iter().filter_map(|step| match step {
            Step::Probe(probe) => Some(probe),
            Step::Filter(_) => None,
        })
    }

    /// The columns of the row that it reads.
    fn columns(&self) -> BTreeSet<u32> {
        let mut columns: BTreeSet<u32> = self.key_filters.iter().map(|filter| filter.column as u32).collect();
        let mut add = |expr: &Expr| expr.collect_columns(&mut columns);
        for step in &self.steps {
            match step {
                Step::Filter(condition) => add(condition),
                Step::Probe(probe) => probe.keys.iter().chain(&probe.residual).for_each(&mut add),
            }
        }
        match &self.output {
            Output::Rows(exprs) => exprs.iter().for_each(add),
            Output::Top(exprs, top) => exprs.iter().chain(top.exprs()).for_each(add),
            Output::Partial { group_by, aggregates } => {
                group_by.iter().chain(aggregates.iter().flat_map(|call| call.exprs())).for_each(add);
            }
            Output::Joined(_) | Output::Colocated(_) | Output::Sample(_) | Output::Estimates(_) => {}
        }
        columns
    }
}

/// What [`Joins`] have done, for EXPLAIN ANALYZE.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct JoinCounts {
    /// The rows that key filters have dropped.
    pub removed: u64,
    /// The rows before the first step, then those after each one.
    pub rows: Vec<u64>,
}

impl JoinCounts {
    /// Takes the counts out of a page of a program with [`Joins::is_counted`], and returns its proper rows.
    ///
    /// Each run of the program has appended one row that has its counts in the last column. It is NULL in the others.
    pub fn take_from(mut page: Batch) -> Result<(Batch, JoinCounts)> {
        let (mut sum, mut is_proper) = (JoinCounts::default(), Vec::with_capacity(page.len()));
        for row in page.rows() {
            let encoded = row.last().and_then(Datum::as_bytes);
            is_proper.push(encoded.is_none());
            let Some(encoded) = encoded else { continue };
            let (removed, rows) = <(u64, Vec<u64>)>::from_bytes(encoded)
                .map_err(|_| Error::internal("the counts of a program are damaged"))?;
            sum.removed = sum.removed.saturating_add(removed);
            sum.rows.resize(sum.rows.len().max(rows.len()), 0);
            sum.rows.iter_mut().zip(rows).for_each(|(sum, rows)| *sum = sum.saturating_add(rows));
        }
        page.retain(|row| is_proper[row]);
        let columns: Vec<usize> = (0..page.width().saturating_sub(1)).collect();
        Ok((page.pick(&columns), sum))
    }

    /// The inverse of [`JoinCounts::take_from`].
    pub(super) fn append_to(self, rows: &Batch) -> Batch {
        let mut page = Batch::with_capacity(rows.width() + 1, rows.len() + 1);
        for row in rows.rows() {
            page.push(row.iter().cloned().chain([Datum::Null]));
        }
        let encoded = Datum::Bytea((self.removed, self.rows).to_bytes().into());
        page.push(std::iter::repeat_n(Datum::Null, rows.width()).chain([encoded]));
        page
    }
}

/// [`Joins`] at work.
#[derive(Debug)]
pub(super) struct JoinRunner {
    joins: Arc<Joins>,
    /// The columns of the row that are read.
    pub columns: BTreeSet<u32>,
    /// The width of the row.
    pub width: usize,
    /// For each step, those of its table's columns that are read, each with its place in the row.
    places: Vec<Vec<(usize, usize)>>,
    key: Vec<Datum>,
    pub counts: JoinCounts,
}

/// Gets the rows that come out of the last step.
pub(super) type RowSink<'s> = dyn FnMut(&[Datum]) -> Result<()> + 's;

impl JoinRunner {
    pub fn new(joins: Arc<Joins>, layout_width: usize) -> JoinRunner {
        let (columns, mut width, mut places) = (joins.columns(), layout_width, Vec::new());
        for step in &joins.steps {
            let count = if let Step::Probe(probe) = step { probe.table.rows().width() } else { 0 };
            let all = (0..count).map(|column| (column, width + column));
            places.push(all.filter(|(_, place)| columns.contains(&(*place as u32))).collect());
            width += count;
        }
        let counts = JoinCounts { removed: 0, rows: vec![0; joins.steps.len() + 1] };
        JoinRunner { joins, columns, width, places, key: Vec::new(), counts }
    }

    /// Whether a row passes the key filters.
    pub(crate) fn admits(&mut self, row: &[Datum]) -> bool {
        let passes =
            |filter: &ColumnFilter| row.get(filter.column).is_none_or(|value| filter.keys.admits(value));
        let is_admitted = self.joins.key_filters.iter().all(passes);
        self.counts.removed += u64::from(!is_admitted);
        is_admitted
    }

    /// Runs the steps on a row that has the columns of the layout.
    pub fn run(&mut self, row: &mut [Datum], sink: &mut RowSink<'_>) -> Result<()> {
        let JoinRunner { joins, places, key, counts, .. } = self;
        Descent { steps: &joins.steps, places: &places[..], key, rows: &mut counts.rows, row }.step(0, sink)
    }

    /// The answer that has these rows.
    pub fn finish(self, rows: Batch) -> Batch {
        if self.joins.is_counted { self.counts.append_to(&rows) } else { rows }
    }
}

/// The way of one stored row through the steps.
struct Descent<'r> {
    steps: &'r [Step],
    places: &'r [Vec<(usize, usize)>],
    key: &'r mut Vec<Datum>,
    rows: &'r mut [u64],
    row: &'r mut [Datum],
}

impl Descent<'_> {
    fn step(&mut self, at: usize, sink: &mut RowSink<'_>) -> Result<()> {
        self.rows[at] += 1;
        let steps = self.steps;
        let goes_on = match steps.get(at) {
            None => return sink(&*self.row),
            Some(Step::Filter(condition)) => condition.eval_bool(&*self.row, &EvalContext::none())?,
            Some(Step::Probe(probe)) => self.probe(probe, at, sink)?,
        };
        if goes_on { self.step(at + 1, sink) } else { Ok(()) }
    }

    /// Sends each pair on. Returns whether the row itself goes on too.
    #[inline(always)]
    fn probe(&mut self, probe: &Probe, at: usize, sink: &mut RowSink<'_>) -> Result<bool> {
        let (ctx, table, all_places) = (EvalContext::none(), &*probe.table, self.places);
        let mut next = match probe.keys.as_slice() {
            [Expr::Column(column, _)] if (*column as usize) < self.row.len() => {
                table.first(std::slice::from_ref(&self.row[*column as usize]))
            }
            keys => {
                self.key.clear();
                for key in keys {
                    let value = key.eval(&*self.row, &ctx)?;
                    self.key.push(value);
                }
                table.first(self.key.as_slice())
            }
        };
        let mut has_match = false;
        while let Some(found) = next {
            next = table.following(found);
            let values = table.rows().row(found as usize);
            for &(column, place) in &all_places[at] {
                self.row[place].set(values[column].clone());
            }
            if let Some(residual) = &probe.residual
                && !residual.eval_bool(&*self.row, &ctx)?
            {
                continue;
            }
            has_match = true;
            if probe.kind.is_semi() {
                break;
            }
            self.step(at + 1, sink)?;
        }
        Ok(match probe.kind {
            ProbeKind::Left if !has_match => {
                all_places[at].iter().for_each(|&(_, place)| self.row[place].set(Datum::Null));
                true
            }
            ProbeKind::Inner | ProbeKind::Left => false,
            ProbeKind::Semi => has_match,
            ProbeKind::Anti => !has_match,
        })
    }
}
