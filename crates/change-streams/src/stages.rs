//! [`Stages`]: the catalogs inside of a transaction that has changed rows after DDL (SO3).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Key, Timestamp};
use catalog::streams::CatalogNote;
use catalog::streams::notes::Note;
use catalog::{KeyOwner, Snapshot, TableSpans};
use datum::Result;

use crate::epoch::{Epoch, Selection};

/// The catalogs of one transaction. Each has only the followed tables whose rows have changed in it.
pub(crate) struct Stages {
    /// Each with its first step.
    epochs: Vec<(u64, Arc<Epoch>)>,
    /// The rows of all their tables, by storage. No committed catalog need have them.
    rows: BTreeMap<u32, TableSpans>,
}

impl Stages {
    /// `notes` has the parts of the transaction's [`CatalogNote`]s, and `catalog` is the one before its commit.
    pub fn new(
        notes: &BTreeSet<Key>,
        mut catalog: Arc<Snapshot>,
        selection: &dyn Selection,
    ) -> Result<Stages> {
        let mut by_step: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
        for key in notes {
            if let Some(Note::Part { step, bytes, .. }) = Note::decode(key)? {
                by_step.entry(step).or_default().extend_from_slice(bytes);
            }
        }
        let mut stages = Vec::new();
        for (step, bytes) in by_step {
            let CatalogNote { table, descriptors } = CatalogNote::decode(&bytes)?;
            if !descriptors.is_empty() {
                let changes: Vec<_> = descriptors.iter().map(|(id, new)| (*id, new.as_ref())).collect();
                catalog = Arc::new(catalog.with_descriptors(&changes));
                stages.push((step, catalog.clone(), Vec::new()));
            }
            if let Some((.., tables)) = stages.last_mut()
                && let Some(table) = catalog.table_by_id(table)
                && selection.follows(&catalog, table)
            {
                tables.push(table.clone());
            }
        }
        let epochs: Vec<(u64, Arc<Epoch>)> = stages
            .into_iter()
            .map(|(step, catalog, tables)| (step, Arc::new(Epoch::new(Timestamp::ZERO, catalog, tables))))
            .collect();
        let rows = epochs.iter().flat_map(|(_, epoch)| epoch.indexes()).map(|it| (it.storage, it)).collect();
        Ok(Stages { epochs, rows })
    }

    /// `None` before the first DDL.
    pub fn at(&self, step: u64) -> Option<&Arc<Epoch>> {
        let begun = self.epochs.partition_point(|(first, _)| *first <= step);
        self.epochs[..begun].last().map(|(_, epoch)| epoch)
    }

    pub fn epochs(&self) -> impl Iterator<Item = &Arc<Epoch>> {
        self.epochs.iter().map(|(_, epoch)| epoch)
    }

    /// Whether a key lies among the rows of one of their tables.
    pub fn contains(&self, key: &Key) -> bool {
        let rows = KeyOwner::of(key.as_bytes()).and_then(|owner| self.rows.get(&owner.storage));
        rows.is_some_and(|rows| rows.contains(key.as_bytes()))
    }
}
