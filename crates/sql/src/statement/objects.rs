//! Sequences and views; the objects of DROP and COMMENT.

use std::sync::Arc;

use catalog::{ColumnId, DescriptorId, IndexId, SequenceDescriptor, TableDescriptor, TypeDescriptor};
use datum::{ColumnType, Type};

use super::NewName;

/// Options of a sequence; `None` = not given.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SequenceOptions {
    /// AS type.
    pub ty: Option<Type>,
    /// START.
    pub start: Option<i64>,
    /// INCREMENT.
    pub increment: Option<i64>,
    /// MINVALUE; `Some(None)` = NO MINVALUE.
    pub min: Option<Option<i64>>,
    /// MAXVALUE; `Some(None)` = NO MAXVALUE.
    pub max: Option<Option<i64>>,
    /// CYCLE, NO CYCLE.
    pub cycle: Option<bool>,
    /// CACHE.
    pub cache: Option<i64>,
    /// ORDER, NO ORDER.
    pub order: Option<bool>,
    /// RESTART [WITH]; `Some(None)` = to START.
    pub restart: Option<Option<i64>>,
    /// OWNED BY; `Some(None)` = NONE.
    pub owned_by: Option<Option<(DescriptorId, ColumnId)>>,
    /// SEQUENCE NAME of an identity column: the schema, if it is written, and the name.
    pub name: Option<(Option<DescriptorId>, String)>,
}

/// CREATE VIEW.
#[derive(Clone, Debug)]
pub struct CreateView {
    /// Name.
    pub name: NewName,
    /// OR REPLACE.
    pub or_replace: bool,
    /// It is temporary only because it reads temporary objects.
    pub becomes_temporary: bool,
    /// Columns that come out: names (after a column list) and types.
    pub columns: Vec<(String, ColumnType)>,
    /// The query's text. Names of a column list are only in `columns`.
    pub query: String,
    /// Names of the schemas in the search path, for `RelationKind::View::search_path`.
    pub search_path: Vec<String>,
    /// security_barrier and security_invoker.
    pub options: Vec<(String, String)>,
    /// Tables and views it reads.
    pub depends_on: Vec<DescriptorId>,
}

/// CREATE COLLATION.
#[derive(Clone, Debug)]
pub struct CreateCollation {
    /// Name.
    pub name: NewName,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// Its provider and locale.
    pub definition: datum::collation::Definition,
    /// VERSION, if it is given.
    pub version: Option<String>,
}

/// DROP.
#[derive(Clone, Debug)]
pub struct Drop {
    /// The objects. Schemas, databases and roles are names: `exec` looks them up and applies `if_exists`.
    pub objects: Vec<DropObject>,
    /// IF EXISTS.
    pub if_exists: bool,
    /// Objects that IF EXISTS skipped: texts of the notices, e.g. `table "t" does not exist, skipping`.
    pub skipped: Vec<String>,
    /// CASCADE.
    pub cascade: bool,
    /// DROP INDEX CONCURRENTLY: readers and writers of the table do not wait.
    pub concurrently: bool,
}

impl super::Statement {
    /// What is left of a statement with IF EXISTS whose objects are missing: these notices.
    pub(crate) fn only_notices(skipped: Vec<String>) -> Self {
        let drop =
            Drop { objects: Vec::new(), if_exists: true, skipped, cascade: false, concurrently: false };
        Self::Drop(Box::new(drop))
    }
}

/// What DROP removes.
#[derive(Clone, Debug)]
pub enum DropObject {
    /// A collation.
    Collation(Arc<catalog::CollationDescriptor>),
    /// An auxiliary object.
    Auxiliary(DescriptorId),
    /// A function or procedure.
    Routine(Arc<catalog::RoutineDescriptor>),
    /// A table.
    Table(Arc<TableDescriptor>),
    /// A view.
    View(Arc<TableDescriptor>),
    /// An index.
    Index(Arc<TableDescriptor>, IndexId),
    /// A sequence.
    Sequence(Arc<SequenceDescriptor>),
    /// A type made by CREATE TYPE.
    Type(Arc<TypeDescriptor>),
    /// A schema.
    Schema(String),
    /// A database.
    Database {
        /// Its name.
        name: String,
        /// WITH (FORCE): its sessions are ended.
        force: bool,
    },
    /// A role.
    Role(String),
}

/// The object of a comment.
#[derive(Clone, Debug)]
pub enum CommentObject {
    /// A collation.
    Collation(DescriptorId),
    /// An auxiliary object.
    Auxiliary(DescriptorId),
    /// A large object.
    LargeObject(u32),
    /// An attribute of a composite type, by its id.
    Attribute(Arc<TypeDescriptor>, ColumnId),
    /// A constraint of a domain, by its OID.
    DomainConstraint(Arc<TypeDescriptor>, DescriptorId),
    /// A function or procedure.
    Routine(Arc<catalog::RoutineDescriptor>),
    /// A table or view, or one of its columns.
    Table(Arc<TableDescriptor>, Option<ColumnId>),
    /// An index.
    Index(Arc<TableDescriptor>, IndexId),
    /// A sequence.
    Sequence(Arc<SequenceDescriptor>),
    /// A type made by CREATE TYPE.
    Type(Arc<TypeDescriptor>),
    /// A schema.
    Schema(String),
    /// A database.
    Database(String),
    /// A role.
    Role(String),
    /// A constraint of a table.
    Constraint(Arc<TableDescriptor>, String),
}
