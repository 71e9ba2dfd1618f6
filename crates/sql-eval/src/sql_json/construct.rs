//! The constructors of SQL/JSON, and `IS JSON`.

use std::borrow::Cow;
use std::collections::BTreeSet;

use datum::error::sqlstate;
use datum::stack::with_stack;
use datum::{ColumnType, Datum, Error, Result, Type};

use super::{Clauses, Form, Header, ItemType, malformed};
use crate::EvalContext;
use crate::functions::json::{push_string, written};
use crate::functions::json_text::{Kind, Raw};
use crate::functions::{json_build, read_value, type_of};

pub(super) fn evaluate(
    header: &Header<'_>,
    args: &[Datum],
    types: &[Type],
    ctx: &EvalContext<'_>,
) -> Result<Datum> {
    let json = match (header.clauses.form, args) {
        (Form::Object | Form::Array, _) => container(header, args, types, ctx)?,
        (_, [Datum::Null]) => return Ok(Datum::Null),
        (Form::Predicate, [value]) => return is_json(&text_of(value)?, header.clauses).map(Datum::Bool),
        (Form::Scalar, [_]) => json_build::to_json(args, types, ctx)?,
        (_, [value]) => {
            let text = text_of(value)?;
            datum::json::validate(&text)?;
            if header.clauses.unique_keys && !has_unique_keys(Raw::of(&text))? {
                return Err(Error::new(sqlstate::DUPLICATE_JSON_OBJECT_KEY, DUPLICATE_KEY));
            }
            Datum::Json((&*text).into())
        }
        _ => return Err(malformed()),
    };
    output(json, header.returning, ctx)
}

const DUPLICATE_KEY: &str = "duplicate JSON object key value";

/// The JSON text in a value of json, jsonb, bytea or a string type.
pub(super) fn text_of(value: &Datum) -> Result<Cow<'_, str>> {
    match value {
        Datum::Jsonb(json) => Ok(Cow::Owned(written(json))),
        Datum::Json(_) => datum::get::json(value).map(Cow::Borrowed),
        Datum::Bytea(bytes) => std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|_| {
            Error::new(sqlstate::CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\"")
        }),
        _ => datum::get::txt(value).map(Cow::Borrowed),
    }
}

fn output(json: Datum, to: ColumnType, ctx: &EvalContext<'_>) -> Result<Datum> {
    match (&json, to.ty) {
        (Datum::Json(_), Type::Json) | (Datum::Jsonb(_), Type::Jsonb) => Ok(json),
        (_, Type::Bytea) => Ok(Datum::bytea(text_of(&json)?.as_bytes())),
        _ => read_value(&text_of(&json)?, to, ctx.settings(), ctx.session),
    }
}

fn container(header: &Header<'_>, args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let is_object = header.clauses.form == Form::Object;
    let is_jsonb = header.returning.ty == Type::Jsonb;
    if is_object {
        check_keys(
            args.iter().zip(types.iter().copied()).step_by(2),
            header.clauses.unique_keys,
            is_jsonb,
            ctx,
        )?;
    }
    let width = 1 + usize::from(is_object);
    let mut kept = Vec::with_capacity(args.len());
    let mut kept_types = Vec::with_capacity(args.len());
    for (member, types) in args.chunks(width).zip(types.chunks(width)) {
        if !(header.clauses.absent_on_null && member.last().is_some_and(Datum::is_null)) {
            kept.extend_from_slice(member);
            kept_types.extend_from_slice(types);
        }
    }
    match (is_object, is_jsonb) {
        (true, true) => json_build::jsonb_build_object(&kept, &kept_types, ctx),
        (true, false) => json_build::json_build_object(&kept, &kept_types, ctx),
        (false, true) => json_build::jsonb_build_array(&kept, &kept_types, ctx),
        (false, false) => json_build::json_build_array(&kept, &kept_types, ctx),
    }
}

/// Returns 22004 for a key that is NULL, and 22030 for a repeated one if they must be unique.
pub(crate) fn check_keys<'a>(
    keys: impl Iterator<Item = (&'a Datum, Type)>,
    must_be_unique: bool,
    is_jsonb: bool,
    ctx: &EvalContext<'_>,
) -> Result<()> {
    let mut seen = BTreeSet::new();
    for (key, ty) in keys {
        if key.is_null() {
            return Err(Error::new(
                sqlstate::NULL_VALUE_NOT_ALLOWED,
                "null value not allowed for object key",
            ));
        }
        if must_be_unique
            && let Some(repeated) = seen.replace(json_build::key_text(key, type_of(key, ty), ctx)?)
        {
            let mut message = DUPLICATE_KEY.to_owned();
            if !is_jsonb {
                message.push_str(": ");
                push_string(&repeated, &mut message);
            }
            return Err(Error::new(sqlstate::DUPLICATE_JSON_OBJECT_KEY, message));
        }
    }
    Ok(())
}

fn is_json(text: &str, clauses: Clauses) -> Result<bool> {
    let raw = Raw::of(text);
    let item = match raw.kind() {
        Kind::Object => ItemType::Object,
        Kind::Array => ItemType::Array,
        _ => ItemType::Scalar,
    };
    if clauses.item != ItemType::Any && clauses.item != item {
        return Ok(false);
    }
    match datum::json::validate(text).and_then(|()| Ok(!clauses.unique_keys || has_unique_keys(raw)?)) {
        Err(error) if error.is_invalid_value() => Ok(false),
        answer => answer,
    }
}

/// Whether no object in a valid text repeats a key.
fn has_unique_keys(raw: Raw<'_>) -> Result<bool> {
    let members = match raw.kind() {
        Kind::Array => raw.elements()?,
        Kind::Object => {
            let (keys, values): (BTreeSet<_>, Vec<_>) = raw.fields()?.into_iter().unzip();
            if keys.len() < values.len() {
                return Ok(false);
            }
            values
        }
        _ => return Ok(true),
    };
    for member in members {
        if !with_stack(|| has_unique_keys(member))? {
            return Ok(false);
        }
    }
    Ok(true)
}
