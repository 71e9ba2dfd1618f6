//! [`StatementOrder`]: a transaction notes the order of its changes while its database has a replication slot.
//!
//! Each change has a *step*. Changes of ever greater keys of one table form a *run*, which has one step and one note.
//! The run with step 0 needs none.
//!
//! ```text
//!   INSERT INTO a VALUES (1), (2)      step 0
//!   INSERT INTO b VALUES (7), (8)      step 1     a note at b/7
//!   DELETE FROM a WHERE k = 1          step 2     a note at a/1, with the inserted value
//! ```
//! Notes are writes, so a rollback takes them back. docs/internals/statement-order.md has the invariants SO1 to SO5.

use std::collections::BTreeSet;

use base::map::HashMap;
use base::{Key, Span};
use catalog::streams::notes::{self, Message};
use catalog::streams::{CatalogNote, Role, RowNote, TruncateNote};
use catalog::{ChangeOrder, DescriptorId, Snapshot, TableDescriptor, keys};
use datum::Result;
use datum::apart::{self, Part};

use super::Tx;
use crate::basics::error::from_txn;
use crate::basics::planted::{self, Bug};

/// What a transaction must remember to write its next note.
#[derive(Default)]
pub(crate) struct StatementOrder {
    /// Decided before its first change.
    is_noted: Option<bool>,
    next_step: u64,
    /// For each storage, a key above which it has written no row.
    greatest_keys: HashMap<u32, Key>,
    /// The run of its last change.
    run: Option<Run>,
    /// The catalogs that it has noted, oldest first. A rollback may have taken back the last ones.
    stages: Vec<Stage>,
}

/// A run goes on while all of these stay the same.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Run {
    storage: u32,
    written_descriptors: usize,
    rollbacks: u64,
}

/// The catalog between two DDL statements.
struct Stage {
    /// The key of the note with its descriptors.
    note: Key,
    /// How many of [`Tx::written_descriptors`] it covers.
    written_descriptors: usize,
    /// The key of the note for each table whose rows have changed in it.
    tables: HashMap<DescriptorId, Key>,
}

