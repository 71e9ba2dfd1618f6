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
}

/// WHEN [NOT] MATCHED [AND …] THEN …
#[derive(Clone, Debug)]
pub struct MergeStep {
    /// Not NOT MATCHED.
    pub matched: bool,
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
