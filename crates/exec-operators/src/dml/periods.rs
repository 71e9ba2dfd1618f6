//! Foreign keys with PERIOD: the referenced rows with the same other columns must cover the period together.
//!
//! ```text
//!   referenced    [Jan, Mar) [Mar, Jun)      [Aug, Dec)
//!   referencing       [Feb, May)  covered        [May, Sep)  not covered
//! ```
//! A referencing row depends on the entries of the key WITHOUT OVERLAPS that overlap its period. They contain their
//! periods, so they are locked and guarded like the target of any foreign key. A transaction that removes a period
//! searches only for the rows that overlap the *gaps* which it leaves.

use std::sync::Arc;

use base::Key;
use catalog::{ColumnId, ForeignKeyDescriptor, TableDescriptor, layout};
use datum::answer::Answer;
use datum::builtin::range::{self, Span, Spans};
use datum::{Datum, Result};
use exec_state::counters::ScanTarget;
use exec_state::error::corrupt;
use exec_state::state::deferred::{Check, UnreferencedKey};
use proto::{LockOptions, ScanRows};
use sql::plan::RowLock;
use txn::{OwnWrites, ScanOptions};

use super::foreign_keys::{foreign_key, lock_for_targets, missing_target, target_of};
use super::referencing::{Side, Wanted, convert, find};
use super::{boxed, claims, violation};
use crate::Cx;
use crate::homes::Access;

pub(super) fn has_period(check: &Check) -> bool {
    foreign_key(&check.table, check.constraint).is_some_and(|key| key.period)
}

