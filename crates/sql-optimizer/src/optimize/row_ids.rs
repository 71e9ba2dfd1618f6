//! Conditions on ctid. It is made from the primary key ([`datum::builtin::tid`]), so they are lookups by that key.

use catalog::layout::primary_key_ordinals;
use datum::builtin::Builtin;
use datum::builtin::tid::integer_below;
use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::Comparison;

use super::access::ScanRequest;
use super::sargs::Test;
use crate::plan::KeyBound;

/// `ctid = value`: the position of each column of the primary key, and the only value that it can have.
pub(super) fn key_values(wanted: &ScanRequest<'_>, cond: &Expr) -> Option<Vec<(usize, Expr)>> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let (Some(Comparison::Eq), [a, b]) = (function.comparison, &args[..]) else { return None };
    let sides = [(a, b), (b, a)];
    let (_, value) = sides.into_iter().find(|(own, value)| is_ctid(wanted, own) && wanted.is_known(value))?;
    let key = primary_key_ordinals(wanted.table);
    let types: Vec<Type> = key.iter().map(|at| wanted.ty(*at).ty).collect();
    let column = |(count, at): (usize, usize)| (at, tid::key_column(value.clone(), &types[..=count]));
    Some(key.into_iter().enumerate().map(column).collect())
}

/// `ctid < value` and the like: the position of the key's first column, and a bound that follows for it. Tools read a
/// table in many such ranges, so each must not scan all of it.
pub(super) fn key_range(wanted: &ScanRequest<'_>, cond: &Expr) -> Option<(usize, Test)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [a, b] = &args[..] else { return None };
    let is_less = match function.comparison? {
        Comparison::Lt | Comparison::Le => true,
        Comparison::Gt | Comparison::Ge => false,
        _ => return None,
    };
    let sides = [(a, b, is_less), (b, a, !is_less)];
    let (own, value, is_upper) =
        sides.into_iter().find(|(own, value, _)| is_ctid(wanted, own) && wanted.is_known(value))?;
    let column = *primary_key_ordinals(wanted.table).first()?;
    let ty = wanted.ty(column).ty;
    if matches!(own, Expr::Call { function, .. } if function.name == tid::FROM_INTEGER) {
        let bound = KeyBound { inclusive: true, value: tid::key_bound(value.clone(), ty, is_upper) };
        return Some((column, if is_upper { Test::Upper(bound) } else { Test::Lower(bound) }));
    }
    // All other keys lie above the pages of integers.
    let is_empty = is_upper && matches!(value, Expr::Const(end, _) if integer_below(end).is_some());
    is_empty.then_some((column, Test::Equal(Expr::Const(Datum::Null, ty))))
}

/// `ctid = ANY (array)` or `ctid IN (…)`: the array.
pub(super) fn array(wanted: &ScanRequest<'_>, cond: &Expr) -> Option<Expr> {
    const TID: Type = Type::Builtin(Builtin::Tid);
    let array = match cond {
        Expr::AnyAll { left, function, array, all: false }
            if function.comparison == Some(Comparison::Eq) && is_ctid(wanted, left) =>
        {
            (**array).clone()
        }
        Expr::In { left, list } if is_ctid(wanted, left) => Expr::Array(list.items.clone(), &TID),
        _ => return None,
    };
    wanted.is_known(&array).then_some(array)
}

fn is_ctid(wanted: &ScanRequest<'_>, expr: &Expr) -> bool {
    let Expr::Call { function, args, .. } = expr else { return false };
    let (true, [Expr::Row(fields, _)]) = (tid::makes_ctid(function.name), &args[..]) else { return false };
    let key = primary_key_ordinals(wanted.table);
    let is_column =
        |(field, at): (&Expr, &usize)| matches!(field, Expr::Column(id, _) if *id == wanted.cols[*at]);
    fields.len() == key.len() && fields.iter().zip(&key).all(is_column)
}
