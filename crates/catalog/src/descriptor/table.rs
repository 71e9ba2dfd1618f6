//! [`TableDescriptor`]: a table or view, with its columns, indexes and constraints.

use datum::{ColumnType, Datum};

use super::{DescriptorId, Triggers};

/// Id of a column within its table: PostgreSQL's attnum, never reused.
pub type ColumnId = u32;
/// Id of an index within its table. The primary index has 1.
pub type IndexId = u32;

/// Which kind of relation a [`TableDescriptor`] is.
#[derive(Clone, Debug, PartialEq)]
pub enum RelationKind {
    /// Stored.
    Table,
    /// Computed by the node: pg_catalog, information_schema.
    Virtual,
    /// A view: the text of its query, and the search path it was made with.
    View {
        /// SQL text.
        query: String,
        /// Path at creation.
        search_path: Vec<String>,
    },
}

/// A table, a view or a virtual table.
#[derive(Clone, Debug)]
pub struct TableDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Grows with every change.
    pub version: u64,
    /// Its database.
    pub database: DescriptorId,
    /// Its schema.
    pub schema: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// What it is.
    pub kind: RelationKind,
    /// Columns in order, dropped ones gone. A hidden `rowid` column (int8) is last where there is no primary key.
    pub columns: Vec<ColumnDescriptor>,
    /// Next column id.
    pub next_column_id: ColumnId,
    /// Indexes; the first is the primary one. Empty for views and virtual tables.
    pub indexes: Vec<IndexDescriptor>,
    /// Next index id.
    pub next_index_id: IndexId,
    /// CHECK constraints.
    pub checks: Vec<CheckDescriptor>,
    /// The NOT NULL constraints that have a name or an option of their own.
    pub not_nulls: Vec<super::NotNull>,
    /// Foreign keys of this table.
    pub foreign_keys: Vec<ForeignKeyDescriptor>,
    /// Its triggers.
    pub triggers: Triggers,
    /// Tables whose foreign keys point here.
    pub referenced_by: Vec<DescriptorId>,
    /// Identifies its current rows: part of every key. TRUNCATE assigns a new one.
    pub storage_id: u32,
    /// Its distribution column and group.
    pub sharding: Option<super::Sharding>,
    /// Where its rows lie, if it has got its storage in a database with regions. Never together with `sharding`.
    pub locality: Option<super::Locality>,
    /// Its parents, children and partitions.
    pub inheritance: super::Inheritance,
    /// The query, if it is a materialized view.
    pub materialized: Option<super::Materialized>,
    /// COMMENT ON, by column id (0 = the table).
    pub comments: Vec<(ColumnId, String)>,
    /// WITH (…) options. Most are only kept for display.
    pub options: Vec<(String, String)>,
    /// When its rows expire.
    pub ttl: super::RowTtl,
    /// How logical replication names its rows.
    pub replica_identity: super::ReplicaIdentity,
    /// What COMMIT does to a temporary table.
    pub on_commit: OnCommit,
}

/// ON COMMIT of a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCommit {
    /// PRESERVE ROWS
    PreserveRows,
    /// DELETE ROWS
    DeleteRows,
    /// DROP
    Drop,
}

/// How a column gets a value that a statement does not set.
#[derive(Clone, Debug, PartialEq)]
pub enum Generated {
    /// Not.
    No,
    /// GENERATED … AS IDENTITY: over the sequence.
    Identity {
        /// ALWAYS rather than BY DEFAULT.
        always: bool,
        /// Its sequence.
        sequence: DescriptorId,
    },
    /// GENERATED ALWAYS AS (expression) STORED.
    Stored {
        /// SQL text.
        expr: String,
    },
}

/// A column.
#[derive(Clone, Debug)]
pub struct ColumnDescriptor {
    /// Its id (attnum).
    pub id: ColumnId,
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: ColumnType,
    /// May be NULL.
    pub nullable: bool,
    /// DEFAULT, as SQL text.
    pub default: Option<String>,
    /// Generated.
    pub generated: Generated,
    /// The value in rows that were written before the column was added.
    pub missing: Datum,
    /// Not shown by `*`, nor in pg_attribute (rowid) unless it [is addressable](ColumnDescriptor::is_addressable).
    pub hidden: bool,
    /// The sequence made for a serial or identity column. OWNED BY may have given it another owner since.
    pub owned_sequence: Option<DescriptorId>,
    /// It has the option [`COMMUTATIVE`]: its increments may be left to the commit.
    pub commutative: bool,
    /// If it is [`Generated::Stored`]: it was declared VIRTUAL. Its values are stored all the same, but the catalog and
    /// logical replication treat it as PostgreSQL does.
    pub is_virtual: bool,
}

