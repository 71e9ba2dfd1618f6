//! [`Scan`]: the keys and values of some spans of this cluster at one timestamp.

use std::collections::VecDeque;

use backup_files::SpanCursor;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use jobs::Result;
use txn::{ScanOptions, Transaction};

use crate::{Service, spans};

/// It takes no lock, and has no read set.
pub struct Scan {
    txn: Transaction,
    left: VecDeque<Span>,
    /// The scans of system keys and of large values cover more than these.
    wanted: Vec<Span>,
    cursor: SpanCursor,
}

impl Scan {
    /// The spans are sorted.
    pub async fn new(service: &Service, wanted: Vec<Span>, read_ts: Timestamp) -> Result<Scan> {
        let txn = service.node().coordinator.read_at(read_ts).await?;
        Ok(Scan {
            txn,
            left: spans::hulls(&wanted, usize::MAX).into(),
            wanted,
            cursor: SpanCursor::default(),
        })
    }

    /// The next keys with their values. There may be none. `None` at the end.
    pub async fn next_rows(&mut self) -> Result<Option<Vec<(Key, Bytes)>>> {
        if self.left.is_empty() {
            return Ok(None);
        }
        let options = ScanOptions { untracked: true, ..ScanOptions::default() };
        let mut rows = self.txn.next_rows(&mut self.left, &options).await?;
        rows.retain(|(key, _)| self.cursor.find(&self.wanted, |span| span, key).is_some());
        admission::yield_point().await;
        Ok(Some(rows))
    }
}
