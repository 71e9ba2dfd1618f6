//! [`History`]: reads of the past that wait while the cluster cannot answer.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use base::memory::Account;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::Snapshot;
use datum::error::sqlstate;
use datum::{Error, Result, apart};
use exec_state::node::Node;
use parking_lot::Mutex;
use txn::{ExportOptions, ExportStream, ExportedVersion, ScanOptions};

use crate::metrics::Metrics;
use crate::table::Table;

/// The wait before a read is tried again.
const PAUSE: Duration = Duration::from_millis(200);
/// The message of a stream whose next versions were collected.
const LOST: &str = "the history that the change stream needs is no longer stored";

/// What one reader reads with. Its consumer may have another, for the rows of a snapshot.
pub struct History {
    pub node: Arc<Node>,
    pub memory: Account,
    pub(crate) metrics: Metrics,
    /// Why the last read has to be tried again.
    pub obstacle: Mutex<Option<String>>,
}

/// Whether a reader has failed because garbage collection has removed versions that it had not read. No reader can go on
/// from that position.
pub fn is_history_lost(error: &Error) -> bool {
    error.code() == sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE && error.fields().message == LOST
}

/// The error as a client sees it.
pub fn to_sql(error: txn::Error) -> Error {
    jobs::Error::from(error).into_sql()
}

/// A timestamp of the node's clock, as soon as that can give one.
pub async fn now(node: &Node) -> Result<Timestamp> {
    node.coordinator.clock().wait_now().await.map_err(|error| to_sql(error.into()))
}

impl History {
    pub fn new(node: Arc<Node>) -> History {
        let memory = node.memory.child("change stream", node.config.session_bytes_max);
        History { metrics: Metrics::new(&node.metrics), node, memory, obstacle: Mutex::default() }
    }

    /// All versions of a span in `(after, upto]`.
    pub fn export(&self, span: Span, after: Timestamp, upto: Timestamp) -> ExportStream {
        self.node.coordinator.export(ExportOptions { span, after, upto, all_versions: true })
    }

    pub async fn next_page(&self, export: &mut ExportStream) -> Result<Option<Vec<ExportedVersion>>> {
        loop {
            if let Some(page) = self.outcome(export.next_page().await).await? {
                return Ok(page);
            }
        }
    }

    pub async fn catalog(&self, at: Timestamp) -> Result<Arc<Snapshot>> {
        loop {
            if let Some(catalog) = self.outcome(self.node.catalog_at(at).await).await? {
                return Ok(catalog);
            }
        }
    }

    pub async fn values(&self, keys: &[Key], at: Timestamp) -> Result<Vec<Option<Bytes>>> {
        loop {
            let read = async { self.node.coordinator.read_at(at).await?.get(keys, None).await };
            if let Some(values) = self.outcome(read.await).await? {
                return Ok(values);
            }
        }
    }

    /// The first rows in some spans of a table, with their large values. The spans then begin behind them. There may be
    /// none although more follow.
    pub async fn first_rows(
        &self,
        table: &Table,
        spans: &mut VecDeque<Span>,
        at: Timestamp,
    ) -> Result<Vec<(Key, Bytes)>> {
        let options = ScanOptions::default();
        let mut left = spans.clone();
        let mut rows = loop {
            let read =
                async { self.node.coordinator.read_at(at).await?.next_rows(&mut left, &options).await };
            if let Some(rows) = self.outcome(read.await).await? {
                break rows;
            }
        };
        let count = table.all_values.rows_in_part(&rows);
        if count < rows.len() && has_references(&rows) {
            let rest = Span::new(rows[count].0.clone(), Key::MAX);
            left = spans.iter().filter_map(|span| span.intersect(&rest)).collect();
            rows.truncate(count);
        }
        self.fetch_values(table, &mut rows, at).await?;
        *spans = left;
        Ok(rows)
    }

    /// Replaces the references in rows that a table had at this timestamp (LV3).
    pub(crate) async fn fetch_values(
        &self,
        table: &Table,
        rows: &mut [(Key, Bytes)],
        at: Timestamp,
    ) -> Result<()> {
        loop {
            let fetched = self.node.coordinator.fetch_past_values(rows, &table.all_values, at).await;
            if self.outcome(fetched).await?.is_some() {
                return Ok(());
            }
        }
    }

    /// `None`, after a pause, if the read should be tried again.
    async fn outcome<T>(&self, read: std::result::Result<T, impl Into<jobs::Error>>) -> Result<Option<T>> {
        let error = match read.map_err(Into::into) {
            Ok(value) => {
                *self.obstacle.lock() = None;
                return Ok(Some(value));
            }
            Err(jobs::Error::Interrupted(error)) => error,
            Err(error) => return Err(explained(error.into_sql())),
        };
        *self.obstacle.lock() = Some(match error.code() {
            sqlstate::SERIALIZATION_FAILURE => "a long commit has not ended".to_owned(),
            _ => error.fields().message.clone(),
        });
        tokio::time::sleep(PAUSE).await;
        Ok(None)
    }
}

fn has_references(rows: &[(Key, Bytes)]) -> bool {
    rows.iter().any(|(_, value)| apart::has_references(value))
}

fn explained(error: Error) -> Error {
    match error.code() {
        sqlstate::SNAPSHOT_TOO_OLD => Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, LOST)
            .detail(error.fields().message.clone()),
        _ => error,
    }
}
