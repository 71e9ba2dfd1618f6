//! Unique keys of a table that is regional by row (MR10 to MR12, docs/internals/regional-rows.md).
//!
//! Each region has its own part of an index. So a new key must be absent in the other regions too: its *twins* are
//! checked with it. That needs no other region if
//!
//! | the key has | because |
//! |---|---|
//! | the columns that compute the region | an equal key would lie in the same region |
//! | a fresh value of its sequence | no other row gets the value in this way, and any other way leaves a marker |
//! | a new random UUID | nobody else knows it, and whoever learns it before the commit leaves a marker |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use catalog::{ColumnDescriptor, DescriptorId, Generated, IndexId, Marker, TableDescriptor, TableLayout};
use datum::regions::{RegionSet, in_region};
use datum::row::KeyColumn;
use datum::{Datum, Result, RowLayout, Type};
use exec_state::basics::expressions;
use exec_state::basics::planted::{self, Bug};
use txn::{OwnWrites, Read};

use super::claims::KeySource;
use super::existing_rows::duplicated;
use super::{RowWriter, postponed};
use crate::Cx;
use crate::homes::{Access, twins};

/// One marker stands for 2 to the power of this many values of a serial column. Stored keys depend on it.
const BLOCK_BITS: u32 = 10;
/// A statement with more rows may send some of them to its client, and could then not be retried after its commit fails.
const ASSUMED_ROWS_MAX: usize = 64;

/// The unique keys of a batch of rows that are about to be written.
#[derive(Default)]
pub(super) struct NewKeys {
    pub keys: Vec<Key>,
    pub sources: Vec<KeySource>,
}

impl NewKeys {
    fn add(&mut self, keys: Vec<Key>, source: KeySource) {
        self.sources.extend(keys.iter().map(|_| source));
        self.keys.extend(keys);
    }
}

/// How rows get their new keys.
#[derive(Clone, Copy)]
pub(super) enum Origin<'a> {
    Insert,
    /// `moved` are the keys that their rows already have in another region.
    Update {
        moved: &'a BTreeSet<KeySource>,
    },
}

/// A key, with its row.
struct RowKey<'a> {
    key: &'a Key,
    source: KeySource,
    row: &'a [Datum],
}

/// The keys of other regions that must be checked together with these. Returns 23505 if two keys of the batch are twins.
pub(super) async fn twins_to_check(
    writer: &RowWriter,
    new: &NewKeys,
    rows: &[&[Datum]],
    origin: Origin<'_>,
    cx: &mut Cx<'_>,
) -> Result<NewKeys> {
    let mut by_index: BTreeMap<Option<usize>, Vec<RowKey<'_>>> = BTreeMap::new();
    let mut seen: BTreeMap<Key, &Key> = BTreeMap::new();
    for (key, source) in new.keys.iter().zip(&new.sources) {
        let row = rows[source.row];
        if seen.insert(in_region(key, 0), key).is_some_and(|other| other != key) {
            return Err(cx.waiting(|cx| writer.unique_violation(row, source.index, cx)).await?);
        }
        if !matches!(origin, Origin::Update { moved } if moved.contains(source)) {
            by_index.entry(source.index).or_default().push(RowKey { key, source: *source, row });
        }
    }
    // W6: the commit of a statement on its own asks the other regions anyway, and its retry reports a duplicate.
    let may_assume = writer.is_plain_insert
        && rows.len() <= ASSUMED_ROWS_MAX
        && cx.state.affected == 0
        && cx.tx.table_locks.is_last_statement
        && !cx.state.calls.is_nested();
    // ON CONFLICT DO UPDATE has the writer of its INSERT, but not its values.
    let random: &[usize] = if matches!(origin, Origin::Insert) { &writer.random } else { &[] };
    let mut further = NewKeys::default();
    for (index, keys) in by_index {
        let Some(index) = UniqueIndex::new(&writer.layout, index, cx)? else { continue };
        let are_new =
            if writer.is_filling() { vec![false; keys.len()] } else { index.mark(random, &keys, cx).await? };
        for (RowKey { key, source, .. }, is_new) in keys.into_iter().zip(are_new) {
            let mut others = twins(key, index.regions);
            others.retain(|twin| !is_new || cx.tx.txn().has_writes_in(&Span::point(twin.clone())));
            cx.require_home(index.table, &others, Access::Write)?;
            others.retain(|twin| !(may_assume && cx.tx.assume_absent(twin)));
            further.add(others, source);
        }
    }
    Ok(further)
}

