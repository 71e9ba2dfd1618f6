//! Expressions, calls and windows.

use smol_str::SmolStr;
use sql_eval::sql_json::{Clauses, Form};
use sql_eval::window::{FrameExclude, FrameUnit};

use super::{Name, OpName, OrderItem, Pos, QName, Query, TypeName};

/// An expression.
#[derive(Clone, Debug)]
pub struct Expr {
    /// Its kind.
    pub kind: ExprKind,
    /// Where (an operator's own place, a call's name, else the start).
    pub pos: Pos,
}

impl Expr {
    /// The string of `N'…'`. That is the only cast whose type begins one byte before its operand.
    pub fn national_string(&self) -> Option<&Expr> {
        let ExprKind::Cast(string, ty) = &self.kind else { return None };
        let is_bpchar = ty.name.last().is_some_and(|name| name.text == "bpchar");
        (is_bpchar && string.pos.checked_sub(1) == Some(ty.pos)).then_some(&**string)
    }
}

/// Kinds of expressions.
#[derive(Clone, Debug)]
pub enum ExprKind {
    /// `a`, `t.a`, `s.t.a`
    Column(QName),
    /// `*`, `t.*`
    Star(QName),
    /// NULL
    Null,
    /// TRUE, FALSE
    Bool(bool),
    /// Digits.
    Integer(SmolStr),
    /// With point or exponent.
    Decimal(SmolStr),
    /// A quoted string.
    String(SmolStr),
    /// B'…' or X'…': its digits as bits.
    Bits(SmolStr),
    /// $1 (from 1).
    Param(u32),
    /// CAST, `::`, `type 'string'`.
    Cast(Box<Expr>, Box<TypeName>),
    /// Prefix operator.
    Unary(OpName, Box<Expr>),
    /// Infix operator.
    Binary(OpName, Box<Expr>, Box<Expr>),
    /// AND
    And(Vec<Expr>),
    /// OR
    Or(Vec<Expr>),
    /// NOT
    Not(Box<Expr>),
    /// IS NULL; true = IS NOT NULL.
    IsNull(Box<Expr>, bool),
    /// IS TRUE …; true = IS NOT.
    IsTruth(Box<Expr>, Truth, bool),
    /// IS DISTINCT FROM; true = IS NOT.
    IsDistinct(Box<Expr>, Box<Expr>, bool),
    /// BETWEEN
    Between { expr: Box<Expr>, low: Box<Expr>, high: Box<Expr>, negated: bool, symmetric: bool },
    /// LIKE …
    Like { kind: LikeKind, expr: Box<Expr>, pattern: Box<Expr>, escape: Option<Box<Expr>>, negated: bool },
    /// IN (list)
    InList(Box<Expr>, Vec<Expr>, bool),
    /// IN (subquery)
    InQuery(Box<Expr>, Box<Query>, bool),
    /// op ANY/ALL
    AnyAll { left: Box<Expr>, op: OpName, all: bool, right: AnyRight },
    /// EXISTS
    Exists(Box<Query>),
    /// (SELECT …)
    Subquery(Box<Query>),
    /// ARRAY(SELECT …)
    ArrayQuery(Box<Query>),
    /// ARRAY[…]; inner brackets come as Array too.
    Array(Vec<Expr>),
    /// ROW(…) or (a, b)
    Row(Vec<Expr>),
    /// CASE
    Case { operand: Option<Box<Expr>>, whens: Vec<(Expr, Expr)>, otherwise: Option<Box<Expr>> },
    /// A call.
    Function(Box<FunctionCall>),
    /// COALESCE
    Coalesce(Vec<Expr>),
    /// GREATEST (true), LEAST
    MinMax(bool, Vec<Expr>),
    /// NULLIF
    NullIf(Box<Expr>, Box<Expr>),
    /// `a[1]`, `a[1:2]`
    Subscript(Box<Expr>, Vec<Subscript>),
    /// `(a).b`
    Field(Box<Expr>, Name),
    /// `(a).*`
    FieldStar(Box<Expr>),
    /// COLLATE
    Collate(Box<Expr>, QName),
    /// CURRENT_DATE …; with a precision.
    SqlValue(SqlValue, Option<i32>),
    /// `a[1].f := value` in PL/pgSQL: the variable `a` with this part replaced.
    AssignPart(Box<Expr>, Box<Expr>),
    /// GROUPING(…)
    Grouping(Vec<Expr>),
    /// DEFAULT in VALUES and SET.
    Default,
    /// WHERE CURRENT OF.
    CurrentOf(Name),
    /// An expression that is already bound: reads this column of the innermost scope.
    Bound(u32),
}

/// IS TRUE and its kin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truth {
    /// TRUE
    True,
    /// FALSE
    False,
    /// UNKNOWN
    Unknown,
}

/// LIKE and its kin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LikeKind {
    /// LIKE
    Like,
    /// ILIKE
    ILike,
    /// SIMILAR TO
    Similar,
}

/// What the right side of ANY/ALL is.
#[derive(Clone, Debug)]
pub enum AnyRight {
    /// An array.
    Array(Box<Expr>),
    /// A subquery.
    Query(Box<Query>),
}

