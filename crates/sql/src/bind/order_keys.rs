//! Sorts and comparisons of the types whose stored order is not PostgreSQL's. They use [`datum::order_key`].
//!
//! ```text
//!   a < b    ──►    order_key(a) < order_key(b)
//! ```
//! A check, an index or a generated column compares in the stored order, which its rows and entries depend on.

use datum::collation::{Collation, key};
use datum::semantics::Semantics;
use datum::volatility::Volatility;
use datum::{Datum, Error, Jsonb, Result, Type, order_key};
use sql_eval::Expr;
use sql_eval::function::{self, ArgType, Comparison, Function, ReturnType, TypedFn};

use super::Binder;

/// It takes a value, and the tag of a collation or NULL. It counts as stable, so that only the gateway evaluates it.
const fn internal(name: &'static str, typed: TypedFn) -> Function {
    Function {
        name,
        oid: 0,
        args: &[ArgType::AnyElement, ArgType::Any],
        variadic: false,
        ret: ReturnType::AnyElement,
        strict: false,
        volatility: Volatility::Stable,
        eval: |_, _| Err(Error::internal("a key of an order without types")),
        typed: Some(typed),
        comparison: None,
        operator: None,
    }
}

static KEY: Function = internal("order_key", |args, types, _| evaluate(args, types));
static KEY_AND_VALUE: Function = internal("order_key_and_value", |args, types, _| match (args, types) {
    ([value, _], [ty, _]) if !value.is_null() => {
        Ok(Datum::record(vec![evaluate(args, types)?, value.clone()], vec![order_key::type_for(*ty), *ty]))
    }
    _ => Ok(Datum::Null),
});

fn evaluate(args: &[Datum], types: &[Type]) -> Result<Datum> {
    let ([value, tag], [ty, _]) = (args, types) else {
        return Err(Error::internal("a key of an order without a collation"));
    };
    order_key::of(value, *ty, tag.as_str().map(key::rules_of).transpose()?)
}

fn tag_of(collation: Option<Collation>) -> Expr {
    Expr::Const(collation.map_or(Datum::Null, |own| Datum::text(own.rules().tag())), Type::Text)
}

/// Whether a value is sorted by its key, in a database with this collation.
pub(super) fn needs_key(value: &Expr, default: Option<Collation>) -> bool {
    let is_collated = default.is_some_and(|own| !own.is_bytewise());
    match value {
        Expr::Row(fields, _) => {
            fields.iter().any(|field| order_key::is_needed_in_row(field.ty(), is_collated))
        }
        _ => order_key::is_needed(value.ty(), is_collated),
    }
}

/// The key of a value in a database with this collation.
pub(super) fn key_of(value: Expr, default: Option<Collation>) -> Expr {
    let ty = order_key::type_for(value.ty());
    Expr::Call { function: &KEY, args: vec![value, tag_of(default)], ty }
}

/// Whether it is a constant of jsonb that no collation can move. An index serves the comparison with it.
fn has_no_strings(value: &Expr) -> bool {
    matches!(value, Expr::Const(Datum::Jsonb(own), _) if matches!(**own, Jsonb::Null | Jsonb::Bool(_) | Jsonb::Number(_)))
}

impl Binder<'_> {
    /// Makes `<` and its relatives, also with ANY or ALL, and GREATEST and LEAST compare in PostgreSQL's order.
    pub(super) fn by_order_keys(&self, e: Expr) -> Expr {
        self.over_order_keys(&e).unwrap_or(e)
    }

    fn over_order_keys(&self, e: &Expr) -> Option<Expr> {
        let applies = |value: &Expr| self.compares_by_key(value);
        let key = |value: &Expr| key_of(value.clone(), self.catalog.default_collation());
        let of_keys = |own: &Function, left: &Expr| {
            let ordering = own.comparison.filter(|it| !matches!(it, Comparison::Eq | Comparison::Ne))?;
            function::comparison(ordering, order_key::type_for(left.ty()))
        };
        match e {
            Expr::Call { function, args, ty }
                if function.comparison.is_some()
                    && args.iter().any(applies)
                    && !args.iter().any(has_no_strings) =>
            {
                let function = of_keys(function, args.first()?)?;
                Some(Expr::Call { function, args: args.iter().map(key).collect(), ty: *ty })
            }
            Expr::AnyAll { left, function, array, all } if applies(left) => Some(Expr::AnyAll {
                function: of_keys(function, left)?,
                left: Box::new(key(left)),
                array: Box::new(key(array)),
                all: *all,
            }),
            // The collations of a row's fields would not reach the pairs.
            Expr::MinMax { greatest, args, ty } if applies(e) && !ty.innermost().is_row() => {
                let tag = tag_of(self.catalog.default_collation());
                let pair = |value: &Expr| Expr::Call {
                    function: &KEY_AND_VALUE,
                    args: vec![value.clone(), tag.clone()],
                    ty: Type::Record,
                };
                let args = args.iter().map(pair).collect();
                let chosen = Expr::MinMax { greatest: *greatest, args, ty: Type::Record };
                Some(Expr::Field(Box::new(chosen), 1, *ty))
            }
            _ => None,
        }
    }

    /// Whether the text that is being bound compares this value by its key.
    pub(super) fn compares_by_key(&self, value: &Expr) -> bool {
        self.may_need_key(value) && !self.is_deparsed() && self.semantics == Semantics::Current
    }

    /// Rows are sorted by this value. Its key takes its place when the collations are applied.
    pub(super) fn note_sorted(&mut self, value: &Expr) {
        self.names_collation = self.names_collation || self.may_need_key(value);
    }

    /// [`needs_key`], which asks the catalog only for the types concerned.
    fn may_need_key(&self, value: &Expr) -> bool {
        // The operators of rows take `record`, which does not tell the fields.
        let value = match value {
            Expr::Cast { expr, to, .. } if to.ty == Type::Record => &**expr,
            other => other,
        };
        (matches!(value, Expr::Row(..)) || order_key::is_needed(value.ty(), true))
            && needs_key(value, self.catalog.default_collation())
    }
}
