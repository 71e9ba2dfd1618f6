//! Converts the bounds of an index scan to spans of keys.
//!
//! A bound is computed before any row is read, so it could fail where a filter would not: `$1 ~ '^\d+$' AND id =
//! $1::int`. Therefore each function here checks the [`Preconditions`] first.

use std::borrow::Cow;
use std::collections::BTreeSet;

use base::{Key, Span};
use datum::value_limit::BuildMemory;
use datum::volatility::Volatility;
use datum::{Datum, Result, RowLayout, Shards};
use sql::plan::{KeyBounds, fixed_values};
use sql_eval::key_bound::{self, End};
use sql_eval::{EvalContext, Expr};

use crate::basics::planted::{self, Bug};

/// The conditions that need no row of the index. If one is not true, nothing matches, and no bound is computed.
#[derive(Default)]
pub struct Preconditions<'e>(Vec<&'e Expr>);

impl<'e> Preconditions<'e> {
    /// Those in the filter of a scan with these bounds.
    pub fn of_scan(bounds: &[KeyBounds], filter: Option<&'e Expr>) -> Preconditions<'e> {
        let can_fail = || !bounds.iter().flat_map(KeyBounds::exprs).all(sql::is_leakproof);
        let mut found = Preconditions::default();
        found.add(filter, 0, &can_fail);
        found
    }

    /// Those of a lookup: in the filter of the table, and in a join condition whose first `width` columns are known.
    pub fn of_lookup(
        keys: &[Expr],
        filter: Option<&'e Expr>,
        on: Option<&'e Expr>,
        width: usize,
    ) -> Preconditions<'e> {
        let can_fail = || !keys.iter().all(sql::is_leakproof);
        let mut found = Preconditions::default();
        found.add(filter, 0, &can_fail);
        found.add(on.filter(|_| can_fail()), width, &can_fail);
        found
    }

    /// A user's function is called once more for this, so it counts only if a bound can fail.
    fn add(&mut self, condition: Option<&'e Expr>, width: usize, can_fail: &dyn Fn() -> bool) {
        let Some(condition) = condition else { return };
        if let Expr::And(parts) = condition {
            return parts.iter().for_each(|part| self.add(Some(part), width, can_fail));
        }
        let needs_row = condition.any(&|part| matches!(part, Expr::Column(at, _) if *at as usize >= width));
        if !needs_row
            && condition.volatility() != Volatility::Volatile
            && (!condition.calls_routine() || can_fail())
        {
            self.0.push(condition);
        }
    }

    /// Whether one of them is false or NULL. One that fails is left to the filter, which may never reach it.
    pub fn exclude_all(&self, row: &[Datum], eval: &EvalContext<'_>) -> Result<bool> {
        for condition in &self.0 {
            match condition.eval_bool(row, eval) {
                Ok(false) => return Ok(true),
                // The caller may have to run the function, and call again.
                Err(error) if condition.calls_routine() => return Err(error),
                _ => {}
            }
        }
        Ok(false)
    }
}

/// The spans of an index that satisfy one of the bounds: in key order, without overlap. `filter` is that of the scan.
pub fn spans(
    layout: &RowLayout,
    bounds: &[KeyBounds],
    filter: Option<&Expr>,
    eval: &EvalContext<'_>,
) -> Result<Vec<Span>> {
    if Preconditions::of_scan(bounds, filter).exclude_all(&[], eval)? {
        return Ok(Vec::new());
    }
    let bounds = unfolded(bounds, eval)?;
    let mut spans = Vec::with_capacity(bounds.len());
    for bound in &*bounds {
        datum::interrupt::check()?;
        spans_of(layout, bound, eval, &mut spans)?;
    }
    if spans.len() > 1 {
        keep_filtered_shards(&mut spans, layout, filter);
        // Alternatives from parameters come in any order, and may overlap.
        spans.sort_by(|a, b| a.start.cmp(&b.start));
        let mut merged: Vec<Span> = Vec::with_capacity(spans.len());
        for span in spans {
            match merged.last_mut() {
                Some(last) if span.start < last.end => {
                    if span.end > last.end {
                        last.end = span.end;
                    }
                }
                _ => merged.push(span),
            }
        }
        if layout.shards.is_some() && planted::on(Bug::ScanSkipsShard) {
            merged.pop();
        }
        return Ok(merged);
    }
    Ok(spans)
}

