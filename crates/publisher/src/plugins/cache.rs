//! [`TableCache`]: what a plugin has derived from tables, so that a row costs little more than its values.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use catalog::{DescriptorId, Snapshot};
use change_streams::Table;
use datum::Result;

/// Has the tables of one catalog only, because a change of any descriptor may rename a type or alter a publication.
pub(super) struct TableCache<T> {
    catalog: Option<Arc<Snapshot>>,
    tables: BTreeMap<DescriptorId, T>,
}

impl<T> TableCache<T> {
    pub fn new() -> TableCache<T> {
        TableCache { catalog: None, tables: BTreeMap::new() }
    }

    pub fn get(&mut self, table: &Table, derive: impl FnOnce() -> Result<T>) -> Result<&T> {
        if !self.catalog.as_ref().is_some_and(|catalog| Arc::ptr_eq(catalog, &table.catalog)) {
            self.catalog = Some(table.catalog.clone());
            self.tables.clear();
        }
        let derived: &T = match self.tables.entry(table.descriptor.id) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(derive()?),
        };
        Ok(derived)
    }
}
