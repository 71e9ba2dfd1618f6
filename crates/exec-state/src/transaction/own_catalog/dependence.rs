//! [`Dependence`]: how much of a descriptor a transaction relies on, and how its commit validates that (RC7).
//!
//! A serializable transaction validates the descriptor's own key, so each change conflicts with it. Under READ COMMITTED
//! a retry seldom gives the same results, so a COMMENT must not conflict. Such a transaction validates a *marker*
//! instead: a key that never has a value, and that DDL deletes if it breaks that kind of dependence.

use base::map::HashMap;
use base::{Key, Span};
use catalog::{DescriptorId, RelationKind, keys};
use datum::Result;
use sql::plan::Query;

use crate::transaction::Tx;
use crate::transaction::table_locks::{ReachedTables, WeakLocks};

/// What a transaction has done with an object. Each variant includes those before it. The numbers are part of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dependence {
    /// It has read values of a table, and may write what it has computed from them.
    Read = 0,
    /// It has guards on keys of the table: it has locked rows, or checked a foreign key.
    Lookup = 1,
    /// It has written rows of the table, or used another kind of object for a write.
    Write = 2,
    /// The same, as a role whose privileges are checked. Its write must not commit after a REVOKE.
    Granted = 3,
    /// It relies on the whole descriptor.
    Whole = 4,
}

impl Dependence {
    fn key(self, id: DescriptorId) -> Key {
        match self {
            Dependence::Whole => keys::descriptor(id),
            _ => keys::change_marker(id, self as u8),
        }
    }
}

/// What a transaction relies on in the catalog.
#[derive(Default)]
pub(crate) struct Dependences {
    /// The objects that statements have used, and how much of each the commit validates. `None` after a rollback.
    pub planned: HashMap<DescriptorId, Option<Dependence>>,
    /// What was added within savepoints.
    pub undoable: Vec<Undoable>,
    /// It writes as a role whose privileges are checked: see [`Dependence::Granted`].
    needs_grants: bool,
}

/// A read of the catalog that ends with the table lock of its statement.
pub(crate) enum Undoable {
    Marker {
        id: DescriptorId,
        added: Dependence,
        before: Option<Dependence>,
    },
    /// The spans in which barriers against writers of a table lie (K5).
    Guard(u32, [Span; 2]),
}

/// The objects that a plan names, and the partitions and children that it reaches.
fn used_by(query: &Query) -> impl Iterator<Item = DescriptorId> {
    query.depends_on.iter().map(|(id, _)| *id).chain(query.partitions.tables.iter().copied())
}

impl Tx {
    /// Makes the commit validate the descriptors that a statement depends on: those of its plan, and those of the
    /// tables that it reaches.
    pub fn add_statement_reads(&mut self, query: &Query, reached: &ReachedTables) {
        if !self.txn.validates_statement() {
            return self.add_plan_markers(query, reached);
        }
        let unscanned = &query.partitions.unscanned;
        let used = used_by(query).filter(|id| !unscanned.contains(id));
        used.for_each(|id| self.depend_on(id, Dependence::Write));
        self.depend_on_reached(reached, |id| unscanned.contains(&id));
    }

    /// The same for COPY FROM.
    pub fn add_copy_reads(&mut self, weak: &WeakLocks) {
        self.depend_on_reached(weak.reached(), |id| weak.routes_in(id));
    }

    fn add_plan_markers(&mut self, query: &Query, reached: &ReachedTables) {
        self.dependences.needs_grants |=
            query.writes && query.depends_on.iter().any(|(id, _)| self.catalog.role_by_id(*id).is_some());
        self.depend_on_reached(reached, |_| false);
        for id in used_by(query) {
            if self.catalog.table_by_id(id).is_some_and(|table| table.kind == RelationKind::Table) {
                self.depend_on(id, Dependence::Read);
            } else if query.writes {
                self.depend_on(id, Dependence::Write);
            }
        }
    }

    /// Makes the commit validate that these tables or other objects have not changed in a way that matters to a write.
    pub fn add_table_reads(&mut self, tables: &[(DescriptorId, u64)]) {
        tables.iter().for_each(|(id, _)| self.depend_on_tree(*id, Dependence::Write));
    }

    /// These are the tables of the statement's locks. So DDL that does not wait for the transaction, such as that on
    /// the parent of a deleted row, does not fail it either.
    fn depend_on_reached(&mut self, reached: &ReachedTables, only_routes: impl Fn(DescriptorId) -> bool) {
        for (id, is_written) in reached.iter() {
            if let Some(span) = self.note_locked(id, is_written, only_routes(id)) {
                self.add_catalog_read(span);
            }
            if is_written {
                self.prepare_write(id);
            }
        }
    }

    /// [`Tx::note_dependence`] for a locked table. `only_routes`: it is partitioned, and the statement only passes new
    /// rows through it. Then a marker is enough at each level. So others can attach and detach partitions beside a load
    /// that is too large to be retried.
    #[inline]
    fn note_locked(&mut self, id: DescriptorId, is_written: bool, only_routes: bool) -> Option<Span> {
        if only_routes && self.txn.validates_statement() {
            return self.note_exactly(id, Dependence::Granted);
        }
        self.note_dependence(id, if is_written { Dependence::Write } else { Dependence::Lookup })
    }

