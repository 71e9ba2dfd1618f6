//! Converts the bounds of an index scan to spans of keys.

use std::borrow::Cow;

use base::{Key, Span};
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
    let mut values = Vec::with_capacity(layout.key.len());
    for bound in &*bounds {
        values.clear();
        for expr in &bound.eq {
            values.push(expr.eval(&[], eval)?);
        }
        if !values.iter().any(Datum::is_null) {
            keys.push(Key::from(layout.encode_key_prefix(&values)?));
        }
    }
    if keys.len() > 1 {
        keys.sort_unstable();
        keys.dedup();
    }
    Ok(Some(keys))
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
    let mut values = Vec::with_capacity(bound.eq.len() + 1);
    for expr in &bound.eq {
        let value = expr.eval(&[], eval)?;
        if value.is_null() {
            return Ok(());
        }
        values.push(value);
    }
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
    if bound.lower.is_none() && bound.upper.is_none() {
        return Ok(Some(whole));
    }
    // A descending column swaps the bounds in key order.
    let (first, last) = if next.desc { (&bound.upper, &bound.lower) } else { (&bound.lower, &bound.upper) };
    let start = match first {
        Some(bound) => {
            let value = bound.value.eval(&[], eval)?;
            if value.is_null() {
                return Ok(None);
            }
            let key = with(&value)?;
            if bound.inclusive { key } else { key.prefix_end() }
        }
        // Comparisons are never true for NULL.
        None if next.nulls_first => with(&Datum::Null)?.prefix_end(),
        None => whole.start,
    };
    let end = match last {
        Some(bound) => {
            let value = bound.value.eval(&[], eval)?;
            if value.is_null() {
                return Ok(None);
            }
            let key = with(&value)?;
            if bound.inclusive { key.prefix_end() } else { key }
        }
        None if !next.nulls_first => with(&Datum::Null)?,
        None => whole.end,
    };
    Ok((start < end).then(|| Span::new(start, end)))
}
