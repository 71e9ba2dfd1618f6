//! `JSON_EXISTS`, `JSON_VALUE` and `JSON_QUERY`, also as columns of `JSON_TABLE`.

use std::borrow::Cow;

use datum::error::sqlstate;
use datum::{Datum, Error, Jsonb, Result, Type};

use super::construct::text_of;
use super::{Behavior, Form, Header, Wrapper, malformed};
use crate::builtin::jsonpath::passing::{Passing, PathItem};
use crate::functions::json::written;
use crate::functions::json_text::Raw;
use crate::functions::{populate, read_value, to_text};
use crate::{EvalContext, domains};

/// A path, and what to make of its items.
pub(super) struct Query<'a> {
    header: Header<'a>,
    path: &'a Datum,
    default_on_empty: &'a Datum,
    default_on_error: &'a Datum,
}

pub(super) fn evaluate(header: Header<'_>, operands: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let [input, variables, rest @ ..] = operands else { return Err(malformed()) };
    let query = Query::new(header, rest)?;
    if input.is_null() || query.path.is_null() {
        return Ok(Datum::Null);
    }
    let document = document(input)?;
    query.apply(&document, &Passing::new(variables, ctx)?, ctx)
}

/// The input as jsonb. `ON ERROR` does not handle an invalid text.
pub(super) fn document(input: &Datum) -> Result<Cow<'_, Jsonb>> {
    match input.as_jsonb() {
        Some(json) => Ok(Cow::Borrowed(json)),
        None => Jsonb::parse(&text_of(input)?).map(Cow::Owned),
    }
}

