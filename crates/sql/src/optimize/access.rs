//! Access paths: the index that a table is read by, and the part of the index that is read.
//!
//! An index is used up to the longest prefix of its keys that conditions bound: equalities and short IN lists, then
//! one array, one range, or several ranges. A condition that the bounds enforce exactly is not checked again.

use catalog::{IndexDescriptor, IndexId, IndexKeyKind, IndexState, TableDescriptor, layout};
use datum::function::Comparison;
use datum::{Datum, Expr, Type};

use super::Planner;
use super::special_indexes::SpecialIndexes;
use crate::logical::{ColId, split_and, strip};
use crate::plan::{KeyBound, KeyBounds};

/// Most key prefixes that IN lists may give together. A list that would exceed this becomes a filter.
const ALTERNATIVES_MAX: usize = 1000;
/// Cost of a seek in an index, in rows scanned.
const SEEK: f64 = 4.0;
/// Cost of fetching a row by its primary key, in rows scanned.
const FETCH: f64 = 5.0;
/// Cost of a full row compared with a narrow index entry.
const NARROW: f64 = 0.8;

/// An order that is wanted of a scan: column ids, descending, nulls first.
pub(super) type Order = [(ColId, bool, bool)];

/// A way to read a table.
pub(super) struct Path {
    pub(super) index: IndexId,
    pub(super) bounds: Vec<KeyBounds>,
    pub(super) reverse: bool,
    /// It gives the requested order.
    pub(super) ordered: bool,
    /// Which of the conditions the bounds enforce.
    pub(super) enforced: Vec<usize>,
    pub(super) cost: f64,
}

/// What is asked for.
pub(super) struct Wanted<'a> {
    pub(super) table: &'a TableDescriptor,
    /// Ids of the table's columns, by position.
    pub(super) cols: &'a [ColId],
    pub(super) conds: &'a [Expr],
    /// Index keys that are expressions, and conditions of partial indexes.
    pub(super) special: &'a SpecialIndexes,
    /// Positions that are read or come out.
    pub(super) needed: &'a [usize],
    pub(super) order: Option<&'a Order>,
    /// At most so many rows are wanted.
    pub(super) limit: Option<f64>,
}

impl Wanted<'_> {
    /// The type of a column, or of an expression key: those follow the columns.
    fn ty(&self, column: usize) -> Type {
        match self.table.columns.get(column) {
            Some(column) => column.ty.ty,
            None => self.special.ty(column - self.table.columns.len()).unwrap_or(Type::Unknown),
        }
    }
}

/// The bound that a condition puts on one column.
enum Sarg {
    Equal(Expr),
    In(Vec<Expr>),
    /// Equal to an element of an array.
    Any(Expr),
    Lower(KeyBound),
    Upper(KeyBound),
    Null,
    /// In one of these ranges of this column.
    Parts(Vec<KeyBounds>),
    /// Text with this prefix. The condition is stricter than that.
    Begins(String),
}

/// The cheapest path.
pub(super) fn choose(planner: &Planner<'_>, wanted: &Wanted<'_>) -> Path {
    let sargs: Vec<(usize, usize, Sarg)> = wanted
        .conds
        .iter()
        .enumerate()
        .flat_map(|(i, cond)| sargs(wanted, cond).into_iter().map(move |(column, sarg)| (i, column, sarg)))
        .collect();
    let rows = planner.table_rows(wanted.table);
    let public = wanted.table.indexes.iter().filter(|index| index.state == IndexState::Public);
    let paths = public.filter_map(|index| {
        let enforced = wanted.special.serves(index, wanted.conds)?;
        if !index.is_ordered() {
            return super::inverted::path(planner, wanted, index, rows);
        }
        Some(path(planner, wanted, index, &sargs, rows, enforced))
    });
    let best = paths.min_by(|a, b| a.cost.total_cmp(&b.cost));
    best.unwrap_or(Path {
        index: wanted.table.indexes.first().map_or(1, |i| i.id),
        bounds: vec![KeyBounds::default()],
        reverse: false,
        ordered: false,
        enforced: Vec::new(),
        cost: rows,
    })
}