/// The twins of the keys that ON CONFLICT checks. Each comes with the position of its index in `layout.secondary`.
pub(super) fn arbiter_twins(
    layout: &TableLayout,
    keys: &[(Key, Option<usize>)],
    cx: &Cx<'_>,
) -> Result<Vec<(Key, Option<usize>)>> {
    let mut all = Vec::new();
    for (key, at) in keys {
        if let Some(index) = UniqueIndex::new(layout, *at, cx)? {
            all.extend(twins(key, index.regions).into_iter().map(|twin| (twin, *at)));
        }
    }
    Ok(all)
}

/// For a unique index that is being built: returns 23505 if another region has the key of one of these rows.
pub async fn check_built(
    table: &Arc<TableDescriptor>,
    index: IndexId,
    rows: &[&[Datum]],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let layout = cx.layout(table)?;
    let Some(regions) = layout.row_layout(index)?.unique_across() else { return Ok(()) };
    let mut others = NewKeys::default();
    for (at, row) in rows.iter().enumerate() {
        let key = match layout.index(index) {
            None => Some(layout.row_key(row)?),
            Some(index) => {
                let entry = cx.waiting(|cx| RowWriter::entry(index, row, &cx.eval())).await?;
                entry.filter(|entry| entry.unique).map(|entry| entry.key)
            }
        };
        others
            .add(key.map(|key| twins(&key, regions)).unwrap_or_default(), KeySource { row: at, index: None });
    }
    let found = cx.tx.get(&others.keys, Read::ConstraintCheck).await?;
    let Some(at) = found.iter().position(Option::is_some) else { return Ok(()) };
    let row = rows[others.sources[at].row];
    Err(cx.waiting(|cx| duplicated(table, index, row, cx)).await?)
}

/// A unique index whose keys can have twins.
struct UniqueIndex<'l> {
    table: &'l TableDescriptor,
    id: IndexId,
    layout: &'l RowLayout,
    /// Its unique columns.
    columns: &'l [KeyColumn],
    regions: RegionSet,
}

