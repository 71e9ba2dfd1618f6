//! Whether an index has the rows of a table in the order in which they expire.
//!
//! An index on `created` fits `created + interval '30 days'`, which cannot be indexed itself: it depends on the time
//! zone. With months the order is not exact. January 30 at 23:00 and January 31 at 01:00 both go to February 28, and
//! change places. So a search goes on for a *slack* beyond the first row that has not expired.

use std::sync::Arc;

use catalog::{IndexState, TableLayout};
use datum::{Datum, RowLayout, Type};
use sql::same_expr;
use sql_eval::{EvalContext, Expr};

/// In microseconds.
const DAY: i64 = 86_400_000_000;

/// An index that fits an expression.
pub struct OrderedIndex {
    pub layout: Arc<RowLayout>,
    /// The expression over an entry.
    pub expiration: Expr,
    /// No row expires more than so many microseconds before one with a smaller key.
    pub slack: i64,
}

/// The first index that fits an expression over the table's row.
pub fn ordered_index(layout: &TableLayout, expiration: &Expr) -> Option<OrderedIndex> {
    let table = &layout.table;
    let fit = |entries: &Arc<RowLayout>, key_exprs: &[Expr], predicate: Option<&Expr>| {
        let first = entries.key.first()?;
        let stored = Expr::Column(first.ordinal, first.ty);
        let key = if (first.ordinal as usize) < table.columns.len() { &stored } else { key_exprs.first()? };
        if predicate.is_some_and(|predicate| !is_not_null_test(predicate, key)) {
            return None;
        }
        let slack = slack(expiration, key)?;
        let expiration =
            expiration.transform(&mut |part: Expr| if same_expr(&part, key) { stored.clone() } else { part });
        Some(OrderedIndex { layout: entries.clone(), expiration, slack })
    };
    fit(&layout.primary, &[], None).or_else(|| {
        let public = layout.secondary.iter().filter(|index| index.state == IndexState::Public);
        let mut ordered = public.filter(|index| table.indexes[index.position].is_ordered());
        ordered.find_map(|index| fit(&index.layout, &index.exprs, index.predicate.as_ref()))
    })
}

fn is_not_null_test(predicate: &Expr, key: &Expr) -> bool {
    let Expr::Not(inner) = predicate else { return false };
    matches!(&**inner, Expr::IsNull(tested) if same_expr(tested, key))
}

/// `None` unless an expression rises with `key`, depends on nothing else, and is NULL where that is.
fn slack(expr: &Expr, key: &Expr) -> Option<i64> {
    if same_expr(expr, key) {
        return Some(0);
    }
    let constant =
        |part: &Expr| if part.has_columns() { None } else { part.eval(&[], &EvalContext::none()).ok() };
    match expr {
        Expr::Cast { expr: inner, to, .. } => match (inner.ty(), to.ty) {
            (Type::Date | Type::Timestamp | Type::TimestampTz, Type::Timestamp | Type::TimestampTz)
            | (Type::Int4 | Type::Int8, Type::Float8) => slack(inner, key),
            _ => None,
        },
        Expr::Call { function, args, .. } => match (function.name, args.as_slice()) {
            ("to_timestamp", [seconds]) => slack(seconds, key),
            ("timezone", [zone, time]) => {
                let is_utc = constant(zone)?.as_str().is_some_and(|name| name.eq_ignore_ascii_case("utc"));
                // The offset of another zone changes.
                Some(slack(time, key)?.saturating_add(if is_utc { 0 } else { DAY }))
            }
            (name, [time, interval]) if name.ends_with("_pl_interval") || name.ends_with("_mi_interval") => {
                let (inner, Datum::Interval(interval)) = (slack(time, key)?, constant(interval)?) else {
                    return None;
                };
                // Days that are neighbours may be four days apart a month later.
                Some(if interval.months == 0 { inner } else { inner.saturating_mul(4).saturating_add(DAY) })
            }
            _ => None,
        },
        _ => None,
    }
}
