//! The targets of foreign keys in a database with regions.
//!
//! A row of a table that is regional by row is searched in the gateway's region first (MR9). A row of a global table is
//! not locked, because only the primary region has its locks: the commit validates that it still exists.

use std::collections::BTreeMap;

use base::{Key, Span};
use catalog::{ColumnId, ForeignKeyDescriptor, Region, TableDescriptor};
use datum::error::sqlstate;
use datum::regions::{RegionSet, home_of, in_region};
use datum::{Batch, Datum, Error, Result};
use exec_state::basics::error::corrupt;
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::deferred::Check;
use proto::LockOptions;
use txn::{OwnWrites, Read};

use super::foreign_keys::{find_keys, foreign_key, lock_targets, target_key, target_of, values_of};
use super::referencing::convert;
use crate::Cx;
use crate::homes::{Access, HomeSearch, Misses, twins};

/// The regions in which the target of a key may lie, unless the key says it.
fn open_regions(target: &TableDescriptor, key: &ForeignKeyDescriptor) -> Option<RegionSet> {
    target
        .row_regions()
        .filter(|_| target.region_column().is_some_and(|region| !key.target_columns.contains(&region)))
}

/// Whether the target of each check exists. `keys` are their entries, in the gateway's region if that is open.
pub(super) async fn find(
    checks: &[Check],
    keys: &[Key],
    lock: Option<LockOptions>,
    cx: &mut Cx<'_>,
) -> Result<Vec<bool>> {
    let mut found = vec![false; keys.len()];
    let mut constraints: Vec<_> = checks.iter().map(|check| check.constraint).collect();
    constraints.sort_unstable();
    constraints.dedup();
    for constraint in constraints {
        let positions: Vec<usize> =
            (0..checks.len()).filter(|at| checks[*at].constraint == constraint).collect();
        let own: Vec<Check> = positions.iter().map(|at| checks[*at].clone()).collect();
        let entries: Vec<Key> = positions.iter().map(|at| keys[*at].clone()).collect();
        let key = foreign_key(&own[0].table, constraint)
            .ok_or_else(|| corrupt("the foreign key to be checked does not exist"))?;
        let target = target_of(key, cx.session())?;
        cx.require_home(&target, &entries, Access::Read)?;
        let are_present = match open_regions(&target, key) {
            Some(regions) => find_anywhere(&target, &own, &entries, regions, lock, cx).await?,
            None => find_keys(&own, &entries, if target.is_global() { None } else { lock }, cx).await?,
        };
        positions.into_iter().zip(are_present).for_each(|(at, is_present)| found[at] = is_present);
    }
    Ok(found)
}

async fn find_anywhere(
    target: &TableDescriptor,
    checks: &[Check],
    keys: &[Key],
    regions: RegionSet,
    lock: Option<LockOptions>,
    cx: &mut Cx<'_>,
) -> Result<Vec<bool>> {
    let located = locate(target, keys, regions, cx).await?;
    let likely: Vec<Key> =
        located.into_iter().zip(keys).map(|(found, key)| found.unwrap_or_else(|| key.clone())).collect();
    let mut found = lock_targets(checks, &likely, lock, cx).await?;
    // A row may have come or moved since the snapshot.
    let (mut everywhere, mut repeated) = (Vec::new(), Vec::new());
    for at in (0..keys.len()).filter(|at| !found[*at]) {
        everywhere.extend(regions.iter().map(|region| in_region(&keys[at], region)));
        repeated.resize(everywhere.len(), checks[at].clone());
    }
    if everywhere.is_empty() || planted::on(Bug::MissReadsOneRegion) {
        return Ok(found);
    }
    cx.require_home(target, &everywhere, Access::Read)?;
    let answers = lock_targets(&repeated, &everywhere, lock, cx).await?;
    let missed = found.iter_mut().filter(|is_found| !**is_found);
    for (is_found, answers) in missed.zip(answers.chunks(usize::from(regions.count()))) {
        *is_found = answers.contains(&true);
    }
    Ok(found)
}

