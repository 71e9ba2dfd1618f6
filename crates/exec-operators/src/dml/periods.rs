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
use catalog::{ColumnId, ForeignKeyDescriptor, TableDescriptor, TableLayout, layout};
use datum::answer::Answer;
use datum::builtin::range::{self, Span, Spans};
use datum::{Datum, Result};
use exec_state::basics::conflict;
use exec_state::basics::error::corrupt;
use exec_state::session::counters::ScanTarget;
use exec_state::transaction::deferred::{Check, UnreferencedKey};
use proto::{LockOptions, ScanRows};
use sql::plan::RowLock;
use txn::{CheckKind, OwnWrites, ScanOptions, SharedChecks};

use super::foreign_keys::{foreign_key, lock_for_targets, missing_target, target_of};
use super::referencing::{Side, Use, Wanted, convert, find, scans};
use super::{boxed, claims, violation};
use crate::Cx;
use crate::homes::Access;

pub(super) fn has_period(check: &Check) -> bool {
    foreign_key(&check.table, check.constraint).is_some_and(|key| key.period)
}

/// Returns 23503 unless the periods of written rows are covered. They are among `count` checks.
pub(super) async fn check_covered(checks: &[Check], count: usize, cx: &mut Cx<'_>) -> Result<()> {
    let lock = lock_for_targets(count, cx);
    let is_many = checks.len() > 1 && cx.tx.may_batch_far_reads();
    if is_many && boxed(are_covered(checks, lock, cx)).await? {
        return Ok(());
    }
    for check in checks {
        let Some(search) = Search::of_check(check, cx)? else { continue };
        if search.wanted.list.is_empty() || !search.gaps(lock, cx).await?.is_empty() {
            return Err(missing_target(check, cx.session()));
        }
    }
    Ok(())
}

/// Makes these checks in two round trips, if all of them hold and none has to wait (W3).
async fn are_covered(checks: &[Check], lock: Option<LockOptions>, cx: &mut Cx<'_>) -> Result<bool> {
    let searches = checks.iter().map(|check| cx.guess(|cx| Search::of_check(check, cx))?);
    let Some(searches) = searches.collect::<Option<Vec<Search>>>() else { return Ok(false) };
    let locks = lock.is_some() && searches.iter().any(|search| !search.is_global);
    if locks && searches.iter().any(|search| search.is_global) {
        return Ok(false);
    }
    let Some(shared) = read_ahead(&searches, cx).await? else { return Ok(false) };
    let (mut keys, mut scanned) = (Vec::new(), Vec::new());
    for search in &searches {
        let found = search.overlapping(false, &mut scanned, cx).await?;
        keys.extend(found.iter().map(|entry| entry.key.clone()));
        keys.extend(found.iter().filter(|_| locks).map(|entry| entry.row.clone()));
        if search.wanted.list.is_empty() || !search.left_by(found).is_empty() {
            return Ok(false);
        }
    }
    drop(shared);
    let are_present =
        cx.tx.try_targets(if locks { CheckKind::LockedTarget } else { CheckKind::Target }, &keys).await?;
    if are_present {
        count_scans(scanned, cx);
    }
    Ok(are_present)
}

/// Reads the entries for these searches together, if other nodes have them. Returns the snapshot that has them.
async fn read_ahead(searches: &[Search], cx: &mut Cx<'_>) -> Result<Option<SharedChecks>> {
    let spans = || searches.iter().flat_map(|search| &search.indexes).flat_map(|index| &index.spans);
    if !spans().any(|span| cx.tx.is_far(&span.start, &span.end)) {
        return Ok(None);
    }
    cx.tx.settle_checks().await?;
    let shared = cx.tx.share_checks()?;
    cx.tx.begin_locking_check()?;
    spans().for_each(|span| _ = cx.tx.want_scan(span, &scan_options(false)));
    cx.tx.read_ahead().await;
    cx.tx.end_check();
    Ok(Some(shared))
}

