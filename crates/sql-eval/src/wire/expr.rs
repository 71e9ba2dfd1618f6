//! Expressions.

use std::sync::Arc;

use base::encoding::{DecodeError, take_u8};
use datum::codec::take_varint;
use datum::stack::with_stack;
use datum::wire::{Decoded, Wire, put_list, room, take_str};
use datum::{Datum, Type};

use crate::Expr;
use crate::aggregate::{AggregateCall, AggregateFunction};
use crate::expr::InList;
use crate::function::{self, ArgType, Function};
use crate::functions::zoned;
use crate::semantics::legacy;

/// Most levels of an expression. Statements can make deep ones, such as a sum of thousands of terms.
const DEPTH_MAX: usize = 100_000;

const CONST: u8 = 0;
const COLUMN: u8 = 1;
const PARAM: u8 = 2;
const REGISTER: u8 = 3;
const CALL: u8 = 4;
const AND: u8 = 5;
const OR: u8 = 6;
const NOT: u8 = 7;
const IS_NULL: u8 = 8;
const IS_DISTINCT: u8 = 9;
const CASE: u8 = 10;
const COALESCE: u8 = 11;
const MIN_MAX: u8 = 12;
const CAST: u8 = 13;
const ANY_ALL: u8 = 14;
const IN: u8 = 15;
const ARRAY: u8 = 16;
const SUBSCRIPT: u8 = 17;
const SLICE: u8 = 18;
const ROW: u8 = 19;
const FIELD: u8 = 20;

impl Wire for Expr {
    fn put(&self, out: &mut Vec<u8>) {
        with_stack(|| put_expr(self, out));
    }

    fn take(input: &mut &[u8]) -> Decoded<Expr> {
        take_expr(input, 0)
    }
}

fn put_expr(expr: &Expr, out: &mut Vec<u8>) {
    match expr {
        Expr::Const(value, ty) => {
            out.push(CONST);
            value.put(out);
            ty.put(out);
        }
        Expr::Column(i, ty) => {
            out.push(COLUMN);
            (*i, *ty).put(out);
        }
        Expr::Param(i, ty) => {
            out.push(PARAM);
            (*i, *ty).put(out);
        }
        Expr::Register(i, ty) => {
            out.push(REGISTER);
            (*i, *ty).put(out);
        }
        Expr::Call { function, args, ty } => {
            out.push(CALL);
            put_called(expr, function, out);
            put_list(args, out);
            ty.put(out);
        }
        Expr::And(parts) => {
            out.push(AND);
            put_list(parts, out);
        }
        Expr::Or(parts) => {
            out.push(OR);
            put_list(parts, out);
        }
        Expr::Not(inner) => {
            out.push(NOT);
            inner.put(out);
        }
        Expr::IsNull(inner) => {
            out.push(IS_NULL);
            inner.put(out);
        }
        Expr::IsDistinct { left, right, negated } => {
            out.push(IS_DISTINCT);
            left.put(out);
            right.put(out);
            negated.put(out);
        }
        Expr::Case { whens, otherwise, ty } => {
            out.push(CASE);
            put_list(whens, out);
            otherwise.put(out);
            ty.put(out);
        }
        Expr::Coalesce(args, ty) => {
            out.push(COALESCE);
            put_list(args, out);
            ty.put(out);
        }
        Expr::MinMax { greatest, args, ty } => {
            out.push(MIN_MAX);
            greatest.put(out);
            put_list(args, out);
            ty.put(out);
        }
        Expr::Cast { expr, to, explicit } => {
            out.push(CAST);
            expr.put(out);
            to.put(out);
            explicit.put(out);
        }
        Expr::AnyAll { left, function, array, all } => {
            out.push(ANY_ALL);
            left.put(out);
            put_called(expr, function, out);
            array.put(out);
            all.put(out);
        }
        Expr::In { left, list } => {
            out.push(IN);
            left.put(out);
            put_list(&list.items, out);
        }
        Expr::Array(items, element) => {
            out.push(ARRAY);
            put_list(items, out);
            element.put(out);
        }
        Expr::Subscript { array, index, ty } => {
            out.push(SUBSCRIPT);
            array.put(out);
            index.put(out);
            ty.put(out);
        }
        Expr::Slice { array, lower, upper, ty } => {
            out.push(SLICE);
            array.put(out);
            lower.put(out);
            upper.put(out);
            ty.put(out);
        }
        Expr::Row(fields, names) => {
            out.push(ROW);
            put_list(fields, out);
            names.as_ref().map(|names| names.to_vec()).put(out);
        }
        Expr::Field(inner, i, ty) => {
            out.push(FIELD);
            inner.put(out);
            (*i, *ty).put(out);
        }
    }
}

