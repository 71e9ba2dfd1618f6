//! Batches: many small reads at one snapshot, each with an answer of its own.
//!
//! docs/internals/read-ahead.md says how transactions use them.

use std::sync::Arc;

use base::{GroupId, Key, Span};
use bytes::Bytes;
use datum::{Batch, RowLayout};
use serde::{Deserialize, Serialize};
use sql_eval::Program;
use sql_eval::program::Output;

use crate::kv::{ReadOptions, ScanResponse, ScanRows};

/// Point reads and first pages of scans. A batch takes no locks, and waits for no other transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BatchRequest {
    /// The keys of the point reads. In a batch that exceeds its limits, earlier ones are preferred.
    pub keys: Vec<Key>,
    /// The scans, in the same kind of order.
    pub scans: Vec<BatchScan>,
    /// Further reads are skipped when the values, or the pages, have about this many bytes.
    pub bytes_max: u64,
    /// The scans stop when they have looked at about this many keys.
    pub examined_max: u64,
    /// Options, without a lock or a turn.
    pub read: ReadOptions,
}

/// Scans that differ only in their spans. The fields are those of [`crate::ScanRequest`], and hold for each span.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BatchScan {
    /// The spans, in any order. None is empty.
    pub spans: Vec<Span>,
    /// From the end to the start.
    pub reverse: bool,
    /// The most rows of a page; 0 = no limit.
    pub row_limit: u64,
    /// About the most bytes of a page; 0 = no limit.
    pub byte_limit: u64,
    /// The program that processes the rows.
    #[serde(with = "crate::wire::message::own")]
    pub program: Option<Arc<Program>>,
    /// The program returns primary keys of a table with this layout, and their rows are wanted too.
    #[serde(with = "crate::wire::message::own")]
    pub table: Option<Arc<RowLayout>>,
}

/// The answer to one read of a batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum BatchAnswer<T> {
    /// It was not tried. Another batch may ask again.
    Skipped,
    /// It has met an intent, an uncertain version or an error. Only an ordinary read can settle that.
    Refused,
    /// What an ordinary read would have returned.
    Clean(T),
}

/// A [`ScanResponse`] that keeps all its fields in a message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BatchPage {
    /// The rows.
    pub rows: ScanRows,
    /// The rest of the span, if a limit was reached.
    pub resume: Option<Span>,
    /// How many rows were read.
    pub examined: u64,
}

/// The answers to a batch. Those that a list lacks at its end count as skipped.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BatchResponse {
    /// One for each key.
    pub values: Vec<BatchAnswer<Option<Bytes>>>,
    /// One for each of [`BatchRequest::spans`].
    pub pages: Vec<BatchAnswer<BatchPage>>,
    /// Some of the rows of [`BatchScan::table`], read at the same snapshot, each with the Raft group that has answered.
    pub rows: Vec<(GroupId, Key, Option<Bytes>)>,
    /// Another node has answered some of it.
    #[serde(skip)]
    pub is_far: bool,
}

impl BatchRequest {
    /// The spans of all scans.
    pub fn spans(&self) -> impl Iterator<Item = &Span> {
        self.scans.iter().flat_map(|scan| &scan.spans)
    }

    /// The key of the first read.
    pub fn first_key(&self) -> Option<&Key> {
        self.keys.first().or_else(|| self.spans().next().map(|span| &span.start))
    }

    /// The smallest and the greatest key.
    pub fn extent(&self) -> Option<(&Key, &Key)> {
        let first = self.keys.iter().chain(self.spans().map(|span| &span.start)).min()?;
        Some((first, self.keys.iter().chain(self.spans().map(|span| &span.end)).max()?))
    }
}

impl BatchScan {
    /// The same scan of other spans.
    pub fn over(&self, spans: Vec<Span>) -> BatchScan {
        BatchScan { spans, program: self.program.clone(), table: self.table.clone(), ..*self }
    }

    /// Whether its output has one row for each stored row that passes the filter.
    pub fn keeps_rows(&self) -> bool {
        self.program.as_ref().is_none_or(|program| matches!(program.output, Output::Rows(_)))
    }
}

/// The keys of the rows whose primary keys a program has returned. One that cannot be encoded is left out.
pub fn row_keys(table: &RowLayout, entries: &Batch) -> Vec<Key> {
    entries.rows().filter_map(|values| table.encode_key_prefix(values).ok()).map(Key::from).collect()
}

impl From<BatchPage> for ScanResponse {
    fn from(BatchPage { rows, resume, examined }: BatchPage) -> ScanResponse {
        ScanResponse { rows, resume, examined }
    }
}

impl ScanRows {
    /// The number of rows.
    pub fn len(&self) -> usize {
        match self {
            ScanRows::Raw(rows) => rows.len(),
            ScanRows::Program(batch) => batch.len(),
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
