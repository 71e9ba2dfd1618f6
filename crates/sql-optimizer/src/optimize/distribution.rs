//! Selectivities of comparisons with constants, from the most common values and the histograms of ANALYZE.

use std::sync::Arc;

use catalog::{Distribution, TableStatistics};
use datum::{Datum, Type};
use sql_eval::function::Comparison;
use sql_eval::key_bound::{self, End};
use sql_eval::{EvalContext, Expr};

use super::Planner;
use super::sargs::narrow;
use crate::logical::{ColId, strip, volatile};

/// Selectivity of a lower and an upper bound of one column, if a value or the statistics are not known.
const BETWEEN: f64 = 0.005;

/// The statistics of one column.
pub(super) struct Column {
    table: Arc<TableStatistics>,
    /// Its place among the distributions of the table.
    at: usize,
    distinct: f64,
    not_null: f64,
}

impl Column {
    pub(super) fn distribution(&self) -> &Distribution {
        &self.table.distributions[self.at]
    }

    /// The fraction of rows that have none of the most common values.
    pub(super) fn others(&self) -> f64 {
        (self.not_null - self.distribution().common_fraction()).max(0.0)
    }

    /// A selectivity that keeps at least one row, and at most all.
    pub(super) fn bounded(&self, kept: f64) -> f64 {
        kept.max(1.0 / self.table.rows.max(1.0)).min(1.0)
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

/// `column comparison value`, where the value may be unknown.
fn comparison(cond: &Expr) -> Option<(ColId, Type, Comparison, &Expr)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let (comparison, [left, right]) = (function.comparison?, &args[..]) else { return None };
    match (narrow(left), narrow(right)) {
        (Expr::Column(id, ty), value) if !value.has_columns() => Some((*id, *ty, comparison, value)),
        (value, Expr::Column(id, ty)) if !value.has_columns() => {
            Some((*id, *ty, comparison.commuted(), value))
        }
        _ => None,
    }
}

/// Whether an expression computes a time from constants and the present, as `now() - interval '1 hour'` does.
fn is_time(expr: &Expr) -> bool {
    let is_time = |ty| matches!(ty, Type::Date | Type::Timestamp | Type::TimestampTz | Type::Interval);
    let is_other = |part: &Expr| match part {
        Expr::Const(..) => false,
        Expr::Call { .. } | Expr::Cast { .. } => !is_time(part.ty()),
        _ => true,
    };
    !expr.any(&is_other) && !volatile(expr) && !expr.calls_routine()
}

impl Planner<'_> {
    /// The value of an expression, about, as a value of this type.
    fn known(&self, expr: &Expr, ty: Type) -> Option<Datum> {
        key_bound::fit(expr.ty(), ty)?;
        let context = EvalContext::of(self.session);
        let value = match expr {
            Expr::Const(value, _) => value.clone(),
            _ if is_time(expr) => {
                self.session.note_momentary_value();
                expr.eval(&[], &context).ok()?
            }
            _ => return None,
        };
        let value = Some(value).filter(|value| !value.is_null())?;
        let zone = &context.settings().timezone;
        Some(if expr.ty() == ty { value } else { key_bound::bound(value, true, End::Lower, ty, zone).0 })
    }

    /// The statistics that describe a stored column or the stand-in of an expression, and its id there.
    fn statistics_of(&self, id: ColId) -> Option<(Arc<TableStatistics>, u32)> {
        match self.cols.get(id as usize)?.origin {
            Some((table, column)) => Some((self.catalog.statistics(table)?, column)),
            None => self.objects.of_key(id).map(|(statistics, column)| (statistics.clone(), column)),
        }
    }

