//! Evaluation of [`Expr`] over a row.
//!
//! `eval_ref` returns references to columns, constants and parameters instead of copies. Comparisons of the common
//! types use these references and do not call the function, and sums and products of decimals make no value for their
//! parts. All other calls collect their arguments on the stack and run the function's code.
//!
//! Recursion grows the stack if necessary: a sum of thousands of terms is a deep tree.

use std::cmp::Ordering;

use base::map::HashSet;
use datum::error::{Error, Result, sqlstate};
use datum::numeric::Decimal;
use datum::stack::with_stack;
use datum::types::Type;
use datum::value::{Array, Datum, compare_f64};
use datum::value_limit::{too_large, value_bytes_max};
use smallvec::SmallVec;
use smol_str::SmolStr;

use crate::expr::{EvalContext, Expr};
use crate::function::{Comparison, Function};

/// Arguments of a call, on the stack where they are few.
type Args = SmallVec<Datum, 4>;

/// The OIDs of `numeric_add`, `numeric_sub` and `numeric_mul`.
const NUMERIC_ADD: u32 = 1724;
const NUMERIC_SUB: u32 = 1725;
const NUMERIC_MUL: u32 = 1726;
/// [`Expr::eval_decimal`] gives up below so many operators. Each level tries again, so this bounds the wasted work.
const DECIMAL_DEPTH_MAX: u32 = 6;

/// Evaluates a list. What its members compute may together be as large as one value.
fn eval_all<List: FromIterator<Datum>>(exprs: &[Expr], row: &[Datum], ctx: &EvalContext<'_>) -> Result<List> {
    let mut bytes = 0;
    let eval = |expr: &Expr| {
        let value = expr.eval(row, ctx)?;
        if !matches!(expr, Expr::Const(..) | Expr::Column(..) | Expr::Param(..)) {
            bytes = value.memory_size().saturating_add(bytes);
        }
        if bytes > value_bytes_max() { Err(too_large()) } else { Ok(value) }
    };
    exprs.iter().map(eval).collect()
}

impl Expr {
    /// Its value over a row.
    pub fn eval(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
        match self {
            Expr::Const(value, _) => Ok(value.clone()),
            Expr::Column(i, _) => column(row, *i).cloned(),
            Expr::Param(i, _) => param(ctx, *i).cloned(),
            Expr::Register(i, _) => register(ctx, *i).cloned(),
            inner => inner.eval_node(row, ctx),
        }
    }

    /// The test for an interrupt comes last, because a function may have taken its error for a result.
    #[inline]
    fn eval_node(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
        let value = with_stack(|| self.eval_inner(row, ctx));
        datum::interrupt::check()?;
        value
    }

