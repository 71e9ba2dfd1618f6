//! [`History`]: the records of one node.

use parking_lot::Mutex;

use crate::query::Query;
use crate::record::Record;

/// The records of one node.
#[derive(Default)]
pub struct History {
    records: Mutex<Vec<Record>>,
}

impl History {
    /// Keeps a record.
    pub fn record(&self, record: Record) {
        self.records.lock().push(record);
    }

    /// The records that match, by time.
    pub fn read(&self, query: &Query) -> Vec<Record> {
        let mut found: Vec<Record> =
            self.records.lock().iter().filter(|r| query.matches(r)).cloned().collect();
        found.sort_by_key(Record::at);
        found.split_off(found.len().saturating_sub(query.limit))
    }
}
