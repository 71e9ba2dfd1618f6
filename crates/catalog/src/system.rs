//! System objects that are not stored: the schemas pg_catalog and information_schema with their virtual tables. Also
//! the ids of the objects that bootstrap creates.

use std::sync::{Arc, LazyLock};

use base::map::HashMap;
use datum::{ColumnType, Datum};

use crate::Compatibility;
use crate::descriptor::*;
pub use crate::system_ids::*;
use crate::system_tables::postgresql_18::{self, VersionedColumns};
use crate::system_tables::{self, SystemTable};

static SCHEMAS: LazyLock<[Arc<SchemaDescriptor>; 2]> = LazyLock::new(|| {
    [("pg_catalog", PG_CATALOG), ("information_schema", INFORMATION_SCHEMA)].map(|(name, id)| {
        let (database, owner) = (DescriptorId(0), OWNER.into());
        Arc::new(SchemaDescriptor { id, database, name: name.into(), owner, temporary: None })
    })
});

static ROLES: LazyLock<[Arc<RoleDescriptor>; 12]> = LazyLock::new(|| {
    [
        (CHECKPOINT, "pg_checkpoint", vec![]),
        (MONITOR, "pg_monitor", vec![READ_ALL_SETTINGS, READ_ALL_STATS, STAT_SCAN_TABLES]),
        (READ_ALL_DATA, "pg_read_all_data", vec![]),
        (READ_ALL_SETTINGS, "pg_read_all_settings", vec![]),
        (READ_ALL_STATS, "pg_read_all_stats", vec![]),
        (SIGNAL_BACKEND, "pg_signal_backend", vec![]),
        (STAT_SCAN_TABLES, "pg_stat_scan_tables", vec![]),
        (WRITE_ALL_DATA, "pg_write_all_data", vec![]),
        (CREATE_SUBSCRIPTION, "pg_create_subscription", vec![]),
        (MAINTAIN, "pg_maintain", vec![]),
        (SIGNAL_AUTOVACUUM_WORKER, "pg_signal_autovacuum_worker", vec![]),
        (USE_RESERVED_CONNECTIONS, "pg_use_reserved_connections", vec![]),
    ]
    .map(|(id, name, member_of)| Arc::new(RoleDescriptor { member_of, ..RoleDescriptor::new(id, name) }))
});

struct Virtual {
    by_name: HashMap<DescriptorId, HashMap<&'static str, Arc<TableDescriptor>>>,
    by_id: HashMap<DescriptorId, Arc<TableDescriptor>>,
    versioned: HashMap<DescriptorId, Versioned>,
}

/// A table whose columns differ between the versions of PostgreSQL.
struct Versioned {
    computed: Arc<TableDescriptor>,
    in_18: Arc<TableDescriptor>,
    /// The positions of the columns of `in_18` in `computed`.
    positions: &'static [usize],
}

static VIRTUAL: LazyLock<Virtual> = LazyLock::new(|| {
    let mut out =
        Virtual { by_name: HashMap::default(), by_id: HashMap::default(), versioned: HashMap::default() };
    for table in system_tables::all() {
        let descriptor = Arc::new(describe(table, table.columns));
        if let Some(columns) = VersionedColumns::of(table) {
            let shown: Vec<_> = columns.shown.iter().map(|at| columns.computed[*at]).collect();
            let versioned = Versioned {
                computed: Arc::new(describe(table, &columns.computed)),
                in_18: Arc::new(describe(table, &shown)),
                positions: &columns.shown,
            };
            out.versioned.insert(descriptor.id, versioned);
        }
        out.by_name.entry(descriptor.schema).or_default().insert(table.name, descriptor.clone());
        out.by_id.insert(descriptor.id, descriptor);
    }
    out
});

fn describe(table: &SystemTable, columns: &[(&str, ColumnType)]) -> TableDescriptor {
    let next_column_id = columns.len() as u32 + 1;
    let columns = columns.iter().zip(1..).map(|((name, ty), id)| ColumnDescriptor {
        id,
        name: (*name).to_owned(),
        ty: *ty,
        nullable: true,
        default: None,
        generated: Generated::No,
        missing: Datum::Null,
        hidden: false,
        owned_sequence: None,
        commutative: false,
        is_virtual: false,
    });
    TableDescriptor {
        id: DescriptorId(table.oid),
        version: 1,
        database: DescriptorId(0),
        schema: table.schema,
        name: table.name.to_owned(),
        owner: OWNER.to_owned(),
        kind: RelationKind::Virtual,
        columns: columns.collect(),
        next_column_id,
        indexes: Vec::new(),
        next_index_id: 1,
        checks: Vec::new(),
        foreign_keys: Vec::new(),
        triggers: Default::default(),
        referenced_by: Vec::new(),
        storage_id: 0,
        sharding: None,
        locality: None,
        inheritance: Default::default(),
        not_nulls: Vec::new(),
        materialized: None,
        comments: Vec::new(),
        options: Vec::new(),
        ttl: Default::default(),
        replica_identity: Default::default(),
        on_commit: OnCommit::PreserveRows,
    }
}