fn take_expr(input: &mut &[u8], depth: usize) -> Decoded<Expr> {
    if depth > DEPTH_MAX {
        return Err(DecodeError("an expression is nested too deep"));
    }
    with_stack(|| take_inner(input, depth + 1))
}

fn take_inner(input: &mut &[u8], depth: usize) -> Decoded<Expr> {
    let one = |input: &mut &[u8]| take_expr(input, depth).map(Box::new);
    let maybe = |input: &mut &[u8]| bool::take(input)?.then(|| one(input)).transpose();
    let list = |input: &mut &[u8]| {
        let count = take_varint(input)?;
        let mut items = Vec::with_capacity(room(count, input));
        for _ in 0..count {
            items.push(take_expr(input, depth)?);
        }
        Ok(items)
    };
    Ok(match take_u8(input)? {
        CONST => Expr::Const(Datum::take(input)?, Type::take(input)?),
        COLUMN => Expr::Column(u32::take(input)?, Type::take(input)?),
        PARAM => Expr::Param(u32::take(input)?, Type::take(input)?),
        REGISTER => Expr::Register(u32::take(input)?, Type::take(input)?),
        CALL => {
            let function = take_function(input)?;
            let args = list(input)?;
            Expr::Call { function, args, ty: Type::take(input)? }
        }
        AND => Expr::And(list(input)?),
        OR => Expr::Or(list(input)?),
        NOT => Expr::Not(one(input)?),
        IS_NULL => Expr::IsNull(one(input)?),
        IS_DISTINCT => {
            let (left, right) = (one(input)?, one(input)?);
            Expr::IsDistinct { left, right, negated: bool::take(input)? }
        }
        CASE => {
            let count = take_varint(input)?;
            let mut whens = Vec::with_capacity(room(count, input));
            for _ in 0..count {
                whens.push((take_expr(input, depth)?, take_expr(input, depth)?));
            }
            Expr::Case { whens, otherwise: maybe(input)?, ty: Type::take(input)? }
        }
        COALESCE => Expr::Coalesce(list(input)?, Type::take(input)?),
        MIN_MAX => {
            let greatest = bool::take(input)?;
            Expr::MinMax { greatest, args: list(input)?, ty: Type::take(input)? }
        }
        CAST => {
            let expr = one(input)?;
            Expr::Cast { expr, to: Wire::take(input)?, explicit: bool::take(input)? }
        }
        ANY_ALL => {
            let left = one(input)?;
            let function = take_function(input)?;
            Expr::AnyAll { left, function, array: one(input)?, all: bool::take(input)? }
        }
        IN => Expr::In { left: one(input)?, list: Arc::new(InList::new(list(input)?)) },
        ARRAY => Expr::Array(list(input)?, &Type::take(input)?.facts().ty),
        SUBSCRIPT => {
            let (array, index) = (one(input)?, one(input)?);
            Expr::Subscript { array, index, ty: Type::take(input)? }
        }
        SLICE => {
            let array = one(input)?;
            let (lower, upper) = (maybe(input)?, maybe(input)?);
            Expr::Slice { array, lower, upper, ty: Type::take(input)? }
        }
        ROW => {
            let fields = list(input)?;
            let names: Option<Vec<smol_str::SmolStr>> = Wire::take(input)?;
            Expr::Row(fields, names.map(Arc::from))
        }
        FIELD => Expr::Field(one(input)?, u32::take(input)?, Type::take(input)?),
        _ => return Err(DecodeError("unknown kind of expression")),
    })
}

// -- functions: by name and parameters ---------------------------------------------------------------------

const EXACT: u8 = 0;
const ANY_ELEMENT: u8 = 1;
const ANY_ARRAY: u8 = 2;
const ANY_ENUM: u8 = 3;
const ANY: u8 = 4;
const ANY_NON_ARRAY: u8 = 5;
const ANY_RANGE: u8 = 6;
const ANY_MULTIRANGE: u8 = 7;

/// Follows the name of a corrected function. The name alone means its twin with the legacy meaning.
const CORRECTED: &str = " 6";

fn put_called(call: &Expr, function: &Function, out: &mut Vec<u8>) {
    if legacy::has_changed(call) {
        put_function(&format!("{}{CORRECTED}", function.name), function.args, function.variadic, out);
    } else {
        put_function(function.name, function.args, function.variadic, out);
    }
}

