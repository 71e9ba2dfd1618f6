//! CREATE TABLE and CREATE INDEX.

use std::sync::Arc;

use catalog::{IndexId, OnCommit, ReferentialAction, TableDescriptor};
use datum::ColumnType;

use super::{BoundText, NewName, SequenceOptions};
use crate::plan::Query;

/// CREATE TABLE.
#[derive(Clone, Debug)]
pub struct CreateTable {
    /// Name.
    pub name: NewName,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// ON COMMIT DELETE ROWS / DROP for temporary tables.
    pub on_commit: OnCommit,
    /// Columns, those of LIKE included.
    pub columns: Vec<ColumnSpec>,
    /// Table and column constraints, in order of appearance (NOT NULL is in `columns`).
    pub constraints: Vec<ConstraintSpec>,
    /// Further indexes (LIKE … INCLUDING INDEXES).
    pub indexes: Vec<IndexSpec>,
    /// The tables of LIKE … INCLUDING COMMENTS. The comments on their columns are in `columns`.
    pub comments_from: Vec<Arc<TableDescriptor>>,
    /// The tables of LIKE … INCLUDING STATISTICS.
    pub statistics_from: Vec<Arc<TableDescriptor>>,
    /// The names of the table and of its sequences. Literals with these names are looked up when they exist.
    pub own_names: Vec<String>,
    /// INHERITS, PARTITION OF, PARTITION BY.
    pub inheritance: super::NewInheritance,
    /// WITH (…).
    pub options: Vec<(String, String)>,
}

/// A new column.
#[derive(Clone, Debug)]
pub struct ColumnSpec {
    /// Name.
    pub name: String,
    /// Type; for serial the integer type.
    pub ty: ColumnType,
    /// NOT NULL (also from PRIMARY KEY, serial, identity).
    pub not_null: bool,
    /// DEFAULT.
    pub default: Option<BoundText>,
    /// Serial, identity, generated.
    pub generated: GeneratedSpec,
    /// Comment (LIKE … INCLUDING COMMENTS).
    pub comment: Option<String>,
    /// A counter, as in a parent, or after LIKE … INCLUDING STORAGE.
    pub commutative: bool,
    /// Its generation is declared VIRTUAL.
    pub is_virtual: bool,
}

/// How a new column gets values.
#[derive(Clone, Debug)]
pub enum GeneratedSpec {
    /// Not.
    No,
    /// serial: the column is NOT NULL and owns a new sequence `table_column_seq`, whose nextval is the default.
    Serial,
    /// GENERATED … AS IDENTITY: a sequence `table_column_seq`, NOT NULL.
    Identity {
        /// ALWAYS.
        always: bool,
        /// The sequence's options.
        options: SequenceOptions,
    },
    /// GENERATED ALWAYS AS (…) STORED.
    Stored(BoundText),
}

/// A new constraint. Without a name, `exec` generates the one that PostgreSQL would.
#[derive(Clone, Debug)]
pub struct ConstraintSpec {
    /// Name, if given.
    pub name: Option<String>,
    /// Its kind.
    pub kind: ConstraintKind,
    /// DEFERRABLE.
    pub deferrable: bool,
    /// INITIALLY DEFERRED.
    pub initially_deferred: bool,
    /// NOT VALID: existing rows are not checked.
    pub not_valid: bool,
    /// NULLS NOT DISTINCT.
    pub nulls_not_distinct: bool,
    /// NOT ENFORCED. It is NOT VALID too.
    pub not_enforced: bool,
}

impl ConstraintSpec {
    /// A constraint without attributes.
    pub fn plain(name: Option<String>, kind: ConstraintKind) -> ConstraintSpec {
        ConstraintSpec {
            name,
            kind,
            deferrable: false,
            initially_deferred: false,
            not_valid: false,
            nulls_not_distinct: false,
            not_enforced: false,
        }
    }

    /// The rules of a primary key or unique constraint.
    pub fn key_rules(&self) -> catalog::KeyRules {
        let ConstraintSpec { nulls_not_distinct, deferrable, initially_deferred, .. } = *self;
        let without_overlaps = matches!(self.kind, ConstraintKind::Temporal { .. });
        catalog::KeyRules { nulls_not_distinct, deferrable, initially_deferred, without_overlaps }
    }
}