/// Each key in the region that has it in the snapshot, if one has. Locks are taken one range after the other, so this
/// look takes none.
async fn locate(
    target: &TableDescriptor,
    keys: &[Key],
    regions: RegionSet,
    cx: &mut Cx<'_>,
) -> Result<Vec<Option<Key>>> {
    let mut likely = keys.to_vec();
    let mut values = cx.tx.get(keys, Read::Untracked(OwnWrites::All)).await?;
    let search = HomeSearch::new(regions.iter(), cx);
    let rounds = search.rounds(keys, &values, cx.node).await;
    for round in rounds {
        let Some(misses) = Misses::new(&round, keys, &values) else { continue };
        cx.require_home(target, &misses.keys, Access::Read)?;
        let found = cx.tx.get(&misses.keys, Read::Untracked(OwnWrites::All)).await?;
        for at in (0..found.len()).filter(|at| found[*at].is_some()) {
            likely[misses.positions[at]] = misses.keys[at].clone();
        }
        misses.fill(found, &mut values);
    }
    Ok(likely.into_iter().zip(values).map(|(key, value)| value.map(|_| key)).collect())
}

/// Gives rows that will be inserted the regions of the targets of the table's [home key](TableDescriptor::home_key).
/// A row without a target keeps its region. The foreign key is checked later, as always.
pub(super) async fn infer_homes(table: &TableDescriptor, rows: &mut Batch, cx: &mut Cx<'_>) -> Result<()> {
    let (Some(key), Some(ordinal)) = (table.home_key(), table.region_ordinal()) else { return Ok(()) };
    let target = target_of(key, cx.session())?;
    let Some(regions) = target.row_regions() else { return Ok(()) };
    let (own, theirs): (Vec<ColumnId>, Vec<ColumnId>) = key
        .columns
        .iter()
        .copied()
        .zip(key.target_columns.iter().copied())
        .filter(|(_, id)| target.region_column() != Some(*id))
        .unzip();
    let mut positions: BTreeMap<Key, Vec<usize>> = BTreeMap::new();
    for at in 0..rows.len() {
        let values = values_of(table, &own, rows.row(at));
        if values.iter().any(Datum::is_null) {
            continue;
        }
        let Some(values) = convert(&values, (table, &own[..]), (&*target, &theirs[..]), cx)? else {
            continue;
        };
        let (entry, _) = target_key(&target, &theirs, &values, cx)?.ok_or_else(|| {
            Error::new(
                sqlstate::INVALID_FOREIGN_KEY,
                format!("cannot infer a region from foreign key \"{}\"", key.name),
            )
            .detail("The referenced columns must be a unique key also without the region.")
        })?;
        positions.entry(entry).or_default().push(at);
    }
    if positions.is_empty() {
        return Ok(());
    }
    let entries: Vec<Key> = positions.keys().cloned().collect();
    let located = locate(&target, &entries, regions, cx).await?;
    for (found, positions) in located.into_iter().zip(positions.into_values()) {
        let Some(region) = found.and_then(|entry| home_of(entry.as_bytes())) else { continue };
        positions.into_iter().for_each(|at| rows.row_mut(at)[ordinal] = Datum::Int8(Region::rank(region)));
    }
    Ok(())
}

/// The same for one row.
pub(super) async fn infer_home(table: &TableDescriptor, row: &mut [Datum], cx: &mut Cx<'_>) -> Result<()> {
    let mut rows = Batch::with_capacity(row.len(), 1);
    rows.push(row.iter().cloned());
    infer_homes(table, &mut rows, cx).await?;
    row.clone_from_slice(rows.row(0));
    Ok(())
}

/// Where another row can have a key that the transaction has removed. Only the transaction itself can have written one.
pub(super) fn successors(
    entry: Key,
    target: &TableDescriptor,
    key: &ForeignKeyDescriptor,
    cx: &Cx<'_>,
) -> Vec<Key> {
    let mut keys = open_regions(target, key).map(|regions| twins(&entry, regions)).unwrap_or_default();
    keys.retain(|twin| cx.tx.txn().has_writes_in(&Span::point(twin.clone())));
    keys.push(entry);
    keys
}
