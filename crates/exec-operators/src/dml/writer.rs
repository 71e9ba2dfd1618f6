//! [`RowWriter`]: writes rows of one table and their index entries, and checks the constraints.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::Key;
use base::map::HashSet;
use bytes::Bytes;
use catalog::{IndexLayout, IndexState, KeyedChange, TableDescriptor, TableLayout};
use datum::regions::are_twins;
use datum::{Datum, Result};
use exec_state::basics::key_columns::is_key_index;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::counters::RowChange;
use exec_state::transaction::RowWrite;
use exec_state::transaction::kv::Move;
use parking_lot::Mutex;
use sql_eval::{EvalContext, Expr};

use super::claims::{self, KeySource};
use super::large_values::{self, ValueChanges};
use super::regional_keys::{self, NewKeys, Origin};
use super::routing::PartitionConstraint;
use super::tree_writer::TreeWriter;
use super::{key_locks, unique, violation};
use crate::Cx;
use crate::homes::Access;

/// Writes rows of one table.
pub struct RowWriter {
    pub layout: Arc<TableLayout>,
    /// The positions of NOT NULL columns.
    not_null: Vec<usize>,
    /// The primary key is a hidden row id. A new id is always unique, and needs no check.
    hidden_key: Option<usize>,
    /// If only this writer has filled the storage so far: the greatest key in it. Larger keys need no check.
    greatest: Mutex<Option<Key>>,
    /// The keys that the table may have, if it is a partition.
    constraint: PartitionConstraint,
    /// For each [`KeyedChange`], whether the publications of the table are known to allow it.
    is_allowed: [AtomicBool; 2],
    /// For a table with its descendants: writes the rows in place of this writer.
    pub(crate) tree: Option<Box<TreeWriter>>,
    /// The positions of the columns for which each inserted row has drawn a random UUID.
    pub(crate) random: Vec<usize>,
    /// It belongs to an INSERT without triggers and ON CONFLICT.
    pub(crate) is_plain_insert: bool,
    /// The positions of the columns whose large values ON CONFLICT DO UPDATE does not fetch.
    pub(crate) carried: Vec<usize>,
}

/// An entry of a secondary index.
pub struct Entry {
    pub key: Key,
    pub value: Bytes,
    /// The key is unique: no other row may have it.
    pub unique: bool,
}

/// The value of a whole row in the primary index. `buffer` is only for reuse.
pub fn row_value(
    layout: &TableLayout,
    row: &[Datum],
    xmin: Option<u32>,
    buffer: &mut Vec<u8>,
) -> Result<Bytes> {
    buffer.clear();
    layout.primary.encode_value_into(row, buffer)?;
    Ok(with_xmin(layout, xmin, buffer))
}

fn with_xmin(layout: &TableLayout, xmin: Option<u32>, value: &mut Vec<u8>) -> Bytes {
    if let Some(xmin) = xmin {
        layout.primary.append_to_value(catalog::XMIN_ID, &Datum::Oid(xmin), value);
    }
    Bytes::copy_from_slice(value)
}

/// Writes the rows and entries of an update, after its deletions. Each move comes with its position in `puts`.
fn put_updated(mut puts: Vec<(Key, Bytes)>, moves: Vec<(Move, usize)>, cx: &mut Cx<'_>) -> Result<()> {
    for (_, at) in &moves {
        let (key, value) = &mut puts[*at];
        if cx.tx.reinserts(key)? {
            *value = catalog::reinserted(value).into();
        }
    }
    puts.into_iter().try_for_each(|(key, value)| cx.tx.put(key, value))?;
    moves.into_iter().try_for_each(|(moved, _)| cx.tx.end_move(moved))
}

impl RowWriter {
    pub fn new(table: &Arc<TableDescriptor>, cx: &Cx<'_>) -> Result<RowWriter> {
        let catalog = &cx.session().catalog;
        let (tree, table) = match table.is_tree().then(|| catalog.snapshot.table_by_id(table.id)).flatten() {
            Some(parent) => (Some(Box::new(TreeWriter::new(table, cx)?)), parent),
            None => (None, table),
        };
        let constraint = PartitionConstraint::new(table, catalog)?;
        Ok(RowWriter { constraint, tree, ..RowWriter::plain(table, cx.layout(table)?) })
    }

