//! [`TreeWriter`]: writes the rows of a table with partitions or children.
//!
//! Statements see rows of the tree ([`TableDescriptor::tree`]): the parent's columns, then the table that stores the
//! row, its key there, and the whole row there. This converts them to rows of that table, and passes them to its
//! [`RowWriter`]. So each table enforces its own constraints and foreign keys.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::Key;
use base::map::{HashMap, HashSet};
use catalog::{DescriptorId, IndexId, TREE_COLUMNS, TableDescriptor, TriggerEvent, TriggerMode};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::corrupt;
use exec_state::basics::expressions::checks_of;
use exec_state::transaction::deferred::RemovedKey;
use exec_state::transaction::table_locks::Mode;
use parking_lot::Mutex;
use sql::plan::{OnConflict, RowLock};
use sql_eval::Expr;

use super::routing::{self, PartitionConstraint, Router};
use super::{RowWriter, foreign_keys, key_locks, late_locks};
use crate::Cx;

/// Writes rows of a tree.
pub(crate) struct TreeWriter {
    pub tree: Arc<TableDescriptor>,
    /// The position of the first column that the tree adds.
    added: usize,
    /// For a partitioned table.
    router: Option<Router>,
    constraint: PartitionConstraint,
    /// The statement has locked these.
    members: Mutex<HashMap<DescriptorId, Arc<Member>>>,
    /// It has locked all others too.
    pub has_all_locks: bool,
    /// Its caller fires the row triggers of the members. Otherwise the plan has seen none.
    pub fires_triggers: bool,
}

/// A table of the tree that stores rows.
pub(super) struct Member {
    pub writer: RowWriter,
    /// For each of its columns, the position in the tree, if the parent has it.
    sources: Vec<Option<usize>>,
    checks: Vec<(String, Expr)>,
    /// The generated columns that the parent does not compute.
    generated: Vec<(usize, Expr)>,
    /// The statement has the locks for ON CONFLICT DO UPDATE.
    may_upsert: AtomicBool,
}

/// A stored row before and after an update, each with its table.
struct Update<'r> {
    from: Arc<Member>,
    old: &'r [Datum],
    to: Arc<Member>,
    new: Vec<Datum>,
}

impl Update<'_> {
    fn moves(&self) -> bool {
        !Arc::ptr_eq(&self.from, &self.to)
    }
}

/// Changes for several tables, in the order in which the tables appeared.
struct ChangesByTable<T>(Vec<(Arc<Member>, Vec<T>)>);

impl<T> ChangesByTable<T> {
    fn push(&mut self, member: &Arc<Member>, item: T) {
        match self.0.iter_mut().rev().find(|(known, _)| Arc::ptr_eq(known, member)) {
            Some((_, items)) => items.push(item),
            None => self.0.push((member.clone(), vec![item])),
        }
    }
}

impl TreeWriter {
    pub fn new(tree: &Arc<TableDescriptor>, cx: &Cx<'_>) -> Result<TreeWriter> {
        Ok(TreeWriter {
            tree: tree.clone(),
            added: tree.columns.len().saturating_sub(TREE_COLUMNS),
            router: tree.is_partitioned().then(|| Router::new(tree)),
            constraint: PartitionConstraint::new(tree, &cx.session().catalog)?,
            members: Mutex::default(),
            has_all_locks: false,
            fires_triggers: false,
        })
    }

    fn member(&self, id: DescriptorId, cx: &Cx<'_>) -> Result<Arc<Member>> {
        if let Some(member) = self.members.lock().get(&id) {
            return Ok(member.clone());
        }
        let catalog = &cx.session().catalog;
        let table =
            catalog.snapshot.table_by_id(id).ok_or_else(|| corrupt("a child table does not exist"))?;
        let source = |column: &catalog::ColumnDescriptor| {
            self.tree.column_named(&column.name).filter(|_| !column.hidden)
        };
        let sources: Vec<Option<usize>> = table.columns.iter().map(source).collect();
        let mut generated = sql::bind_generated(table, catalog)?;
        generated.retain(|(at, _)| {
            let above = sources[*at].and_then(|source| self.tree.columns.get(source));
            above.is_none_or(|own| own.generated != table.columns[*at].generated)
        });
        let (writer, checks) = (RowWriter::new(table, cx)?, checks_of(table, catalog)?);
        let member =
            Arc::new(Member { writer, sources, checks, generated, may_upsert: AtomicBool::new(false) });
        self.members.lock().insert(id, member.clone());
        Ok(member)
    }

    /// The table that a row names; the parent for a new row.
    fn named_table(&self, row: &[Datum]) -> DescriptorId {
        match row.get(self.added) {
            Some(Datum::Oid(id)) => DescriptorId(*id),
            _ => self.tree.id,
        }
    }

