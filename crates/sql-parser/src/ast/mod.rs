//! The syntax tree: PostgreSQL's grammar as written, nothing resolved. Every node that an error may point at carries
//! its byte offset in the source text.

mod auxiliary;
mod ddl;
mod dml;
mod expr;
mod inheritance;
mod job;
mod maintenance;
mod publication;
mod query;
mod routine;
mod trigger;
mod types;

pub use auxiliary::*;
pub use ddl::*;
pub use dml::*;
pub use expr::*;
pub use inheritance::*;
pub use job::*;
pub use maintenance::*;
pub use publication::*;
pub use query::*;
pub use routine::*;
pub use trigger::*;
pub use types::*;

use smol_str::SmolStr;

/// Byte offset in the source text; [`NO_POS`] where there is none.
pub type Pos = u32;

/// No position.
pub const NO_POS: Pos = u32::MAX;

/// An identifier, folded and truncated.
#[derive(Clone, Debug)]
pub struct Name {
    /// Its text.
    pub text: SmolStr,
    /// Position in the source text.
    pub pos: Pos,
}

impl std::ops::Deref for Name {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

/// A possibly qualified name, never empty.
pub type QName = Vec<Name>;

/// An operator: `+`, `OPERATOR(pg_catalog.~)`.
#[derive(Clone, Debug)]
pub struct OpName {
    /// Its symbol.
    pub symbol: SmolStr,
    /// The schema it was qualified with.
    pub schema: Option<SmolStr>,
    /// Position in the source text.
    pub pos: Pos,
}

/// A type as written.
#[derive(Clone, Debug)]
pub struct TypeName {
    /// Qualified name; SQL's many-word names come as pg_catalog names (`int4`, `timestamptz` …).
    pub name: QName,
    /// Modifiers: `varchar(20)`, `numeric(10, 2)`.
    pub modifiers: Vec<Expr>,
    /// INTERVAL fields, as PostgreSQL's mask (-1 = none).
    pub interval_fields: i32,
    /// `[]` or ARRAY.
    pub array: bool,
    /// SETOF.
    pub setof: bool,
    /// COLLATE, in the definition of a column, a field or a domain.
    pub collation: Option<QName>,
    /// Position in the source text.
    pub pos: Pos,
}

/// A statement.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub enum Statement {
    /// A statement about functions or procedures.
    Routine(Box<RoutineStatement>),
    Query(Box<Query>),
    Insert(Box<Insert>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    Merge(Box<Merge>),
    Explain(Explain),
    Auxiliary(Box<AuxiliaryStatement>),
    /// Fires the event triggers of a login. It has no syntax.
    LoginTriggers,
    CreateTable(Box<CreateTable>),
    CreateTableAs(Box<CreateTableAs>),
    AlterTable {
        kind: ObjectKind,
        name: QName,
        if_exists: bool,
        actions: Vec<AlterAction>,
        only: bool,
    },
    Drop {
        kind: ObjectKind,
        names: Vec<QName>,
        if_exists: bool,
        cascade: bool,
        force: bool,
        concurrently: bool,
    },
    DropAbsent(Box<DropAbsent>),
    CreateIndex(Box<CreateIndex>),
    CreateMaterializedView(Box<CreateTableAs>),
    Refresh {
        name: QName,
        concurrently: bool,
        with_data: bool,
    },
    CreateSequence {
        name: QName,
        if_not_exists: bool,
        temporary: bool,
        options: Vec<SeqOption>,
    },
    AlterSequence {
        name: QName,
        if_exists: bool,
        options: Vec<SeqOption>,
    },
    CreateView(Box<CreateView>),
    CreateType {
        name: QName,
        labels: Vec<String>,
    },
    DefineType {
        name: QName,
        definition: Box<TypeDefinition>,
    },
    AlterDomain {
        name: QName,
        change: Box<AlterDomain>,
    },
    AlterType {
        name: QName,
        change: AlterType,
    },
    CreateSchema {
        name: Option<Name>,
        if_not_exists: bool,
        owner: Option<Name>,
        /// Each with its part of the text.
        elements: Vec<(Statement, std::ops::Range<usize>)>,
    },
    AlterSchema {
        name: Name,
        change: AlterAction,
    },
    CreateDatabase {
        name: Name,
        options: Vec<(String, String)>,
    },
    AlterDatabase {
        name: Name,
        change: crate::clause::AlterDatabase,
    },
    Truncate {
        /// Each with its ONLY.
        tables: Vec<(QName, bool)>,
        restart_identity: bool,
        cascade: bool,
    },
    Copy(Box<Copy>),
    Begin {
        modes: crate::clause::TransactionModes,
        /// START TRANSACTION
        start: bool,
        system_time: Option<Box<Expr>>,
    },
    Commit {
        chain: bool,
    },
    Rollback {
        chain: bool,
    },
    Savepoint(Name),
    Release(Name),
    RollbackTo(Name),
    SetTransaction {
        session: bool,
        modes: crate::clause::TransactionModes,
        system_time: Option<Box<Expr>>,
    },
    SetConstraints {
        names: Option<Vec<QName>>,
        deferred: bool,
    },
    Set {
        name: String,
        value: Option<Vec<String>>,
        local: bool,
    },
    Show(Option<String>),
    Reset(Option<String>),
    Prepare {
        name: Name,
        types: Vec<TypeName>,
        statement: Box<Statement>,
    },
    Execute {
        name: Name,
        args: Vec<Expr>,
        /// CREATE TABLE AS EXECUTE. Its query is empty: the prepared statement takes that place.
        into: Option<Box<CreateTableAs>>,
    },
    Deallocate(Option<Name>),
    Declare {
        name: Name,
        binary: bool,
        scroll: Option<bool>,
        hold: bool,
        query: Box<Query>,
    },
    Fetch {
        name: Name,
        direction: crate::clause::FetchDirection,
        only_move: bool,
    },
    Close(Option<Name>),
    Comment {
        on: CommentOn,
        text: Option<String>,
    },
    CreateRole {
        name: Name,
        options: crate::clause::RoleOptions,
        tag: &'static str,
    },
    AlterRole {
        name: Name,
        options: crate::clause::RoleOptions,
    },
    RenameRole {
        name: Name,
        new_name: Name,
    },
    AlterRoleSet {
        name: Option<Name>,
        database: Option<Name>,
        setting: Option<String>,
        value: Option<Vec<String>>,
    },
    Grant(Box<Grant>),
    Policy(Box<Policy>),
    Publication(Box<Publication>),
    Subscription(Box<crate::clause::SubscriptionChange>),
    /// CREATE, ALTER, DROP or COMMENT ON TRIGGER.
    Trigger(Box<Trigger>),
    Extension(crate::clause::ExtensionChange),
    CreateCollation {
        name: QName,
        if_not_exists: bool,
        options: Vec<CollationOption>,
    },
    /// Without a change of the name it is REFRESH VERSION.
    AlterCollation {
        name: QName,
        change: Option<AlterAction>,
    },
    /// ALTER LARGE OBJECT … OWNER TO
    AlterLargeObject {
        oid: u32,
        owner: Name,
    },
    /// REASSIGN OWNED BY … TO; without a new owner, DROP OWNED BY
    Owned {
        roles: Vec<Name>,
        new_owner: Option<Name>,
        cascade: bool,
    },
    /// ALTER TABLE or INDEX … SPLIT AT VALUES (…), (…)
    SplitAt {
        of: RangesOf,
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
    /// SHOW RANGE LOG
    ShowRangeLog,
    /// ALTER TABLE or INDEX … UNSPLIT AT VALUES; without values, UNSPLIT ALL
    Unsplit {
        of: RangesOf,
        values: Option<Vec<Vec<Expr>>>,
    },
    /// ALTER … CONFIGURE ZONE
    ConfigureZone {
        of: ZoneOf,
        change: crate::clause::ZoneChange,
    },
    /// SHOW ZONE CONFIGURATION; `None` is SHOW ZONE CONFIGURATIONS
    ShowZone(Option<ZoneOf>),
    /// SHOW REGIONS, SURVIVAL GOAL or LOCALITIES
    ShowRegions(crate::clause::ShowRegions),
    /// A statement about backups, jobs, schedules or external connections.
    Job(Box<JobStatement>),
    Analyze(Vec<MaintainedTable>),
    Vacuum {
        tables: Vec<MaintainedTable>,
        analyze: bool,
    },
    Reindex(Reindex),
    /// CLUSTER, with its table and index.
    Cluster(Option<(QName, Option<Name>)>),
    Nothing(&'static str),
    Discard(crate::clause::Discard),
    Lock {
        /// Each with whether it has ONLY.
        tables: Vec<(QName, bool)>,
        mode: crate::clause::TableLockMode,
        nowait: bool,
    },
    Listen(Name),
    Notify(Name, Option<String>),
    Unlisten(Option<Name>),
    /// Known, and refused with 0A000.
    Unsupported(&'static str),
}

/// EXPLAIN's options.
#[derive(Clone, Debug)]
pub struct Explain {
    /// Name, value, where.
    pub options: Vec<(String, Option<String>, Pos)>,
    /// The statement.
    pub statement: Box<Statement>,
    /// Where that begins.
    pub statement_pos: Pos,
}

/// The table or index whose ranges are meant.
#[derive(Clone, Debug)]
pub struct RangesOf {
    /// An index rather than a table.
    pub index: bool,
    /// Its name.
    pub name: QName,
    /// The table of an index that is written `table@index`.
    pub table: Option<Name>,
}

/// The object of a zone.
#[derive(Clone, Debug)]
pub enum ZoneOf {
    /// RANGE default, RANGE system
    Range(Name),
    /// DATABASE
    Database(Name),
    /// TABLE, INDEX
    Relation(RangesOf),
}

/// COPY.
#[derive(Clone, Debug)]
pub struct Copy {
    /// Table, or
    pub table: Option<QName>,
    /// its columns, or
    pub columns: Vec<Name>,
    /// a query, or a data-modifying statement.
    pub query: Option<Box<Statement>>,
    /// FROM
    pub from: bool,
    /// A file or program rather than STDIN/STDOUT.
    pub file: Option<String>,
    /// PROGRAM: `file` is a command.
    pub is_program: bool,
    /// Options: name, values, where.
    pub options: Vec<(String, CopyValue, Pos)>,
    /// WHERE
    pub filter: Option<Expr>,
    /// Position in the source text.
    pub pos: Pos,
}

/// Value of an option of COPY.
#[derive(Clone, Debug)]
pub enum CopyValue {
    /// None.
    None,
    /// A word, number or string.
    Text(String),
    /// Columns.
    Columns(Vec<Name>),
    /// `*`
    Star,
}
