//! What a backup has of the catalog: which descriptors, and which spans of keys.
//!
//! | scope | with their data | only their definitions |
//! |---|---|---|
//! | cluster | all that is not temporary | |
//! | databases | all that lies in them | all roles, without passwords; [cluster-wide privileges](Snapshot::cluster_wide_accesses) |
//! | tables | they, their partitions, children, sequences and statistics objects | what they [need](Snapshot::needs), and their neighbours |
//!
//! The contents of a backup's own catalog are the same again. So a restore finds out here which rows the backup has.

mod mentions;
mod needs;
mod unpublished;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Error, Result};
use serde::{Deserialize, Serialize};
use sql_eval::deparse::quote_name;

pub use mentions::{Mention, Named, edited, mentions};
pub use needs::Tie;
pub use unpublished::{Unpublished, unpublished_parts};

use crate::access::Access;
use crate::descriptor::*;
use crate::{Relation, Snapshot, corrupt, encoding, keys};

/// What is backed up. The names are resolved in each version of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// Everything.
    Cluster,
    /// These databases.
    Databases(Vec<String>),
    /// These tables, views and sequences.
    Tables(Vec<TableName>),
}

/// The full name of a table, view or sequence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableName {
    /// Its database.
    pub database: String,
    /// Its schema.
    pub schema: String,
    /// Its own name.
    pub name: String,
}

/// The descriptors and keys of a scope in one version of the catalog.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    /// The ids of the descriptors.
    pub descriptors: BTreeSet<DescriptorId>,
    /// All other keys. The spans are sorted and disjoint.
    pub parts: Vec<Part>,
    /// An error for each name of the scope that means nothing.
    pub missing: Vec<Error>,
}

/// A span of keys in a backup. An index has one, or one in each shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The keys.
    pub span: Span,
    /// What they hold.
    pub kind: PartKind,
}

/// What the keys of a [`Part`] hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartKind {
    /// The rows of this table.
    Rows(DescriptorId),
    /// The entries of one index.
    IndexEntries,
    /// The values of one column that lie [apart](datum::apart) from their rows.
    LargeValues,
    /// The large objects of one database.
    LargeObjects,
    /// States of sequences, statistics, the counter of ids, or the records of [`Unpublished`] indexes.
    System,
    /// An index that is being filled. The [`Contents`] of a catalog have no such part.
    Unpublished,
}

impl Scope {
    /// What a backup has of this catalog.
    pub fn contents(&self, catalog: &Snapshot) -> Contents {
        let mut missing = Vec::new();
        let lasting = || catalog.descriptors().filter(|(_, descriptor)| is_lasting(catalog, descriptor));
        let (with_data, mut descriptors): (BTreeSet<DescriptorId>, BTreeSet<DescriptorId>) = match self {
            Scope::Cluster => {
                let is_wanted = |d: &Descriptor| d.attached_to().is_none_or(is_system_object);
                (lasting().filter(|(_, d)| is_wanted(d)).map(|(id, _)| id).collect(), BTreeSet::new())
            }
            Scope::Databases(names) => {
                let find = |name: &String| {
                    let found = catalog.database(name).map(|database| database.id);
                    let message = || format!("database \"{name}\" does not exist");
                    missing.extend(
                        found.is_none().then(|| Error::new(sqlstate::INVALID_CATALOG_NAME, message())),
                    );
                    found
                };
                let databases: BTreeSet<DescriptorId> = names.iter().filter_map(find).collect();
                let inside = lasting().filter(|(id, d)| databases.contains(&d.database().unwrap_or(*id)));
                let cluster_wide = catalog.cluster_wide_accesses().map(|(of, _)| Access::id(of));
                (inside.map(|(id, _)| id).collect(), cluster_wide.collect())
            }
            Scope::Tables(names) => {
                let find = |name: &TableName| {
                    let found = name.find(catalog);
                    let message = || format!("relation \"{name}\" does not exist");
                    missing.extend(found.is_none().then(|| Error::new(sqlstate::UNDEFINED_TABLE, message())));
                    found
                };
                let named: Vec<DescriptorId> = names.iter().filter_map(find).collect();
                let tables = with_members(catalog, &named);
                let definitions = definitions_for(catalog, &tables);
                (tables, definitions)
            }
        };
        descriptors.extend(&with_data);
        let attached: Vec<DescriptorId> = descriptors.iter().flat_map(|id| catalog.attached(*id)).collect();
        descriptors.extend(attached);
        let roles: Vec<DescriptorId> = match self {
            Scope::Cluster => Vec::new(),
            // Any of them may have privileges on a large object.
            Scope::Databases(_) => catalog.roles().map(|role| role.id).collect(),
            Scope::Tables(_) => descriptors.iter().flat_map(|id| catalog.roles_in(*id)).collect(),
        };
        descriptors.extend(roles.into_iter().filter(|id| catalog.get(*id).is_some()));
        Contents { parts: self.parts(catalog, &with_data, &descriptors), descriptors, missing }
    }