    /// A writer for a table that is no partition, and has no descendants. It needs no statement.
    pub(crate) fn plain(table: &TableDescriptor, layout: Arc<TableLayout>) -> RowWriter {
        let not_null = (0..table.columns.len()).filter(|i| !table.columns[*i].nullable).collect();
        let hidden_key = layout.key_ordinals.iter().copied().find(|at| !table.columns[*at].is_addressable());
        let (greatest, is_allowed) = (Mutex::new(None), Default::default());
        RowWriter {
            layout,
            not_null,
            hidden_key,
            greatest,
            constraint: PartitionConstraint::default(),
            is_allowed,
            tree: None,
            random: Vec::new(),
            is_plain_insert: false,
            carried: Vec::new(),
        }
    }

    /// A writer for a new storage that no other writer uses.
    pub fn filling(table: &Arc<TableDescriptor>, cx: &Cx<'_>) -> Result<RowWriter> {
        let writer = RowWriter::new(table, cx)?;
        *writer.greatest.lock() = Some(Key::MIN);
        Ok(writer)
    }

    /// The caller looks for the triggers of the partitions once its rows are complete, and fires them.
    pub fn leaving_triggers(mut self) -> RowWriter {
        if let Some(tree) = &mut self.tree {
            tree.fires_triggers = true;
        }
        self
    }

    /// Whether it was made by [`RowWriter::filling`].
    pub(crate) fn is_filling(&self) -> bool {
        self.greatest.lock().is_some()
    }

    /// Whether its table is regional by row.
    pub(crate) fn is_regional(&self) -> bool {
        self.layout.primary.regions().is_some()
    }

    /// Whether another row may have this key.
    fn may_be_taken(&self, key: &Key) -> bool {
        match &mut *self.greatest.lock() {
            Some(greatest) if key > greatest => {
                *greatest = key.clone();
                false
            }
            _ => true,
        }
    }

    /// Whether the unique part of an index (`None`: the primary one) has a column of [`RowWriter::random`].
    fn has_random_key(&self, index: Option<usize>) -> bool {
        let Some(at) = index else {
            return self.layout.key_ordinals.iter().any(|at| self.random.contains(at));
        };
        let layout = &self.layout.secondary[at].layout;
        let mut unique = layout.key.iter().take(layout.unique_prefix.unwrap_or(0) as usize);
        unique.any(|key| self.random.contains(&(key.ordinal as usize)))
    }

