//! Scans that take the place of many lookups (CC7 in docs/internals/key-scans.md).
//!
//! Such a scan passes many rows that the statement does not depend on. So it stays out of the read set, and the caller
//! records the span of each lookup when it uses the rows, as with a read ahead (RA2).

use base::Span;
use proto::{BoxFuture, Reading, Request, Response, ScanRequest, ScanResponse};

use crate::planted::{self, Bug};
use crate::scan::ScanOptions;
use crate::transaction::Transaction;
use crate::view::Snapshot;

/// The snapshot of a scan that is not in the read set.
#[derive(Clone, Copy)]
pub struct UnrecordedRead(Snapshot);

impl Transaction {
    /// Begins such a scan. `None` unless the stored rows of the span are all that the statement would see there.
    pub fn begin_unrecorded(&self, span: &Span) -> Option<UnrecordedRead> {
        let is_plain = !self.is_dry_run() && !self.is_checking() && self.has_only_stored_rows(span);
        self.view.snapshot.filter(|_| is_plain).map(UnrecordedRead)
    }

    /// The first page of a span, in key order. It waits for no other transaction and does not move the snapshot (RA3).
    /// `None` after an intent, an uncertain version or any error.
    pub fn scan_unrecorded<'a>(
        &'a mut self,
        unrecorded: UnrecordedRead,
        span: Span,
        options: &'a ScanOptions,
    ) -> BoxFuture<'a, Option<ScanResponse>> {
        Box::pin(async move {
            let mut read = self.query_options(unrecorded.0);
            // An ordinary read would move the snapshot past the newer writes. This one cannot, so it lets the leaseholder
            // ignore those that it knows to be later than the transaction, as a replay at a shown snapshot does.
            if self.rules().moves_snapshot() && self.can_move() {
                read.begun = Some(Reading { clock: self.coordinator.clock.id(), ts: read.read_ts });
            }
            let ScanOptions { row_limit, byte_limit, .. } = *options;
            let program = options.program.clone();
            let request =
                ScanRequest { span: span.clone(), reverse: false, row_limit, byte_limit, program, read };
            let answer = self.coordinator.send(Request::Scan(request)).await;
            // The scan may have ignored versions that are uncertain now.
            if self.follow_clock_step() {
                return None;
            }
            let Ok(Response::Scan(mut page)) = answer else { return None };
            self.rows_read += page.examined;
            page.resume = page.resume.filter(|left| !left.is_empty());
            page.resume.as_ref().is_none_or(|left| span.contains_span(left)).then_some(page)
        })
    }

    /// Whether the rows of such a scan may still be used (RA1).
    pub fn is_at(&self, unrecorded: UnrecordedRead) -> bool {
        self.view.snapshot == Some(unrecorded.0)
    }

    /// A query uses what such a scan has found in this span. It counts as read, as by a [plain](ScanOptions::plain) scan.
    pub fn record_used(&mut self, span: Span) {
        if !planted::on(Bug::KeyScanNotRead) {
            self.track(span, None);
        }
    }
}