/// Drops the spans of the shards in which no row can pass the filter, whose parameters must be folded.
pub fn keep_filtered_shards(spans: &mut Vec<Span>, layout: &RowLayout, filter: Option<&Expr>) {
    let Some((shards, filter)) = layout.shards.zip(filter) else { return };
    let column = &layout.key[shards.column as usize];
    let values = fixed_values(filter, column.ordinal, column.ty).filter(|_| !column.is_nondeterministic());
    let Some(values) = values else { return };
    let mut kept = BTreeSet::new();
    for value in values {
        let value = value.is_immutable().then(|| value.eval(&[], &EvalContext::none()));
        // An error is left to the filter, which may never reach it.
        let Some(Ok(shard)) = value.map(|value| shards.of(&value?, column)) else { return };
        kept.insert(shard.to_be_bytes().to_vec());
    }
    spans.retain(|span| kept.contains(&span.start.as_bytes()[Shards::KEY_BYTES]));
}

/// The keys of a primary index, sorted and without duplicates. `None` if one of the bounds is not a complete key.
pub fn points(
    layout: &RowLayout,
    bounds: &[KeyBounds],
    filter: Option<&Expr>,
    eval: &EvalContext<'_>,
) -> Result<Option<Vec<Key>>> {
    if Preconditions::of_scan(bounds, filter).exclude_all(&[], eval)? {
        return Ok(Some(Vec::new()));
    }
    let bounds = unfolded(bounds, eval)?;
    if bounds.is_empty() || bounds.iter().any(|b| b.eq.len() != layout.key.len()) {
        return Ok(None);
    }
    let mut keys = Vec::with_capacity(bounds.len());
    for bound in &*bounds {
        datum::interrupt::check()?;
        if let Some(values) = equal_values(layout, &bound.eq, &[], eval)? {
            keys.push(Key::from(layout.encode_key_prefix(&values)?));
        }
    }
    if keys.len() > 1 {
        keys.sort_unstable();
        keys.dedup();
    }
    Ok(Some(keys))
}

/// The keys of bounds that are whole unique keys, in the first region of their table: sorted and without duplicates.
pub fn unique_keys(
    layout: &RowLayout,
    bounds: &[KeyBounds],
    filter: Option<&Expr>,
    eval: &EvalContext<'_>,
) -> Result<Vec<Key>> {
    let mut keys = BTreeSet::new();
    if !Preconditions::of_scan(bounds, filter).exclude_all(&[], eval)? {
        for bound in &*unfolded(bounds, eval)? {
            if let Some(values) = equal_values(layout, &bound.eq, &[], eval)? {
                keys.insert(Key::from(layout.first_key_prefix(&values)?));
            }
        }
    }
    Ok(keys.into_iter().collect())
}

/// The values of the first key columns that equal these expressions over a row. `None` if no key can have them.
pub fn key_values(
    layout: &RowLayout,
    exprs: &[Expr],
    preconditions: &Preconditions<'_>,
    row: &[Datum],
    eval: &EvalContext<'_>,
) -> Result<Option<Vec<Datum>>> {
    if preconditions.exclude_all(row, eval)? { Ok(None) } else { equal_values(layout, exprs, row, eval) }
}

fn equal_values(
    layout: &RowLayout,
    exprs: &[Expr],
    row: &[Datum],
    eval: &EvalContext<'_>,
) -> Result<Option<Vec<Datum>>> {
    let mut values = Vec::with_capacity(exprs.len());
    for (expr, column) in exprs.iter().zip(&layout.key) {
        let Some(value) = key_bound::equal(expr.eval(row, eval)?, column.ty, &eval.settings().timezone)
        else {
            return Ok(None);
        };
        values.push(value);
    }
    Ok(Some(values))
}

