//! Work that is pushed down to a leaseholder: [`Program`] for scans, [`RowUpdate`] for the read-modify-write of one
//! row. All their expressions are immutable, without parameters or registers.

mod batches;
mod colocated;
mod estimates;
mod joins;
mod precheck;
mod runner;
mod stages;
mod top;

use std::sync::Arc;

use bytes::Bytes;
use datum::apart::{self, Part};
use datum::error::{Error, Result};
use datum::planted::{self, Bug};
use datum::row::RowLayout;
use datum::value::Datum;

pub use self::batches::{BatchRunner, KeyUnpacker, Limits};
pub use self::colocated::{ColocatedJoin, ColocatedRunner, ColocatedScan};
pub use self::estimates::EstimatedEntry;
pub use self::joins::{FAN_OUT_MAX, JoinCounts, Joins, Probe, ProbeKind, STEPS_MAX, Step};
pub use self::precheck::Precheck;
pub use self::runner::ProgramRunner;
pub use self::stages::{Stage, StageBudget, WindowStage};
pub use self::top::{Rank, Ranking, TopN, sort_order};
use crate::aggregate::AggregateCall;
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;
pub use crate::kernels::{Stripe, StripeBuilder, StripeColumns};

/// A scan's filter, perhaps joins, and then a projection or a partial aggregation.
#[derive(Clone, Debug)]
pub struct Program {
    /// How keys and values become rows.
    pub layout: Arc<RowLayout>,
    /// The filter, over the layout's columns. Rows for which it is not true are dropped.
    pub filter: Option<Expr>,
    /// What comes out.
    pub output: Output,
}

impl Program {
    /// The same with an output for each row: a record of its columns, or NULL if it fails the filter. `None` without a
    /// filter, or with another output than rows.
    pub fn masked(&self) -> Option<Program> {
        let (Some(filter), Output::Rows(columns)) = (&self.filter, &self.output) else { return None };
        let whens = vec![(filter.clone(), Expr::Row(columns.clone(), None))];
        let output = Output::Rows(vec![Expr::Case { whens, otherwise: None, ty: datum::Type::Record }]);
        Some(Program { layout: self.layout.clone(), filter: None, output })
    }

    /// The condition without which its output needs nothing of a row, as after [`Program::masked`].
    pub fn mask(&self) -> Option<&Expr> {
        let (None, Output::Rows(columns)) = (&self.filter, &self.output) else { return None };
        let [Expr::Case { whens, otherwise: None, .. }] = columns.as_slice() else { return None };
        let [(filter, _)] = whens.as_slice() else { return None };
        Some(filter)
    }
}

/// The output of a [`Program`].
#[derive(Clone, Debug)]
pub enum Output {
    /// One row for each: these expressions over the layout's columns.
    Rows(Vec<Expr>),
    /// One row for each group: the group's values, then the partial state of each aggregate as
    /// [`crate::aggregate`] encodes it. Without `group_by` always exactly one row.
    Partial {
        /// GROUP BY expressions.
        group_by: Vec<Expr>,
        /// Aggregates, without DISTINCT and ORDER BY.
        aggregates: Vec<AggregateCall>,
    },
    /// Joins, and then one of the others. Since cluster version 6.
    Joined(Arc<Joins>),
    /// Several scans take the place of the program's own. Only in a batch, and since cluster version 7.
    Colocated(Arc<ColocatedJoin>),
    /// The stored key and value, as two `bytea`, of about so many in 2<sup>32</sup> rows. A hash of the key chooses them,
    /// so equal tables give equal samples. Since cluster version 7. A row also counts as passed if the filter needs one of
    /// its [large values](datum::apart), or fails with an error.
    Sample(u32),
    /// Like [`Output::Rows`], but only for the first rows in an order. Since cluster version 7.
    Top(Vec<Expr>, Arc<TopN>),
    /// For the entries of a vector index, their estimated distances from this encoded query. Each row is one `bytea` with
    /// many [`EstimatedEntry`]s, so the scan must have no row limit. Since cluster version 9.
    Estimates(Bytes),
}

