//! Deletes the rows of dropped and truncated tables and of dropped indexes.
//!
//! The transaction that drops them writes a record with the span and the time. When the record is older than any
//! statement that may still read the span, the span is cleared, its ranges may be merged, and the record is deleted.

use std::sync::Arc;
use std::time::Duration;

use base::encoding::{put_bytes, put_u64, take_bytes, take_u64};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::keys;
use txn::{ScanOptions, TxnOptions};

use crate::error::{corrupt, from_kv, from_txn};
use crate::node::Node;
use crate::planted::{self, Bug};

/// How long a span that a job still protects waits for the next look.
const PROTECTED_WAIT: Duration = Duration::from_secs(60);

/// The key and value of a record that a span has to be cleared.
pub(crate) fn note(node: &Node, span: &Span) -> (Key, Bytes) {
    let mut value = vec![1];
    put_u64(&mut value, node.env.clock().wall());
    put_bytes(&mut value, span.start.as_bytes());
    put_bytes(&mut value, span.end.as_bytes());
    (keys::garbage(node.catalog.next_version()), value.into())
}

/// The time and the span of a record.
pub fn read(bytes: &[u8]) -> datum::Result<(u64, Span)> {
    let unknown = || corrupt("a record of dropped data has an unknown format");
    let [1, rest @ ..] = bytes else { return Err(unknown()) };
    let mut rest = rest;
    let at = take_u64(&mut rest).map_err(|_| unknown())?;
    let start = take_bytes(&mut rest).map_err(|_| unknown())?;
    let end = take_bytes(&mut rest).map_err(|_| unknown())?;
    Ok((at, Span::new(Key::from(start), Key::from(end))))
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// All records, and for how many nanoseconds their spans are kept.
async fn records(node: &Node) -> datum::Result<(Vec<(Key, Bytes)>, u64)> {
    let notes = node
        .coordinator
        .run(TxnOptions { read_only: true, ..TxnOptions::default() }, |txn| {
            Box::pin(async move { txn.scan_all(keys::all_garbage(), ScanOptions::default()).await })
        })
        .await
        .map_err(|error| from_txn(&error))?;
    let commit_max = nanos(node.config.commit_max);
    // A read in a cleared span is refused only if it is older than `read_below`, so all readers of the span must be
    // gone.
    let mut ttl = nanos(node.config.garbage_ttl).max(commit_max.saturating_mul(3));
    if !notes.is_empty() {
        // That refusal holds for the whole range, whose zone may keep old versions for longer.
        ttl = ttl.max(node.newest_catalog().await?.longest_gc_ttl().map_or(0, nanos));
    }
    Ok((notes, ttl))
}

/// The spans that are not cleared yet. Times are nanoseconds since 1970.
pub(crate) struct Backlog {
    pub count: usize,
    /// When the first was dropped.
    pub oldest: u64,
    /// When it may be cleared.
    pub due: u64,
}

/// `None` if all spans are cleared.
pub(crate) async fn waiting(node: &Node) -> datum::Result<Option<Backlog>> {
    let (notes, ttl) = records(node).await?;
    let times = notes.iter().map(|(_, value)| Ok(read(value)?.0)).collect::<datum::Result<Vec<u64>>>()?;
    Ok(times.iter().min().map(|&oldest| Backlog {
        count: times.len(),
        oldest,
        due: oldest.saturating_add(ttl),
    }))
}

/// The oldest timestamp that a job needs.
pub async fn protected(node: &Node) -> datum::Result<Option<Timestamp>> {
    let now = node.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
    let oldest = node.durable_jobs.protected(now).await.map_err(|error| from_txn(&error))?;
    Ok(oldest.filter(|_| !planted::on(Bug::ClearIgnoresProtection)))
}

/// Clears all spans that are due. Returns the time until the next one is due, if there is one.
pub async fn collect(node: &Arc<Node>) -> datum::Result<Option<Duration>> {
    let (notes, ttl) = records(node).await?;
    let (now, commit_max) = (node.env.clock().wall(), nanos(node.config.commit_max));
    let mut next: Option<Duration> = None;
    let is_due = |value: &Bytes| read(value).is_ok_and(|(at, _)| at.saturating_add(ttl) <= now);
    let protected = if notes.iter().any(|(_, value)| is_due(value)) { protected(node).await? } else { None };
    for (key, value) in notes {
        let (at, span) = read(&value)?;
        let due = at.saturating_add(ttl);
        // The transaction that dropped the rows had committed by this time.
        let read_below = Timestamp::new(at.saturating_add(commit_max), 0);
        // J4: the refusal of older reads would also stop a job that reads the span's neighbours.
        if due > now || protected.is_some_and(|protected| protected < read_below) {
            let wait = match due.saturating_sub(now) {
                0 => Duration::from_nanos(ttl).min(PROTECTED_WAIT),
                left => Duration::from_nanos(left),
            };
            next = Some(next.map_or(wait, |next| next.min(wait)));
            continue;
        }
        node.coordinator.clear_span(span.clone(), read_below).await.map_err(|error| from_txn(&error))?;
        node.ranges.unsplit(&span).await.map_err(|error| from_kv(&error))?;
        node.coordinator
            .run(TxnOptions::default(), |txn| {
                let key = key.clone();
                Box::pin(async move { txn.delete(key) })
            })
            .await
            .map_err(|error| from_txn(&error))?;
    }
    Ok(next)
}
