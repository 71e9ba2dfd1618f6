//! Deletes the rows of dropped and truncated tables and of dropped indexes.
//!
//! The transaction that drops them writes a record with the span and the time. When the record is older than any
//! statement that may still read the span, the span is cleared, its ranges may be merged, and the record is deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use base::encoding::{put_bytes, put_u64, take_bytes, take_u64};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::{ShardGroup, TableSpans, keys};
use txn::{ExportOptions, ScanOptions, TxnOptions};

use crate::basics::error::{corrupt, from_kv, from_txn};
use crate::basics::planted::{self, Bug};
use crate::node::Node;

/// How long a span that a job still protects waits for the next look.
const PROTECTED_WAIT: Duration = Duration::from_secs(60);

/// The format of a record with one span.
const ONE_SPAN: u8 = 1;
/// The format of a record with the hull of a storage or index in all shards of a group.
const ALL_SHARDS: u8 = 2;
/// Added to the format once a collector has moved the time of the record to its commit. Since cluster version 7.
const DATED: u8 = 2;

/// The keys and values of the records that these spans have to be cleared.
pub(crate) fn notes(node: &Node, spans: &[Span]) -> Vec<(Key, Bytes)> {
    if spans.is_empty() {
        return Vec::new();
    }
    let values = encode(node.env.clock().wall(), spans);
    values.into_iter().map(|value| (keys::garbage(node.catalog.next_version()), value)).collect()
}

fn encode(at: u64, mut spans: &[Span]) -> Vec<Bytes> {
    let mut values = Vec::new();
    while let Some((first, others)) = spans.split_first() {
        let shards = TableSpans::around(&first.start).filter(|all| all.start() == first.start);
        let shards =
            shards.and_then(|all| Some((ALL_SHARDS, all.hull(), spans.strip_prefix(&all.to_vec()[..])?)));
        let (format, span, rest) = shards.unwrap_or_else(|| (ONE_SPAN, first.clone(), others));
        values.push(encode_one(format, at, &span));
        spans = rest;
    }
    values
}

fn encode_one(format: u8, at: u64, span: &Span) -> Bytes {
    let mut value = vec![format];
    put_u64(&mut value, at);
    put_bytes(&mut value, span.start.as_bytes());
    put_bytes(&mut value, span.end.as_bytes());
    Bytes::from(value)
}

/// A record of dropped data.
pub struct Record {
    /// When it was dropped.
    at: u64,
    format: u8,
    /// See [`DATED`].
    is_dated: bool,
    span: Span,
}

impl Record {
    pub fn read(bytes: &[u8]) -> datum::Result<Record> {
        let unknown = || corrupt("a record of dropped data has an unknown format");
        let [stored, rest @ ..] = bytes else { return Err(unknown()) };
        let is_dated = *stored > ALL_SHARDS;
        let format = if is_dated { *stored - DATED } else { *stored };
        if !matches!(format, ONE_SPAN | ALL_SHARDS) {
            return Err(unknown());
        }
        let mut rest = rest;
        let at = take_u64(&mut rest).map_err(|_| unknown())?;
        let start = take_bytes(&mut rest).map_err(|_| unknown())?;
        let end = take_bytes(&mut rest).map_err(|_| unknown())?;
        Ok(Record { at, format, is_dated, span: Span::new(Key::from(start), Key::from(end)) })
    }

    /// The spans to clear.
    pub fn spans(&self) -> Vec<Span> {
        if self.format == ALL_SHARDS { TableSpans::within(&self.span) } else { vec![self.span.clone()] }
    }