impl Output {
    /// With this share, [`Output::Sample`] has all rows.
    pub const SHARE_OF_ALL: u32 = u32::MAX;

    /// What comes out in the end: rows or partial states.
    pub fn after_joins(&self) -> &Output {
        if let Output::Joined(joins) = self { &joins.output } else { self }
    }

    /// Whether a summary of the rows comes out, which the gateway merges with others: partial states or first rows.
    pub fn is_partial(&self) -> bool {
        matches!(self.after_joins(), Output::Partial { .. } | Output::Top(..))
    }

    /// How many values, or keys and aggregates, a row has. The state of an aggregate may take several columns.
    pub fn width(&self) -> usize {
        match self {
            Output::Rows(columns) | Output::Top(columns, _) => columns.len(),
            Output::Partial { group_by, aggregates } => group_by.len() + aggregates.len(),
            Output::Joined(joins) => joins.output.width(),
            Output::Sample(_) => 2,
            Output::Estimates(_) => 1,
            Output::Colocated(join) => join.scans.last().map_or(0, ColocatedScan::width),
        }
    }
}

/// A read-modify-write of one row: UPDATE … WHERE key = …, DELETE … WHERE key = …, INSERT … ON CONFLICT.
#[derive(Clone, Debug)]
pub struct RowUpdate {
    /// How key and value become a row and back.
    pub layout: Arc<RowLayout>,
    /// If there is no row: insert this one (in full), unless `None`.
    pub insert: Option<Vec<datum::Datum>>,
    /// If there is a row.
    pub on_row: OnRow,
    /// Checked on the row to be written: the error if the expression is false (CHECK), or if the column is NULL.
    pub checks: Vec<RowCheck>,
    /// Output over (the row as written, or as deleted).
    pub returning: Vec<Expr>,
}

/// What to do with an existing row.
#[derive(Clone, Debug)]
pub enum OnRow {
    /// Nothing: ON CONFLICT DO NOTHING.
    Nothing,
    /// This error: plain INSERT.
    Fail(datum::Error),
    /// Assignments where the filter is true: (column, value over the old row followed by `insert`'s row if any).
    Update {
        /// WHERE, over the same.
        filter: Option<Expr>,
        /// SET.
        set: Vec<(u32, Expr)>,
    },
    /// Removed where the filter is true.
    Delete {
        /// WHERE.
        filter: Option<Expr>,
    },
}

/// A condition on a row to be written.
#[derive(Clone, Debug)]
pub struct RowCheck {
    /// False is a violation; NULL and true are not.
    pub condition: Expr,
    /// The error to report.
    pub error: datum::Error,
}

/// Merges the rows of [`Output::Partial`] from all leaseholders at the gateway, and returns the results of the groups.
pub type PartialMerger = Grouping;

/// The result of a [`RowUpdate`].
#[derive(Clone, Debug, Default)]
pub struct RowOutcome {
    /// The row's new value under its key, `Some(None)` if it goes; `None` = nothing is written.
    pub write: Option<Option<Vec<u8>>>,
    /// The returning columns, if the row was written or deleted.
    pub returned: Option<Vec<Datum>>,
}