/// Returns 23503 unless the period of a written row is covered. It is one of `count` checks.
pub(super) async fn check_covered(check: &Check, count: usize, cx: &mut Cx<'_>) -> Result<()> {
    let Some(key) = foreign_key(&check.table, check.constraint) else { return Ok(()) };
    let target = target_of(key, cx.session())?;
    let lock = lock_for_targets(count, cx);
    let (wanted, others) = split(&check.values)?;
    let sides: (Side<'_>, Side<'_>) = ((&check.table, &key.columns), (&target, &key.target_columns));
    if !wanted.list.is_empty()
        && let Some(others) = convert(others, sides.0, sides.1, cx)?
        && gaps(&wanted, &others, (&target, &key.target_columns), lock, cx).await?.is_empty()
    {
        return Ok(());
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
    let (removed, others) = split(&gone.values)?;
    let lock = lock_for_targets(1, cx);
    let mut periods = Vec::new();
    for gap in gaps(&removed, others, (&target, &key.target_columns), lock, cx).await? {
        periods.push(Spans { shape: removed.shape, list: vec![gap] }.answer()?);
    }
    if periods.is_empty() {
        return Ok(());
    }
    let wanted = Wanted { max: 1, lock: RowLock::KeyShare, periods: &periods };
    let side: Side<'_> = (&target, &key.target_columns);
    if boxed(find(others, side, (&gone.child, &key.columns), wanted, cx)).await?.is_empty() {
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

/// The period of a key, and its other values.
fn split(values: &[Datum]) -> Result<(Spans, &[Datum])> {
    let (period, others) = values.split_last().ok_or_else(|| corrupt("a foreign key has no columns"))?;
    Ok((range::spans(period)?, others))
}

/// An entry of a key WITHOUT OVERLAPS.
struct Entry {
    key: Key,
    row: Key,
    period: Vec<Span>,
}

/// The parts of a period that the rows with these other values do not cover. The rows that cover the rest will stay.
async fn gaps(
    wanted: &Spans,
    others: &[Datum],
    (target, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    lock: Option<LockOptions>,
    cx: &mut Cx<'_>,
) -> Result<Vec<Span>> {
    let lock = lock.filter(|_| !target.is_global());
    let members = match target.is_partitioned() {
        true => cx.session().catalog.snapshot.with_descendants(target.id),
        false => vec![target.clone()],
    };
    let mut last_keys: Option<Vec<Key>> = None;
    // A search may wait for a transaction that divides a period. The next one finds the new rows.
    loop {
        // Under SERIALIZABLE a gap is a read like any other.
        let is_tracked = last_keys.is_some() && cx.tx.txn.validates_statement();
        let mut found = Vec::new();
        for member in members.iter().filter(|member| !member.is_partitioned()) {
            let own: Vec<ColumnId> =
                columns.iter().filter_map(|id| member.same_column(target, *id)).collect();
            found.extend(boxed(overlapping(wanted, others, (member, &own), is_tracked, cx)).await?);
        }
        if lock.is_some() {
            // The rows first, as a transaction does that removes their entries.
            let rows: Vec<Key> = found.iter().map(|entry| entry.row.clone()).collect();
            cx.tx.are_present(&rows, lock).await?;
        }
        let keys: Vec<Key> = found.iter().map(|entry| entry.key.clone()).collect();
        let are_present = cx.tx.are_present(&keys, lock).await?;
        let is_complete = !are_present.contains(&false) && !cx.tx.txn.validates_statement();
        let present = found.into_iter().zip(are_present).filter(|(_, is_present)| *is_present);
        let covered = Spans::new(wanted.shape, present.flat_map(|(entry, _)| entry.period).collect());
        let gaps = without(&wanted.list, &covered.list);
        if gaps.is_empty() || is_complete || last_keys.as_ref() == Some(&keys) {
            return Ok(gaps);
        }
        last_keys = Some(keys);
    }
}

/// The entries of a table that have these other values, and overlap the period.
async fn overlapping(
    wanted: &Spans,
    others: &[Datum],
    (table, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    is_tracked: bool,
    cx: &mut Cx<'_>,
) -> Result<Vec<Entry>> {
    let no_key = || corrupt("a foreign key's target has no key WITHOUT OVERLAPS");
    let layout = cx.layout(table)?;
    let keys_of = |at: usize| layout::key_columns(&layout.table.indexes[layout.secondary[at].position]);
    let is_key = |at: &usize| {
        let keys = keys_of(*at);
        layout.table.indexes[layout.secondary[*at].position].rules.without_overlaps
            && (keys.len(), keys.last()) == (columns.len(), columns.last())
            && keys.iter().all(|id| columns.contains(id))
    };
    let at = (0..layout.secondary.len()).find(is_key).ok_or_else(no_key)?;
    let index = &layout.secondary[at];
    let value = |id: &ColumnId| others.get(columns.iter().position(|own| own == id)?).cloned();
    let values: Vec<Datum> = keys_of(at).iter().filter_map(value).collect();
    let period = columns.last().and_then(|id| table.column_ordinal(*id)).ok_or_else(no_key)?;
    let prefixes = index.layout.key_prefixes(&values)?;
    let spans: Vec<base::Span> = prefixes.into_iter().map(|it| base::Span::prefix(Key::from(it))).collect();
    if spans.first().is_some_and(|span| cx.tx.is_in_newer_index(table.id, &span.start)) {
        // The kept snapshot has no entries there.
        return Err(exec_state::conflict::newer_storage());
    }
    cx.require_home_spans(table, &spans, Access::Read)?;
    let counted = ScanTarget::index(table, &layout.table.indexes[index.position]);
    cx.counters().scanned(counted, 1, 0);
    let (decoder, mut found) = (index.layout.decoder(None), Vec::new());
    for span in spans {
        let options =
            ScanOptions { own_writes: OwnWrites::All, untracked: !is_tracked, ..ScanOptions::default() };
        let mut stream = cx.tx.scan(span, options);
        loop {
            // As in PostgreSQL, a row above a kept snapshot cannot be referenced.
            cx.tx.txn.begin_locking_check()?;
            let page = cx.tx.next_page(&mut stream).await;
            cx.tx.txn.end_check();
            let Some(ScanRows::Raw(entries)) = page? else { break };
            cx.counters().scanned(counted, 0, stream.last_examined());
            for (key, value) in entries {
                let mut row = Vec::new();
                decoder.decode(key.as_bytes(), &value, &mut row)?;
                if row[period].is_null() {
                    continue;
                }
                let period = range::spans(&row[period])?.list;
                let overlaps = |a: &Span| wanted.list.iter().any(|b| a.lower < b.upper && b.lower < a.upper);
                if period.iter().any(overlaps) {
                    found.push(Entry { row: claims::row_of_entry(&layout, at, &key, &value)?, key, period });
                }
            }
            cx.yield_point().await?;
        }
    }
    Ok(found)
}

/// The parts of `all` that lie in none of the ascending spans `taken`.
fn without(all: &[Span], taken: &[Span]) -> Vec<Span> {
    let mut rest = Vec::new();
    for span in all {
        let mut from = &span.lower;
        for part in taken.iter().filter(|part| part.lower < span.upper) {
            rest.extend(Span::between(from, &part.lower));
            from = from.max(&part.upper);
        }
        rest.extend(Span::between(from, &span.upper));
    }
    rest
}
