//! [`Ingestions`]: the spans of the last blocks, so that a load invalidates only the heads in its own keys.
//!
//! A head is cached with the count of ingestions that had begun, and only from a snapshot that contains all of these.
//! Its next use compares its key with the spans of the later ones. Without a load that costs one atomic read.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU32, AtomicU64};

use base::Span;
use parking_lot::RwLock;

use crate::keys::mvcc_span;

/// A head that was not used during so many ingestions is dropped. More comparisons would cost as much as a seek.
const SPANS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Ingestions {
    /// Encoded as in the engine, the newest first.
    spans: RwLock<VecDeque<(Vec<u8>, Vec<u8>)>>,
    /// How many have begun. It changes only together with `spans`.
    begun: AtomicU32,
    running: AtomicU32,
    /// The number of the last write that was an ingestion.
    last_write: AtomicU64,
}

impl Ingestions {
    /// Call it before any snapshot can contain the block.
    pub(super) fn begin(&self, span: &Span) {
        self.running.fetch_add(1, SeqCst);
        let mut spans = self.spans.write();
        spans.push_front(mvcc_span(span));
        spans.truncate(SPANS_MAX);
        self.begun.fetch_add(1, SeqCst);
    }

    /// An ingestion has returned, as the write with this number.
    pub(super) fn end(&self, number: u64) {
        self.last_write.fetch_max(number, SeqCst);
        self.running.fetch_sub(1, SeqCst);
    }

    /// How many have begun, if a snapshot that has seen this write contains them all.
    pub(super) fn count_in(&self, seen: u64) -> Option<u32> {
        // In this order: one that is counted is still running, or has stored its number.
        let begun = self.begun.load(SeqCst);
        (self.running.load(SeqCst) == 0 && self.last_write.load(SeqCst) <= seen).then_some(begun)
    }

    /// How many have begun, if none after the first `known` can have written this key.
    pub(super) fn count_beside(&self, prefix: &[u8], known: u32) -> Option<u32> {
        if self.begun.load(SeqCst) == known {
            return Some(known);
        }
        let spans = self.spans.read();
        let begun = self.begun.load(SeqCst);
        let later = begun.wrapping_sub(known) as usize;
        let is_beside = later <= spans.len()
            && spans
                .iter()
                .take(later)
                .all(|(lower, upper)| prefix < lower.as_slice() || prefix >= upper.as_slice());
        is_beside.then_some(begun)
    }
}
