//! Conditions on ctid. It is made from the primary key ([`datum::builtin::tid`]), so they are lookups by that key.

use catalog::layout::primary_key_ordinals;
use datum::Type;
use datum::builtin::Builtin;
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::Comparison;

use super::access::ScanRequest;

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
    let (tid::FROM_KEY, [Expr::Row(fields, _)]) = (function.name, &args[..]) else { return false };
    let key = primary_key_ordinals(wanted.table);
    let is_column =
        |(field, at): (&Expr, &usize)| matches!(field, Expr::Column(id, _) if *id == wanted.cols[*at]);
    fields.len() == key.len() && fields.iter().zip(&key).all(is_column)
}