    #[inline]
    fn prepare_write(&mut self, id: DescriptorId) {
        let Some(table) = self.catalog.table_by_id(id).cloned() else { return };
        // It decides now, before a wait for a lock can move the snapshot away from the catalog.
        self.orders_changes(&table);
    }

    /// The same for the tables of late locks (K16).
    pub(crate) fn add_late_reads(&mut self, reached: &ReachedTables) {
        for (id, is_written) in reached.iter() {
            let only_routes =
                is_written && self.catalog.table_by_id(id).is_some_and(|it| it.is_partitioned());
            if let Some(span) = self.note_locked(id, is_written, only_routes) {
                self.add_late_catalog_read(span);
            }
            if is_written {
                self.prepare_write(id);
            }
        }
    }

    /// Whether the commit validates at least so much of an object.
    pub(crate) fn has_dependence(&self, id: DescriptorId, dependence: Dependence) -> bool {
        self.dependences.planned.get(&id).copied().flatten() >= Some(dependence)
    }

    /// Adds a dependence on an object, and on its partitions and children.
    fn depend_on_tree(&mut self, id: DescriptorId, dependence: Dependence) {
        self.depend_on(id, dependence);
        let children = self.catalog.table_by_id(id).map(|table| table.inheritance.children.clone());
        children.into_iter().flatten().for_each(|child| self.depend_on_tree(child, dependence));
    }

    fn depend_on(&mut self, id: DescriptorId, dependence: Dependence) {
        if let Some(span) = self.note_dependence(id, dependence) {
            self.add_catalog_read(span);
        }
    }

    /// Returns the span that the commit must validate, unless it does so already.
    #[inline]
    fn note_dependence(&mut self, id: DescriptorId, dependence: Dependence) -> Option<Span> {
        // System tables never change, but their rows come from the catalog of the snapshot.
        if catalog::system::table_by_id(id).is_some() {
            self.reads.has_unlisted = true;
            return None;
        }
        let dependence = match dependence {
            _ if self.txn.validates_statement() => Dependence::Whole,
            Dependence::Write => {
                // A writer whose privileges are checked depends on its roles, and adds these first.
                self.dependences.needs_grants |= self.catalog.role_by_id(id).is_some();
                if self.dependences.needs_grants { Dependence::Granted } else { Dependence::Write }
            }
            other => other,
        };
        self.note_exactly(id, dependence)
    }

    #[inline]
    fn note_exactly(&mut self, id: DescriptorId, dependence: Dependence) -> Option<Span> {
        let known = self.dependences.planned.get(&id).copied().flatten();
        if known >= Some(dependence) {
            return None;
        }
        self.dependences.planned.insert(id, Some(dependence));
        if dependence != Dependence::Whole && !self.savepoints.is_empty() {
            self.dependences.undoable.push(Undoable::Marker { id, added: dependence, before: known });
        }
        Some(Span::point(dependence.key(id)))
    }

    /// Notes that the commit validates the barriers of a table. Returns whether that is new.
    pub(crate) fn note_guard(&mut self, table: u32, spans: &[Span; 2]) -> bool {
        let is_new = self.table_locks.guarded.insert(table);
        if is_new && !self.savepoints.is_empty() {
            self.dependences.undoable.push(Undoable::Guard(table, spans.clone()));
        }
        is_new
    }

    /// Keeps only so many of [`Dependences::undoable`]. A rollback has freed the table locks of the others, so DDL does not
    /// wait for the transaction any more, and must not fail it.
    pub(crate) fn forget_dependences(&mut self, kept: usize) {
        let undoable = &mut self.dependences.undoable;
        for undone in undoable.drain(kept.min(undoable.len())..).rev() {
            match undone {
                Undoable::Marker { id, added, before } => {
                    self.dependences.planned.insert(id, before);
                    self.txn.forget_read_with(&Span::point(added.key(id)));
                }
                Undoable::Guard(table, spans) => {
                    self.table_locks.guarded.remove(&table);
                    spans.iter().for_each(|span| self.txn.forget_read_with(span));
                }
            }
        }
    }

    /// No rollback drops the dependences so far. For a portal that began before a savepoint, and outlives it.
    pub fn keep_dependences(&mut self) {
        self.dependences.undoable.clear();
    }

    /// Makes this commit fail the open transactions with this dependence on an object, or a stronger one.
    pub(super) fn break_dependence(&mut self, id: DescriptorId, weakest: Dependence) -> Result<()> {
        let marked = [Dependence::Read, Dependence::Lookup, Dependence::Write, Dependence::Granted];
        marked.into_iter().filter(|it| *it >= weakest).try_for_each(|it| self.delete(it.key(id)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_keep_their_keys() {
        let id = DescriptorId(20_000);
        assert_eq!(Dependence::Read.key(id).as_bytes(), b"\x02cm\0\0\x4e\x20\0");
        assert_eq!(Dependence::Lookup.key(id).as_bytes(), b"\x02cm\0\0\x4e\x20\x01");
        assert_eq!(Dependence::Write.key(id).as_bytes(), b"\x02cm\0\0\x4e\x20\x02");
        assert_eq!(Dependence::Granted.key(id).as_bytes(), b"\x02cm\0\0\x4e\x20\x03");
        assert_eq!(keys::change_marker_id(&Dependence::Write.key(id)), Some(id));
    }
}
