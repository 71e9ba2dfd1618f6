//! Domains: a base type with constraints.
//!
//! A domain is not a [`Type`]. It is a [`ColumnType`] whose type is the base type and whose modifier names the domain.
//! So operators, keys and formats see only the base type. The constraints are checked where a value is converted to
//! the domain: the binder adds a call of [`CHECK`] there, and the session looks the constraints up in its catalog.
//!
//! ```text
//!   modifier = -(OID of the domain * 2 + 1 if its base type is an array)
//! ```
//! An array of a domain has the modifier of its elements, like an array of `varchar(n)`.

use std::sync::Arc;

use crate::error::Result;
use crate::expr::{EvalContext, Expr, with_stack};
use crate::function::{ArgType, Function, ReturnType, Volatility};
use crate::functions::{arity, get};
use crate::{ColumnType, Datum, Type};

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

impl ColumnType {
    /// The domain with this OID over a base type.
    pub fn of_domain(oid: u32, base: Type) -> ColumnType {
        let code = (oid << 1 | u32::from(matches!(base, Type::Array(_)))) & i32::MAX as u32;
        ColumnType::with_typmod(base, -(code as i32))
    }

    /// The OID of the domain that it is.
    pub fn domain(self) -> Option<u32> {
        self.named_domain().filter(|_| self.is_domain_over_array() || !matches!(self.ty, Type::Array(_)))
    }

    /// The OID of the domain that it is, or that its elements are.
    pub fn named_domain(self) -> Option<u32> {
        (self.typmod < -1).then(|| self.typmod.unsigned_abs() >> 1)
    }

    pub(crate) fn is_domain_over_array(self) -> bool {
        self.typmod < -1 && self.typmod.unsigned_abs() & 1 == 1
    }

    /// Whether it is a domain, or has one as the type of an element or a field.
    #[inline]
    pub fn has_domains(self) -> bool {
        self.typmod < -1 || self.ty.innermost().composite().is_some_and(|found| found.has_domains())
    }

    /// The type without a length or a precision. A domain stays a domain.
    pub fn without_modifier(self) -> ColumnType {
        ColumnType { typmod: self.typmod.min(-1), ..self }
    }

    /// The modifier that clients see: a domain has none.
    pub fn shown_typmod(self) -> i32 {
        self.typmod.max(-1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_of_a_domain_differs_from_a_domain_over_an_array() {
        let integers = Type::Array(&Type::Int4);
        let domain = ColumnType::of_domain(20_000, Type::Int4);
        let array = ColumnType { ty: integers, ..domain };
        assert_eq!((domain.domain(), array.domain(), array.element()), (Some(20_000), None, Some(domain)));
        let over_array = ColumnType::of_domain(20_000, integers);
        assert_eq!((over_array.domain(), over_array.element()), (Some(20_000), Some(Type::Int4.into())));
    }
}
