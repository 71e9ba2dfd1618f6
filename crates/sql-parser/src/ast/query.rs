//! Queries.

use super::{Delete, Expr, Insert, Name, OpName, Pos, QName, TypeName, Update, WindowSpec};

/// A query.
#[derive(Clone, Debug)]
pub struct Query {
    /// WITH
    pub with: Option<Box<With>>,
    /// SELECT, VALUES, set operation.
    pub body: SetExpr,
    /// ORDER BY
    pub order_by: Vec<OrderItem>,
    /// LIMIT, FETCH FIRST
    pub limit: Option<Expr>,
    /// OFFSET
    pub offset: Option<Expr>,
    /// WITH TIES
    pub with_ties: bool,
    /// FOR UPDATE …
    pub locking: Vec<Locking>,
    /// Position in the source text.
    pub pos: Pos,
    /// Where its text ends.
    pub end: Pos,
}

/// Body of a query.
#[derive(Clone, Debug)]
pub enum SetExpr {
    /// SELECT
    Select(Box<Select>),
    /// VALUES
    Values(Vec<Vec<Expr>>),
    /// A query in parentheses.
    Query(Box<Query>),
    /// UNION, INTERSECT, EXCEPT
    SetOp { op: SetOperator, all: bool, left: Box<SetExpr>, right: Box<SetExpr>, pos: Pos },
}

/// Set operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetOperator {
    /// UNION
    Union,
    /// INTERSECT
    Intersect,
    /// EXCEPT
    Except,
}

/// SELECT.
#[derive(Clone, Debug, Default)]
pub struct Select {
    /// DISTINCT
    pub distinct: Distinct,
    /// Select list.
    pub items: Vec<SelectItem>,
    /// INTO
    pub into: Option<Box<IntoClause>>,
    /// FROM
    pub from: Vec<TableRef>,
    /// AS OF SYSTEM TIME
    pub system_time: Option<Box<Expr>>,
    /// WHERE
    pub filter: Option<Expr>,
    /// GROUP BY
    pub group_by: Vec<GroupItem>,
    /// GROUP BY DISTINCT
    pub group_distinct: bool,
    /// HAVING
    pub having: Option<Expr>,
    /// WINDOW
    pub windows: Vec<(Name, WindowSpec)>,
}

/// DISTINCT.
#[derive(Clone, Debug, Default)]
pub enum Distinct {
    /// Not.
    #[default]
    No,
    /// DISTINCT
    All,
    /// DISTINCT ON
    On(Vec<Expr>),
}

/// SELECT … INTO.
#[derive(Clone, Debug)]
pub struct IntoClause {
    /// Name.
    pub name: QName,
    /// TEMPORARY
    pub temporary: bool,
    /// The option that stands for UNLOGGED.
    pub options: Vec<(String, String)>,
}

/// An item of a select list or RETURNING.
#[derive(Clone, Debug)]
pub struct SelectItem {
    /// The expression.
    pub expr: Expr,
    /// AS
    pub alias: Option<Name>,
}

/// An item of GROUP BY.
#[derive(Clone, Debug)]
pub enum GroupItem {
    /// An expression.
    Expr(Expr),
    /// ()
    Empty,
    /// ROLLUP
    Rollup(Vec<Expr>),
    /// CUBE
    Cube(Vec<Expr>),
    /// GROUPING SETS
    Sets(Vec<GroupItem>),
}

/// An item of ORDER BY.
#[derive(Clone, Debug)]
pub struct OrderItem {
    /// The expression.
    pub expr: Expr,
    /// DESC.
    pub desc: bool,
    /// NULLS FIRST/LAST, if given.
    pub nulls_first: Option<bool>,
    /// USING operator.
    pub using: Option<OpName>,
}

/// A locking clause.
#[derive(Clone, Debug)]
pub struct Locking {
    /// Strength.
    pub lock: crate::clause::RowLock,
    /// OF
    pub of: Vec<QName>,
    /// NOWAIT, SKIP LOCKED
    pub wait: crate::clause::LockWaitPolicy,
    /// Position in the source text.
    pub pos: Pos,
}

/// WITH.
#[derive(Clone, Debug)]
pub struct With {
    /// RECURSIVE
    pub recursive: bool,
    /// The expressions.
    pub ctes: Vec<CteDef>,
}

