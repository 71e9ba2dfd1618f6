//! Search arguments: the bounds that a condition puts on a column of a scan.

use datum::{ColumnType, Datum, Type};
use sql_eval::Expr;
use sql_eval::function::Comparison;
use sql_eval::key_bound::{self, Fit};
use sql_parser::stack::with_stack;

use super::access::ScanRequest;
use super::{paths, prefix, row_ids};
use crate::logical::{is_leakproof, strip};
use crate::plan::KeyBound;
use crate::term_search::without_retag;

/// A bound on one column.
pub(super) struct Sarg {
    /// The position of its condition.
    pub(super) cond: usize,
    /// See [`ScanRequest::position`].
    pub(super) column: usize,
    pub(super) test: Test,
    /// It says all that its condition says. Otherwise the filter must check the condition too.
    pub(super) is_exact: bool,
    /// Computing its value can raise an error.
    pub(super) can_fail: bool,
}

/// What is known about the column. The values may have another type than the column ([`key_bound`]).
#[derive(Clone)]
pub(super) enum Test {
    Equal(Expr),
    In(Vec<Expr>),
    /// Equal to an element of an array.
    Any(Expr),
    /// The same, or between a lower and an upper bound.
    AnyOrBetween(Expr, Box<[KeyBound; 2]>),
    Lower(KeyBound),
    Upper(KeyBound),
    Null,
    NotNull,
}

impl Test {
    /// Converts a list that is too long for alternatives to an array.
    pub(super) fn as_array(&self) -> Option<Expr> {
        match self {
            Test::Any(array) => Some(array.clone()),
            Test::In(items) => {
                let ty = items.first()?.ty();
                let Type::Array(element) = ty.array_of()? else { return None };
                let is_uniform = items.iter().all(|item| matches!(fit(item.ty(), ty), Some(Cast::None)));
                is_uniform.then(|| Expr::Array(items.clone(), element))
            }
            _ => None,
        }
    }
}

/// The bounds of these conditions, whose positions begin at `first`. Exact ones come first.
pub(super) fn of<'e>(
    wanted: &ScanRequest<'_>,
    conds: impl IntoIterator<Item = &'e Expr>,
    first: usize,
) -> Vec<Sarg> {
    let mut all = Vec::new();
    for (expr, cond) in conds.into_iter().zip(first..) {
        if let Some((column, tests, is_exact)) = tests(wanted, expr) {
            let can_fail = !is_leakproof(expr);
            all.extend(tests.into_iter().map(|test| Sarg { cond, column, test, is_exact, can_fail }));
        } else if let Some(key) = row_ids::key_values(wanted, expr) {
            let can_fail = !is_leakproof(expr);
            let equal =
                |(column, value)| Sarg { cond, column, test: Test::Equal(value), is_exact: false, can_fail };
            all.extend(key.into_iter().map(equal));
        } else if let Some((column, test)) = row_ids::key_range(wanted, expr) {
            all.push(Sarg { cond, column, test, is_exact: false, can_fail: !is_leakproof(expr) });
        }
    }
    // Equal bytes have equal collation keys, and the index makes the key of a value itself. Ranges do not carry over.
    let own = all.len();
    for collated in wanted.special.collated() {
        for at in 0..own {
            let Sarg { cond, column, test, is_exact, .. } = &all[at];
            let is_known = all[own..].iter().any(|known| (known.cond, known.column) == (*cond, collated.key));
            if *column == collated.value && !is_known && !matches!(test, Test::Lower(_) | Test::Upper(_)) {
                let is_exact = *is_exact && collated.is_deterministic;
                all.push(Sarg { column: collated.key, test: test.clone(), is_exact, ..all[at] });
            }
        }
    }
    all.sort_by_key(|sarg| !sarg.is_exact);
    all
}

