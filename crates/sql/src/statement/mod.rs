//! [`Statement`]: a statement after binding. Queries and data-modifying statements are plans ([`crate::plan`]).
//! Everything else is a description, which `exec` executes against catalog, session and transaction.
//!
//! The binder has resolved names: existing tables are descriptors, expressions are text *and* bound form. `exec`
//! decides what needs the catalog's present state: ids, generated names, whether a name is still free.

mod alter;
mod auxiliary;
mod copy;
mod inheritance;
mod job;
mod maintenance;
mod objects;
mod publication;
mod role;
mod routine;
mod table;
mod trigger;

pub use alter::*;
pub use auxiliary::*;
pub use copy::*;
pub use inheritance::*;
pub use job::*;
pub use maintenance::*;
pub use objects::*;
pub use publication::*;
pub use role::*;
pub use routine::*;
pub use sql_parser::StatementKind;
pub use sql_parser::clause::{
    AlterDatabase, Discard, ExtensionChange, FetchDirection, GrantChange, IsolationLevel, MembershipOptions,
    NameChange, PolicyAction, REQUESTED_ISOLATION, RegionChange, RoleOptions, ShowRegions,
    SubscriptionAction, SubscriptionChange, TableLockMode, TransactionModes, TriggerAction, Triggers,
    ZoneChange,
};
pub use table::*;
pub use trigger::*;

use std::sync::Arc;

use catalog::{DescriptorId, IndexId, SequenceDescriptor, TableDescriptor, TypeDescriptor};
use datum::Type;
use sql_eval::Expr;

use crate::plan::{LockWaitPolicy, Query};

