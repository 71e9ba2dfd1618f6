//! JSON to rows: json_populate_record, json_to_record, their variants for sets, and the same for jsonb.
//!
//! All of them take a row that gives the type and the values of missing keys, and a document. For a column definition
//! list, the binder makes that row and adds an array with the modifiers of the columns. The functions for sets return
//! an array of rows, which the binder gives to unnest.

use datum::arrays::{Dimension, check_dimensions};
use datum::error::{Error, Result, invalid, sqlstate};
use datum::stack::with_stack;
use datum::value::Array;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Type, text};

use super::arity;
use super::json_text::{Kind, Raw};
use crate::domains;
use crate::expr::EvalContext;
use crate::function::{ArgType, Function, ReturnType};

macro_rules! functions {
    ($($name:literal, $oid:literal, $document:ident, $ret:ident, $code:ident;)*) => { &[$(
        Function {
            name: $name,
            oid: $oid,
            args: &[ArgType::AnyElement, ArgType::Exact(Type::$document)],
            variadic: false,
            ret: ReturnType::$ret,
            strict: false,
            volatility: Volatility::Stable,
            eval: |_, _| Err(arity($name)),
            typed: Some(|args, types, ctx| $code($name, args, types, ctx)),
            comparison: None,
            operator: None,
        },
    )*] };
}

static FUNCTIONS: &[Function] = functions! {
    "json_populate_record", 3960, Json, AnyElement, one_row;
    "json_populate_recordset", 3961, Json, AnyArray, all_rows;
    "json_to_record", 3204, Json, AnyElement, one_row;
    "json_to_recordset", 3205, Json, AnyArray, all_rows;
    "jsonb_populate_record", 3209, Jsonb, AnyElement, one_row;
    "jsonb_populate_recordset", 3475, Jsonb, AnyArray, all_rows;
    "jsonb_to_record", 3490, Jsonb, AnyElement, one_row;
    "jsonb_to_recordset", 3491, Jsonb, AnyArray, all_rows;
};

/// One of these functions by its name.
pub fn function(name: &str) -> Option<&'static Function> {
    FUNCTIONS.iter().find(|function| function.name == name)
}

fn document(value: &Datum, ctx: &EvalContext<'_>) -> Option<String> {
    (!value.is_null()).then(|| text::to_string(value, Type::Json, ctx.settings()))
}

fn one_row(name: &str, args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([base, json, rest @ ..], [ty, ..]) = (args, types) else { return Err(arity(name)) };
    let shape = Shape::of(name, base, *ty, rest.first())?;
    match document(json, ctx) {
        Some(json) => shape.row(Raw::of(&json), ctx),
        None if name.ends_with("to_record") => Ok(Datum::Null),
        None => Ok(base.clone()),
    }
}

pub(crate) fn jsonb_populate_record_valid(
    args: &[Datum],
    types: &[Type],
    ctx: &EvalContext<'_>,
) -> Result<Datum> {
    match one_row("jsonb_populate_record", args, types, ctx) {
        Err(error) if !error.is_invalid_value() => Err(error),
        row => Ok(Datum::Bool(row.is_ok())),
    }
}

fn all_rows(name: &str, args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([base, json, rest @ ..], [ty, ..]) = (args, types) else { return Err(arity(name)) };
    let shape = Shape::of(name, base, *ty, rest.first())?;
    let Some(json) = document(json, ctx) else { return Ok(Datum::Null) };
    let (json, is_jsonb) = (Raw::of(&json), name.starts_with("jsonb"));
    match json.kind() {
        Kind::Array => {}
        _ if is_jsonb => return Err(invalid(format!("cannot call {name} on a non-array"))),
        Kind::Object => return Err(invalid(format!("cannot call {name} on an object"))),
        _ => return Err(invalid(format!("cannot call {name} on a scalar"))),
    }
    let (mut rows, mut bytes) = (Vec::new(), 0usize);
    for member in json.elements()? {
        if member.kind() != Kind::Object {
            return Err(invalid(format!("argument of {name} must be an array of objects")));
        }
        let row = shape.row(member, ctx)?;
        bytes = bytes.saturating_add(row.memory_size());
        if bytes > datum::value_limit::value_bytes_max() {
            return Err(datum::value_limit::too_large());
        }
        rows.push(row);
    }
    Ok(Datum::array(*ty, rows))
}

/// The rows to make.
struct Shape<'a> {
    ty: Type,
    names: std::sync::Arc<[smol_str::SmolStr]>,
    types: Vec<ColumnType>,
    /// The values of missing keys; empty if all are NULL.
    defaults: &'a [Datum],
}

