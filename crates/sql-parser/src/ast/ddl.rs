//! CREATE, ALTER, DROP, COMMENT and GRANT.

use smol_str::SmolStr;

use super::{Expr, Name, Pos, QName, Query, TypeName};

/// DROP of a kind of object that cannot be created. Migrations use it with IF EXISTS.
#[derive(Clone, Debug)]
pub struct DropAbsent {
    /// The kind.
    pub kind: AbsentKind,
    /// The first object. For a rule, its table.
    pub name: QName,
    /// The other objects.
    pub others: Vec<QName>,
    /// IF EXISTS
    pub if_exists: bool,
}

/// The kinds of [`DropAbsent`].
#[derive(Clone, Debug)]
pub enum AbsentKind {
    /// The rule with this name.
    Rule(Name),
    /// FOREIGN TABLE
    ForeignTable,
    /// SERVER
    Server,
    /// FOREIGN DATA WRAPPER
    Wrapper,
}

/// CREATE TABLE.
#[derive(Clone, Debug)]
pub struct CreateTable {
    /// Name.
    pub name: QName,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// TEMPORARY
    pub temporary: bool,
    /// Elements.
    pub elements: Vec<TableElement>,
    /// WITH (…)
    pub options: Vec<(String, String)>,
    /// ON COMMIT
    pub on_commit: catalog::OnCommit,
    /// INHERITS, PARTITION OF, PARTITION BY
    pub inheritance: super::Inheritance,
}

/// An element of CREATE TABLE.
#[derive(Clone, Debug)]
pub enum TableElement {
    /// A column.
    Column(ColumnDef),
    /// A constraint.
    Constraint(TableConstraint),
    /// LIKE
    Like(LikeClause),
}

/// LIKE in CREATE TABLE.
#[derive(Clone, Debug)]
pub struct LikeClause {
    /// Table.
    pub table: QName,
    /// INCLUDING (true), EXCLUDING of these, in order.
    pub options: Vec<(bool, SmolStr)>,
}

/// A column definition.
#[derive(Clone, Debug)]
pub struct ColumnDef {
    /// Name.
    pub name: Name,
    /// Type.
    pub ty: TypeName,
    /// Constraints in order.
    pub constraints: Vec<ColumnConstraint>,
}

/// A constraint at a column.
#[derive(Clone, Debug)]
pub struct ColumnConstraint {
    /// CONSTRAINT name
    pub name: Option<Name>,
    /// Its kind.
    pub kind: ColumnConstraintKind,
    /// Attributes.
    pub attributes: ConstraintAttributes,
    /// Position in the source text.
    pub pos: Pos,
}

/// Kinds of column constraints.
#[derive(Clone, Debug)]
pub enum ColumnConstraintKind {
    /// NOT NULL
    NotNull,
    /// NULL
    Null,
    /// DEFAULT
    Default(Expr),
    /// GENERATED AS IDENTITY
    Identity(bool, Vec<SeqOption>),
    /// GENERATED ALWAYS AS (…) STORED
    Stored(Expr),
    /// GENERATED ALWAYS AS (…), with or without VIRTUAL.
    Virtual(Expr),
    /// PRIMARY KEY, with the number of buckets
    PrimaryKey(Option<u16>),
    /// UNIQUE, with the number of buckets
    Unique(Option<u16>),
    /// CHECK
    Check(Expr),
    /// REFERENCES
    References(References),
}

/// Attributes of a constraint.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConstraintAttributes {
    /// ENFORCED or NOT ENFORCED
    pub enforced: Option<bool>,
    /// It says whether the constraint is deferrable or deferred.
    pub has_timing: bool,
    /// DEFERRABLE
    pub deferrable: bool,
    /// INITIALLY DEFERRED
    pub initially_deferred: bool,
    /// NOT VALID
    pub not_valid: bool,
    /// NO INHERIT
    pub no_inherit: bool,
    /// NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
}

/// REFERENCES.
#[derive(Clone, Debug)]
pub struct References {
    /// The last column of both sides has PERIOD.
    pub period: bool,
    /// Table.
    pub table: QName,
    /// Columns.
    pub columns: Vec<Name>,
    /// MATCH FULL
    pub match_full: bool,
    /// MATCH PARTIAL
    pub match_partial: bool,
    /// ON DELETE
    pub on_delete: catalog::ReferentialAction,
    /// The columns after ON DELETE SET NULL or SET DEFAULT.
    pub delete_columns: Vec<Name>,
    /// ON UPDATE
    pub on_update: catalog::ReferentialAction,
}

/// A table constraint.
#[derive(Clone, Debug)]
pub struct TableConstraint {
    /// CONSTRAINT name
    pub name: Option<Name>,
    /// Its kind.
    pub kind: TableConstraintKind,
    /// Attributes.
    pub attributes: ConstraintAttributes,
    /// Position in the source text.
    pub pos: Pos,
}

