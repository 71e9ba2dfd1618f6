//! Applies a path for `JSON_VALUE` and its relatives, with the variables of their `PASSING`.

use std::cell::RefCell;

use datum::builtin::jsonpath::Node;
use datum::{Datum, Error, FormatSettings, Jsonb, Result, get};
use smol_str::SmolStr;

use super::compare::{Item, moment};
use super::eval::{Evaluation, Flow, Scope, Stop};
use super::functions::parsed;
use crate::EvalContext;
use crate::functions::json_build::to_jsonb_value;

/// The variables of paths.
pub(crate) struct Passing {
    values: Jsonb,
    moments: Vec<(SmolStr, Item<'static>)>,
}

/// An item that a path yields.
pub(crate) struct PathItem {
    pub json: Jsonb,
    /// The date or time that the string in `json` stands for.
    pub moment: Option<Datum>,
}

/// The inner error is one that `ON ERROR` handles.
pub(crate) type PathResult<T> = Result<Result<T>>;

impl Passing {
    /// The variables in a row with named fields.
    pub(crate) fn new(row: &Datum, ctx: &EvalContext<'_>) -> Result<Passing> {
        let Datum::Record(row) = row else { return Err(Error::internal("PASSING is not a row")) };
        let mut values = Vec::new();
        let mut moments = Vec::new();
        for (at, (value, ty)) in row.fields.iter().zip(&row.types).enumerate() {
            match value {
                Datum::Date(_)
                | Datum::Time(_)
                | Datum::TimeTz(..)
                | Datum::Timestamp(_)
                | Datum::TimestampTz(_) => {
                    moments.push((row.name(at), moment(value.clone(), ctx.settings())));
                }
                _ => values.push((row.name(at), to_jsonb_value(value, *ty, ctx)?)),
            }
        }
        // The first of equal names counts, and an object keeps the last.
        values.reverse();
        Ok(Passing { values: Jsonb::object(values), moments })
    }

    /// All items of a path.
    pub(crate) fn items(
        &self,
        document: &Jsonb,
        path: &Datum,
        settings: &FormatSettings,
    ) -> PathResult<Vec<PathItem>> {
        let mut items = Vec::new();
        let outcome = self.run(document, path, settings, |evaluation, root| {
            evaluation.collect(root, Scope::default(), false, &mut items)
        })?;
        let converted = |item: Item<'static>| {
            let moment = if let Item::Moment(value, _) = &item { Some(value.clone()) } else { None };
            PathItem { json: item.into_jsonb(), moment }
        };
        Ok(outcome.map(|()| items.into_iter().map(converted).collect()))
    }

    /// Whether a path has an item.
    pub(crate) fn exists(
        &self,
        document: &Jsonb,
        path: &Datum,
        settings: &FormatSettings,
    ) -> PathResult<bool> {
        self.run(document, path, settings, |evaluation, root| evaluation.exists(root, Scope::default()))
    }

    fn run<T>(
        &self,
        root: &Jsonb,
        path: &Datum,
        settings: &FormatSettings,
        work: impl FnOnce(&Evaluation<'_>, &Node) -> Flow<T>,
    ) -> PathResult<T> {
        let path = parsed(get::packed(path)?)?;
        let evaluation = Evaluation {
            root,
            variables: Some(&self.values),
            moments: &self.moments,
            lax: !path.strict,
            zone: Some(settings),
            work: 0.into(),
            ids: RefCell::default(),
        };
        match work(&evaluation, &path.root) {
            Ok(result) => Ok(Ok(result)),
            Err(Stop::Soft(error)) => Ok(Err(error)),
            Err(Stop::Hard(error)) => Err(error),
            Err(Stop::Enough) => Err(Error::internal("a path has stopped without a result")),
        }
    }
}
