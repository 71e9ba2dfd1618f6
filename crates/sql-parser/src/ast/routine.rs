//! Syntax of the statements about functions and procedures.

use std::ops::Range;

use catalog::{Mode, RoutineKind};
use datum::volatility::Volatility;

use super::{AlterAction, Expr, FunctionCall, Name, Pos, QName, TypeName};
use crate::Parsed;
use crate::StatementKind;

/// A statement about functions or procedures.
#[derive(Clone, Debug)]
pub enum RoutineStatement {
    /// CREATE FUNCTION, CREATE PROCEDURE
    Create(CreateRoutine),
    /// CREATE AGGREGATE
    CreateAggregate(CreateAggregate),
    /// ALTER with options.
    Alter(RoutineName, Vec<(RoutineOption, Pos)>),
    /// ALTER with RENAME TO, OWNER TO or SET SCHEMA.
    Move(RoutineName, AlterAction),
    /// DROP
    Drop {
        /// The routines; at least one.
        names: Vec<RoutineName>,
        /// IF EXISTS
        if_exists: bool,
        /// CASCADE
        cascade: bool,
    },
    /// COMMENT ON
    Comment(RoutineName, Option<String>),
    /// CALL
    Call(FunctionCall, Pos),
    /// DO
    Do {
        /// LANGUAGE
        language: Option<String>,
        /// The code.
        body: String,
    },
}

/// CREATE FUNCTION, CREATE PROCEDURE
#[derive(Clone, Debug)]
pub struct CreateRoutine {
    /// Which of them.
    pub kind: RoutineKind,
    /// OR REPLACE
    pub or_replace: bool,
    /// Its name.
    pub name: QName,
    /// The parameters, then the columns of RETURNS TABLE.
    pub params: Vec<RoutineParameter>,
    /// RETURNS, unless TABLE follows.
    pub returns: Option<DeclaredType>,
    /// The options, with their positions.
    pub options: Vec<(RoutineOption, Pos)>,
    /// RETURN or BEGIN ATOMIC: its bytes in the source, and its statements.
    pub standard_body: Option<(Range<usize>, Vec<Parsed>)>,
}

/// CREATE AGGREGATE
#[derive(Clone, Debug, Default)]
pub struct CreateAggregate {
    /// OR REPLACE
    pub or_replace: bool,
    /// Its name.
    pub name: QName,
    /// The parameters, or BASETYPE.
    pub params: Option<Vec<RoutineParameter>>,
    /// STYPE
    pub state: Option<DeclaredType>,
    /// INITCOND
    pub initial: Option<String>,
    /// SFUNC
    pub transition: Option<QName>,
    /// FINALFUNC
    pub finish: Option<QName>,
    /// FINALFUNC_EXTRA
    pub finish_extra: bool,
}

/// A parameter in a declaration.
#[derive(Clone, Debug)]
pub struct RoutineParameter {
    /// `None` if it is not written.
    pub mode: Option<Mode>,
    /// Its name.
    pub name: Option<Name>,
    /// Its type.
    pub ty: DeclaredType,
    /// DEFAULT
    pub default: Option<Expr>,
}

/// A type in a declaration.
#[derive(Clone, Debug)]
pub struct DeclaredType {
    /// The type, or the column before `%TYPE`.
    pub name: TypeName,
    /// `%TYPE`
    pub of_column: bool,
}

/// The name of an existing routine.
#[derive(Clone, Debug)]
pub struct RoutineName {
    /// `None` for ROUTINE, which means both kinds.
    pub kind: Option<RoutineKind>,
    /// The name.
    pub name: QName,
    /// The parameters, if they follow.
    pub params: Option<Vec<RoutineParameter>>,
}

/// An option of CREATE and ALTER.
#[derive(Clone, Debug)]
pub enum RoutineOption {
    /// LANGUAGE
    Language(String),
    /// AS
    Body(Vec<String>),
    /// IMMUTABLE, STABLE, VOLATILE
    Volatility(Volatility),
    /// STRICT, CALLED ON NULL INPUT
    Strict(bool),
    /// SECURITY DEFINER, SECURITY INVOKER
    Definer(bool),
    /// LEAKPROOF
    Leakproof(bool),
    /// PARALLEL
    Parallel(String),
    /// COST
    Cost(String),
    /// ROWS
    Rows(String),
    /// SET; without values SET TO DEFAULT, or RESET.
    Set(String, Option<Vec<String>>),
    /// SET FROM CURRENT
    SetFromCurrent(String),
    /// RESET ALL
    ResetAll,
    /// An option that does not exist here.
    Unsupported(&'static str),
}

impl RoutineStatement {
    /// What kind of statement it is.
    pub fn kind(&self) -> StatementKind {
        let tag = |kind: Option<RoutineKind>,
                   [function, procedure, aggregate, routine]: [&'static str; 4]| {
            StatementKind::Ddl(match kind {
                Some(RoutineKind::Function) => function,
                Some(RoutineKind::Procedure) => procedure,
                Some(RoutineKind::Aggregate) => aggregate,
                None => routine,
            })
        };
        match self {
            RoutineStatement::Create(create) => {
                tag(Some(create.kind), ["CREATE FUNCTION", "CREATE PROCEDURE", "", ""])
            }
            RoutineStatement::Alter(name, _) | RoutineStatement::Move(name, _) => {
                tag(name.kind, ["ALTER FUNCTION", "ALTER PROCEDURE", "ALTER AGGREGATE", "ALTER ROUTINE"])
            }
            RoutineStatement::Drop { names, .. } => tag(
                names.first().and_then(|name| name.kind),
                ["DROP FUNCTION", "DROP PROCEDURE", "DROP AGGREGATE", "DROP ROUTINE"],
            ),
            RoutineStatement::CreateAggregate(_) => StatementKind::Ddl("CREATE AGGREGATE"),
            RoutineStatement::Comment(..) => StatementKind::Ddl("COMMENT"),
            RoutineStatement::Call(..) => StatementKind::Utility(crate::Utility::Call),
            RoutineStatement::Do { .. } => StatementKind::Utility(crate::Utility::Do),
        }
    }
}