/// Kinds of constraints.
#[derive(Clone, Debug)]
pub enum ConstraintKind {
    /// EXCLUDE. The name and the rules of the index are those of the constraint.
    Exclusion(Box<IndexSpec>),
    /// PRIMARY KEY or UNIQUE with WITHOUT OVERLAPS.
    Temporal {
        /// PRIMARY KEY.
        primary: bool,
        /// The index of the exclusion constraint that enforces it.
        index: Box<IndexSpec>,
    },
    /// NOT NULL. If the column has one already, that gets the name and the option.
    NotNull {
        /// The column.
        column: String,
        /// NO INHERIT.
        no_inherit: bool,
    },
    /// PRIMARY KEY (columns by name).
    PrimaryKey {
        /// Key.
        columns: Vec<String>,
        /// INCLUDE.
        include: Vec<String>,
        /// USING HASH: the number of buckets.
        buckets: Option<u16>,
    },
    /// UNIQUE.
    Unique {
        /// Key.
        columns: Vec<String>,
        /// INCLUDE.
        include: Vec<String>,
        /// USING HASH: the number of buckets.
        buckets: Option<u16>,
    },
    /// PRIMARY KEY or UNIQUE … USING INDEX.
    UsingIndex {
        /// PRIMARY KEY.
        primary: bool,
        /// The index.
        index: IndexId,
    },
    /// CHECK.
    Check {
        /// Condition over the table's row.
        expr: BoundText,
        /// It stands for a NOT NULL constraint that is NOT VALID.
        is_not_null: bool,
        /// NO INHERIT.
        no_inherit: bool,
        /// The column that it mentions if it is exactly one (for the generated name).
        columns: Vec<String>,
    },
    /// FOREIGN KEY.
    ForeignKey {
        /// Columns here.
        columns: Vec<String>,
        /// The table there; `None` = the table itself.
        target: Option<Arc<TableDescriptor>>,
        /// Columns there (the primary key's if none were given; of a unique index in any case).
        target_columns: Vec<String>,
        /// ON DELETE.
        on_delete: ReferentialAction,
        /// The columns that ON DELETE sets, which are among `columns`. Empty means all.
        delete_columns: Vec<String>,
        /// ON UPDATE.
        on_update: ReferentialAction,
        /// MATCH FULL.
        match_full: bool,
        /// PERIOD.
        period: bool,
    },
}

/// CREATE TABLE AS.
#[derive(Clone, Debug)]
pub struct CreateTableAs {
    /// Name.
    pub name: NewName,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// ON COMMIT.
    pub on_commit: OnCommit,
    /// Columns: names and types of the query's (renamed by a column list).
    pub columns: Vec<ColumnSpec>,
    /// Rows.
    pub query: Query,
    /// The text of the query, for CREATE MATERIALIZED VIEW.
    pub materialized: Option<catalog::Materialized>,
    /// WITH (…).
    pub options: Vec<(String, String)>,
    /// WITH NO DATA if false.
    pub with_data: bool,
}

/// CREATE INDEX.
#[derive(Clone, Debug)]
pub struct CreateIndex {
    /// On which table.
    pub table: Arc<TableDescriptor>,
    /// The index.
    pub index: IndexSpec,
    /// ON ONLY: the partitions get no index.
    pub only: bool,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// CONCURRENTLY: not in a transaction block.
    pub concurrently: bool,
}

/// A new index.
#[derive(Clone, Debug)]
pub struct IndexSpec {
    /// Name, if given.
    pub name: Option<String>,
    /// UNIQUE.
    pub unique: bool,
    /// How uniqueness is checked.
    pub rules: catalog::KeyRules,
    /// Keys.
    pub keys: Vec<IndexKeySpec>,
    /// USING, and the operator classes.
    pub method: catalog::IndexMethod,
    /// USING HASH: the number of buckets.
    pub buckets: Option<u16>,
    /// INCLUDE.
    pub include: Vec<String>,
    /// WHERE.
    pub predicate: Option<BoundText>,
}

/// A key of a new index.
#[derive(Clone, Debug)]
pub struct IndexKeySpec {
    /// Column, or expression.
    pub what: IndexKeySpecKind,
    /// DESC.
    pub desc: bool,
    /// NULLS FIRST.
    pub nulls_first: bool,
}

/// What an index key is made of.
#[derive(Clone, Debug)]
pub enum IndexKeySpecKind {
    /// A column by name.
    Column(String),
    /// An expression over the table's row, its type, and PostgreSQL's name for it in generated index names.
    Expression(BoundText, ColumnType, String),
}
