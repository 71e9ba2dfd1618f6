//! [`StoredOids`]: values of `regclass` and its relatives in the rows of a database's copy.
//!
//! The objects of the copy have new OIDs, so these values get them too. The rows and index entries that have one are
//! decoded and encoded again. No expression is evaluated: `to_tsvector(language, body)` is the same for a configuration
//! and its copy. Where something stored may depend on the number itself, all values stay as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{DescriptorId, FIRST_USER_ID, Generated, IndexKeyKind, TableDescriptor, layout};
use datum::composite::ROW_ARRAY_BITS;
use datum::row::Decoder;
use datum::stack::with_stack;
use datum::text::objects::has_names;
use datum::{Datum, Result, RowLayout, Type, apart};
use exec_state::transaction::Tx;
use txn::Read;

use super::draft::Draft;

/// Gives stored values the OIDs of the copy.
#[derive(Default)]
pub struct StoredOids {
    ids: BTreeMap<DescriptorId, DescriptorId>,
    /// The indexes of the copy that store such values.
    indexes: Vec<(RowLayout, Decoder)>,
    /// The tables whose rows have them, with the layouts of these rows.
    tables: Vec<(Arc<TableDescriptor>, RowLayout)>,
    /// The storages of `indexes`.
    storages: BTreeSet<u32>,
}

impl StoredOids {
    /// `None` if the values must stay as they are.
    pub(super) fn new(draft: &Draft) -> Option<StoredOids> {
        let mut indexes = Vec::new();
        let mut tables = Vec::new();
        let mut storages = BTreeSet::new();
        for table in draft.tables().filter_map(|table| draft.catalog.table_by_id(table.id)) {
            if depends_on_numbers(table) {
                return None;
            }
            let layouts = table.indexes.iter().filter_map(|index| layout::row_layout(table, index.id));
            for layout in layouts.filter(|layout| columns(layout).any(|(_, ty)| has_names(ty))) {
                if table.row_spans().contains(&layout.prefix) {
                    tables.push((table.clone(), layout.clone()));
                }
                let decoder = layout.decoder(None);
                indexes.push((layout, decoder));
                storages.insert(table.storage_id);
            }
        }
        Some(StoredOids { ids: draft.ids.restored.clone(), indexes, tables, storages })
    }

    /// The new storages in which anything changes.
    pub fn storages(&self) -> &BTreeSet<u32> {
        &self.storages
    }

    /// Adds what a key of the template becomes in the copy. `moved` is that key with its new prefix, and `tx` reads the
    /// template.
    ///
    /// # Errors
    /// XX001 if the value cannot be decoded; those of the transaction.
    pub async fn copy(
        &self,
        tx: &mut Tx,
        key: &Key,
        (moved, value): (Key, Bytes),
        copied: &mut Vec<(Key, Bytes)>,
    ) -> Result<()> {
        match self.table_of(&moved) {
            // Its row may get another key, so it is copied with that row (LV2).
            Some(_) if apart::column_of_key(moved.as_bytes()).is_some() => {}
            Some((table, layout)) if apart::has_references(&value) => {
                let whole = tx.whole_row(layout, key, value, Read::Query).await?;
                let (key, whole) = self.rewrite(moved, whole)?;
                let (row, values) = apart::divide(&key, whole, |column| table.may_store_apart(column))?;
                copied.extend(values);
                copied.push((key, row));
            }
            _ => copied.push(self.rewrite(moved, value)?),
        }
        Ok(())
    }

    /// For a key of the copy: its table and the layout of that table's rows, if [`StoredOids::rewrite`] changes these.
    fn table_of(&self, key: &Key) -> Option<(&TableDescriptor, &RowLayout)> {
        let found = self.tables.iter().find(|(table, _)| table.spans().contains(key.as_bytes()));
        found.map(|(table, layout)| (&**table, layout))
    }

    /// The final form of a whole row or an index entry, whose key lies in the copy already.
    fn rewrite(&self, key: Key, value: Bytes) -> Result<(Key, Bytes)> {
        let Some((layout, decoder)) = self.indexes.iter().find(|(layout, _)| layout.contains(key.as_bytes()))
        else {
            return Ok((key, value));
        };
        let mut row = Vec::new();
        decoder.decode(key.as_bytes(), &value, &mut row)?;
        let places: BTreeMap<usize, Type> = columns(layout).filter(|(_, ty)| has_names(*ty)).collect();
        for (at, ty) in places {
            row[at] = self.value(&row[at], ty);
        }
        Ok((layout.encode_key(&row)?.into(), layout.encode_value(&row)?.into()))
    }

    fn value(&self, value: &Datum, ty: Type) -> Datum {
        match (value, ty) {
            (Datum::Oid(oid), _) if ty.is_object() => Datum::Oid(self.oid(*oid, ty).unwrap_or(*oid)),
            (Datum::Array(array), Type::Array(element)) => {
                let items = array.items.iter().map(|item| self.value(item, *element));
                array.with_items(array.element, items.collect()).into()
            }
            (Datum::Record(row), Type::Composite(composite)) => {
                let fields = row.fields.iter().zip(composite.fields());
                composite.value(
                    fields.map(|(value, field)| with_stack(|| self.value(value, field.ty.ty))).collect(),
                )
            }
            _ => value.clone(),
        }
    }

    fn oid(&self, oid: u32, ty: Type) -> Option<u32> {
        let row_type = oid & ROW_ARRAY_BITS;
        // The schema `public` of a default database has a low id, like built-in objects of other kinds.
        let is_copied = ty == Type::RegNamespace || (ty != Type::RegRole && oid & !row_type >= FIRST_USER_ID);
        self.ids.get(&DescriptorId(oid & !row_type)).filter(|_| is_copied).map(|new| row_type | new.0)
    }
}

/// The position and the type of each column that an index stores.
fn columns(layout: &RowLayout) -> impl Iterator<Item = (usize, Type)> {
    let keys = layout.key.iter().map(|column| (column.ordinal as usize, column.ty));
    keys.chain(layout.value.iter().map(|column| (column.ordinal as usize, column.ty)))
}

/// Whether an OID may have chosen the partition of a row, the terms of an inverted index, or a computed number.
fn depends_on_numbers(table: &TableDescriptor) -> bool {
    let holders: Vec<_> = table.columns.iter().filter(|column| has_names(column.ty.ty)).collect();
    let reads = |text: &str| holders.iter().any(|column| text.contains(&column.name));
    let is_number = |ty: Type| ty.innermost().category() == 'N' && !has_names(ty);
    let partitions = table.inheritance.key.iter().flat_map(|key| &key.parts).any(|part| match part {
        IndexKeyKind::Column(id) => holders.iter().any(|column| column.id == *id),
        IndexKeyKind::Expression(text, _) => reads(text),
    });
    let terms = table.indexes.iter().filter(|index| index.is_inverted());
    let mut terms = terms.flat_map(|index| index.key_types(table).unwrap_or_default());
    let mut keys = table.indexes.iter().flat_map(|index| &index.keys);
    partitions
        || terms.any(has_names)
        || keys.any(|key| matches!(&key.what, IndexKeyKind::Expression(text, ty) if is_number(ty.ty) && reads(text)))
        || table.columns.iter().any(|column| {
            matches!(&column.generated, Generated::Stored { expr } if is_number(column.ty.ty) && reads(expr))
        })
}
