//! [`Snapshot`]: the whole catalog as of one version, an immutable value that is cheap to copy and change.
//!
//! Each method that reads descriptors notes what it has looked up, so that DDL can be validated ([`Lookups`]).

use std::sync::Arc;

use datum::ColumnType;
use imbl::{OrdMap, OrdSet};

use crate::access::{Access, DefaultPrivileges};
use crate::backup::is_system_object;
use crate::catalog_index::{CatalogIndex, Entry};
use crate::descriptor::*;
use crate::lookups::{Listing, Lookup, Lookups};
use crate::zone::ZoneConfig;
use crate::{ObjectName, system};

/// The object that a relation name refers to. Tables, views, sequences and indexes share one namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// A table or view.
    Table(DescriptorId),
    /// A sequence.
    Sequence(DescriptorId),
    /// An index of this table.
    Index(DescriptorId, IndexId),
}

/// The whole catalog as of one version. Clones share everything.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The version of the committed catalog that this is, or is based on.
    pub version: u64,
    /// The last version up to this one that all sessions must see. Later ones have changed only temporary tables.
    pub shared_version: u64,
    /// Increases with each change that only the changing transaction sees.
    pub local: u64,
    /// Increases when statistics from the background are added. They do not change the version.
    pub analyzed: u64,
    /// Where the DDL statements of a transaction note what they read. A committed catalog has none.
    pub lookups: Option<Arc<Lookups>>,
    /// Reading it notes no lookup.
    pub(crate) descriptors: OrdMap<DescriptorId, Descriptor>,
    pub(crate) index: CatalogIndex,
    databases: OrdMap<String, DescriptorId>,
    schemas: OrdMap<(DescriptorId, String), DescriptorId>,
    relations: OrdMap<(DescriptorId, String), Relation>,
    /// Schema, name and id of each routine.
    routines: OrdSet<(DescriptorId, String, DescriptorId)>,
    types: OrdMap<(DescriptorId, String), DescriptorId>,
    /// Types by the OID of their array type.
    array_types: OrdMap<DescriptorId, DescriptorId>,
    roles: OrdMap<String, DescriptorId>,
    /// Collations by schema and name.
    collations: OrdMap<(DescriptorId, String), DescriptorId>,
    /// Extensions by database and name.
    extensions: OrdMap<(DescriptorId, String), DescriptorId>,
    /// Publications by database and name.
    publications: OrdMap<(DescriptorId, String), DescriptorId>,
    /// Database, kind, name and id of each auxiliary object.
    pub(crate) auxiliaries: OrdSet<(DescriptorId, AuxiliaryKind, String, DescriptorId)>,
    /// Indexes by their OID, which is not the id of a descriptor.
    index_oids: OrdMap<DescriptorId, (DescriptorId, IndexId)>,
    comments: OrdMap<DescriptorId, DescriptorId>,
    zones: OrdMap<DescriptorId, DescriptorId>,
    default_privileges: OrdSet<DescriptorId>,
    settings: OrdSet<DescriptorId>,
    reservations: OrdSet<DescriptorId>,
    /// One of them is [`STANDBY`].
    is_standby: bool,
    /// Tables and views with the option `audit_log`.
    audited: OrdSet<DescriptorId>,
    /// Built-in functions with privileges for all databases, and databases with their own privileges on built-in objects.
    pub(crate) granted_built_ins: OrdSet<DescriptorId>,
    statistics: OrdMap<DescriptorId, Arc<TableStatistics>>,
}

impl Snapshot {
    /// A descriptor.
    pub fn get(&self, id: DescriptorId) -> Option<&Descriptor> {
        self.note(|| Lookup::Id(id));
        self.descriptors.get(&id)
    }

    /// Adds a descriptor, or replaces the one with the same id.
    pub fn put(&mut self, id: DescriptorId, mut descriptor: Descriptor) {
        if let (Some(Descriptor::Type(old)), Descriptor::Type(new)) = (self.descriptors.get(&id), &descriptor)
            && old.is_same_apart_from_labels(new)
            && self.types.get(&(new.schema, new.name.clone())) == Some(&id)
        {
            // Otherwise each ADD VALUE would index all values again.
            self.index.replace_labels(id, &old.labels, &new.labels);
            self.descriptors.insert(id, descriptor);
            return;
        }
        self.remove(id);
        if let Descriptor::Table(table) = &mut descriptor {
            self.settle_types(table);
        }
        self.insert(id, descriptor);
    }