impl RowUpdate {
    /// Applies it to the row under this key: `old` is its newest value, `None` if there is no row.
    ///
    /// It copies references to large values. If it would need or drop one, it fails with [`apart::not_fetched`] (LV5).
    pub fn apply(&self, key: &[u8], old: Option<&[u8]>) -> Result<RowOutcome> {
        let ctx = EvalContext::none();
        let Some(old) = old else {
            return match &self.insert {
                Some(row) => self.write(key, row, &ctx),
                None => Ok(RowOutcome::default()),
            };
        };
        let passes = |filter: &Option<Expr>, row: &[Datum]| match filter {
            Some(filter) => filter.eval_bool(row, &ctx),
            None => Ok(true),
        };
        match &self.on_row {
            OnRow::Nothing => Ok(RowOutcome::default()),
            OnRow::Fail(error) => Err(error.clone()),
            OnRow::Update { filter, set } => {
                let mut row = self.decode(key, old)?;
                let width = row.len();
                row.extend(self.insert.iter().flatten().cloned());
                if !passes(filter, &row)? {
                    return Ok(RowOutcome::default());
                }
                // All expressions read the old row, so the values are assigned after all are computed.
                let values = set
                    .iter()
                    .map(|(column, value)| Ok((*column as usize, value.eval(&row, &ctx)?)))
                    .collect::<Result<Vec<(usize, Datum)>>>()?;
                row.truncate(width);
                for (column, value) in values {
                    *row.get_mut(column)
                        .ok_or_else(|| Error::internal("assignment to an unknown column"))? = value;
                }
                self.write(key, &row, &ctx)
            }
            OnRow::Delete { filter } => {
                let row = self.decode(key, old)?;
                if !passes(filter, &row)? {
                    return Ok(RowOutcome::default());
                }
                Ok(RowOutcome { write: Some(None), returned: Some(self.returned(&row, &ctx)?) })
            }
        }
    }

    fn decode(&self, key: &[u8], value: &[u8]) -> Result<Vec<Datum>> {
        let mut row = Vec::with_capacity(self.layout.width as usize);
        let part = |column: u32, _| if self.only_carries(column) { Part::Carried } else { Part::Left };
        let joined = apart::has_references(value).then(|| apart::join(value, part)).transpose()?;
        self.layout.decoder(None).decode(key, joined.as_deref().unwrap_or(value), &mut row)?;
        Ok(row)
    }

    /// Whether it neither reads nor replaces the value of the column with this id.
    fn only_carries(&self, id: u32) -> bool {
        let Some(column) = self.layout.value.iter().find(|column| column.id == id) else { return true };
        let (filter, set, drops) = match &self.on_row {
            OnRow::Update { filter, set } => (filter, &set[..], set.iter().any(|it| it.0 == column.ordinal)),
            OnRow::Delete { filter } => (filter, &[][..], true),
            OnRow::Nothing | OnRow::Fail(_) => return true,
        };
        let computed = set.iter().map(|it| &it.1).chain(self.checks.iter().map(|it| &it.condition));
        let mut exprs = computed.chain(filter).chain(&self.returning);
        (!drops || planted::on(Bug::LeaseholderDropsReference))
            && exprs.all(|expr| !expr.columns().contains(&column.ordinal))
    }

    /// Whether a row that it has made has a value that should lie apart.
    pub fn has_large_value(&self, value: &[u8]) -> Result<bool> {
        let fits = |id: u32| self.layout.value.iter().any(|it| it.id == id && apart::fits_type(it.ty));
        Ok(apart::split(value, fits)?.is_some())
    }

    /// Whether it inserts or assigns such a value as a constant.
    pub fn has_large_constant(&self) -> bool {
        self.layout.value.iter().filter(|column| apart::fits_type(column.ty)).any(|column| {
            let inserted = self.insert.as_ref().and_then(|row| row.get(column.ordinal as usize));
            let is_assigned = |(at, expr): &(u32, Expr)| {
                *at == column.ordinal && matches!(expr, Expr::Const(value, _) if apart::is_large(value))
            };
            inserted.is_some_and(apart::is_large)
                || matches!(&self.on_row, OnRow::Update { set, .. } if set.iter().any(is_assigned))
        })
    }

    fn returned(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Datum>> {
        self.returning.iter().map(|e| e.eval(row, ctx)).collect()
    }

    fn write(&self, key: &[u8], row: &[Datum], ctx: &EvalContext<'_>) -> Result<RowOutcome> {
        for check in &self.checks {
            if let Datum::Bool(false) = check.condition.eval(row, ctx)? {
                return Err(check.error.clone());
            }
        }
        if self.layout.encode_key(row)? != key {
            return Err(Error::internal("an update would move a row to another key"));
        }
        let mut value = Vec::with_capacity(2 + 10 * self.layout.value.len());
        self.layout.encode_update_into(row, &mut value)?;
        Ok(RowOutcome { write: Some(Some(value)), returned: Some(self.returned(row, ctx)?) })
    }
}