    /// The table and the stored row that a row of a scan comes from.
    pub(super) fn source<'r>(&self, row: &'r [Datum], cx: &Cx<'_>) -> Result<(Arc<Member>, &'r [Datum])> {
        match row.get(self.added + 2) {
            Some(Datum::Record(stored)) => Ok((self.member(self.named_table(row), cx)?, &stored.fields)),
            _ => Err(Error::internal("a row to be changed does not come from a table")),
        }
    }

    /// The table in which a new row has to be stored. Unless [`TreeWriter::lock_destination`] has seen the row, this may
    /// fail with 40001.
    pub(super) fn destination(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Arc<Member>> {
        let Some(router) = &self.router else { return self.member(self.named_table(row), cx) };
        self.constraint.check(&self.tree, row, cx)?;
        let partition = router.route(row, cx)?;
        if let Some(member) = self.members.lock().get(&partition.id) {
            return Ok(member.clone());
        }
        if !self.has_all_locks && !late_locks::are_held(self.tree.id, &partition, Mode::RowExclusive, cx) {
            return Err(serialization_failure().detail("A partition was added while the statement ran."));
        }
        self.check_triggers(&partition, TriggerEvent::Insert)?;
        self.member(partition.id, cx)
    }

    /// Locks the partition of a new row (K16). If there is none, [`TreeWriter::check`] gives the error.
    pub(super) async fn lock_destination(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        let Some(router) = &self.router else { return Ok(()) };
        if cx.guess(|cx| self.destination(row, cx)).is_some() {
            return Ok(());
        }
        let lowest = late_locks::route(router, row, Mode::RowExclusive, cx).await?;
        let Some(partition) = lowest.filter(|table| !table.is_partitioned()) else { return Ok(()) };
        self.check_triggers(&partition, TriggerEvent::Insert)?;
        self.member(partition.id, cx).map(drop)
    }

    /// Returns 40001 if a partition has got a trigger before its late lock, and the plan writes in batches.
    fn check_triggers(&self, partition: &TableDescriptor, event: TriggerEvent) -> Result<()> {
        let mut enabled = partition.triggers.list.iter().filter(|it| it.mode != TriggerMode::Disabled);
        if self.fires_triggers || !enabled.any(|it| it.for_each_row && it.events.contains(&event)) {
            return Ok(());
        }
        Err(serialization_failure().detail("A partition has got a trigger while the statement ran."))
    }

    /// The primary key of the stored row.
    pub fn key(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Key> {
        let (member, stored) = self.source(row, cx)?;
        member.writer.layout.row_key(stored)
    }

    /// Makes a new row name the table that will store it. Returns `false` if there is none, or it is not locked yet.
    pub fn complete(&self, row: &mut [Datum], cx: &Cx<'_>) -> bool {
        let Ok(member) = self.destination(row, cx) else { return false };
        let stored = member.values(row, self.carried(&member, row), cx);
        self.adopt(&member, stored, row);
        true
    }

    /// The table that a complete row names, if it generates columns that the parent does not.
    pub(super) fn generating(&self, row: &[Datum]) -> Option<Arc<Member>> {
        self.members.lock().get(&self.named_table(row)).filter(|member| !member.generated.is_empty()).cloned()
    }

    /// Makes a row of the tree stand for a stored row.
    pub(super) fn adopt(&self, member: &Member, stored: Vec<Datum>, row: &mut [Datum]) {
        let table = member.table();
        let values: Vec<_> = member
            .sources
            .iter()
            .zip(&stored)
            .filter_map(|(at, value)| Some(((*at)?, value.clone())))
            .collect();
        let record = Datum::record(stored, table.columns.iter().map(|column| column.ty.ty).collect());
        for (at, value) in
            values.into_iter().chain([(self.added, Datum::Oid(table.id.0)), (self.added + 2, record)])
        {
            if let Some(place) = row.get_mut(at) {
                *place = value;
            }
        }
    }

    /// The row of the tree for a row that one of its tables stores.
    pub(super) fn row_of(&self, table: DescriptorId, stored: Vec<Datum>, cx: &Cx<'_>) -> Result<Vec<Datum>> {
        let mut row = vec![Datum::Null; self.tree.columns.len()];
        self.adopt(&*self.member(table, cx)?, stored, &mut row);
        Ok(row)
    }

    /// The stored row that a row of the tree carries, if that is one of this table.
    fn carried<'r>(&self, member: &Member, row: &'r [Datum]) -> Option<&'r [Datum]> {
        match row.get(self.added + 2) {
            Some(Datum::Record(stored)) if self.named_table(row) == member.table().id => Some(&stored.fields),
            _ => None,
        }
    }

    /// A new row of the tree as the row that a table stores.
    pub(super) fn stored(&self, member: &Member, row: &[Datum], cx: &Cx<'_>) -> Result<Vec<Datum>> {
        let mut out = member.values(row, self.carried(member, row), cx);
        for (at, expr) in &member.generated {
            let value = expr.eval(&out, &cx.eval())?;
            if let Some(place) = out.get_mut(*at) {
                *place = value;
            }
        }
        Ok(out)
    }

    /// Checks the constraints of the table that a new row belongs to. An error shows the row as the statement sees it.
    pub fn check(&self, row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        let member = self.destination(row, cx)?;
        member.writer.check(&self.stored(&member, row, cx)?, &member.checks, cx).map_err(|mut error| {
            if !matches!(error.code(), sqlstate::NOT_NULL_VIOLATION | sqlstate::CHECK_VIOLATION) {
                return error;
            }
            error.fields_mut().detail = None;
            super::violation::with_failing_row(error, &self.tree, row, cx)
        })
    }

    pub async fn insert(&self, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
        let mut inserted = ChangesByTable(Vec::new());
        for row in rows {
            let member = self.destination(row, cx)?;
            let stored = cx.waiting(|cx| self.stored(&member, row, cx)).await?;
            // A slot gets the rows in this order, although each table writes its own in one batch.
            member.writer.note_insert(&stored, cx)?;
            inserted.push(&member, stored);
        }
        insert_all(inserted, true, cx).await
    }

    pub fn delete(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        let (member, stored) = self.source(row, cx)?;
        member.delete(stored, None, cx)
    }

    /// A row whose new key belongs to another partition is deleted, and inserted there.
    pub async fn update(&self, pairs: &[(&[Datum], &[Datum])], cx: &mut Cx<'_>) -> Result<()> {
        let mut changes = Vec::with_capacity(pairs.len());
        for (old, new) in pairs {
            let ((from, old), to) = (self.source(old, cx)?, self.destination(new, cx)?);
            let new = cx.waiting(|cx| self.stored(&to, new, cx)).await?;
            changes.push(Update { from, old, to, new });
        }
        let moving = changes.iter().filter(|it| it.moves()).map(|it| it.from.writer.layout.row_key(it.old));
        let moving = moving.collect::<Result<Vec<Key>>>()?;
        key_locks::lock(&self.tree, moving, cx).await?;
        let keeps_order = changes.iter().any(|it| it.moves() && cx.tx.orders_changes(it.from.table()))
            && are_independent(&changes)?;
        let (mut updated, mut moved) = (ChangesByTable(Vec::new()), ChangesByTable(Vec::new()));
        let mut under_way = Vec::new();
        for change in changes {
            let moves = change.moves();
            let Update { from, old, to, new } = change;
            if !moves {
                updated.push(&to, (old, new));
                continue;
            }
            if keeps_order {
                update_all(ChangesByTable(std::mem::take(&mut updated.0)), cx).await?;
            }
            under_way
                .push(cx.tx.begin_move(&from.writer.layout.row_key(old)?, &to.writer.layout.row_key(&new)?)?);
            cx.waiting(|cx| from.delete(old, Some((to.table(), &new)), cx)).await?;
            if keeps_order {
                to.writer.note_insert(&new, cx)?;
            }
            moved.push(&to, new);
        }
        update_all(updated, cx).await?;
        insert_all(moved, keeps_order, cx).await?;
        under_way.into_iter().try_for_each(|moved| cx.tx.end_move(moved))
    }

    /// The row of a partition that a proposed row conflicts with: see [`super::insert::conflicting_row`].
    pub fn conflicting_row<'a>(
        &'a self,
        row: &'a [Datum],
        conflict: &'a OnConflict,
        lock: RowLock,
        cx: &'a mut Cx<'_>,
    ) -> proto::BoxFuture<'a, Result<Option<Vec<Datum>>>> {
        Box::pin(async move {
            let member = self.destination(row, cx)?;
            if matches!(conflict, OnConflict::Update { .. }) && !member.may_upsert.load(Ordering::Relaxed) {
                self.check_triggers(member.table(), TriggerEvent::Update)?;
                late_locks::lock_referencing(self.tree.id, member.table(), cx).await?;
                member.may_upsert.store(true, Ordering::Relaxed);
            }
            let conflict = match conflict {
                OnConflict::Nothing(index) => {
                    OnConflict::Nothing(index.map(|index| self.index_in(&member, index, cx)).transpose()?)
                }
                OnConflict::Update { index, .. } => OnConflict::Update {
                    index: self.index_in(&member, *index, cx)?,
                    set: Vec::new(),
                    filter: None,
                },
            };
            let stored = cx.waiting(|cx| self.stored(&member, row, cx)).await?;
            let found = super::insert::conflicting_row(&member.writer, &stored, &conflict, lock, cx).await?;
            Ok(found.map(|found| {
                let mut old = row.to_vec();
                self.adopt(&member, found, &mut old);
                old
            }))
        })
    }

    /// Returns 0A000 if ON CONFLICT DO UPDATE has made a row that belongs to another partition.
    pub fn refuse_move(&self, new: &[Datum], cx: &Cx<'_>) -> Result<()> {
        if self.destination(new, cx).is_ok_and(|member| member.table().id == self.named_table(new)) {
            return Ok(());
        }
        Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "invalid ON UPDATE specification")
            .detail("The result tuple would appear in a different partition than the original tuple."))
    }

    /// A partition's part of an index of the tree.
    pub(super) fn index_in(&self, member: &Member, index: IndexId, cx: &Cx<'_>) -> Result<IndexId> {
        let (snapshot, table) = (&cx.session().catalog.snapshot, member.table());
        let wanted = self.tree.index(index).map(|index| index.oid);
        let is_part = |own: &&catalog::IndexDescriptor| {
            let path = std::iter::once(table).chain(snapshot.partitioned_ancestors(table));
            let mut below = path.take_while(|table| table.id != self.tree.id);
            below.try_fold(own.oid, |oid, table| table.inheritance.parent_of(oid)) == wanted
        };
        table.indexes.iter().find(is_part).map(|index| index.id).ok_or_else(|| {
            let message = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
            Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message)
        })
    }
}

