//! Key filters: a hash join tells its probe side which keys its table has, so that a scan can drop the other rows.
//!
//! A filter goes down from operator to operator (see [`Operator::add_key_filter`]). It tests a plain column and cannot
//! fail, so it may pass a security barrier. It stops where a volatile function would be called for fewer rows.

use std::sync::Arc;

use base::Span;
use base::memory::Reservation;
use datum::{Datum, Result, RowLayout, Type};
use exec_state::basics::bounds;
use sql::effects::volatile;
use sql::plan::{KeyBound, KeyBounds};
use sql_eval::join::{ColumnFilter, KeyCollector};
use sql_eval::{EvalContext, Expr};

use super::{Cx, Operator};

base::threshold! {
    /// A join with more keys than fit this size sends no filter to its scan. It would not fit the processor's cache,
    /// or a request.
    COLLECTED_BYTES_MAX: u64 = 4 << 20, Bytes "pushdown.key_filter_bytes", drawn 64..=(4 << 10);
    /// A scan reads the few integer keys of a join one by one, if they are so far apart on average.
    SPARSE_KEY_GAP: u64 = 4096, Count "pushdown.sparse_key_gap", drawn 0..=4;
}

/// Whether the filters of so many values have reached their greatest size.
pub(super) fn are_filters_full(values: usize) -> bool {
    (values * size_of::<u64>()) as u64 >= COLLECTED_BYTES_MAX.get()
}

/// The keys of a build side so far. They are collected even if its rows go to disk.
pub(super) struct BuildKeys {
    /// For each key that is a column of the probe side: its number, that column, and its values.
    columns: Vec<(usize, usize, KeyCollector)>,
    memory: Reservation,
}

impl BuildKeys {
    /// `probe_keys` are the keys over the probe side.
    pub fn new(probe_keys: &[Expr], cx: &Cx<'_>) -> BuildKeys {
        let column = |(at, key): (usize, &Expr)| Some((at, key_column(key)?, KeyCollector::default()));
        let columns = probe_keys.iter().enumerate().filter_map(column).collect();
        BuildKeys { columns, memory: cx.state.memory.reservation() }
    }

    #[inline]
    pub fn add(&mut self, key: &[Datum]) {
        self.columns.iter_mut().for_each(|(at, _, values)| values.add(&key[*at]));
    }

    /// Reserves the memory of the keys, or gives up the filters. Call it after each batch.
    pub fn charge(&mut self) {
        let bytes: u64 = self.columns.iter().map(|(_, _, values)| values.bytes() as u64).sum();
        let more = bytes.saturating_sub(self.memory.bytes());
        if bytes > COLLECTED_BYTES_MAX.get() || self.memory.grow(more).is_err() {
            self.columns.clear();
            self.memory.clear();
        }
    }

    /// Gives the filters to the probe side, after the last key.
    pub fn send_to(self, probe: &mut (dyn Operator + '_)) {
        for (_, column, values) in self.columns {
            probe.add_key_filter(ColumnFilter { column, keys: Arc::new(values.finish()) });
        }
    }
}

/// The column that an expression is, apart from casts after which a value equals what it was.
pub(super) fn key_column(mut expr: &Expr) -> Option<usize> {
    use Type::{Int2, Int4, Int8, Text, Varchar};
    loop {
        expr = match expr {
            Expr::Column(at, _) => return Some(*at as usize),
            Expr::Cast { expr: inner, to, .. } if to.typmod < 0 => match (inner.ty(), to.ty) {
                (Int2, Int4) | (Int2 | Int4, Int8) | (Text | Varchar, Text | Varchar) => &**inner,
                _ => return None,
            },
            _ => return None,
        };
    }
}

/// Whether nobody can tell for how many rows these expressions are evaluated.
pub(super) fn have_no_effect<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> bool {
    !exprs.into_iter().any(volatile)
}

/// The parts of the spans between the least and the greatest value that filters allow in the first column of the key.
/// If a filter has only a few values, which lie far apart, the parts between these are left out too.
pub(super) fn narrow_spans(
    spans: Vec<Span>,
    layout: &RowLayout,
    filters: &[ColumnFilter],
    eval: &EvalContext<'_>,
) -> Result<Vec<Span>> {
    let Some(first) = layout.key.first() else { return Ok(spans) };
    let end = |int: i64| {
        let value = match first.ty {
            Type::Int2 => Datum::Int2(int.clamp(i16::MIN.into(), i16::MAX.into()) as i16),
            Type::Int4 => Datum::Int4(int.clamp(i32::MIN.into(), i32::MAX.into()) as i32),
            Type::Int8 => Datum::Int8(int),
            _ => return None,
        };
        Some(KeyBound { inclusive: true, value: Expr::Const(value, first.ty) })
    };
    let mut bound = KeyBounds::default();
    let of_first = filters.iter().filter(|filter| filter.column == first.ordinal as usize);
    for (least, greatest) in of_first.clone().filter_map(|filter| filter.keys.int_range()) {
        bound.lower.extend(end(least));
        bound.upper.extend(end(greatest));
    }
    if bound.lower.is_empty() {
        return Ok(spans);
    }
    let is_sparse = |ints: &&[i64]| match ints {
        [first, .., last] => last.abs_diff(*first) / ints.len() as u64 >= SPARSE_KEY_GAP.get(),
        _ => false,
    };
    let only = |int: &i64| {
        let mut own = bound.clone();
        own.lower.extend(end(*int));
        own.upper.extend(end(*int));
        own
    };
    let parts: Vec<KeyBounds> = match of_first.filter_map(|filter| filter.keys.few_ints()).find(is_sparse) {
        // With shards or buckets, each value could need a span in each of them.
        Some(ints) if layout.shards.is_none() && layout.buckets.is_none() => ints.iter().map(only).collect(),
        _ => vec![bound],
    };
    let allowed = bounds::spans(layout, &parts, None, eval)?;
    let mut narrowed = Vec::with_capacity(spans.len());
    for span in &spans {
        let first = allowed.partition_point(|part| part.end <= span.start);
        narrowed.extend(allowed[first..].iter().map_while(|part| span.intersect(part)));
    }
    Ok(narrowed)
}
