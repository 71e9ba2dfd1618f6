//! [`PublishedTables`]: what the reader of a consumer with publications follows.
//!
//! A publication has no tables while it does not exist, so no gap in its history stops a slot for ever. But one that is
//! missing at present is an error: its consumer must not go on in silence.

use std::sync::Arc;

use base::Timestamp;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use change_streams::{Lsn, Selection};
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;

pub(crate) struct PublishedTables {
    database: DescriptorId,
    names: Vec<String>,
    /// When the consumer took the slot.
    opened_at: Timestamp,
    /// The later commit since which a publication is missing.
    missing: Mutex<Option<(Timestamp, Error)>>,
}

impl PublishedTables {
    pub fn new(database: DescriptorId, names: &[String], opened_at: Timestamp) -> Arc<PublishedTables> {
        Arc::new(PublishedTables { database, names: names.to_vec(), opened_at, missing: Mutex::default() })
    }

    /// 42704 if a publication was dropped or renamed below this position, and has not come back.
    pub fn check_at(&self, position: Lsn) -> Result<()> {
        let missing = self.missing.lock().clone();
        missing.filter(|(since, _)| *since <= position.snapshot()).map_or(Ok(()), |(_, error)| Err(error))
    }
}

impl Selection for PublishedTables {
    fn tables(&self, catalog: &Snapshot, database: DescriptorId) -> Vec<Arc<TableDescriptor>> {
        catalog.published_tables(database, &self.names)
    }

    fn follows(&self, catalog: &Snapshot, table: &Arc<TableDescriptor>) -> bool {
        catalog.is_published(table, &self.names)
    }

    fn note_catalog(&self, commit_ts: Timestamp, catalog: &Arc<Snapshot>) {
        if commit_ts > self.opened_at {
            let error = require_publications(catalog, self.database, &self.names).err();
            let mut missing = self.missing.lock();
            let since = missing.as_ref().map_or(commit_ts, |(since, _)| *since);
            *missing = error.map(|error| (since, error));
        }
    }
}

/// 42704 unless all of them exist.
pub(crate) fn require_publications(
    catalog: &Snapshot,
    database: DescriptorId,
    names: &[String],
) -> Result<()> {
    match names.iter().find(|name| catalog.publication(database, name).is_none()) {
        Some(name) => {
            Err(Error::new(sqlstate::UNDEFINED_OBJECT, format!("publication \"{name}\" does not exist")))
        }
        None => Ok(()),
    }
}
