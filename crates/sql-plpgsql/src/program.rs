//! [`Program`]: the tree of a PL/pgSQL routine.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};
use smol_str::SmolStr;
use sql::{Parsed, VariableConflict};

use super::names::{Names, Scope};

/// The index of a variable in [`Program::variables`].
pub type VariableId = usize;

/// Identifies a block or a loop, also one without a label.
pub type LabelId = usize;

/// A parsed routine.
#[derive(Debug)]
pub struct Program {
    /// The variables of all blocks. The parameters come first.
    pub variables: Vec<Variable>,
    /// FOUND.
    pub found: VariableId,
    /// The parameters that make up the result.
    pub outputs: Vec<VariableId>,
    /// For a trigger function: NEW. The other variables of [`TRIGGER_VARIABLES`] follow it.
    /// For the function of an event trigger: TG_EVENT, which TG_TAG follows.
    pub trigger: Option<VariableId>,
    /// The outermost block.
    pub body: Statement,
    /// `#variable_conflict`
    pub conflict: VariableConflict,
    /// `#print_strict_params`
    pub prints_strict_params: bool,
    /// The declarations that hide an outer variable: the name, and its position in bytes.
    pub shadowing: Vec<(SmolStr, usize)>,
    /// The number of [`Sql`] pieces.
    pub sql_count: usize,
    pub(super) names: Names,
}

impl Program {
    /// The variable that a qualified name begins with, and the number of parts that name it.
    pub fn find(&self, scope: Scope, name: &[&str]) -> Option<(VariableId, usize)> {
        self.names.find(scope, name, &self.variables)
    }
}

/// The variables of a trigger function, in their order.
pub const TRIGGER_VARIABLES: [&str; 12] = [
    "new",
    "old",
    "tg_name",
    "tg_when",
    "tg_level",
    "tg_op",
    "tg_relid",
    "tg_relname",
    "tg_table_name",
    "tg_table_schema",
    "tg_nargs",
    "tg_argv",
];

/// A variable or a parameter.
#[derive(Debug)]
pub struct Variable {
    /// Its name.
    pub name: SmolStr,
    /// Its type. A variable of type `record` or `unknown` takes the type of each value that it gets.
    pub ty: ColumnType,
    /// The line of its declaration.
    pub line: u32,
    /// CONSTANT
    pub is_constant: bool,
    /// NOT NULL
    pub not_null: bool,
    /// Its initial value.
    pub default: Option<Sql>,
    /// Its query, if it is a bound cursor.
    pub cursor: Option<BoundCursor>,
}

impl Variable {
    /// Checks that it can get a value.
    ///
    /// # Errors
    /// 22005 for a constant.
    pub fn check_assignable(&self) -> Result<()> {
        if !self.is_constant {
            return Ok(());
        }
        let message = format!("variable \"{}\" is declared CONSTANT", self.name);
        Err(Error::new(sqlstate::ERROR_IN_ASSIGNMENT, message))
    }
}

/// `name CURSOR (arguments) FOR query`
#[derive(Debug)]
pub struct BoundCursor {
    /// The arguments.
    pub args: Vec<VariableId>,
    /// SCROLL or NO SCROLL.
    pub scroll: Option<bool>,
    /// The query.
    pub query: Sql,
}

/// An SQL statement or an expression in a routine.
#[derive(Debug)]
pub struct Sql {
    /// Its number, below [`Program::sql_count`].
    pub id: usize,
    /// The statement. An expression is a SELECT.
    pub parsed: Parsed,
    /// What its text is.
    pub form: Form,
    /// The variables that it can read.
    pub scope: Scope,
    /// The variable, if the expression is only its name.
    pub variable: Option<VariableId>,
}

/// What the text of an [`Sql`] is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A whole statement.
    Statement,
    /// What would follow SELECT.
    Expression,
    /// `target := expression`. Its value is the new value of the variable or field.
    Assignment,
}

