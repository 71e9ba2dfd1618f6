//! [`PublicationDescriptor`] and [`ReplicaIdentity`]: what logical replication sends, and how it names a row.
//!
//! A publication lists its tables, and no table knows of it. So its changes disturb no transaction that uses them.

use std::collections::BTreeMap;

use super::{ColumnId, DescriptorId, IndexDescriptor, TableDescriptor};

/// The result of CREATE PUBLICATION.
#[derive(Clone, Debug, PartialEq)]
pub struct PublicationDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// FOR ALL TABLES. Then it lists nothing.
    pub all_tables: bool,
    /// The option `publish`.
    pub actions: PublishedActions,
    /// The option `publish_via_partition_root`.
    pub via_root: bool,
    /// The option `publish_generated_columns = stored`.
    pub sends_generated: bool,
    /// FOR TABLE, by the ids of the tables.
    pub tables: BTreeMap<DescriptorId, PublicationMember>,
    /// FOR TABLES IN SCHEMA: the id of each schema, and the OID of its row in pg_publication_namespace.
    pub schemas: BTreeMap<DescriptorId, DescriptorId>,
}

/// The kinds of changes that a publication sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PublishedActions {
    /// INSERT
    pub insert: bool,
    /// UPDATE
    pub update: bool,
    /// DELETE
    pub delete: bool,
    /// TRUNCATE
    pub truncate: bool,
}

impl PublishedActions {
    /// Those of a publication without the option `publish`.
    pub const ALL: PublishedActions =
        PublishedActions { insert: true, update: true, delete: true, truncate: true };
}

/// A table that a publication lists.
#[derive(Clone, Debug, PartialEq)]
pub struct PublicationMember {
    /// The OID of its row in pg_publication_rel.
    pub oid: DescriptorId,
    /// Its column list, in ascending order.
    pub columns: Option<Vec<ColumnId>>,
    /// WHERE, as SQL text. It uses only built-in objects.
    pub filter: Option<String>,
    /// The columns that the filter reads, so that writers need not bind it.
    pub filter_columns: Vec<ColumnId>,
}

impl PublicationMember {
    /// Whether its column list or its filter has this column.
    pub fn uses(&self, column: ColumnId) -> bool {
        self.columns.iter().flatten().chain(&self.filter_columns).any(|id| *id == column)
    }
}

/// REPLICA IDENTITY: the columns by which an update or a delete names its row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicaIdentity {
    /// Those of the primary key, unless it is deferrable.
    #[default]
    Default,
    /// None.
    Nothing,
    /// All.
    Full,
    /// Those of the index with this OID. None if it has been dropped.
    Index(DescriptorId),
}

impl ReplicaIdentity {
    /// Its letter in pg_class and in the replication protocol.
    pub fn letter(self) -> u8 {
        match self {
            ReplicaIdentity::Default => b'd',
            ReplicaIdentity::Nothing => b'n',
            ReplicaIdentity::Full => b'f',
            ReplicaIdentity::Index(_) => b'i',
        }
    }
}

impl TableDescriptor {
    /// The index that is its replica identity.
    pub fn identity_index(&self) -> Option<&IndexDescriptor> {
        let is_meant = |index: &&IndexDescriptor| match self.replica_identity {
            ReplicaIdentity::Default => index.primary,
            ReplicaIdentity::Index(oid) => index.oid == oid,
            ReplicaIdentity::Nothing | ReplicaIdentity::Full => false,
        };
        self.indexes.iter().find(is_meant).filter(|index| !index.rules.deferrable)
    }

    /// The columns of its replica identity, in the order of the index. Empty if it has none.
    pub fn identity_columns(&self) -> Vec<ColumnId> {
        if self.replica_identity == ReplicaIdentity::Full {
            return self.columns.iter().filter(|column| !column.hidden).map(|column| column.id).collect();
        }
        self.identity_index().map(crate::layout::key_columns).unwrap_or_default()
    }
}