/// The column that a condition bounds, its tests, and whether they are exact.
fn tests(wanted: &ScanRequest<'_>, cond: &Expr) -> Option<(usize, Vec<Test>, bool)> {
    let outside = |e: &Expr| wanted.is_known(e);
    let exact = |column, test| Some((column, vec![test], true));
    let called = |comparison: Comparison, args: &[Expr]| {
        let [a, b] = args else { return None };
        // Values of cidr are compared as inet, and those of earth as cube.
        let key = |side: &Expr| match wanted.position(side) {
            Some(column) => Some((column, wanted.ty(column))),
            None => wanted.position(without_retag(side)).map(|column| (column, side.ty().into())),
        };
        let ((column, ty), comparison, value) = match (key(a), key(b)) {
            (Some(column), None) if outside(b) => (column, comparison, b),
            (None, Some(column)) if outside(a) => (column, comparison.commuted(), a),
            _ => return None,
        };
        let (tests, is_exact) = compared(comparison, value, ty)?;
        Some((column, tests, is_exact))
    };
    match cond {
        // A boolean column alone, or an expression that an index has.
        _ if let Some(column) = wanted.position(cond) => exact(column, Test::Equal(Expr::bool(true))),
        _ if let Some((text, prefix)) = prefix::of(cond) => {
            let (column, ty) = wanted.position(text).map(|at| (at, wanted.ty(at).ty))?;
            if prefix.is_empty() || !(is_text(ty) || ty == Type::Bpchar) {
                return None;
            }
            let bound = |text: &str, inclusive| KeyBound {
                inclusive,
                value: Expr::Const(Datum::text(text), Type::Text),
            };
            let upper = prefix::after_all_with(&prefix).map(|end| Test::Upper(bound(&end, false)));
            Some((column, [Test::Lower(bound(&prefix, true))].into_iter().chain(upper).collect(), false))
        }
        _ if let Some((address, network)) = subnet_test(cond) => {
            let column = wanted.position(without_retag(address)).filter(|_| outside(network))?;
            Some((column, addresses_in(network, wanted.ty(column).ty)?, false))
        }
        _ if let Some(found) = paths::tests(wanted, cond) => Some(found),
        // `(a < b) = true` and `IS TRUE`
        Expr::Call { function, args, .. }
            if function.comparison == Some(Comparison::Eq)
                && let [inner, Expr::Const(Datum::Bool(true), _)] = &args[..] =>
        {
            with_stack(|| tests(wanted, inner))
        }
        Expr::IsDistinct { left, right, negated: true }
            if matches!(**right, Expr::Const(Datum::Bool(true), _)) =>
        {
            with_stack(|| tests(wanted, left))
        }
        Expr::Call { function, args, .. } => called(function.comparison?, args),
        // A NULL in the list matches no row, like an empty alternative.
        Expr::In { left, list } if list.items.iter().all(outside) => {
            listed(wanted, wanted.position(left)?, &list.items)
        }
        Expr::AnyAll { left, function, array, all: false }
            if function.comparison == Some(Comparison::Eq) && outside(array) =>
        {
            let column = wanted.position(left)?;
            match &**array {
                Expr::Array(items, element) if items.iter().all(|item| item.ty() == **element) => {
                    listed(wanted, column, items)
                }
                Expr::Const(Datum::Array(array), _) => {
                    let item = |item: &Datum| Expr::Const(item.clone(), array.element);
                    listed(wanted, column, &array.items.iter().map(item).collect::<Vec<_>>())
                }
                _ => match (array.ty().element()?, wanted.ty(column)) {
                    (Type::Bpchar, ty) => {
                        Some((column, vec![Test::Any(padded(array, ty, array.ty())?)], false))
                    }
                    (element, ty) if key_bound::fit(element, ty.ty)? == Fit::Exact => {
                        exact(column, Test::Any((**array).clone()))
                    }
                    _ => None,
                },
            }
        }
        Expr::Or(branches) => equalities(wanted, branches),
        // A row whose fields are all NULL passes the test, but its key is not NULL.
        Expr::IsNull(inner) if !inner.ty().is_row() => exact(wanted.position(inner)?, Test::Null),
        Expr::Not(inner) => match &**inner {
            _ if let Some(column) = wanted.position(inner) => exact(column, Test::Equal(Expr::bool(false))),
            Expr::IsNull(value) if !value.ty().is_row() => {
                exact(wanted.position(value).filter(|at| wanted.is_nullable(*at))?, Test::NotNull)
            }
            Expr::Call { function, args, .. } => called(function.comparison?.negated(), args),
            _ => None,
        },
        _ => None,
    }
}

