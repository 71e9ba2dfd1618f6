//! Evaluates a path. Items go to a callback one by one, so that `exists` can stop at the first one.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};

use base::map::HashMap;
use datum::answer::Answer;
use datum::builtin::jsonpath::{COMPARISON, LAST_LEVEL, Node, Step, priority, regex_flags};
use datum::error::{Error, sqlstate};
use datum::format::read_standard;
use datum::json::Jsonb;
use datum::settings::FormatSettings;
use datum::stack::with_stack;
use datum::value_limit::{too_large, value_bytes_max};
use datum::{Datum, Numeric, regexp_engine};

use super::compare::{Item, compare, parse_moment};

/// Most steps of one evaluation. Nested filters take exponential time.
const WORK_MAX: u64 = 100_000_000;

/// Why an evaluation ends early.
pub(super) enum Stop {
    /// The callback needs no more items.
    Enough,
    /// An error that makes a predicate unknown, and that `silent` suppresses.
    Soft(Error),
    /// Any other error.
    Hard(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Hard(error)
    }
}

pub(super) type Flow<T = ()> = Result<T, Stop>;
type Sink<'s> = &'s mut dyn FnMut(&Item<'_>) -> Flow;

/// What stays the same during one evaluation.
pub(super) struct Evaluation<'a> {
    pub(super) root: &'a Jsonb,
    /// Without an object of variables, each variable is null.
    pub(super) variables: Option<&'a Jsonb>,
    /// The variables that are dates or times.
    pub(super) moments: &'a [(smol_str::SmolStr, Item<'static>)],
    pub(super) lax: bool,
    /// The settings, if the session's time zone may be used.
    pub(super) zone: Option<&'a FormatSettings>,
    pub(super) work: Cell<u64>,
    /// The ids that `.keyvalue()` has given to objects, by their address.
    pub(super) ids: RefCell<HashMap<usize, i64>>,
}

/// What depends on the position in the path.
#[derive(Clone, Copy, Default)]
pub(super) struct Scope<'a> {
    current: Option<&'a Item<'a>>,
    last: i64,
    /// After `.**`, a missing key or element is no error in strict mode either.
    below_levels: bool,
}

pub(super) fn soft<T>(code: &'static str, message: impl Into<String>) -> Flow<T> {
    Err(Stop::Soft(Error::new(code, message)))
}

fn borrowed(value: &Jsonb) -> Item<'_> {
    Item::Json(Cow::Borrowed(value))
}

pub(super) fn made(value: Jsonb) -> Item<'static> {
    Item::Json(Cow::Owned(value))
}

/// `None` after a soft error.
fn or_unknown<T>(result: Flow<T>) -> Flow<Option<T>> {
    match result {
        Err(Stop::Soft(_)) => Ok(None),
        other => other.map(Some),
    }
}