    /// Adds a descriptor as it is, under an id that is free.
    pub(crate) fn insert(&mut self, id: DescriptorId, descriptor: Descriptor) {
        match &descriptor {
            Descriptor::Database(d) => {
                self.databases.insert(d.name.clone(), id);
            }
            Descriptor::Schema(d) => {
                self.schemas.insert((d.database, d.name.clone()), id);
            }
            Descriptor::Table(d) => {
                self.relations.insert((d.schema, d.name.clone()), Relation::Table(id));
                if d.option(crate::AUDIT_LOG).is_some() {
                    self.audited.insert(id);
                }
                for index in d.indexes.iter().filter(|index| !index.name.is_empty()) {
                    self.relations.insert((d.schema, index.name.clone()), Relation::Index(id, index.id));
                    self.index_oids.insert(index.oid, (id, index.id));
                }
            }
            Descriptor::Sequence(d) => {
                self.relations.insert((d.schema, d.name.clone()), Relation::Sequence(id));
            }
            Descriptor::Type(d) => {
                self.types.insert((d.schema, d.name.clone()), id);
                self.array_types.insert(d.array_id, id);
            }
            Descriptor::Routine(d) => {
                self.routines.insert((d.schema, d.name.clone(), id));
            }
            Descriptor::Role(d) => {
                self.roles.insert(d.name.clone(), id);
            }
            Descriptor::Extension(d) => {
                self.extensions.insert((d.database, d.name.clone()), id);
            }
            Descriptor::Publication(d) => {
                self.publications.insert((d.database, d.name.clone()), id);
            }
            Descriptor::Collation(d) => {
                self.collations.insert((d.schema, d.name.clone()), id);
            }
            Descriptor::Auxiliary(d) => {
                self.auxiliaries.insert((d.database, d.kind(), d.name.clone(), id));
            }
            Descriptor::Comment(on, _) => {
                self.comments.insert(*on, id);
            }
            Descriptor::Zone(of, _) => {
                self.zones.insert(*of, id);
            }
            Descriptor::DefaultPrivileges(_) => {
                self.default_privileges.insert(id);
            }
            Descriptor::Settings(_) => {
                self.settings.insert(id);
            }
            Descriptor::Reservation(_) => {
                self.reservations.insert(id);
                self.is_standby |= id == STANDBY;
            }
            Descriptor::Access(of, access) => {
                if crate::access::Object::function_oid(*of).is_some() || !access.built_ins.is_empty() {
                    self.granted_built_ins.insert(*of);
                }
            }
        }
        self.index.insert(id, &descriptor);
        self.descriptors.insert(id, descriptor);
    }

    /// Adds many descriptors, in any order. Types go first, because tables need them.
    pub fn put_all(&mut self, descriptors: Vec<(DescriptorId, Descriptor)>) {
        let is_type = |(_, descriptor): &(DescriptorId, Descriptor)| {
            matches!(descriptor, Descriptor::Type(_) | Descriptor::Schema(_))
        };
        // A column can have the row type of a table that comes later.
        for (id, descriptor) in descriptors.iter().filter(|(_, d)| matches!(d, Descriptor::Table(_))) {
            self.remove(*id);
            self.descriptors.insert(*id, descriptor.clone());
        }
        let (types, others): (Vec<_>, Vec<_>) = descriptors.into_iter().partition(is_type);
        for (id, descriptor) in types.into_iter().chain(others) {
            self.put(id, descriptor);
        }
    }

