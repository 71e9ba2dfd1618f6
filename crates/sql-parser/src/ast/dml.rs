//! INSERT, UPDATE, DELETE and MERGE.

use super::{Expr, Name, Pos, QName, Query, SelectItem, Subscript, TableRef, With};

/// INSERT.
#[derive(Clone, Debug)]
pub struct Insert {
    /// WITH
    pub with: Option<Box<With>>,
    /// INTO
    pub table: QName,
    /// AS
    pub alias: Option<Name>,
    /// Columns.
    pub columns: Vec<Target>,
    /// OVERRIDING: `Some(true)` SYSTEM, `Some(false)` USER.
    pub overriding: Option<bool>,
    /// Rows; `None` = DEFAULT VALUES.
    pub source: Option<Box<Query>>,
    /// ON CONFLICT
    pub on_conflict: Option<OnConflictClause>,
    /// RETURNING
    pub returning: Vec<SelectItem>,
    /// The names of the old and the new row, if RETURNING may use them.
    pub row_aliases: Option<Box<RowAliases>>,
    /// Position in the source text.
    pub pos: Pos,
}

/// A target column, possibly an element of it.
#[derive(Clone, Debug)]
pub struct Target {
    /// Column.
    pub name: Name,
    /// The way to the part of the column that is set; empty for the whole column.
    pub path: Vec<Indirection>,
}

/// A step from a value to a part of it.
#[derive(Clone, Debug)]
pub enum Indirection {
    /// `.name`
    Field(Name),
    /// `[1][2:3]`
    Subscripts(Vec<Subscript>),
}

/// ON CONFLICT.
#[derive(Clone, Debug)]
pub struct OnConflictClause {
    /// What conflict.
    pub target: ConflictTarget,
    /// `None` = DO NOTHING.
    pub update: Option<(Vec<SetClause>, Option<Expr>)>,
    /// Position in the source text.
    pub pos: Pos,
}

/// Target of ON CONFLICT.
#[derive(Clone, Debug)]
pub enum ConflictTarget {
    /// Any.
    None,
    /// (columns or expressions) WHERE
    Columns(Vec<Expr>, Option<Expr>),
    /// ON CONSTRAINT
    Constraint(Name),
}

/// SET.
#[derive(Clone, Debug)]
pub enum SetClause {
    /// a = x
    One(Target, Expr),
    /// (a, b) = (x, y) | ROW(…) | (SELECT …)
    Many(Vec<Target>, Expr),
}

/// UPDATE.
#[derive(Clone, Debug)]
pub struct Update {
    /// WITH
    pub with: Option<Box<With>>,
    /// Table.
    pub table: QName,
    /// ONLY
    pub only: bool,
    /// AS
    pub alias: Option<Name>,
    /// SET
    pub set: Vec<SetClause>,
    /// FROM
    pub from: Vec<TableRef>,
    /// WHERE
    pub filter: Option<Expr>,
    /// RETURNING
    pub returning: Vec<SelectItem>,
    /// The names of the old and the new row, if RETURNING may use them.
    pub row_aliases: Option<Box<RowAliases>>,
    /// Position in the source text.
    pub pos: Pos,
}

/// DELETE.
#[derive(Clone, Debug)]
pub struct Delete {
    /// WITH
    pub with: Option<Box<With>>,
    /// Table.
    pub table: QName,
    /// ONLY
    pub only: bool,
    /// AS
    pub alias: Option<Name>,
    /// USING
    pub using: Vec<TableRef>,
    /// WHERE
    pub filter: Option<Expr>,
    /// RETURNING
    pub returning: Vec<SelectItem>,
    /// The names of the old and the new row, if RETURNING may use them.
    pub row_aliases: Option<Box<RowAliases>>,
    /// Position in the source text.
    pub pos: Pos,
}

/// MERGE.
#[derive(Clone, Debug)]
pub struct Merge {
    /// WITH
    pub with: Option<Box<With>>,
    /// INTO
    pub table: QName,
    /// ONLY
    pub only: bool,
    /// AS
    pub alias: Option<Name>,
    /// USING
    pub source: TableRef,
    /// ON
    pub on: Expr,
    /// WHEN …
    pub steps: Vec<MergeStep>,
    /// RETURNING
    pub returning: Vec<SelectItem>,
    /// The names of the old and the new row, if RETURNING may use them.
    pub row_aliases: Option<Box<RowAliases>>,
}

/// `RETURNING WITH (OLD AS …, NEW AS …)`. Without these, the names are `old` and `new`.
#[derive(Clone, Debug, Default)]
pub struct RowAliases {
    /// OLD AS
    pub old: Option<Name>,
    /// NEW AS
    pub new: Option<Name>,
}

/// The rows that a WHEN clause of MERGE is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeMatch {
    /// MATCHED
    Both,
    /// NOT MATCHED, with or without BY TARGET.
    OnlySource,
    /// NOT MATCHED BY SOURCE
    OnlyTarget,
}

/// WHEN [NOT] MATCHED [AND …] THEN …
#[derive(Clone, Debug)]
pub struct MergeStep {
    /// Which sides have a row.
    pub rows: MergeMatch,
    /// AND
    pub when: Option<Expr>,
    /// THEN
    pub action: MergeAction,
}

/// What MERGE does with a row.
#[derive(Clone, Debug)]
pub enum MergeAction {
    /// DO NOTHING
    Nothing,
    /// DELETE
    Delete,
    /// UPDATE SET
    Update(Vec<SetClause>),
    /// INSERT
    Insert {
        /// Columns.
        columns: Vec<Target>,
        /// OVERRIDING SYSTEM VALUE (`true`) or USER VALUE (`false`).
        overriding: Option<bool>,
        /// VALUES; DEFAULT VALUES if there are none.
        values: Vec<Expr>,
    },
}