/// A variable, or a field of a record variable, that gets a value.
#[derive(Clone, Debug)]
pub struct Target {
    /// The variable.
    pub variable: VariableId,
    /// The field.
    pub field: Option<SmolStr>,
}

/// What receives a row.
#[derive(Clone, Debug)]
pub enum Targets {
    /// A record variable gets the whole row.
    Record(VariableId),
    /// Each target gets one column.
    List(Vec<Target>),
}

/// INTO.
#[derive(Debug)]
pub struct IntoClause {
    /// What receives the first row.
    pub targets: Targets,
    /// STRICT: there must be exactly one row.
    pub is_strict: bool,
}

/// A query.
#[derive(Debug)]
pub enum Query {
    /// It is written in the routine.
    Static(Sql),
    /// `EXECUTE text USING values`
    Dynamic(Dynamic),
}

/// `EXECUTE text USING values`
#[derive(Debug)]
pub struct Dynamic {
    /// The expression for the text.
    pub text: Sql,
    /// The values of its parameters.
    pub using: Vec<Sql>,
}

/// A statement.
#[derive(Debug)]
pub struct Statement {
    /// Its line in the body, from 1.
    pub line: u32,
    /// What it does.
    pub action: Action,
}

/// A block.
#[derive(Debug)]
pub struct Block {
    /// What EXIT refers to.
    pub label: LabelId,
    /// The variables that it declares.
    pub variables: Vec<VariableId>,
    /// Its statements.
    pub body: Vec<Statement>,
    /// EXCEPTION
    pub exceptions: Option<Exceptions>,
}

/// The EXCEPTION clause of a block.
#[derive(Debug)]
pub struct Exceptions {
    /// SQLSTATE
    pub sqlstate: VariableId,
    /// SQLERRM
    pub sqlerrm: VariableId,
    /// The conditions and statements of each WHEN.
    pub handlers: Vec<(Vec<Condition>, Vec<Statement>)>,
}

/// What a handler catches.
#[derive(Clone, Debug)]
pub enum Condition {
    /// OTHERS
    Others,
    /// An SQLSTATE. One that ends in `000` stands for its class.
    Code(SmolStr),
}

/// A loop.
#[derive(Debug)]
pub struct Loop {
    /// What EXIT and CONTINUE refer to.
    pub label: LabelId,
    /// What it iterates over.
    pub over: Iteration,
    /// Its statements.
    pub body: Vec<Statement>,
}

/// What a loop iterates over.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum Iteration {
    Forever,
    While(Sql),
    Integers { variable: VariableId, from: Sql, to: Sql, step: Option<Sql>, reverse: bool },
    Rows { targets: Targets, query: Query },
    Cursor { record: VariableId, cursor: VariableId, args: Vec<(VariableId, Sql)> },
    Array { targets: Targets, slice: usize, array: Sql },
}

/// The kinds of statements.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum Action {
    Block(Block),
    Assign(Target, Sql),
    If { branches: Vec<(Sql, Vec<Statement>)>, otherwise: Vec<Statement> },
    Case(Case),
    Loop(Box<Loop>),
    Exit { label: LabelId, is_continue: bool, when: Option<Sql> },
    Return(Option<Sql>),
    ReturnNext(Option<Sql>),
    ReturnQuery(Query),
    Raise(Raise),
    Assert { condition: Sql, message: Option<Sql> },
    Sql(Sql, Option<IntoClause>),
    Execute(Dynamic, Option<IntoClause>),
    Perform(Sql),
    Call(Sql, Vec<CallArgument>),
    Do(Sql),
    Diagnostics { is_stacked: bool, items: Vec<(Target, Diagnostic)> },
    Open { cursor: VariableId, scroll: Option<bool>, query: Query },
    OpenBound { cursor: VariableId, args: Vec<(VariableId, Sql)> },
    Fetch { cursor: VariableId, direction: Direction, into: Option<Targets> },
    Close(VariableId),
    EndTransaction { commit: bool, chain: bool },
}