/// SQL's functions that are written without parentheses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlValue {
    /// CURRENT_DATE
    CurrentDate,
    /// CURRENT_TIME
    CurrentTime,
    /// CURRENT_TIMESTAMP
    CurrentTimestamp,
    /// LOCALTIME
    LocalTime,
    /// LOCALTIMESTAMP
    LocalTimestamp,
    /// CURRENT_USER, CURRENT_ROLE, USER
    CurrentUser,
    /// CURRENT_ROLE
    CurrentRole,
    /// USER
    User,
    /// SESSION_USER
    SessionUser,
    /// CURRENT_CATALOG
    CurrentCatalog,
    /// CURRENT_SCHEMA
    CurrentSchema,
}

/// A subscript.
#[derive(Clone, Debug)]
pub enum Subscript {
    /// `[i]`
    Index(Box<Expr>),
    /// `[l:u]`
    Slice(Option<Box<Expr>>, Option<Box<Expr>>),
}

/// An argument.
#[derive(Clone, Debug)]
pub struct Arg {
    /// `name => value`
    pub name: Option<Name>,
    /// Value.
    pub value: Expr,
}

/// A function call.
#[derive(Clone, Debug)]
pub struct FunctionCall {
    /// Name.
    pub name: QName,
    /// Arguments.
    pub args: Vec<Arg>,
    /// The last one is VARIADIC.
    pub variadic: bool,
    /// `count(*)`
    pub star: bool,
    /// DISTINCT
    pub distinct: bool,
    /// ORDER BY inside.
    pub order_by: Vec<OrderItem>,
    /// WITHIN GROUP (ORDER BY …).
    pub within_group: Option<Vec<OrderItem>>,
    /// FILTER
    pub filter: Option<Box<Expr>>,
    /// OVER
    pub over: Option<Box<WindowSpec>>,
    /// The clauses of SQL/JSON. A call such as `json_value(a, b)` has none, and may mean a user's function.
    pub json: Option<Box<JsonSyntax>>,
}

/// A construct of SQL/JSON without its operands. Those are the arguments of a [`FunctionCall`], in the order in which they
/// are written. The columns of `JSON_TABLE` are such calls too, and always have a path.
#[derive(Clone, Debug)]
pub struct JsonSyntax {
    /// The form and its key words.
    pub clauses: Clauses,
    /// RETURNING, or the type of a column.
    pub returning: Option<TypeName>,
    /// The names of PASSING.
    pub variables: Vec<Name>,
    /// The name of a column or of a path.
    pub label: Option<Name>,
    /// A column has FORMAT JSON.
    pub is_formatted: bool,
}

impl JsonSyntax {
    /// A form without clauses.
    pub fn of(form: Form) -> JsonSyntax {
        JsonSyntax {
            clauses: Clauses::of(form),
            returning: None,
            variables: Vec::new(),
            label: None,
            is_formatted: false,
        }
    }
}

impl FunctionCall {
    /// A plain call: `name(args)`.
    pub fn new(name: QName, args: Vec<Arg>) -> FunctionCall {
        FunctionCall {
            name,
            args,
            variadic: false,
            star: false,
            distinct: false,
            order_by: Vec::new(),
            within_group: None,
            filter: None,
            over: None,
            json: None,
        }
    }
}

/// A window as written.
#[derive(Clone, Debug)]
pub struct WindowSpec {
    /// OVER name, or the name that the parentheses begin with.
    pub base: Option<Name>,
    /// OVER name without parentheses.
    pub bare: bool,
    /// PARTITION BY
    pub partition_by: Vec<Expr>,
    /// ORDER BY
    pub order_by: Vec<OrderItem>,
    /// Frame.
    pub frame: Option<FrameSpec>,
    /// Position in the source text.
    pub pos: Pos,
}

/// A frame as written.
#[derive(Clone, Debug)]
pub struct FrameSpec {
    /// Unit.
    pub unit: FrameUnit,
    /// Start.
    pub start: FrameBound,
    /// End.
    pub end: FrameBound,
    /// Exclusion.
    pub exclude: FrameExclude,
    /// Position in the source text.
    pub pos: Pos,
}

/// One end of a frame.
pub type FrameBound = sql_eval::window::FrameBound<Box<Expr>>;

impl FunctionCall {
    /// The function of SQL/JSON that has its name, if the arguments have nothing that this function does not allow.
    pub fn json_form(&self) -> Option<Form> {
        let form = match self.name.as_slice() {
            [name] => Form::named(name)?,
            [schema, name] if schema.text == "pg_catalog" => Form::named(name)?,
            _ => return None,
        };
        let has_names = self.args.iter().any(|arg| arg.name.is_some());
        (!(self.star || self.distinct || self.variadic || has_names)).then_some(form)
    }

    /// The same for a call without clauses, if it has the right number of arguments.
    pub fn plain_json_form(&self) -> Option<Form> {
        self.json_form().filter(|form| {
            matches!(
                (form, self.args.len()),
                (Form::Array, _)
                    | (Form::Object, 0)
                    | (Form::Parse | Form::Scalar | Form::Serialize | Form::ArrayAgg, 1)
                    | (Form::Exists | Form::Value | Form::Query, 2)
            )
        })
    }

    /// Whether it has only arguments by position: no names, no VARIADIC, and no clause of an aggregate or a window.
    pub fn is_plain(&self) -> bool {
        let is_aggregate = self.star || self.distinct || self.filter.is_some() || !self.order_by.is_empty();
        let has_clause = is_aggregate || self.within_group.is_some() || self.over.is_some();
        !has_clause && !self.variadic && self.args.iter().all(|arg| arg.name.is_none())
    }
}
