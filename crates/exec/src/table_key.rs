//! [`TableKey`]: a key of a table, decoded for error messages and SHOW RANGES.

use base::Key;
use base::encoding::{take_u8, take_u32};
use catalog::{IndexDescriptor, SessionCatalog, TableDescriptor, layout::TABLE_PREFIX};
use datum::{Datum, FormatSettings, Type};
use sql::deparse::{self, Style};

/// A key of a table, or a prefix of one.
pub(crate) struct TableKey<'c> {
    pub table: &'c TableDescriptor,
    /// `None`: the key is a prefix of all keys of the table.
    pub index: Option<&'c IndexDescriptor>,
    /// The bucket, if the index has buckets.
    pub bucket: Option<u8>,
    /// The values in the order of the index, with their types. An entry of a secondary index ends with the primary key.
    pub values: Vec<(Datum, Type)>,
}

impl<'c> TableKey<'c> {
    /// `None` if it is not a key of the session's database, or of a table that its catalog does not have.
    pub fn decode(key: &Key, catalog: &'c SessionCatalog) -> Option<TableKey<'c>> {
        let mut rest = key.as_bytes().strip_prefix(&[TABLE_PREFIX])?;
        let storage = take_u32(&mut rest).ok()?;
        let table = catalog.snapshot.tables(catalog.database).find(|table| table.storage_id == storage)?;
        if rest.is_empty() {
            return Some(TableKey { table, index: None, bucket: None, values: Vec::new() });
        }
        let index = table.index(take_u32(&mut rest).ok()?)?;
        let layout = catalog::layout::row_layout(table, index.id)?;
        let bucket = layout.buckets.and_then(|_| take_u8(&mut rest).ok());
        let mut values = Vec::with_capacity(layout.key.len());
        for column in &layout.key {
            if rest.is_empty() {
                break;
            }
            let value = datum::key::decode(&mut rest, column.ty, column.desc, column.nulls_first).ok()?;
            values.push((value, column.ty));
        }
        Some(TableKey { table, index: Some(index), bucket, values })
    }

    /// The text `(a, b)=(1, 2)` of an index's key, as PostgreSQL shows it. `None` for a prefix, and for the hidden key of
    /// a table without a primary key.
    pub fn text(&self, settings: &FormatSettings) -> Option<String> {
        let index = self.index.filter(|index| !index.name.is_empty() && index.is_ordered())?;
        let values = self.values.get(..index.keys.len())?;
        Some(index_key(self.table, index, values.iter().map(|(value, ty)| show(value, *ty, settings))))
    }
}

/// The text `(a, b)=(1, 2)` of an index's key with these values.
pub(crate) fn index_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    values: impl Iterator<Item = String>,
) -> String {
    let name = |n| deparse::index_column(table, index, n, Style::of(true)).unwrap_or_default();
    let names: Vec<String> = (1..=index.keys.len()).map(name).collect();
    format!("({})=({})", names.join(", "), values.collect::<Vec<_>>().join(", "))
}

/// A value as the details of PostgreSQL's errors show it: without quotes, so that users find what they have stored.
pub(crate) fn show(datum: &Datum, ty: Type, settings: &FormatSettings) -> String {
    if datum.is_null() { "null".to_owned() } else { datum::text::to_string(datum, ty, settings) }
}
