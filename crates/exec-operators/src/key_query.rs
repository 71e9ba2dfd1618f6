//! [`KeyQuery`]: the spans of indexes that a [search](super::key_search) reads, for the values of one execution.
//!
//! An operand is computed before any row is read, so it could fail where the filter would not. Such an operand narrows
//! nothing, and is left to the filter.

use std::sync::Arc;

use base::{Key, Span};
use catalog::{IndexId, InvertedLayout, TableLayout};
use datum::builtin::{range, tid};
use datum::{Datum, Result, RowLayout, Type};
use exec_state::basics::bounds;
use exec_state::basics::error::corrupt;
use sql::TermSearch;
use sql::plan::{KeyBound, KeyBounds, KeySource, Scan};
use sql_eval::inverted::{TermOperator, TermQuery};
use sql_eval::{EvalContext, Expr};

use super::Cx;

/// Deeper parts of a query are not searched for.
const DEPTH_MAX: usize = 32;

/// A condition on the primary key of a row.
pub(super) enum KeyQuery {
    /// It is one of these.
    Keys(Vec<Key>),
    Entries(Entries),
    /// Without parts, it holds for all rows.
    And(Vec<KeyQuery>),
    Or(Vec<KeyQuery>),
}

/// Some entries of an index.
pub(super) struct Entries {
    pub index: IndexId,
    pub layout: Arc<RowLayout>,
    pub spans: Vec<Span>,
    /// The last entry of this span belongs to them too.
    pub last_of: Option<Span>,
    /// Their estimated number; 0 if there is no estimate.
    pub expected: usize,
}

impl Entries {
    pub fn new(index: IndexId, layout: &Arc<RowLayout>, spans: Vec<Span>) -> Entries {
        Entries { index, layout: layout.clone(), spans, last_of: None, expected: 0 }
    }
}

impl KeyQuery {
    const ALL: KeyQuery = KeyQuery::And(Vec::new());

    /// The query of a scan that has a search, or whose index is inverted.
    pub fn of(plan: &Scan, table: &TableLayout, cx: &Cx<'_>) -> Result<KeyQuery> {
        let Some(filter) = &plan.filter else { return Ok(KeyQuery::ALL) };
        let is_guard =
            |part: &Expr| matches!(part, Expr::And(parts) if parts.iter().any(|own| !own.has_columns()));
        let builder = Builder { table, cx, may_call: !filter.any(&is_guard) };
        match &plan.search {
            Some(search) => builder.source(&search.source),
            None => builder.inverted(plan.index, filter),
        }
    }

    /// One of these holds. Neighbours in one index become one part, so that their entries are counted together.
    fn any_of(parts: Vec<KeyQuery>) -> KeyQuery {
        let mut merged: Vec<KeyQuery> = Vec::with_capacity(parts.len());
        for part in parts {
            match (merged.last_mut(), part) {
                (_, KeyQuery::And(parts)) if parts.is_empty() => return KeyQuery::ALL,
                (Some(KeyQuery::Entries(last)), KeyQuery::Entries(next))
                    if last.index == next.index && next.last_of.is_none() =>
                {
                    last.spans.extend(next.spans);
                    last.expected += next.expected;
                }
                (_, part) => merged.push(part),
            }
        }
        match <[KeyQuery; 1]>::try_from(merged) {
            Ok([only]) => only,
            Err(parts) => KeyQuery::Or(parts),
        }
    }
}

struct Builder<'a, 'e> {
    table: &'a TableLayout,
    cx: &'a Cx<'e>,
    /// The error of a user's function cannot be ignored. So none is called if the filter may have a guard for it.
    may_call: bool,
}

impl Builder<'_, '_> {
    /// The result of `compute`, which evaluates these expressions. `None` if it is left to the filter.
    fn computed<'x, T>(
        &self,
        exprs: impl IntoIterator<Item = &'x Expr>,
        compute: impl FnOnce(&EvalContext<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        match exprs.into_iter().any(Expr::calls_routine) {
            true if self.may_call => compute(&self.cx.eval()).map(Some),
            true => Ok(None),
            false => Ok(compute(&self.cx.eval()).ok()),
        }
    }

    fn value(&self, expr: &Expr) -> Result<Option<Datum>> {
        self.computed([expr], |eval| expr.eval(&[], eval))
    }

    fn spans(&self, layout: &RowLayout, parts: &[KeyBounds]) -> Result<Option<Vec<Span>>> {
        self.computed(parts.iter().flat_map(KeyBounds::exprs), |eval| {
            bounds::spans(layout, parts, None, eval)
        })
    }

    fn source(&self, source: &KeySource) -> Result<KeyQuery> {
        let each =
            |parts: &[KeySource]| parts.iter().map(|part| self.source(part)).collect::<Result<Vec<_>>>();
        Ok(match source {
            KeySource::All(parts) => KeyQuery::And(each(parts)?),
            KeySource::Any(parts) => KeyQuery::any_of(each(parts)?),
            KeySource::Terms { index, condition } => self.inverted(*index, condition)?,
            KeySource::Entries { index, bounds, expected } => {
                let layout = self.table.row_layout(*index)?;
                let Some(spans) = self.spans(layout, bounds)? else { return Ok(KeyQuery::ALL) };
                KeyQuery::Entries(Entries {
                    expected: *expected as usize,
                    ..Entries::new(*index, layout, spans)
                })
            }
            KeySource::Overlaps { index, eq, operand, is_element } => match self.value(operand)? {
                Some(Datum::Null) => KeyQuery::Keys(Vec::new()),
                Some(operand) => self.overlaps(*index, eq, &operand, *is_element)?,
                None => KeyQuery::ALL,
            },
            // Its spans depend on the rows that it finds.
            KeySource::Nearest(_) => KeyQuery::ALL,
            KeySource::RowIds(array) => {
                let Some(array) = self.value(array)? else { return Ok(KeyQuery::ALL) };
                let columns = &self.table.table.columns;
                let types: Vec<Type> = self.table.key_ordinals.iter().map(|at| columns[*at].ty.ty).collect();
                let keys = elements(&array).iter().filter_map(|row| tid::to_key(row, &types));
                KeyQuery::Keys(keys.filter_map(|values| self.table.key_of(&values).ok()).collect())
            }
        })
    }