fn put_function(name: &str, args: &[ArgType], variadic: bool, out: &mut Vec<u8>) {
    datum::wire::put_slice(out, name.as_bytes());
    variadic.put(out);
    args.len().put(out);
    for arg in args {
        match arg {
            ArgType::Exact(ty) => {
                out.push(EXACT);
                ty.put(out);
            }
            ArgType::AnyElement => out.push(ANY_ELEMENT),
            ArgType::AnyArray => out.push(ANY_ARRAY),
            ArgType::AnyNonArray => out.push(ANY_NON_ARRAY),
            ArgType::AnyEnum => out.push(ANY_ENUM),
            ArgType::AnyRange => out.push(ANY_RANGE),
            ArgType::AnyMultirange => out.push(ANY_MULTIRANGE),
            ArgType::Any => out.push(ANY),
        }
    }
}

fn take_signature<'a>(input: &mut &'a [u8]) -> Decoded<(&'a str, bool, Vec<ArgType>)> {
    let (name, variadic, count) = (take_str(input)?, bool::take(input)?, take_varint(input)?);
    let mut args = Vec::with_capacity(room(count, input));
    for _ in 0..count {
        args.push(match take_u8(input)? {
            EXACT => ArgType::Exact(Type::take(input)?),
            ANY_ELEMENT => ArgType::AnyElement,
            ANY_ARRAY => ArgType::AnyArray,
            ANY_NON_ARRAY => ArgType::AnyNonArray,
            ANY_ENUM => ArgType::AnyEnum,
            ANY_RANGE => ArgType::AnyRange,
            ANY_MULTIRANGE => ArgType::AnyMultirange,
            ANY => ArgType::Any,
            _ => return Err(DecodeError("unknown kind of parameter")),
        });
    }
    Ok((name, variadic, args))
}

fn take_function(input: &mut &[u8]) -> Decoded<&'static Function> {
    let (name, variadic, args) = take_signature(input)?;
    let corrected = name.strip_suffix(CORRECTED);
    let overloads = function::functions(corrected.unwrap_or(name)).iter();
    let mut fitting = overloads.filter(|f| f.variadic == variadic && f.args == args);
    let function =
        fitting.next().or_else(|| crate::collation::calls::sent(name)).or_else(|| zoned::sent(name));
    let function = function.ok_or(DecodeError("function is unknown to this version"))?;
    Ok(if corrected.is_some() { function } else { legacy::twin(function) })
}

fn take_aggregate(input: &mut &[u8]) -> Decoded<&'static AggregateFunction> {
    let (name, _, args) = take_signature(input)?;
    let mut fitting = function::aggregates(name).iter().filter(|f| f.args == args);
    fitting.next().ok_or(DecodeError("aggregate is unknown to this version"))
}

impl Wire for AggregateCall {
    fn put(&self, out: &mut Vec<u8>) {
        put_function(self.function.name, self.function.args, false, out);
        put_list(&self.args, out);
        self.distinct.put(out);
        self.filter.put(out);
        put_list(&self.order_by, out);
        self.ty.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<AggregateCall> {
        Ok(AggregateCall {
            function: take_aggregate(input)?,
            args: Wire::take(input)?,
            distinct: Wire::take(input)?,
            filter: Wire::take(input)?,
            order_by: Wire::take(input)?,
            ty: Wire::take(input)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::aggregate::AGGREGATES;

    #[test]
    fn name_and_parameters_identify_a_function() {
        // Volatile functions are never sent. pgcrypto has one with the name of a built-in function.
        let is_sent =
            |function: &&function::Function| function.volatility != datum::volatility::Volatility::Volatile;
        for function in function::all_functions().iter().filter(is_sent) {
            let mut bytes = Vec::new();
            put_function(function.name, function.args, function.variadic, &mut bytes);
            let found = take_function(&mut &bytes[..]).expect("it is there");
            assert!(std::ptr::eq(found, legacy::twin(function)), "{function:?} and {found:?}");
        }
        for function in AGGREGATES {
            let mut bytes = Vec::new();
            put_function(function.name, function.args, false, &mut bytes);
            let found = take_aggregate(&mut &bytes[..]).expect("it is there");
            assert_eq!((found.oid, found.args), (function.oid, function.args), "{}", function.name);
        }
    }

    #[test]
    fn deep_expressions_are_decoded_up_to_a_limit() {
        let plus = function::function("int4pl", &[Type::Int4, Type::Int4]).expect("addition");
        let mut sum = Expr::Column(0, Type::Int4);
        for i in 0..5_000 {
            sum = Expr::call(plus, vec![sum, Expr::Const(Datum::Int4(i), Type::Int4)]);
        }
        let bytes = sum.to_bytes();
        let back = Expr::from_bytes(&bytes).expect("reads");
        assert_eq!(back.to_bytes(), bytes);
        assert!(Expr::from_bytes(&vec![NOT; 1_000_000]).is_err());
    }
}
