//! Estimates of the number of rows that a tree gives.
//!
//! The formulas are System R's (Selinger et al., 1979): independence, uniform values, containment of join keys.
//! Comparisons with constants use the statistics of their column, if it has some ([`super::distribution`]).

use catalog::TableDescriptor;
use datum::function::Comparison;
use datum::{Datum, Expr};
use sql_parser::stack::with_stack;

use super::Planner;
use super::equalities::sides;
use super::sargs::narrow;
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, strip};
use crate::plan::{JoinKind, SortKey};

/// Rows of a table without statistics.
pub(super) const ROWS_UNKNOWN: f64 = 1000.0;
/// Selectivity of an equality on a column without statistics.
const EQUAL: f64 = 0.005;
/// Selectivity of one inequality.
const RANGE: f64 = 1.0 / 3.0;
/// Selectivity of any other condition.
const OTHER: f64 = 0.25;

/// The cost of sorting so many rows, in rows scanned.
pub(super) fn sort_cost(rows: f64) -> f64 {
    rows.max(1.0) * rows.max(2.0).log2() * 0.2
}

/// The cost of a hash join or of nested loops, without that of the inputs.
pub(super) fn join_cost(left_rows: f64, right_rows: f64, is_hashed: bool) -> f64 {
    if is_hashed { left_rows + right_rows * 1.5 } else { left_rows * right_rows.max(1.0) * 0.3 }
}