/// The index of a key constraint.
#[derive(Clone, Debug)]
pub struct KeyConstraint {
    /// The last column has WITHOUT OVERLAPS.
    pub without_overlaps: bool,
    /// Key
    pub columns: Vec<Name>,
    /// INCLUDE
    pub include: Vec<Name>,
    /// USING HASH: the number of buckets
    pub buckets: Option<u16>,
}

/// Kinds of table constraints.
#[derive(Clone, Debug)]
pub enum TableConstraintKind {
    /// NOT NULL for a column, which may be an inherited one.
    NotNull(Name),
    /// PRIMARY KEY
    PrimaryKey(KeyConstraint),
    /// UNIQUE
    Unique(KeyConstraint),
    /// PRIMARY KEY/UNIQUE USING INDEX
    UsingIndex(bool, Name),
    /// CHECK
    Check(Expr),
    /// FOREIGN KEY
    ForeignKey(Vec<Name>, References),
    /// EXCLUDE: its index, without name and table, and the operator of each key.
    Exclude(Box<CreateIndex>, Vec<super::OpName>),
}

/// Options of a sequence as written.
#[derive(Clone, Debug)]
pub enum SeqOption {
    /// AS
    As(TypeName),
    /// START
    Start(i64),
    /// INCREMENT
    Increment(i64),
    /// MINVALUE, NO MINVALUE
    Min(Option<i64>),
    /// MAXVALUE, NO MAXVALUE
    Max(Option<i64>),
    /// CYCLE
    Cycle(bool),
    /// CACHE
    Cache(i64),
    /// ORDER, NO ORDER
    Order(bool),
    /// RESTART
    Restart(Option<i64>),
    /// OWNED BY (NONE = empty)
    OwnedBy(QName),
    /// SEQUENCE NAME
    Name(QName),
    /// LOGGED and the like.
    Other,
}

/// CREATE TABLE AS.
#[derive(Clone, Debug)]
pub struct CreateTableAs {
    /// Name.
    pub name: QName,
    /// Column names.
    pub columns: Vec<Name>,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// TEMPORARY
    pub temporary: bool,
    /// ON COMMIT
    pub on_commit: catalog::OnCommit,
    /// Query.
    pub query: Box<Query>,
    /// WITH [NO] DATA
    pub with_data: bool,
    /// WITH (…)
    pub options: Vec<(String, String)>,
}

/// CREATE INDEX.
#[derive(Clone, Debug)]
pub struct CreateIndex {
    /// Name.
    pub name: Option<Name>,
    /// UNIQUE
    pub unique: bool,
    /// NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// ON
    pub table: QName,
    /// ON ONLY
    pub only: bool,
    /// USING
    pub method: Option<Name>,
    /// Keys.
    pub keys: Vec<IndexElement>,
    /// WITH (…)
    pub parameters: Vec<(String, String)>,
    /// USING HASH behind the keys: the number of buckets
    pub buckets: Option<u16>,
    /// INCLUDE
    pub include: Vec<Name>,
    /// WHERE
    pub predicate: Option<Expr>,
}

/// A key of CREATE INDEX.
#[derive(Clone, Debug)]
pub struct IndexElement {
    /// Column or expression.
    pub expr: Expr,
    /// Operator class.
    pub opclass: Option<QName>,
    /// The options of the operator class.
    pub options: Vec<(String, String)>,
    /// DESC
    pub desc: bool,
    /// NULLS FIRST
    pub nulls_first: Option<bool>,
}

/// CREATE VIEW.
#[derive(Clone, Debug)]
pub struct CreateView {
    /// Name.
    pub name: QName,
    /// OR REPLACE
    pub or_replace: bool,
    /// TEMPORARY
    pub temporary: bool,
    /// RECURSIVE
    pub recursive: bool,
    /// Column names.
    pub columns: Vec<Name>,
    /// WITH (…)
    pub options: Vec<(String, String)>,
    /// Query.
    pub query: Box<Query>,
}