/// Reads what [`check_still_covered`] will read for these keys, whose rows are all locked (W7).
pub(super) async fn search_ahead(all: &[UnreferencedKey], cx: &mut Cx<'_>) -> Result<Option<SharedChecks>> {
    let (mut keys, mut searches) = (Vec::new(), Vec::new());
    for gone in all {
        if let Some(key) = foreign_key(&gone.child, gone.constraint).filter(|key| key.period)
            && let Some(search) = cx.guess(|cx| Search::of_removed(gone, key, cx))
        {
            keys.push((gone, key));
            searches.push(search);
        }
    }
    let Some(shared) = read_ahead(&searches, cx).await? else { return Ok(None) };
    let mut all_scans = Vec::new();
    for ((gone, key), search) in keys.into_iter().zip(&searches) {
        let found = search.overlapping(false, &mut Vec::new(), cx).await?;
        let periods = search.as_values(search.left_by(found))?;
        let (target, (_, others)) = (target_of(key, cx.session())?, split(&gone.values)?);
        let sides = ((&*target, &key.target_columns[..]), (&gone.child, &key.columns[..]));
        if !periods.is_empty() {
            all_scans.extend(
                cx.guess(|cx| scans(others, sides.0, sides.1, (1, &periods), cx)).unwrap_or_default(),
            );
        }
    }
    cx.tx.begin_check()?;
    all_scans.iter().for_each(|scan| _ = cx.tx.want_scan(&scan.span, &scan.options));
    cx.tx.read_ahead().await;
    cx.tx.end_check();
    Ok(Some(shared))
}