impl Member {
    pub(super) fn table(&self) -> &Arc<TableDescriptor> {
        self.writer.table()
    }

    /// A row of the tree as a row of this table. Columns that the parent lacks come from the `old` row.
    pub(super) fn values(&self, row: &[Datum], old: Option<&[Datum]>, cx: &Cx<'_>) -> Vec<Datum> {
        let value = |(at, source): (usize, &Option<usize>)| match source {
            Some(source) => row.get(*source),
            None => old?.get(at),
        };
        let mut out: Vec<Datum> =
            self.sources.iter().enumerate().map(|place| value(place).cloned().unwrap_or_default()).collect();
        self.writer.complete(&mut out, cx);
        out
    }

    /// Deletes a row. `new` is the partition that it moves to, and the row there.
    fn delete(
        &self,
        row: &[Datum],
        new: Option<(&TableDescriptor, &[Datum])>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        self.writer.delete(row, cx)?;
        if crate::triggers::is_replica(cx) {
            return Ok(());
        }
        if !self.table().referenced_by.is_empty() && !self.table().triggers.keys_disabled {
            cx.state.triggers.gone.push(RemovedKey {
                table: self.table().clone(),
                old: row.to_vec(),
                new: None,
            });
        }
        routing::note_change(self.table(), row, new, cx)
    }
}

