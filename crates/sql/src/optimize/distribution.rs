//! Selectivities of comparisons with constants, from the most common values and the histograms of ANALYZE.

use std::sync::Arc;

use catalog::{Distribution, TableStatistics};
use datum::function::Comparison;
use datum::{Datum, Expr, Type};

use super::Planner;
use crate::logical::{ColId, strip};

/// The statistics of one column.
struct Column {
    table: Arc<TableStatistics>,
    /// Its place among the distributions of the table.
    at: usize,
    distinct: f64,
    not_null: f64,
}

impl Column {
    fn distribution(&self) -> &Distribution {
        &self.table.distributions[self.at]
    }

    /// The fraction of rows that have none of the most common values.
    fn others(&self) -> f64 {
        (self.not_null - self.distribution().common_fraction()).max(0.0)
    }

    fn equal(&self, value: &Datum) -> f64 {
        let common = &self.distribution().common;
        match common.iter().find(|(known, _)| known == value) {
            Some((_, fraction)) => *fraction,
            None => self.others() / (self.distinct - common.len() as f64).max(1.0),
        }
    }

    fn compared(&self, comparison: Comparison, value: &Datum) -> f64 {
        let distribution = self.distribution();
        let below = distribution.part_below(value).unwrap_or(0.5);
        let others = match comparison {
            Comparison::Eq => return self.equal(value),
            Comparison::Ne => return (self.not_null - self.equal(value)).max(0.0),
            Comparison::Lt | Comparison::Le => below,
            Comparison::Gt | Comparison::Ge => 1.0 - below,
        };
        let common = distribution.common.iter().filter(|(known, _)| comparison.holds(known.cmp(value)));
        common.map(|(_, fraction)| fraction).sum::<f64>() + others * self.others()
    }
}

/// `column comparison constant`
fn comparison(cond: &Expr) -> Option<(ColId, Comparison, &Datum, Type)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [left, right] = &args[..] else { return None };
    match (strip(left), strip(right)) {
        (Expr::Column(id, _), Expr::Const(value, ty)) => Some((*id, function.comparison?, value, *ty)),
        (Expr::Const(value, ty), Expr::Column(id, _)) => {
            Some((*id, function.comparison?.commuted(), value, *ty))
        }
        _ => None,
    }
}

impl Planner<'_> {
    /// The statistics of a column, if its values can be compared with those of this type.
    fn column(&self, id: ColId, ty: Type) -> Option<Column> {
        let (table, column) = self.cols.get(id as usize)?.origin?;
        let table = self.catalog.statistics(table)?;
        let (_, distinct, nulls) = *table.columns.iter().find(|known| known.0 == column)?;
        let family = |ty: Type| match ty {
            Type::Int2 | Type::Int4 => Type::Int8,
            Type::Varchar => Type::Text,
            other => other,
        };
        let fits = |known: &Distribution| known.column == column && family(known.ty) == family(ty);
        let at = table.distributions.iter().position(fits)?;
        Some(Column { table, at, distinct, not_null: 1.0 - nulls })
    }

    /// The selectivity of a condition, if the statistics tell it.
    pub(super) fn measured_selectivity(&self, cond: &Expr) -> Option<f64> {
        let (column, kept) = match cond {
            Expr::Column(id, ty) => {
                let column = self.column(*id, *ty)?;
                let kept = column.equal(&Datum::Bool(true));
                (column, kept)
            }
            Expr::IsNull(inner) => {
                let Expr::Column(id, _) = strip(inner) else { return None };
                let (table, column) = self.cols.get(*id as usize)?.origin?;
                let table = self.catalog.statistics(table)?;
                // An outer join may add NULLs, and so may later writes.
                return table.columns.iter().find(|known| known.0 == column).map(|known| known.2.max(0.005));
            }
            Expr::In { left, list } => {
                let Expr::Column(id, _) = strip(left) else { return None };
                let column = self.column(*id, left.ty())?;
                let equal = |item: &Expr| match item {
                    Expr::Const(value, _) => Some(column.equal(value)),
                    _ => None,
                };
                let kept = list.items.iter().map(equal).sum::<Option<f64>>()?;
                (column, kept)
            }
            _ => {
                let (id, comparison, value, ty) = comparison(cond).filter(|found| !found.2.is_null())?;
                let column = self.column(id, ty)?;
                let kept = column.compared(comparison, value);
                (column, kept)
            }
        };
        Some(kept.max(1.0 / column.table.rows.max(1.0)).min(1.0))
    }

    /// The fraction of rows that all conditions keep. They count as independent, except for a lower and an upper bound
    /// of one column.
    pub(super) fn selectivity_of_all<'e>(&self, conds: impl IntoIterator<Item = &'e Expr>) -> f64 {
        let mut all = 1.0;
        // The bounds that have no partner yet: the column, whether it is a lower bound, and what it keeps.
        let mut open: Vec<(ColId, bool, f64)> = Vec::new();
        for cond in conds {
            let kept = self.selectivity(cond);
            let bound = comparison(cond).filter(|found| !matches!(found.1, Comparison::Eq | Comparison::Ne));
            let Some((id, comparison, column)) =
                bound.and_then(|(id, comparison, _, ty)| Some((id, comparison, self.column(id, ty)?)))
            else {
                all *= kept;
                continue;
            };
            let is_lower = matches!(comparison, Comparison::Gt | Comparison::Ge);
            match open.iter().position(|other| (other.0, other.1) == (id, !is_lower)) {
                Some(at) => {
                    let between = kept + open.swap_remove(at).2 - column.not_null;
                    all *= between.max(1.0 / column.table.rows.max(1.0));
                }
                None => open.push((id, is_lower, kept)),
            }
        }
        open.iter().fold(all, |all, bound| all * bound.2)
    }
}
