//! The calls that check the constraints of a [domain](datum::domains).
//!
//! The binder adds a call where a value is converted to a domain. The session finds the constraints in its catalog.

use std::sync::Arc;

use datum::error::Result;
use datum::stack::with_stack;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Type, get};

use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, Function, ReturnType};
use crate::functions::arity;

/// The function of the session that checks a value against a domain. It takes the value, the domain's OID and whether
/// the cast is explicit. It returns the value with the modifier of the base type applied.
pub const SESSION_FUNCTION: &str = "domain_value";

/// Checks a value against the domains of a type. [`check_call`] makes its arguments.
pub static CHECK: Function = Function {
    name: "domain_check",
    oid: 0,
    args: &[ArgType::AnyElement, ArgType::Any, ArgType::Any, ArgType::Any],
    variadic: false,
    ret: ReturnType::AnyElement,
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, _| Err(arity("domain_check")),
    typed: Some(|args, types, ctx| {
        let ([value, typmod, explicit, _], [ty, ..]) = (args, types) else {
            return Err(arity("domain_check"));
        };
        checked(value.clone(), ColumnType::with_typmod(*ty, get::i4(typmod)?), get::boolean(explicit)?, ctx)
    }),
    comparison: None,
    operator: None,
};

/// [`CHECK`] for the result of a function. NULL passes, as it does in a column of an outer join.
static CHECK_RESULT: Function = Function { strict: true, ..CHECK };

/// The parts of a call of [`CHECK`].
#[derive(Clone, Copy, Debug)]
pub struct CheckCall<'e> {
    /// The value, of the base type.
    pub value: &'e Expr,
    /// The type with the domain.
    pub to: ColumnType,
    /// The user has written the cast.
    pub explicit: bool,
    /// What SQL calls the type.
    pub shown: &'e str,
}

/// The expression that checks a value of the base type against the domains of `to`.
pub fn check_call(value: Expr, to: ColumnType, explicit: bool, shown: &str) -> Expr {
    call_of(&CHECK, value, to, explicit, shown)
}

/// The same for the result of a polymorphic function, which may be NULL whatever the domain says.
pub fn check_result(value: Expr, to: ColumnType, shown: &str) -> Expr {
    call_of(&CHECK_RESULT, value, to, false, shown)
}

fn call_of(function: &'static Function, value: Expr, to: ColumnType, explicit: bool, shown: &str) -> Expr {
    let typmod = Expr::Const(Datum::Int4(to.typmod), Type::Int4);
    let args = vec![value, typmod, Expr::bool(explicit), Expr::Const(Datum::text(shown), Type::Text)];
    Expr::Call { function, args, ty: to.ty }
}

/// The inverse of [`check_call`].
pub fn as_check_call(expr: &Expr) -> Option<CheckCall<'_>> {
    let Expr::Call { function, args, ty } = expr else { return None };
    match args.as_slice() {
        [
            value,
            Expr::Const(Datum::Int4(typmod), _),
            Expr::Const(Datum::Bool(explicit), _),
            Expr::Const(Datum::Text(shown), _),
        ] if std::ptr::eq(*function, &CHECK) || std::ptr::eq(*function, &CHECK_RESULT) => {
            Some(CheckCall { value, to: ColumnType::with_typmod(*ty, *typmod), explicit: *explicit, shown })
        }
        _ => None,
    }
}

/// Checks a value against all domains in a type: the type itself, its elements and its fields. 23502 or 23514.
pub fn checked(value: Datum, ty: ColumnType, explicit: bool, ctx: &EvalContext<'_>) -> Result<Datum> {
    if !ty.has_domains() {
        return Ok(value);
    }
    if let Some(oid) = ty.domain() {
        let args = [value, Datum::Oid(oid), Datum::Bool(explicit)];
        return with_stack(|| ctx.session.call(SESSION_FUNCTION, &args));
    }
    match (&value, ty.element(), ty.ty.composite()) {
        (Datum::Array(array), Some(element), _) => {
            let items = array.items.iter().map(|item| checked(item.clone(), element, explicit, ctx));
            Ok(Datum::Array(Arc::new(array.with_items(array.element, items.collect::<Result<_>>()?))))
        }
        (Datum::Record(row), _, Some(composite)) => {
            let fields = row.fields.iter().zip(composite.fields());
            let fields = fields.map(|(value, field)| checked(value.clone(), field.ty, explicit, ctx));
            Ok(composite.value(fields.collect::<Result<_>>()?))
        }
        _ => Ok(value),
    }
}
