//! Keeps a heavy program on this node. That is one which was made for ranges that seemed to be near, and is beyond the
//! limits for other nodes. See docs/internals/execution.md.

use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use datum::{Batch, Result};
use sql_eval::Program;
use sql_eval::program::ProgramRunner;
use txn::ScanOptions;

use crate::{BATCH_ROWS, Cx};

base::threshold! {
    /// A program that runs at the gateway pauses when its output has this size.
    OUTPUT_BYTES: usize = 4 << 20, Bytes "pushdown.gateway_output_bytes", drawn 1..=(4 << 10);
}

/// Whether this node serves all ranges of a span. The router knows that only of ranges that have answered it, so each
/// gets a request that finds no row.
pub(super) async fn is_near(span: &Span, cx: &mut Cx<'_>) -> Result<bool> {
    let mut key = span.start.clone();
    while key < span.end {
        let nothing = Span::new(key.next(), key.next().next());
        cx.tx.scan_keys(nothing, ScanOptions { untracked: true, ..ScanOptions::default() }).await?;
        if cx.tx.is_far(&key, &key) {
            return Ok(false);
        }
        let end = cx.node.coordinator.partition().piece_end(&key).await;
        let Some(end) = end.ok().filter(|end| *end > key) else { return Ok(false) };
        key = end;
    }
    Ok(true)
}

/// Runs a program at the gateway, over the stored rows that the leaseholders send.
pub(super) struct GatewayRun {
    program: Arc<Program>,
    /// What is left of the last page.
    rows: std::vec::IntoIter<(Key, Bytes)>,
}

impl GatewayRun {
    pub fn new(program: Arc<Program>) -> GatewayRun {
        GatewayRun { program, rows: Vec::new().into_iter() }
    }

    pub fn set_page(&mut self, rows: Vec<(Key, Bytes)>) {
        self.rows = rows.into_iter();
    }

    /// The output for some more rows, as a leaseholder would give it. `None` if the page is used up.
    pub fn next_output(&mut self) -> Result<Option<Batch>> {
        if self.rows.as_slice().is_empty() {
            return Ok(None);
        }
        let mut runner = ProgramRunner::new(self.program.clone())?;
        for (key, value) in self.rows.by_ref().take(BATCH_ROWS.get()) {
            runner.push(key.as_bytes(), &value)?;
            if runner.bytes() >= OUTPUT_BYTES.get() {
                break;
            }
        }
        runner.finish().map(Some)
    }
}
