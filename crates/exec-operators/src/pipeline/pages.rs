//! [`Pages`]: runs the program of a [`Pipeline`], and gives its counts to EXPLAIN ANALYZE.

use std::sync::Arc;
use std::time::Duration;

use base::Span;
use base::memory::Reservation;
use datum::{Batch, Result};
use exec_state::basics::error::corrupt;
use exec_state::session::counters::ScanTarget;
use proto::ScanRows;
use sql_eval::Program;
use sql_eval::program::{JoinCounts, Joins, Output, TopN};
use txn::{ScanOptions, ScanStream};

use super::heavy::{GatewayRun, is_near};
use super::{Pipeline, is_serial};
use crate::ahead::{Window, want_spans};
use crate::context::Stopwatch;
use crate::partitions::Budget;
use crate::{BATCH_ROWS, Cx, Next, Operator, batch_bytes, shards};

/// A page has the size of work_mem, within these limits. Only a large one can be the work of several threads.
const PAGE_BYTES: (u64, u64) = (64 << 10, 4 << 20);

base::threshold! {
    /// The fewest stored rows in the first page of a join below a LIMIT. Some of them find no match.
    FIRST_ROWS_MIN: u64 = 64, Count "pushdown.first_page_rows", drawn 1..=8;
    /// An aggregate over shards with this many estimated rows each sends a request for each shard instead of batches,
    /// which have one thread.
    LONG_SPAN_ROWS: u32 = 4096, Count "pushdown.long_shard_rows", drawn 0..=16;
    /// So many of these requests go out together.
    LONG_SPANS: usize = 16, Count "pushdown.parallel_shards", drawn 1..=4;
}

/// The size of a page of a large scan.
pub(crate) fn page_bytes(cx: &Cx<'_>) -> u64 {
    let bytes = cx.state.work_mem.clamp(PAGE_BYTES.0, PAGE_BYTES.1);
    if cx.state.memory.reserve(bytes).is_ok() { bytes } else { PAGE_BYTES.0 }
}

pub(super) struct Pages {
    options: ScanOptions,
    spans: std::vec::IntoIter<Span>,
    stream: Option<ScanStream>,
    /// For how many spans it reads ahead.
    window: Window,
    /// Another node leads one of its ranges.
    is_far: bool,
    /// It aggregates large shards, so their nodes should work at the same time.
    is_parallel: bool,
    /// The requests have a program that must not go to another node.
    is_heavy: bool,
    /// Has that program instead, once a range has turned out to be far.
    at_gateway: Option<GatewayRun>,
    /// What is left of the last page.
    batches: std::vec::IntoIter<Batch>,
    target: ScanTarget,
    /// See [`Pipeline::nodes`] and [`Pipeline::scan`].
    nodes: Vec<(usize, usize)>,
    scan: usize,
    /// That of an [`Output::Top`].
    top: Option<Arc<TopN>>,
    is_counted: bool,
    has_begun: bool,
    /// The memory of the tables. `None` at the end.
    budgets: Option<Vec<Budget>>,
    page_memory: Reservation,
}

impl Pages {
    pub fn new(pipeline: Pipeline, output: Output, wanted: u64, cx: &Cx<'_>) -> Pages {
        let Pipeline { layout, mut spans, reverse, filter, key_filters, steps, .. } = pipeline;
        let is_counted = cx.state.profile.is_some();
        let top = if let Output::Top(_, top) = &output { Some(top.clone()) } else { None };
        let output = match is_counted || !key_filters.is_empty() || !steps.is_empty() {
            true => Output::Joined(Arc::new(Joins { key_filters, steps, output, is_counted })),
            false => output,
        };
        if reverse {
            spans.reverse();
        }
        let is_parallel = output.is_partial()
            && pipeline.is_far
            && shards::are_spread(&spans)
            && pipeline.span_rows >= f64::from(LONG_SPAN_ROWS.get())
            && !is_serial(cx);
        if is_parallel {
            spans.sort_by_key(|span| shards::scattered(shards::shard_of(&span.start)));
        }
        let few = (wanted <= BATCH_ROWS.get() as u64).then_some(wanted.max(FIRST_ROWS_MIN.get()));
        let options = ScanOptions {
            reverse,
            // A leaseholder reads with one thread under any row limit.
            row_limit: if is_serial(cx) { u64::MAX } else { 0 },
            byte_limit: page_bytes(cx),
            first_rows: pipeline.first_rows.or(few).unwrap_or(0),
            program: Some(Arc::new(Program { layout, filter, output })),
            plain: true,
            carried: pipeline.carried,
            ..ScanOptions::default()
        };
        Pages {
            options,
            spans: spans.into_iter(),
            stream: None,
            window: Window::default(),
            is_far: pipeline.is_far,
            is_parallel,
            is_heavy: pipeline.is_heavy,
            at_gateway: None,
            batches: Vec::new().into_iter(),
            target: pipeline.target,
            nodes: pipeline.nodes,
            scan: pipeline.scan,
            top,
            is_counted,
            has_begun: false,
            budgets: Some(pipeline.budgets),
            page_memory: cx.state.memory.reservation(),
        }
    }

