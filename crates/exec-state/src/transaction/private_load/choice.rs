//! Which tables of a transaction are loaded.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Key, Span};
use catalog::{DescriptorId, KeyOwner, TableDescriptor, keys};
use datum::Result;
use txn::Transaction;

use super::locks;
use crate::basics::error::{from_kv, from_txn};
use crate::node::Node;
use crate::transaction::Tx;

/// A table is loaded if it has this part of [`LOAD_BYTES_MIN`], so that small partitions go with the large ones.
const TABLE_SHARE: u64 = 64;

base::threshold! {
    /// A transaction that writes this much to empty tables loads them as sorted blocks.
    pub(super) LOAD_BYTES_MIN: u64 = 8 << 20, Bytes "load.private_bytes", drawn (2 << 10)..=(64 << 10);
    /// A transaction with more other writes loads no table, because its long commit would hold the locks of the load.
    OTHER_BYTES_MAX: u64 = 16 << 20, Bytes "load.private_other_bytes", drawn (4 << 10)..=(64 << 10);
}

/// The tables to load. Empty if a load would not pay.
pub(super) async fn tables(
    node: &Node,
    database: DescriptorId,
    tx: &mut Tx,
) -> Result<Vec<Arc<TableDescriptor>>> {
    let storages = written_storages(tx.txn()).await?;
    let written: Vec<Arc<TableDescriptor>> =
        tx.catalog.tables(database).filter(|table| storages.contains(&table.storage_id)).cloned().collect();
    let (mut present, _) = node.read_now().await?;
    let bytes_min = LOAD_BYTES_MIN.get();
    let mut chosen = Vec::new();
    let mut total_bytes = 0;
    for table in written {
        // PV7: a slot needs the order of the changes, which only ordinary rows have.
        if tx.orders_changes(&table) {
            continue;
        }
        let bytes = count_bytes(tx.txn(), table.spans().to_vec(), bytes_min).await?;
        if bytes >= bytes_min / TABLE_SHARE && is_vacant(node, present.uncounted_scans(), &table).await? {
            total_bytes += bytes;
            chosen.push(table);
        }
    }
    if total_bytes < bytes_min {
        return Ok(Vec::new());
    }
    if !tx.has_ddl() || !locks::needed(tx, &chosen).is_empty() {
        let others = gaps(omitted_spans(tx, &chosen));
        if count_bytes(tx.txn(), others, OTHER_BYTES_MAX.get()).await? >= OTHER_BYTES_MAX.get() {
            chosen.clear();
        }
    }
    Ok(chosen)
}

/// Whether a new storage would lose nothing: the table has no rows, and no range begins between its keys.
pub(super) async fn is_vacant(
    node: &Node,
    present: &mut Transaction,
    table: &TableDescriptor,
) -> Result<bool> {
    if !present.are_empty(table.row_spans().to_vec()).await.map_err(|error| from_txn(&error))? {
        return Ok(false);
    }
    let spans = table.spans();
    let is_inside =
        |start: &[u8]| spans.contains(start) && KeyOwner::of(start).is_some_and(|it| !it.rest.is_empty());
    let mut places = vec![Span::prefix(spans.start())];
    places.extend(spans.group.map(catalog::ShardGroup::span));
    for span in places {
        let ranges = node.ranges.statuses(&span).await.map_err(|error| from_kv(&error))?;
        if ranges.iter().any(|range| is_inside(range.descriptor.span.start.as_bytes())) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Takes the rows of the loaded tables out of the commit.
pub(super) fn omit_rows(tx: &mut Tx, loaded: &[Arc<TableDescriptor>]) {
    let spans = omitted_spans(tx, loaded);
    tx.omit_loaded_writes(spans);
}

fn omitted_spans(tx: &Tx, loaded: &[Arc<TableDescriptor>]) -> Vec<Span> {
    let mut spans: Vec<Span> = loaded.iter().flat_map(|table| table.spans().iter()).collect();
    // After COPY and ADD PRIMARY KEY, the buffer has each row in a dropped storage too. Only a slot would read that.
    if !tx.has_ordered_changes() {
        spans.extend(tx.effects.discarded.iter().filter(|span| span.start >= keys::first_row()).cloned());
    }
    spans
}

/// All keys outside of these spans.
fn gaps(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    let mut gaps = Vec::new();
    let mut start = Key::MIN;
    for span in spans {
        if start < span.start {
            gaps.push(Span::new(start.clone(), span.start));
        }
        start = start.max(span.end);
    }
    gaps.push(Span::new(start, Key::MAX));
    gaps
}

/// It skips from one storage to the next.
async fn written_storages(txn: &Transaction) -> Result<BTreeSet<u32>> {
    let mut storages = BTreeSet::new();
    let mut rest = keys::all_rows();
    loop {
        let first = txn.writes_in(&rest).next().map_err(|error| from_txn(&error))?;
        let Some(owner) = first.as_ref().and_then(|(key, _)| KeyOwner::of(key.as_bytes())) else {
            return Ok(storages);
        };
        storages.insert(owner.storage);
        rest.start = owner.place.prefix(owner.storage, None).prefix_end();
        tokio::task::consume_budget().await;
    }
}

/// The size of the writes in some spans. It stops counting at `bytes_max`.
async fn count_bytes(txn: &Transaction, spans: Vec<Span>, bytes_max: u64) -> Result<u64> {
    let mut bytes = 0;
    for span in spans {
        let mut writes = txn.writes_in(&span);
        while let Some((key, value)) = writes.next().map_err(|error| from_txn(&error))? {
            bytes += (key.as_bytes().len() + value.map_or(0, |value| value.len())) as u64;
            if bytes >= bytes_max {
                return Ok(bytes);
            }
            tokio::task::consume_budget().await;
        }
    }
    Ok(bytes)
}
