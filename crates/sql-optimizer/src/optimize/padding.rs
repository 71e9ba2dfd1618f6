//! Sorts and groups of `bpchar` values, and of arrays of them. Their trailing blanks do not count.
//!
//! A sort key is cast to `text`, which trims it: `'a'` comes before `'a\n'`, although a blank comes after a line break.
//! The values of one `character(n)` column all have one length, so they can be grouped as they are. A UNION or CASE
//! of two lengths has no length, and may hold both `'a'` and `'a '`, so its groups need the cast too.
//! The operators for DISTINCT and set operations trim their keys themselves.
//!
//! An index has the padded values. Its order is right except among values with one [`STEM`], which are neighbours in
//! both orders. So a scan sorts each run of them.
//!
//! ```text
//!   index     'a\t ' 'a\n ' 'a  ' | 'a b' | 'ab '
//!   sorted    'a  ' 'a\t ' 'a\n ' | 'a b' | 'ab '
//! ```

use datum::volatility::Volatility;
use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::function::{self, ArgType, Function, ReturnType};
use sql_parser::stack::with_stack;

use super::Planner;
use super::access::ScanRequest;
use super::sargs::implicit;
use crate::logical::{ColId, Rel};
use crate::plan::SortKey;

/// About so many rows are read beyond the wanted ones, until a run has ended.
pub(super) const ROWS_AHEAD: u64 = 10;

/// A text up to its first control character, without trailing blanks. Only the gateway evaluates it.
static STEM: Function = Function {
    name: "before_control_character",
    oid: 0,
    args: &[ArgType::Exact(Type::Bpchar)],
    variadic: false,
    ret: ReturnType::Exact(Type::Text),
    strict: true,
    volatility: Volatility::Immutable,
    eval: |args, _| {
        let stem = args.first().and_then(Datum::as_str).and_then(|text| text.split(|c| c < ' ').next());
        Ok(stem.map_or(Datum::Null, |stem| Datum::text(stem.trim_end_matches(' '))))
    },
    typed: None,
    comparison: None,
    operator: None,
};

/// Rewrites all keys of a tree.
pub(super) fn trim_keys(planner: &mut Planner<'_>, rel: &mut Rel) {
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| trim_keys(planner, input)));
    let (grouped, sorted): (&mut [Expr], &mut [SortKey]) = match rel {
        Rel::Sort { keys, .. } | Rel::Limit { with_ties: Some(keys), .. } => (&mut [], keys),
        Rel::DistinctOn { on, .. } => (on, &mut []),
        Rel::Window { partition, order, .. } => (partition, order),
        Rel::Aggregate { .. } => return trim_groups(planner, rel),
        _ => return,
    };
    for key in grouped.iter_mut().filter(|key| has_any_length(planner, key)) {
        *key = without_padding(key);
    }
    for key in sorted.iter_mut().filter(|key| key.expr.ty().innermost() == Type::Bpchar) {
        key.expr = without_padding(&key.expr);
    }
}

/// [`trimmed`], also for an array. No index has the order of such an array.
fn without_padding(value: &Expr) -> Expr {
    match value.ty() {
        Type::Array(Type::Bpchar) => implicit(value, Type::Array(&Type::Text)),
        _ => trimmed(value),
    }
}

/// A value as a sort key.
pub(super) fn trimmed(value: &Expr) -> Expr {
    if value.ty() == Type::Bpchar { implicit(value, Type::Text) } else { value.clone() }
}

/// The inverse of [`trimmed`].
pub(super) fn untrimmed(key: &Expr) -> &Expr {
    match key {
        Expr::Cast { expr, to, .. } if *to == Type::Text.into() && expr.ty() == Type::Bpchar => expr,
        other => other,
    }
}

/// The keys that sort the rows of an index which has the key at `padded` with its padding. The rows arrive sorted by
/// the first `padded + 1` of them.
pub(super) fn with_stem(wanted: &ScanRequest<'_>, order: &[SortKey], padded: usize) -> Vec<SortKey> {
    // Keys that the index lacks only follow a unique key. They change nothing, and could fail.
    let is_stored = |key: &&SortKey| {
        wanted.position(&key.expr).or_else(|| wanted.position(untrimmed(&key.expr))).is_some()
    };
    let mut keys: Vec<SortKey> = order.iter().take_while(is_stored).cloned().collect();
    let expr = Expr::call(&STEM, vec![untrimmed(&order[padded].expr).clone()]);
    keys.insert(padded, SortKey { expr, ..order[padded].clone() });
    keys
}

/// Whether equal values of the expression can differ in their trailing blanks.
pub(super) fn has_any_length(planner: &Planner<'_>, expr: &Expr) -> bool {
    match expr {
        Expr::Column(id, _) => planner.cols[*id as usize].ty.has_any_padding(),
        Expr::Cast { to, .. } => to.has_any_padding(),
        _ => expr.ty().innermost() == Type::Bpchar,
    }
}

/// Groups by the trimmed keys. A group shows the least of its values, with that value's blanks.
fn trim_groups(planner: &mut Planner<'_>, rel: &mut Rel) {
    let output = rel.cols();
    let Rel::Aggregate { group, aggs, .. } = rel else { return };
    let mut shown: Vec<(ColId, Expr)> = Vec::new();
    for (id, key) in group {
        let min = has_any_length(planner, key).then(|| function::aggregate("min", &[key.ty()]));
        let Some(function) = min.flatten() else { continue };
        let (args, ty) = (vec![key.clone()], key.ty());
        let bare = without_padding(key);
        let (text, least) = (planner.new_col("key", bare.ty()), planner.new_col("min", ty));
        aggs.push((
            least,
            AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty },
        ));
        // A grouping set without the key shows NULL.
        let is_in_set = Expr::Not(Box::new(Expr::is_null_value(planner.col(text))));
        shown.push((*id, Expr::Case { whens: vec![(is_in_set, planner.col(least))], otherwise: None, ty }));
        (*id, *key) = (text, bare);
    }
    if !shown.is_empty() {
        let column =
            |id| shown.iter().find(|(own, _)| *own == id).cloned().unwrap_or_else(|| (id, planner.col(id)));
        *rel = Rel::Project { input: Box::new(rel.take()), exprs: output.into_iter().map(column).collect() };
    }
}