    /// The statistics of a column, if its values can be compared with those of this type.
    pub(super) fn column(&self, id: ColId, ty: Type) -> Option<Column> {
        let (table, column) = self.statistics_of(id)?;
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

    /// The fraction of rows that have the most common value of a column; 0 if it is not known.
    pub(super) fn most_common(&self, id: ColId) -> f64 {
        let column = self.column(id, self.col(id).ty());
        column
            .iter()
            .flat_map(|column| &column.distribution().common)
            .map(|known| known.1)
            .fold(0.0, f64::max)
    }

    /// The statistics of a column, and the fraction of its rows with one of these values, if all are known.
    fn listed<'d>(
        &self,
        column: &Expr,
        ty: Type,
        values: impl Iterator<Item = Option<&'d Datum>>,
    ) -> Option<(Column, f64)> {
        let Expr::Column(id, _) = narrow(column) else { return None };
        let column = self.column(*id, ty)?;
        let kept = values.map(|value| Some(column.equal(value?))).sum::<Option<f64>>()?;
        Some((column, kept))
    }

    /// The selectivity of a condition, if the statistics tell it.
    pub(super) fn measured_selectivity<'e>(&self, cond: &'e Expr) -> Option<f64> {
        let (column, kept) = match cond {
            Expr::Column(id, ty) => {
                let column = self.column(*id, *ty)?;
                let kept = column.equal(&Datum::Bool(true));
                (column, kept)
            }
            Expr::IsNull(inner) => {
                let Expr::Column(id, _) = strip(inner) else { return None };
                self.statistics_of(*id)?;
                // An outer join may add NULLs, and so may later writes.
                return Some(self.counted(*id)?.1.max(0.005));
            }
            Expr::In { left, list } => {
                let value =
                    |item: &'e Expr| if let Expr::Const(value, _) = item { Some(value) } else { None };
                self.listed(left, left.ty(), list.items.iter().map(value))?
            }
            Expr::AnyAll { left, function, array, all: false }
                if function.comparison == Some(Comparison::Eq) =>
            {
                let Expr::Const(Datum::Array(array), _) = &**array else { return None };
                self.listed(left, array.element, array.items.iter().map(Some))?
            }
            _ => {
                let (id, ty, comparison, value) = comparison(cond)?;
                let column = self.column(id, ty)?;
                let kept = column.compared(comparison, &self.known(value, ty)?);
                (column, kept)
            }
        };
        Some(column.bounded(kept))
    }

    /// The fraction of rows that all conditions keep. They count as independent, except for the bounds of one column.
    pub(super) fn independent_selectivity<'e>(&self, conds: impl IntoIterator<Item = &'e Expr>) -> f64 {
        let mut all = 1.0;
        let mut ranges: Vec<Range> = Vec::new();
        for cond in conds {
            let bound = comparison(cond).filter(|found| !matches!(found.2, Comparison::Eq | Comparison::Ne));
            let Some((id, ty, comparison, _)) = bound else {
                all *= self.selectivity(cond);
                continue;
            };
            let at = ranges.iter().position(|range| range.id == id).unwrap_or(ranges.len());
            if at == ranges.len() {
                ranges.push(Range { id, ty, ends: [None; 2], is_measured: true });
            }
            let (range, measured) = (&mut ranges[at], self.measured_selectivity(cond));
            let kept = measured.unwrap_or_else(|| self.selectivity(cond));
            let end = &mut range.ends[usize::from(matches!(comparison, Comparison::Lt | Comparison::Le))];
            *end = Some(end.map_or(kept, |other| other.min(kept)));
            range.is_measured &= measured.is_some();
        }
        let kept = |range: &Range| match range.ends {
            [Some(lower), Some(upper)] => match self.column(range.id, range.ty).filter(|_| range.is_measured)
            {
                Some(column) => column.bounded(lower + upper - column.not_null),
                None => BETWEEN,
            },
            [lower, upper] => lower.or(upper).unwrap_or(1.0),
        };
        all * ranges.iter().map(kept).product::<f64>()
    }
}

/// The bounds of one column.
struct Range {
    id: ColId,
    ty: Type,
    /// The selectivities of the tightest lower and the tightest upper bound.
    ends: [Option<f64>; 2],
    is_measured: bool,
}