    async fn clear(&self, node: &Node, read_below: Timestamp) -> datum::Result<()> {
        let mut spans = self.spans();
        for span in &spans {
            node.coordinator.clear_span(span.clone(), read_below).await.map_err(|error| from_txn(&error))?;
        }
        if let Some(group) = ShardGroup::of_key(&self.span.start) {
            // Ranges seldom begin inside of a shard, and one list of them saves a list for each.
            let ranges = node.ranges.statuses(&self.span).await.map_err(|error| from_kv(&error))?;
            spans.retain(|span| ranges.iter().any(|it| span.contains(it.descriptor.span.start.as_bytes())));
            let catalog = node.newest_catalog().await?;
            if !group.is_regional()
                && catalog.tables(group.database).all(|table| table.shard_group() != Some(group))
            {
                // No statement could name the splits between its shards any more.
                spans = vec![group.span()];
            }
        }
        for span in &spans {
            node.ranges.unsplit(span).await.map_err(|error| from_kv(&error))?;
        }
        Ok(())
    }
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
    let times =
        notes.iter().map(|(_, value)| Ok(Record::read(value)?.at)).collect::<datum::Result<Vec<u64>>>()?;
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

/// For each record that a collector has seen, a time by which its transaction had committed.
#[derive(Default)]
pub struct CommitTimes(BTreeMap<Key, u64>);

impl CommitTimes {
    /// How many records the last pass has read.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }
}

/// A time by which the transaction of a record had committed. That is one deadline after the drop, unless the commit was
/// very long.
async fn committed_by(node: &Node, key: &Key, record: &Record) -> txn::Result<u64> {
    let commit_max = nanos(node.config.commit_max);
    let expected = record.at.saturating_add(commit_max);
    if record.is_dated || commit_max == 0 {
        return Ok(expected);
    }
    let upto = node.coordinator.clock().wait_now().await?;
    let mut after = Timestamp::new(expected, 0);
    'export: while after < upto {
        let span = Span::point(key.clone());
        let mut export = node.coordinator.export(ExportOptions { span, after, upto, all_versions: false });
        loop {
            match export.next_page().await {
                Ok(Some(page)) => after = page.first().map_or(after, |version| version.commit_ts),
                Ok(None) => break 'export,
                // It may have committed at any time up to there.
                Err(txn::Error::BelowGc { threshold, .. }) if threshold > after => {
                    after = threshold;
                    break;
                }
                Err(error) => return Err(error),
            }
        }
    }
    if after == Timestamp::new(expected, 0) {
        return Ok(expected);
    }
    // Stored, because after a restart only an ever later GC threshold would bound the commit.
    let dated = encode_one(record.format + DATED, after.wall, &record.span);
    let storing = node.coordinator.run(TxnOptions::default(), |txn| {
        let (key, dated) = (key.clone(), dated.clone());
        Box::pin(async move {
            let is_there = txn.get(std::slice::from_ref(&key), None).await?.pop().flatten().is_some();
            if is_there { txn.put(key, dated) } else { Ok(()) }
        })
    });
    storing.await?;
    Ok(after.wall.saturating_add(commit_max))
}

/// Clears all spans that are due. Returns the time until the next one is due, if there is one.
pub(crate) async fn collect(node: &Node, times: &mut CommitTimes) -> datum::Result<Option<Duration>> {
    let (notes, ttl) = records(node).await?;
    let (now, commit_max) = (node.env.clock().wall(), nanos(node.config.commit_max));
    let mut next: Option<Duration> = None;
    let mut oldest_needed = None;
    times.0.retain(|key, _| notes.binary_search_by(|(noted, _)| noted.cmp(key)).is_ok());
    for (key, value) in notes {
        let record = Record::read(&value)?;
        let committed = match times.0.get(&key).copied() {
            Some(known) => known,
            None => committed_by(node, &key, &record).await.map_err(|error| from_txn(&error))?,
        };
        // A copy, because the key shares its memory with the whole page of this scan.
        times.0.insert(Key::from(key.as_bytes()), committed);
        let due = committed.saturating_sub(commit_max).saturating_add(ttl);
        let read_below = Timestamp::new(committed, 0);
        // The time in the record does not say whether it is due: another collector may have stored a later one.
        if due <= now && oldest_needed.is_none() {
            let working = node.oldest_working_snapshot(&node.statuses().await);
            let oldest = protected(node).await?.into_iter().chain(working).min();
            oldest_needed = Some(oldest.unwrap_or(Timestamp::MAX));
        }
        // J4, GC3: the refusal of older reads would also stop work that reads the span's neighbours.
        if due > now || oldest_needed.is_some_and(|needed| needed < read_below) {
            let wait = match due.saturating_sub(now) {
                0 => Duration::from_nanos(ttl).min(PROTECTED_WAIT),
                left => Duration::from_nanos(left),
            };
            next = Some(next.map_or(wait, |next| next.min(wait)));
            continue;
        }
        record.clear(node, read_below).await?;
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

#[cfg(test)]
mod tests {
    use catalog::DescriptorId;

    use super::*;

    #[test]
    fn a_dated_record_has_the_format_3_or_4() {
        for (stored, format) in [(3, ONE_SPAN), (4, ALL_SHARDS)] {
            let record = Record::read(&encode_one(stored, 7, &Span::all())).unwrap();
            assert_eq!((record.format, record.is_dated, record.at), (format, true, 7));
        }
        assert!(Record::read(&encode_one(5, 7, &Span::all())).is_err());
    }

    #[test]
    fn all_shards_of_a_table_are_one_record() {
        let group = Some(ShardGroup { database: DescriptorId(5), number: 0, shard_count: 3 });
        let spans = TableSpans { storage: 255, index: None, unsharded: true, group }.to_vec();
        for (dropped, formats) in [(&spans[..], vec![1, 2]), (&spans[..3], vec![1, 1, 1])] {
            let values = encode(7, dropped);
            assert_eq!(values.iter().map(|value| value[0]).collect::<Vec<u8>>(), formats);
            let read: Vec<Span> =
                values.iter().flat_map(|value| Record::read(value).unwrap().spans()).collect();
            assert_eq!(read, dropped);
        }
    }
}
