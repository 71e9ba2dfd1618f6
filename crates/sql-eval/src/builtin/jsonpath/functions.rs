//! `@?`, `@@` and the functions `jsonb_path_*`. Those that end in `_tz` may use the session's time zone.

use std::cell::RefCell;
use std::rc::Rc;

use datum::answer::Answer;
use datum::builtin::jsonpath::{Node, Path};
use datum::error::{Error, Result, invalid, sqlstate};
use datum::json::Jsonb;
use datum::value_limit::collect_rows;
use datum::{Datum, get};

use super::compare::Item;
use super::eval::{Evaluation, Scope, Stop};
use crate::expr::EvalContext;
use crate::functions::arity;

/// The variants of a function.
#[derive(Clone, Copy)]
enum Mode<'a> {
    /// Silent, and without variables.
    Operator,
    Plain,
    WithZone(&'a EvalContext<'a>),
}

pub(crate) fn jsonb_path_exists_opr(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    exists(args, Mode::Operator)
}

pub(crate) fn jsonb_path_exists(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    exists(args, Mode::Plain)
}

pub(crate) fn jsonb_path_exists_tz(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    exists(args, Mode::WithZone(ctx))
}

pub(crate) fn jsonb_path_match_opr(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    matches(args, Mode::Operator)
}

pub(crate) fn jsonb_path_match(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    matches(args, Mode::Plain)
}

pub(crate) fn jsonb_path_match_tz(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    matches(args, Mode::WithZone(ctx))
}

pub(crate) fn jsonb_path_query(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    query(args, Mode::Plain).and_then(rows)
}

pub(crate) fn jsonb_path_query_tz(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    query(args, Mode::WithZone(ctx)).and_then(rows)
}

pub(crate) fn jsonb_path_query_array(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    Ok(Datum::jsonb(Jsonb::Array(query(args, Mode::Plain)?)))
}

pub(crate) fn jsonb_path_query_array_tz(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    Ok(Datum::jsonb(Jsonb::Array(query(args, Mode::WithZone(ctx))?)))
}

pub(crate) fn jsonb_path_query_first(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    query(args, Mode::Plain)?.into_iter().next().map(Datum::jsonb).answer()
}

pub(crate) fn jsonb_path_query_first_tz(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    query(args, Mode::WithZone(ctx))?.into_iter().next().map(Datum::jsonb).answer()
}

fn rows(values: Vec<Jsonb>) -> Result<Vec<Vec<Datum>>> {
    collect_rows(values.into_iter().map(|value| Ok(vec![Datum::jsonb(value)])))
}

fn exists(args: &[Datum], mode: Mode<'_>) -> Result<Datum> {
    run(args, mode, |evaluation, root| evaluation.exists(root, Scope::default())).answer()
}

fn matches(args: &[Datum], mode: Mode<'_>) -> Result<Datum> {
    match query(args, mode)?.as_slice() {
        [Jsonb::Bool(truth)] => Ok(Datum::Bool(*truth)),
        [Jsonb::Null] => Ok(Datum::Null),
        _ if is_silent(args, mode) => Ok(Datum::Null),
        _ => Err(Error::new(sqlstate::SINGLETON_SQL_JSON_ITEM_REQUIRED, "single boolean result is expected")),
    }
}

/// All items. After an error that is suppressed, those that came before it.
fn query(args: &[Datum], mode: Mode<'_>) -> Result<Vec<Jsonb>> {
    let mut items = Vec::new();
    run(args, mode, |evaluation, root| evaluation.collect(root, Scope::default(), false, &mut items))?;
    Ok(items.into_iter().map(Item::into_jsonb).collect())
}

fn is_silent(args: &[Datum], mode: Mode<'_>) -> bool {
    matches!(mode, Mode::Operator) || matches!(args.get(3), Some(Datum::Bool(true)))
}

/// `None` after an error that is suppressed. The arguments: document, path, and optionally variables and `silent`.
fn run<T>(
    args: &[Datum],
    mode: Mode<'_>,
    work: impl FnOnce(&Evaluation<'_>, &Node) -> std::result::Result<T, Stop>,
) -> Result<Option<T>> {
    let [document, path, rest @ ..] = args else { return Err(arity("a jsonpath function")) };
    let none = Jsonb::Object(Vec::new());
    let variables = rest.first().and_then(Datum::as_jsonb).unwrap_or(&none);
    if !matches!(variables, Jsonb::Object(_)) {
        return Err(invalid("\"vars\" argument is not an object")
            .detail("Jsonpath parameters should be encoded as key-value pairs of \"vars\" object."));
    }
    let path = parsed(get::packed(path)?)?;
    let evaluation = Evaluation {
        root: get::jsonb(document)?,
        variables: (!(matches!(mode, Mode::Operator) && datum::semantics::is_legacy())).then_some(variables),
        moments: &[],
        lax: !path.strict,
        zone: if let Mode::WithZone(ctx) = mode { Some(ctx.settings()) } else { None },
        work: 0.into(),
        ids: RefCell::default(),
    };
    match work(&evaluation, &path.root) {
        Ok(result) => Ok(Some(result)),
        Err(Stop::Soft(_)) if is_silent(args, mode) => Ok(None),
        Err(Stop::Enough) => Ok(None),
        Err(Stop::Soft(error) | Stop::Hard(error)) => Err(error),
    }
}

/// A path is mostly a constant, so each thread keeps the last short ones that it has parsed.
pub(super) fn parsed(bytes: &[u8]) -> Result<Rc<Path>> {
    const PATHS_MAX: usize = 8;
    const PATH_BYTES_MAX: usize = 4096;
    thread_local! {
        static RECENT: RefCell<Vec<(Vec<u8>, Rc<Path>)>> = RefCell::default();
    }
    RECENT.with_borrow_mut(|recent| {
        if let Some((_, path)) = recent.iter().find(|(text, _)| text == bytes) {
            return Ok(path.clone());
        }
        let path = Rc::new(datum::builtin::jsonpath::read(bytes)?);
        if bytes.len() <= PATH_BYTES_MAX {
            recent.truncate(PATHS_MAX - 1);
            recent.insert(0, (bytes.to_vec(), path.clone()));
        }
        Ok(path)
    })
}
