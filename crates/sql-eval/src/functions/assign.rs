//! Assignment to a part of a value: `a[1]`, `a[1:2]`, `c.field`, `doc['key']`, and chains of these.
//!
//! One call of [`ASSIGN`] handles a whole chain, so the old value and each subscript are evaluated once.

use datum::arrays::{Dimension, item_count, slice_offsets, subscript_error};
use datum::error::{Error, Result, invalid, sqlstate};
use datum::stack::with_stack;
use datum::value::Array;
use datum::volatility::Volatility;
use datum::{Datum, Jsonb, Type, get};
use smol_str::SmolStr;

use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, Function, ReturnType};
use crate::functions::arity;

/// One step from a value to a part of it.
#[derive(Debug)]
pub enum Step {
    /// A field of a row, from 0.
    Field(usize),
    /// The subscript of one dimension of an array (integer).
    Index(Expr),
    /// The bounds of a slice in one dimension (integer).
    Slice(Option<Expr>, Option<Expr>),
    /// A key or a position in jsonb (text or integer).
    Key(Expr),
}

/// Takes the old value, the new part, a text with one letter for each operand of the steps, and these operands. It is
/// not immutable, so that it is never sent to another node.
static ASSIGN: Function = Function {
    name: "assign_part",
    oid: 0,
    args: &[ArgType::AnyElement, ArgType::Any],
    variadic: true,
    ret: ReturnType::AnyElement,
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, _| Err(arity("assign_part")),
    typed: Some(assign),
    comparison: None,
    operator: None,
};

const FIELD: u8 = b'f';
const INDEX: u8 = b'i';
const BOUND: u8 = b'b';
const OMITTED: u8 = b'-';
const KEY: u8 = b'k';

/// The expression for `whole` with a new part.
pub fn assign_call(whole: Expr, steps: Vec<Step>, part: Expr) -> Expr {
    let bound =
        |bound: Option<Expr>| bound.map_or((OMITTED, Expr::Const(Datum::Null, Type::Int4)), |e| (BOUND, e));
    let operands = steps.into_iter().flat_map(|step| match step {
        Step::Field(at) => vec![(FIELD, Expr::Const(Datum::Int4(at as i32), Type::Int4))],
        Step::Index(index) => vec![(INDEX, index)],
        Step::Slice(lower, upper) => vec![bound(lower), bound(upper)],
        Step::Key(key) => vec![(KEY, key)],
    });
    let (letters, operands): (String, Vec<Expr>) =
        operands.map(|(letter, e)| (char::from(letter), e)).unzip();
    let ty = whole.ty();
    let args =
        [whole, part, Expr::Const(Datum::text(letters), Type::Text)].into_iter().chain(operands).collect();
    Expr::Call { function: &ASSIGN, args, ty }
}

/// Whether [`assign_call`] has made an expression. It may be inside the check of a domain.
pub fn is_assign_call(expr: &Expr) -> bool {
    let expr = crate::domains::as_check_call(expr).map_or(expr, |call| call.value);
    matches!(expr, Expr::Call { function, .. } if std::ptr::eq(*function, &ASSIGN))
}

fn assign(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let ([whole, part, letters, operands @ ..], [ty, ..]) = (args, types) else {
        return Err(arity("assign_part"));
    };
    let path: Vec<(u8, &Datum)> = get::txt(letters)?.bytes().zip(operands).collect();
    assigned(whole, *ty, &path, part)
}

fn assigned(whole: &Datum, ty: Type, path: &[(u8, &Datum)], part: &Datum) -> Result<Datum> {
    let Some(&(letter, first)) = path.first() else { return Ok(part.clone()) };
    if letter == KEY {
        return in_document(whole, path, part);
    }
    if letter == FIELD {
        let (at, composite) = (get::i4(first)? as usize, ty.composite().ok_or_else(|| arity("assign_part"))?);
        let mut fields = if let Datum::Record(row) = whole { row.fields.clone() } else { Vec::new() };
        fields.resize(composite.fields().len(), Datum::Null);
        if let Some((value, field)) = fields.get_mut(at).zip(composite.fields().get(at)) {
            *value = with_stack(|| assigned(value, field.ty.ty, &path[1..], part))?;
        }
        return Ok(composite.value(fields));
    }
    let (own, rest) =
        path.split_at(path.iter().take_while(|step| matches!(step.0, INDEX | BOUND | OMITTED)).count());
    let number = |(letter, value): &(u8, &Datum)| match value {
        Datum::Int4(n) => Ok(Some(*n)),
        _ if *letter == OMITTED => Ok(None),
        _ => Err(Error::new(
            sqlstate::NULL_VALUE_NOT_ALLOWED,
            "array subscript in assignment must not be null",
        )),
    };
    let numbers: Vec<Option<i32>> = own.iter().map(number).collect::<Result<_>>()?;
    let element = ty.element().ok_or_else(|| arity("assign_part"))?;
    let array = whole.as_array().cloned().unwrap_or_else(|| Array::new(element, Vec::new()));
    if letter == INDEX {
        let subscripts: Vec<Datum> = own.iter().map(|step| step.1.clone()).collect();
        let old = array.offset(&subscripts).and_then(|at| array.items.get(at));
        let new = with_stack(|| assigned(old.unwrap_or(&Datum::Null), element, rest, part))?;
        if !array.items.is_empty() && array.inner.len() + 1 != numbers.len() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        let bounds: Vec<Option<i32>> = numbers.into_iter().flat_map(|n| [n, n]).collect();
        return with_slice(array, &bounds, &[new]);
    }
    match part.as_array() {
        Some(source) => with_slice(array, &numbers, &source.items),
        None => Ok(whole.clone()),
    }
}

