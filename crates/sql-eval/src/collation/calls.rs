//! The calls that stand for collations in expressions.
//!
//! ```text
//!   as written, bound and stored     a < b COLLATE "sv"    a < collate(b, sv)
//!   as evaluated                                           collation_key(a, sv) < collation_key(b, sv)
//! ```
//! SQL cannot name these functions.

use std::sync::Arc;

use datum::collation::key::{self, rules_of};
use datum::collation::{Case, Collation};
use datum::volatility::Volatility;
use datum::{Datum, Type, get};

use crate::expr::{Expr, InList};
use crate::function::{self, ArgType, Function, ReturnType, TypedFn};
use crate::functions::arity;

const fn internal(name: &'static str, args: &'static [ArgType], strict: bool, typed: TypedFn) -> Function {
    Function {
        name,
        oid: 0,
        args,
        variadic: false,
        ret: ReturnType::AnyElement,
        strict,
        volatility: Volatility::Immutable,
        eval: |_, _| Err(arity("collation")),
        typed: Some(typed),
        comparison: None,
        operator: None,
    }
}

const TWO: &[ArgType] = &[ArgType::AnyElement, ArgType::Any];
const THREE: &[ArgType] = &[ArgType::AnyElement, ArgType::Any, ArgType::Any];
const FOUR: &[ArgType] = &[ArgType::AnyElement, ArgType::Any, ArgType::Any, ArgType::Any];
const FIRST: TypedFn = |args, _, _| args.first().cloned().ok_or_else(|| arity("collate"));

static COLLATE: Function = internal("collate", FOUR, false, FIRST);
static WRITTEN: Function = internal("collation_written", &[ArgType::AnyElement], false, FIRST);
static KEY: Function = internal("collation_key", TWO, true, |args, types, _| match (args, types) {
    ([value, collations], [ty, _]) => key::in_collations(value, *ty, collations),
    _ => Err(arity("collation_key")),
});
static VALUE: Function = internal("collation_value", TWO, false, |args, types, _| match (args, types) {
    ([key, _], [_, ty]) => Ok(key::value(key, *ty)),
    _ => Err(arity("collation_value")),
});
static CASE: Function = internal("collation_case", THREE, true, |args, _, _| {
    let [text, tag, name] = args else { return Err(arity("collation_case")) };
    let (rules, text) = (rules_of(get::txt(tag)?)?, get::txt(text)?);
    let mapped = case_of(get::txt(name)?).and_then(|case| rules.case().apply(case, text));
    mapped.map(Datum::text).ok_or_else(|| arity("collation_case"))
});

/// One of the functions that programs bring to leaseholders.
pub(crate) fn sent(name: &str) -> Option<&'static Function> {
    [&COLLATE, &WRITTEN, &KEY, &VALUE, &CASE].into_iter().find(|function| function.name == name)
}

fn args_of<'e>(expr: &'e Expr, wanted: &Function) -> Option<&'e [Expr]> {
    match expr {
        Expr::Call { function, args, .. } if std::ptr::eq(*function, wanted) => Some(args),
        _ => None,
    }
}

fn text(text: &str) -> Expr {
    Expr::Const(Datum::text(text), Type::Text)
}

/// A value with a collation.
#[derive(Clone, Copy, Debug)]
pub struct Collated<'e> {
    /// The value.
    pub value: &'e Expr,
    /// Its collation.
    pub collation: Collation,
    /// It has a COLLATE clause. If not, the collation is that of a variable or a column.
    pub is_explicit: bool,
}

/// Gives a value a collation.
pub fn collated(value: Expr, collation: Collation, is_explicit: bool) -> Expr {
    let (ty, oid) = (value.ty(), Expr::Const(Datum::Oid(collation.oid()), Type::Oid));
    let args = vec![value, text(collation.rules().tag()), oid, Expr::bool(is_explicit)];
    Expr::Call { function: &COLLATE, args, ty }
}

/// The inverse of [`collated`].
pub fn as_collated(expr: &Expr) -> Option<Collated<'_>> {
    let [
        value,
        Expr::Const(tag, _),
        Expr::Const(Datum::Oid(oid), _),
        Expr::Const(Datum::Bool(is_explicit), _),
    ] = args_of(expr, &COLLATE)?
    else {
        return None;
    };
    let collation = Collation::with_rules(*oid, rules_of(tag.as_str()?).ok()?);
    Some(Collated { value, collation, is_explicit: *is_explicit })
}

/// The collations of a key: that of a text, or those of the fields of a row.
#[derive(Clone, Debug)]
pub struct KeyOrder(Datum);

impl KeyOrder {
    /// One collation for all texts in the value.
    pub fn of(collation: Collation) -> KeyOrder {
        KeyOrder(Datum::text(collation.rules().tag()))
    }