/// The two sides of `address << network` or `<<=`, also if it is written from the other side.
pub(super) fn subnet_test(cond: &Expr) -> Option<(&Expr, &Expr)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    match (function.name, &args[..]) {
        ("network_sub" | "network_subeq", [address, network])
        | ("network_sup" | "network_supeq", [network, address]) => Some((address, network)),
        _ => None,
    }
}

/// The first and the last value in a network, as bounds of a column of this type.
fn addresses_in(network: &Expr, ty: Type) -> Option<Vec<Test>> {
    let call = |name: &str, args: Vec<Expr>| {
        let types: Vec<Type> = args.iter().map(Expr::ty).collect();
        sql_eval::function::function(name, &types).map(|function| Expr::call(function, args))
    };
    let bound = |value: Expr| {
        let value = if value.ty() == ty { value } else { implicit(&value, ty) };
        KeyBound { inclusive: true, value: value.fold(&sql_eval::EvalContext::none()) }
    };
    let first = call("network", vec![network.clone()])?;
    let (last, whole) = (call("broadcast", vec![network.clone()])?, Expr::Const(Datum::Int4(-1), Type::Int4));
    Some(vec![Test::Lower(bound(first)), Test::Upper(bound(call("set_masklen", vec![last, whole])?))])
}

/// The tests of `column comparison value`, and whether they are exact.
fn compared(comparison: Comparison, value: &Expr, ty: ColumnType) -> Option<(Vec<Test>, bool)> {
    if comparison == Comparison::Eq
        && let Some((key, is_exact)) = equal_key(value, ty)
    {
        return Some((vec![Test::Equal(key)], is_exact));
    }
    let is_exact = key_bound::fit(strip(value).ty(), ty.ty)? == Fit::Exact;
    let value = as_key(value, ty.ty).unwrap_or_else(|| strip(value).clone());
    let bound = |inclusive| KeyBound { inclusive, value: value.clone() };
    let tests = match comparison {
        Comparison::Eq => vec![Test::Lower(bound(true)), Test::Upper(bound(true))],
        Comparison::Lt | Comparison::Le => vec![Test::Upper(bound(comparison == Comparison::Le))],
        Comparison::Gt | Comparison::Ge => vec![Test::Lower(bound(comparison == Comparison::Ge))],
        Comparison::Ne => return None,
    };
    Some((tests, is_exact))
}

/// The only key that can equal the value, and whether it does.
fn equal_key(value: &Expr, ty: ColumnType) -> Option<(Expr, bool)> {
    let value = strip(value);
    match key_bound::fit(value.ty(), ty.ty)? {
        Fit::Exact => Some((as_key(value, ty.ty).unwrap_or_else(|| value.clone()), true)),
        Fit::Wider => Some((padded(value, ty, Type::Bpchar)?, false)),
    }
}

/// Pads or cuts a value of the type `to` to the length of a `character(n)` column. `None` for other columns.
fn padded(value: &Expr, column: ColumnType, to: Type) -> Option<Expr> {
    let cast =
        Expr::Cast { expr: Box::new(value.clone()), to: ColumnType { ty: to, ..column }, explicit: true };
    (column.ty == Type::Bpchar && column.typmod >= 0).then(|| cast.fold(&sql_eval::EvalContext::none()))
}

