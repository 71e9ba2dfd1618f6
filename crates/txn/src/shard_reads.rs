//! Reads of tables that have a span in each of many shards (docs/internals/shard-reads.md).

use std::sync::Arc;

use base::Span;
use futures::future::join_all;
use proto::{
    BatchAnswer, BatchPage, BatchRequest, BatchScan, BoxFuture, GuardKind, Request, Response, ScanRequest,
    ScanResponse,
};
use sql_eval::Program;
use sql_eval::program::{ColocatedJoin, Output};

use crate::planted::{self, Bug};
use crate::scan::{PageRead, ScanOptions};
use crate::transaction::Transaction;

base::threshold! {
    /// The memory for the hash tables and stages of one batch of colocated joins. Its ranges share it.
    pub JOIN_BYTES_MAX: u64 = 64 << 20, Bytes "pushdown.colocated_batch_bytes", drawn (1 << 10)..=(256 << 10);
    /// A batch of colocated joins begins no further shard after about this many keys.
    JOIN_KEYS_MAX: u64 = 512 << 10, Count "pushdown.colocated_batch_keys", drawn 4..=256;
}

impl Transaction {
    /// Runs joins at their leaseholders, in one batch, and returns an answer for each. The spans of the clean ones count
    /// as read, like those of [plain](ScanOptions::plain) scans. The others have read nothing (RA6).
    pub fn join_colocated<'a>(
        &'a mut self,
        joins: &'a [Arc<ColocatedJoin>],
        byte_limit: u64,
    ) -> BoxFuture<'a, Vec<BatchAnswer<BatchPage>>> {
        Box::pin(async move {
            let mut answers = vec![BatchAnswer::Refused; joins.len()];
            let Ok(snapshot) = self.snapshot() else { return answers };
            let (mut positions, mut scans) = (Vec::new(), Vec::new());
            for (position, join) in joins.iter().enumerate() {
                if join.spans().all(|span| self.has_only_stored_rows(span))
                    && let Some(scan) = batch_scan(join, byte_limit)
                {
                    positions.push(position);
                    scans.push(scan);
                }
            }
            if scans.is_empty() || self.is_dry_run() {
                return answers;
            }
            let batch = BatchRequest {
                keys: Vec::new(),
                scans,
                bytes_max: JOIN_BYTES_MAX.get(),
                examined_max: JOIN_KEYS_MAX.get(),
                read: self.query_options(snapshot),
            };
            let mut pages = self.coordinator.sender.read_batch(batch).await.pages.into_iter();
            self.coordinator.metrics.batches.inc();
            // The batch may have ignored versions that are uncertain now.
            if self.follow_clock_step() {
                return answers;
            }
            for position in positions {
                answers[position] = pages.next().unwrap_or(BatchAnswer::Skipped);
                if let BatchAnswer::Clean(page) = &answers[position] {
                    self.rows_read += page.examined;
                    let forgotten = usize::from(planted::on(Bug::ColocatedJoinForgetsRead));
                    for scan in &joins[position].scans[forgotten..] {
                        scan.spans.iter().for_each(|span| self.track(span.clone(), None));
                    }
                }
            }
            answers
        })
    }

    /// Reads ahead for long scans, if the first of them lacks its first page. Each gets an ordinary request, which its
    /// leaseholder may divide among threads, and these go out together. One that fails is left to its scan (RA3).
    pub fn scan_ahead<'a>(&'a mut self, spans: Vec<Span>, options: &'a ScanOptions) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(snapshot) = self.view.snapshot.filter(|_| !self.is_dry_run()) else { return };
            let mut pages: Vec<PageRead> = spans.iter().map(|span| self.first_page(span, options)).collect();
            let Some(memory) = self.known_or_new() else { return };
            if !pages.first().is_some_and(|first| memory.lacks_page(first)) {
                return;
            }
            pages.retain(|page| memory.lacks_page(page));
            let coordinator = self.coordinator.clone();
            let mut calls = Vec::with_capacity(pages.len());
            for page in &pages {
                calls.push(coordinator.send(Request::Scan(ScanRequest {
                    span: page.span.clone(),
                    reverse: page.reverse,
                    row_limit: page.row_limit,
                    byte_limit: page.byte_limit,
                    program: page.sent_program().cloned(),
                    read: self.query_options(snapshot),
                })));
            }
            let answers = join_all(calls).await;
            if self.follow_clock_step() {
                return;
            }
            let Some(memory) = self.known() else { return };
            memory.make_room();
            for (page, answer) in pages.into_iter().zip(answers) {
                match answer {
                    Ok(Response::Scan(ScanResponse { rows, resume, examined })) => {
                        memory.add_page(page, BatchPage { rows, resume, examined }, false);
                    }
                    _ => memory.refuse(page.span.start),
                }
            }
            memory.charge();
        })
    }

    /// Takes the place of a locking scan, if a read ahead with these options has found no row in the whole span: there is
    /// nothing to lock then. Returns how many rows were examined.
    pub fn pass_if_empty(&mut self, span: &Span, options: &ScanOptions) -> Option<u64> {
        if self.is_checking() || self.check_lockable().is_err() || !self.has_only_stored_rows(span) {
            return None;
        }
        let read = self.first_page(span, options);
        let page = self.known()?.use_page(&read, false)?;
        if !page.rows.is_empty() || page.resume.is_some() {
            return None;
        }
        if !options.untracked {
            self.track(span.clone(), Some(GuardKind::Unchanged));
        }
        self.rows_read += page.examined;
        Some(page.examined)
    }

    pub(crate) fn has_only_stored_rows(&self, span: &Span) -> bool {
        self.deferred.is_empty() && !self.buffer.touches(span)
    }
}

/// Its span is the one around all spans of the join. So only a range that has them all can answer.
fn batch_scan(join: &Arc<ColocatedJoin>, byte_limit: u64) -> Option<BatchScan> {
    let start = join.spans().map(|span| &span.start).min()?;
    let end = join.spans().map(|span| &span.end).max()?;
    let layout = join.scans.last()?.layout.clone();
    Some(BatchScan {
        spans: vec![Span::new(start.clone(), end.clone())],
        reverse: false,
        row_limit: 0,
        byte_limit,
        program: Some(Arc::new(Program { layout, filter: None, output: Output::Colocated(join.clone()) })),
        table: None,
    })
}
