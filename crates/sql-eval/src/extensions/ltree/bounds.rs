//! The keys of a B-tree of paths that an operator of ltree can select.
//!
//! ```text
//!   path <@ 'a.b'      from a.b up to, but without, a.b-     no character of a label sorts before `-`
//!   path ~ 'a.b*.*'    from a.b up to, but without, a.c
//!   path @> 'a.b'      the keys '', a and a.b
//! ```
//! The keys of all ancestors would grow with the square of a path's length. So those far from the root share one span,
//! which ends at the path itself. It also has other descendants of the first of them.

use datum::builtin::Builtin;
use datum::extensions::ltree::lquery::Pattern;
use datum::extensions::ltree::{LABEL_END, Path, TYPE};
use datum::value_limit::collect_values;
use datum::volatility::Volatility::Stable;
use datum::{Datum, Result, Type};

use super::elements;
use crate::expr::Expr;
use crate::function::{ArgType, Function};
use crate::functions::declare::f;
use crate::functions::scalars;

base::threshold! {
    /// A B-tree is searched for so many ancestors of an ltree one by one. The longer ones are read as one span.
    ANCESTOR_KEYS: usize = 64, Count "sql.ltree_ancestor_keys", drawn 3..=4;
}

// Only the optimiser calls these. They count as stable, so that they are never sent to another node.
static START: Function =
    f("holdfast_ltree_start", 0, &[ArgType::Any], ArgType::Exact(TYPE), Stable, start_of);
static END: Function = f("holdfast_ltree_end", 0, &[ArgType::Any], ArgType::Exact(TYPE), Stable, end_of);
static ANCESTORS: Function = f(
    "holdfast_ltree_ancestors",
    0,
    &[ArgType::Any],
    ArgType::Exact(Type::Array(&TYPE)),
    Stable,
    ancestors_of,
);
static DEEP: Function = f("holdfast_ltree_deep", 0, &[ArgType::Any], ArgType::Exact(TYPE), Stable, deep_of);

scalars! {
    start_of(operand: any) => path(prefix(operand)?);
    end_of(operand: any) => path(after(prefix(operand)?));
    ancestors_of(operand: any) => ancestor_keys(Path::of(operand)?);
    deep_of(operand: any) => first_deep_ancestor(Path::of(operand)?);
}

/// The first key, and the one after the last, for the descendants of a path or the matches of a pattern. The operand can
/// also be an array of either. `None` if it is known that this leaves all keys.
pub fn span(operand: &Expr) -> Option<(Expr, Expr)> {
    if let Expr::Const(value, _) = operand
        && !value.is_null()
    {
        let prefix = prefix(value).ok().filter(|prefix| !prefix.is_empty())?;
        return Some((Expr::Const(path(prefix.clone()), TYPE), Expr::Const(path(after(prefix)), TYPE)));
    }
    Some((Expr::call(&START, vec![operand.clone()]), Expr::call(&END, vec![operand.clone()])))
}

/// An array of the first ancestors of a path, among which the path itself counts. Then the first one that the array
/// lacks: NULL if there is none, and `None` if that is known.
pub fn ancestors(operand: &Expr) -> (Expr, Option<Expr>) {
    if let Expr::Const(value, _) = operand
        && !value.is_null()
        && let Ok(path) = Path::of(value)
        && let Ok(keys) = ancestor_keys(path)
    {
        let deep = first_deep_ancestor(path).map(|deep| Expr::Const(deep, TYPE));
        return (Expr::Const(keys, Type::Array(&TYPE)), deep);
    }
    (Expr::call(&ANCESTORS, vec![operand.clone()]), Some(Expr::call(&DEEP, vec![operand.clone()])))
}

fn ancestor_keys(path: Path<'_>) -> Result<Datum> {
    let keys = path.ancestors().take(ANCESTOR_KEYS.get());
    let keys = keys.take_while(|ancestor| ancestor.stored().len() < datum::row::KEY_BYTES_MAX);
    Ok(Datum::array(TYPE, collect_values(keys.map(|ancestor| Ok(ancestor.value())))?))
}

fn first_deep_ancestor(path: Path<'_>) -> Option<Datum> {
    path.ancestors().nth(ANCESTOR_KEYS.get()).map(Path::value)
}

/// What the stored form of all selected paths begins with.
fn prefix(operand: &Datum) -> Result<String> {
    let mut shared: Option<String> = None;
    for element in elements(operand)? {
        let own = match element {
            Datum::Packed(Builtin::Lquery, _) => Pattern::of(element)?.prefix()?,
            _ => Path::of(element)?.stored().to_owned(),
        };
        shared = Some(match shared {
            Some(shared) => {
                shared.chars().zip(own.chars()).take_while(|(a, b)| a == b).map(|(a, _)| a).collect()
            }
            None => own,
        });
    }
    Ok(shared.unwrap_or_default())
}

/// A text that sorts after all stored paths with this prefix, and not after any greater path.
fn after(mut prefix: String) -> String {
    let next = match prefix.pop() {
        Some(LABEL_END) => Some('-'),
        Some(last) => (last..=char::MAX).nth(1),
        None => None,
    };
    prefix.push(next.unwrap_or(char::MAX));
    prefix
}

/// Completes the last label of a stored path.
fn path(mut stored: String) -> Datum {
    if !stored.is_empty() && !stored.ends_with(LABEL_END) {
        stored.push(LABEL_END);
    }
    Builtin::Ltree.value(stored)
}