    /// Removes a descriptor.
    pub fn remove(&mut self, id: DescriptorId) -> Option<Descriptor> {
        let descriptor = self.descriptors.remove(&id)?;
        self.index.remove(id, &descriptor);
        match &descriptor {
            Descriptor::Database(d) => {
                if self.databases.get(&d.name) == Some(&id) {
                    self.databases.remove(&d.name);
                }
            }
            Descriptor::Schema(d) => {
                self.schemas.remove(&(d.database, d.name.clone()));
            }
            Descriptor::Table(d) => {
                self.remove_relation(d.schema, &d.name, Relation::Table(id));
                self.audited.remove(&id);
                for index in &d.indexes {
                    self.remove_relation(d.schema, &index.name, Relation::Index(id, index.id));
                    self.index_oids.remove(&index.oid);
                }
            }
            Descriptor::Sequence(d) => self.remove_relation(d.schema, &d.name, Relation::Sequence(id)),
            Descriptor::Type(d) => {
                let name = (d.schema, d.name.clone());
                if self.types.get(&name) == Some(&id) {
                    self.types.remove(&name);
                }
                self.array_types.remove(&d.array_id);
            }
            Descriptor::Routine(d) => {
                self.routines.remove(&(d.schema, d.name.clone(), id));
            }
            Descriptor::Role(d) => {
                self.roles.remove(&d.name);
            }
            Descriptor::Extension(d) => {
                let name = (d.database, d.name.clone());
                if self.extensions.get(&name) == Some(&id) {
                    self.extensions.remove(&name);
                }
            }
            Descriptor::Publication(d) => {
                let name = (d.database, d.name.clone());
                if self.publications.get(&name) == Some(&id) {
                    self.publications.remove(&name);
                }
            }
            Descriptor::Collation(d) => {
                let name = (d.schema, d.name.clone());
                if self.collations.get(&name) == Some(&id) {
                    self.collations.remove(&name);
                }
            }
            Descriptor::Auxiliary(d) => {
                self.auxiliaries.remove(&(d.database, d.kind(), d.name.clone(), id));
            }
            Descriptor::Comment(on, _) => {
                self.comments.remove(on);
            }
            Descriptor::Zone(of, _) => {
                self.zones.remove(of);
            }
            Descriptor::DefaultPrivileges(_) => {
                self.default_privileges.remove(&id);
            }
            Descriptor::Settings(_) => {
                self.settings.remove(&id);
            }
            Descriptor::Reservation(_) => {
                self.reservations.remove(&id);
                self.is_standby &= id != STANDBY;
            }
            Descriptor::Access(of, _) => {
                self.granted_built_ins.remove(of);
            }
        }
        Some(descriptor)
    }

    /// Removes a name only if it still refers to this object, because names can move between objects within a
    /// transaction.
    fn remove_relation(&mut self, schema: DescriptorId, name: &str, what: Relation) {
        let key = (schema, name.to_owned());
        if self.relations.get(&key) == Some(&what) {
            self.relations.remove(&key);
        }
    }

    /// Sets a table's statistics.
    pub fn put_statistics(&mut self, table: DescriptorId, statistics: Arc<TableStatistics>) {
        self.statistics.insert(table, statistics);
    }

    /// Forgets a table's statistics.
    pub fn remove_statistics(&mut self, table: DescriptorId) {
        self.statistics.remove(&table);
    }

    /// The dropped tables that still have statistics.
    pub fn orphaned_statistics(&self) -> Vec<DescriptorId> {
        self.statistics.keys().filter(|table| !self.descriptors.contains_key(*table)).copied().collect()
    }

    /// A table's statistics.
    pub fn statistics(&self, table: DescriptorId) -> Option<Arc<TableStatistics>> {
        crate::plan_reads::note(|| Lookup::Id(table));
        self.statistics.get(&table).cloned()
    }

    /// Every descriptor, by id.
    pub fn descriptors(&self) -> impl Iterator<Item = (DescriptorId, &Descriptor)> {
        self.note_listing(Listing::Everything);
        self.descriptors.iter().map(|(id, d)| (*id, d))
    }

    /// Every database, by name.
    pub fn databases(&self) -> impl Iterator<Item = &Arc<DatabaseDescriptor>> {
        self.note_listing(Listing::Databases);
        self.databases.values().filter_map(|id| self.database_by_id(*id))
    }

