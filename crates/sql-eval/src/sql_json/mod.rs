//! SQL/JSON: `JSON_OBJECT`, `IS JSON`, `JSON_VALUE`, `JSON_TABLE` and their relatives.
//!
//! Each is an [`Expr::Call`] whose first argument is a constant [`Header`], so the optimiser and the leaseholders need
//! to know nothing about their clauses. The operands follow:
//!
//! | form | operands |
//! |---|---|
//! | `JSON_EXISTS`, `JSON_VALUE`, `JSON_QUERY` | the document, a row of the variables, the path, the defaults `ON EMPTY` and `ON ERROR` |
//! | the others | as they are written |
//!
//! The aggregates are bound as `json_agg` and its relatives. [`table`] describes the arguments of `JSON_TABLE`.

mod clauses;
mod construct;
mod query;
pub mod table;

use datum::builtin::{Builtin, jsonpath};
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Error, Result, Type};

use crate::builtin::Part;
use crate::function::{ArgType, Function, SetFunction};
use crate::functions::declare::{TEXT, f, set};
use crate::{EvalContext, Expr};

pub use clauses::{Behavior, Clauses, Form, ItemType, Wrapper};
pub(crate) use construct::check_keys;

const IMMUTABLE: &str = "SQL/JSON";
const STABLE: &str = "SQL/JSON with settings";

pub(crate) static PART: Part = Part {
    functions: &[function(IMMUTABLE, Volatility::Immutable), function(STABLE, Volatility::Stable)],
    operators: &[],
    sets: &[SetFunction {
        variadic: true,
        ..set(table::NAME, 0, &[ArgType::Any], &[], Volatility::Stable, table::rows)
    }],
    aggregates: &[],
};

/// Whether it is the name of one of these functions. They trust their headers, so SQL must not call them by name.
pub fn is_internal(name: &str) -> bool {
    [IMMUTABLE, STABLE, table::NAME].contains(&name)
}

const fn function(name: &'static str, volatility: Volatility) -> Function {
    let plain = f(name, 0, &[ArgType::Any], TEXT, volatility, |_, _| Err(malformed()));
    Function { variadic: true, strict: false, typed: Some(evaluate), ..plain }
}

/// What a call or a column of `JSON_TABLE` does with its operands.
#[derive(Clone, Copy, Debug)]
pub struct Header<'a> {
    pub clauses: Clauses,
    pub returning: ColumnType,
    /// What SQL calls that type.
    pub type_name: &'a str,
    /// The name of the column of `JSON_TABLE`, or nothing.
    pub column: &'a str,
}

impl<'a> Header<'a> {
    /// The header as a constant.
    pub fn constant(&self) -> Expr {
        let fields = vec![
            Datum::Int8(self.clauses.encode()),
            Datum::Int4(self.returning.typmod),
            Datum::text(self.type_name),
            Datum::text(self.column),
            Datum::Null,
        ];
        let types = vec![Type::Int8, Type::Int4, Type::Text, Type::Text, self.returning.ty];
        Expr::Const(Datum::record(fields, types), Type::Record)
    }

    fn read(value: &'a Datum) -> Option<Header<'a>> {
        let Datum::Record(row) = value else { return None };
        let [Datum::Int8(clauses), Datum::Int4(typmod), type_name, column, _] = row.fields.as_slice() else {
            return None;
        };
        Some(Header {
            clauses: Clauses::decode(*clauses)?,
            returning: ColumnType::with_typmod(*row.types.last()?, *typmod),
            type_name: type_name.as_str()?,
            column: column.as_str()?,
        })
    }
}

/// The call with this header.
pub fn call(header: &Header<'_>, operands: Vec<Expr>) -> Expr {
    let is_immutable = !header.returning.has_domains()
        && has_fixed_text(header.returning.ty)
        && operands.iter().all(needs_no_settings);
    let function = &PART.functions[usize::from(!is_immutable)];
    Expr::Call {
        function,
        args: std::iter::once(header.constant()).chain(operands).collect(),
        ty: header.returning.ty,
    }
}

/// The inverse of [`call`].
pub fn parts(expr: &Expr) -> Option<(Header<'_>, &[Expr])> {
    let Expr::Call { function, args, .. } = expr else { return None };
    match (function.name, args.as_slice()) {
        (IMMUTABLE | STABLE, [Expr::Const(header, _), operands @ ..]) => {
            Some((Header::read(header)?, operands))
        }
        _ => None,
    }
}

/// Whether the text of a type means the same in all sessions.
fn has_fixed_text(ty: Type) -> bool {
    let ty = ty.innermost();
    ty.is_textual()
        || ty.is_numeric()
        || matches!(ty, Type::Unknown | Type::Bool | Type::Uuid | Type::Json | Type::Jsonb)
}

fn needs_no_settings(operand: &Expr) -> bool {
    match operand {
        Expr::Const(Datum::Packed(Builtin::JsonPath, path), _) => !jsonpath::methods(path.as_slice())
            .iter()
            .any(|name| name.starts_with("date") || name.starts_with("time")),
        Expr::Row(fields, _) => fields.iter().all(|field| has_fixed_text(field.ty())),
        _ => has_fixed_text(operand.ty()),
    }
}

fn evaluate(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([header, operands @ ..], [_, types @ ..]) = (args, types) else { return Err(malformed()) };
    let header = Header::read(header).ok_or_else(malformed)?;
    match header.clauses.form {
        Form::Exists | Form::Value | Form::Query => query::evaluate(header, operands, ctx),
        _ => construct::evaluate(&header, operands, types, ctx),
    }
}

fn malformed() -> Error {
    Error::internal("a call of SQL/JSON has the wrong arguments")
}