    /// The ranges that begin within the operand, and those before it that may reach it.
    fn overlaps(&self, index: IndexId, eq: &[Expr], operand: &Datum, is_element: bool) -> Result<KeyQuery> {
        let layout = self.table.row_layout(index)?;
        let Some(ty @ Type::Builtin(tag)) = layout.key.get(eq.len()).map(|column| column.ty) else {
            return Err(corrupt("an exclusion constraint lacks its range"));
        };
        let between = |first: Option<&Datum>, end: Option<&Datum>| {
            let bound =
                |value: &Datum, inclusive| KeyBound { inclusive, value: Expr::Const(value.clone(), ty) };
            let lower = first.map(|value| bound(value, true)).into_iter().collect();
            let upper = end.map(|value| bound(value, false)).into_iter().collect();
            self.spans(layout, &[KeyBounds { eq: eq.to_vec(), lower, upper, ..KeyBounds::default() }])
        };
        // The transaction's own ranges may overlap until the constraint is checked.
        // And each region has a last range before the operand.
        let is_checked = layout.regions().is_none()
            && !layout.spans().iter().any(|span| self.cx.tx.txn().has_writes_in(span));
        let (spans, before) = match range::keys_within(tag, operand, is_element)? {
            Some((first, end)) if is_checked => {
                (between(Some(&first), Some(&end))?, between(None, Some(&first))?)
            }
            within => (between(None, within.as_ref().map(|(_, end)| end))?, Some(Vec::new())),
        };
        let Some((spans, mut before)) = spans.zip(before) else { return Ok(KeyQuery::ALL) };
        Ok(KeyQuery::Entries(Entries { last_of: before.pop(), ..Entries::new(index, layout, spans) }))
    }

    fn inverted(&self, id: IndexId, condition: &Expr) -> Result<KeyQuery> {
        let index = self.table.inverted.iter().find(|index| index.id == id);
        let index = index.ok_or_else(|| corrupt("an inverted index has no layout"))?;
        let none = EvalContext::none();
        let keys: Vec<_> = index.keys.iter().map(|(key, class)| (key.fold(&none), *class)).collect();
        TermSearch::of(condition, &keys, &|_| true)
            .map_or(Ok(KeyQuery::ALL), |found| self.search(&found, index, 0))
    }

    fn search(&self, search: &TermSearch, index: &InvertedLayout, depth: usize) -> Result<KeyQuery> {
        let each = |parts: &[TermSearch]| {
            parts.iter().map(|part| self.search(part, index, depth + 1)).collect::<Result<Vec<_>>>()
        };
        Ok(match search {
            _ if depth > DEPTH_MAX => KeyQuery::ALL,
            TermSearch::And(parts) => KeyQuery::And(each(parts)?),
            TermSearch::Or(parts) => KeyQuery::any_of(each(parts)?),
            TermSearch::Test { operator: TermOperator::Similar, .. }
                if !sql_eval::extensions::trigram::has_thresholds(&self.cx.eval()) =>
            {
                KeyQuery::ALL
            }
            TermSearch::Test { key, operator, operand, any } => {
                let Some(operand) = self.value(operand)? else { return Ok(KeyQuery::ALL) };
                let (_, class) =
                    index.keys.get(*key).ok_or_else(|| corrupt("an inverted index lacks a key"))?;
                let operands = if *any { elements(&operand) } else { std::slice::from_ref(&operand) };
                let each = operands
                    .iter()
                    .map(|operand| of_terms(&class.query(*operator, operand)?, index, *key, 0));
                KeyQuery::any_of(each.collect::<Result<_>>()?)
            }
        })
    }
}

/// NULL has none.
fn elements(array: &Datum) -> &[Datum] {
    array.as_array().map_or(&[][..], |array| &array.items)
}

pub(super) fn of_terms(
    terms: &TermQuery,
    index: &InvertedLayout,
    key: usize,
    depth: usize,
) -> Result<KeyQuery> {
    let each = |parts: &[TermQuery]| {
        parts.iter().map(|part| of_terms(part, index, key, depth + 1)).collect::<Result<Vec<_>>>()
    };
    Ok(match terms {
        _ if depth > DEPTH_MAX => KeyQuery::ALL,
        TermQuery::All => KeyQuery::ALL,
        TermQuery::Between(first, last) => {
            KeyQuery::Entries(Entries::new(index.id, &index.layout, index.spans(key, first, last)?))
        }
        TermQuery::And(parts) => KeyQuery::And(each(parts)?),
        TermQuery::Or(parts) => KeyQuery::any_of(each(parts)?),
    })
}
