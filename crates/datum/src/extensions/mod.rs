//! The extensions that CREATE EXTENSION can make visible in a database.
//!
//! Their functions, operators and types, the *members*, are always in the registry, so that each node can evaluate
//! them. Each extension has a block of OIDs, by which the binder and the catalog tables recognize its members.
//! Descriptors and rows contain the OIDs of types, and GRANT stores those of functions: never change one.

pub mod citext;
pub mod condition;
pub mod cube;
pub mod hstore;
pub mod ltree;
pub mod query_int;
pub mod vector;

use crate::builtin::Builtin;
use crate::types::Type;

/// An extension that is built in.
#[derive(Debug)]
pub struct Extension {
    /// Its name.
    pub name: &'static str,
    /// Its only version.
    pub version: &'static str,
    /// A role with CREATE on the database may create it.
    pub is_trusted: bool,
    /// The comment that it is created with.
    pub comment: &'static str,
    /// The first OID of its block.
    pub first_oid: u32,
    /// The size of its block.
    pub oids: u32,
    /// The extension that a database must have first.
    pub requires: Option<&'static str>,
}

const FIRST_OID: u32 = 14_000;
const BLOCK: u32 = 100;
/// The first OID of the extensions that release 0.5.0 lacks.
const FIRST_NEW_OID: u32 = 15_500;

const fn trusted(block: u32, name: &'static str, version: &'static str, comment: &'static str) -> Extension {
    let first_oid = FIRST_OID + block * BLOCK;
    Extension { name, version, is_trusted: true, comment, first_oid, oids: BLOCK, requires: None }
}

/// The extension that each database has from its creation.
pub const PLPGSQL: Extension = trusted(8, "plpgsql", "1.0", "PL/pgSQL procedural language");

/// pgvector. Its members need two blocks.
pub const VECTOR: Extension = Extension {
    oids: 2 * BLOCK,
    ..trusted(10, "vector", "0.8.1", "vector data type and ivfflat and hnsw access methods")
};

/// ltree. Its members need two blocks.
pub const LTREE: Extension = Extension {
    oids: 2 * BLOCK,
    ..trusted(13, "ltree", "1.3", "data type for hierarchical tree-like structures")
};

/// cube.
pub const CUBE: Extension = trusted(15, "cube", "1.5", "data type for multidimensional cubes");

/// earthdistance.
pub const EARTHDISTANCE: Extension = Extension {
    is_trusted: false,
    requires: Some(CUBE.name),
    ..trusted(16, "earthdistance", "1.2", "calculate great-circle distances on the surface of the Earth")
};

/// intarray.
pub const INTARRAY: Extension =
    trusted(20, "intarray", "1.5", "functions, operators, and index support for 1-D arrays of integers");

/// tablefunc. Its types, and its functions that run queries, are descriptors (`catalog::tablefunc`).
pub const TABLEFUNC: Extension =
    trusted(21, "tablefunc", "1.0", "functions that manipulate whole tables, including crosstab");

/// pg_cron. Most of its members are stored in the database. Its block ends before the ids of users' objects.
pub const PG_CRON: Extension =
    Extension { is_trusted: false, oids: 84, ..trusted(23, "pg_cron", "1.6", "runs SQL on a schedule") };

/// The types of all extensions.
const TYPES: [Builtin; 11] = [
    Builtin::Citext,
    Builtin::Hstore,
    Builtin::Vector,
    Builtin::Halfvec,
    Builtin::Sparsevec,
    Builtin::Ltree,
    Builtin::Lquery,
    Builtin::Ltxtquery,
    Builtin::Cube,
    Builtin::Earth,
    Builtin::QueryInt,
];

/// All extensions, in the order of their blocks.
#[rustfmt::skip]
pub static EXTENSIONS: &[Extension] = &[
    trusted(0, "pgcrypto", "1.3", "cryptographic functions"),
    trusted(1, "uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"),
    trusted(2, "pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams"),
    trusted(3, "unaccent", "1.1", "text search dictionary that removes accents"),
    trusted(4, "citext", "1.6", "data type for case-insensitive character strings"),
    trusted(5, "hstore", "1.8", "data type for storing sets of (key, value) pairs"),
    trusted(6, "btree_gin", "1.3", "support for indexing common datatypes in GIN"),
    trusted(7, "btree_gist", "1.7", "support for indexing common datatypes in GiST"),
    PLPGSQL,
    Extension { is_trusted: false, ..trusted(9, "pg_stat_statements", "1.10", "track planning and execution statistics of all SQL statements executed") },
    VECTOR,
    trusted(12, "fuzzystrmatch", "1.2", "determine similarities and distance between strings"),
    LTREE,
    CUBE,
    EARTHDISTANCE,
    INTARRAY,
    TABLEFUNC,
    PG_CRON,
];

/// What a [`Extension::qualifier`] begins with. No schema can have such a name.
const QUALIFIER: &str = "pg_extension:";

impl Extension {
    /// Whether the function, operator or type with this OID is its member.
    pub fn has(&self, oid: u32) -> bool {
        oid.wrapping_sub(self.first_oid) < self.oids
    }

    /// Whether a database can have it only from cluster version 9 on.
    pub fn is_new(&self) -> bool {
        self.first_oid >= FIRST_NEW_OID
    }

    /// Its types, without their arrays.
    pub fn types(&self) -> impl Iterator<Item = Type> {
        TYPES.into_iter().map(Type::Builtin).filter(move |ty| self.has(ty.oid()))
    }

    /// What stored expressions have in place of its schema, as SQL. So they stay valid when the schema changes.
    pub fn qualifier(&self) -> String {
        format!("\"{QUALIFIER}{}\"", self.name)
    }
}

/// The extension with this name.
pub fn named(name: &str) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.name == name)
}

/// The extension whose [`Extension::qualifier`] is this identifier.
pub fn with_qualifier(schema: &str) -> Option<&'static Extension> {
    named(schema.strip_prefix(QUALIFIER)?)
}

/// The extension of a function, operator or type.
#[inline]
pub fn of_member(oid: u32) -> Option<&'static Extension> {
    if oid < FIRST_OID { None } else { EXTENSIONS.iter().find(|extension| extension.has(oid)) }
}

/// The type of an extension with this name, or its array type.
pub fn type_named(name: &str) -> Option<Type> {
    let find = |name: &str| TYPES.into_iter().map(Type::Builtin).find(|ty| ty.facts().name == name);
    find(name).or_else(|| find(name.strip_prefix('_')?)?.array_of())
}

/// The extension that has a type with this name.
pub fn of_type_named(name: &str) -> Option<&'static Extension> {
    of_member(type_named(name)?.oid())
}