/// Replaces `= ANY (array)` by one bound for each element.
fn unfolded<'b>(bounds: &'b [KeyBounds], eval: &EvalContext<'_>) -> Result<Cow<'b, [KeyBounds]>> {
    if bounds.iter().all(|bound| bound.any.is_none()) {
        return Ok(Cow::Borrowed(bounds));
    }
    let (mut all, mut memory) = (Vec::new(), BuildMemory::default());
    for bound in bounds {
        let Some(array) = &bound.any else {
            all.push(bound.clone());
            continue;
        };
        // A NULL array has no elements.
        let Datum::Array(array) = array.eval(&[], eval)? else { continue };
        // The combinations of several bounds with an array can be far larger than the statement and its parameters.
        if bounds.len() > 1 {
            memory.grow(
                array.items.len() * (size_of::<KeyBounds>() + (bound.eq.len() + 1) * size_of::<Expr>()),
            )?;
        }
        all.extend(array.items.iter().map(|item| {
            let element = Expr::Const(item.clone(), array.element);
            let eq = bound.eq.iter().cloned().chain([element]).collect();
            KeyBounds { eq, ..KeyBounds::default() }
        }));
    }
    Ok(Cow::Owned(all))
}

/// Appends the spans of one bound: one for each shard and bucket that can contain such rows.
fn spans_of(
    layout: &RowLayout,
    bound: &KeyBounds,
    eval: &EvalContext<'_>,
    spans: &mut Vec<Span>,
) -> Result<()> {
    if bound.is_whole() {
        match layout.shards {
            Some(_) => spans.extend(layout.spans()),
            None => spans.push(Span::prefix(Key::from(layout.prefix.clone()))),
        }
        return Ok(());
    }
    let Some(values) = equal_values(layout, &bound.eq, &[], eval)? else { return Ok(()) };
    let mut prefixes = layout.key_prefixes(&values)?.into_iter();
    let Some(prefix) = prefixes.next() else { return Ok(()) };
    let Some(first) = span(layout, prefix, values.len(), bound, eval)? else { return Ok(()) };
    if layout.buckets.is_some() {
        for prefix in prefixes {
            spans.extend(span(layout, prefix, values.len(), bound, eval)?);
        }
    } else {
        // The others differ only in their shards, so the bounds are computed once.
        let place = Shards::KEY_BYTES.end;
        let moved = |key: &Key, to: &[u8]| Key::from([&to[..place], &key.as_bytes()[place..]].concat());
        spans.extend(prefixes.map(|to| Span::new(moved(&first.start, &to), moved(&first.end, &to))));
    }
    spans.push(first);
    Ok(())
}

/// The span behind a prefix of the key. `columns` are part of the prefix; the bound limits the next one.
fn span(
    layout: &RowLayout,
    prefix: Vec<u8>,
    columns: usize,
    bound: &KeyBounds,
    eval: &EvalContext<'_>,
) -> Result<Option<Span>> {
    let Some(next) = layout.key.get(columns) else {
        return Ok(Some(Span::prefix(Key::from(prefix))));
    };
    let with = |value: &Datum| -> Result<Key> {
        let mut key = prefix.clone();
        next.encode(value, &mut key)?;
        Ok(Key::from(key))
    };
    if bound.is_null {
        return Ok(Some(Span::prefix(with(&Datum::Null)?)));
    }
    let whole = Span::prefix(Key::from(prefix.clone()));
    if !bound.has_range() {
        return Ok(Some(whole));
    }
    // Comparisons are never true for NULL.
    let (mut start, mut end) = match next.nulls_first {
        true => (with(&Datum::Null)?.prefix_end(), whole.end),
        false => (whole.start, with(&Datum::Null)?),
    };
    let lower = bound.lower.iter().map(|lower| (lower, End::Lower));
    for (bound, side) in lower.chain(bound.upper.iter().map(|upper| (upper, End::Upper))) {
        let value = bound.value.eval(&[], eval)?;
        if value.is_null() {
            return Ok(None);
        }
        let (value, inclusive) = match next.order {
            Some(_) => (value, bound.inclusive),
            None => key_bound::bound(value, bound.inclusive, side, next.ty, &eval.settings().timezone),
        };
        let key = with(&value)?;
        // A descending column swaps the bounds in key order.
        if (side == End::Lower) != next.desc {
            start = start.max(if inclusive { key } else { key.prefix_end() });
        } else {
            end = end.min(if inclusive { key.prefix_end() } else { key });
        }
    }
    Ok((start < end).then(|| Span::new(start, end)))
}