    /// Every schema of a database; system schemas come first.
    pub fn schemas(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<SchemaDescriptor>> {
        self.note_listing(Listing::Inside(database));
        let own =
            self.index.find(Entry::SchemaOf(database)).filter_map(|id| match self.descriptors.get(&id) {
                Some(Descriptor::Schema(schema)) => Some(schema),
                _ => None,
            });
        system::schemas().iter().chain(own)
    }

    /// The names and ids of the stored schemas of a database, in the order of the names, from `start` on.
    pub fn schemas_from(
        &self,
        database: DescriptorId,
        start: String,
    ) -> impl Iterator<Item = (&str, DescriptorId)> {
        self.note_listing(Listing::Inside(database));
        let own = self.schemas.range((database, start)..).take_while(move |(key, _)| key.0 == database);
        own.map(|(key, id)| (key.1.as_str(), *id))
    }

    /// Every stored table and view of a database, by id.
    pub fn tables(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<TableDescriptor>> {
        self.note_listing(Listing::Inside(database));
        self.descriptors.values().filter_map(move |d| match d {
            Descriptor::Table(t) if t.database == database => Some(t),
            _ => None,
        })
    }

    /// The table of a database whose rows are in this storage. That takes a pass over the catalog only if the table
    /// was truncated or rewritten, or does not exist.
    pub fn table_of_storage(&self, database: DescriptorId, storage: u32) -> Option<&Arc<TableDescriptor>> {
        let is_it = |table: &&Arc<TableDescriptor>| table.database == database && table.storage_id == storage;
        self.table_by_id(DescriptorId(storage)).filter(is_it).or_else(|| self.tables(database).find(is_it))
    }

    /// Every sequence of a database, by id.
    pub fn sequences(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<SequenceDescriptor>> {
        self.note_listing(Listing::Inside(database));
        self.descriptors.values().filter_map(move |d| match d {
            Descriptor::Sequence(s) if s.database == database => Some(s),
            _ => None,
        })
    }

    /// The sequences that belong to a table, or to one of its columns. They are dropped with it.
    pub fn owned_sequences(&self, table: &TableDescriptor, column: Option<ColumnId>) -> Vec<DescriptorId> {
        let _search = self.search(table.id);
        let is_meant = |id: ColumnId| column.is_none_or(|column| column == id);
        let columns = table.columns.iter().filter(|column| is_meant(column.id));
        let identities: Vec<DescriptorId> = columns.filter_map(ColumnDescriptor::identity_sequence).collect();
        let is_owned = |sequence: &&Arc<SequenceDescriptor>| {
            identities.contains(&sequence.id)
                || sequence.owned_by.is_some_and(|(owner, column)| owner == table.id && is_meant(column))
        };
        let ids = self.index.find(Entry::Uses(table.id)).chain(identities.iter().copied()).collect();
        self.subset(table.database, ids).sequences().filter(is_owned).map(|sequence| sequence.id).collect()
    }

    /// Every type of a database that CREATE TYPE has made.
    pub fn types(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<TypeDescriptor>> {
        self.note_listing(Listing::Inside(database));
        self.types.values().filter(move |id| self.is_in(**id, database)).filter_map(|id| self.type_by_id(*id))
    }

    /// Whether an object lies in a database. The caller has noted the listing, so this notes nothing.
    fn is_in(&self, id: DescriptorId, database: DescriptorId) -> bool {
        self.descriptors.get(&id).and_then(Descriptor::database) == Some(database)
    }

    /// Every role: the stored ones by name, then the predefined ones.
    pub fn roles(&self) -> impl Iterator<Item = &Arc<RoleDescriptor>> {
        self.note_listing(Listing::Roles);
        let predefined = system::roles().iter().filter(|role| self.get(role.id).is_none());
        self.roles.values().filter_map(|id| self.role_by_id(*id)).chain(predefined)
    }

    /// Defaults of settings that apply to a role in a database, weakest first.
    pub fn default_settings(
        &self,
        database: DescriptorId,
        role: DescriptorId,
    ) -> Vec<&Arc<SettingsDescriptor>> {
        let mut found: Vec<_> = self
            .all_settings()
            .filter(|s| s.database.is_none_or(|d| d == database) && s.role.is_none_or(|r| r == role))
            .collect();
        found.sort_by_key(|s| (s.role.is_some(), s.database.is_some()));
        found
    }

    /// The defaults of settings for all databases and roles, by id.
    pub fn all_settings(&self) -> impl Iterator<Item = &Arc<SettingsDescriptor>> {
        self.note_listing(Listing::Everything);
        self.stored_settings()
    }

    fn stored_settings(&self) -> impl Iterator<Item = &Arc<SettingsDescriptor>> {
        self.settings.iter().filter_map(|id| match self.descriptors.get(id) {
            Some(Descriptor::Settings(settings)) => Some(settings),
            _ => None,
        })
    }

    /// Whether a table or view has the option `audit_log`.
    pub fn has_audited_tables(&self) -> bool {
        !self.audited.is_empty()
    }

    /// The defaults for exactly this database and role.
    pub fn settings_of(
        &self,
        database: Option<DescriptorId>,
        role: Option<DescriptorId>,
    ) -> Option<&Arc<SettingsDescriptor>> {
        self.note_name(|| ObjectName::Settings(database, role));
        let found = self.stored_settings().find(|s| s.database == database && s.role == role);
        found.inspect(|settings| self.note(|| Lookup::Id(settings.id)))
    }

    /// A database by name.
    pub fn database(&self, name: &str) -> Option<&Arc<DatabaseDescriptor>> {
        self.note_name(|| ObjectName::Database(name.to_owned()));
        self.databases.get(name).and_then(|id| self.database_by_id(*id))
    }

    /// A database.
    pub fn database_by_id(&self, id: DescriptorId) -> Option<&Arc<DatabaseDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Database(d)) => Some(d),
            _ => None,
        }
    }

    /// The storage of the large objects of a database.
    pub fn large_object_storage(&self, database: DescriptorId) -> u32 {
        self.database_by_id(database).map_or(database.0, |database| database.large_objects)
    }

    /// Whether the cluster takes no writes, because it follows another one or has been demoted.
    #[inline]
    pub fn is_standby(&self) -> bool {
        self.is_standby
    }

    /// The storage that restores are filling.
    pub fn reservations(&self) -> impl Iterator<Item = &Arc<Reservation>> {
        self.note_listing(Listing::Everything);
        self.reservations.iter().filter_map(|id| match self.get(*id) {
            Some(Descriptor::Reservation(reservation)) => Some(reservation),
            _ => None,
        })
    }

    /// A schema by name, including system schemas.
    pub fn schema(&self, database: DescriptorId, name: &str) -> Option<&Arc<SchemaDescriptor>> {
        self.note_name(|| ObjectName::Schema(database, name.to_owned()));
        if let Some(schema) = system::schemas().iter().find(|s| s.name == name) {
            return Some(schema);
        }
        let id = self.schemas.get(&(database, name.to_owned()))?;
        self.schema_by_id(*id)
    }

    /// A schema.
    pub fn schema_by_id(&self, id: DescriptorId) -> Option<&Arc<SchemaDescriptor>> {
        if let Some(schema) = system::schemas().iter().find(|s| s.id == id) {
            return Some(schema);
        }
        match self.get(id) {
            Some(Descriptor::Schema(s)) => Some(s),
            _ => None,
        }
    }

    /// The object that a relation name refers to.
    pub fn relation(&self, schema: DescriptorId, name: &str) -> Option<Relation> {
        self.note_name(|| ObjectName::Relation(schema, name.to_owned()));
        self.relations.get(&(schema, name.to_owned())).copied()
    }

    /// A table or view, including virtual tables.
    pub fn table_by_id(&self, id: DescriptorId) -> Option<&Arc<TableDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Table(t)) => Some(t),
            Some(_) => None,
            None => system::table_by_id(id),
        }
    }

    /// Whether a stored table has this version. It notes no lookup, so no plan and no DDL may depend on the answer.
    pub fn has_table_version(&self, id: DescriptorId, version: u64) -> bool {
        matches!(self.descriptors.get(&id), Some(Descriptor::Table(table)) if table.version == version)
    }

    /// A table or view by name, including virtual tables.
    pub fn table(&self, schema: DescriptorId, name: &str) -> Option<&Arc<TableDescriptor>> {
        match self.relation(schema, name) {
            Some(Relation::Table(id)) => self.table_by_id(id),
            Some(_) => None,
            None => system::table(schema, name),
        }
    }

    /// A sequence.
    pub fn sequence_by_id(&self, id: DescriptorId) -> Option<&Arc<SequenceDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Sequence(s)) => Some(s),
            _ => None,
        }
    }

    /// A function or procedure.
    pub fn routine_by_id(&self, id: DescriptorId) -> Option<&Arc<RoutineDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Routine(r)) => Some(r),
            _ => crate::builtin_routines::by_id(id),
        }
    }

    /// Whether any database may have a function or procedure. DDL must look for each name, because one may appear.
    pub fn has_routines(&self) -> bool {
        !self.routines.is_empty() || self.is_recording()
    }

    /// The functions and procedures of this name, with their types as the catalog has them now.
    pub fn routines_named(&self, schema: DescriptorId, name: &str) -> Vec<Arc<RoutineDescriptor>> {
        self.note_name(|| ObjectName::Routine(schema, name.to_owned()));
        self.routine_ids_named(schema, name).into_iter().filter_map(|id| self.present_routine(id)).collect()
    }

    /// Their ids. This notes no lookup.
    pub(crate) fn routine_ids_named(&self, schema: DescriptorId, name: &str) -> Vec<DescriptorId> {
        if self.routines.is_empty() {
            return Vec::new();
        }
        let key = |id: u32| (schema, name.to_owned(), DescriptorId(id));
        self.routines.range(key(0)..=key(u32::MAX)).map(|(_, _, id)| *id).collect()
    }

    /// The same for all routines of a database, by schema and name.
    pub fn routines(&self, database: DescriptorId) -> impl Iterator<Item = Arc<RoutineDescriptor>> {
        self.note_listing(Listing::Inside(database));
        let own = self.routines.iter().filter(move |(_, _, id)| self.is_in(*id, database));
        own.filter_map(|(_, _, id)| self.present_routine(*id))
    }

    /// The same for one routine.
    pub fn present_routine(&self, id: DescriptorId) -> Option<Arc<RoutineDescriptor>> {
        let mut routine = self.routine_by_id(id)?.clone();
        let mut types = routine.params.iter().map(|param| param.ty).chain([routine.returns]);
        if routine.aggregate.is_some() || types.any(|ty| ty.exact().is_some_and(is_users)) {
            let own = Arc::make_mut(&mut routine);
            let state = own.aggregate.as_mut().map(|aggregate| &mut aggregate.state);
            for ty in own.params.iter_mut().map(|param| &mut param.ty).chain([&mut own.returns]).chain(state)
            {
                if let RoutineType::Exact(ty) = ty {
                    ty.ty = self.present_type(ty.ty);
                }
            }
        }
        Some(routine)
    }

    /// The table of an index, and the index, by the index's OID.
    pub fn index_by_oid(&self, oid: DescriptorId) -> Option<(&Arc<TableDescriptor>, &IndexDescriptor)> {
        self.note_name(|| ObjectName::Part(oid));
        let (table, index) = self.index_oids.get(&oid)?;
        let table = self.table_by_id(*table)?;
        Some((table, table.index(*index)?))
    }

    /// A type that CREATE TYPE has made.
    pub fn type_by_id(&self, id: DescriptorId) -> Option<&Arc<TypeDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Type(t)) => Some(t),
            _ => None,
        }
    }

    /// A type that CREATE TYPE has made, by name.
    pub fn user_type(&self, schema: DescriptorId, name: &str) -> Option<&Arc<TypeDescriptor>> {
        self.note_name(|| ObjectName::Relation(schema, name.to_owned()));
        self.type_by_id(*self.types.get(&(schema, name.to_owned()))?)
    }

    /// A type that CREATE TYPE has made, by the OID of its array type.
    pub fn type_by_array_id(&self, id: DescriptorId) -> Option<&Arc<TypeDescriptor>> {
        self.note_name(|| ObjectName::Part(id));
        self.type_by_id(*self.array_types.get(&id)?)
    }

    /// Replaces the user-defined types of a table's columns by their current versions.
    fn settle_types(&self, table: &mut Arc<TableDescriptor>) {
        let has = |ty: &ColumnType| is_users(ty.ty);
        let key_types =
            table.indexes.iter().flat_map(|index| &index.keys).filter_map(|key| match &key.what {
                IndexKeyKind::Expression(_, ty) => Some(ty),
                IndexKeyKind::Column(_) => None,
            });
        if !table.columns.iter().map(|column| &column.ty).chain(key_types).any(has) {
            return;
        }
        let table = Arc::make_mut(table);
        for column in &mut table.columns {
            column.ty.ty = self.present_type(column.ty.ty);
            if crate::user_types::values_name_type(column.ty.ty)
                && let Ok(missing) = crate::user_types::renewed_value(&column.missing, column.ty.ty)
            {
                column.missing = missing;
            }
        }
        for key in table.indexes.iter_mut().flat_map(|index| &mut index.keys) {
            if let IndexKeyKind::Expression(_, ty) = &mut key.what {
                ty.ty = self.present_type(ty.ty);
            }
        }
    }

    /// An extension that CREATE EXTENSION has added to a database.
    pub fn extension(&self, database: DescriptorId, name: &str) -> Option<&Arc<ExtensionDescriptor>> {
        self.note_name(|| ObjectName::Extension(database, name.to_owned()));
        if self.extensions.is_empty() {
            return None;
        }
        match self.get(*self.extensions.get(&(database, name.to_owned()))?) {
            Some(Descriptor::Extension(extension)) => Some(extension),
            _ => None,
        }
    }

    /// All such extensions of a database.
    pub fn extensions(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<ExtensionDescriptor>> {
        datum::extensions::EXTENSIONS.iter().filter_map(move |known| self.extension(database, known.name))
    }

    /// A publication by name.
    pub fn publication(&self, database: DescriptorId, name: &str) -> Option<&Arc<PublicationDescriptor>> {
        self.note_name(|| ObjectName::Publication(database, name.to_owned()));
        self.publication_by_id(*self.publications.get(&(database, name.to_owned()))?)
    }

    /// A publication.
    pub fn publication_by_id(&self, id: DescriptorId) -> Option<&Arc<PublicationDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Publication(publication)) => Some(publication),
            _ => None,
        }
    }

    /// The publications of a database, by name.
    pub fn publications(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<PublicationDescriptor>> {
        self.note_listing(Listing::Publications);
        let own = self
            .publications
            .range((database, String::new())..)
            .take_while(move |(key, _)| key.0 == database);
        own.filter_map(|(_, id)| self.publication_by_id(*id))
    }

    /// Whether any database has a publication. Writers of rows ask this first, and it notes no lookup.
    #[inline]
    pub fn has_publications(&self) -> bool {
        !self.publications.is_empty()
    }

    /// A collation by name, including the predefined ones.
    pub fn collation(&self, schema: DescriptorId, name: &str) -> Option<&Arc<CollationDescriptor>> {
        self.note_name(|| ObjectName::Collation(schema, name.to_owned()));
        if schema == system::PG_CATALOG {
            return CollationDescriptor::predefined_by_name(name);
        }
        self.collation_by_id(*self.collations.get(&(schema, name.to_owned()))?)
    }

    /// A collation, including the predefined ones.
    pub fn collation_by_id(&self, id: DescriptorId) -> Option<&Arc<CollationDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Collation(collation)) => Some(collation),
            _ if id.0 < FIRST_USER_ID => CollationDescriptor::predefined_by_id(id),
            _ => None,
        }
    }

    /// The collations of a database that CREATE COLLATION has made.
    pub fn collations(&self, database: DescriptorId) -> impl Iterator<Item = &Arc<CollationDescriptor>> {
        self.note_listing(Listing::Inside(database));
        self.collations
            .values()
            .filter(move |id| self.is_in(**id, database))
            .filter_map(|id| self.collation_by_id(*id))
    }

    /// A role by name.
    pub fn role(&self, name: &str) -> Option<&Arc<RoleDescriptor>> {
        self.note_name(|| ObjectName::Role(name.to_owned()));
        match self.roles.get(name) {
            Some(id) => self.role_by_id(*id),
            None => system::roles().iter().find(|role| role.name == name),
        }
    }

    /// A role.
    pub fn role_by_id(&self, id: DescriptorId) -> Option<&Arc<RoleDescriptor>> {
        match self.get(id) {
            Some(Descriptor::Role(r)) => Some(r),
            _ => system::roles().iter().find(|role| role.id == id),
        }
    }

    /// The name under which the jobs and sessions of a role are shown. If the role is gone, this is
    /// [`RoleDescriptor::name_after_drop`] of the name that it had.
    pub fn present_role_name(&self, id: DescriptorId, earlier_name: &str) -> String {
        self.role_by_id(id)
            .map_or_else(|| RoleDescriptor::name_after_drop(earlier_name), |role| role.name.clone())
    }

    /// The privileges and policies of an object, unless they are the default.
    pub fn access(&self, of: DescriptorId) -> Option<&Access> {
        match self.get(Access::id(of)) {
            Some(Descriptor::Access(_, access)) => Some(access),
            _ => None,
        }
    }

    /// The same in a database, which has its own privileges on built-in objects. Where it has none, those of
    /// [`Snapshot::cluster_wide_accesses`] apply.
    pub fn access_in(&self, database: DescriptorId, of: DescriptorId) -> Option<&Access> {
        let here = is_system_object(of).then(|| self.access(database)).flatten();
        here.and_then(|access| access.built_ins.get(&of)).or_else(|| self.access(of))
    }

    /// The privileges on built-in objects that were set before cluster version 9. They do not name their database.
    pub fn cluster_wide_accesses(&self) -> impl Iterator<Item = (DescriptorId, &Access)> {
        self.accesses().filter(|(of, _)| is_system_object(*of) && !self.descriptors.contains_key(of))
    }

    /// Every object with a descriptor of privileges or policies, by id.
    pub fn accesses(&self) -> impl Iterator<Item = (DescriptorId, &Access)> {
        self.note_listing(Listing::Accesses);
        self.descriptors.range(Access::id(DescriptorId(0))..).filter_map(|(_, descriptor)| match descriptor {
            Descriptor::Access(of, access) => Some((*of, &**access)),
            _ => None,
        })
    }

    /// The default privileges of all databases.
    pub fn default_privileges(&self) -> impl Iterator<Item = &Arc<DefaultPrivileges>> {
        self.note_listing(Listing::Defaults);
        self.default_privileges.iter().filter_map(|id| match self.get(*id) {
            Some(Descriptor::DefaultPrivileges(defaults)) => Some(defaults),
            _ => None,
        })
    }

    /// The default privileges in a database for the objects of a role.
    pub fn defaults_of(
        &self,
        database: DescriptorId,
        role: DescriptorId,
    ) -> impl Iterator<Item = &Arc<DefaultPrivileges>> {
        self.note_name(|| ObjectName::Defaults(database, role));
        self.default_privileges.iter().filter_map(move |id| match self.descriptors.get(id) {
            Some(Descriptor::DefaultPrivileges(d)) if (d.database, d.role) == (database, role) => {
                self.note(|| Lookup::Id(*id));
                Some(d)
            }
            _ => None,
        })
    }

    /// The zone settings of an object, and the id of their descriptor.
    pub fn zone_config(&self, of: DescriptorId) -> Option<(DescriptorId, &ZoneConfig)> {
        self.note_name(|| ObjectName::Zone(of));
        let id = self.zones.get(&of)?;
        match self.get(*id) {
            Some(Descriptor::Zone(_, config)) => Some((*id, config)),
            _ => None,
        }
    }

    /// Every object with zone settings, by id.
    pub fn zone_configs(&self) -> impl Iterator<Item = (DescriptorId, &ZoneConfig)> {
        self.note_listing(Listing::Zones);
        self.zones.keys().filter_map(|of| Some((*of, self.zone_config(*of)?.1)))
    }

    /// The descriptors that go with an object when it is dropped: its comment, zone settings and privileges.
    pub fn attachments(&self, of: DescriptorId) -> Vec<DescriptorId> {
        let own = [
            self.comment(of).map(|(id, _)| id),
            self.zone_config(of).map(|(id, _)| id),
            self.access(of).map(|_| Access::id(of)),
        ];
        let _search = self.search_for(Lookup::Defaults(of));
        let defaults = self.default_privileges().filter(|defaults| defaults.goes_with(of));
        own.into_iter().flatten().chain(defaults.map(|defaults| defaults.id)).collect()
    }

    /// A comment on an object, and the id of its descriptor.
    pub fn comment(&self, on: DescriptorId) -> Option<(DescriptorId, &str)> {
        self.note_name(|| ObjectName::Comment(on));
        let id = self.comments.get(&on)?;
        match self.get(*id) {
            Some(Descriptor::Comment(_, text)) => Some((*id, text)),
            _ => None,
        }
    }
}
