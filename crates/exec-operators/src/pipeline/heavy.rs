//! Keeps a heavy program on this node. That is one which was made for ranges that seemed to be near, and is beyond the
//! limits for other nodes. See docs/internals/execution.md.

use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use datum::{Batch, Result, apart};
use sql_eval::program::{Precheck, ProgramRunner};
use sql_eval::{EvalContext, Program};
use txn::{Read, ScanOptions, WantedValues};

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

    pub fn set_page(&mut self, mut rows: Vec<(Key, Bytes)>) {
        let mut precheck = Precheck::new(&self.program.layout, self.program.filter.as_ref());
        rows.retain(|(key, value)| {
            !apart::has_references(value) || precheck.may_pass(key.as_bytes(), value, &EvalContext::none())
        });
        self.rows = rows.into_iter();
    }

    /// The output for some more rows, as a leaseholder would give it. `None` if the page is used up.
    pub async fn next_output(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if self.rows.as_slice().is_empty() {
            return Ok(None);
        }
        let mut count = self.rows.len().min(BATCH_ROWS.get());
        let rows = &mut self.rows.as_mut_slice()[..count];
        if rows.iter().any(|(_, value)| apart::has_references(value)) {
            let wanted = WantedValues::of_program(&self.program, &[])?;
            count = wanted.rows_in_part(rows);
            cx.tx.fetch_values(&mut rows[..count], &wanted, Read::Query).await?;
        }
        let mut runner = ProgramRunner::new(self.program.clone())?;
        for (key, value) in self.rows.by_ref().take(count) {
            runner.push(key.as_bytes(), &value)?;
            if runner.bytes() >= OUTPUT_BYTES.get() {
                break;
            }
        }
        runner.finish().map(Some)
    }
}