/// A bound statement.
#[derive(Clone, Debug)]
pub enum Statement {
    /// SELECT, VALUES, TABLE, INSERT, UPDATE, DELETE, each with WITH.
    Query(Box<Query>),
    /// EXPLAIN.
    Explain(Box<Explain>),
    /// CREATE FUNCTION, CREATE PROCEDURE.
    CreateRoutine(Box<CreateRoutine>),
    /// ALTER FUNCTION and the like with options: the routine as it is to be.
    AlterRoutine(Box<catalog::RoutineDescriptor>),
    /// The same with RENAME TO, SET SCHEMA or OWNER TO.
    AlterRoutineName {
        /// Which.
        routine: Arc<catalog::RoutineDescriptor>,
        /// What changes.
        change: NameChange,
    },
    /// CALL.
    Call(Box<Call>),
    /// DO: its code, as a routine that is not in the catalog.
    Do(Arc<catalog::RoutineDescriptor>),
    /// CREATE TABLE.
    CreateTable(Box<CreateTable>),
    /// CREATE TABLE … AS, SELECT … INTO.
    CreateTableAs(Box<CreateTableAs>),
    /// REFRESH MATERIALIZED VIEW.
    Refresh(Box<Refresh>),
    /// ALTER TABLE (also of the forms that PostgreSQL accepts for views, indexes and sequences: RENAME, OWNER, SET SCHEMA).
    AlterTable(Box<AlterTable>),
    /// DROP TABLE, VIEW, INDEX, SEQUENCE, SCHEMA, DATABASE, ROLE.
    Drop(Box<Drop>),
    /// CREATE INDEX.
    CreateIndex(Box<CreateIndex>),
    /// ALTER INDEX … RENAME TO.
    RenameIndex {
        /// Its table.
        table: Arc<TableDescriptor>,
        /// The index.
        index: IndexId,
        /// New name.
        new_name: String,
    },
    /// CREATE SEQUENCE.
    CreateSequence {
        /// Its schema and name.
        name: NewName,
        /// Do nothing (NOTICE 42P07) if it exists.
        if_not_exists: bool,
        /// Options.
        options: SequenceOptions,
    },
    /// ALTER SEQUENCE (options; RESTART too).
    AlterSequence {
        /// The sequence.
        sequence: Arc<SequenceDescriptor>,
        /// What changes.
        options: SequenceOptions,
    },
    /// ALTER SEQUENCE … RENAME TO / SET SCHEMA / OWNER TO.
    AlterSequenceName {
        /// The sequence.
        sequence: Arc<SequenceDescriptor>,
        /// The change.
        change: NameChange,
    },
    /// CREATE VIEW.
    CreateView(Box<CreateView>),
    /// CREATE TYPE … AS ENUM.
    CreateType {
        /// Its schema and name.
        name: NewName,
        /// Its values in their order.
        labels: Vec<String>,
        /// What it is. The OIDs of its parts are not assigned yet, and constraints may have no names.
        kind: catalog::TypeKind,
    },
    /// CREATE TYPE … AS RANGE.
    CreateRange {
        /// The schema and name of the range type.
        name: NewName,
        /// Those of its multirange type.
        multirange: NewName,
        /// The type of the bounds.
        subtype: datum::Type,
        /// Their collation, unless it has the order of the bytes.
        collation: Option<datum::collation::Collation>,
    },
    /// ALTER TYPE.
    AlterType {
        /// The type.
        ty: Arc<TypeDescriptor>,
        /// The change.
        change: AlterType,
    },
    /// CREATE SCHEMA.
    CreateSchema {
        /// Its name.
        name: String,
        /// Do nothing if it exists.
        if_not_exists: bool,
        /// AUTHORIZATION.
        owner: Option<String>,
        /// The statements that create its objects, in the order in which they run.
        elements: Vec<String>,
    },
    /// ALTER SCHEMA … RENAME TO / OWNER TO.
    AlterSchema {
        /// Its name.
        name: String,
        /// The change.
        change: NameChange,
    },
    /// CREATE DATABASE. Options are kept as (lower-case name, value).
    CreateDatabase {
        /// Its name.
        name: String,
        /// OWNER, TEMPLATE, ENCODING …
        options: Vec<(String, String)>,
    },
    /// ALTER DATABASE.
    AlterDatabase {
        /// Its name.
        name: String,
        /// The change.
        change: AlterDatabase,
    },
    /// TRUNCATE.
    Truncate {
        /// The tables. A [tree](TableDescriptor::tree) includes the descendants.
        tables: Vec<Arc<TableDescriptor>>,
        /// RESTART IDENTITY.
        restart_identity: bool,
        /// CASCADE: tables that refer to them too.
        cascade: bool,
    },
    /// COPY.
    Copy(Box<Copy>),
    /// BEGIN, START TRANSACTION.
    Begin(TransactionModes),
    /// COMMIT, END.
    Commit {
        /// AND CHAIN.
        chain: bool,
    },
    /// ROLLBACK, ABORT.
    Rollback {
        /// AND CHAIN.
        chain: bool,
    },
    /// SAVEPOINT.
    Savepoint(String),
    /// RELEASE SAVEPOINT.
    ReleaseSavepoint(String),
    /// ROLLBACK TO SAVEPOINT.
    RollbackToSavepoint(String),
    /// SET TRANSACTION; with `session`, SET SESSION CHARACTERISTICS AS TRANSACTION.
    SetTransaction {
        /// For later transactions, not for the current one.
        session: bool,
        /// Modes.
        modes: TransactionModes,
    },
    /// SET CONSTRAINTS.
    SetConstraints {
        /// `None` is ALL.
        names: Option<Vec<Vec<String>>>,
        /// DEFERRED rather than IMMEDIATE.
        deferred: bool,
    },
    /// SET.
    Set {
        /// The setting's name in lower case (`timezone` for SET TIME ZONE; `role`, `session_authorization` too).
        name: String,
        /// Values as text, `None` for DEFAULT. A list is for settings that are lists (search_path).
        value: Option<Vec<String>>,
        /// SET LOCAL.
        local: bool,
    },
    /// SHOW; `None` is ALL.
    Show(Option<String>),
    /// RESET; `None` is ALL.
    Reset(Option<String>),
    /// PREPARE.
    Prepare {
        /// Its name.
        name: String,
        /// Types given; `None` for unknown.
        types: Vec<Option<Type>>,
        /// The statement. It is bound on its own later.
        statement: Box<crate::Parsed>,
    },
    /// EXECUTE. Bind `args` with [`crate::bind_execute`] once the prepared statement's types are known.
    Execute {
        /// Its name.
        name: String,
        /// Arguments.
        args: crate::ExecuteArgs,
    },
    /// DEALLOCATE; `None` is ALL.
    Deallocate(Option<String>),
    /// DECLARE … CURSOR.
    DeclareCursor {
        /// Its name.
        name: String,
        /// BINARY.
        binary: bool,
        /// SCROLL (`Some(true)`), NO SCROLL (`Some(false)`).
        scroll: Option<bool>,
        /// WITH HOLD.
        hold: bool,
        /// The query.
        query: Box<Query>,
    },
    /// FETCH and MOVE.
    Fetch {
        /// Which cursor.
        name: String,
        /// Which rows.
        direction: FetchDirection,
        /// MOVE: no rows come back.
        only_move: bool,
    },
    /// CLOSE; `None` is ALL.
    CloseCursor(Option<String>),
    /// COMMENT ON.
    Comment {
        /// On what.
        object: CommentObject,
        /// `None` removes it.
        text: Option<String>,
    },
    /// CREATE ROLE, USER, GROUP.
    CreateRole {
        /// Its name.
        name: String,
        /// Options.
        options: RoleOptions,
    },
    /// ALTER ROLE, USER: options.
    AlterRole {
        /// Its name.
        name: String,
        /// Options.
        options: RoleOptions,
    },
    /// ALTER ROLE … RENAME TO.
    RenameRole {
        /// Its name.
        name: String,
        /// New name.
        new_name: String,
    },
    /// ALTER ROLE … [IN DATABASE] SET / RESET: a default for the role's sessions.
    AlterRoleSet {
        /// `None` is ALL.
        name: Option<String>,
        /// IN DATABASE.
        database: Option<String>,
        /// The setting; `None` is RESET ALL.
        setting: Option<String>,
        /// `None` resets.
        value: Option<Vec<String>>,
    },
    /// GRANT, REVOKE, ALTER DEFAULT PRIVILEGES.
    Grant(Box<Grant>),
    /// CREATE POLICY, ALTER POLICY, DROP POLICY.
    Policy(Box<PolicyChange>),
    /// CREATE, ALTER, DROP or COMMENT ON PUBLICATION.
    Publication(Box<PublicationChange>),
    /// CREATE, ALTER, DROP or COMMENT ON TRIGGER.
    Trigger(Box<TriggerChange>),
    /// CREATE, ALTER or DROP SUBSCRIPTION.
    Subscription(Box<SubscriptionChange>),
    /// CREATE, ALTER, DROP or COMMENT ON EXTENSION.
    Extension(ExtensionChange),
    /// CREATE COLLATION.
    CreateCollation(Box<CreateCollation>),
    /// CREATE or ALTER of an auxiliary object.
    Auxiliary(Box<AuxiliaryChange>),
    /// Fires the event triggers of a login.
    LoginTriggers,
    /// ALTER COLLATION.
    AlterCollation {
        /// Which.
        collation: Arc<catalog::CollationDescriptor>,
        /// `None`: REFRESH VERSION.
        change: Option<NameChange>,
    },
    /// ALTER LARGE OBJECT … OWNER TO.
    AlterLargeObject {
        /// The object.
        oid: u32,
        /// Its new owner.
        owner: String,
    },
    /// REASSIGN OWNED, DROP OWNED.
    Owned {
        /// The owners.
        roles: Vec<String>,
        /// `None` drops the objects.
        new_owner: Option<String>,
        /// CASCADE.
        cascade: bool,
    },
    /// ALTER TABLE or INDEX … SPLIT AT VALUES: ranges begin at these values of its first key columns.
    SplitAt {
        /// Where.
        of: RangesOf,
        /// Rows of values for the first columns of the key. They read no columns.
        values: Vec<Vec<Expr>>,
    },
    /// SHOW RANGES, SHOW HOT RANGES
    ShowRanges {
        /// `None` is the whole cluster.
        of: Option<RangesOf>,
        /// Only ranges with requests, the busiest first.
        hot: bool,
        /// WITH DETAILS: further columns.
        details: bool,
    },
    /// A statement about backups, jobs, schedules or external connections.
    Job(Box<JobStatement>),
    /// SHOW RANGE LOG
    ShowRangeLog,
    /// ALTER TABLE or INDEX … UNSPLIT
    Unsplit {
        /// The table or index.
        of: RangesOf,
        /// As for SPLIT AT; `None` is UNSPLIT ALL.
        values: Option<Vec<Vec<Expr>>>,
    },
    /// ALTER … CONFIGURE ZONE
    ConfigureZone {
        /// The object.
        of: ZoneOf,
        /// What changes.
        change: ZoneChange,
    },
    /// SHOW ZONE CONFIGURATION; `None` is all objects that have settings of their own.
    ShowZone(Option<ZoneOf>),
    /// SHOW REGIONS, SURVIVAL GOAL or LOCALITIES.
    ShowRegions(ShowRegions),
    /// ANALYZE.
    Analyze(Maintained),
    /// VACUUM: it is only counted; with `analyze`, as ANALYZE.
    Vacuum {
        /// Which tables.
        tables: Maintained,
        /// VACUUM ANALYZE.
        analyze: bool,
    },
    /// REINDEX.
    Reindex(Reindex),
    /// CLUSTER, with its table if it names one. Rows always stay in the order of their primary key.
    Cluster(Option<Arc<TableDescriptor>>),
    /// CHECKPOINT, and statements whose object does not exist: nothing to do. The command tag.
    Nothing(&'static str),
    /// DISCARD.
    Discard(Discard),
    /// LOCK TABLE.
    LockTable {
        /// The tables and views. A table whose descendants are locked too is a [`TableDescriptor::tree`].
        tables: Vec<Arc<TableDescriptor>>,
        /// Mode.
        mode: TableLockMode,
        /// NOWAIT.
        wait: LockWaitPolicy,
    },
    /// LISTEN.
    Listen(String),
    /// NOTIFY.
    Notify {
        /// Channel.
        channel: String,
        /// Payload, empty if none.
        payload: String,
    },
    /// UNLISTEN; `None` is `*`.
    Unlisten(Option<String>),
}

/// The table or index whose ranges are meant.
#[derive(Clone, Debug)]
pub struct RangesOf {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// One of its indexes; `None` is the table with all of them.
    pub index: Option<IndexId>,
}

/// The object of a zone.
#[derive(Clone, Debug)]
pub enum ZoneOf {
    /// A table, an index by its OID, or one of the ranges of [`catalog::zone`].
    Object(DescriptorId),
    /// A database. It may not exist.
    Database(String),
}

/// The name of a new object. Its schema exists, or is [`SESSION_SCHEMA`]. The name may already be taken.
#[derive(Clone, Debug, PartialEq)]
pub struct NewName {
    /// Schema.
    pub schema: DescriptorId,
    /// The schema's name.
    pub schema_name: String,
    /// Name.
    pub name: String,
}

/// An expression as text, and bound over the rows of its table.
#[derive(Clone, Debug)]
pub struct BoundText {
    /// As PostgreSQL deparses it. Descriptors store this text.
    pub text: String,
    /// Over the table's row (positions in `columns`); a DEFAULT has no columns.
    pub expr: Expr,
}

/// Format of EXPLAIN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExplainFormat {
    /// Text.
    Text,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
    /// XML.
    Xml,
}