    /// Whether it is true over a row: neither false nor NULL.
    #[inline]
    pub fn eval_bool(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<bool> {
        match self {
            Expr::And(parts) => {
                for part in parts {
                    if !part.eval_bool(row, ctx)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            other => Ok(matches!(other.truth(row, ctx)?, Some(true))),
        }
    }

    /// Its three-valued truth.
    #[inline]
    fn truth(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Option<bool>> {
        if let Expr::Call { function, args, .. } = self
            && let (Some(comparison), [left, right]) = (function.comparison, args.as_slice())
        {
            return compare_exprs(function, comparison, left, right, row, ctx);
        }
        match self.eval(row, ctx)? {
            Datum::Bool(b) => Ok(Some(b)),
            Datum::Null => Ok(None),
            _ => Err(Error::internal("a condition is not boolean")),
        }
    }

    /// Its value, as a reference if it exists already. If not, the value is put into `scratch`.
    #[inline]
    pub(crate) fn eval_ref<'v>(
        &'v self,
        row: &'v [Datum],
        ctx: &EvalContext<'v>,
        scratch: &'v mut Datum,
    ) -> Result<&'v Datum> {
        match self {
            Expr::Const(value, _) => Ok(value),
            Expr::Column(i, _) => column(row, *i),
            Expr::Param(i, _) => param(ctx, *i),
            Expr::Register(i, _) => register(ctx, *i),
            Expr::Cast { .. } if let Some(value) = self.stored(row) => Ok(value),
            inner => {
                scratch.set(inner.eval_node(row, ctx)?);
                Ok(scratch)
            }
        }
    }

    /// Its value, if that is a constant or a column of the row.
    #[inline(always)]
    fn stored<'v>(&'v self, row: &'v [Datum]) -> Option<&'v Datum> {
        match self.relabelled().unwrap_or(self) {
            Expr::Const(value, _) => Some(value),
            Expr::Column(i, _) => row.get(*i as usize),
            _ => None,
        }
    }

    /// The operand, if this is a cast between text types that changes no value.
    #[inline(always)]
    pub(crate) fn relabelled(&self) -> Option<&Expr> {
        let Expr::Cast { expr, to, .. } = self else { return None };
        let keeps = to.typmod < 0
            && matches!(to.ty, Type::Text | Type::Varchar | Type::Bpchar)
            && matches!(expr.ty(), Type::Text | Type::Varchar);
        keeps.then_some(expr)
    }

    /// Its value, if it only adds, subtracts and multiplies columns and constants, and all steps fit 128 bits. `None`
    /// in all other cases, also for NULL.
    #[inline(always)]
    pub(crate) fn eval_decimal(&self, row: &[Datum]) -> Option<Decimal> {
        self.decimal_within(DECIMAL_DEPTH_MAX, row)
    }

    #[inline(always)]
    fn decimal_within(&self, depth: u32, row: &[Datum]) -> Option<Decimal> {
        let value = match self {
            Expr::Column(i, _) => row.get(*i as usize)?,
            Expr::Const(value, _) => value,
            inner => return inner.computed_decimal(depth.checked_sub(1)?, row),
        };
        if let Datum::Numeric(value) = value { Decimal::of(value) } else { None }
    }

    fn computed_decimal(&self, depth: u32, row: &[Datum]) -> Option<Decimal> {
        match self {
            Expr::Call { function, args, .. } => {
                let (NUMERIC_ADD..=NUMERIC_MUL, [a, b]) = (function.oid, args.as_slice()) else {
                    return None;
                };
                let (a, b) = (a.decimal_within(depth, row)?, b.decimal_within(depth, row)?);
                match function.oid {
                    NUMERIC_ADD => a.checked_add(b),
                    NUMERIC_SUB => a.checked_sub(b),
                    _ => a.checked_mul(b),
                }
            }
            Expr::Cast { expr, to, .. } if matches!(to.ty, Type::Numeric) && to.typmod < 0 => match **expr {
                Expr::Column(i, Type::Int2 | Type::Int4 | Type::Int8) => {
                    Some(Decimal::new(as_int(row.get(i as usize)?)?, 0))
                }
                _ => None,
            },
            _ => None,
        }
    }

    fn eval_inner(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
        match self {
            Expr::Const(..) | Expr::Column(..) | Expr::Param(..) | Expr::Register(..) => self.eval(row, ctx),
            Expr::Call { function, args, .. } => match function.oid {
                NUMERIC_ADD..=NUMERIC_MUL if let Some(value) = self.eval_decimal(row) => {
                    Ok(Datum::Numeric(value.to_numeric()))
                }
                _ => call(function, args, row, ctx),
            },
            Expr::And(parts) => junction(parts, false, row, ctx),
            Expr::Or(parts) => junction(parts, true, row, ctx),
            Expr::Not(inner) => Ok(truth_value(inner.truth(row, ctx)?.map(|b| !b))),
            Expr::IsNull(inner) => {
                let mut scratch = Datum::Null;
                let value = inner.eval_ref(row, ctx, &mut scratch)?;
                Ok(Datum::Bool(is_null_test(value)))
            }
            Expr::IsDistinct { left, right, negated } => {
                let (mut s, mut t) = (Datum::Null, Datum::Null);
                let left_value = left.eval_ref(row, ctx, &mut s)?;
                let right_value = right.eval_ref(row, ctx, &mut t)?;
                let distinct = if left.ty() == Type::Bpchar {
                    left_value.unpadded() != right_value.unpadded()
                } else {
                    left_value != right_value
                };
                Ok(Datum::Bool(distinct != *negated))
            }
            Expr::Case { whens, otherwise, .. } => {
                if let Some(case) = crate::operand::OperandCase::of(whens, otherwise.as_deref()) {
                    return case.eval(row, ctx);
                }
                for (condition, result) in whens {
                    if condition.eval_bool(row, ctx)? {
                        return result.eval(row, ctx);
                    }
                }
                match otherwise {
                    Some(result) => result.eval(row, ctx),
                    None => Ok(Datum::Null),
                }
            }
            Expr::Coalesce(args, _) => {
                for arg in args {
                    let value = arg.eval(row, ctx)?;
                    if !matches!(value, Datum::Null) {
                        return Ok(value);
                    }
                }
                Ok(Datum::Null)
            }
            Expr::MinMax { greatest, args, ty } => {
                let mut best = Datum::Null;
                for arg in args {
                    let value = arg.eval(row, ctx)?;
                    if matches!(value, Datum::Null) {
                        continue;
                    }
                    let wanted = if *greatest { Ordering::Greater } else { Ordering::Less };
                    if matches!(best, Datum::Null)
                        || crate::aggregate::extreme_order(&value, &best, *ty == Type::Bpchar) == wanted
                    {
                        best = value;
                    }
                }
                Ok(best)
            }
            Expr::Cast { expr, to, explicit } => {
                let value = expr.eval(row, ctx)?;
                if self.relabelled().is_some() {
                    return Ok(value);
                }
                crate::functions::cast_value(value, expr.ty(), *to, *explicit, ctx)
            }
            Expr::AnyAll { left, function, array, all } => any_all(left, function, array, *all, row, ctx),
            Expr::In { left, list } => {
                let mut scratch = Datum::Null;
                let value = left.eval_ref(row, ctx, &mut scratch)?;
                if matches!(value, Datum::Null) {
                    return Ok(if list.items.is_empty() { Datum::Bool(false) } else { Datum::Null });
                }
                if let Some(set) = &list.set {
                    return Ok(truth_value(set.contains(value, left.ty() == Type::Bpchar)));
                }
                let mut unknown = false;
                for item in &list.items {
                    let mut scratch = Datum::Null;
                    match item.eval_ref(row, ctx, &mut scratch)? {
                        Datum::Null => unknown = true,
                        other => {
                            let blank_padded = left.ty() == Type::Bpchar;
                            if value == other || (blank_padded && value.unpadded() == other.unpadded()) {
                                return Ok(Datum::Bool(true));
                            }
                        }
                    }
                }
                Ok(if unknown { Datum::Null } else { Datum::Bool(false) })
            }
            Expr::Array(items, element) => {
                let values: Vec<Datum> = eval_all(items, row, ctx)?;
                match items.first().map(Expr::ty) {
                    Some(Type::Array(_)) => Datum::from(Array::stacked(**element, &values)?).bounded(),
                    _ => Datum::array(**element, values).bounded(),
                }
            }
            Expr::Subscript { array, index, .. } => {
                let (mut s, mut t) = (Datum::Null, Datum::Null);
                let array_value = array.eval_ref(row, ctx, &mut s)?;
                let index_value = index.eval_ref(row, ctx, &mut t)?;
                match array_value {
                    Datum::Packed(..) => crate::builtin::geometry::subscript(array_value, index_value),
                    _ => Ok(subscript(array_value, index_value).cloned().unwrap_or_default()),
                }
            }
            Expr::Slice { array, lower, upper, .. } => {
                let array = array.eval(row, ctx)?;
                let bound = |e: &Option<Box<Expr>>| e.as_ref().map(|e| e.eval(row, ctx)).transpose();
                Ok(slice(&array, bound(lower)?, bound(upper)?).unwrap_or_default())
            }
            Expr::Row(items, names) => {
                let types = items.iter().map(Expr::ty).collect();
                let fields = eval_all(items, row, ctx)?;
                Datum::named_record(fields, types, names.clone()).bounded()
            }
            Expr::Field(inner, i, _) => {
                let mut scratch = Datum::Null;
                match inner.eval_ref(row, ctx, &mut scratch)? {
                    Datum::Record(record) => {
                        Ok(record.fields.get(*i as usize).cloned().unwrap_or(Datum::Null))
                    }
                    _ => Ok(Datum::Null),
                }
            }
        }
    }
}

#[cold]
fn missing(what: &str, i: u32) -> Error {
    Error::internal(format!("missing {what} {i}"))
}

/// The parameter has no value. This happens if an argument of EXECUTE is itself a parameter.
#[cold]
fn no_value(i: u32) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("no value found for parameter {}", i + 1))
}