/// One common table expression.
#[derive(Clone, Debug)]
pub struct CteDef {
    /// Name.
    pub name: Name,
    /// Column names.
    pub columns: Vec<Name>,
    /// [NOT] MATERIALIZED
    pub materialized: Option<bool>,
    /// Body.
    pub body: CteBody,
    /// SEARCH
    pub search: Option<Box<SearchClause>>,
    /// CYCLE
    pub cycle: Option<Box<CycleClause>>,
}

/// SEARCH … FIRST BY … SET …
#[derive(Clone, Debug)]
pub struct SearchClause {
    /// BREADTH, not DEPTH.
    pub is_breadth_first: bool,
    /// The columns that order the rows of one level.
    pub by: Vec<Name>,
    /// The added column.
    pub order: Name,
    /// Position in the source text.
    pub pos: Pos,
}

/// CYCLE … SET … TO … DEFAULT … USING …
#[derive(Clone, Debug)]
pub struct CycleClause {
    /// The columns that identify a row.
    pub by: Vec<Name>,
    /// The added column that marks a repeated row.
    pub mark: Name,
    /// Its value for a repeated row.
    pub to: Expr,
    /// Its value for other rows.
    pub default: Expr,
    /// The added column with the rows that were visited.
    pub path: Name,
    /// Position in the source text.
    pub pos: Pos,
}

/// Body of a common table expression.
#[derive(Clone, Debug)]
pub enum CteBody {
    /// Query.
    Query(Box<Query>),
    /// INSERT …
    Insert(Box<Insert>),
    /// UPDATE …
    Update(Box<Update>),
    /// DELETE …
    Delete(Box<Delete>),
    /// MERGE …
    Merge(Box<super::Merge>),
}

/// An item of FROM.
#[derive(Clone, Debug)]
pub enum TableRef {
    /// A table, view or CTE.
    Relation { name: QName, only: bool, alias: Option<Alias>, sample: Option<Box<TableSample>> },
    /// A subquery.
    Query { lateral: bool, query: Box<Query>, alias: Option<Alias>, pos: Pos },
    /// Functions.
    Functions {
        lateral: bool,
        calls: Vec<TableFunction>,
        rows_from: bool,
        ordinality: bool,
        alias: Option<Alias>,
        pos: Pos,
    },
    /// A join; with an alias if in parentheses.
    Join {
        left: Box<TableRef>,
        right: Box<TableRef>,
        kind: JoinType,
        condition: JoinCondition,
        alias: Option<Alias>,
        pos: Pos,
    },
}

/// TABLESAMPLE
#[derive(Clone, Debug)]
pub struct TableSample {
    /// SYSTEM or BERNOULLI.
    pub method: Name,
    /// The arguments of the method.
    pub args: Vec<Expr>,
    /// REPEATABLE
    pub seed: Option<Expr>,
}

/// A call in FROM with its column definitions.
#[derive(Clone, Debug)]
pub struct TableFunction {
    /// Call (or an SQL value such as CURRENT_DATE).
    pub call: Expr,
    /// AS (a int, b text)
    pub columns: Vec<(Name, TypeName)>,
}

/// Kinds of joins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinType {
    /// INNER
    Inner,
    /// LEFT
    Left,
    /// RIGHT
    Right,
    /// FULL
    Full,
    /// CROSS
    Cross,
}

/// Join condition.
#[derive(Clone, Debug)]
pub enum JoinCondition {
    /// None.
    None,
    /// ON
    On(Expr),
    /// USING, with AS
    Using(Vec<Name>, Option<Name>),
    /// NATURAL
    Natural,
}

/// An alias of a table.
#[derive(Clone, Debug)]
pub struct Alias {
    /// Name.
    pub name: Name,
    /// Column names.
    pub columns: Vec<Name>,
}

impl Query {
    /// A query without clauses and rows.
    pub fn empty() -> Query {
        Query {
            with: None,
            body: SetExpr::Values(Vec::new()),
            order_by: Vec::new(),
            limit: None,
            offset: None,
            with_ties: false,
            locking: Vec::new(),
            pos: 0,
            end: 0,
        }
    }
}