impl<'l> UniqueIndex<'l> {
    /// `at` is a position in `table.secondary`, or `None` for the primary index.
    fn new(table: &'l TableLayout, at: Option<usize>, cx: &Cx<'_>) -> Result<Option<UniqueIndex<'l>>> {
        let first = &table.table.indexes[0];
        let (id, layout): (IndexId, &RowLayout) = match at {
            Some(at) => (table.secondary[at].id, &*table.secondary[at].layout),
            // Row ids are unique in the cluster.
            None if !first.primary => return Ok(None),
            None => (first.id, &*table.primary),
        };
        let regions = layout
            .unique_across()
            .filter(|regions| regions.count() > 1 && !planted::on(Bug::UniqueOnlyAtHome));
        let Some(regions) = regions else { return Ok(None) };
        let columns = &layout.key[..layout.unique_prefix.unwrap_or(0) as usize];
        let index = UniqueIndex { table: &table.table, id, layout, columns, regions };
        Ok((!index.decides_region(cx)?).then_some(index))
    }

    /// Whether the region is generated from its columns. Their equal values must be identical, unlike 1.0 and 1.00.
    fn decides_region(&self, cx: &Cx<'_>) -> Result<bool> {
        let region = self.table.region_ordinal().map(|at| &self.table.columns[at].generated);
        let Some(Generated::Stored { expr, .. }) = region else { return Ok(false) };
        let expr = expressions::over_table(expr, self.table, &cx.session().catalog)?;
        let has_one_form = |column: &KeyColumn| {
            let is_text = matches!(column.ty, Type::Text | Type::Varchar) && !column.is_nondeterministic();
            is_text || is_integer(column.ty) || matches!(column.ty, Type::Uuid | Type::Bool | Type::Date)
        };
        let is_key = |ordinal: &u32| {
            self.columns.iter().any(|column| column.ordinal == *ordinal && has_one_form(column))
        };
        // A user's function can be replaced.
        Ok(!expr.calls_routine() && expr.columns().iter().all(is_key))
    }

    /// For each key, whether no other region can have it. Writes the markers that the other keys need.
    async fn mark(&self, random: &[usize], keys: &[RowKey<'_>], cx: &mut Cx<'_>) -> Result<Vec<bool>> {
        if let Some(ordinal) = self.random_column() {
            // The client of a retry may have seen the values.
            let are_new = random.contains(&ordinal) && cx.tx.txn().is_first_attempt();
            self.mark_random(ordinal, are_new, keys, cx)?;
            return Ok(vec![are_new; keys.len()]);
        }
        match self.sequence() {
            Some(sequence) => self.mark_serial(sequence, keys, cx).await,
            None => Ok(vec![false; keys.len()]),
        }
    }

    /// The position in the table of its first column whose default is a random UUID.
    fn random_column(&self) -> Option<usize> {
        let is_random = |column: &ColumnDescriptor| {
            let default = column.default.as_deref().unwrap_or_default();
            column.ty.ty == Type::Uuid && postponed::RANDOM_UUIDS.iter().any(|name| default.contains(name))
        };
        let mut ordinals = self.columns.iter().map(|column| column.ordinal as usize);
        ordinals.find(|at| self.table.columns.get(*at).is_some_and(is_random))
    }

    /// MR12
    fn mark_random(&self, ordinal: usize, are_new: bool, keys: &[RowKey<'_>], cx: &mut Cx<'_>) -> Result<()> {
        for RowKey { key, row, .. } in keys {
            let Datum::Uuid(value) = &row[ordinal] else { continue };
            let Some(marker) = random_marker(key, value) else {
                continue;
            };
            if are_new {
                cx.tx.add_read(Span::point(marker));
            } else if !planted::on(Bug::RandomKeyUnguarded) {
                self.regions.iter().try_for_each(|region| cx.tx.delete(in_region(&marker, region)))?;
            }
        }
        Ok(())
    }

    /// The sequence of its first column, if the index has that column's values in ascending order.
    fn sequence(&self) -> Option<DescriptorId> {
        let first = self
            .columns
            .first()
            .filter(|it| is_integer(it.ty) && !it.desc && self.layout.buckets.is_none())?;
        let column = self.table.columns.get(first.ordinal as usize)?;
        column.identity_sequence().or_else(|| {
            let (_, argument) = column.default.as_deref()?.split_once("nextval('")?;
            argument.split_once('\'')?.0.parse().ok().map(DescriptorId)
        })
    }

    /// MR11
    async fn mark_serial(
        &self,
        sequence: DescriptorId,
        keys: &[RowKey<'_>],
        cx: &mut Cx<'_>,
    ) -> Result<Vec<bool>> {
        let node = cx.node;
        let ordinal = self.columns[0].ordinal as usize;
        // A survey knows nothing of an uncommitted descriptor.
        let may_survey = !cx.tx.has_ddl();
        let mut fresh: BTreeMap<Key, Vec<usize>> = BTreeMap::new();
        let mut stale: BTreeSet<Key> = BTreeSet::new();
        for (at, RowKey { key, row, .. }) in keys.iter().enumerate() {
            let Some(value) = row[ordinal].as_i64() else { continue };
            let Some(marker) = serial_marker(key, self.id, value) else { continue };
            if !node.sequences.fresh.take(sequence, value, cx.tx.txn().age()) {
                stale.insert(marker);
            } else if may_survey && node.was_unused(self.table, (self.id, self.layout), value).await? {
                fresh.entry(marker).or_default().push(at);
            }
        }
        if !stale.is_empty() && !planted::on(Bug::NoMarker) {
            self.write_markers(stale.into_iter().collect(), cx).await?;
        }
        let markers: Vec<Key> = fresh.keys().cloned().collect();
        let found = cx.tx.get(&markers, Read::ConstraintCheck).await?;
        let mut are_new = vec![false; keys.len()];
        for (positions, marker) in fresh.into_values().zip(found) {
            positions.into_iter().for_each(|at| are_new[at] = marker.is_none());
        }
        Ok(are_new)
    }

    /// The value of a marker lists the regions that have it. Markers are never deleted, so that needs no validation.
    async fn write_markers(&self, markers: Vec<Key>, cx: &mut Cx<'_>) -> Result<()> {
        let value = Bytes::copy_from_slice(&self.regions.0.to_be_bytes());
        let stored = cx.tx.get(&markers, Read::Untracked(OwnWrites::All)).await?;
        for (marker, _) in markers.iter().zip(stored).filter(|(_, stored)| stored.as_ref() != Some(&value)) {
            self.regions.iter().try_for_each(|region| cx.tx.put(in_region(marker, region), value.clone()))?;
        }
        Ok(())
    }
}

/// The marker of a random UUID, in the region of `key`.
pub fn random_marker(key: &Key, value: &[u8; 16]) -> Option<Key> {
    Marker::Random.beside(key, &datum::stored_hash(value).to_be_bytes())
}

/// The marker of the block that contains this value of a serial column, in the region of `key`.
pub fn serial_marker(key: &Key, index: IndexId, value: i64) -> Option<Key> {
    let name = [index.to_be_bytes().as_slice(), (value >> BLOCK_BITS).to_be_bytes().as_slice()].concat();
    Marker::Serial.beside(key, &name)
}

fn is_integer(ty: Type) -> bool {
    matches!(ty, Type::Int2 | Type::Int4 | Type::Int8)
}
