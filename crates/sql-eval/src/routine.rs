//! Calls of functions that users have created, as expressions.
//!
//! Such a call is an [`Expr::Call`] of one of three functions that pass it to the session. Its first [`HEADER`]
//! arguments are constants:
//!
//! | | value | type |
//! |---|---|---|
//! | 0 | the id of the routine | oid, or another type of OIDs if the call has a [`Mark`] |
//! | 1 | its name, for EXPLAIN; or a row of that and the OID of the arguments' collation | text, or name if the routine runs in the legacy meaning |
//! | 2 | NULL, or a row with the columns that the caller expects; its values are their modifiers | that of the result |
//!
//! A call needs a transaction, so it is never immutable for [`Expr::volatility`]: it is not folded, and not sent to a
//! leaseholder.

use datum::error::Result;
use datum::semantics::Semantics;
use datum::types::Type;
use datum::value::Datum;
use datum::volatility::Volatility;

use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, Function, ReturnType};

/// The number of arguments that describe the call.
pub const HEADER: usize = 3;

/// The name of these calls in plans, where a set-returning function has only a name and arguments.
pub const NAME: &str = "user function";

static IMMUTABLE: Function = passed_on(Volatility::Stable, 1);
static STABLE: Function = passed_on(Volatility::Stable, 2);
static VOLATILE: Function = passed_on(Volatility::Volatile, 3);

/// OIDs that no built-in function has.
const FIRST_OID: u32 = 9990;

const fn passed_on(volatility: Volatility, number: u32) -> Function {
    Function {
        name: NAME,
        oid: FIRST_OID + number,
        args: &[ArgType::Any],
        variadic: true,
        ret: ReturnType::Exact(Type::Unknown),
        strict: false,
        volatility,
        eval: |_, _| {
            Err(datum::Error::internal("a user function is called without the types of its arguments"))
        },
        typed: Some(first_row),
        comparison: None,
        operator: None,
    }
}

fn first_row(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    Ok(ctx.session.call_routine(args, types)?.first().cloned().unwrap_or(Datum::Null))
}

/// The arguments of a call, with the header.
pub fn arguments(id: u32, name: &str, result: (Datum, Type), args: Vec<Expr>) -> Vec<Expr> {
    let header = [
        Expr::Const(Datum::Oid(id), Type::Oid),
        Expr::Const(Datum::text(name), Type::Text),
        Expr::Const(result.0, result.1),
    ];
    header.into_iter().chain(args).collect()
}

/// Sets the meaning in which the routine runs. `args` come from [`arguments`].
pub fn set_semantics(args: &mut [Expr], semantics: Semantics) {
    if let Some(Expr::Const(_, ty)) = args.get_mut(1) {
        *ty = if semantics == Semantics::Legacy { Type::Name } else { Type::Text };
    }
}

/// The meaning in which the routine runs, from the types of the arguments with the header.
pub fn semantics(types: &[Type]) -> Semantics {
    if types.get(1) == Some(&Type::Name) { Semantics::Legacy } else { Semantics::Current }
}

/// What the type of the routine's id says about a call.
#[derive(Clone, Copy)]
pub enum Mark {
    /// The routine is volatile. Only calls that consist of their arguments have this mark, such as those in FROM.
    Volatile = 1,
    /// The call is stored, and its author may have meant a function of an extension.
    Doubtful = 2,
}

/// The type for each sum of marks.
const ID_TYPES: [Type; 4] = [Type::Oid, Type::RegProc, Type::RegType, Type::RegProcedure];

impl Mark {
    /// Adds it to a call. `args` come from [`arguments`].
    pub fn set(self, args: &mut [Expr]) {
        if let Some(Expr::Const(_, ty)) = args.first_mut() {
            *ty = ID_TYPES[marks_in(*ty) | self as usize];
        }
    }

    /// Whether a call has it whose first argument has this type.
    pub fn is_in(self, ty: Option<Type>) -> bool {
        ty.is_some_and(|ty| marks_in(ty) & self as usize != 0)
    }
}

fn marks_in(ty: Type) -> usize {
    ID_TYPES.iter().position(|known| *known == ty).unwrap_or(0)
}

/// Sets the collation of the routine's parameters, by its OID. `args` come from [`arguments`].
pub fn set_collation(args: &mut [Expr], oid: u32) {
    if let Some(Expr::Const(name @ Datum::Text(_), _)) = args.get_mut(1) {
        *name = Datum::record(vec![name.clone(), Datum::Oid(oid)], vec![Type::Text, Type::Oid]);
    }
}

/// What [`set_collation`] has set, from the values of the arguments with the header.
pub fn collation(args: &[Datum]) -> Option<u32> {
    let Datum::Record(row) = args.get(1)? else { return None };
    if let Datum::Oid(oid) = row.fields.get(1)? { Some(*oid) } else { None }
}

/// A call that returns one value. `args` come from [`arguments`].
pub fn call(declared: Volatility, args: Vec<Expr>) -> Expr {
    let function = match declared {
        Volatility::Immutable => &IMMUTABLE,
        Volatility::Stable => &STABLE,
        Volatility::Volatile => &VOLATILE,
    };
    let ty = args.get(HEADER - 1).map_or(Type::Void, Expr::ty);
    Expr::Call { function, args, ty }
}

/// The id and the name of the routine, and its own arguments, from the result of [`arguments`].
pub fn parts(args: &[Expr]) -> Option<(u32, &str, &[Expr])> {
    match args {
        [Expr::Const(Datum::Oid(id), _), Expr::Const(Datum::Text(name), _), _, rest @ ..] => {
            Some((*id, name.as_str(), rest))
        }
        [Expr::Const(Datum::Oid(id), _), Expr::Const(Datum::Record(row), _), _, rest @ ..] => {
            Some((*id, row.fields.first()?.as_str()?, rest))
        }
        _ => None,
    }
}

/// The name and the arguments of a set-returning function in a plan, as the user has written them.
pub fn shown<'a>(name: &'a str, args: &'a [Expr]) -> (&'a str, &'a [Expr]) {
    parts(args).filter(|_| name == NAME).map_or((name, args), |(_, name, args)| (name, args))
}

/// Whether a set-returning function in a plan is a user's, and returns rows of known columns.
pub fn returns_row(name: &str, args: &[Expr]) -> bool {
    name == NAME && matches!(args.get(HEADER - 1), Some(Expr::Const(Datum::Record(_), _)))
}

/// The id of the routine, if the expression itself is a call of one.
pub fn called(expr: &Expr) -> Option<u32> {
    match expr {
        Expr::Call { function, args, .. } if function.name == NAME => parts(args).map(|(id, ..)| id),
        _ => None,
    }
}

impl Expr {
    /// Whether any part of it calls a user's function.
    pub fn calls_routine(&self) -> bool {
        self.any(&|part| called(part).is_some())
    }

    /// Whether any part of it may write in its transaction, and must see what the statement has written: a user's
    /// volatile function, or one of large objects.
    pub fn may_write(&self) -> bool {
        self.any(&|part| match part {
            Expr::Call { function, .. } => {
                std::ptr::eq(*function, &VOLATILE) || crate::functions::large_objects::contains(function)
            }
            _ => false,
        })
    }

    /// [`Expr::volatility`], but a user's function that is declared IMMUTABLE counts as immutable.
    pub fn declared_volatility(&self) -> Volatility {
        let trusted = self.transform(&mut |part| match part {
            Expr::Call { function, args, ty } if std::ptr::eq(function, &IMMUTABLE) => {
                Expr::Coalesce(args, ty)
            }
            other => other,
        });
        trusted.volatility()
    }
}
