//! [`Subset`]: some objects of a database, found without a pass over the catalog.
//!
//! A search may find more than it was asked for, and never less. So the caller keeps its own test, and gets the same
//! objects in the same order as from the lists of a [`Snapshot`]. A search is noted like such a list (C2).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::vec::IntoIter;

use datum::composite::{ROW_ARRAY_BITS, ROW_TYPE_BIT};

use crate::catalog_index::{Entry, IndexedName};
use crate::descriptor::*;
use crate::lookups::Listing;
use crate::{Snapshot, system};

/// Some or all objects of a database.
#[derive(Clone)]
pub struct Subset<'a> {
    snapshot: &'a Snapshot,
    database: DescriptorId,
    /// `None` for all. An id need not exist.
    ids: Option<BTreeSet<DescriptorId>>,
}

impl Snapshot {
    /// All objects of a database.
    pub fn everything(&self, database: DescriptorId) -> Subset<'_> {
        Subset { snapshot: self, database, ids: None }
    }

    /// The objects with these ids.
    pub fn subset(&self, database: DescriptorId, ids: BTreeSet<DescriptorId>) -> Subset<'_> {
        self.note_listing(Listing::Inside(database));
        Subset { snapshot: self, database, ids: Some(ids) }
    }

    /// The objects that have one of these OIDs, or a part or a row type with one.
    pub fn owners(&self, database: DescriptorId, oids: &[DescriptorId]) -> Subset<'_> {
        let mut ids = BTreeSet::new();
        for oid in oids {
            ids.insert(*oid);
            if oid.0 & ROW_TYPE_BIT != 0 {
                ids.insert(DescriptorId(oid.0 & !ROW_ARRAY_BITS));
            }
            ids.extend(self.index.find(Entry::Part(*oid)).map(|id| self.holder(id)));
        }
        self.subset(database, ids)
    }

    /// The tables, views, sequences, types, routines and collations of a schema.
    pub fn inside(&self, database: DescriptorId, schema: DescriptorId) -> Subset<'_> {
        self.subset(database, self.names_from(database, Some(schema), "").map(|found| found.id).collect())
    }

    /// The names of such objects and of their indexes, constraints and triggers, in their order, from `start` on.
    pub fn names_from(
        &self,
        database: DescriptorId,
        schema: Option<DescriptorId>,
        start: &str,
    ) -> Box<dyn Iterator<Item = IndexedName<'_>> + '_> {
        self.note_listing(Listing::Inside(database));
        self.index.names_from(database, schema, start)
    }

    /// The tables, views and types with a query, an expression or a policy that may have this name.
    pub fn mentioning(&self, database: DescriptorId, name: &str) -> Subset<'_> {
        match self.index.mentioning(name) {
            Some(ids) => self.subset(database, ids.into_iter().map(|id| self.holder(id)).collect()),
            None => self.everything(database),
        }
    }

    /// An object and those that may use it: see [`Subset::with_users`].
    pub fn users_of(&self, database: DescriptorId, id: DescriptorId) -> Subset<'_> {
        self.subset(database, BTreeSet::from([id])).with_users()
    }

    /// The table of a descriptor with policies. Any other descriptor stands for itself.
    fn holder(&self, id: DescriptorId) -> DescriptorId {
        self.descriptors.get(&id).and_then(Descriptor::attached_to).unwrap_or(id)
    }

    /// The descriptors that may use an object, not through others.
    fn direct_users(&self, database: DescriptorId, id: DescriptorId) -> Vec<DescriptorId> {
        let mut found: Vec<DescriptorId> = self.index.find(Entry::Uses(id)).collect();
        found.extend(self.index.mentioning(&id.0.to_string()).unwrap_or_default());
        let Some(object) = self.object(id) else { return found };
        let by_name = self.index.mentioning(object.name);
        for user in by_name.unwrap_or_else(|| self.descriptors.keys().copied().collect()) {
            // Many schemas may have an object of this name. A policy is bound with the search path of the session.
            let is_meant = match self.descriptors.get(&user) {
                Some(Descriptor::Access(..)) => true,
                Some(other) => other.database() == Some(database) && self.may_use(other, id),
                None => false,
            };
            if is_meant {
                found.push(user);
            }
        }
        found
    }
}

impl<'a> Subset<'a> {
    /// Whether it is the whole database.
    pub fn is_everything(&self) -> bool {
        self.ids.is_none()
    }

    /// Whether it has an object. That may be one of the system.
    pub fn contains(&self, id: DescriptorId) -> bool {
        self.ids.as_ref().is_none_or(|ids| ids.contains(&id))
    }

    /// The objects of both.
    pub fn union(mut self, other: Subset<'a>) -> Subset<'a> {
        match (&mut self.ids, other.ids) {
            (Some(own), Some(more)) => own.extend(more),
            (own, _) => *own = None,
        }
        self
    }

    /// Adds the children of its tables, and the tables with a foreign key to one.
    pub fn with_relatives(mut self) -> Subset<'a> {
        let index = &self.snapshot.index;
        if let Some(ids) = &mut self.ids {
            let relatives: Vec<_> = ids.iter().flat_map(|id| index.find(Entry::Relative(*id))).collect();
            ids.extend(relatives);
        }
        self
    }

