//! Gc: raises the GC threshold of the Raft group, and removes the versions in a span that no read at or above it can
//! see (T8).
//!
//! The caller has already respected protected timestamps.

use std::sync::Arc;

use admission::Cost;
use base::{Key, Span, Timestamp};
use proto::{GcRequest, KvError, Response};
use storage::WriteBatch;
use storage::keys::RangeState;
use storage::mvcc::{Garbage, collect};

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::leaseholder::Core;
use crate::state::put_threshold;

base::threshold! {
    /// The deletions in one command of garbage collection. They are few, so that the log is not held up.
    BATCH_BYTES: usize = 256 << 10, Bytes "range.gc_batch_bytes", drawn (1 << 10)..=(16 << 10);
}

/// The deletions of one command. They are collected before, without latches. Below the threshold nothing changes,
/// except that intents are resolved there, and the resulting versions are newer than what is removed.
struct GcPiece {
    /// All deletions lie in this span.
    span: Span,
    removals: WriteBatch,
}

pub(crate) async fn execute(core: &Arc<Core>, request: GcRequest) -> Result<Response, KvError> {
    let GcRequest { span, threshold } = request;
    core.chain.check()?;
    let group = core.served_span.read().descriptor.clone();
    let spans = if span == group.hull() { group.spans() } else { std::slice::from_ref(&span) };
    core.check_span([], spans)?;
    let threshold = core.raise_gc_threshold(threshold)?;
    // Writes that were checked against the old threshold may lie below the new one. Wait until they are applied.
    core.wait_settled(core.in_flight.on_span(&span, threshold)).await?;
    let (mut collected, entries_max) = (0, core.settings.scan_rows_per_turn.max(1) as usize);
    let parts: Vec<Span> = group.each_range().filter_map(|range| range.span.intersect(&span)).collect();
    let mut left = vec![Garbage::default(); parts.len()];
    let first = core.begin_gc_pass(&group, &parts);
    for (part, mut rest) in round_from(&first, &parts) {
        let mut counted_above = None;
        while !rest.is_empty() {
            let mut piece = GcPiece { span: rest.clone(), removals: WriteBatch::new() };
            let (mut versions, bytes_max) = (0, BATCH_BYTES.get());
            while !rest.is_empty() && piece.removals.byte_len() < bytes_max {
                core.note_gc_position(&rest.start);
                let snapshot = core.engine.snapshot().map_err(|e| e.into_kv(core.id))?;
                let removals = &mut piece.removals;
                let found =
                    collect(removals, &snapshot, &rest, counted_above, threshold, bytes_max, entries_max);
                let found = found.map_err(|e| e.into_kv(core.id))?;
                versions += found.versions;
                left[part].join(found.left);
                counted_above = found.counted_above;
                rest.start = found.resume.unwrap_or_else(|| rest.end.clone());
                tokio::task::yield_now().await;
            }
            if !piece.removals.is_empty() {
                collected += versions;
                // Before the write, which stores it.
                core.garbage.lock().note_removal(&piece.span.start, versions);
                core.write(&piece).await?;
            }
        }
    }
    let read: Vec<(Span, Garbage)> = parts.into_iter().zip(left).collect();
    let group = core.served_span.read().descriptor.clone();
    let has_whole_range = core.garbage.lock().end_pass(&group, threshold, &read);
    if has_whole_range {
        // Like any next write, this one stores the result.
        core.write(&GcPiece { span: group.span.clone(), removals: WriteBatch::new() }).await?;
    }
    Ok(Response::Collected(collected))
}

/// All keys of the spans, with the index of their span: those from `first` on, and then those before it.
fn round_from(first: &Key, spans: &[Span]) -> Vec<(usize, Span)> {
    let cut = |span: &Span| first.clone().max(span.start.clone()).min(span.end.clone());
    let after = spans.iter().map(|span| Span { start: cut(span), end: span.end.clone() });
    let before = spans.iter().map(|span| Span { start: span.start.clone(), end: cut(span) });
    after.enumerate().chain(before.enumerate()).collect()
}

impl Write for GcPiece {
    fn latches(&self, set: &mut LatchSet) {
        // No read that is still allowed looks at the removed versions. But the keys must not move to another range in
        // between.
        set.whole_range(Mode::Shared);
    }

    fn footprint(&self) -> Footprint {
        // Above every read, so that no read waits for it.
        Footprint { bound: Timestamp::MAX, ..Footprint::default() }
    }

    fn cost(&self) -> Cost {
        Cost { keys: 0, bytes: self.removals.byte_len() as u64 }
    }

    fn reads(&self) -> &[Span] {
        std::slice::from_ref(&self.span)
    }

    fn is_upkeep(&self) -> bool {
        true
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let group = eval.group();
        put_threshold(&mut eval.batch, group, RangeState::GcThreshold, eval.core.thresholds.lock().gc);
        eval.batch.append(&self.removals);
        Ok(Response::Done)
    }
}