impl Evaluation<'_> {
    /// Appends the items of a node. With `unwrap`, an array gives its elements in lax mode.
    pub(super) fn collect(
        &self,
        node: &Node,
        scope: Scope<'_>,
        unwrap: bool,
        out: &mut Vec<Item<'static>>,
    ) -> Flow {
        let mut bytes = 0usize;
        self.node(node, scope, &mut |item| {
            bytes = bytes.saturating_add(size_of::<Item<'_>>() + item.json().map_or(0, Jsonb::memory_size));
            if bytes > value_bytes_max() {
                return Err(too_large().into());
            }
            match item.json() {
                Some(Jsonb::Array(items)) if unwrap && self.lax => {
                    out.extend(items.iter().cloned().map(made))
                }
                _ => out.push(item.owned()),
            }
            Ok(())
        })
    }

    /// Whether a node has an item. Strict mode evaluates all of it, to find errors.
    pub(super) fn exists(&self, node: &Node, scope: Scope<'_>) -> Flow<bool> {
        if let (Node::Sign(_, inner), true) = (node, self.lax) {
            return Ok(self.items(inner, scope, true)?.iter().any(|item| item.number().is_some()));
        }
        let mut found = false;
        let result = self.node(node, scope, &mut |_| {
            found = true;
            if self.lax { Err(Stop::Enough) } else { Ok(()) }
        });
        if matches!(result, Err(Stop::Enough)) { Ok(true) } else { result.map(|()| found) }
    }

    fn items(&self, node: &Node, scope: Scope<'_>, unwrap: bool) -> Flow<Vec<Item<'static>>> {
        let mut items = Vec::new();
        self.collect(node, scope, unwrap, &mut items).map(|()| items)
    }

    fn count_work(&self) -> Flow {
        datum::interrupt::check()?;
        self.work.set(self.work.get() + 1);
        if self.work.get() > WORK_MAX {
            let message = format!("jsonpath evaluation needs more than {WORK_MAX} steps");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message).into());
        }
        Ok(())
    }

    fn node(&self, node: &Node, scope: Scope<'_>, sink: Sink<'_>) -> Flow {
        with_stack(|| match node {
            Node::Literal(value) => sink(&borrowed(value)),
            Node::Root => sink(&borrowed(self.root)),
            Node::Current => scope.current.map_or(Ok(()), sink),
            Node::Last => sink(&made(Jsonb::Number(Numeric::from_i64(scope.last)))),
            Node::Variable(name)
                if let Some((_, moment)) = self.moments.iter().find(|(own, _)| own == name) =>
            {
                sink(moment)
            }
            Node::Variable(name) => match self.variables.map_or(Some(&Jsonb::Null), |all| all.get(name)) {
                Some(value) => sink(&borrowed(value)),
                None => {
                    let message = format!("could not find jsonpath variable \"{name}\"");
                    Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).into())
                }
            },
            Node::Steps(head, steps) => {
                self.node(head, scope, &mut |item| self.steps(steps, item, scope, true, sink))
            }
            Node::Sign(sign, inner) => {
                self.items(inner, scope, true)?.iter().try_for_each(|item| match item.number() {
                    Some(n) => sink(&made(Jsonb::Number(if *sign == "-" { n.neg() } else { n.clone() }))),
                    None => soft(
                        sqlstate::SQL_JSON_NUMBER_NOT_FOUND,
                        format!("operand of unary jsonpath operator {sign} is not a numeric value"),
                    ),
                })
            }
            Node::Binary(symbol, left, right) if priority(symbol) > COMPARISON => {
                let (left, right) = (self.items(left, scope, true)?, self.items(right, scope, true)?);
                sink(&made(Jsonb::Number(arithmetic(symbol, &left, &right)?)))
            }
            predicate => sink(&made(self.truth(predicate, scope)?.map_or(Jsonb::Null, Jsonb::Bool))),
        })
    }

    /// The value of a predicate; `None` is unknown.
    fn truth(&self, node: &Node, scope: Scope<'_>) -> Flow<Option<bool>> {
        with_stack(|| match node {
            Node::Binary(symbol @ ("&&" | "||"), left, right) => {
                let decides = Some(*symbol == "||");
                let left = self.truth(left, scope)?;
                let right = if left == decides { left } else { self.truth(right, scope)? };
                Ok(if right == decides { right } else { left.and(right) })
            }
            Node::Binary(symbol, left, right) => {
                let is_prefix = *symbol == "starts with";
                let Some(left) = or_unknown(self.items(left, scope, true))? else { return Ok(None) };
                let Some(right) = or_unknown(self.items(right, scope, !is_prefix))? else { return Ok(None) };
                self.any(left.iter().flat_map(|a| right.iter().map(move |b| (a, b))).map(|(a, b)| {
                    match is_prefix {
                        true => Ok(a.string().zip(b.string()).map(|(text, prefix)| text.starts_with(prefix))),
                        false => compare(symbol, a, b, self.zone),
                    }
                }))
            }
            Node::LikeRegex(inner, pattern, flags) => {
                let Some(items) = or_unknown(self.items(inner, scope, true))? else { return Ok(None) };
                let regex = regexp_engine::compile(pattern, &regex_flags(flags))?;
                self.any(
                    items
                        .iter()
                        .map(|item| Ok(item.string().map(|text| regex.is_match(text)).answer()?.as_bool())),
                )
            }
            Node::Not(inner) => Ok(self.truth(inner, scope)?.map(|truth| !truth)),
            Node::IsUnknown(inner) => Ok(Some(self.truth(inner, scope)?.is_none())),
            Node::Exists(inner) => or_unknown(self.exists(inner, scope)),
            _ => Err(Error::internal("a jsonpath expression is no predicate").into()),
        })
    }

    /// Whether a test holds for any item. In lax mode true wins over unknown, in strict mode unknown wins.
    fn any(&self, tests: impl Iterator<Item = datum::Result<Option<bool>>>) -> Flow<Option<bool>> {
        let (decides, mut result) = (self.lax.then_some(true), Some(false));
        for test in tests {
            self.count_work()?;
            match test? {
                Some(false) => {}
                truth if truth == decides => return Ok(truth),
                truth => result = truth,
            }
        }
        Ok(result)
    }

    /// Applies steps to an item. With `unwrap`, lax mode applies the first one to the elements of an array.
    fn steps(&self, steps: &[Step], item: &Item<'_>, scope: Scope<'_>, unwrap: bool, sink: Sink<'_>) -> Flow {
        self.count_work()?;
        let Some((step, rest)) = steps.split_first() else { return sink(item) };
        let unwraps = match step {
            Step::Key(_) | Step::AnyKey | Step::Filter(_) | Step::Convert(..) => true,
            Step::Method(name, _) => !matches!(*name, "type" | "size"),
            _ => false,
        };
        with_stack(|| match (item.json(), step) {
            (Some(Jsonb::Array(items)), _) if unwrap && unwraps && self.lax => {
                items.iter().try_for_each(|each| self.steps(steps, &borrowed(each), scope, false, sink))
            }
            (_, Step::Levels(first, last)) => {
                let scope = Scope { below_levels: true, ..scope };
                self.levels(item, 0, (*first, *last), &mut |each| self.steps(rest, each, scope, true, sink))
            }
            _ => self.step(step, item, scope, &mut |each| self.steps(rest, each, scope, true, sink)),
        })
    }

    /// `.**`: the item and all below it, as far as their level is wanted. `{last}` means the scalars.
    fn levels(&self, item: &Item<'_>, level: u32, wanted: (u32, u32), next: Sink<'_>) -> Flow {
        self.count_work()?;
        let is_leaf = level > 0 && item.json().is_none_or(Jsonb::is_scalar);
        if level >= wanted.0 || wanted == (LAST_LEVEL, LAST_LEVEL) && is_leaf {
            next(item)?;
        }
        let mut below = |child: &Jsonb| with_stack(|| self.levels(&borrowed(child), level + 1, wanted, next));
        match item.json() {
            _ if level >= wanted.1 => Ok(()),
            Some(Jsonb::Array(items)) => items.iter().try_for_each(below),
            Some(Jsonb::Object(fields)) => fields.iter().try_for_each(|(_, value)| below(value)),
            _ => Ok(()),
        }
    }

    fn step(&self, step: &Step, item: &Item<'_>, scope: Scope<'_>, next: Sink<'_>) -> Flow {
        use sqlstate::{SQL_JSON_ARRAY_NOT_FOUND as NO_ARRAY, SQL_JSON_MEMBER_NOT_FOUND as NO_MEMBER};
        let tolerant = self.lax || scope.below_levels;
        let missing = |code, message: &str| if tolerant { Ok(()) } else { soft(code, message) };
        let only = |code, what: &str, kind: &str| match tolerant {
            true => Ok(()),
            false => soft(code, format!("jsonpath {what} can only be applied to an {kind}")),
        };
        let array = if let Some(Jsonb::Array(items)) = item.json() { Some(items) } else { None };
        let size = array.map_or(1, |items| items.len() as i64);
        match (step, item.json()) {
            (Step::Key(key), Some(object @ Jsonb::Object(_))) => match object.get(key) {
                Some(value) => next(&borrowed(value)),
                None if tolerant => Ok(()),
                None => soft(NO_MEMBER, format!("JSON object does not contain key \"{key}\"")),
            },
            (Step::Key(_), _) => only(NO_MEMBER, "member accessor", "object"),
            (Step::AnyKey, Some(Jsonb::Object(fields))) => {
                fields.iter().try_for_each(|(_, v)| next(&borrowed(v)))
            }
            (Step::AnyKey, _) => {
                only(sqlstate::SQL_JSON_OBJECT_NOT_FOUND, "wildcard member accessor", "object")
            }
            (Step::AnyElement, Some(Jsonb::Array(items))) => {
                items.iter().try_for_each(|v| next(&borrowed(v)))
            }
            (Step::AnyElement, _) if self.lax => next(item),
            (Step::AnyElement, _) => only(NO_ARRAY, "wildcard array accessor", "array"),
            (Step::Elements(list), _) if array.is_some() || self.lax => {
                list.iter().try_for_each(|(from, to)| {
                    let scope = Scope { last: size - 1, ..scope };
                    let from = self.subscript(from, scope)?;
                    let to = to.as_ref().map_or(Ok(from), |to| self.subscript(to, scope))?;
                    if from < 0 || from > to || to >= size {
                        missing(
                            sqlstate::INVALID_SQL_JSON_SUBSCRIPT,
                            "jsonpath array subscript is out of bounds",
                        )?;
                    }
                    (from.max(0)..=to.min(size - 1)).try_for_each(|at| {
                        match array.and_then(|a| a.get(at as usize)) {
                            Some(element) => next(&borrowed(element)),
                            None => next(item),
                        }
                    })
                })
            }
            (Step::Elements(_), _) => only(NO_ARRAY, "array accessor", "array"),
            (Step::Filter(condition), _) => {
                match self.truth(condition, Scope { current: Some(item), ..scope })? {
                    Some(true) => next(item),
                    _ => Ok(()),
                }
            }
            (Step::Method("size", _), _) if array.is_some() || self.lax => {
                next(&made(Jsonb::Number(Numeric::from_i64(size))))
            }
            (Step::Method("size", _), _) => only(NO_ARRAY, "item method .size()", "array"),
            (Step::Method("keyvalue", _), Some(object @ Jsonb::Object(fields))) => {
                let id = Jsonb::Number(Numeric::from_i64(self.id_of(object)));
                fields.iter().try_for_each(|(key, value)| {
                    let pair =
                        [("id", id.clone()), ("key", Jsonb::String(key.clone())), ("value", value.clone())];
                    next(&made(Jsonb::object(pair.into_iter().map(|(name, v)| (name.into(), v)).collect())))
                })
            }
            (Step::Convert(name, args), _) => next(&super::convert::convert(name, args, item, self.zone)?),
            (Step::Method(name, template), _) => next(&method(name, template.as_deref(), item)?),
            (Step::Levels(first, last), _) => self.levels(item, 0, (*first, *last), next),
        }
    }

    /// The document is 0. Other objects are numbered in the order in which the path reaches them.
    fn id_of(&self, object: &Jsonb) -> i64 {
        if std::ptr::eq(object, self.root) {
            return 0;
        }
        let mut ids = self.ids.borrow_mut();
        let next = ids.len() as i64 + 1;
        *ids.entry(std::ptr::from_ref(object).addr()).or_insert(next)
    }

    fn subscript(&self, node: &Node, scope: Scope<'_>) -> Flow<i64> {
        let bad = |what: &str| {
            soft(sqlstate::INVALID_SQL_JSON_SUBSCRIPT, format!("jsonpath array subscript is {what}"))
        };
        match single_number(&self.items(node, scope, false)?) {
            Some(n) => n.trunc(0).to_i32().map(i64::from).or_else(|_| bad("out of integer range")),
            None => bad("not a single numeric value"),
        }
    }
}