/// What a statement does to a row.
#[derive(Clone, Copy)]
pub enum RowWrite<'a> {
    Insert(&'a Key),
    Update {
        from: &'a Key,
        to: &'a Key,
    },
    Delete(&'a Key),
    /// The transaction's first write of the row, which its commit computes (SO5).
    DeferredUpdate(&'a Key),
    /// The halves of an update that is split (N5).
    SplitDelete(&'a Key),
    SplitInsert(&'a Key),
}

impl StatementOrder {
    /// The transaction copies rows into this storage. Each change there needs a note, to be told from the copies.
    pub(super) fn forbid_runs(&mut self, storage: u32) {
        self.greatest_keys.insert(storage, Key::MAX);
    }

    fn take_step(&mut self) -> u64 {
        self.run = None;
        self.next_step += 1;
        self.next_step - 1
    }

    /// Returns whether the key lies above all earlier ones of its storage.
    fn raise_greatest(&mut self, storage: u32, key: &Key) -> bool {
        let greatest = self.greatest_keys.entry(storage).or_insert(Key::MIN);
        let is_greater = *key > *greatest;
        if is_greater {
            greatest.clone_from(key);
        }
        is_greater
    }
}

impl Tx {
    /// Whether each change of this table's rows must be passed to [`Tx::note_row`]. If the reason against it is that the
    /// database has no slot, the commit validates that (SO1).
    pub fn orders_changes(&mut self, table: &TableDescriptor) -> bool {
        if self.order.is_noted == Some(false) || !self.catalog.is_publishable(table) {
            return false;
        }
        if self.order.is_noted.is_none() {
            let is_noted = self.may_have_slots(table.database);
            if !is_noted {
                let marker = Span::point(keys::change_order_marker(table.database));
                self.txn.add_read_with(marker, &self.stored.version);
            }
            self.order.is_noted = Some(is_noted);
        }
        self.has_ordered_changes()
    }

    /// Whether it notes its changes. Its commit must then have all its writes, also those to dropped storage.
    pub fn has_ordered_changes(&self) -> bool {
        self.order.is_noted == Some(true)
    }

    /// The marker is validated from the snapshot on, so `false` must hold there. `true` is always safe.
    fn may_have_slots(&self, database: DescriptorId) -> bool {
        let has_slots = |catalog: &Snapshot| catalog.change_order(database) != ChangeOrder::Net;
        if has_slots(self.committed_catalog()) || has_slots(&self.stored.latest()) {
            return true;
        }
        self.has_moved() && self.stored.known_at(self.read_ts()).is_none_or(|catalog| has_slots(&catalog))
    }

    /// Notes the next change, before the row is written (SO2). [`Tx::orders_changes`] has returned `true`.
    pub fn note_row(&mut self, table: &TableDescriptor, write: RowWrite<'_>) -> Result<()> {
        let (key, mut role) = match write {
            RowWrite::Update { from, to } if from != to => (from, Role::OldKey),
            RowWrite::SplitDelete(key) | RowWrite::SplitInsert(key) => (key, Role::Half),
            RowWrite::Insert(key)
            | RowWrite::Update { from: key, .. }
            | RowWrite::Delete(key)
            | RowWrite::DeferredUpdate(key) => (key, Role::Whole),
        };
        let storage = table.storage_id;
        let rollbacks = if planted::on(Bug::RunOutlastsRollback) { 0 } else { self.writes.rollbacks };
        let run = Run { storage, written_descriptors: self.written_descriptors().len(), rollbacks };
        let is_greatest = self.order.raise_greatest(storage, key);
        if is_greatest && role == Role::Whole {
            if self.order.run == Some(run) {
                return Ok(());
            }
            role = Role::FirstOfRun;
        }
        self.note_catalog(table)?;
        let step = self.order.take_step();
        if role == Role::FirstOfRun {
            self.order.run = Some(run);
            if step == 0 {
                return Ok(());
            }
        }
        let is_first_write = is_greatest
            || matches!(write, RowWrite::DeferredUpdate(_))
            || planted::on(Bug::NoteWithoutOverwrittenValue);
        let own = match if is_first_write { None } else { self.own_write(key)? } {
            Some(Some(row)) => Some(Some(self.with_own_values(key, row)?)),
            own => own,
        };
        // A batch is noted before it is written, so the buffer may still have the row that gives up this key.
        let is_free = matches!(write, RowWrite::SplitInsert(_));
        let overwritten = own.as_ref().map(|value| value.as_deref().filter(|_| !is_free));
        let time = self.read_ts().wall;
        self.write_note(RowNote { step, role, overwritten }.keys(key, time))?;
        if let (Role::OldKey, RowWrite::Update { to, .. }) = (role, write) {
            self.order.raise_greatest(storage, to);
            let overwritten = self.own_write(to)?.map(|_| None);
            self.write_note(RowNote { step, role: Role::NewKey, overwritten }.keys(to, time))?;
        }
        Ok(())
    }

    /// Notes a TRUNCATE, before its tables get their new storage.
    pub fn note_truncate(&mut self, mut note: TruncateNote) -> Result<()> {
        let catalog = self.catalog.clone();
        let mut database = None;
        for id in std::mem::take(&mut note.tables) {
            if let Some(table) = catalog.table_by_id(id)
                && self.orders_changes(table)
            {
                self.note_catalog(table)?;
                note.tables.push(id);
                database = Some(table.database);
            }
        }
        let Some(database) = database else { return Ok(()) };
        let step = self.order.take_step();
        self.write_note(note.keys(database, self.txn.id(), step))
    }

    /// Writes a transactional message as the next step.
    pub fn emit_message(&mut self, database: DescriptorId, message: &Message) -> Result<()> {
        let step = self.order.take_step();
        message.keys(database, self.txn.id(), step).into_iter().try_for_each(|key| self.delete(key))
    }

    /// Before the commit: notes that a subscription has received its changes from elsewhere.
    pub fn note_origin(&mut self, database: DescriptorId, subscription: u32) -> Result<()> {
        if !self.has_ordered_changes() {
            return Ok(());
        }
        self.write_note(vec![notes::origin(database, subscription)])
    }

    /// SO3: after DDL, tells readers the descriptors of this moment, and that they must read the table's storage.
    fn note_catalog(&mut self, table: &TableDescriptor) -> Result<()> {
        if !self.has_shared_ddl() || planted::on(Bug::StepWithoutCatalog) {
            return Ok(());
        }
        while let Some(note) = self.order.stages.last().map(|stage| stage.note.clone())
            && self.own_write(&note)?.is_none()
        {
            self.order.stages.pop();
        }
        let written = self.written_descriptors();
        let covered = self.order.stages.last().map_or(0, |stage| stage.written_descriptors);
        let ids: BTreeSet<DescriptorId> =
            written.iter().skip(covered).copied().filter(|id| self.has_shared_change(*id)).collect();
        let written_descriptors = written.len();
        if ids.is_empty()
            && let Some(stage) = self.order.stages.last_mut()
        {
            stage.written_descriptors = written_descriptors;
            if let Some(note) = stage.tables.get(&table.id).cloned()
                && self.own_write(&note)?.is_some()
            {
                return Ok(());
            }
        }
        let noted = |id: DescriptorId| self.catalog.get(id).map(|it| self.stored.without_codebooks(it));
        let descriptors = ids.iter().map(|id| (*id, noted(*id))).collect();
        let step = self.order.take_step();
        let parts = CatalogNote { table: table.id, descriptors }.keys(table.database, self.txn.id(), step)?;
        let note = parts.first().cloned().unwrap_or_default();
        if !ids.is_empty() {
            let tables = HashMap::default();
            self.order.stages.push(Stage { note: note.clone(), written_descriptors, tables });
        }
        if let Some(stage) = self.order.stages.last_mut() {
            stage.tables.insert(table.id, note);
        }
        self.write_note(parts)
    }

    /// LV6: a row with the large values that the transaction has written, because they may never commit. It has not
    /// changed the others, so a reader finds them below the commit.
    fn with_own_values(&mut self, key: &Key, row: bytes::Bytes) -> Result<bytes::Bytes> {
        if !apart::has_references(&row) || planted::on(Bug::NoteWithoutLargeValue) {
            return Ok(row);
        }
        let mut values = Vec::new();
        for (column, _) in apart::references(&row)? {
            values.push(self.own_write(&apart::key(key.as_bytes(), column))?.flatten());
        }
        let mut values = values.iter();
        let joined = apart::join(&row, |_, _| match values.next() {
            Some(Some(value)) => Part::Fetched(Some(&value[..])),
            _ => Part::Left,
        })?;
        Ok(joined.into())
    }

    fn own_write(&mut self, key: &Key) -> Result<Option<Option<bytes::Bytes>>> {
        self.txn.own_write(key).map_err(|error| from_txn(&error))
    }

    /// Notes do not count as writes of rows.
    fn write_note(&mut self, parts: Vec<Key>) -> Result<()> {
        parts.into_iter().try_for_each(|key| self.txn.delete(key)).map_err(|error| from_txn(&error))
    }
}