/// Replaces a slice. `bounds` has a lower and an upper bound for each of the first dimensions. An array of one
/// dimension grows, with NULL in the gap.
fn with_slice(mut array: Array, bounds: &[Option<i32>], source: &[Datum]) -> Result<Datum> {
    let mut dimensions = array.dimensions();
    if !dimensions.is_empty() && bounds.len() > 2 * dimensions.len() {
        return Err(subscript_error("wrong number of array subscripts"));
    }
    let mut slice = Vec::new();
    for at in 0..dimensions.len().max(bounds.len() / 2) {
        let (old, given) = (dimensions.get(at), |i: usize| bounds.get(i).copied().flatten());
        let both = given(2 * at).or(old.map(|d| d.lower)).zip(given(2 * at + 1).or(old.map(|d| d.upper())));
        let (lower, upper) = both.ok_or_else(|| {
            subscript_error("array slice subscript must provide both boundaries")
                .detail("When assigning to a slice of an empty array value, slice boundaries must be fully specified.")
        })?;
        if lower > upper {
            return Err(subscript_error("upper bound cannot be less than lower bound"));
        }
        if dimensions.len() > 1 && old.is_some_and(|d| lower < d.lower || upper > d.upper()) {
            return Err(subscript_error("array subscript out of range"));
        }
        slice.push(Dimension::between(lower, upper));
    }
    match (dimensions.as_mut_slice(), slice.as_slice()) {
        ([], _) => dimensions = slice.clone(),
        ([only], [part]) => {
            let old = *only;
            *only = Dimension::between(old.lower.min(part.lower), old.upper().max(part.upper()));
            item_count(&[*only])?;
            array
                .items
                .splice(0..0, std::iter::repeat_n(Datum::Null, only.offset(old.lower.into()).unwrap_or(0)));
        }
        _ => {}
    }
    array.items.resize(item_count(&dimensions)?, Datum::Null);
    let offsets = slice_offsets(&dimensions, &slice);
    if source.len() < offsets.len() {
        return Err(subscript_error("source array too small"));
    }
    for (at, value) in offsets.into_iter().zip(source) {
        if let Some(item) = array.items.get_mut(at) {
            *item = value.clone();
        }
    }
    Ok(Array::shaped(array.element, &dimensions, array.items).into())
}

/// Sets a value in jsonb. Missing objects and arrays on the way are created, and gaps in arrays are filled with null.
fn in_document(whole: &Datum, path: &[(u8, &Datum)], part: &Datum) -> Result<Datum> {
    let key = |(_, key): &(u8, &Datum)| match key {
        Datum::Text(text) => Ok(text.clone()),
        Datum::Int4(n) => Ok(SmolStr::from(n.to_string())),
        _ => Err(Error::new(
            sqlstate::NULL_VALUE_NOT_ALLOWED,
            "jsonb subscript in assignment must not be null",
        )),
    };
    let keys: Vec<SmolStr> = path.iter().map(key).collect::<Result<_>>()?;
    if keys.len() > datum::json::DEPTH_MAX {
        return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
    }
    let empty = |is_array| if is_array { Jsonb::Array(Vec::new()) } else { Jsonb::Object(Vec::new()) };
    let starts_with_number = matches!(path.first(), Some((_, Datum::Int4(_))));
    let mut document = whole.as_jsonb().cloned().unwrap_or_else(|| empty(starts_with_number));
    let mut place = &mut document;
    for (key, position) in keys.iter().zip(1..) {
        let missing = keys.get(position).map_or(Jsonb::Null, |next| empty(next.parse::<i32>().is_ok()));
        place = match place {
            Jsonb::Object(fields) => {
                let at = fields
                    .binary_search_by(|(other, _)| datum::json::compare_keys(other, key))
                    .unwrap_or_else(|at| {
                        fields.insert(at, (key.clone(), missing));
                        at
                    });
                &mut fields[at].1
            }
            Jsonb::Array(items) => {
                let index: i32 = key.parse().map_err(|_| {
                    let message = format!("path element at position {position} is not an integer: \"{key}\"");
                    Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message)
                })?;
                let at =
                    usize::try_from(index).ok().or(items.len().checked_sub(index.unsigned_abs() as usize));
                let at = at.ok_or_else(|| {
                    invalid(format!("path element at position {position} is out of range: {index}"))
                })?;
                if at >= items.len() {
                    // All steps together may add as much as one value holds.
                    if at.saturating_mul(size_of::<Jsonb>() * keys.len())
                        > datum::value_limit::value_bytes_max()
                    {
                        return Err(datum::value_limit::too_large());
                    }
                    items.resize(at, Jsonb::Null);
                    items.push(missing);
                }
                &mut items[at]
            }
            _ => {
                return Err(invalid("cannot replace existing key")
                    .detail("The path assumes key is a composite object, but it is a scalar value."));
            }
        };
    }
    *place = part.as_jsonb().cloned().unwrap_or(Jsonb::Null);
    Ok(Datum::jsonb(document))
}
