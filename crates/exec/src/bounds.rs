//! Converts the bounds of an index scan to spans of keys.

use std::borrow::Cow;

use base::{Key, Span};
use datum::key_bound::{self, End};
use datum::{Datum, EvalContext, Expr, Result, RowLayout};
use sql::plan::KeyBounds;

/// The spans of an index that satisfy one of the bounds: in key order, without overlap.
pub(crate) fn spans(layout: &RowLayout, bounds: &[KeyBounds], eval: &EvalContext<'_>) -> Result<Vec<Span>> {
    let bounds = unfolded(bounds, eval)?;
    let mut spans = Vec::with_capacity(bounds.len());
    for bound in &*bounds {
        spans_of(layout, bound, eval, &mut spans)?;
    }
    if spans.len() > 1 {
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
        return Ok(merged);
    }
    Ok(spans)
}

/// The keys of a primary index, sorted and without duplicates. `None` if one of the bounds is not a complete key.
pub(crate) fn points(
    layout: &RowLayout,
    bounds: &[KeyBounds],
    eval: &EvalContext<'_>,
) -> Result<Option<Vec<Key>>> {
    let bounds = unfolded(bounds, eval)?;
    if bounds.is_empty() || bounds.iter().any(|b| b.eq.len() != layout.key.len()) {
        return Ok(None);
    }
    let mut keys = Vec::with_capacity(bounds.len());
    for bound in &*bounds {
        if let Some(values) = key_values(layout, &bound.eq, &[], eval)? {
            keys.push(Key::from(layout.encode_key_prefix(&values)?));
        }
    }
    if keys.len() > 1 {
        keys.sort_unstable();
        keys.dedup();
    }
    Ok(Some(keys))
}

/// The values of the first key columns that equal these expressions over a row. `None` if no key can have them.
pub(crate) fn key_values(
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
    let mut all = Vec::new();
    for bound in bounds {
        let Some(array) = &bound.any else {
            all.push(bound.clone());
            continue;
        };
        // A NULL array has no elements.
        let Datum::Array(array) = array.eval(&[], eval)? else { continue };
        all.extend(array.items.iter().map(|item| {
            let element = Expr::Const(item.clone(), array.element);
            let eq = bound.eq.iter().cloned().chain([element]).collect();
            KeyBounds { eq, ..KeyBounds::default() }
        }));
    }
    Ok(Cow::Owned(all))
}

/// Appends the spans of one bound: one for each bucket that can contain such rows.
fn spans_of(
    layout: &RowLayout,
    bound: &KeyBounds,
    eval: &EvalContext<'_>,
    spans: &mut Vec<Span>,
) -> Result<()> {
    if bound.is_whole() {
        spans.push(Span::prefix(Key::from(layout.prefix.clone())));
        return Ok(());
    }
    let Some(values) = key_values(layout, &bound.eq, &[], eval)? else { return Ok(()) };
    for prefix in layout.key_prefixes(&values)? {
        spans.extend(span(layout, prefix, values.len(), bound, eval)?);
    }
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
        datum::key::encode(value, next.desc, next.nulls_first, &mut key)?;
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
        let (value, inclusive) =
            key_bound::bound(value, bound.inclusive, side, next.ty, &eval.settings().timezone);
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