impl<'a> Shape<'a> {
    fn of(name: &str, base: &'a Datum, ty: Type, typmods: Option<&Datum>) -> Result<Shape<'a>> {
        let row = if let Datum::Record(row) = base { Some(&**row) } else { None };
        let (names, types) = match (ty.composite(), row) {
            (Some(composite), _) => {
                let fields = composite.fields().iter();
                (
                    fields.clone().map(|field| field.name.clone()).collect(),
                    fields.map(|field| field.ty).collect(),
                )
            }
            (None, Some(row)) => {
                let typmod =
                    |at: usize| typmods?.as_array()?.items.get(at)?.as_i64().map(|typmod| typmod as i32);
                let types = row
                    .types
                    .iter()
                    .enumerate()
                    .map(|(at, ty)| ColumnType::with_typmod(*ty, typmod(at).unwrap_or(-1)));
                ((0..row.fields.len()).map(|at| row.name(at)).collect(), types.collect())
            }
            (None, None) if ty == Type::Record => return Err(unknown_row_type(name)),
            (None, None) => {
                return Err(Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!("first argument of {name} must be a row type"),
                ));
            }
        };
        Ok(Shape { ty, names, types, defaults: row.map_or(&[], |row| &row.fields) })
    }

    fn row(&self, json: Raw<'_>, ctx: &EvalContext<'_>) -> Result<Datum> {
        let given = match json.kind() {
            Kind::Object => json.fields()?,
            Kind::Array => return Err(invalid("cannot call populate_composite on an array")),
            _ => return Err(invalid("cannot call populate_composite on a scalar")),
        };
        let mut fields = Vec::with_capacity(self.types.len());
        for (at, (name, ty)) in self.names.iter().zip(&self.types).enumerate() {
            let default = self.defaults.get(at).unwrap_or(&Datum::Null);
            // The last of equal keys counts.
            let field = match given.iter().rfind(|(key, _)| key == name) {
                Some((_, json)) => with_stack(|| value(*json, name, *ty, default, ctx))?,
                None => default.clone(),
            };
            fields.push(domains::checked(field, *ty, false, ctx)?);
        }
        Ok(match self.ty.composite() {
            Some(composite) => composite.value(fields),
            None => Datum::named_record(
                fields,
                self.types.iter().map(|ty| ty.ty).collect(),
                Some(self.names.clone()),
            ),
        })
    }
}

/// The error for a call whose result type nothing determines.
pub(crate) fn unknown_row_type(name: &str) -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("could not determine row type for result of {name}"))
        .hint("Provide a non-null record argument, or call the function in the FROM clause using a column definition list.")
}

/// The value of a key, or of an element of its array, as a value of a type.
pub(crate) fn value(
    json: Raw<'_>,
    key: &str,
    ty: ColumnType,
    default: &Datum,
    ctx: &EvalContext<'_>,
) -> Result<Datum> {
    match (json.kind(), ty.ty) {
        (Kind::Null, _) => Ok(Datum::Null),
        (_, Type::Json | Type::Jsonb) => text::from_text(json.0, ty, ctx.settings()),
        (Kind::String, _) => text::from_text(&json.text()?.unwrap_or_default(), ty, ctx.settings()),
        (_, Type::Array(element)) => {
            array(json, key, ColumnType::with_typmod(*element, ty.shown_typmod()), ctx)
        }
        (_, Type::Composite(_) | Type::Record) => {
            Shape::of("populate_composite", default, ty.ty, None)?.row(json, ctx)
        }
        _ => text::from_text(json.0, ty, ctx.settings()),
    }
}

/// The first members decide how many dimensions an array has.
fn array(json: Raw<'_>, key: &str, element: ColumnType, ctx: &EvalContext<'_>) -> Result<Datum> {
    let (mut level, mut dimensions) = (vec![json], Vec::<Dimension>::new());
    while dimensions.is_empty() || level.first().is_some_and(|first| first.kind() == Kind::Array) {
        check_dimensions(dimensions.len() + 1)?;
        let (mut next, mut len) = (Vec::new(), None);
        for (at, member) in level.iter().enumerate() {
            if member.kind() != Kind::Array {
                return Err(not_an_array(key, &dimensions, at));
            }
            let members = member.elements()?;
            if *len.get_or_insert(members.len()) != members.len() {
                return Err(Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, "malformed JSON array")
                    .detail("Multidimensional arrays must have sub-arrays with matching dimensions."));
            }
            next.extend(members);
        }
        dimensions.push(Dimension { lower: 1, len: len.unwrap_or(0) });
        level = next;
    }
    let items = level.into_iter().map(|json| value(json, key, element, &Datum::Null, ctx));
    Ok(Array::shaped(element.ty, &dimensions, items.collect::<Result<_>>()?).into())
}

fn not_an_array(key: &str, dimensions: &[Dimension], mut at: usize) -> Error {
    let mut place = String::new();
    for len in dimensions.iter().rev().map(|dimension| dimension.len.max(1)) {
        place.insert_str(0, &format!("[{}]", at % len));
        at /= len;
    }
    let what = if place.is_empty() { "value".to_owned() } else { format!("array element {place}") };
    Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, "expected JSON array")
        .hint(format!("See the {what} of key \"{key}\"."))
}
