//! Foreign keys with PERIOD: the referenced rows with the same other columns must cover the period together.
//!
//! ```text
//!   referenced    [Jan, Mar) [Mar, Jun)      [Aug, Dec)
//!   referencing       [Feb, May)  covered        [May, Sep)  not covered
//! ```
//! Both sides are searched like the rows that reference a key, so the commit validates the searches. Under READ COMMITTED
//! the rows are locked against changes of their periods.

use std::sync::Arc;

use catalog::{ColumnId, ForeignKeyDescriptor, TableDescriptor};
use datum::builtin::range::{self, Span, Spans};
use datum::{Datum, Result};
use exec_state::error::corrupt;
use exec_state::state::deferred::{Check, UnreferencedKey};

use super::foreign_keys::{foreign_key, missing_target, target_of, values_of};
use super::referencing::{ALL_UNCHANGED, Side, referencing};
use super::{boxed, violation};
use crate::Cx;

pub(super) fn has_period(check: &Check) -> bool {
    foreign_key(&check.table, check.constraint).is_some_and(|key| key.period)
}

/// Returns 23503 unless the period of a written row is covered.
pub(super) async fn check_covered(check: &Check, cx: &mut Cx<'_>) -> Result<()> {
    let Some(key) = foreign_key(&check.table, check.constraint) else { return Ok(()) };
    let target = target_of(key, cx.session())?;
    let wanted = period_of(&check.values)?;
    // The search may have waited for a transaction that has divided a period. A second one finds the new row.
    for _ in 0..2 {
        let present =
            periods(&check.values, (&*check.table, &key.columns[..]), (&target, &key.target_columns[..]), cx)
                .await?;
        if covers(&Spans::new(wanted.shape, present), &wanted.list) && !wanted.list.is_empty() {
            return Ok(());
        }
    }
    Err(missing_target(check, cx.session()))
}

/// Returns 23503 if a row needs a part of a period that was removed.
pub(super) async fn check_still_covered(
    gone: &UnreferencedKey,
    key: &ForeignKeyDescriptor,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let target = target_of(key, cx.session())?;
    let side: Side<'_> = (&*target, &key.target_columns[..]);
    let removed = period_of(&gone.values)?;
    let mut needed = periods(&gone.values, side, (&gone.child, &key.columns[..]), cx).await?;
    needed.retain(|span| removed.list.iter().any(|it| it.lower < span.upper && span.lower < it.upper));
    if needed.is_empty() {
        return Ok(());
    }
    let present = periods(&gone.values, side, (&target, &key.target_columns[..]), cx).await?;
    if covers(&Spans::new(removed.shape, present), &needed) {
        return Ok(());
    }
    Err(violation::foreign_key_referenced(
        &target,
        &key.target_columns,
        &gone.values,
        &gone.child,
        &key.name,
        cx,
    ))
}

fn period_of(values: &[Datum]) -> Result<Spans> {
    range::spans(values.last().ok_or_else(|| corrupt("a foreign key has no columns"))?)
}

/// The periods of the rows in a table whose other columns equal these values of `from`.
async fn periods(
    values: &[Datum],
    from: Side<'_>,
    (table, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    cx: &mut Cx<'_>,
) -> Result<Vec<Span>> {
    let (others, period) = columns.split_at(columns.len() - 1);
    let mut all = Vec::new();
    for row in boxed(referencing(&values[..others.len()], from, (table, others), ALL_UNCHANGED, cx)).await? {
        for value in values_of(table, period, &row).iter().filter(|value| !value.is_null()) {
            all.extend(range::spans(value)?.list);
        }
    }
    Ok(all)
}

fn covers(union: &Spans, wanted: &[Span]) -> bool {
    wanted.iter().all(|span| union.list.iter().any(|it| it.lower <= span.lower && span.upper <= it.upper))
}