#[inline]
fn column(row: &[Datum], i: u32) -> Result<&Datum> {
    row.get(i as usize).ok_or_else(|| missing("column", i))
}

fn param<'a>(ctx: &EvalContext<'a>, i: u32) -> Result<&'a Datum> {
    ctx.params.get(i as usize).ok_or_else(|| no_value(i))
}

fn register<'a>(ctx: &EvalContext<'a>, i: u32) -> Result<&'a Datum> {
    ctx.registers.get(i as usize).ok_or_else(|| missing("register", i))
}

#[inline]
fn truth_value(truth: Option<bool>) -> Datum {
    match truth {
        Some(b) => Datum::Bool(b),
        None => Datum::Null,
    }
}

/// IS NULL: of a row, whether all of its fields are NULL.
fn is_null_test(value: &Datum) -> bool {
    match value {
        Datum::Null => true,
        Datum::Record(record) => record.fields.iter().all(|f| matches!(f, Datum::Null)),
        _ => false,
    }
}

/// AND (`decisive` is false) or OR (true): the decisive value as soon as one part has it, else NULL if a part is NULL.
fn junction(parts: &[Expr], decisive: bool, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let mut unknown = false;
    for part in parts {
        match part.truth(row, ctx)? {
            Some(b) if b == decisive => return Ok(Datum::Bool(decisive)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(if unknown { Datum::Null } else { Datum::Bool(!decisive) })
}

/// A comparison of references.
fn compare_exprs(
    function: &'static Function,
    comparison: Comparison,
    left: &Expr,
    right: &Expr,
    row: &[Datum],
    ctx: &EvalContext<'_>,
) -> Result<Option<bool>> {
    if let (Some(a), Some(b)) = (left.stored(row), right.stored(row)) {
        return compare_values(function, comparison, a, b, ctx);
    }
    let (mut s, mut t) = (Datum::Null, Datum::Null);
    let a = left.eval_ref(row, ctx, &mut s)?;
    let b = right.eval_ref(row, ctx, &mut t)?;
    compare_values(function, comparison, a, b, ctx)
}

/// The function is called only if the values alone do not determine how they compare.
#[inline(always)]
fn compare_values(
    function: &'static Function,
    comparison: Comparison,
    a: &Datum,
    b: &Datum,
    ctx: &EvalContext<'_>,
) -> Result<Option<bool>> {
    let order = match (a, b) {
        (Datum::Null, _) | (_, Datum::Null) => return Ok(None),
        (Datum::Int4(a), Datum::Int4(b)) => a.cmp(b),
        (Datum::Int8(a), Datum::Int8(b)) => a.cmp(b),
        (Datum::Int4(a), Datum::Int8(b)) => i64::from(*a).cmp(b),
        (Datum::Int8(a), Datum::Int4(b)) => a.cmp(&i64::from(*b)),
        (Datum::Numeric(a), Datum::Numeric(b)) => a.cmp(b),
        (Datum::Float8(a), Datum::Float8(b)) => compare_f64(*a, *b),
        (Datum::Date(a), Datum::Date(b)) => a.cmp(b),
        (Datum::Timestamp(a), Datum::Timestamp(b)) => a.cmp(b),
        (Datum::TimestampTz(a), Datum::TimestampTz(b)) => a.cmp(b),
        (Datum::Text(a), Datum::Text(b)) if !is_padded(function) => a.as_bytes().cmp(b.as_bytes()),
        (a, b) => {
            let args = [a.clone(), b.clone()];
            return match (function.eval)(&args, ctx)? {
                Datum::Bool(b) => Ok(Some(b)),
                _ => Ok(None),
            };
        }
    };
    Ok(Some(comparison.holds(order)))
}

/// Whether it compares character(n).
#[inline]
pub(crate) fn is_padded(function: &Function) -> bool {
    matches!(function.args, [crate::function::ArgType::Exact(Type::Bpchar), ..])
}

fn call(function: &'static Function, args: &[Expr], row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    if let (Some(comparison), [left, right]) = (function.comparison, args) {
        return Ok(truth_value(compare_exprs(function, comparison, left, right, row, ctx)?));
    }
    ctx.session.require_execute(function)?;
    // Most calls have one or two arguments. They need no loop and no SmallVec.
    match (args, function.typed) {
        ([arg], None) => {
            let value = arg.eval(row, ctx)?;
            if function.strict && matches!(value, Datum::Null) {
                return Ok(Datum::Null);
            }
            (function.eval)(&[value], ctx)?.bounded()
        }
        ([left, right], None) => {
            let values = [left.eval(row, ctx)?, right.eval(row, ctx)?];
            if function.strict && matches!(values, [Datum::Null, _] | [_, Datum::Null]) {
                return Ok(Datum::Null);
            }
            (function.eval)(&values, ctx)?.bounded()
        }
        _ => {
            let values: Args = eval_all(args, row, ctx)?;
            if function.strict && values.iter().any(Datum::is_null) {
                return Ok(Datum::Null);
            }
            if function.typed.is_none() {
                return (function.eval)(&values, ctx)?.bounded();
            }
            let types: SmallVec<Type, 8> = args.iter().map(Expr::ty).collect();
            function.call(&values, &types, ctx)
        }
    }
}

fn any_all(
    left: &Expr,
    function: &'static Function,
    array: &Expr,
    all: bool,
    row: &[Datum],
    ctx: &EvalContext<'_>,
) -> Result<Datum> {
    let (mut s, mut t) = (Datum::Null, Datum::Null);
    let value = left.eval_ref(row, ctx, &mut s)?;
    let items = match array.eval_ref(row, ctx, &mut t)? {
        Datum::Array(array) => array.clone(),
        Datum::Null => return Ok(Datum::Null),
        _ => return Err(Error::internal("ANY over a value that is not an array")),
    };
    let types = [left.ty(), array.ty().element().unwrap_or(items.element)];
    // Two values of one type determine how they compare, except for padding.
    let plain = function.comparison.filter(|_| types[0] == types[1] && types[0] != Type::Bpchar);
    if plain.is_none() {
        ctx.session.require_execute(function)?;
    }
    let mut unknown = false;
    for item in &items.items {
        datum::interrupt::check()?;
        let one = match plain {
            Some(_) if value.is_null() || item.is_null() => Datum::Null,
            Some(comparison) => Datum::Bool(comparison.holds(value.compare(item))),
            None => function.call(&[value.clone(), item.clone()], &types, ctx)?,
        };
        match one {
            Datum::Bool(b) if b != all => return Ok(Datum::Bool(b)),
            Datum::Bool(_) => {}
            _ => unknown = true,
        }
    }
    Ok(if unknown { Datum::Null } else { Datum::Bool(all) })
}

fn subscript<'a>(array: &'a Datum, index: &Datum) -> Option<&'a Datum> {
    let array = array.as_array()?;
    match index {
        Datum::Array(subscripts) => array.items.get(array.offset(&subscripts.items)?),
        one => array.get(one.as_i64()?),
    }
}

