//! Finds the values that a condition allows in a key of a system table.
//!
//! The condition is still evaluated for each row. So a form that is not known here only costs time.

use std::sync::Arc;

use catalog::system_tables::{KeyColumn, TableKeys};
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Result, Type};
use sql::plan::{Plan, PlanKind};
use sql_eval::Expr;
use sql_eval::function::Comparison;
use system_views::{KeyValues, ScanKeys};

use super::{Cx, node_id};

/// The values that one input of a join has for a key of a scan in its other input.
#[derive(Clone)]
pub(super) struct JoinKey {
    /// The [`node_id`] of the scan.
    pub scan: usize,
    pub column: &'static KeyColumn,
    pub values: Arc<KeyValues>,
}

/// An expression that gives some of the values of a column.
pub(super) enum Source<'e> {
    Value(&'e Expr),
    /// An array of values.
    Elements(&'e Expr),
    Like(&'e Expr),
    Regex(&'e Expr),
    Prefix(&'e Expr),
    /// A branch of OR without the column, such as `$1 IS NULL`. If it is true, it allows all values.
    Branch(&'e Expr),
}

/// The keys of a virtual scan: those of the filter above it, and those of the joins that are running.
pub(super) fn scan_keys(scan: &Plan, condition: Option<&Expr>, cx: &Cx<'_>) -> ScanKeys {
    let mut keys = ScanKeys::default();
    let PlanKind::VirtualScan(table, _) = &scan.kind else { return keys };
    let Some(table) = TableKeys::of(table.id) else { return keys };
    let is_known = |expr: &Expr| !expr.has_columns() && is_repeatable(expr);
    for part in condition.map_or(&[][..], conjuncts) {
        if let Expr::Call { function, args, .. } = part
            && let [argument] = &args[..]
            && let Some(argument) = key_column(argument).and_then(|at| table.at(at))
        {
            keys.add_call(function.name, argument, table, &cx.session().catalog);
        }
        for column in part.columns().into_iter().filter_map(|at| table.at(at as usize)) {
            let Some(sources) = sources(part, column.at, &is_known) else { continue };
            let mut values = KeyValues::default();
            match add_values(&sources, &[], cx, &mut values) {
                Ok(true) => keys.add(column, Arc::new(values)),
                Ok(false) => {}
                // The filter decides whether a row gets as far as the error.
                Err(_) => return ScanKeys::default(),
            }
        }
    }
    let of_joins = cx.state.catalog_scans.iter().flat_map(|scans| &scans.join_keys);
    for key in of_joins.filter(|key| key.scan == node_id(scan)) {
        keys.add(key.column, key.values.clone());
    }
    keys
}

/// The parts of an AND.
pub(super) fn conjuncts(condition: &Expr) -> &[Expr] {
    match condition {
        Expr::And(parts) => parts,
        other => std::slice::from_ref(other),
    }
}

/// Whether an expression may be evaluated once more, and gives the same value then.
pub(super) fn is_repeatable(expr: &Expr) -> bool {
    expr.volatility() != Volatility::Volatile && !expr.calls_routine()
}

/// The column that an expression is, apart from casts that keep OIDs and names as they are.
pub(super) fn key_column(mut expr: &Expr) -> Option<usize> {
    loop {
        expr = match expr {
            Expr::Column(at, _) => return Some(*at as usize),
            Expr::Cast { expr: inner, to, .. } if keeps_value(inner.ty(), *to) => inner,
            _ => return None,
        };
    }
}

fn keeps_value(from: Type, to: ColumnType) -> bool {
    let is_number = |ty: Type| ty.is_object() || matches!(ty, Type::Oid | Type::Int4 | Type::Int8);
    match to.ty {
        Type::Text | Type::Varchar => {
            to.typmod == -1 && matches!(from, Type::Name | Type::Char | Type::Text | Type::Varchar)
        }
        ty => is_number(from) && is_number(ty),
    }
}

/// The expressions that together give each value of a column for which a condition can be true. `is_known`: whether
/// an expression can be evaluated before the scan.
pub(super) fn sources<'e>(
    condition: &'e Expr,
    column: usize,
    is_known: &dyn Fn(&Expr) -> bool,
) -> Option<Vec<Source<'e>>> {
    let fits = |own: &Expr, other: &Expr| key_column(own) == Some(column) && is_known(other);
    let below = |part: &'e Expr| sql::with_stack(|| sources(part, column, is_known));
    let source = match condition {
        Expr::And(parts) => return parts.iter().find_map(below),
        Expr::Or(branches) => {
            let mut all = Vec::new();
            for branch in branches {
                all.extend(if is_known(branch) { vec![Source::Branch(branch)] } else { below(branch)? });
            }
            return Some(all);
        }
        Expr::In { left, list } if list.items.iter().all(|item| fits(left, item)) => {
            return Some(list.items.iter().map(Source::Value).collect());
        }
        Expr::AnyAll { left, function, array, all: false }
            if function.comparison == Some(Comparison::Eq) && fits(left, array) =>
        {
            Source::Elements(array)
        }
        Expr::Call { function, args, .. } => match (function.comparison, function.name, &args[..]) {
            (Some(Comparison::Eq), _, [own, other]) if fits(own, other) => Source::Value(other),
            (Some(Comparison::Eq), _, [other, own]) if fits(own, other) => Source::Value(other),
            (_, "namelike" | "textlike", [own, other]) if fits(own, other) => Source::Like(other),
            (_, "nameregexeq" | "textregexeq", [own, other]) if fits(own, other) => Source::Regex(other),
            (_, "starts_with", [own, other]) if fits(own, other) => Source::Prefix(other),
            _ => return None,
        },
        _ => return None,
    };
    Some(vec![source])
}

/// Adds what the sources give for a row. Returns `false` if that cannot limit the column.
pub(super) fn add_values(
    sources: &[Source<'_>],
    row: &[Datum],
    cx: &Cx<'_>,
    values: &mut KeyValues,
) -> Result<bool> {
    use Source::{Branch, Elements, Like, Prefix, Regex, Value};
    for source in sources {
        let (Value(expr) | Elements(expr) | Like(expr) | Regex(expr) | Prefix(expr) | Branch(expr)) = source;
        let value = expr.eval(row, &cx.eval()).inspect_err(|_| {
            // If it has to wait for something, it asks again when the query evaluates it.
            cx.session().take_operation();
        })?;
        let is_limited = match source {
            _ if value.is_null() => true,
            Value(_) => values.add(&value),
            Elements(_) => {
                value.as_array().is_some_and(|array| array.items.iter().all(|item| values.add(item)))
            }
            Like(_) => value.as_str().is_some_and(|pattern| values.add_like(pattern)),
            Regex(_) => value.as_str().is_some_and(|pattern| values.add_regex(pattern)),
            Prefix(_) => value.as_str().is_some_and(|prefix| values.add_prefix(prefix)),
            Branch(_) => value.as_bool() == Some(false),
        };
        if !is_limited {
            return Ok(false);
        }
    }
    Ok(true)
}
