//! [`RowInsert`]: the keys that an INSERT of a routine would check with other parameters, so that they can be
//! [claimed ahead](crate::calls_ahead).

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::{RelationKind, TableDescriptor};
use datum::Datum;
use datum::volatility::Volatility;
use sql::plan::{OnConflict, Plan, PlanKind, Query, RowLock};
use sql_eval::Expr;
use txn::WantedLocks;

use super::{ArbiterKey, keys_of, wanted_claims};
use crate::Cx;
use crate::dml::insert::arbiter_of;
use crate::dml::{RowWriter, key_locks, unique};

/// An INSERT of one row that follows from its parameters. An upsert of several rows has a batch of its own.
pub(crate) struct RowInsert<'p> {
    table: &'p Arc<TableDescriptor>,
    /// Its row is `values`, passed through `select` and then through `row`.
    values: &'p [Expr],
    select: Option<&'p [Expr]>,
    row: &'p [Expr],
    conflict: Option<&'p OnConflict>,
}

impl<'p> RowInsert<'p> {
    pub fn of(query: &'p Query) -> Option<RowInsert<'p>> {
        let write: &Plan = match &query.root.kind {
            PlanKind::ByRow { write, .. } => write,
            _ => &query.root,
        };
        let PlanKind::Insert { table, input, row, on_conflict, .. } = &write.kind else {
            return None;
        };
        let (source, select) = match &input.kind {
            PlanKind::Project { input, exprs } => (&input.kind, Some(exprs.as_slice())),
            kind => (kind, None),
        };
        let PlanKind::Values(rows) = source else { return None };
        let ([values], conflict) = (rows.as_slice(), on_conflict.as_ref()) else { return None };
        // The others need more than one claim for a row, and a counter needs no lock.
        let is_plain = !table.is_tree()
            && !matches!(table.kind, RelationKind::View { .. })
            && table.region_column().is_none()
            && !unique::is_needed(table)
            && !table.columns.iter().any(|column| column.commutative);
        (is_plain && query.ctes.is_empty()).then_some(RowInsert { table, values, select, row, conflict })
    }

    pub fn has_conflict_clause(&self) -> bool {
        self.conflict.is_some()
    }

    /// The locks that it takes with each of these parameters, for about `keys_max` keys at most. `cx` is that of a dry
    /// run. `None` if no key is known.
    pub fn wanted(
        &self,
        runs: impl Iterator<Item = Arc<[Datum]>>,
        keys_max: usize,
        cx: &mut Cx<'_>,
    ) -> Option<WantedLocks> {
        let writer = RowWriter::plain(self.table, cx.layout(self.table).ok()?);
        let mut all = BTreeMap::new();
        for params in runs {
            cx.state.params = params;
            if all.len() < keys_max {
                // Only ON CONFLICT needs the row of a duplicate.
                let keys = self.keys(&writer, cx).into_iter();
                all.extend(keys.map(|it| (it.key, it.index.filter(|_| self.conflict.is_some()))));
            }
        }
        let updates = matches!(self.conflict, Some(OnConflict::Update { .. }));
        let lock = self.conflict.map_or(RowLock::NoKeyUpdate, |it| key_locks::on_conflict(self.table, it));
        (!all.is_empty()).then(|| wanted_claims(all, lock, updates, cx))
    }

    /// The keys of the row that are known. Those of an upsert count only together.
    fn keys(&self, writer: &RowWriter, cx: &Cx<'_>) -> Vec<ArbiterKey> {
        let mut row = guessed(self.values, &[], cx);
        for exprs in self.select.into_iter().chain([self.row]) {
            row = guessed(exprs, &row, cx);
        }
        let arbiter = self.conflict.and_then(arbiter_of);
        let keys = cx.guess(|cx| keys_of(writer, &row, arbiter, cx)).unwrap_or_default();
        // Without a target it also checks the primary key, which may be drawn later.
        let needs_primary = self.conflict.is_some() && arbiter.is_none();
        if !needs_primary || keys.iter().any(|it| it.index.is_none()) { keys } else { Vec::new() }
    }
}

/// A value that is drawn, or whose evaluation fails, is NULL.
fn guessed(exprs: &[Expr], input: &[Datum], cx: &Cx<'_>) -> Vec<Datum> {
    let value = |expr: &Expr| match expr.volatility() {
        Volatility::Volatile => Datum::Null,
        _ => cx.guess(|cx| expr.eval(input, &cx.eval())).unwrap_or_default(),
    };
    exprs.iter().map(value).collect()
}