impl<'a> Query<'a> {
    /// The operands are the path and the two defaults.
    pub(super) fn new(header: Header<'a>, operands: &'a [Datum]) -> Result<Query<'a>> {
        let [path, default_on_empty, default_on_error] = operands else { return Err(malformed()) };
        Ok(Query { header, path, default_on_empty, default_on_error })
    }

    pub(super) fn apply(
        &self,
        document: &Jsonb,
        variables: &Passing,
        ctx: &EvalContext<'_>,
    ) -> Result<Datum> {
        let clauses = self.header.clauses;
        let result = if clauses.form == Form::Exists {
            variables.exists(document, self.path, ctx.settings())?.and_then(|found| self.truth(found, ctx))
        } else {
            match variables.items(document, self.path, ctx.settings())? {
                Ok(items) if items.is_empty() => return self.without_items(ctx),
                Ok(items) if clauses.form == Form::Value => self.scalar(&items, ctx),
                Ok(items) => self.wrapped(items).and_then(|json| self.converted(json, ctx)),
                Err(error) => Err(error),
            }
        };
        match result.and_then(|value| domains::checked(value, self.header.returning, false, ctx)) {
            Err(error) if error.is_invalid_value() && clauses.on_error != Behavior::Error => {
                self.substitute("ERROR", clauses.on_error, self.default_on_error, ctx)
            }
            result => result,
        }
    }

    fn without_items(&self, ctx: &EvalContext<'_>) -> Result<Datum> {
        if self.header.clauses.on_empty != Behavior::Error {
            return self.substitute("EMPTY", self.header.clauses.on_empty, self.default_on_empty, ctx);
        }
        let place = match self.header.column {
            "" => String::new(),
            column => format!(" of column \"{column}\""),
        };
        Err(Error::new(
            sqlstate::NO_SQL_JSON_ITEM,
            format!("no SQL/JSON item found for specified path{place}"),
        ))
    }

    /// The value `ON EMPTY` or `ON ERROR`.
    fn substitute(
        &self,
        event: &str,
        behavior: Behavior,
        default: &Datum,
        ctx: &EvalContext<'_>,
    ) -> Result<Datum> {
        let value = match behavior {
            Behavior::Default => Ok(default.clone()),
            Behavior::EmptyArray => self.converted(Jsonb::Array(Vec::new()), ctx),
            Behavior::EmptyObject => self.converted(Jsonb::Object(Vec::new()), ctx),
            Behavior::True | Behavior::False => self.truth(behavior == Behavior::True, ctx),
            Behavior::Null | Behavior::Unknown | Behavior::Error => Ok(Datum::Null),
        };
        match value.and_then(|value| domains::checked(value, self.header.returning, false, ctx)) {
            Err(error) if error.is_invalid_value() => {
                let message = format!(
                    "could not coerce ON {event} expression ({}) to the RETURNING type",
                    behavior.words()
                );
                Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(error.fields().message.clone()))
            }
            result => result,
        }
    }

    fn truth(&self, found: bool, ctx: &EvalContext<'_>) -> Result<Datum> {
        match self.header.returning.ty {
            Type::Bool => Ok(Datum::Bool(found)),
            Type::Int4 => Ok(Datum::Int4(found.into())),
            _ => self.read(&found.to_string(), ctx),
        }
    }

    /// The result of `JSON_VALUE`.
    fn scalar(&self, items: &[PathItem], ctx: &EvalContext<'_>) -> Result<Datum> {
        const WANTED: &str = "single scalar item";
        let [item] = items else {
            return Err(self.must_return(sqlstate::MORE_THAN_ONE_SQL_JSON_ITEM, WANTED));
        };
        match (&item.json, &item.moment) {
            (Jsonb::Array(_) | Jsonb::Object(_), _) => {
                Err(self.must_return(sqlstate::SQL_JSON_SCALAR_REQUIRED, WANTED))
            }
            (Jsonb::Null, _) => Ok(Datum::Null),
            (json, _) if matches!(self.header.returning.ty, Type::Json | Type::Jsonb) => {
                self.read(&written(json), ctx)
            }
            (_, Some(moment)) => self.read(&to_text(moment, Type::Unknown, ctx)?, ctx),
            (Jsonb::String(text), _) => self.read(text, ctx),
            (Jsonb::Bool(truth), _) => self.read(if *truth { "t" } else { "f" }, ctx),
            (number, _) => self.read(&written(number), ctx),
        }
    }

    /// The items of `JSON_QUERY` as one value.
    fn wrapped(&self, mut items: Vec<PathItem>) -> Result<Jsonb> {
        match (self.header.clauses.wrapper, items.len()) {
            (Wrapper::Without | Wrapper::Conditional, 1) => Ok(items.remove(0).json),
            (Wrapper::Without, _) => {
                let wanted = "single item when no wrapper is requested";
                Err(self
                    .must_return(sqlstate::MORE_THAN_ONE_SQL_JSON_ITEM, wanted)
                    .hint("Use the WITH WRAPPER clause to wrap SQL/JSON items into an array."))
            }
            _ => Ok(Jsonb::Array(items.into_iter().map(|item| item.json).collect())),
        }
    }

    /// The result of `JSON_QUERY`.
    fn converted(&self, json: Jsonb, ctx: &EvalContext<'_>) -> Result<Datum> {
        let to = self.header.returning;
        match (&json, to.ty) {
            (Jsonb::String(text), _) if self.header.clauses.omit_quotes => self.read(text, ctx),
            (_, Type::Jsonb) => Ok(Datum::jsonb(json)),
            (_, Type::Bytea) => Ok(Datum::bytea(written(&json).into_bytes())),
            (Jsonb::Array(_) | Jsonb::Object(_), Type::Array(_) | Type::Composite(_)) => {
                populate::value(Raw::of(&written(&json)), self.header.column, to, &Datum::Null, ctx)
            }
            _ => self.read(&written(&json), ctx),
        }
    }

    fn read(&self, text: &str, ctx: &EvalContext<'_>) -> Result<Datum> {
        read_value(text, self.header.returning, ctx.settings(), ctx.session)
    }

    fn must_return(&self, code: &'static str, wanted: &str) -> Error {
        let place = match self.header.column {
            "" => format!("in {}", self.header.clauses.form.name().to_ascii_uppercase()),
            column => format!("for column \"{column}\""),
        };
        Error::new(code, format!("JSON path expression {place} must return {wanted}"))
    }
}
