//! [`SampleSource`]: lets leaseholders draw a sample of a table, so that only the sample travels.
//!
//! Of a very large table only every n-th range is read, and stands for the others in proportion to their sizes.

use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use datum::{Result, RowLayout};
use proto::ScanRows;
use sql_eval::Program;
use sql_eval::program::Output;
use txn::{OwnWrites, ScanOptions};

use crate::basics::error::{corrupt, from_kv};
use crate::node::Node;
use crate::node::range_parts::RangeMap;
use crate::transaction::Tx;
use crate::transaction::kv::SpanScan;

/// A sample skips ranges only as far as it still reads so many bytes …
const READ_BYTES_MIN: u64 = 2 << 30;
/// … and so many ranges. Otherwise the histogram of a column that follows the primary key would have wide gaps.
const READ_RANGES_MIN: usize = 100;

/// The part of a table from which a sample is drawn.
pub struct SampleSource {
    layout: Arc<RowLayout>,
    spans: Vec<Span>,
    /// The approximate size of the whole table before compression, with old versions.
    pub table_bytes: u64,
    /// The table is so many times as large as this part.
    pub scale: f64,
}

impl SampleSource {
    /// `layout` is that of the table's primary index.
    pub async fn choose(node: &Node, layout: Arc<RowLayout>) -> Result<SampleSource> {
        let all = layout.spans();
        let table_bytes = size(node, &all).await?;
        let parts = RangeMap::around(node, &all).await?.divide(all);
        let stride = stride(table_bytes, parts.len());
        let spans: Vec<Span> =
            parts.into_iter().skip(stride / 2).step_by(stride).flat_map(|part| part.spans).collect();
        let read_bytes = if stride > 1 { size(node, &spans).await? } else { 0 };
        let scale = if read_bytes > 0 { table_bytes as f64 / read_bytes as f64 } else { stride as f64 };
        Ok(SampleSource { layout, spans, table_bytes, scale: scale.max(1.0) })
    }

    /// A scan whose pages have about this share of the rows, for [`stored_rows`]. `rows_read` counts all rows.
    pub fn scan(&self, tx: &mut Tx, share: f64) -> SpanScan {
        scan_sample(tx, &self.layout, self.spans.clone(), share)
    }
}

/// As [`SampleSource::scan`], for these spans of a table.
pub(super) fn scan_sample(tx: &mut Tx, layout: &Arc<RowLayout>, spans: Vec<Span>, share: f64) -> SpanScan {
    let program = Some(sample_program(layout, share));
    let options =
        ScanOptions { program, own_writes: OwnWrites::All, untracked: true, ..ScanOptions::default() };
    tx.scan_spans(spans, options)
}

/// The program that returns the rows with the lowest ranks: about this share of all.
pub(super) fn sample_program(layout: &Arc<RowLayout>, share: f64) -> Arc<Program> {
    // The cast saturates.
    let output = Output::Sample((share * f64::from(u32::MAX)).ceil() as u32);
    Arc::new(Program { layout: layout.clone(), filter: None, output })
}

/// The hash of a row's key. [`Output::Sample`] compares its upper half with the share.
pub(super) fn rank(layout: &RowLayout, key: &Key) -> u64 {
    datum::stored_hash(key.as_bytes().get(layout.prefix.len()..).unwrap_or_default())
}

/// The least share that has all rows up to this rank.
pub(super) fn share_with(rank: u64) -> f64 {
    ((rank >> 32) + 1) as f64 / f64::from(u32::MAX)
}

/// The keys and values in a page of a sample, or of a scan without a program.
pub fn stored_rows(page: ScanRows) -> Result<Vec<(Key, Bytes)>> {
    txn::stored_rows(page).ok_or_else(|| corrupt("a sample has no stored rows"))
}

async fn size(node: &Node, spans: &[Span]) -> Result<u64> {
    Ok(node.ranges.sizes(spans).await.map_err(|error| from_kv(&error))?.bytes.iter().sum())
}

/// One of so many ranges is read.
fn stride(table_bytes: u64, ranges: usize) -> usize {
    ((table_bytes / READ_BYTES_MIN) as usize).min(ranges / READ_RANGES_MIN).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_table_with_many_bytes_and_many_ranges_is_read_in_part() {
        assert_eq!(stride(1 << 30, 20_000), 1);
        assert_eq!(stride(1 << 40, 150), 1);
        assert_eq!(stride(1 << 40, 8_000), 80);
        assert_eq!(stride(10 << 40, 80_000), 800);
    }
}