    /// The order of a row; `None` if all of its fields are compared by their bytes.
    pub fn of_fields(fields: Vec<Option<KeyOrder>>) -> Option<KeyOrder> {
        fields.iter().any(Option::is_some).then(|| {
            let fields: Vec<Datum> =
                fields.into_iter().map(|field| field.map_or(Datum::Null, |own| own.0)).collect();
            let types = fields.iter().map(constant_type).collect();
            KeyOrder(Datum::record(fields, types))
        })
    }

    /// The [key](key) of a value.
    pub fn key(&self, value: Expr) -> Expr {
        let ty = key::type_for(value.ty());
        Expr::Call {
            function: &KEY,
            args: vec![value, Expr::Const(self.0.clone(), constant_type(&self.0))],
            ty,
        }
    }

    /// The same test between the keys of its operands: for a comparison, IS DISTINCT FROM, IN, ANY and ALL. `None` for
    /// anything else.
    pub fn test(&self, test: &Expr) -> Option<Expr> {
        let key = |value: &Expr| Box::new(self.key(value.clone()));
        let of_keys =
            |own: &Function, left: &Expr| function::comparison(own.comparison?, key::type_for(left.ty()));
        Some(match test {
            Expr::Call { function, args, ty } => {
                let function = of_keys(function, args.first()?)?;
                Expr::Call { function, args: args.iter().map(|arg| *key(arg)).collect(), ty: *ty }
            }
            Expr::AnyAll { left, function, array, all } => Expr::AnyAll {
                function: of_keys(function, left)?,
                left: key(left),
                array: key(array),
                all: *all,
            },
            Expr::IsDistinct { left, right, negated } => {
                Expr::IsDistinct { left: key(left), right: key(right), negated: *negated }
            }
            Expr::In { left, list } => {
                let items = list.items.iter().map(|item| *key(item)).collect();
                Expr::In { left: key(left), list: Arc::new(InList::new(items)) }
            }
            _ => return None,
        })
    }
}

fn constant_type(order: &Datum) -> Type {
    if matches!(order, Datum::Record(_)) { Type::Record } else { Type::Text }
}

/// The value that an expression is the key of.
pub fn as_key(expr: &Expr) -> Option<&Expr> {
    args_of(expr, &KEY)?.first()
}

/// The value of this type that a key was made of.
pub fn value_of_key(key: Expr, ty: Type) -> Expr {
    Expr::Call { function: &VALUE, args: vec![key, Expr::Const(Datum::Null, ty)], ty }
}

/// The case that the function of this name gives to a text.
pub fn case_of(function: &str) -> Option<Case> {
    match function {
        "lower" => Some(Case::Lower),
        "upper" => Some(Case::Upper),
        "casefold" => Some(Case::Fold),
        "initcap" => Some(Case::Title),
        _ => None,
    }
}

/// `lower`, `upper` or `initcap` in a collation whose case mapping is not the simple one.
pub fn with_case(function: &str, value: Expr, collation: Collation) -> Expr {
    Expr::Call {
        function: &CASE,
        args: vec![value, text(collation.rules().tag()), text(function)],
        ty: Type::Text,
    }
}

/// An expression of the catalog in both forms. It has the value of the first, and folds to it. The second is what
/// becomes text again, for example when a column is renamed.
pub fn with_written(evaluated: Expr, written: Expr) -> Expr {
    let ty = written.ty();
    let written = Expr::Call { function: &WRITTEN, args: vec![written], ty };
    Expr::Case { whens: vec![(Expr::bool(true), evaluated)], otherwise: Some(Box::new(written)), ty }
}

/// The second form of [`with_written`].
pub fn as_written(expr: &Expr) -> Option<&Expr> {
    let Expr::Case { otherwise: Some(written), .. } = expr else { return None };
    args_of(written, &WRITTEN)?.first()
}

/// What EXPLAIN shows of one of these calls: the text before its operand, the operand, and the text after it.
pub fn shown(expr: &Expr) -> Option<(String, &Expr, String)> {
    let Expr::Call { function, args, .. } = expr else { return None };
    sent(function.name).filter(|own| std::ptr::eq(*own, *function))?;
    let constant = |at: usize| match args.get(at) {
        Some(Expr::Const(value, _)) => value.as_str(),
        _ => None,
    };
    let rules = constant(1).and_then(|tag| rules_of(tag).ok());
    let (before, after) = match rules.map(|rules| rules.definition().locale()) {
        Some(locale) => (format!("{}(", constant(2).unwrap_or_default()), format!(" COLLATE \"{locale}\")")),
        None => Default::default(),
    };
    Some((before, args.first()?, after))
}