/// One action of ALTER TABLE.
#[derive(Clone, Debug)]
pub enum AlterAction {
    /// ADD COLUMN
    AddColumn(ColumnDef, bool),
    /// DROP COLUMN name, IF EXISTS, CASCADE
    DropColumn(Name, bool, bool),
    /// RENAME COLUMN
    RenameColumn(Name, Name),
    /// SET DEFAULT, DROP DEFAULT
    SetDefault(Name, Option<Expr>),
    /// SET/DROP NOT NULL
    SetNotNull(Name, bool),
    /// SET (commutative = …) of a column, with the value as written; `false` for RESET
    SetCommutative(Name, String),
    /// TYPE … USING
    SetType(Name, TypeName, Option<Expr>),
    /// ADD GENERATED
    AddIdentity(Name, bool, Vec<SeqOption>),
    /// SET GENERATED, SET INCREMENT …
    SetIdentity(Name, Option<bool>, Vec<SeqOption>),
    /// DROP IDENTITY
    DropIdentity(Name, bool),
    /// SET EXPRESSION
    SetExpression(Name, Expr),
    /// DROP EXPRESSION
    DropExpression(Name, bool),
    /// ADD CONSTRAINT
    AddConstraint(TableConstraint),
    /// DROP CONSTRAINT
    DropConstraint(Name, bool, bool),
    /// RENAME CONSTRAINT
    RenameConstraint(Name, Name),
    /// VALIDATE CONSTRAINT
    ValidateConstraint(Name),
    /// ALTER CONSTRAINT
    AlterConstraint(Name, ConstraintAttributes),
    /// ALTER CONSTRAINT … INHERIT (`true`) or NO INHERIT
    InheritConstraint(Name, bool),
    /// RENAME TO
    RenameTo(Name),
    /// SET SCHEMA
    SetSchema(Name),
    /// OWNER TO
    OwnerTo(Name),
    /// SET (…), and RESET (…) without values.
    SetOptions(Vec<(String, Option<String>)>),
    /// ENABLE or DISABLE ROW LEVEL SECURITY.
    RowSecurity(bool),
    /// \[NO\] FORCE ROW LEVEL SECURITY.
    ForceRowSecurity(bool),
    /// REPLICA IDENTITY
    ReplicaIdentity(crate::clause::IdentityChoice),
    /// SET UNLOGGED, or SET LOGGED.
    SetUnlogged(bool),
    /// ATTACH, DETACH, INHERIT, NO INHERIT
    Inheritance(super::InheritanceChange),
    /// ENABLE TRIGGER, DISABLE TRIGGER.
    EnableTriggers(crate::clause::Triggers, catalog::TriggerMode),
    /// Accepted without effect.
    Nothing,
    /// Refused.
    Unsupported(&'static str),
}

/// ALTER TYPE.
#[derive(Clone, Debug)]
pub enum AlterType {
    /// ADD VALUE
    AddValue {
        /// Its name.
        name: String,
        /// IF NOT EXISTS
        if_not_exists: bool,
        /// BEFORE (`true`) or AFTER which.
        place: Option<(bool, String)>,
    },
    /// RENAME VALUE … TO …
    RenameValue(String, String),
    /// ADD, DROP, ALTER or RENAME ATTRIBUTE
    Attributes(Vec<super::AlterAttribute>),
    /// RENAME TO, SET SCHEMA, OWNER TO
    Name(AlterAction),
}

/// Kinds of objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// COLLATION
    Collation,
    /// DOMAIN
    Domain,
    /// TABLE
    Table,
    /// VIEW
    View,
    /// MATERIALIZED VIEW
    MaterializedView,
    /// INDEX
    Index,
    /// SEQUENCE
    Sequence,
    /// TYPE
    Type,
    /// SCHEMA
    Schema,
    /// DATABASE
    Database,
    /// ROLE, USER, GROUP
    Role,
}

/// Object of COMMENT ON.
#[derive(Clone, Debug)]
pub enum CommentOn {
    /// LARGE OBJECT
    LargeObject(u32),
    /// CONSTRAINT name ON DOMAIN
    DomainConstraint(Name, QName),
    /// A table, view, index, sequence, schema, database or role.
    Object(ObjectKind, QName),
    /// COLUMN
    Column(QName),
    /// CONSTRAINT name ON table
    Constraint(Name, QName),
    /// Others.
    Unsupported(&'static str),
}

/// GRANT, REVOKE, ALTER DEFAULT PRIVILEGES.
#[derive(Clone, Debug)]
pub struct Grant {
    /// What is granted to whom.
    pub change: crate::clause::GrantChange,
    /// Objects.
    pub on: GrantOn,
}

/// Object kinds of GRANT.
#[derive(Clone, Debug)]
pub enum GrantOn {
    /// Roles.
    Roles,
    /// Objects of one kind by name. ON TABLE accepts sequences too.
    Named(catalog::access::ObjectKind, Vec<QName>),
    /// ON DOMAIN
    Domains(Vec<QName>),
    /// ON FUNCTION, PROCEDURE or ROUTINE (`None`): names, and the types of the arguments if they are given.
    Functions(Option<catalog::RoutineKind>, Vec<(QName, Option<Vec<TypeName>>)>),
    /// ON ALL … IN SCHEMA
    All(catalog::access::ObjectKind, Option<catalog::RoutineKind>, Vec<Name>),
    /// ALTER DEFAULT PRIVILEGES: the kind, FOR ROLE, IN SCHEMA.
    Defaults(catalog::access::ObjectKind, Vec<Name>, Vec<Name>),
    /// ON LARGE OBJECT
    LargeObjects(Vec<u32>),
    /// Languages, tablespaces, or objects with a syntax error: why they cannot have privileges.
    Others(datum::Error),
}

/// CREATE POLICY, ALTER POLICY, DROP POLICY.
#[derive(Clone, Debug)]
pub struct Policy {
    /// Its name.
    pub name: Name,
    /// Its table.
    pub table: QName,
    /// What happens to it.
    pub action: crate::clause::PolicyAction,
    /// TO; empty if it is not given.
    pub roles: Vec<Name>,
    /// USING and WITH CHECK, each with its place in the text.
    pub conditions: [Option<(Expr, std::ops::Range<usize>)>; 2],
}
