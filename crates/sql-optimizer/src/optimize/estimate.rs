//! Estimates for tables and conditions. [`super::cardinality`] has those for trees.
//!
//! The formulas are System R's (Selinger et al., 1979): independence and uniform values. Comparisons with constants use
//! the statistics of their column, if it has some ([`super::distribution`]), and so do patterns ([`super::sampling`]).
//! [`super::joint_selectivity`] combines conditions on columns that are known to depend on each other.

use catalog::{ColumnId, DescriptorId, TableDescriptor};
use datum::Datum;
use sql_eval::Expr;
use sql_eval::function::Comparison;
use sql_parser::stack::with_stack;

use super::Planner;
use super::pruning::MANY;
use super::sargs::narrow;
use crate::logical::{ColId, expr_cols};
use crate::plan::SortKey;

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

impl Planner<'_> {
    /// Rows of a table.
    pub(super) fn table_rows(&self, table: &TableDescriptor) -> f64 {
        if table.is_tree() {
            let sum = || self.stored_members(table).iter().map(|member| self.table_rows(member)).sum::<f64>();
            return self
                .of_members(table.id, None, || Some((sum(), 0.0)))
                .map_or(1.0, |(rows, _)| rows.max(1.0));
        }
        // A queue that was empty when it was analyzed may be full a moment later.
        let rows_min = if self.queues.contains(&table.id) { ROWS_UNKNOWN } else { 1.0 };
        self.catalog.statistics(table.id).map_or(ROWS_UNKNOWN, |s| s.rows.max(rows_min))
    }

    /// An estimate for which `compute` reads all descendants of a table. With many of them it serves later plans too.
    fn of_members(
        &self,
        table: DescriptorId,
        column: Option<ColumnId>,
        compute: impl FnOnce() -> Option<(f64, f64)>,
    ) -> Option<(f64, f64)> {
        let table = self.catalog.table_by_id(table).filter(|it| it.inheritance.children.len() >= MANY.get());
        match table.zip(self.catalog.analyzed()) {
            Some((table, analyzed)) => table.inheritance.cache.estimate(analyzed, column, compute),
            None => compute(),
        }
    }

    /// The distinct values of a base column and its fraction of NULLs, if they are known.
    pub(super) fn counted(&self, id: ColId) -> Option<(f64, f64)> {
        let Some((table, column)) = self.cols.get(id as usize)?.origin else {
            return self.objects.counted(id);
        };
        if let Some(values) = super::catalog_estimates::schema_values(table, column) {
            return Some((values, 0.0));
        }
        let found = self.counted_in(table, column);
        if let Some((_, distinct, nulls)) = found.filter(|(rows, ..)| *rows > 0.0) {
            return Some((distinct, nulls));
        }
        let table = self.catalog.table_by_id(table)?;
        let found = match table.inheritance.children.is_empty() {
            true => found.map(|(_, distinct, nulls)| (distinct, nulls)),
            false => {
                let mut known = self.counted_in_members.borrow_mut();
                let count =
                    || self.of_members(table.id, Some(column), || self.count_in_members(&table, column));
                *known.entry((table.id, column)).or_insert_with(count)
            }
        };
        let alone = |index: &catalog::IndexDescriptor| {
            index.unique && index.keys.len() == 1 && catalog::layout::key_columns(index) == [column]
        };
        found.or_else(|| table.indexes.iter().any(alone).then(|| (self.table_rows(&table), 0.0)))
    }

    /// The rows of a table, and the distinct values and the fraction of NULLs of a column, by its statistics.
    fn counted_in(&self, table: DescriptorId, column: ColumnId) -> Option<(f64, f64, f64)> {
        let statistics = self.catalog.statistics(table)?;
        let (_, distinct, nulls) = *statistics.columns.iter().find(|known| known.0 == column)?;
        Some((statistics.rows, distinct.max(1.0), nulls))
    }

    /// A table whose rows are in its partitions or children has no statistics of its own.
    fn count_in_members(&self, parent: &TableDescriptor, column: ColumnId) -> Option<(f64, f64)> {
        let (mut rows, mut sum, mut most, mut nulls) = (0.0, 0.0, 1.0_f64, 0.0);
        for member in self.stored_members(parent) {
            let found = member.same_column(parent, column).and_then(|own| self.counted_in(member.id, own));
            if let Some((own_rows, distinct, own_nulls)) = found.filter(|(rows, ..)| *rows > 0.0) {
                (rows, sum, most) = (rows + own_rows, sum + distinct, most.max(distinct));
                nulls += own_nulls * own_rows;
            }
        }
        // The members share the values of most columns, but not those of a key, or the one value that each is for.
        let distinct = if sum >= 0.5 * rows || most <= 1.0 { sum } else { most };
        (rows > 0.0).then_some((distinct, nulls / rows))
    }

    /// The fraction of rows in which a base column has a given value.
    pub(super) fn equal_part(&self, id: ColId) -> f64 {
        self.counted(id).map_or(EQUAL, |(distinct, _)| 1.0 / distinct)
    }

    /// The selectivity of a condition: the fraction of rows that it keeps.
    pub(super) fn selectivity(&self, cond: &Expr) -> f64 {
        if let Some(measured) = self.measured_selectivity(cond) {
            return measured;
        }
        let guess = self.guessed_selectivity(cond);
        self.sampled_selectivity(cond, guess).unwrap_or(guess)
    }

    fn guessed_selectivity(&self, cond: &Expr) -> f64 {
        let equal = |e: &Expr| match narrow(e) {
            Expr::Column(id, _) => self.equal_part(*id),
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
            Expr::IsDistinct { left, right, negated } if !matches!(**right, Expr::Const(..)) => {
                let same = equal(left).min(equal(right));
                if *negated { same } else { (1.0 - same).max(0.01) }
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
                _ if function.operator.is_some_and(|operator| operator.starts_with("!~")) => 1.0 - OTHER,
                _ if let Some(kept) = super::paths::selectivity(cond, equal) => kept,
                // A longer known prefix keeps fewer rows.
                _ if let Some((_, prefix)) = super::prefix::of(cond) => {
                    OTHER.powi(prefix.chars().count().min(4) as i32 + 1)
                }
                _ => OTHER,
            },
            _ => OTHER,
        }
    }

    /// How many of these rows may have the same values of the keys.
    pub(super) fn ties(&self, rows: f64, keys: &[SortKey]) -> f64 {
        let columns: Vec<ColId> = keys.iter().flat_map(|key| expr_cols(&key.expr)).collect();
        let most_common: f64 = columns.iter().map(|id| self.most_common(*id)).product();
        let distinct = |id: &ColId| self.counted(*id).map_or(rows * 0.1, |(distinct, _)| distinct).max(1.0);
        let groups = columns.iter().map(distinct).product::<f64>().min(rows).max(1.0);
        (rows / groups).max(rows * most_common)
    }
}