    /// The bytes of a descriptor in a backup. Only a backup of the cluster has passwords.
    ///
    /// # Errors
    /// XX001 if the catalog has no such descriptor.
    pub fn stored_descriptor(&self, catalog: &Snapshot, id: DescriptorId) -> Result<Vec<u8>> {
        match catalog.get(id).ok_or_else(|| corrupt(format!("descriptor {} does not exist", id.0)))? {
            Descriptor::Role(role) if *self != Scope::Cluster => {
                let role = RoleDescriptor { password: None, ..(**role).clone() };
                encoding::encode(&Descriptor::Role(Arc::new(role)))
            }
            descriptor => encoding::encode(descriptor),
        }
    }

    /// The number of things that it names. The cluster is one.
    pub fn target_count(&self) -> usize {
        match self {
            Scope::Cluster => 1,
            Scope::Databases(names) => names.len(),
            Scope::Tables(names) => names.len(),
        }
    }

    fn parts(
        &self,
        catalog: &Snapshot,
        with_data: &BTreeSet<DescriptorId>,
        descriptors: &BTreeSet<DescriptorId>,
    ) -> Vec<Part> {
        let (mut parts, mut system) = (Vec::new(), vec![keys::next_id()]);
        for id in descriptors {
            match catalog.get(*id) {
                Some(Descriptor::Sequence(sequence)) => system.push(keys::sequence(sequence.counter)),
                Some(Descriptor::Database(database)) if with_data.contains(id) => {
                    let span = keys::storage_span(database.large_objects);
                    parts.push(Part { span, kind: PartKind::LargeObjects });
                }
                Some(Descriptor::Table(table))
                    if with_data.contains(id) && table.kind == RelationKind::Table =>
                {
                    for (at, index) in table.stored_indexes().enumerate() {
                        let kind = match at {
                            0 => PartKind::Rows(*id),
                            _ if at < table.indexes.len() => PartKind::IndexEntries,
                            _ => PartKind::LargeValues,
                        };
                        parts.extend(table.index_spans(index).iter().map(|span| Part { span, kind }));
                    }
                    let [_, background] = keys::background_statistics(*id);
                    system.extend([keys::statistics(*id), background]);
                }
                _ => {}
            }
        }
        // Not all of their prefixes: the state of a dropped sequence is cleared, which no increment would show.
        parts.extend(system.into_iter().map(|key| Part { span: Span::point(key), kind: PartKind::System }));
        if *self == Scope::Cluster {
            // A standby learns from them which keys it must keep.
            parts.push(Part { span: keys::all_unpublished(), kind: PartKind::System });
        }
        parts.sort_by(|a, b| a.span.cmp(&b.span));
        parts.dedup_by(|a, b| a.span == b.span);
        parts
    }
}

impl TableName {
    /// The table, view or sequence of this name, unless it is temporary or belongs to the system.
    pub fn find(&self, catalog: &Snapshot) -> Option<DescriptorId> {
        let schema = catalog.schema(catalog.database(&self.database)?.id, &self.schema)?;
        match catalog.relation(schema.id, &self.name)? {
            Relation::Table(id) | Relation::Sequence(id) => {
                is_lasting(catalog, catalog.get(id)?).then_some(id)
            }
            Relation::Index(..) => None,
        }
    }

    /// The name of an object that lies in a schema.
    pub fn of(catalog: &Snapshot, id: DescriptorId) -> Option<TableName> {
        let object = catalog.object(id)?;
        Some(TableName {
            database: catalog.database_by_id(object.database?)?.name.clone(),
            schema: catalog.schema_by_id(object.schema?)?.name.clone(),
            name: object.name.to_owned(),
        })
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", quote_name(&self.database), quote_name(&self.schema), quote_name(&self.name))
    }
}