fn path(
    planner: &Planner<'_>,
    wanted: &Wanted<'_>,
    index: &IndexDescriptor,
    sargs: &[(usize, usize, Sarg)],
    rows: f64,
    mut enforced: Vec<usize>,
) -> Path {
    let mut bounds = vec![KeyBounds::default()];
    let mut narrowed = !enforced.is_empty();
    let mut pinned = 0;
    // A condition that narrows the scan, and that the filter must check too.
    let mut rechecked = None;
    let mut exprs = wanted.special.keys(index.id).iter();
    let mut unique = index.unique;
    for key in &index.keys {
        let column = match &key.what {
            IndexKeyKind::Column(id) => wanted.table.column_ordinal(*id),
            IndexKeyKind::Expression(..) => exprs.next().map(|at| wanted.table.columns.len() + at),
        };
        let Some(column) = column else { break };
        let of_column = || sargs.iter().filter(|s| s.1 == column);
        if let Some((i, _, Sarg::Equal(value))) = of_column().find(|s| matches!(s.2, Sarg::Equal(_))) {
            bounds.iter_mut().for_each(|b| b.eq.push(value.clone()));
            enforced.push(*i);
            pinned += 1;
            continue;
        }
        let short = |s: &&&(usize, usize, Sarg)| matches!(&s.2, Sarg::In(items) if items.len() * bounds.len() <= ALTERNATIVES_MAX);
        if let Some((i, _, Sarg::In(items))) = of_column().collect::<Vec<_>>().iter().find(short) {
            let with = |b: &KeyBounds, item: &Expr| {
                let mut b = b.clone();
                b.eq.push(item.clone());
                b
            };
            bounds = bounds.iter().flat_map(|b| items.iter().map(move |item| with(b, item))).collect();
            enforced.push(*i);
            pinned += 1;
            continue;
        }
        unique = false;
        if let Some((i, array)) = of_column().find_map(|s| Some((s.0, s.2.as_array(wanted, column)?))) {
            bounds.iter_mut().for_each(|b| b.any = Some(array.clone()));
            enforced.push(i);
            break;
        }
        if let Some((i, ..)) = of_column().find(|s| matches!(s.2, Sarg::Null)) {
            bounds.iter_mut().for_each(|b| b.is_null = true);
            enforced.push(*i);
            break;
        }
        let mut ranged = false;
        for (i, _, sarg) in of_column() {
            let place = |b: &mut KeyBounds| match sarg {
                Sarg::Lower(bound) if b.lower.is_none() => b.lower = Some(bound.clone()),
                Sarg::Upper(bound) if b.upper.is_none() => b.upper = Some(bound.clone()),
                _ => {}
            };
            let free = match sarg {
                Sarg::Lower(_) => bounds.first().is_some_and(|b| b.lower.is_none()),
                Sarg::Upper(_) => bounds.first().is_some_and(|b| b.upper.is_none()),
                _ => false,
            };
            if free {
                bounds.iter_mut().for_each(place);
                enforced.push(*i);
                ranged = true;
            }
        }
        let few = |s: &&&(usize, usize, Sarg)| matches!(&s.2, Sarg::Parts(parts) if parts.len() * bounds.len() <= ALTERNATIVES_MAX);
        // Two bounds make one range, which keeps fewer rows than two independent conditions.
        if !ranged && let Some((i, _, Sarg::Parts(parts))) = of_column().collect::<Vec<_>>().iter().find(few)
        {
            let with = |b: &KeyBounds, part: &KeyBounds| {
                let eq = b.eq.iter().chain(&part.eq).cloned().collect();
                KeyBounds { eq, ..part.clone() }
            };
            bounds = bounds.iter().flat_map(|b| parts.iter().map(move |part| with(b, part))).collect();
            enforced.push(*i);
            ranged = true;
        }
        if !ranged
            && let Some((i, _, Sarg::Begins(prefix))) = of_column().find(|s| matches!(s.2, Sarg::Begins(_)))
        {
            let bound = |text: String, inclusive| KeyBound {
                inclusive,
                value: Expr::Const(Datum::text(&text), Type::Text),
            };
            for b in &mut bounds {
                b.lower = Some(bound(prefix.clone(), true));
                b.upper = after_all_with(prefix).map(|end| bound(end, false));
            }
            (narrowed, rechecked) = (true, Some(*i));
        }
        break;
    }
    narrowed |= !enforced.is_empty();
    let complete = pinned == index.keys.len();
    // For an array, the estimate of the condition includes the number of elements.
    let mut alternatives = bounds.len() * if bounds.iter().any(|b| b.any.is_some()) { 10 } else { 1 };
    if let Some(buckets) = index.buckets.filter(|_| !complete) {
        // Every bucket has its own order.
        alternatives *= usize::from(buckets);
    }
    let kept = planner.selectivity_of_all(enforced.iter().chain(&rechecked).map(|i| &wanted.conds[*i]));
    let mut matched = (rows * kept).max(1.0);
    if unique && complete {
        matched = matched.min(bounds.len() as f64);
    }
    let direction = wanted.order.and_then(|order| serves(wanted, index, order, pinned, alternatives));
    let rest = (0..wanted.conds.len()).filter(|i| !enforced.contains(i));
    let rest = planner.selectivity_of_all(rest.map(|i| &wanted.conds[i]));
    let mut scanned = matched;
    if let Some(limit) = wanted.limit
        && (wanted.order.is_none() || direction.is_some())
    {
        scanned = scanned.min(limit / rest.max(0.001)).max(1.0);
    }
    let covering = {
        let covered = layout::covered_columns(wanted.table, index);
        wanted.needed.iter().all(|n| covered.contains(n))
    };
    let primary = layout::is_primary_index(wanted.table, index.id);
    let per_row = match (primary, covering) {
        (true, _) => 1.0,
        (false, true) => NARROW,
        (false, false) => 1.0 + FETCH,
    };
    let seeks = if narrowed { alternatives } else { 1 };
    let mut cost = SEEK * seeks as f64 + scanned * per_row;
    if wanted.order.is_some() && direction.is_none() {
        let sorted = (matched * rest).max(1.0);
        cost += sorted * (sorted.log2().max(1.0)) * 0.2;
    }
    // A secondary index without bounds is worse than a scan of the table.
    if !primary && !narrowed && direction.is_none() && !covering {
        cost = f64::INFINITY;
    }
    Path {
        index: index.id,
        bounds,
        reverse: direction == Some(true),
        ordered: direction.is_some(),
        enforced,
        cost,
    }
}

