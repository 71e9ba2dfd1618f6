//! [`LayoutCache`]: the layouts of tables, computed once per version of a table.

use std::sync::Arc;

use base::map::HashMap;
use base::shards::ReadMostly;
use catalog::{DescriptorId, SessionCatalog, TableDescriptor, TableLayout};
use datum::Result;

base::threshold! {
    /// The row layouts of tables that a node caches.
    LAYOUTS_MAX: usize = 4096, Count "cache.table_layouts", drawn 1..=8;
}

/// Cached layouts, by table, version and [`TableDescriptor::has_xmin`].
#[derive(Default)]
pub struct LayoutCache(ReadMostly<HashMap<(DescriptorId, u64, bool), Arc<TableLayout>>>);

impl LayoutCache {
    /// The layout of this version of a table.
    pub fn get(&self, table: &Arc<TableDescriptor>, catalog: &SessionCatalog) -> Result<Arc<TableLayout>> {
        if table.is_tree() {
            return Err(datum::Error::unsupported(format!(
                "this use of table \"{}\" with its partitions or children",
                table.name
            )));
        }
        let key = (table.id, table.version, table.has_xmin());
        if let Some(layout) = self.0.read().get(&key) {
            return Ok(layout.clone());
        }
        let layout = Arc::new(TableLayout::new(table, |index| sql::bind_index(table, index, catalog))?);
        let mut layouts = self.0.write();
        if layouts.len() >= LAYOUTS_MAX.get() {
            // Old versions are never needed again, and the current ones are cheap to compute.
            layouts.clear();
        }
        layouts.insert(key, layout.clone());
        Ok(layout)
    }
}