fn single_number<'i>(items: &'i [Item<'_>]) -> Option<&'i Numeric> {
    if let [only] = items { only.number() } else { None }
}

fn arithmetic(symbol: &str, left: &[Item<'_>], right: &[Item<'_>]) -> Flow<Numeric> {
    let (Some(a), Some(b)) = (single_number(left), single_number(right)) else {
        let side = if single_number(left).is_none() { "left" } else { "right" };
        let message = format!("{side} operand of jsonpath operator {symbol} is not a single numeric value");
        return soft(sqlstate::SINGLETON_SQL_JSON_ITEM_REQUIRED, message);
    };
    match symbol {
        "+" => a.add(b),
        "-" => a.sub(b),
        "*" => a.mul(b),
        "/" => a.div(b),
        _ => a.rem(b),
    }
    .map_err(Stop::Soft)
}

/// A method that gives one item.
fn method(name: &str, template: Option<&str>, item: &Item<'_>) -> Flow<Item<'static>> {
    use sqlstate::{
        INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME as NO_DATETIME, NON_NUMERIC_SQL_JSON_ITEM as NO_NUMBER,
    };
    let only = |code, kind: &str| {
        soft(code, format!("jsonpath item method .{name}() can only be applied to {kind}"))
    };
    let number = |n: Numeric| Ok(made(Jsonb::Number(n)));
    match (name, item.number(), item.string()) {
        ("type", ..) => Ok(made(Jsonb::String(item.type_name().into()))),
        ("abs", Some(n), _) => number(n.abs()),
        ("floor", Some(n), _) => number(n.floor()),
        ("ceiling", Some(n), _) => number(n.ceil()),
        ("double", Some(n), _) if n.to_f64().is_ok() => number(n.clone()),
        ("double", Some(_), _) => soft(
            NO_NUMBER,
            "numeric argument of jsonpath item method .double() is out of range for type double precision",
        ),
        ("double", _, Some(text)) => match datum::text::parse_f64(text) {
            Ok(value) if value.is_finite() => number(Numeric::from_f64(value)),
            _ => soft(
                NO_NUMBER,
                "string argument of jsonpath item method .double() is not a valid representation of a double \
                 precision number",
            ),
        },
        ("double", ..) => only(NO_NUMBER, "a string or numeric value"),
        ("datetime", _, Some(text)) => match template {
            Some(template) => {
                let (value, east): (Datum, _) = read_standard(text, template).map_err(Stop::Soft)?;
                Ok(Item::Moment(value, east))
            }
            None => parse_moment(text).ok_or_else(|| {
                let error = Error::new(NO_DATETIME, format!("datetime format is not recognized: \"{text}\""));
                Stop::Soft(error.hint("Use a datetime template argument to specify the input data format."))
            }),
        },
        ("datetime", ..) => only(NO_DATETIME, "a string"),
        ("keyvalue", ..) => only(sqlstate::SQL_JSON_OBJECT_NOT_FOUND, "an object"),
        _ => only(NO_NUMBER, "a numeric value"),
    }
}