    /// See [`catalog::Snapshot::check_replica_identity`].
    #[inline]
    fn check_replica_identity(&self, change: KeyedChange, cx: &Cx<'_>) -> Result<()> {
        let (catalog, is_allowed) = (&cx.session().catalog.snapshot, &self.is_allowed[change as usize]);
        if catalog.has_publications() && !is_allowed.load(Ordering::Relaxed) {
            catalog.check_replica_identity(&self.layout.table, change)?;
            is_allowed.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    pub fn table(&self) -> &Arc<TableDescriptor> {
        self.tree.as_ref().map_or(&self.layout.table, |tree| &tree.tree)
    }

    /// The primary key of an existing row.
    pub fn key(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Key> {
        self.tree.as_ref().map_or_else(|| self.layout.row_key(row), |tree| tree.key(row, cx))
    }

    /// Sets the hidden key of a row without a primary key.
    pub fn complete(&self, row: &mut [Datum], cx: &Cx<'_>) {
        if let Some(tree) = &self.tree {
            tree.complete(row, cx);
        } else if let Some(ordinal) = self.hidden_key
            && row[ordinal].is_null()
        {
            row[ordinal] = Datum::Int8(cx.node.next_rowid());
        }
    }

    /// [`RowWriter::complete`] for a row of a statement. A row of a parent table also gets the columns that only its
    /// partition or child generates, because policies and RETURNING must see them. Its partition is locked.
    pub(crate) async fn complete_new(&self, row: &mut [Datum], cx: &mut Cx<'_>) -> Result<()> {
        let Some(tree) = &self.tree else {
            self.complete(row, cx);
            return Ok(());
        };
        if !tree.complete(row, cx) {
            super::boxed(tree.lock_destination(row, cx)).await?;
            tree.complete(row, cx);
        }
        if let Some(member) = tree.generating(row) {
            let stored = Box::pin(cx.waiting(|cx| tree.stored(&member, row, cx))).await?;
            tree.adopt(&member, stored, row);
        }
        Ok(())
    }

    /// Checks NOT NULL and CHECK constraints.
    pub fn check(&self, row: &[Datum], checks: &[(String, Expr)], cx: &Cx<'_>) -> Result<()> {
        let table = self.table();
        if let Some(ordinal) =
            self.not_null.iter().find(|i| row[**i].is_null()).filter(|_| self.tree.is_none())
        {
            return Err(violation::not_null(table, *ordinal, row, cx));
        }
        let eval = cx.eval();
        for (name, condition) in checks {
            if condition.eval(row, &eval)?.as_bool() == Some(false) {
                return Err(violation::check(table, name, row, cx));
            }
        }
        self.tree.as_ref().map_or_else(|| self.constraint.check(table, row, cx), |tree| tree.check(row, cx))
    }

    /// [`RowWriter::check`] for a row that may carry large values. The error shows them.
    pub(super) async fn check_carrying(
        &self,
        row: &[Datum],
        checks: &[(String, Expr)],
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        match cx.waiting(|cx| self.check(row, checks, cx)).await {
            Err(error)
                if violation::has_failing_row(&error) && large_values::has_carried(&self.layout, row) =>
            {
                let row = super::boxed(large_values::whole(&self.layout, row, cx)).await?;
                Err(violation::with_failing_row(error, self.table(), &row, cx))
            }
            checked => checked,
        }
    }

    /// The values of an index's expression keys.
    pub(crate) fn expression_values(
        index: &IndexLayout,
        row: &[Datum],
        eval: &EvalContext<'_>,
    ) -> Result<Vec<Datum>> {
        index.exprs.iter().map(|expr| expr.eval(row, eval)).collect()
    }

    /// The entry of a row in a secondary index, if the row satisfies its predicate.
    pub fn entry(index: &IndexLayout, row: &[Datum], eval: &EvalContext<'_>) -> Result<Option<Entry>> {
        if let Some(predicate) = &index.predicate
            && !predicate.eval_bool(row, eval)?
        {
            return Ok(None);
        }
        let layout = &index.layout;
        let wide;
        let row = if index.exprs.is_empty() {
            row
        } else {
            let mut all = row.to_vec();
            all.extend(Self::expression_values(index, row, eval)?);
            if let Some(codebook) = &index.codebook {
                catalog::push_cell_and_code(codebook, &mut all)?;
            }
            wide = all;
            &wide[..]
        };
        let unique = layout.unique_prefix.is_some_and(|prefix| {
            layout.key[..prefix as usize].iter().all(|k| !row[k.ordinal as usize].is_null())
        });
        let key = Key::from(layout.encode_key(row)?);
        let value = Bytes::from(layout.encode_value(row)?);
        Ok(Some(Entry { key, value, unique }))
    }

    /// Inserts rows. Unique keys are checked for all of them at once. The caller has called [`RowWriter::complete`]
    /// and [`RowWriter::check`] for each row.
    pub fn insert(&self, rows: &[&[Datum]], cx: &mut Cx<'_>) -> impl Future<Output = Result<()>> {
        self.insert_rows(rows, false, cx)
    }

    /// Gives a new row its place among the changes that a replication slot gets, if there is a slot.
    pub(super) fn note_insert(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        if !cx.tx.orders_changes(&self.layout.table) {
            return Ok(());
        }
        cx.tx.note_row(&self.layout.table, RowWrite::Insert(&self.layout.row_key(row)?))
    }

    /// `are_noted`: the caller has called [`RowWriter::note_insert`] for each row.
    pub(super) async fn insert_rows(
        &self,
        rows: &[&[Datum]],
        are_noted: bool,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        if let Some(tree) = &self.tree {
            return Box::pin(tree.insert(rows, cx)).await;
        }
        super::changed::require_same_layout(&self.layout.table, cx)?;
        let mut puts: Vec<(Key, Bytes)> = Vec::with_capacity(rows.len());
        // The unique keys: the position of the index (`None`: the primary one), of the row, and in `puts`.
        let mut uniques: Vec<(Option<usize>, usize, usize)> = Vec::with_capacity(rows.len());
        let (xmin, mut buffer) = (rows.first().map(|_| cx.session().written_xmin()), Vec::new());
        for (i, row) in rows.iter().enumerate() {
            if self.hidden_key.is_none() {
                uniques.push((None, i, puts.len()));
            }
            let key = self.layout.row_key(row)?;
            let value = row_value(&self.layout, row, xmin, &mut buffer)?;
            let (mut value, large) = large_values::divide(&self.layout, &key, value, cx)?;
            if cx.tx.reinserts(&key)? {
                value = catalog::reinserted(&value).into();
            }
            puts.push((key, value));
            puts.extend(large);
            for (at, index) in self.layout.secondary.iter().enumerate() {
                if index.state == IndexState::DeleteOnly {
                    continue;
                }
                let Some(entry) = cx.waiting(|cx| Self::entry(index, row, &cx.eval())).await? else {
                    continue;
                };
                if entry.unique {
                    uniques.push((Some(at), i, puts.len()));
                }
                puts.push((entry.key, entry.value));
            }
        }
        // One index after the other: ascending keys are checked faster.
        uniques.sort_unstable();
        let key = |&(.., put): &(Option<usize>, usize, usize)| &puts[put].0;
        let duplicate = if uniques.is_sorted_by(|a, b| key(a) < key(b)) {
            None
        } else {
            let mut seen: HashSet<&Key> = HashSet::default();
            seen.reserve(uniques.len());
            uniques
                .iter()
                .filter(|unique| !seen.insert(key(unique)))
                .map(|&(index, row, _)| (row, index))
                .min()
        };
        cx.require_home(&self.layout.table, puts.iter().map(|(key, _)| key), Access::Write)?;
        let mut checked = NewKeys::default();
        if self.is_regional() {
            let new = NewKeys {
                keys: uniques.iter().map(|unique| key(unique).clone()).collect(),
                sources: uniques.iter().map(|&(index, row, _)| KeySource { row, index }).collect(),
            };
            checked =
                super::boxed(regional_keys::twins_to_check(self, &new, rows, Origin::Insert, cx)).await?;
        }
        uniques.retain(|unique| unique.0.is_some() || self.may_be_taken(key(unique)));
        if !self.random.is_empty() {
            uniques.retain(|unique| !(self.has_random_key(unique.0) && cx.tx.assume_absent(key(unique))));
        }
        checked.keys.extend(uniques.iter().map(|unique| key(unique).clone()));
        checked.sources.extend(uniques.iter().map(|&(index, row, _)| KeySource { row, index }));
        if !checked.keys.is_empty() {
            claims::require_absent(self, &checked.keys, &checked.sources, rows, cx).await?;
        }
        if let Some((row, index)) = duplicate {
            return Err(cx.waiting(|cx| self.unique_violation(rows[row], index, cx)).await?);
        }
        if !self.layout.inverted.is_empty() {
            let changes = rows.iter().map(|row| (None, Some(*row))).collect();
            super::inverted::write_waiting(&self.layout, changes, cx).await?;
        }
        let is_filling = self.is_filling();
        if !is_filling && !are_noted && cx.tx.orders_changes(&self.layout.table) {
            rows.iter().try_for_each(|row| self.note_insert(row, cx))?;
        }
        for (key, value) in puts {
            cx.tx.put(key, value)?;
        }
        let change = if is_filling { RowChange::Copy } else { RowChange::Insert };
        cx.counters().changed(&self.layout.table, change, rows.len());
        if unique::is_needed(self.table()) {
            let rows = rows.iter().map(|row| (None, *row)).collect();
            super::boxed(unique::written(&self.layout, rows, is_filling, cx)).await?;
        }
        Ok(())
    }

    /// The error 23505 for a row and one of its indexes (a position in `layout.secondary`; `None`: the primary index).
    pub(crate) fn unique_violation(
        &self,
        row: &[Datum],
        index: Option<usize>,
        cx: &Cx<'_>,
    ) -> Result<datum::Error> {
        claims::duplicate(&self.layout, row, index, cx.session())
    }

    /// Deletes a row, its index entries and its large values.
    pub fn delete(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        if let Some(tree) = &self.tree {
            return tree.delete(row, cx);
        }
        self.delete_entries(row, cx)?;
        cx.counters().changed(&self.layout.table, RowChange::Delete, 1);
        Ok(())
    }

    /// [`RowWriter::delete`] for many rows.
    pub async fn delete_all(&self, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
        for row in rows {
            cx.waiting(|cx| match &self.tree {
                Some(tree) => tree.delete(row, cx),
                None => self.delete_entries(row, cx),
            })
            .await?;
        }
        if self.tree.is_none() {
            cx.counters().changed(&self.layout.table, RowChange::Delete, rows.len());
        }
        Ok(())
    }

    fn delete_entries(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        super::changed::require_same_layout(&self.layout.table, cx)?;
        self.check_replica_identity(KeyedChange::Delete, cx)?;
        let mut keys = vec![self.layout.row_key(row)?];
        cx.require_home(&self.layout.table, &keys, Access::Write)?;
        {
            let eval = cx.eval();
            for index in &self.layout.secondary {
                if !large_values::skips_index(&self.layout, index.position, row, None)?
                    && let Some(entry) = Self::entry(index, row, &eval)?
                {
                    keys.push(entry.key);
                }
            }
        }
        let large = large_values::keys_of(&self.layout, &keys[0], row, cx);
        keys.extend(large);
        super::inverted::write(&self.layout, std::iter::once((Some(row), None)), cx)?;
        if cx.tx.orders_changes(&self.layout.table) {
            cx.tx.note_row(&self.layout.table, RowWrite::Delete(&keys[0]))?;
        }
        keys.into_iter().try_for_each(|key| cx.tx.delete(key))
    }

    /// Updates rows; each pair is an old and a new row. Old keys are deleted before new ones are checked, so that rows
    /// can swap their keys.
    pub async fn update(&self, pairs: &[(&[Datum], &[Datum])], cx: &mut Cx<'_>) -> Result<()> {
        if let Some(tree) = &self.tree {
            return Box::pin(tree.update(pairs, cx)).await;
        }
        super::changed::require_same_layout(&self.layout.table, cx)?;
        if !pairs.is_empty() {
            self.check_replica_identity(KeyedChange::Update, cx)?;
        }
        let mut deletes: Vec<Key> = Vec::new();
        let mut puts: Vec<(Key, Bytes)> = Vec::new();
        let mut checks: Vec<(Key, usize, Option<usize>)> = Vec::new();
        let mut moved: BTreeSet<KeySource> = BTreeSet::new();
        let mut rekeyed: Vec<Key> = Vec::new();
        let mut moved_entries: Vec<Key> = Vec::new();
        let mut large = ValueChanges::default();
        // The rows that get other keys, with their positions in `puts`.
        let (mut in_place, mut moves) = (0, Vec::new());
        let (xmin, mut buffer) = (pairs.first().map(|_| cx.session().written_xmin()), Vec::new());
        {
            for (i, (old, new)) in pairs.iter().enumerate() {
                let written = puts.len() + deletes.len();
                let (old_key, new_key) = (self.layout.row_key(old)?, self.layout.row_key(new)?);
                let mut changes_key = old_key != new_key;
                buffer.clear();
                self.layout.primary.encode_update_into(new, &mut buffer)?;
                let value = with_xmin(&self.layout, xmin, &mut buffer);
                let mut value = large.add(&self.layout, (&old_key, *old), (&new_key, *new), value, cx)?;
                if changes_key {
                    moves.push((cx.tx.begin_move(&old_key, &new_key)?, puts.len()));
                    cx.tx.note_relocated(&old_key, &new_key)?;
                    moved.extend(
                        are_twins(old_key.as_bytes(), new_key.as_bytes())
                            .then_some(KeySource { row: i, index: None }),
                    );
                    deletes.push(old_key.clone());
                    checks.push((new_key.clone(), i, None));
                } else if cx.tx.has_reinserted(&old_key)? {
                    value = catalog::reinserted(&value).into();
                }
                if changes_key || !large.omits_row(&new_key) {
                    puts.push((new_key, value));
                }
                for (at, index) in self.layout.secondary.iter().enumerate() {
                    if large_values::skips_index(&self.layout, index.position, old, Some(*new))?
                        || (index.codebook.is_some() && self.keeps_code(index, old, new))
                    {
                        continue;
                    }
                    let before = cx.waiting(|cx| Self::entry(index, old, &cx.eval())).await?;
                    let after = cx.waiting(|cx| Self::entry(index, new, &cx.eval())).await?;
                    let same_key = match (&before, &after) {
                        (Some(before), Some(after)) => before.key == after.key,
                        _ => false,
                    };
                    changes_key |= !same_key && is_key_index(&self.layout.table.indexes[index.position]);
                    if let Some(before) = &before
                        && !same_key
                    {
                        deletes.push(before.key.clone());
                    }
                    let Some(after) = after else { continue };
                    if index.state == IndexState::DeleteOnly {
                        continue;
                    }
                    if same_key && before.as_ref().is_some_and(|before| before.value == after.value) {
                        // A write-only index may not have the entry yet.
                        if index.state == IndexState::Public {
                            continue;
                        }
                    } else if !same_key && after.unique {
                        let twin =
                            before.filter(|before| are_twins(before.key.as_bytes(), after.key.as_bytes()));
                        if let Some(twin) = twin {
                            moved.insert(KeySource { row: i, index: Some(at) });
                            moved_entries.push(twin.key);
                        }
                        checks.push((after.key.clone(), i, Some(at)));
                    }
                    puts.push((after.key, after.value));
                }
                rekeyed.extend(changes_key.then_some(old_key));
                in_place +=
                    usize::from(puts.len() + deletes.len() == written + 1 && self.layout.inverted.is_empty());
            }
        }
        if !rekeyed.is_empty() {
            super::boxed(key_locks::lock(&self.layout.table, rekeyed, cx)).await?;
        }
        // No action of a foreign key locks them, because their values stay.
        if !moved_entries.is_empty() && !self.layout.table.referenced_by.is_empty() {
            super::boxed(claims::lock_removed_targets(moved_entries, cx)).await?;
        }
        if !self.layout.inverted.is_empty() {
            let changes = pairs.iter().map(|(old, new)| (Some(*old), Some(*new))).collect();
            super::inverted::write_waiting(&self.layout, changes, cx).await?;
        }
        if cx.tx.orders_changes(&self.layout.table) {
            super::boxed(super::update_order::note_updates(&self.layout, pairs, !deletes.is_empty(), cx))
                .await?;
        }
        cx.require_home(&self.layout.table, puts.iter().map(|(key, _)| key), Access::Write)?;
        for key in deletes {
            cx.tx.delete(key)?;
        }
        if !checks.is_empty() {
            let rows: Vec<&[Datum]> = pairs.iter().map(|(_, new)| *new).collect();
            super::boxed(self.check_changed_keys(&checks, &rows, &moved, cx)).await?;
        }
        if !large.is_empty() {
            super::boxed(large.write(cx)).await?;
        }
        put_updated(puts, moves, cx)?;
        cx.counters().changed(&self.layout.table, RowChange::Update(in_place), pairs.len());
        if unique::is_needed(self.table()) {
            let rows = pairs.iter().map(|(old, new)| (Some(*old), *new)).collect();
            super::boxed(unique::written(&self.layout, rows, false, cx)).await?;
        }
        Ok(())
    }

    /// Whether an update leaves all that the entry of a vector index depends on. That saves computing it twice.
    fn keeps_code(&self, index: &IndexLayout, old: &[Datum], new: &[Datum]) -> bool {
        let stays = |at: &usize| super::foreign_keys::are_identical(&old[*at..=*at], &new[*at..=*at]);
        let inputs = self.layout.index_inputs(&self.layout.table.indexes[index.position]);
        self.layout.key_ordinals.iter().all(stays)
            && (inputs.iter().all(stays) || planted::on(Bug::UpdateKeepsOldCell))
    }

    /// Checks the new unique keys of updated rows. Each comes with the positions of its row and of its index.
    async fn check_changed_keys(
        &self,
        checks: &[(Key, usize, Option<usize>)],
        rows: &[&[Datum]],
        moved: &BTreeSet<KeySource>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let mut new = NewKeys {
            keys: checks.iter().map(|(key, ..)| key.clone()).collect(),
            sources: checks.iter().map(|&(_, row, index)| KeySource { row, index }).collect(),
        };
        if self.is_regional() {
            let twins =
                super::boxed(regional_keys::twins_to_check(self, &new, rows, Origin::Update { moved }, cx))
                    .await?;
            new.keys.extend(twins.keys);
            new.sources.extend(twins.sources);
        }
        claims::require_absent(self, &new.keys, &new.sources, rows, cx).await?;
        let mut seen: HashSet<&Key> = HashSet::default();
        let Some(&(_, row, index)) = checks.iter().find(|(key, ..)| !seen.insert(key)) else { return Ok(()) };
        Err(cx.waiting(|cx| self.unique_violation(rows[row], index, cx)).await?)
    }
}
