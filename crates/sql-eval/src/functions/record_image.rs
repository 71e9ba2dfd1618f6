//! `*=`, `*<` and their relatives, which compare rows by how their fields are represented.
//!
//! So `1.0` differs from `1.00`, and fields need no `=`. Triggers use `OLD *<> NEW` for tables with a `json` column.

use std::cmp::Ordering;

use datum::error::{Error, Result, sqlstate};
use datum::volatility::Volatility::{Immutable, Stable};
use datum::{Datum, Type, binary};

use super::declare::{BOOL, behind, f};
use super::registry::o;
use super::scalars;
use crate::Expr;
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::Function;

const ROWS: &[ArgType] = &[Exact(Type::Record), Exact(Type::Record)];

pub(crate) static PART: Part = Part {
    functions: &[
        behind("*=", f("record_image_eq", 3181, ROWS, BOOL, Immutable, eq)),
        behind("*<>", f("record_image_ne", 3182, ROWS, BOOL, Immutable, ne)),
        behind("*<", f("record_image_lt", 3183, ROWS, BOOL, Immutable, lt)),
        behind("*>", f("record_image_gt", 3184, ROWS, BOOL, Immutable, gt)),
        behind("*<=", f("record_image_le", 3185, ROWS, BOOL, Immutable, le)),
        behind("*>=", f("record_image_ge", 3186, ROWS, BOOL, Immutable, ge)),
    ],
    operators: &[
        o("*=", 3188, 3181, "*=", "*<>"),
        o("*<>", 3189, 3182, "*<>", "*="),
        o("*<", 3190, 3183, "*>", "*>="),
        o("*>", 3191, 3184, "*<", "*<="),
        o("*<=", 3192, 3185, "*>=", "*>"),
        o("*>=", 3193, 3186, "*<=", "*<"),
    ],
    sets: &[],
    aggregates: &[],
};

/// It is not declared immutable, because leaseholders cannot look it up.
static KEY: Function = f("record_image_key", 0, &[Exact(Type::Record)], Exact(Type::Bytea), Stable, key);

/// What `ORDER BY row USING *<` sorts by.
pub fn sort_key(row: Expr) -> Expr {
    Expr::Call { function: &KEY, args: vec![row], ty: Type::Bytea }
}

scalars! {
    key(row: any) => image_key(row);
    eq(a: any, b: any) => compare(a, b).map(Ordering::is_eq);
    ne(a: any, b: any) => compare(a, b).map(Ordering::is_ne);
    lt(a: any, b: any) => compare(a, b).map(Ordering::is_lt);
    gt(a: any, b: any) => compare(a, b).map(Ordering::is_gt);
    le(a: any, b: any) => compare(a, b).map(Ordering::is_le);
    ge(a: any, b: any) => compare(a, b).map(Ordering::is_ge);
}

/// Bytes that sort as the binary formats of the fields do. NULL comes last.
fn image_key(row: &Datum) -> Result<Datum> {
    const END: u8 = 0;
    const BYTE: u8 = 1;
    const NULL: u8 = 2;
    let Datum::Record(row) = row else { return Err(Error::internal("the image of a value that is no row")) };
    let mut bytes = Vec::new();
    for (value, ty) in row.fields.iter().zip(&row.types) {
        let mut image = Vec::new();
        binary::to_binary(value, *ty, &mut image)?;
        bytes.extend(image.into_iter().flat_map(|byte| [BYTE, byte]));
        bytes.push(if value.is_null() { NULL } else { END });
    }
    Ok(Datum::bytea(bytes))
}

/// The first fields that differ decide, by the length and the bytes of their binary format. NULL comes last.
fn compare(a: &Datum, b: &Datum) -> Result<Ordering> {
    let mismatch = |message: String| Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
    let (Datum::Record(a), Datum::Record(b)) = (a, b) else {
        return mismatch("cannot compare values that are not rows".to_owned());
    };
    for (at, (ty, other)) in a.types.iter().zip(&b.types).enumerate() {
        if ty != other {
            let column = at + 1;
            return mismatch(format!(
                "cannot compare dissimilar column types {ty} and {other} at record column {column}"
            ));
        }
        let image = |value: &Datum| {
            let mut bytes = Vec::new();
            binary::to_binary(value, *ty, &mut bytes).map(|()| (value.is_null(), bytes.len(), bytes))
        };
        let order = image(&a.fields[at])?.cmp(&image(&b.fields[at])?);
        if order.is_ne() {
            return Ok(order);
        }
    }
    match a.fields.len() == b.fields.len() {
        true => Ok(Ordering::Equal),
        false => mismatch("cannot compare record types with different numbers of columns".to_owned()),
    }
}
