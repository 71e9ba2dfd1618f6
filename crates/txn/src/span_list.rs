//! Reads a list of spans in order, such as the parts of a table in its shards. Small spans share their requests.

use std::collections::VecDeque;

use base::{Key, Span};
use bytes::Bytes;
use proto::{BoxFuture, ScanRows};

use crate::error::Error;
use crate::read::unexpected;
use crate::scan::ScanOptions;
use crate::transaction::Transaction;

/// A reader asks for so many further spans for each one that it has finished. So little is read in vain if it stops.
const AHEAD_FACTOR: usize = 8;

impl Transaction {
    /// About a page of the first keys and values of some spans, and perhaps none. What was read is taken from the list,
    /// which an error leaves unchanged. The options have no program, and a row limit applies to each span.
    ///
    /// # Errors
    /// As [`crate::ScanStream::next_page`].
    pub fn next_rows<'a>(
        &'a mut self,
        spans: &'a mut VecDeque<Span>,
        options: &'a ScanOptions,
    ) -> BoxFuture<'a, Result<Vec<(Key, Bytes)>, Error>> {
        Box::pin(async move {
            let mut bytes_left = match options.byte_limit {
                0 => self.coordinator.settings.page_bytes.max(1),
                bytes => bytes,
            };
            let list = spans.make_contiguous();
            let mut rows: Vec<(Key, Bytes)> = Vec::new();
            let mut finished = 0;
            while finished < list.len() && bytes_left > 0 {
                self.read_spans_ahead(&list[finished..], finished, options).await;
                let mut scan = self.scan(list[finished].clone(), options.clone());
                let page = match scan.next_page(self).await? {
                    Some(ScanRows::Raw(page)) => page,
                    Some(ScanRows::Program(_)) => return Err(unexpected("scan without a program")),
                    None => Vec::new(),
                };
                let bytes: usize = page.iter().map(|(key, value)| key.as_bytes().len() + value.len()).sum();
                // An empty span counts too, so that a page takes a bounded time.
                bytes_left = bytes_left.saturating_sub((bytes + size_of::<Span>()) as u64);
                rows.extend(page);
                if let Some(rest) = scan.remaining() {
                    list[finished] = rest.clone();
                    break;
                }
                finished += 1;
            }
            spans.drain(..finished);
            Ok(rows)
        })
    }

    /// Whether none of these spans has a key.
    ///
    /// # Errors
    /// As [`Transaction::next_rows`].
    pub async fn are_empty(&mut self, spans: Vec<Span>) -> Result<bool, Error> {
        let first = ScanOptions { row_limit: 1, ..ScanOptions::default() };
        let mut spans = VecDeque::from(spans);
        while !spans.is_empty() {
            if !self.next_rows(&mut spans, &first).await?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Call it before a scan of the first of these spans, when so many before it were `finished` with one page each.
    pub async fn read_spans_ahead(&mut self, spans: &[Span], finished: usize, options: &ScanOptions) {
        if let [span, later @ ..] = &spans[..spans.len().min(finished * AHEAD_FACTOR)] {
            self.read_first_pages(span, later, options).await;
        }
    }
}