impl ColumnDescriptor {
    /// A hidden column, which is NOT NULL and has no default.
    pub fn hidden(id: ColumnId, name: &str, ty: ColumnType) -> ColumnDescriptor {
        ColumnDescriptor {
            id,
            name: name.to_owned(),
            ty,
            nullable: false,
            default: None,
            generated: Generated::No,
            missing: Datum::Null,
            hidden: true,
            owned_sequence: None,
            commutative: false,
            is_virtual: false,
        }
    }

    /// The sequence of an identity column.
    pub fn identity_sequence(&self) -> Option<DescriptorId> {
        match self.generated {
            Generated::Identity { sequence, .. } => Some(sequence),
            _ => None,
        }
    }
}

/// The default of a serial column. It refers to the sequence by OID, because the sequence may be renamed.
pub fn serial_default(sequence: DescriptorId) -> String {
    format!("nextval('{}'::regclass)", sequence.0)
}

/// The hidden key of a table without a primary key. A user's column may have the same name, and then takes precedence.
pub const ROWID: &str = "rowid";

/// The storage parameter with the number of buckets of an index.
pub const BUCKET_COUNT: &str = "bucket_count";

/// The option of a column that is a counter.
pub const COMMUTATIVE: &str = "commutative";

/// The option of a view whose conditions must be checked before those of a query.
pub const SECURITY_BARRIER: &str = "security_barrier";
/// The option of a view that runs with the rights of its user, not of its owner.
pub const SECURITY_INVOKER: &str = "security_invoker";
/// The option of a view for WITH CHECK OPTION: `local` or `cascaded`.
pub const CHECK_OPTION: &str = "check_option";
/// The option of a table or view, and the setting, with the classes of statements that are audited.
pub const AUDIT_LOG: &str = "audit_log";
/// The hidden option that stands for UNLOGGED. Such a table is durable too, but slots leave it out as in PostgreSQL.
pub const UNLOGGED: &str = "holdfast.unlogged";

/// The value of a Boolean option.
pub fn option_flag(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "t" | "on" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "off" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// An index.
#[derive(Clone, Debug)]
pub struct IndexDescriptor {
    /// Its id within the table.
    pub id: IndexId,
    /// Its own relation OID.
    pub oid: DescriptorId,
    /// Its name.
    pub name: String,
    /// Unique at all times. The index of a deferrable constraint is not: see [`IndexDescriptor::is_declared_unique`].
    pub unique: bool,
    /// How uniqueness is checked.
    pub rules: KeyRules,
    /// Keys in order.
    pub keys: Vec<IndexKey>,
    /// USING HASH: the number of buckets over which its rows are spread.
    pub buckets: Option<u16>,
    /// USING, and the operator classes.
    pub method: super::IndexMethod,
    /// INCLUDE columns.
    pub include: Vec<ColumnId>,
    /// WHERE, as SQL text.
    pub predicate: Option<String>,
    /// It is the primary key, not the index on a hidden row id.
    pub primary: bool,
    /// It belongs to a constraint (PRIMARY KEY or UNIQUE), whose name is the index's name.
    pub constraint: bool,
    /// How far a schema change has come; only public ones are read.
    pub state: IndexState,
}

impl IndexDescriptor {
    /// The expressions of its keys, and its predicate.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let keys = self.keys.iter_mut().filter_map(|key| match &mut key.what {
            IndexKeyKind::Expression(text, _) => Some(text),
            IndexKeyKind::Column(_) => None,
        });
        keys.chain(&mut self.predicate)
    }

    /// Whether committed rows have different keys.
    pub fn is_declared_unique(&self) -> bool {
        self.unique || self.rules.deferrable && !self.is_exclusion()
    }
}

/// How a unique key is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyRules {
    /// NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
    /// DEFERRABLE: rows may have the same key until the end of the statement, or until COMMIT. So the index is stored
    /// like one that is not unique, and is never the primary index.
    pub deferrable: bool,
    /// INITIALLY DEFERRED
    pub initially_deferred: bool,
    /// WITHOUT OVERLAPS: a primary key or a unique constraint that is stored and checked as an exclusion constraint.
    pub without_overlaps: bool,
}

/// F1-style states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexState {
    /// Deletes maintain it.
    DeleteOnly,
    /// Writes maintain it.
    WriteOnly,
    /// Reads use it.
    Public,
}

/// One key of an index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexKey {
    /// Column, or expression.
    pub what: IndexKeyKind,
    /// DESC.
    pub desc: bool,
    /// NULLS FIRST (the default of DESC).
    pub nulls_first: bool,
}

/// What an index key is.
#[derive(Clone, Debug, PartialEq)]
pub enum IndexKeyKind {
    /// A column.
    Column(ColumnId),
    /// An expression, as SQL text, with its type.
    Expression(String, ColumnType),
}

/// CHECK.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckDescriptor {
    /// Its id.
    pub oid: DescriptorId,
    /// Its name.
    pub name: String,
    /// SQL text.
    pub expr: String,
    /// NOT VALID: rows from before it was added may violate it.
    pub not_valid: bool,
    /// What it does.
    pub kind: CheckKind,
}