impl Action {
    /// Its name in the CONTEXT of errors.
    pub fn name(&self) -> &'static str {
        match self {
            Action::Block(_) => "statement block",
            Action::Assign(..) => "assignment",
            Action::If { .. } => "IF",
            Action::Case(_) => "CASE",
            Action::Loop(repeated) => match repeated.over {
                Iteration::Forever => "LOOP",
                Iteration::While(_) => "WHILE",
                Iteration::Integers { .. } => "FOR with integer loop variable",
                Iteration::Rows { query: Query::Static(_), .. } => "FOR over SELECT rows",
                Iteration::Rows { query: Query::Dynamic(_), .. } => "FOR over EXECUTE statement",
                Iteration::Cursor { .. } => "FOR over cursor",
                Iteration::Array { .. } => "FOREACH over array",
            },
            Action::Exit { is_continue: false, .. } => "EXIT",
            Action::Exit { .. } => "CONTINUE",
            Action::Return(_) => "RETURN",
            Action::ReturnNext(_) => "RETURN NEXT",
            Action::ReturnQuery(_) => "RETURN QUERY",
            Action::Raise(_) => "RAISE",
            Action::Assert { .. } => "ASSERT",
            Action::Sql(..) => "SQL statement",
            Action::Execute(..) => "EXECUTE",
            Action::Perform(_) => "PERFORM",
            Action::Call(..) => "CALL",
            Action::Do(_) => "DO",
            Action::Diagnostics { is_stacked: false, .. } => "GET DIAGNOSTICS",
            Action::Diagnostics { .. } => "GET STACKED DIAGNOSTICS",
            Action::Open { .. } | Action::OpenBound { .. } => "OPEN",
            Action::Fetch { into: Some(_), .. } => "FETCH",
            Action::Fetch { .. } => "MOVE",
            Action::Close(_) => "CLOSE",
            Action::EndTransaction { commit: true, .. } => "COMMIT",
            Action::EndTransaction { .. } => "ROLLBACK",
        }
    }
}

/// CASE.
#[derive(Debug)]
pub struct Case {
    /// The expression after CASE, and the variable through which the conditions read its value.
    pub operand: Option<(VariableId, Sql)>,
    /// The condition and statements of each WHEN.
    pub branches: Vec<(Sql, Vec<Statement>)>,
    /// ELSE
    pub otherwise: Option<Vec<Statement>>,
}

/// An argument of CALL.
#[derive(Debug)]
pub struct CallArgument {
    /// The name before `=>`.
    pub name: Option<SmolStr>,
    /// The variable, if the argument is one. It receives the value of an output parameter.
    pub target: Option<Target>,
}

/// The direction of FETCH and MOVE. `None` as a count is ALL.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum Direction {
    Fixed(sql::statement::FetchDirection),
    Forward(Sql),
    Backward(Sql),
    Absolute(Sql),
    Relative(Sql),
}

/// RAISE. With no condition, format and options it raises the current error again.
#[derive(Debug)]
pub struct Raise {
    /// Its level.
    pub level: Level,
    /// A condition name or an SQLSTATE.
    pub condition: Option<SmolStr>,
    /// The message, with `%` for each argument.
    pub format: Option<String>,
    /// The arguments of the format.
    pub args: Vec<Sql>,
    /// USING
    pub options: Vec<(RaiseOption, Sql)>,
}

/// The levels of RAISE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Level {
    Debug,
    Log,
    Info,
    Notice,
    Warning,
    Exception,
}

/// The options of RAISE … USING.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum RaiseOption {
    Errcode,
    Message,
    Detail,
    Hint,
    Column,
    Constraint,
    Datatype,
    Table,
    Schema,
}

/// The items of GET DIAGNOSTICS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Diagnostic {
    /// ROW_COUNT
    RowCount,
    /// PG_ROUTINE_OID
    RoutineOid,
    /// PG_CONTEXT
    Context,
    /// PG_EXCEPTION_CONTEXT
    ErrorContext,
    /// A field of the current error, by the option of RAISE that sets it.
    Error(RaiseOption),
}
