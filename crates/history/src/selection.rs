//! [`Selection`]: gathers the newest records that match a query, in bounded memory.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::block::Period;
use crate::query::Query;
use crate::record::Record;

/// The limit of the encoded records of one answer.
const BYTES_MAX: usize = 32 << 20;

/// The answer of one node to a [`Query`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Excerpt {
    /// By time. Those of one moment are in the order in which they were recorded.
    pub records: Vec<Record>,
    /// Records may be missing, because the disk has not answered in time or the answer was too large.
    pub is_partial: bool,
}

/// Records must be offered from the last recorded one to the first. Their moments need not descend, because a wall
/// clock can step back.
pub(crate) struct Selection {
    query: Query,
    /// By moment and by the number of the offer, with their encoded sizes.
    records: BTreeMap<(i64, Reverse<u64>), (Record, usize)>,
    offers: u64,
    bytes: usize,
    /// Once the selection is full, only a record after this moment can get into it.
    floor: Option<i64>,
    is_cut: bool,
}

impl Selection {
    pub fn new(query: Query) -> Selection {
        Selection { query, records: BTreeMap::new(), offers: 0, bytes: 0, floor: None, is_cut: false }
    }

    /// Whether a record of this period could get into the selection.
    pub fn wants(&self, period: Period) -> bool {
        period.first <= self.query.to
            && period.last >= self.query.from
            && self.floor.is_none_or(|floor| period.last > floor)
    }

    pub fn offer(&mut self, record: Record, bytes: usize) {
        if !self.query.matches(&record) || !self.wants(Period::at(record.at())) {
            return;
        }
        self.offers += 1;
        self.bytes += bytes;
        self.records.insert((record.at(), Reverse(self.offers)), (record, bytes));
        while (self.records.len() > self.query.limit || self.bytes > BYTES_MAX)
            && let Some(((at, _), (_, removed))) = self.records.pop_first()
        {
            self.is_cut |= self.records.len() < self.query.limit;
            self.bytes -= removed;
            self.floor = Some(at);
        }
    }

    /// Takes the records. `has_seen_all` says whether all that the selection wants were offered.
    pub fn finish(&mut self, has_seen_all: bool) -> Excerpt {
        let records = std::mem::take(&mut self.records).into_values().map(|(record, _)| record).collect();
        self.bytes = 0;
        Excerpt { records, is_partial: self.is_cut || !has_seen_all }
    }
}
