//! Finds the times and the statement that a condition allows in a view of the history, so that nodes send no other records.
//!
//! The condition is still evaluated for each row.

use catalog::system_tables::SystemTable;
use datum::Datum;
use exec_state::transaction::statement::past_views::HistoryFilter;
use sql_eval::Expr;
use sql_eval::function::Comparison;

use super::Cx;
use super::catalog_keys::{conjuncts, is_repeatable};

/// Narrows a filter by the comparisons of `recorded_at` and `queryid` with values that are known before the scan.
pub(super) fn narrow(filter: &mut HistoryFilter, view: &SystemTable, condition: &Expr, cx: &Cx<'_>) {
    for part in conjuncts(condition) {
        let Expr::Call { function, args, .. } = part else { continue };
        let (at, other, is_mirrored) = match &args[..] {
            [Expr::Column(at, _), other] => (*at as usize, other, false),
            [other, Expr::Column(at, _)] => (*at as usize, other, true),
            _ => continue,
        };
        // Whether the value bounds the column from below, and from above.
        let (is_lower, is_upper) = match function.comparison {
            Some(Comparison::Eq) => (true, true),
            Some(Comparison::Gt | Comparison::Ge) => (!is_mirrored, is_mirrored),
            Some(Comparison::Lt | Comparison::Le) => (is_mirrored, !is_mirrored),
            _ => continue,
        };
        let name = view.columns.get(at).map_or("", |column| column.0);
        if !matches!(name, "recorded_at" | "queryid") || other.has_columns() || !is_repeatable(other) {
            continue;
        }
        let Ok(value) = other.eval(&[], &cx.eval()) else {
            // If it has to wait for something, it asks again when the query evaluates it.
            cx.session().take_operation();
            continue;
        };
        match (name, value) {
            ("recorded_at", Datum::TimestampTz(time)) => {
                let (from, to) = (*filter.times.start(), *filter.times.end());
                let from = if is_lower { from.max(time) } else { from };
                let to = if is_upper { to.min(time) } else { to };
                filter.times = from..=to;
            }
            ("queryid", Datum::Int8(id)) if is_lower && is_upper => {
                filter.query_id = Some(id.cast_unsigned())
            }
            _ => {}
        }
    }
}
