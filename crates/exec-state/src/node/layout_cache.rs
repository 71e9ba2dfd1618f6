//! [`LayoutCache`]: the layouts of tables, computed once per version of a table.
//!
//! A layout keeps its descriptor alive. So those of dropped tables and old versions are removed: whenever the cache has
//! doubled, and in the background. A transaction that still uses such a version computes its layout again.

use std::sync::Arc;

use base::map::HashMap;
use base::shards::ReadMostly;
use catalog::{
    ColumnDescriptor, Descriptor, DescriptorId, SessionCatalog, Snapshot, TableDescriptor, TableLayout,
    encoding,
};
use datum::Result;

use crate::node::stored_catalog::StoredCatalog;

base::threshold! {
    /// The memory of the row layouts that a node caches, unless an eighth of `--memory-bytes` is less.
    BYTES_MAX: u64 = 256 << 20, Bytes "cache.table_layout_bytes", drawn (1 << 10)..=(32 << 10);
}

/// A smaller cache is cleaned only in the background.
const CLEAN_FROM_BYTES: u64 = 1 << 20;

/// Cached layouts, by table, version and [`TableDescriptor::has_xmin`].
pub struct LayoutCache {
    stored: Arc<StoredCatalog>,
    bytes_max: u64,
    entries: ReadMostly<Entries>,
}

#[derive(Default)]
struct Entries {
    /// Each with its size.
    layouts: HashMap<(DescriptorId, u64, bool), (Arc<TableLayout>, u64)>,
    bytes: u64,
    /// What the last cleaning has left.
    current_bytes: u64,
}

impl LayoutCache {
    /// For a node with so much memory for statements.
    pub(crate) fn new(stored: Arc<StoredCatalog>, memory_bytes: u64) -> LayoutCache {
        LayoutCache {
            stored,
            bytes_max: BYTES_MAX.get().min(memory_bytes / 8),
            entries: ReadMostly::default(),
        }
    }

    /// The layout of this version of a table.
    pub fn get(&self, table: &Arc<TableDescriptor>, catalog: &SessionCatalog) -> Result<Arc<TableLayout>> {
        if table.is_tree() {
            return Err(datum::Error::unsupported(format!(
                "this use of table \"{}\" with its partitions or children",
                table.name
            )));
        }
        let key = (table.id, table.version, table.has_xmin());
        if let Some((layout, _)) = self.entries.read().layouts.get(&key) {
            return Ok(layout.clone());
        }
        let layout = Arc::new(TableLayout::new(table, |index| sql::bind_index(table, index, catalog))?);
        let bytes = estimated_bytes(table);
        let latest = self.stored.latest();
        let mut entries = self.entries.write();
        if entries.bytes > CLEAN_FROM_BYTES.max(2 * entries.current_bytes) {
            entries.keep_current(&latest);
        }
        if entries.bytes + bytes > self.bytes_max {
            // Layouts are cheap to compute.
            *entries = Entries::default();
        }
        if entries.layouts.insert(key, (layout.clone(), bytes)).is_none() {
            entries.bytes += bytes;
        }
        Ok(layout)
    }

    /// Removes the layouts of dropped tables and of old versions.
    pub(crate) fn forget_outdated(&self) {
        let latest = self.stored.latest();
        self.entries.write().keep_current(&latest);
    }
}

impl Entries {
    fn keep_current(&mut self, latest: &Snapshot) {
        self.layouts.retain(|(id, version, _), _| latest.has_table_version(*id, *version));
        self.bytes = self.layouts.values().map(|(_, bytes)| *bytes).sum();
        self.current_bytes = self.bytes;
    }
}

/// Of a layout and its descriptor. The encoding stands for the texts, and for the expressions that are bound from them.
fn estimated_bytes(table: &Arc<TableDescriptor>) -> u64 {
    const INDEX_BYTES: usize = 512;
    const STORED_COLUMN_BYTES: usize = 64;
    let texts = encoding::encode(&Descriptor::Table(table.clone())).map_or(0, |encoded| encoded.len());
    let columns = table.columns.len() * (size_of::<ColumnDescriptor>() + 2 * STORED_COLUMN_BYTES);
    let indexes = table.indexes.len() * (INDEX_BYTES + table.columns.len());
    // The layout shares the codebooks of its descriptor.
    let bound = texts.saturating_sub(table.codebook_bytes());
    (size_of::<TableDescriptor>() + texts + bound + columns + indexes) as u64
}
