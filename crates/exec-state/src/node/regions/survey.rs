//! [`Survey`]: which values of a serial column an index had in any region, at one moment (MR11).
//!
//! Markers only cover the rows that were written under the table's present descriptor. Earlier rows may come from a
//! restore, a rewrite, or a time without this default or this region. So a node reads the index once for each version of
//! the descriptor, around the values that its sequence gives.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use base::{Key, Span};
use catalog::{IndexId, TableDescriptor};
use datum::{Datum, Result, RowLayout, Type};
use proto::BoxFuture;
use txn::ScanOptions;

use crate::basics::error::{corrupt, from_txn};
use crate::node::{Node, sequence};

/// Sessions insert their values in another order than they draw them. So a survey begins this far below its value.
const LOOK_BACK: i64 = 256;

base::threshold! {
    /// The keys of a serial column that a node reads in each region, to learn which values of its sequence are free.
    KEYS_MAX: u64 = 2048, Count "regions.surveyed_keys", drawn 260..=300;
    /// A node remembers these keys for so many indexes.
    SURVEYS_MAX: usize = 1024, Count "cache.surveys", drawn 4..=8;
}

pub(crate) struct Survey {
    /// The storage and the version of the table.
    table: (u32, u64),
    /// `taken` is complete for these values.
    listed: RangeInclusive<i64>,
    taken: BTreeSet<i64>,
    /// No value above this one was taken.
    greatest: i64,
}

impl Survey {
    /// `None` if it does not know.
    fn lacks(&self, value: i64) -> Option<bool> {
        (value > self.greatest || self.listed.contains(&value)).then(|| !self.taken.contains(&value))
    }
}

impl Node {
    /// Whether no key of an index began with this value, at some moment since this version of its table was committed.
    /// Its first column must be an ascending integer.
    pub fn was_unused<'a>(
        &'a self,
        table: &'a TableDescriptor,
        (index, layout): (IndexId, &'a RowLayout),
        value: i64,
    ) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            let known = self.sequences.fresh.surveys.lock().get(&(table.id, index)).cloned();
            let known = known.filter(|survey| survey.table == (table.storage_id, table.version));
            if let Some(is_unused) = known.and_then(|survey| survey.lacks(value)) {
                return Ok(is_unused);
            }
            let survey = Arc::new(self.survey(table, layout, value).await?);
            let mut surveys = self.sequences.fresh.surveys.lock();
            if surveys.len() >= SURVEYS_MAX.get() {
                surveys.clear();
            }
            surveys.insert((table.id, index), survey.clone());
            Ok(survey.lacks(value) == Some(true))
        })
    }

    /// It has a transaction of its own, because the caller's uncommitted deletions would hide keys.
    async fn survey(&self, table: &TableDescriptor, layout: &RowLayout, value: i64) -> Result<Survey> {
        let column = &layout.key[0];
        let first = value.saturating_sub(LOOK_BACK).max(sequence::type_bounds(column.ty).0);
        let key = |value: i64| {
            let datum = match column.ty {
                Type::Int2 => Datum::Int2(value as i16),
                Type::Int4 => Datum::Int4(value as i32),
                _ => Datum::Int8(value),
            };
            layout.first_key_prefix(&[datum]).map(Key::from)
        };
        let end = key(sequence::type_bounds(column.ty).1)?.prefix_end();
        let spans = layout.in_each_region(Span::new(key(first)?, end), 1);
        let value_of = |key: &Key| -> Result<i64> {
            let mut rest = key.as_bytes().get(layout.prefix.len()..).unwrap_or_default();
            column.decode(&mut rest)?.as_i64().ok_or_else(|| corrupt("a serial key is no integer"))
        };
        // All regions are read at one timestamp, so that a row that moves is seen. Whatever was written under an earlier
        // descriptor lies below the clock, which has passed the present one.
        let now = self.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
        let mut txn = self.coordinator.read_at(now).await?;
        let limit = KEYS_MAX.get();
        let from_start = ScanOptions { row_limit: limit, ..ScanOptions::default() };
        let from_end = ScanOptions { row_limit: 1, reverse: true, ..ScanOptions::default() };
        for span in &spans {
            txn.want_scan(span, &from_start);
            txn.want_scan(span, &from_end);
        }
        txn.read_ahead().await;
        let mut taken = BTreeSet::new();
        let mut last_listed = i64::MAX;
        for span in spans {
            let mut keys = txn.scan_keys(span.clone(), from_start.clone()).await?;
            if keys.len() as u64 >= limit {
                last_listed = last_listed.min(value_of(&keys[keys.len() - 1])?);
                keys.extend(txn.scan_keys(span, from_end.clone()).await?);
            }
            taken.extend(keys.iter().map(&value_of).collect::<Result<Vec<i64>>>()?);
        }
        txn.commit_read_only();
        let greatest = taken.last().copied().unwrap_or(first);
        Ok(Survey { table: (table.storage_id, table.version), listed: first..=last_listed, taken, greatest })
    }
}