    /// Adds the objects that may use its objects, directly or through others, and the content of its schemas. A table
    /// stands for its policies. Relatives and publications do not count.
    pub fn with_users(self) -> Subset<'a> {
        let (snapshot, database) = (self.snapshot, self.database);
        let Some(mut found) = self.ids else { return snapshot.everything(database) };
        let mut pending: Vec<DescriptorId> = found.iter().copied().collect();
        // Nothing uses an object through these.
        let mut last = Vec::new();
        while let Some(id) = pending.pop() {
            if snapshot.schema_by_id(id).is_some() {
                last.extend(snapshot.names_from(database, Some(id), "").map(|found| found.id));
                continue;
            }
            // Their users need not name them.
            let is_implicit = matches!(
                snapshot.descriptors.get(&id),
                Some(Descriptor::Collation(_) | Descriptor::Extension(_) | Descriptor::Auxiliary(_))
            );
            if is_implicit || id.0 < FIRST_USER_ID {
                return snapshot.everything(database);
            }
            for user in snapshot.direct_users(database, id) {
                match snapshot.descriptors.get(&user) {
                    Some(Descriptor::Access(table, _)) => last.push(*table),
                    Some(Descriptor::Sequence(_)) => last.push(user),
                    _ => pending.extend(found.insert(user).then_some(user)),
                }
            }
        }
        found.extend(last);
        snapshot.subset(database, found)
    }

    /// Its schemas; system schemas come first.
    pub fn schemas(&self) -> IntoIter<&'a Arc<SchemaDescriptor>> {
        let Some(own) = self.descriptors() else { return listed(self.snapshot.schemas(self.database)) };
        let own = own.filter_map(|it| if let Descriptor::Schema(schema) = it { Some(schema) } else { None });
        listed(system::schemas().iter().filter(|schema| self.contains(schema.id)).chain(own))
    }

    /// Its stored tables and views, by id.
    pub fn tables(&self) -> IntoIter<&'a Arc<TableDescriptor>> {
        let Some(own) = self.descriptors() else { return listed(self.snapshot.tables(self.database)) };
        listed(own.filter_map(|it| if let Descriptor::Table(table) = it { Some(table) } else { None }))
    }

    /// Its sequences, by id.
    pub fn sequences(&self) -> IntoIter<&'a Arc<SequenceDescriptor>> {
        let Some(own) = self.descriptors() else { return listed(self.snapshot.sequences(self.database)) };
        listed(own.filter_map(|it| if let Descriptor::Sequence(found) = it { Some(found) } else { None }))
    }

    /// Its types, by schema and name.
    pub fn types(&self) -> IntoIter<&'a Arc<TypeDescriptor>> {
        let Some(own) = self.descriptors() else { return listed(self.snapshot.types(self.database)) };
        let mut all: Vec<_> =
            own.filter_map(|it| if let Descriptor::Type(ty) = it { Some(ty) } else { None }).collect();
        all.sort_by(|a, b| (a.schema, &a.name).cmp(&(b.schema, &b.name)));
        all.into_iter()
    }

    /// Its collations, by schema and name.
    pub fn collations(&self) -> IntoIter<&'a Arc<CollationDescriptor>> {
        let Some(own) = self.descriptors() else { return listed(self.snapshot.collations(self.database)) };
        let mut all: Vec<_> = own
            .filter_map(|it| if let Descriptor::Collation(found) = it { Some(found) } else { None })
            .collect();
        all.sort_by(|a, b| (a.schema, &a.name).cmp(&(b.schema, &b.name)));
        all.into_iter()
    }

    /// Its auxiliary objects.
    pub fn auxiliaries(&self) -> Vec<Arc<AuxiliaryDescriptor>> {
        let Some(own) = self.descriptors() else { return self.snapshot.all_auxiliaries(self.database) };
        own.filter_map(|it| {
            if let Descriptor::Auxiliary(found) = it { self.snapshot.auxiliary(found.id) } else { None }
        })
        .collect()
    }

    /// Its routines, by id, with their types as the catalog has them now.
    pub fn routines(&self) -> IntoIter<Arc<RoutineDescriptor>> {
        let mut all: Vec<Arc<RoutineDescriptor>> = match self.descriptors() {
            Some(own) => own
                .filter_map(|it| if let Descriptor::Routine(found) = it { Some(found.id) } else { None })
                .filter_map(|id| self.snapshot.present_routine(id))
                .collect(),
            None => self.snapshot.routines(self.database).collect(),
        };
        all.sort_by_key(|routine| routine.id);
        all.into_iter()
    }

    /// Its descriptors by id, unless it is the whole database.
    fn descriptors(&self) -> Option<IntoIter<&'a Descriptor>> {
        let snapshot = self.snapshot;
        let all = self.ids.as_ref()?.iter().filter_map(|id| snapshot.descriptors.get(id));
        Some(listed(all.filter(|descriptor| descriptor.database() == Some(self.database))))
    }
}

/// The items in a list of their own, which outlives the subset.
fn listed<T>(items: impl Iterator<Item = T>) -> IntoIter<T> {
    let all: Vec<T> = items.collect();
    all.into_iter()
}
