//! [`Descriptor`]: an object of the catalog. Descriptors are immutable values behind `Arc`; a change makes a new
//! version.

mod auxiliary;
mod collation;
mod distribution;
mod extended_statistics;
mod extension;
mod index_method;
mod inheritance;
mod large_values;
mod membership;
mod not_null;
mod objects;
mod partition;
mod partition_search;
mod publication;
mod regions;
mod reservation;
mod routine;
mod sharding;
mod storage_parameters;
mod table;
mod triggers;
mod ttl;
mod types;
mod vector_cells;
mod xmin;

use std::sync::Arc;

pub use auxiliary::*;
pub use collation::*;
pub use distribution::*;
pub use extended_statistics::*;
pub use extension::*;
pub use index_method::*;
pub use inheritance::*;
pub use membership::*;
pub use not_null::*;
pub use objects::*;
pub use partition::*;
pub use partition_search::*;
pub use publication::*;
pub use regions::*;
pub use reservation::*;
pub use routine::*;
pub use sharding::*;
pub use storage_parameters::*;
pub use table::*;
pub use triggers::*;
pub use ttl::*;
pub use types::*;
pub use vector_cells::*;
pub use xmin::*;

use crate::access::{Access, DefaultPrivileges};
use crate::zone::ZoneConfig;

/// Stable id of a descriptor, also its OID in pg_catalog. Ids below [`FIRST_USER_ID`] belong to the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DescriptorId(pub u32);

/// The first id of a user's object, as in PostgreSQL.
pub const FIRST_USER_ID: u32 = 16384;

/// An object of the catalog.
#[derive(Clone, Debug)]
pub enum Descriptor {
    /// A database.
    Database(Arc<DatabaseDescriptor>),
    /// A schema.
    Schema(Arc<SchemaDescriptor>),
    /// A table or view.
    Table(Arc<TableDescriptor>),
    /// A sequence.
    Sequence(Arc<SequenceDescriptor>),
    /// A function or procedure.
    Routine(Arc<RoutineDescriptor>),
    /// A type made by CREATE TYPE.
    Type(Arc<TypeDescriptor>),
    /// A role.
    Role(Arc<RoleDescriptor>),
    /// An extension.
    Extension(Arc<ExtensionDescriptor>),
    /// COMMENT ON an object that cannot store it in its own descriptor: the object's id, and the text.
    Comment(DescriptorId, String),
    /// Defaults of settings for a database, a role, or a role in a database.
    Settings(Arc<SettingsDescriptor>),
    /// CONFIGURE ZONE: the id of the object, and its settings.
    Zone(DescriptorId, Arc<ZoneConfig>),
    /// GRANT and CREATE POLICY: the id of the object, and the access to it.
    Access(DescriptorId, Arc<Access>),
    /// ALTER DEFAULT PRIVILEGES.
    DefaultPrivileges(Arc<DefaultPrivileges>),
    /// A collation made by CREATE COLLATION.
    Collation(Arc<CollationDescriptor>),
    /// Storage that a restore fills.
    Reservation(Arc<Reservation>),
    /// A publication.
    Publication(Arc<PublicationDescriptor>),
    /// An operator, a cast, an event trigger, a statistics object, or an object of text search.
    Auxiliary(Arc<AuxiliaryDescriptor>),
}

/// A role.
#[derive(Clone, Debug, PartialEq)]
pub struct RoleDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its name.
    pub name: String,
    /// SUPERUSER
    pub superuser: bool,
    /// CREATEDB
    pub create_db: bool,
    /// CREATEROLE
    pub create_role: bool,
    /// INHERIT
    pub inherit: bool,
    /// LOGIN
    pub login: bool,
    /// REPLICATION
    pub replication: bool,
    /// BYPASSRLS
    pub bypass_rls: bool,
    /// CONNECTION LIMIT, -1 = none.
    pub connection_limit: i32,
    /// The SCRAM verifier of the password.
    pub password: Option<String>,
    /// VALID UNTIL
    pub valid_until: Option<String>,
    /// Roles that it is a member of.
    pub member_of: Vec<DescriptorId>,
    /// Those of them for which it has the ADMIN OPTION.
    pub admin_of: Vec<DescriptorId>,
    /// Those of its memberships that have further options.
    pub memberships: Vec<Membership>,
}

impl RoleDescriptor {
    /// What stands for a dropped role in its jobs and sessions. The prefix is reserved, so it names no other role.
    pub fn name_after_drop(name: &str) -> String {
        format!("pg_dropped_{name}")
    }

    /// A role without privileges.
    pub fn new(id: DescriptorId, name: impl Into<String>) -> RoleDescriptor {
        RoleDescriptor {
            id,
            name: name.into(),
            superuser: false,
            create_db: false,
            create_role: false,
            inherit: true,
            login: false,
            replication: false,
            bypass_rls: false,
            connection_limit: -1,
            password: None,
            valid_until: None,
            member_of: Vec::new(),
            admin_of: Vec::new(),
            memberships: Vec::new(),
        }
    }
}

/// Defaults of settings.
#[derive(Clone, Debug, PartialEq)]
pub struct SettingsDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// For this database only.
    pub database: Option<DescriptorId>,
    /// For this role only.
    pub role: Option<DescriptorId>,
    /// Name and value.
    pub values: Vec<(String, String)>,
}

/// The id under which the comment of a key constraint is kept. A key constraint has the same OID as its index. Other
/// constraints' comments are kept under their own OIDs.
pub fn constraint_of(index: DescriptorId) -> DescriptorId {
    DescriptorId(0x8000_0000 | index.0)
}