/// Returns 23503 if a row needs a part of a period that was removed.
pub(super) async fn check_still_covered(
    gone: &UnreferencedKey,
    key: &ForeignKeyDescriptor,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let target = target_of(key, cx.session())?;
    let (search, (_, others)) = (Search::of_removed(gone, key, cx)?, split(&gone.values)?);
    let periods = search.as_values(search.gaps(lock_for_targets(1, cx), cx).await?)?;
    if periods.is_empty() {
        return Ok(());
    }
    let wanted = Wanted { max: 1, lock: RowLock::KeyShare, periods: &periods, used: Use::Check };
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

/// The search for the referenced rows that have the other values of a key, and overlap its period.
struct Search {
    wanted: Spans,
    /// One for each partition.
    indexes: Vec<Index>,
    is_global: bool,
}

/// The entries of a table that have these other values.
struct Index {
    layout: Arc<TableLayout>,
    /// Its position in `layout.secondary`, and that of the period in a row.
    at: usize,
    period: usize,
    spans: Vec<base::Span>,
}

/// An index, and the entries that one search has examined there.
type Scanned = (ScanTarget, u64);

fn count_scans(scanned: Vec<Scanned>, cx: &Cx<'_>) {
    scanned.into_iter().for_each(|(index, entries)| cx.counters().scanned(index, 1, entries));
}

fn scan_options(is_tracked: bool) -> ScanOptions {
    ScanOptions { own_writes: OwnWrites::All, untracked: !is_tracked, ..ScanOptions::default() }
}

impl Search {
    /// `None` if the foreign key is gone.
    fn of_check(check: &Check, cx: &Cx<'_>) -> Result<Option<Search>> {
        let Some(key) = foreign_key(&check.table, check.constraint) else { return Ok(None) };
        let (target, (wanted, others)) = (target_of(key, cx.session())?, split(&check.values)?);
        let others = convert(others, (&check.table, &key.columns), (&target, &key.target_columns), cx)?;
        let others = others.ok_or_else(|| missing_target(check, cx.session()))?;
        Search::new(wanted, &others, key, cx).map(Some)
    }

    fn of_removed(gone: &UnreferencedKey, key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> Result<Search> {
        let (removed, others) = split(&gone.values)?;
        Search::new(removed, others, key, cx)
    }

    fn new(wanted: Spans, others: &[Datum], key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> Result<Search> {
        let target = target_of(key, cx.session())?;
        let members = match target.is_partitioned() {
            true => cx.session().catalog.snapshot.with_descendants(target.id),
            false => vec![target.clone()],
        };
        let mut indexes = Vec::new();
        for member in members.iter().filter(|member| !member.is_partitioned()) {
            let own: Vec<ColumnId> =
                key.target_columns.iter().filter_map(|id| member.same_column(&target, *id)).collect();
            indexes.push(Index::new(others, (member, &own), cx)?);
        }
        Ok(Search { wanted, indexes, is_global: target.is_global() })
    }

    /// The parts of the period that no row covers. The rows that cover the rest will stay.
    async fn gaps(&self, lock: Option<LockOptions>, cx: &mut Cx<'_>) -> Result<Vec<Span>> {
        let lock = lock.filter(|_| !self.is_global);
        let mut last_keys: Option<Vec<Key>> = None;
        // A search may wait for a transaction that divides a period. The next one finds the new rows.
        loop {
            // Under SERIALIZABLE a gap is a read like any other.
            let (is_tracked, mut scanned) =
                (last_keys.is_some() && cx.tx.txn().validates_statement(), Vec::new());
            let found = boxed(self.overlapping(is_tracked, &mut scanned, cx)).await?;
            count_scans(scanned, cx);
            if lock.is_some() {
                // The rows first, as a transaction does that removes their entries.
                let rows: Vec<Key> = found.iter().map(|entry| entry.row.clone()).collect();
                cx.tx.are_present(&rows, lock).await?;
            }
            let keys: Vec<Key> = found.iter().map(|entry| entry.key.clone()).collect();
            let are_present = cx.tx.are_present(&keys, lock).await?;
            let is_complete = !are_present.contains(&false) && !cx.tx.txn().validates_statement();
            let present = found.into_iter().zip(are_present).filter(|(_, is_present)| *is_present);
            let gaps = self.left_by(present.map(|(entry, _)| entry).collect());
            if gaps.is_empty() || is_complete || last_keys.as_ref() == Some(&keys) {
                return Ok(gaps);
            }
            last_keys = Some(keys);
        }
    }

    /// The parts of the period that these entries do not cover.
    fn left_by(&self, entries: Vec<Entry>) -> Vec<Span> {
        let covered =
            Spans::new(self.wanted.shape, entries.into_iter().flat_map(|entry| entry.period).collect());
        without(&self.wanted.list, &covered.list)
    }

    fn as_values(&self, gaps: Vec<Span>) -> Result<Vec<Datum>> {
        gaps.into_iter().map(|gap| Spans { shape: self.wanted.shape, list: vec![gap] }.answer()).collect()
    }

    /// The entries that overlap the period.
    async fn overlapping(
        &self,
        is_tracked: bool,
        scanned: &mut Vec<Scanned>,
        cx: &mut Cx<'_>,
    ) -> Result<Vec<Entry>> {
        let overlaps = |a: &Span| self.wanted.list.iter().any(|b| a.lower < b.upper && b.lower < a.upper);
        let mut found = Vec::new();
        for Index { layout, at, period, spans } in &self.indexes {
            let (index, mut examined) = (&layout.secondary[*at], 0);
            let decoder = index.layout.decoder(None);
            for span in spans {
                let mut stream = cx.tx.scan(span.clone(), scan_options(is_tracked));
                loop {
                    // As in PostgreSQL, a row above a kept snapshot cannot be referenced.
                    cx.tx.begin_locking_check()?;
                    let page = cx.tx.next_page(&mut stream).await;
                    cx.tx.end_check();
                    let Some(ScanRows::Raw(entries)) = page? else { break };
                    examined += stream.last_examined();
                    for (key, value) in entries {
                        let mut row = Vec::new();
                        decoder.decode(key.as_bytes(), &value, &mut row)?;
                        if row[*period].is_null() {
                            continue;
                        }
                        let period = range::spans(&row[*period])?.list;
                        if period.iter().any(overlaps) {
                            found.push(Entry {
                                row: claims::row_of_entry(layout, *at, &key, &value)?,
                                key,
                                period,
                            });
                        }
                    }
                    cx.yield_point().await?;
                }
            }
            scanned.push((ScanTarget::index(&layout.table, &layout.table.indexes[index.position]), examined));
        }
        Ok(found)
    }
}

impl Index {
    fn new(
        others: &[Datum],
        (table, columns): (&Arc<TableDescriptor>, &[ColumnId]),
        cx: &Cx<'_>,
    ) -> Result<Index> {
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
        let value = |id: &ColumnId| others.get(columns.iter().position(|own| own == id)?).cloned();
        let values: Vec<Datum> = keys_of(at).iter().filter_map(value).collect();
        let period = columns.last().and_then(|id| table.column_ordinal(*id)).ok_or_else(no_key)?;
        let prefixes = layout.secondary[at].layout.key_prefixes(&values)?;
        let spans: Vec<base::Span> =
            prefixes.into_iter().map(|it| base::Span::prefix(Key::from(it))).collect();
        if spans.first().is_some_and(|span| cx.tx.is_in_newer_index(table.id, &span.start)) {
            // The kept snapshot has no entries there.
            return Err(conflict::newer_storage());
        }
        cx.require_home_spans(table, &spans, Access::Read)?;
        Ok(Index { layout, at, period, spans })
    }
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