/// Whether no row can take a unique value that another one gives up. Otherwise a slot must get the deletes first (N5).
fn are_independent(changes: &[Update<'_>]) -> Result<bool> {
    let sources: HashSet<DescriptorId> = changes.iter().map(|it| it.from.table().id).collect();
    let old_keys = changes.iter().map(|it| it.from.writer.layout.row_key(it.old));
    let old_keys: Vec<Key> = old_keys.collect::<Result<_>>()?;
    let given_up: HashSet<&Key> = old_keys.iter().collect();
    for (change, old_key) in changes.iter().zip(&old_keys) {
        let (table, key) = (change.to.table(), change.to.writer.layout.row_key(&change.new)?);
        let has_other_keys = table.indexes.iter().skip(1).any(|index| index.unique || index.is_exclusion());
        if (key != *old_key && given_up.contains(&key)) || (has_other_keys && sources.contains(&table.id)) {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn update_all(rows: ChangesByTable<(&[Datum], Vec<Datum>)>, cx: &mut Cx<'_>) -> Result<()> {
    for (member, pairs) in rows.0 {
        let pairs: Vec<(&[Datum], &[Datum])> =
            pairs.iter().map(|(old, new)| (*old, new.as_slice())).collect();
        member.writer.update(&pairs, cx).await?;
        foreign_keys::updated(member.table(), &pairs, cx).await?;
    }
    Ok(())
}

async fn insert_all(rows: ChangesByTable<Vec<Datum>>, are_noted: bool, cx: &mut Cx<'_>) -> Result<()> {
    for (member, rows) in rows.0 {
        let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
        member.writer.insert_rows(&rows, are_noted, cx).await?;
        foreign_keys::inserted(member.table(), &rows, cx).await?;
    }
    Ok(())
}