fn slice(array: &Datum, lower: Option<Datum>, upper: Option<Datum>) -> Option<Datum> {
    let number = |bound: &Datum| bound.as_i64().map(|n| n.clamp(i32::MIN.into(), i32::MAX.into()) as i32);
    let numbers = |bound: Option<Datum>, omitted: i32| match bound {
        None => Some(vec![omitted]),
        Some(Datum::Array(all)) => all.items.iter().map(number).collect(),
        Some(one) => Some(vec![number(&one)?]),
    };
    let bounds: Vec<(i32, i32)> =
        numbers(lower, i32::MIN)?.into_iter().zip(numbers(upper, i32::MAX)?).collect();
    Some(array.as_array()?.slice(&bounds).into())
}

/// The constants of an IN list, as a set.
#[derive(Clone, Debug)]
pub struct ConstantSet {
    members: Members,
    null: bool,
}

#[derive(Clone, Debug)]
enum Members {
    Ints(HashSet<i64>),
    Texts(HashSet<SmolStr>),
    /// Any other type: sorted, without duplicates.
    Sorted(Vec<Datum>),
}

#[inline]
fn as_int(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int2(i) => Some(i64::from(*i)),
        Datum::Int4(i) => Some(i64::from(*i)),
        Datum::Int8(i) => Some(*i),
        _ => None,
    }
}