/// Whether the index gives the order: `Some(true)` if it must be read backwards.
fn serves(
    wanted: &Wanted<'_>,
    index: &IndexDescriptor,
    order: &Order,
    pinned: usize,
    alternatives: usize,
) -> Option<bool> {
    if alternatives != 1 {
        return None;
    }
    let id_of = |key: &catalog::IndexKey| match &key.what {
        IndexKeyKind::Column(id) => {
            wanted.table.column_ordinal(*id).map(|at| (wanted.cols[at], wanted.table.columns[at].nullable))
        }
        IndexKeyKind::Expression(..) => None,
    };
    let mut constant = Vec::new();
    for key in &index.keys[..pinned] {
        constant.push(id_of(key)?.0);
    }
    let mut keys = index.keys[pinned..].iter();
    let mut reverse = None;
    for (id, desc, nulls_first) in order {
        if constant.contains(id) {
            continue;
        }
        let Some(key) = keys.next() else {
            // The index has no more keys. If it is unique and has no NULLs, further sort keys change nothing.
            let total =
                index.unique && index.keys.iter().all(|k| id_of(k).is_some_and(|(_, nullable)| !nullable));
            return total.then_some(reverse.unwrap_or(false));
        };
        let (key_id, nullable) = id_of(key)?;
        if key_id != *id {
            return None;
        }
        let turned = key.desc != *desc;
        let nulls_fit = !nullable || (key.nulls_first != *nulls_first) == turned;
        if !nulls_fit || reverse.is_some_and(|r| r != turned) {
            return None;
        }
        reverse = Some(turned);
    }
    Some(reverse.unwrap_or(false))
}