impl ExplainFormat {
    /// The type of the result's column.
    pub fn ty(self) -> Type {
        match self {
            ExplainFormat::Text | ExplainFormat::Yaml => Type::Text,
            ExplainFormat::Json => Type::Json,
            ExplainFormat::Xml => Type::Builtin(datum::builtin::Builtin::Xml),
        }
    }
}

/// The format into which EXPLAIN (SERIALIZE) converts the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serialization {
    /// Text.
    Text,
    /// Binary.
    Binary,
}

/// The rarer options of EXPLAIN, and what it shows of its binding.
#[derive(Clone, Debug, Default)]
pub struct ExplainExtras {
    /// GENERIC_PLAN: the plan ignores the values of parameters.
    pub is_generic: bool,
    /// SERIALIZE
    pub serialize: Option<Serialization>,
    /// SETTINGS: those that affect plans and are not at their defaults. The session fills the list.
    pub settings: Option<Vec<(String, String)>>,
    /// How long binding and planning have taken. The session sets it.
    pub planning: std::time::Duration,
    /// The output has the form of PostgreSQL 18.
    pub is_18: bool,
}

/// EXPLAIN. Rendered by [`crate::explain`].
#[derive(Clone, Debug)]
pub struct Explain {
    /// ANALYZE: run it.
    pub analyze: bool,
    /// VERBOSE
    pub verbose: bool,
    /// COSTS (default on)
    pub costs: bool,
    /// TIMING (default on with ANALYZE)
    pub timing: bool,
    /// SUMMARY
    pub summary: bool,
    /// BUFFERS: accepted.
    pub buffers: bool,
    /// FORMAT
    pub format: ExplainFormat,
    /// All other options.
    pub extras: ExplainExtras,
    /// What is explained: a Query, CreateTableAs or DeclareCursor. (EXECUTE comes as `Execute`: exec looks it up.)
    pub statement: Statement,
    /// Kind of the explained statement.
    pub kind: StatementKind,
}
