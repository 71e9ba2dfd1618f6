//! [`Table`]: a table as it was at a commit.

use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{IndexLayout, SessionCatalog, Snapshot, TableDescriptor, TableLayout};
use datum::Result;
use datum::row::Decoder;
use exec_state::basics::unique_order::KeyMoves;
use sql_eval::{EvalContext, Expr};
use txn::WantedValues;

use crate::event::{Row, RowChange};
use crate::window::KeyChange;

/// A table as it was at a commit (N4). Its events share one value until any descriptor changes, so a consumer may keep
/// what it derives from it for as long as [`Arc::ptr_eq`] holds.
pub struct Table {
    /// Its descriptor.
    pub descriptor: Arc<TableDescriptor>,
    /// The catalog of that time.
    pub catalog: Arc<Snapshot>,
    layout: TableLayout,
    decoder: Decoder,
    key_decoder: Decoder,
    /// The large values of all its columns.
    pub(crate) all_values: WantedValues,
}

impl Table {
    /// A table of this catalog.
    ///
    /// # Errors
    /// XX001 if its descriptor contradicts itself.
    pub fn new(descriptor: Arc<TableDescriptor>, catalog: Arc<Snapshot>) -> Result<Table> {
        let names = names(&descriptor, &catalog);
        let layout = TableLayout::new(&descriptor, |index| sql::bind_index(&descriptor, index, &names))?;
        Ok(Table {
            decoder: layout.primary.decoder(None),
            key_decoder: layout.key_decoder(),
            all_values: WantedValues::all(&layout.primary),
            descriptor,
            catalog,
            layout,
        })
    }

    /// The name of its schema.
    pub fn schema(&self) -> &str {
        self.catalog.schema_by_id(self.descriptor.schema).map_or("", |schema| &schema.name)
    }

    /// The catalog with the names that its stored expressions are bound in.
    pub fn names(&self) -> SessionCatalog {
        names(&self.descriptor, &self.catalog)
    }

    /// The row of a key and a value of its primary index, whose large values were fetched.
    ///
    /// # Errors
    /// XX001 if they are damaged.
    pub fn decode(&self, key: &Key, value: &[u8]) -> Result<Row> {
        let mut row = Vec::with_capacity(self.decoder.width());
        self.decoder.decode(key.as_bytes(), value, &mut row).map(|()| row)
    }

    /// The same with only the columns of the primary key, which needs no large values. The others are NULL.
    ///
    /// # Errors
    /// XX001 if they are damaged.
    pub fn decode_key(&self, key: &Key, value: &[u8]) -> Result<Row> {
        let mut row = Vec::with_capacity(self.key_decoder.width());
        self.key_decoder.decode(key.as_bytes(), value, &mut row).map(|()| row)
    }

    /// `None` if the key has no row before or after the change.
    pub(crate) fn decode_change(&self, change: KeyChange) -> Result<Option<RowChange>> {
        let KeyChange { key, moved_from, old, new } = change;
        let decoded =
            |key: &Key, value: Option<Bytes>| value.map(|value| self.decode(key, &value)).transpose();
        Ok(match (decoded(moved_from.as_ref().unwrap_or(&key), old)?, decoded(&key, new)?) {
            (None, Some(new)) => Some(RowChange::Insert(new)),
            (Some(old), Some(new)) => Some(RowChange::Update { old, new }),
            (Some(old), None) => Some(RowChange::Delete(old)),
            (None, None) => None,
        })
    }

    /// The key of a row in its primary index.
    ///
    /// # Errors
    /// If no row can have these values.
    pub fn key_of(&self, row: &Row) -> Result<Key> {
        self.layout.primary.encode_key(row).map(Key::from)
    }

    /// The values that the region of a row can have, unless its primary key includes that. Each with the column's position.
    pub fn open_regions(&self) -> Vec<(usize, datum::Datum)> {
        let Some((at, regions)) = self.descriptor.region_ordinal().zip(self.layout.primary.unique_across())
        else {
            return Vec::new();
        };
        regions.iter().map(|region| (at, datum::Datum::Int8(catalog::Region::rank(region)))).collect()
    }

    /// The secondary indexes that a consumer would check for each row.
    fn checked_indexes(&self) -> impl Iterator<Item = &IndexLayout> {
        let is_exclusion = |index: &IndexLayout| self.descriptor.indexes[index.position].is_exclusion();
        self.layout.secondary.iter().filter(move |index| index.unique || is_exclusion(index))
    }

    /// `None` if the update cannot be in the way of another.
    pub(crate) fn key_moves(&self, old: (&Key, &[u8]), new: (&Key, &[u8])) -> Result<Option<KeyMoves>> {
        if self.checked_indexes().next().is_none() {
            return Ok(None);
        }
        let (old, new) = (self.decode(old.0, old.1)?, self.decode(new.0, new.1)?);
        let is_changed = |at: u32| old.get(at as usize) != new.get(at as usize);
        let mut moves = KeyMoves::default();
        for index in self.checked_indexes() {
            let reads_changed =
                |expr: &Expr| expr.any(&|it| matches!(it, Expr::Column(at, _) if is_changed(*at)));
            if !index.layout.key.iter().any(|column| is_changed(column.ordinal))
                && !index.exprs.iter().chain(&index.predicate).any(reads_changed)
            {
                continue;
            }
            match (self.unique_value(index, &old), self.unique_value(index, &new)) {
                (Ok(old), Ok(new)) if index.unique && old == new => {}
                (Ok(old), Ok(new)) if index.unique => {
                    moves.gives.extend(old);
                    moves.takes.extend(new);
                }
                _ => moves.is_opaque = true,
            }
        }
        Ok((moves.is_opaque || !moves.gives.is_empty() || !moves.takes.is_empty()).then_some(moves))
    }

    /// What no other row may have in this index, if anything. A user's function is an error, for lack of a session.
    fn unique_value(&self, index: &IndexLayout, row: &Row) -> Result<Option<Vec<u8>>> {
        let (declared, eval) = (&self.descriptor.indexes[index.position], EvalContext::none());
        if let Some(predicate) = &index.predicate
            && !predicate.eval_bool(row, &eval)?
        {
            return Ok(None);
        }
        let mut wide = row.clone();
        for expr in &index.exprs {
            wide.push(expr.eval(row, &eval)?);
        }
        let mut value = index.id.to_be_bytes().to_vec();
        for column in index.layout.key.iter().take(declared.keys.len()) {
            let datum = &wide[column.ordinal as usize];
            if datum.is_null() && !declared.rules.nulls_not_distinct {
                return Ok(None);
            }
            column.encode(datum, &mut value)?;
        }
        Ok(Some(value))
    }
}

fn names(table: &TableDescriptor, catalog: &Arc<Snapshot>) -> SessionCatalog {
    SessionCatalog::new(catalog.clone(), table.database, &table.owner, "public", None)
}