/// The bounds that a condition puts on the table's columns, if its form allows that.
fn sargs(wanted: &Wanted<'_>, cond: &Expr) -> Vec<(usize, Sarg)> {
    let position = |e: &Expr| match strip(e) {
        Expr::Column(id, _) => wanted.cols.iter().position(|c| c == id),
        other => wanted.special.position(other).map(|at| wanted.table.columns.len() + at),
    };
    let outside = |e: &Expr| {
        !crate::logical::expr_cols(e).iter().any(|id| wanted.cols.contains(id))
            && e.volatility() != datum::function::Volatility::Volatile
    };
    match cond {
        Expr::Call { function, args, .. } if function.name == "textlike" => {
            let [text, Expr::Const(pattern, _)] = &args[..] else { return Vec::new() };
            let column = position(text).filter(|at| matches!(wanted.ty(*at), Type::Text | Type::Varchar));
            let prefix = pattern.as_str().map(literal_prefix).filter(|prefix| !prefix.is_empty());
            column.zip(prefix).map(|(column, prefix)| (column, Sarg::Begins(prefix))).into_iter().collect()
        }
        Expr::Call { function, args, .. } => {
            let (Some(comparison), [a, b]) = (function.comparison, &args[..]) else { return Vec::new() };
            let (column, comparison, value) = match (position(a), position(b)) {
                (Some(column), None) if outside(b) => (column, comparison, b),
                (None, Some(column)) if outside(a) => (column, comparison.commuted(), a),
                _ => return Vec::new(),
            };
            let ty = wanted.ty(column);
            let Some(value) = as_key(value, ty) else { return Vec::new() };
            let sarg = match comparison {
                Comparison::Eq => Sarg::Equal(value),
                Comparison::Lt => Sarg::Upper(KeyBound { inclusive: false, value }),
                Comparison::Le => Sarg::Upper(KeyBound { inclusive: true, value }),
                Comparison::Gt => Sarg::Lower(KeyBound { inclusive: false, value }),
                Comparison::Ge => Sarg::Lower(KeyBound { inclusive: true, value }),
                Comparison::Ne => return Vec::new(),
            };
            vec![(column, sarg)]
        }
        Expr::In { left, list } => {
            let Some(column) = position(left) else { return Vec::new() };
            let ty = wanted.ty(column);
            if !list.items.iter().all(outside) {
                return Vec::new();
            }
            // A NULL in the list matches no row, like an empty alternative.
            match list.items.iter().map(|item| as_key(item, ty)).collect() {
                Some(items) => vec![(column, Sarg::In(items))],
                None => Vec::new(),
            }
        }
        Expr::AnyAll { left, function, array, all: false } if function.comparison == Some(Comparison::Eq) => {
            let Some(column) = position(left).filter(|_| outside(array)) else { return Vec::new() };
            let ty = wanted.ty(column);
            let items = match &**array {
                Expr::Array(items, element) if items.iter().all(|item| item.ty() == **element) => {
                    Some(items.clone())
                }
                Expr::Const(Datum::Array(array), _) => {
                    Some(array.items.iter().map(|item| Expr::Const(item.clone(), array.element)).collect())
                }
                _ => None,
            };
            let sarg = match items {
                Some(items) => items.iter().map(|item| as_key(item, ty)).collect::<Option<_>>().map(Sarg::In),
                None => as_keys(array, ty).map(Sarg::Any),
            };
            sarg.map(|sarg| (column, sarg)).into_iter().collect()
        }
        Expr::Or(branches) => parts(wanted, branches).into_iter().collect(),
        // A row whose fields are all NULL passes the test, but its key is not NULL.
        Expr::IsNull(inner) if !inner.ty().is_row() => match position(inner) {
            Some(column) => vec![(column, Sarg::Null)],
            None => Vec::new(),
        },
        // A boolean column alone.
        Expr::Column(..) => match position(cond) {
            Some(column) => vec![(column, Sarg::Equal(Expr::bool(true)))],
            None => Vec::new(),
        },
        Expr::Not(inner) => match position(inner) {
            Some(column) => vec![(column, Sarg::Equal(Expr::bool(false)))],
            None => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// The prefix of all text that matches a LIKE pattern.
pub(super) fn literal_prefix(pattern: &str) -> String {
    let mut out = String::new();
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        match c {
            '%' | '_' => break,
            '\\' => out.extend(chars.next()),
            c => out.push(c),
        }
    }
    out
}

/// The smallest text that is greater than every text with this prefix, by code points.
fn after_all_with(prefix: &str) -> Option<String> {
    let mut rest = prefix.to_owned();
    while let Some(last) = rest.pop() {
        let next = (u32::from(last) + 1..=u32::from(char::MAX)).find_map(char::from_u32);
        if let Some(next) = next {
            rest.push(next);
            return Some(rest);
        }
    }
    None
}

/// The bound that the branches of an OR put on one column, if they read nothing else.
fn parts(wanted: &Wanted<'_>, branches: &[Expr]) -> Option<(usize, Sarg)> {
    let mut all = Vec::new();
    let mut of = None;
    for branch in branches {
        let mut conds = Vec::new();
        split_and(branch, &mut conds);
        let mut part = KeyBounds::default();
        let mut list = None;
        for cond in &conds {
            let [(column, sarg)] = <[_; 1]>::try_from(sargs(wanted, cond)).ok()?;
            if *of.get_or_insert(column) != column {
                return None;
            }
            let free = part.eq.is_empty() && list.is_none() && !part.is_null;
            match sarg {
                Sarg::Lower(bound) if free && part.lower.is_none() => part.lower = Some(bound),
                Sarg::Upper(bound) if free && part.upper.is_none() => part.upper = Some(bound),
                _ if conds.len() > 1 => return None,
                Sarg::Equal(value) => part.eq.push(value),
                Sarg::Null => part.is_null = true,
                Sarg::Any(array) => part.any = Some(array),
                Sarg::In(items) => list = Some(items),
                _ => return None,
            }
        }
        match list {
            Some(items) => {
                all.extend(
                    items.into_iter().map(|item| KeyBounds { eq: vec![item], ..KeyBounds::default() }),
                );
            }
            None => all.push(part),
        }
    }
    let values: Option<Vec<Expr>> = all.iter().map(|part| part.eq.first().cloned()).collect();
    // If all branches are equalities, they are a list of values, and the bounds can go on with the next key.
    Some((of?, values.map_or(Sarg::Parts(all), Sarg::In)))
}

impl Sarg {
    /// Converts a list that is too long for alternatives to an array.
    fn as_array(&self, wanted: &Wanted<'_>, column: usize) -> Option<Expr> {
        match self {
            Sarg::Any(array) => Some(array.clone()),
            Sarg::In(items) => match wanted.ty(column).array_of()? {
                Type::Array(element) => Some(Expr::Array(items.clone(), element)),
                _ => None,
            },
            _ => None,
        }
    }
}

/// How a value of one type can be compared with keys of another type.
pub(super) enum Fit {
    /// As it is.
    Same,
    /// By a cast that changes none.
    Widened,
}

/// Different types have different key encodings. Some values can be cast to the other type without changing.
pub(super) fn fit(from: Type, to: Type) -> Option<Fit> {
    let textual = |t: Type| matches!(t, Type::Text | Type::Varchar);
    match (from, to) {
        _ if from == to || (textual(from) && textual(to)) => Some(Fit::Same),
        (Type::Int2, Type::Int4 | Type::Int8) | (Type::Int4, Type::Int8) => Some(Fit::Widened),
        _ => None,
    }
}

/// As [`as_key`], for an array whose elements are not known yet.
fn as_keys(array: &Expr, ty: Type) -> Option<Expr> {
    if ty == Type::Bpchar {
        return None;
    }
    match fit(array.ty().element()?, ty)? {
        Fit::Same => Some(array.clone()),
        Fit::Widened => Some(implicit(array, ty.array_of()?)),
    }
}

pub(super) fn implicit(expr: &Expr, to: Type) -> Expr {
    Expr::Cast { expr: Box::new(expr.clone()), to: to.into(), explicit: false }
}

/// The value as a value of the column's type, if the cast does not change it.
pub(crate) fn as_key(value: &Expr, ty: Type) -> Option<Expr> {
    let value = strip(value);
    if ty == Type::Bpchar {
        return None; // Trailing blanks do not count in comparisons, and do in keys.
    }
    match (fit(value.ty(), ty), value) {
        (Some(Fit::Same), _) => Some(value.clone()),
        (_, Expr::Const(datum, _)) => {
            let datum = match (datum, ty) {
                (Datum::Null, _) => Datum::Null,
                (d, Type::Int2) => Datum::Int2(i16::try_from(d.as_i64()?).ok()?),
                (d, Type::Int4) => Datum::Int4(i32::try_from(d.as_i64()?).ok()?),
                (d, Type::Int8) => Datum::Int8(d.as_i64()?),
                _ => return None,
            };
            Some(Expr::Const(datum, ty))
        }
        (Some(Fit::Widened), _) => Some(implicit(value, ty)),
        (None, _) => None,
    }
}