impl ConstantSet {
    /// The set of these members. `None` if one is not a constant, or if they are so few that a linear search is as
    /// fast.
    pub(crate) fn of(items: &[Expr]) -> Option<ConstantSet> {
        let mut values = Vec::with_capacity(items.len());
        let (mut null, mut padded) = (false, false);
        for item in items {
            match item {
                Expr::Const(Datum::Null, _) => null = true,
                Expr::Const(value, ty) => {
                    padded |= *ty == Type::Bpchar;
                    values.push(value.clone());
                }
                _ => return None,
            }
        }
        if let Some(ints) = values.iter().map(as_int).collect::<Option<HashSet<i64>>>() {
            return Some(ConstantSet { members: Members::Ints(ints), null });
        }
        let text = |value: &Datum| match value {
            Datum::Text(s) if padded => Some(SmolStr::new(s.trim_end_matches(' '))),
            Datum::Text(s) => Some(s.clone()),
            _ => None,
        };
        if let Some(texts) = values.iter().map(text).collect::<Option<HashSet<SmolStr>>>() {
            return Some(ConstantSet { members: Members::Texts(texts), null });
        }
        values.sort();
        values.dedup();
        Some(ConstantSet { members: Members::Sorted(values), null })
    }

    /// Its members, if it has at most so many. A NULL of the list is one of them.
    pub(crate) fn members_up_to(&self, count: usize) -> Option<Vec<Datum>> {
        let mut members: Vec<Datum> = match &self.members {
            Members::Ints(set) if set.len() <= count => set.iter().copied().map(Datum::Int8).collect(),
            Members::Texts(set) if set.len() <= count => set.iter().cloned().map(Datum::Text).collect(),
            Members::Sorted(sorted) if sorted.len() <= count => sorted.clone(),
            _ => return None,
        };
        members.extend(self.null.then_some(Datum::Null));
        Some(members)
    }

    /// Whether a non-NULL value is in the set. Unknown if it is not, but the list has a NULL.
    pub(crate) fn contains(&self, value: &Datum, padded: bool) -> Option<bool> {
        self.truth(match (&self.members, value) {
            (Members::Ints(set), value) => as_int(value).is_some_and(|i| set.contains(&i)),
            (Members::Texts(_), Datum::Text(text)) => return self.contains_text(text, padded),
            (Members::Texts(_), _) => false,
            (Members::Sorted(sorted), value) => sorted.binary_search(value).is_ok(),
        })
    }

    /// The same for a text.
    pub(crate) fn contains_text(&self, text: &str, padded: bool) -> Option<bool> {
        let Members::Texts(set) = &self.members else { return self.contains(&Datum::text(text), padded) };
        self.truth(set.contains(if padded { text.trim_end_matches(' ') } else { text }))
    }

    #[inline]
    fn truth(&self, is_found: bool) -> Option<bool> {
        (is_found || !self.null).then_some(is_found)
    }
}
