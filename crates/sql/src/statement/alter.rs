//! ALTER, of any kind of object.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::ColumnType;
use sql_eval::Expr;

use super::{BoundText, ColumnSpec, ConstraintSpec, NameChange, SequenceOptions};

/// ALTER TABLE.
#[derive(Clone, Debug)]
pub struct AlterTable {
    /// Which (a table, or a view).
    pub table: Arc<TableDescriptor>,
    /// What, in order.
    pub actions: Vec<AlterAction>,
    /// ONLY: the descendants stay as they are.
    pub only: bool,
}

/// One action of ALTER TABLE.
#[derive(Clone, Debug)]
pub enum AlterAction {
    /// ADD COLUMN, with the constraints written at the column.
    AddColumn {
        /// The column.
        column: ColumnSpec,
        /// Its constraints.
        constraints: Vec<ConstraintSpec>,
        /// IF NOT EXISTS: a NOTICE if it is there.
        if_not_exists: bool,
    },
    /// DROP COLUMN.
    DropColumn {
        /// Its name.
        name: String,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// RENAME COLUMN.
    RenameColumn {
        /// Its name.
        name: String,
        /// New name.
        new_name: String,
    },
    /// ALTER COLUMN SET DEFAULT, DROP DEFAULT (`None`).
    SetDefault {
        /// Its name.
        name: String,
        /// Default.
        default: Option<BoundText>,
    },
    /// SET NOT NULL, DROP NOT NULL.
    SetNotNull {
        /// Its name.
        name: String,
        /// SET.
        not_null: bool,
    },
    /// SET (commutative = …) and RESET (commutative) of a column.
    SetCommutative {
        /// Its name.
        name: String,
        /// It becomes a counter.
        is_on: bool,
    },
    /// ALTER COLUMN TYPE.
    SetType {
        /// Its name.
        name: String,
        /// New type.
        ty: ColumnType,
        /// The new value, over the table's row as it was before this action (USING, or an assignment cast).
        using: Expr,
    },
    /// ADD GENERATED … AS IDENTITY.
    AddIdentity {
        /// Its name.
        name: String,
        /// ALWAYS.
        always: bool,
        /// Sequence options.
        options: SequenceOptions,
    },
    /// SET GENERATED, and sequence options (SET INCREMENT …, RESTART).
    SetIdentity {
        /// Its name.
        name: String,
        /// ALWAYS, if given.
        always: Option<bool>,
        /// Options.
        options: SequenceOptions,
    },
    /// DROP IDENTITY.
    DropIdentity {
        /// Its name.
        name: String,
        /// IF EXISTS.
        if_exists: bool,
    },
    /// SET EXPRESSION.
    SetExpression {
        /// Its name.
        name: String,
        /// The new expression, as SQL text.
        text: String,
    },
    /// DROP EXPRESSION.
    DropExpression {
        /// Its name.
        name: String,
        /// IF EXISTS.
        if_exists: bool,
    },
    /// ADD CONSTRAINT.
    AddConstraint(ConstraintSpec),
    /// DROP CONSTRAINT.
    DropConstraint {
        /// Its name.
        name: String,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// RENAME CONSTRAINT.
    RenameConstraint {
        /// Its name.
        name: String,
        /// New name.
        new_name: String,
    },
    /// VALIDATE CONSTRAINT.
    ValidateConstraint(String),
    /// ALTER CONSTRAINT.
    AlterConstraint {
        /// The name of a foreign key.
        name: String,
        /// DEFERRABLE.
        deferrable: bool,
        /// INITIALLY DEFERRED.
        initially_deferred: bool,
        /// ENFORCED or NOT ENFORCED, if given.
        enforced: Option<bool>,
    },
    /// RENAME TO, SET SCHEMA, OWNER TO.
    Name(NameChange),
    /// SET (…) and RESET (…) of the options that have an effect.
    SetOptions(Vec<(String, Option<String>)>),
    /// The same for the options of a distribution column, which rewrite the table.
    SetSharding(Vec<(String, Option<String>)>),
    /// ENABLE or DISABLE ROW LEVEL SECURITY.
    RowSecurity(bool),
    /// \[NO\] FORCE ROW LEVEL SECURITY.
    ForceRowSecurity(bool),
    /// REPLICA IDENTITY.
    ReplicaIdentity(super::IdentityChoice),
    /// SET UNLOGGED, or SET LOGGED.
    SetUnlogged(bool),
    /// ATTACH, DETACH, INHERIT, NO INHERIT.
    Inheritance(super::InheritanceChange),
    /// ENABLE TRIGGER, DISABLE TRIGGER.
    EnableTriggers(super::Triggers, catalog::TriggerMode),
    /// SET STATISTICS, CLUSTER ON, SET STORAGE …: accepted.
    Nothing,
}

/// ALTER TYPE and ALTER DOMAIN.
#[derive(Clone, Debug, PartialEq)]
pub enum AlterType {
    /// ADD VALUE.
    AddValue {
        /// Its name.
        name: String,
        /// IF NOT EXISTS.
        if_not_exists: bool,
        /// BEFORE (`true`) or AFTER another one; else it is the last.
        place: Option<(bool, String)>,
    },
    /// RENAME VALUE.
    RenameValue {
        /// Its name.
        name: String,
        /// New name.
        new_name: String,
    },
    /// ADD, DROP, ALTER and RENAME ATTRIBUTE.
    Attributes {
        /// The composite type after the changes.
        result: catalog::CompositeDescriptor,
        /// Notices about attributes that do not exist.
        skipped: Vec<String>,
        /// The attributes that are dropped with CASCADE.
        cascading: Vec<catalog::ColumnId>,
    },
    /// A change of a domain's default or constraints.
    Domain(AlterDomain),
    /// RENAME TO, SET SCHEMA, OWNER TO.
    Name(NameChange),
}

/// A change of a domain's default or constraints. Expressions are SQL text.
#[derive(Clone, Debug, PartialEq)]
pub enum AlterDomain {
    /// SET DEFAULT, DROP DEFAULT.
    SetDefault(Option<String>),
    /// SET NOT NULL, DROP NOT NULL.
    SetNotNull(bool),
    /// ADD CHECK, and whether it is NOT VALID. The name is empty if the statement gives none.
    AddCheck(catalog::CheckDescriptor, bool),
    /// DROP CONSTRAINT, and whether it has IF EXISTS.
    DropConstraint(String, bool),
    /// RENAME CONSTRAINT, with the new name.
    RenameConstraint(String, String),
    /// VALIDATE CONSTRAINT.
    Validate(String),
}