impl Planner<'_> {
    /// Rows of a table.
    pub(super) fn table_rows(&self, table: &TableDescriptor) -> f64 {
        if table.is_tree() {
            return self
                .stored_members(table)
                .iter()
                .map(|member| self.table_rows(member))
                .sum::<f64>()
                .max(1.0);
        }
        // A queue that was empty when it was analyzed may be full a moment later.
        let rows_min = if self.queues.contains(&table.id) { ROWS_UNKNOWN } else { 1.0 };
        self.catalog.statistics(table.id).map_or(ROWS_UNKNOWN, |s| s.rows.max(rows_min))
    }

    /// Number of distinct values of a base column, if it is known.
    fn distinct(&self, id: ColId) -> Option<f64> {
        let (table, column) = self.cols.get(id as usize)?.origin?;
        if let Some(values) = super::catalog_estimates::schema_values(table, column) {
            return Some(values);
        }
        let statistics = self.catalog.statistics(table);
        if let Some(found) = statistics.as_ref().and_then(|s| s.columns.iter().find(|c| c.0 == column)) {
            return Some(found.1.max(1.0));
        }
        let table = self.catalog.table_by_id(table)?;
        let alone = |index: &catalog::IndexDescriptor| {
            let keys = catalog::layout::key_columns(index);
            index.unique && index.keys.len() == 1 && keys == [column]
        };
        table.indexes.iter().any(alone).then(|| self.table_rows(&table))
    }

    /// The selectivity of a condition: the fraction of rows that it keeps.
    pub(super) fn selectivity(&self, cond: &Expr) -> f64 {
        if let Some(measured) = self.measured_selectivity(cond) {
            return measured;
        }
        let equal = |e: &Expr| match narrow(e) {
            Expr::Column(id, _) => self.distinct(*id).map_or(EQUAL, |d| 1.0 / d),
            _ => EQUAL,
        };
        match cond {
            Expr::Const(Datum::Bool(true), _) => 1.0,
            Expr::Const(..) => 0.0,
            Expr::And(parts) => self.selectivity_of_all(parts),
            Expr::Or(parts) => 1.0 - parts.iter().map(|p| 1.0 - self.selectivity(p)).product::<f64>(),
            Expr::IsDistinct { left: inner, right, negated: true }
                if matches!(**right, Expr::Const(Datum::Bool(true), _)) =>
            {
                with_stack(|| self.selectivity(inner))
            }
            Expr::Not(inner) => (1.0 - self.selectivity(inner)).max(0.01),
            Expr::IsNull(_) => 0.05,
            Expr::In { left, list } => (equal(left) * list.items.len() as f64).min(0.9),
            Expr::AnyAll { left, all: false, .. } => (equal(left) * 10.0).min(0.9),
            Expr::Call { function, args, .. } => match (function.comparison, &args[..]) {
                (Some(Comparison::Eq), [inner, Expr::Const(Datum::Bool(true), _)]) => {
                    with_stack(|| self.selectivity(inner))
                }
                (Some(Comparison::Eq), [a, b]) => equal(a).min(equal(b)),
                (Some(Comparison::Ne), _) => 0.9,
                (Some(_), _) => RANGE,
                // A longer known prefix keeps fewer rows.
                _ if let Some((_, prefix)) = super::prefix::of(cond) => {
                    OTHER.powi(prefix.chars().count().min(4) as i32 + 1)
                }
                _ => OTHER,
            },
            _ => OTHER,
        }
    }

    /// The same for a condition of a join. Between two columns with the same one value, it keeps all pairs.
    pub(super) fn join_selectivity(&self, cond: &Expr) -> f64 {
        let is_fixed = |(side, _): &(&Expr, &Expr)| matches!(strip(side), Expr::Column(id, _) if self.fixed.contains(id));
        if sides(cond).iter().filter(|side| is_fixed(side)).count() == 2 {
            1.0
        } else {
            self.selectivity(cond)
        }
    }

    /// The estimated number of rows of a tree.
    pub(super) fn rows(&self, rel: &Rel) -> f64 {
        with_stack(|| self.rows_of(rel))
    }

    fn rows_of(&self, rel: &Rel) -> f64 {
        match rel {
            Rel::Values { rows, .. } => rows.len() as f64,
            Rel::Scan { table, .. } => self.table_rows(table),
            Rel::Virtual { .. } => 200.0,
            Rel::Functions { .. } => 100.0,
            Rel::Filter { input, conds } => (self.rows(input) * self.selectivity_of_all(conds)).max(1.0),
            Rel::Project { input, .. }
            | Rel::Sort { input, .. }
            | Rel::Window { input, .. }
            | Rel::With { input, .. }
            | Rel::LockRows { input, .. }
            | Rel::ByRow { write: input, .. }
            | Rel::Insert { input, .. }
            | Rel::Update { input, .. }
            | Rel::Merge { input, .. }
            | Rel::Delete { input, .. } => self.rows(input),
            Rel::ProjectSet { input, .. } => self.rows(input) * 10.0,
            Rel::Limit { input, limit, .. } => match limit {
                Some(Expr::Const(Datum::Int8(n), _)) => self.rows(input).min(*n as f64).max(1.0),
                Some(_) => self.rows(input).min(100.0),
                None => self.rows(input),
            },
            Rel::Barrier { input } => self.rows(input),
            Rel::Distinct { input } => self.groups(self.rows(input), &input.cols()),
            Rel::DistinctOn { input, on } => {
                let columns: Vec<ColId> = on.iter().flat_map(expr_cols).collect();
                self.groups(self.rows(input), &columns)
            }
            Rel::Aggregate { input, group, sets, .. } => {
                if group.is_empty() {
                    return sets.len().max(1) as f64;
                }
                let columns: Vec<ColId> = group.iter().flat_map(|g| expr_cols(&g.1)).collect();
                self.groups(self.rows(input), &columns) * sets.len().max(1) as f64
            }
            Rel::Join { left, right, kind, on } => {
                let (l, r) = (self.rows(left), self.rows(right));
                let kept: f64 = on.iter().map(|c| self.join_selectivity(c)).product();
                let matched = (l * r * kept).max(1.0);
                match kind {
                    JoinKind::Inner => matched,
                    JoinKind::Left => matched.max(l),
                    JoinKind::Right => matched.max(r),
                    JoinKind::Full => matched.max(l).max(r),
                    JoinKind::Semi => (l * 0.5).min(matched).max(1.0),
                    JoinKind::Anti | JoinKind::NullAwareAnti => (l * 0.5).max(1.0),
                }
            }
            Rel::Apply { input, inner, kind } => match kind {
                ApplyUse::Lateral { .. } => self.rows(input) * self.rows(inner).max(1.0),
                _ => self.rows(input),
            },
            Rel::Append { inputs, .. } => inputs.iter().map(|i| self.rows(i)).sum(),
            Rel::SetOp { left, .. } => (self.rows(left) * 0.5).max(1.0),
            Rel::Recursive { start, .. } => self.rows(start) * 10.0,
            Rel::WorkScan { .. } => 10.0,
            Rel::CteScan { index, .. } => self.cte_rows.get(*index).copied().unwrap_or(ROWS_UNKNOWN),
        }
    }

    /// How many of these rows may have the same values of the keys.
    pub(super) fn ties(&self, rows: f64, keys: &[SortKey]) -> f64 {
        let columns: Vec<ColId> = keys.iter().flat_map(|key| expr_cols(&key.expr)).collect();
        let most_common: f64 = columns.iter().map(|id| self.most_common(*id)).product();
        (rows / self.groups(rows, &columns)).max(rows * most_common)
    }

    /// Whether the right side of a join has as many keys as the left side, so that each left row probably matches.
    pub(super) fn all_match(&self, left: &Rel, right: &Rel, on: &[Expr]) -> bool {
        let (own, rows) = (right.cols(), self.rows(right));
        let has_all = |(a, b): (&Expr, &Expr)| match (narrow(a), narrow(b)) {
            (Expr::Column(a, _), Expr::Column(b, _)) if own.contains(b) => {
                let keys = self.distinct(*a).zip(self.distinct(*b));
                keys.is_some_and(|(wanted, there)| there.min(rows) >= 0.9 * wanted.min(self.rows(left)))
            }
            _ => false,
        };
        on.iter().all(|cond| sides(cond).into_iter().any(has_all))
    }

    /// The estimated number of groups of so many rows by these columns.
    fn groups(&self, rows: f64, columns: &[ColId]) -> f64 {
        let distinct: f64 =
            columns.iter().map(|id| self.distinct(*id).unwrap_or(rows * 0.1).max(1.0)).product();
        distinct.min(rows).max(1.0)
    }
}