/// The catalog of a backup, from the keys and values of its descriptors.
///
/// Its columns know their types only by OID, and nothing may be bound in it: the process keeps the latest definition of
/// each enum by its OID, which can mean another type in this cluster.
///
/// # Errors
/// XX001 if a key or a value is invalid.
pub fn snapshot_of(descriptors: impl IntoIterator<Item = (Key, Bytes)>) -> Result<Snapshot> {
    let mut snapshot = Snapshot::default();
    for (key, bytes) in descriptors {
        let id = keys::descriptor_id(&key).ok_or_else(|| corrupt("a descriptor has an invalid key"))?;
        snapshot.remove(id);
        snapshot.insert(id, encoding::decode(&bytes)?);
    }
    Ok(snapshot)
}

/// These relations with their partitions and children at all levels, and the sequences and statistics objects of these.
pub fn with_members(catalog: &Snapshot, relations: &[DescriptorId]) -> BTreeSet<DescriptorId> {
    let mut owned: BTreeMap<DescriptorId, Vec<DescriptorId>> = BTreeMap::new();
    for (id, descriptor) in catalog.descriptors() {
        if let Descriptor::Sequence(sequence) = descriptor
            && let Some((table, _)) = sequence.owned_by
        {
            owned.entry(table).or_default().push(id);
        }
    }
    closure(catalog, relations.to_vec(), |id| {
        let Some(table) = catalog.table_by_id(id) else { return Vec::new() };
        let identities = table.columns.iter().filter_map(ColumnDescriptor::identity_sequence);
        let sequences = owned.get(&id).into_iter().flatten();
        let statistics = catalog.statistics_objects(id).into_iter().map(|object| object.id);
        table
            .inheritance
            .children
            .iter()
            .chain(sequences)
            .copied()
            .chain(identities)
            .chain(statistics)
            .collect()
    })
}

/// What some relations need, and the tables at the other ends of their foreign keys and above them.
fn definitions_for(catalog: &Snapshot, relations: &BTreeSet<DescriptorId>) -> BTreeSet<DescriptorId> {
    let mut first: Vec<DescriptorId> = relations.iter().copied().collect();
    for table in relations.iter().filter_map(|id| catalog.table_by_id(*id)) {
        first.extend(table.foreign_keys.iter().map(|key| key.target));
        first.extend(table.referenced_by.iter().chain(&table.inheritance.parents));
    }
    closure(catalog, first, |id| catalog.needs(id).into_iter().map(|(needed, _)| needed).collect())
}

/// The lasting objects that can be reached from the first ones.
fn closure(
    catalog: &Snapshot,
    mut pending: Vec<DescriptorId>,
    next: impl Fn(DescriptorId) -> Vec<DescriptorId>,
) -> BTreeSet<DescriptorId> {
    let mut found = BTreeSet::new();
    while let Some(id) = pending.pop() {
        let is_object =
            |descriptor: &Descriptor| is_lasting(catalog, descriptor) && descriptor.attached_to().is_none();
        if catalog.get(id).is_some_and(is_object) && found.insert(id) {
            pending.extend(next(id));
        }
    }
    found
}

/// Whether a descriptor outlasts sessions and jobs, and is no remnant of a dropped database, schema or role.
fn is_lasting(catalog: &Snapshot, descriptor: &Descriptor) -> bool {
    let role = match descriptor {
        Descriptor::Reservation(_) => return false,
        Descriptor::Settings(settings) => settings.role,
        Descriptor::DefaultPrivileges(defaults) => Some(defaults.role),
        _ => None,
    };
    !catalog.is_temporary(descriptor)
        && descriptor.database().is_none_or(|id| catalog.database_by_id(id).is_some())
        && descriptor.schema().is_none_or(|id| catalog.schema_by_id(id).is_some())
        && role.is_none_or(|id| catalog.role_by_id(id).is_some())
}

/// Whether a comment, a zone or privileges with this object belong to something that all clusters have.
pub fn is_system_object(of: DescriptorId) -> bool {
    crate::access::Object::function_oid(of).unwrap_or(of.0) < FIRST_USER_ID
}
