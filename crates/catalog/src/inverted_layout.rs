//! [`InvertedLayout`]: the entries of an inverted index.
//!
//! ```text
//!   03 storage_id index_id · bytea(number of the index key · term) · primary key
//! ```
//! A row has one entry for each term of each key. So the rows with a term are one span of keys.

use std::sync::Arc;

use base::{Key, Span};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, RowLayout};
use sql_eval::inverted::TermClass;
use sql_eval::{EvalContext, Expr};

use crate::{IndexDescriptor, IndexExprs, IndexId, IndexKeyKind, TableDescriptor, corrupt, layout};

/// How the entries of an inverted index are encoded.
pub struct InvertedLayout {
    /// Its id.
    pub id: IndexId,
    /// Position in `table.indexes`.
    pub position: usize,
    /// The layout of an entry: the table's columns, then the term.
    pub layout: Arc<RowLayout>,
    /// Its keys over the table's row.
    pub keys: Vec<(Expr, TermClass)>,
    /// WHERE, over the table's row.
    pub predicate: Option<Expr>,
}

/// The keys of an inverted index over the table's row. `exprs` are those that are expressions.
///
/// # Errors
/// 42804 if a key has a type that its operator class does not accept.
pub fn inverted_keys(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    exprs: &[Expr],
) -> Result<Vec<(Expr, TermClass)>> {
    let mut exprs = exprs.iter();
    let mut keys = Vec::with_capacity(index.keys.len());
    for (at, key) in index.keys.iter().enumerate() {
        let value = match &key.what {
            IndexKeyKind::Column(id) => table.column_expr(*id),
            IndexKeyKind::Expression(..) => exprs.next().cloned(),
        };
        let value = value.ok_or_else(|| corrupt(format!("index \"{}\" lacks a key", index.name)))?;
        let class = index.method.terms(at, value.ty()).ok_or_else(|| {
            let message = format!("index \"{}\" does not accept data type {}", index.name, value.ty());
            Error::new(sqlstate::DATATYPE_MISMATCH, message)
        })?;
        keys.push((value, class));
    }
    Ok(keys)
}

impl InvertedLayout {
    /// The layout of an index, which is at this position of the table's indexes.
    pub(crate) fn new(
        table: &TableDescriptor,
        (position, index): (usize, &IndexDescriptor),
        bound: IndexExprs,
    ) -> Result<InvertedLayout> {
        let layout = layout::row_layout(table, index.id).ok_or_else(|| corrupt("an index has no layout"))?;
        let keys = inverted_keys(table, index, &bound.keys)?;
        Ok(InvertedLayout {
            id: index.id,
            position,
            layout: Arc::new(layout),
            keys,
            predicate: bound.predicate,
        })
    }

    /// The values of the keys for a row; `None` if the predicate excludes the row.
    ///
    /// # Errors
    /// Those of the expressions.
    pub fn values(&self, row: &[Datum], eval: &EvalContext<'_>) -> Result<Option<Vec<Datum>>> {
        if let Some(predicate) = &self.predicate
            && !predicate.eval_bool(row, eval)?
        {
            return Ok(None);
        }
        self.keys.iter().map(|(key, _)| key.eval(row, eval)).collect::<Result<_>>().map(Some)
    }

    /// The entries of a row whose keys have these values, in the order of their keys.
    ///
    /// # Errors
    /// 0A000 for a value that cannot be in a key.
    pub fn entries(&self, row: &[Datum], values: &[Datum]) -> Result<Vec<(Key, bytes::Bytes)>> {
        let mut wide: Vec<Datum> = row.iter().cloned().chain([Datum::Null]).collect();
        let mut out = Vec::new();
        for (number, ((_, class), value)) in self.keys.iter().zip(values).enumerate() {
            for term in class.terms(value)? {
                wide.pop();
                wide.push(numbered(number, &term));
                out.push((
                    Key::from(self.layout.encode_key(&wide)?),
                    self.layout.encode_value(&wide)?.into(),
                ));
            }
        }
        Ok(out)
    }

    /// The entries with the terms from `first` to `last` of one key: one span, or one in each region.
    ///
    /// # Errors
    /// None are expected.
    pub fn spans(&self, key: usize, first: &[u8], last: &[u8]) -> Result<Vec<Span>> {
        let prefix = |term| self.layout.first_key_prefix(&[numbered(key, term)]).map(Key::from);
        Ok(self.layout.in_each_region(Span { start: prefix(first)?, end: prefix(last)?.prefix_end() }, 1))
    }
}

/// An index has at most 32 keys.
fn numbered(key: usize, term: &[u8]) -> Datum {
    Datum::bytea(std::iter::once(key as u8).chain(term.iter().copied()).collect::<Vec<u8>>())
}
