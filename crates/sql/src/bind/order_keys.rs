//! Sorts and comparisons of the types whose stored order is not PostgreSQL's. They use [`datum::order_key`].
//!
//! ```text
//!   a < b    ──►    order_key(a) < order_key(b)
//! ```
//! A check, an index or a generated column compares in the stored order, which its rows and entries depend on.

use std::sync::Arc;

use datum::collation::{Collation, key};
use datum::semantics::Semantics;
use datum::volatility::Volatility;
use datum::{Datum, Error, Jsonb, Result, Type, order_key};
use sql_eval::Expr;
use sql_eval::aggregate::{AggregateCall, AggregateKind};
use sql_eval::function::{self, ArgType, Comparison, Function, ReturnType, TypedFn};

use super::Binder;

const PAIRS: Type = Type::Array(&Type::Record);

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
static KEY_AND_VALUE: Function = internal("order_key_and_value", |args, types, _| key_and_value(args, types));
/// The same for each element of an array.
static KEYS_AND_VALUES: Function =
    internal("order_keys_and_values", |args, types, _| keys_and_values(args, types));
/// The reverse. It takes a NULL of the type of its result, and the array of pairs.
static VALUES: Function = internal("values_without_order_keys", |args, types, _| Ok(values(args, types)));

fn key_and_value(args: &[Datum], types: &[Type]) -> Result<Datum> {
    match (args, types) {
        ([value, _], [ty, _]) if !value.is_null() => Ok(Datum::record(
            vec![evaluate(args, types)?, value.clone()],
            vec![order_key::type_for(*ty), *ty],
        )),
        _ => Ok(Datum::Null),
    }
}

fn keys_and_values(args: &[Datum], types: &[Type]) -> Result<Datum> {
    let ([Datum::Array(array), tag], [ty, _]) = (args, types) else { return Ok(Datum::Null) };
    let types = [ty.element().unwrap_or(array.element), Type::Text];
    let pairs = array.items.iter().map(|item| key_and_value(&[item.clone(), tag.clone()], &types));
    let pairs = pairs.collect::<Result<Vec<Datum>>>()?;
    Ok(Datum::Array(Arc::new(array.with_items(Type::Record, pairs))))
}

fn values(args: &[Datum], types: &[Type]) -> Datum {
    let ([_, Datum::Array(pairs)], [ty, _]) = (args, types) else { return Datum::Null };
    let items = pairs.items.iter().map(|pair| match pair {
        Datum::Record(row) => row.fields.get(1).cloned().unwrap_or_default(),
        _ => Datum::Null,
    });
    Datum::Array(Arc::new(pairs.with_items(ty.element().unwrap_or(*ty), items.collect())))
}

/// The value in a pair, or the values in an array of pairs. `ty` is their type, or `None` if there are no pairs.
pub(super) fn without_keys(pairs: Expr, ty: Option<Type>) -> Expr {
    match ty {
        None => pairs,
        Some(ty) if pairs.ty() == Type::Record => Expr::Field(Box::new(pairs), 1, ty),
        Some(ty) => Expr::Call { function: &VALUES, args: vec![Expr::Const(Datum::Null, ty), pairs], ty },
    }
}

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
    /// Makes `<` and its relatives, also with ANY or ALL, GREATEST, LEAST and `array_sort` use PostgreSQL's order.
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
            Expr::MinMax { greatest, args, ty } if self.needs_pairs(e) => {
                let args = args.iter().map(|value| self.with_keys(value, false)).collect();
                Some(without_keys(Expr::MinMax { greatest: *greatest, args, ty: Type::Record }, Some(*ty)))
            }
            Expr::Call { function, args, ty } if function.name == "array_sort" && self.needs_pairs(e) => {
                let (array, options) = args.split_first()?;
                let mut args = vec![self.with_keys(array, true)];
                args.extend_from_slice(options);
                Some(without_keys(Expr::Call { function, args, ty: PAIRS }, Some(*ty)))
            }
            _ => None,
        }
    }

    /// Makes an aggregate that picks values by their order pick pairs. Returns the type for [`without_keys`].
    pub(super) fn pick_by_order_keys(&self, call: &mut AggregateCall) -> Option<Type> {
        // `min` and `max` take only arrays of these types.
        let is_extreme = match call.function.kind {
            AggregateKind::Min | AggregateKind::Max => true,
            AggregateKind::Mode | AggregateKind::PercentileDisc => false,
            _ => return None,
        };
        let (value, fractions) = call.args.split_last_mut()?;
        if !self.needs_pairs(value) {
            return None;
        }
        *value = self.with_keys(value, is_extreme);
        let gives_array = is_extreme || fractions.iter().any(|own| own.ty().element().is_some());
        Some(std::mem::replace(&mut call.ty, if gives_array { PAIRS } else { Type::Record }))
    }

    /// Rows get none, because the collations of their fields would not reach the pairs.
    fn needs_pairs(&self, value: &Expr) -> bool {
        self.compares_by_key(value) && !value.ty().innermost().is_row()
    }

    /// The pair of a key and its value, or such a pair for each element of an array.
    fn with_keys(&self, value: &Expr, by_element: bool) -> Expr {
        let (function, ty) =
            if by_element { (&KEYS_AND_VALUES, PAIRS) } else { (&KEY_AND_VALUE, Type::Record) };
        Expr::Call { function, args: vec![value.clone(), tag_of(self.catalog.default_collation())], ty }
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