    /// Further scans ask for stored rows, in pages of the usual size.
    fn move_to_gateway(&mut self) {
        self.at_gateway = self.options.program.take().map(GatewayRun::new);
        (self.is_heavy, self.options.byte_limit) = (false, 0);
    }

    /// The next page, which may be empty.
    async fn fetch(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if !self.has_begun {
            cx.counters().scanned(self.target, u64::from(self.spans.len() > 0), 0);
        }
        loop {
            if let Some(run) = &mut self.at_gateway
                && let Some(page) = run.next_output(cx).await?
            {
                return Ok(Some(page));
            }
            if self.stream.is_none() {
                let Some(span) = self.spans.next() else { return Ok(None) };
                if self.is_heavy && cx.state.dry_run.is_none() && !Box::pin(is_near(&span, cx)).await? {
                    self.move_to_gateway();
                }
                if self.is_parallel {
                    let later = self.spans.as_slice();
                    let later = &later[..later.len().min(LONG_SPANS.get() - 1)];
                    let spans = [std::slice::from_ref(&span), later].concat();
                    cx.tx.scan_ahead(spans, &self.options).await;
                }
                // At this node a batch saves nothing. It has one thread, and the transaction would encode the tables.
                if (self.is_far || cx.state.dry_run.is_some())
                    && !self.is_heavy
                    && !self.is_parallel
                    && want_spans(&mut self.window, &span, self.spans.as_slice(), &self.options, cx)
                {
                    cx.tx.read_ahead().await;
                }
                self.stream = Some(cx.tx.scan(span, self.options.clone()));
            }
            // A lease may have moved since the last page.
            if self.is_heavy
                && let Some(left) = self.stream.as_ref().and_then(ScanStream::remaining).cloned()
                && cx.tx.is_far(&left.start, &left.end)
            {
                self.move_to_gateway();
                self.stream = Some(cx.tx.scan(left, self.options.clone()));
            }
            let Some(stream) = self.stream.as_mut() else { return Ok(None) };
            match cx.tx.next_page(stream).await? {
                Some(ScanRows::Program(page)) => {
                    cx.counters().scanned(self.target, 0, stream.last_examined());
                    // If the first rows of one range fill a page, the router drops the answers of the later ranges.
                    let top = self.top.as_ref().filter(|top| top.ranking == Default::default());
                    if top.is_some_and(|top| page.len() as u64 <= top.limit + u64::from(self.is_counted)) {
                        stream.read_in_order();
                    }
                    return Ok(Some(page));
                }
                Some(ScanRows::Raw(rows)) => {
                    let Some(run) = &mut self.at_gateway else {
                        return Err(corrupt("a scan with a program returned raw rows"));
                    };
                    cx.counters().scanned(self.target, 0, stream.last_examined());
                    run.set_page(rows);
                }
                None => self.stream = None,
            }
        }
    }

    /// The same for EXPLAIN ANALYZE.
    async fn fetch_counted(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let stopwatch = Stopwatch::start(cx);
        let page = self.fetch(cx).await?;
        let took = stopwatch.stop(self.scan, cx);
        let Some(page) = page else {
            self.note(&JoinCounts::default(), took, cx);
            return Ok(None);
        };
        let (rows, counts) = JoinCounts::take_from(page)?;
        self.note(&counts, took, cx);
        if let Some(profile) = cx.profile_of(self.scan).filter(|_| self.top.is_some()) {
            profile.removed_by_top +=
                counts.rows.last().map_or(0, |all| all.saturating_sub(rows.len() as u64));
        }
        Ok(Some(rows))
    }

    /// The nodes of a program run together, so each has the time of all.
    fn note(&self, counts: &JoinCounts, took: Duration, cx: &mut Cx<'_>) {
        let Some(profiles) = &mut cx.state.profile else { return };
        profiles.entry(self.scan).or_default().removed_by_keys += counts.removed;
        for &(node, steps) in &self.nodes {
            let rows = counts.rows.get(steps).copied().unwrap_or(0);
            profiles.entry(node).or_default().add_call(rows, took, !self.has_begun);
        }
    }
}

impl Operator for Pages {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            loop {
                cx.yield_point().await?;
                if let Some(batch) = self.batches.next() {
                    return Ok(Some(batch));
                }
                self.page_memory.clear();
                if self.budgets.is_none() {
                    return Ok(None);
                }
                let page = match self.is_counted {
                    true => Box::pin(self.fetch_counted(cx)).await?,
                    false => self.fetch(cx).await?,
                };
                self.has_begun = true;
                let Some(page) = page else {
                    (self.options.program, self.at_gateway, self.budgets) = (None, None, None);
                    return Ok(None);
                };
                // The page exists already, and is soon gone. Failing the statement for it would help nobody.
                let _ = self.page_memory.grow(batch_bytes(&page));
                self.batches = page.into_pieces(BATCH_ROWS.get()).into_iter();
            }
        })
    }
}