/// The kinds of CHECK constraints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckKind {
    /// Each written row must satisfy it.
    Enforced,
    /// NOT ENFORCED. It is NOT VALID too.
    NotEnforced,
    /// `column IS NOT NULL`, which stands for a NOT NULL constraint that is NOT VALID.
    NotNull,
}

/// What ON DELETE and ON UPDATE do with the referencing rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReferentialAction {
    /// NO ACTION
    NoAction,
    /// RESTRICT
    Restrict,
    /// CASCADE
    Cascade,
    /// SET NULL
    SetNull,
    /// SET DEFAULT
    SetDefault,
}

/// FOREIGN KEY.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyDescriptor {
    /// Its id.
    pub oid: DescriptorId,
    /// Its name.
    pub name: String,
    /// Columns here.
    pub columns: Vec<ColumnId>,
    /// Table there (may be the same).
    pub target: DescriptorId,
    /// Columns there: those of a unique index.
    pub target_columns: Vec<ColumnId>,
    /// ON DELETE.
    pub on_delete: ReferentialAction,
    /// ON UPDATE.
    pub on_update: ReferentialAction,
    /// MATCH FULL.
    pub match_full: bool,
    /// Checked at COMMIT when deferred.
    pub deferrable: bool,
    /// INITIALLY DEFERRED.
    pub initially_deferred: bool,
    /// NOT VALID: rows from before it was added may violate it.
    pub not_valid: bool,
    /// The columns of ON DELETE SET NULL (…) or SET DEFAULT (…). Empty means all.
    pub delete_columns: Vec<ColumnId>,
    /// NOT ENFORCED: writes neither check it nor run its actions. It is NOT VALID too.
    pub not_enforced: bool,
    /// PERIOD: its last column is a range, which the referenced rows must cover together.
    pub period: bool,
}

impl ForeignKeyDescriptor {
    /// Whether a change of referenced rows can change rows of this table.
    pub fn acts(&self) -> bool {
        use ReferentialAction::{NoAction, Restrict};
        !self.not_enforced
            && [self.on_delete, self.on_update].iter().any(|action| !matches!(action, NoAction | Restrict))
    }
}

/// Statistics of a table, for the optimiser.
#[derive(Clone, Debug, Default)]
pub struct TableStatistics {
    /// Rows.
    pub rows: f64,
    /// Distinct values by column id, and the fraction of NULLs.
    pub columns: Vec<(ColumnId, f64, f64)>,
    /// When they were taken, in wall nanoseconds. 0 if that is not known.
    pub taken: u64,
    /// The values of some columns.
    pub distributions: Vec<super::Distribution>,
    /// The findings for its statistics objects.
    pub extended: Vec<std::sync::Arc<super::ExtendedStatistics>>,
}

impl TableDescriptor {
    /// A column's position by id.
    pub fn column_ordinal(&self, id: ColumnId) -> Option<usize> {
        self.columns.iter().position(|c| c.id == id)
    }

    /// The OID of a column's default or generation expression in pg_attrdef.
    pub fn default_oid(&self, column: ColumnId) -> DescriptorId {
        DescriptorId(0x8000_0000 | (self.id.0 << 11) | column)
    }

    /// The CHECK constraints that a written row must satisfy: their names, and what `bind` makes of their conditions. As
    /// in PostgreSQL, a row is tested in the order of the names.
    pub fn enforced_checks<T>(
        &self,
        mut bind: impl FnMut(&str) -> datum::Result<T>,
    ) -> datum::Result<Vec<(String, T)>> {
        let mut bound = Vec::with_capacity(self.checks.len());
        for check in self.checks.iter().filter(|check| check.kind != CheckKind::NotEnforced) {
            bound.push((check.name.clone(), bind(&check.expr)?));
        }
        bound.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        Ok(bound)
    }

    /// The key WITHOUT OVERLAPS that a foreign key with these referenced columns needs. The period is the last one.
    pub fn temporal_key(&self, columns: &[ColumnId]) -> Option<&IndexDescriptor> {
        self.indexes.iter().filter(|index| index.rules.without_overlaps && !index.rules.deferrable).find(
            |index| {
                let keys = crate::layout::key_columns(index);
                keys.len() == columns.len()
                    && keys.last() == columns.last()
                    && keys.iter().all(|id| columns.contains(id))
            },
        )
    }

    /// The value of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Whether a Boolean option is set.
    pub fn is_on(&self, name: &str) -> bool {
        self.option(name).and_then(option_flag) == Some(true)
    }

    /// See [`UNLOGGED`].
    pub fn is_unlogged(&self) -> bool {
        self.is_on(UNLOGGED)
    }

    /// An index by id.
    pub fn index(&self, id: IndexId) -> Option<&IndexDescriptor> {
        self.indexes.iter().find(|i| i.id == id)
    }
}
