//! [`SpanScan`]: a scan of several spans, one after the other, such as those of a table in its shards.

use base::Span;
use datum::Result;
use proto::ScanRows;
use txn::{ScanOptions, ScanStream};

use super::Txn;

/// The first pages of so many spans are fetched together.
const SPANS_AHEAD: usize = 64;

/// A scan of several spans. The limits of its options hold for each span.
pub struct SpanScan {
    spans: Vec<Span>,
    options: ScanOptions,
    /// The position of the span that `stream` reads.
    at: usize,
    stream: Option<ScanStream>,
}

impl SpanScan {
    pub async fn next_page(&mut self, txn: &mut Txn) -> Result<Option<ScanRows>> {
        while let Some(stream) = &mut self.stream {
            if let Some(page) = txn.next_page(stream).await? {
                return Ok(Some(page));
            }
            self.at += 1;
            txn.read_spans_ahead(&self.spans, self.at, &self.options).await;
            self.stream = self.spans.get(self.at).map(|span| txn.scan(span.clone(), self.options.clone()));
        }
        Ok(None)
    }
}

impl Txn {
    /// Begins a scan of these spans.
    pub fn scan_spans(&mut self, spans: Vec<Span>, options: ScanOptions) -> SpanScan {
        let stream = spans.first().map(|span| self.scan(span.clone(), options.clone()));
        SpanScan { spans, options, at: 0, stream }
    }

    /// Call this before the scan of `spans[at]`. From the second span on, it reads ahead for those at other nodes.
    pub async fn read_spans_ahead(&mut self, spans: &[Span], at: usize, options: &ScanOptions) {
        if at % SPANS_AHEAD != 1 {
            return;
        }
        let mut is_wanted = false;
        for span in spans.iter().skip(at).take(SPANS_AHEAD) {
            is_wanted |= self.is_far(&span.start, &span.end) && self.want_scan(span, options);
        }
        if is_wanted {
            self.read_ahead().await;
        }
    }
}