/// The system's schemas.
pub fn schemas() -> &'static [Arc<SchemaDescriptor>] {
    &*SCHEMAS
}

/// The predefined roles. One is stored only after its memberships have changed.
pub fn roles() -> &'static [Arc<RoleDescriptor>] {
    &*ROLES
}

/// A virtual table by name.
pub fn table(schema: DescriptorId, name: &str) -> Option<&'static Arc<TableDescriptor>> {
    VIRTUAL.by_name.get(&schema)?.get(name)
}

/// A virtual table.
pub fn table_by_id(id: DescriptorId) -> Option<&'static Arc<TableDescriptor>> {
    VIRTUAL.by_id.get(&id)
}

/// Every virtual table.
pub fn tables<'a>() -> impl Iterator<Item = &'a Arc<TableDescriptor>> {
    VIRTUAL.by_id.values()
}

/// A table with the columns that it has under this setting. `None` for a system table that does not exist then.
pub fn in_version(table: &Arc<TableDescriptor>, version: Compatibility) -> Option<&Arc<TableDescriptor>> {
    match version {
        _ if table.kind != RelationKind::Virtual => Some(table),
        Compatibility::Postgresql18 => Some(VIRTUAL.versioned.get(&table.id).map_or(table, |it| &it.in_18)),
        Compatibility::Holdfast => {
            postgresql_18::TABLES.iter().all(|new| new.oid != table.id.0).then_some(table)
        }
    }
}

/// For a system table that differs between the versions: the table of its computed rows, and the positions of its own
/// columns there.
pub fn computed_form(table: &Arc<TableDescriptor>) -> Option<(&'static Arc<TableDescriptor>, Vec<usize>)> {
    let versioned = VIRTUAL.versioned.get(&table.id)?;
    if Arc::ptr_eq(table, &versioned.in_18) {
        return Some((&versioned.computed, versioned.positions.to_vec()));
    }
    Arc::ptr_eq(table, table_by_id(table.id)?)
        .then(|| (&versioned.computed, (0..table.columns.len()).collect()))
}

/// The objects of a new cluster: roles, databases and their schemas `public`.
pub fn first_descriptors() -> Vec<(DescriptorId, Descriptor)> {
    let mut out = Vec::new();
    for (id, name) in [(ROOT, OWNER), (POSTGRES_ROLE, "postgres")] {
        let role = RoleDescriptor {
            superuser: true,
            create_db: true,
            create_role: true,
            login: true,
            replication: true,
            bypass_rls: true,
            ..RoleDescriptor::new(id, name)
        };
        out.push((id, Descriptor::Role(Arc::new(role))));
    }
    let owner = RoleDescriptor::new(DATABASE_OWNER, OWNER_OF_PUBLIC);
    out.push((DATABASE_OWNER, Descriptor::Role(Arc::new(owner))));
    let databases =
        [(HOLDFAST, "holdfast"), (POSTGRES, "postgres"), (TEMPLATE1, "template1"), (TEMPLATE0, "template0")];
    for (id, name) in databases {
        // The templates belong to postgres, as in PostgreSQL.
        let owner = if id == TEMPLATE0 || id == TEMPLATE1 { "postgres" } else { OWNER };
        let database = DatabaseDescriptor {
            id,
            name: name.into(),
            owner: owner.into(),
            collation: None,
            large_objects: id.0,
            change_order: crate::ChangeOrder::Net,
            regions: None,
            is_template: false,
            logins: crate::LoginRules::default(),
        };
        out.push((id, Descriptor::Database(Arc::new(database))));
    }
    let others = PUBLIC_OF_OTHERS.iter().copied();
    for (database, id) in std::iter::once((HOLDFAST, PUBLIC)).chain(others) {
        let (name, owner) = ("public".into(), OWNER_OF_PUBLIC.into());
        let schema = SchemaDescriptor { id, database, name, owner, temporary: None };
        out.push((id, Descriptor::Schema(Arc::new(schema))));
        out.push((DescriptorId(id.0 + 100), Descriptor::Comment(id, "standard public schema".into())));
    }
    out
}