/// The column equals one of these values.
fn listed(wanted: &ScanRequest<'_>, column: usize, items: &[Expr]) -> Option<(usize, Vec<Test>, bool)> {
    let keys: Vec<(Expr, bool)> =
        items.iter().map(|item| equal_key(item, wanted.ty(column))).collect::<Option<_>>()?;
    let is_exact = keys.iter().all(|(_, is_exact)| *is_exact);
    let keys: Vec<Expr> = keys.into_iter().map(|(key, _)| key).collect();
    // An array needs one type, and only some of the values may have become keys.
    let is_mixed = is_exact && keys.windows(2).any(|pair| pair[0].ty() != pair[1].ty());
    Some((column, vec![Test::In(if is_mixed { items.to_vec() } else { keys })], is_exact))
}

/// `a = 1 OR a IN (2, 3)` is a list of values, so the bounds can go on with the next key.
fn equalities(wanted: &ScanRequest<'_>, branches: &[Expr]) -> Option<(usize, Vec<Test>, bool)> {
    let (mut values, mut of, mut all_exact) = (Vec::new(), None, true);
    for branch in branches {
        let (column, tests, is_exact) = with_stack(|| tests(wanted, branch))?;
        match <[Test; 1]>::try_from(tests).ok().filter(|_| *of.get_or_insert(column) == column)? {
            [Test::Equal(value)] => values.push(value),
            [Test::In(items)] => values.extend(items),
            _ => return None,
        }
        all_exact &= is_exact;
    }
    Some((of?, vec![Test::In(values)], all_exact))
}

fn is_text(ty: Type) -> bool {
    matches!(ty, Type::Text | Type::Varchar)
}

/// The cast that gives a value another type without changing it.
pub(super) enum Cast {
    /// It needs none.
    None,
    /// To a wider integer.
    Widening,
}

/// Different types have different key encodings. Some values can be cast to the other type without changing.
pub(super) fn fit(from: Type, to: Type) -> Option<Cast> {
    match (from, to) {
        _ if from == to || (is_text(from) && is_text(to)) => Some(Cast::None),
        (Type::Int2, Type::Int4 | Type::Int8) | (Type::Int4, Type::Int8) => Some(Cast::Widening),
        _ => None,
    }
}

/// Whether the values of one of the types are also values of the other one, and equality is that of single values.
pub(super) fn is_alike(a: Type, b: Type) -> bool {
    fit(a, b).or(fit(b, a)).is_some() && !a.innermost().is_row()
}

/// The expression without casts to wider integers.
pub(super) fn narrow(expr: &Expr) -> &Expr {
    match strip(expr) {
        Expr::Cast { expr: inner, to, .. } if matches!(fit(inner.ty(), to.ty), Some(Cast::Widening)) => {
            narrow(inner)
        }
        other => other,
    }
}

pub(super) fn implicit(expr: &Expr, to: Type) -> Expr {
    Expr::Cast { expr: Box::new(expr.clone()), to: to.into(), explicit: false }
}

/// The value as a value of the column's type, if the cast does not change it.
pub(crate) fn as_key(value: &Expr, ty: Type) -> Option<Expr> {
    let value = strip(value);
    if ty == Type::Bpchar {
        return None; // Trailing blanks do not count in comparisons, and do in keys.
    }
    match (fit(value.ty(), ty), value) {
        (Some(Cast::None), _) => Some(value.clone()),
        (_, Expr::Const(datum, _)) => {
            let datum = match (datum, ty) {
                (Datum::Null, _) => Datum::Null,
                (d, Type::Int2) => Datum::Int2(i16::try_from(d.as_i64()?).ok()?),
                (d, Type::Int4) => Datum::Int4(i32::try_from(d.as_i64()?).ok()?),
                (d, Type::Int8) => Datum::Int8(d.as_i64()?),
                _ => return None,
            };
            Some(Expr::Const(datum, ty))
        }
        (Some(Cast::Widening), _) => Some(implicit(value, ty)),
        (None, _) => None,
    }
}
