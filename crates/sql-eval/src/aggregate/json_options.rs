//! The JSON aggregates that leave out NULLs or refuse repeated keys. They keep their input, and pass what remains of it
//! to the plain aggregate.

use datum::{Datum, Jsonb, Result, Type};

use super::{Accumulator, AggregateKind, State};
use crate::EvalContext;
use crate::sql_json::check_keys;

/// Which of these aggregates it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JsonOptions {
    pub is_jsonb: bool,
    /// It takes keys and values.
    pub is_object: bool,
    /// It leaves out values that are NULL.
    pub is_strict: bool,
    /// It refuses a repeated key, also one whose value is left out.
    pub is_unique: bool,
}

impl JsonOptions {
    /// The result for the arguments of all rows, one row after the other.
    pub(super) fn result(
        self,
        args: &[Datum],
        types: Option<Box<[Type; 2]>>,
        ctx: &EvalContext<'_>,
    ) -> Result<Datum> {
        if self.is_object {
            let ty = types.as_ref().map_or(Type::Unknown, |types| types[0]);
            check_keys(args.iter().step_by(2).map(|key| (key, ty)), self.is_unique, self.is_jsonb, ctx)?;
        }
        let text = State::JsonText { text: String::new() };
        let (kind, state, empty) = match (self.is_object, self.is_jsonb) {
            (false, false) => (AggregateKind::JsonAgg, text, "[]"),
            (false, true) => (AggregateKind::JsonbAgg, State::JsonItems(Vec::new()), "[]"),
            (true, false) => (AggregateKind::JsonObjectAgg, text, "{  }"),
            (true, true) => (AggregateKind::JsonbObjectAgg, State::JsonFields(Vec::new()), "{}"),
        };
        let mut plain = Accumulator { kind, state, types, kept: None, bytes: 0, is_padded: false };
        for row in args.chunks(1 + usize::from(self.is_object)) {
            if !(self.is_strict && row.last().is_some_and(Datum::is_null)) {
                plain.add(row, ctx)?;
            }
        }
        Ok(match plain.result(ctx)? {
            Datum::Null if self.is_jsonb => Datum::jsonb(Jsonb::parse(empty)?),
            Datum::Null => Datum::Json(empty.into()),
            value => value,
        })
    }
}
