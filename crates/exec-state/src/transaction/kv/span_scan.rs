//! [`SpanScan`]: a scan of several spans, one after the other, such as those of a table in its shards.

use std::sync::Arc;

use base::Span;
use datum::Result;
use proto::ScanRows;
use sql_eval::Program;
use txn::{ScanOptions, ScanStream};

use crate::transaction::Tx;

/// A scan of several spans. The limits of its options hold for each span.
pub struct SpanScan {
    spans: Vec<Span>,
    options: ScanOptions,
    /// The position of the span that `stream` reads.
    at: usize,
    stream: Option<ScanStream>,
    /// The spans that have ended since one needed a second page.
    small_spans: usize,
    reads_ahead: bool,
}

impl SpanScan {
    pub async fn next_page(&mut self, tx: &mut Tx) -> Result<Option<ScanRows>> {
        while let Some(stream) = &mut self.stream {
            if let Some(page) = tx.next_page(stream).await? {
                if stream.remaining().is_some() {
                    self.small_spans = 0;
                }
                return Ok(Some(page));
            }
            self.at += 1;
            if self.reads_ahead {
                tx.txn.read_spans_ahead(&self.spans[self.at..], self.small_spans, &self.options).await;
            }
            self.small_spans += 1;
            self.stream = self.spans.get(self.at).map(|span| tx.scan(span.clone(), self.options.clone()));
        }
        Ok(None)
    }

    /// Changes the program for the next pages. The scan stops reading ahead, because another change would waste that.
    pub(crate) fn set_program(&mut self, program: Arc<Program>) {
        if let Some(stream) = &mut self.stream {
            stream.set_program(program.clone());
        }
        self.options.program = Some(program);
        self.reads_ahead = false;
    }
}

impl Tx {
    /// Begins a scan of these spans.
    pub fn scan_spans(&mut self, spans: Vec<Span>, options: ScanOptions) -> SpanScan {
        let stream = spans.first().map(|span| self.scan(span.clone(), options.clone()));
        SpanScan { spans, options, at: 0, stream, small_spans: 1, reads_ahead: true }
    }
}
