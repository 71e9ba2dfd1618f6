//! Batches of reads between nodes: one call for all ranges that a node leads.
//!
//! For a scan of an index, the called node also reads the rows that it leads ([`proto::BatchScan::table`]). These are
//! ordinary requests to its replicas, at the same snapshot, so the gateway gets what two calls would have got (RA4).

use std::collections::BTreeMap;

use base::trace::{self, Kind, Recording, SpanGuard, SpanRecord};
use base::{GroupId, Key, NodeId, Timestamp};
use futures::future::join_all;
use proto::{
    BatchAnswer, BatchPage, BatchRequest, BatchResponse, KvError, Reading, Request, Response, ScanRows,
};
use replica::Store;
use tokio::time::Instant;

use super::Peers;
use super::calls::Call;

/// A batch for each of some ranges.
pub type Batches = Vec<(GroupId, BatchRequest)>;
type Answer = Result<BatchResponse, KvError>;

/// Sends batches to replicas of this node.
pub(super) async fn send_here(store: &Store, batches: Batches) -> Vec<Answer> {
    let (node, span) = (store.node(), trace::span(Kind::Request));
    name(&span, &batches, node);
    let reading = join_all(batches.into_iter().map(|(range, batch)| read(store, node, range, batch)));
    trace::scope(span.context(), reading).await
}

/// Sends batches to replicas of another node. If it does not answer, the list is empty.
pub(super) async fn call(peers: &Peers, node: NodeId, batches: Batches) -> Vec<Answer> {
    let mut span = trace::span(Kind::UnansweredCall);
    name(&span, &batches, node);
    let begun = batches.first().and_then(|(_, batch)| batch.read.begun);
    let begun = begun.and_then(|begun| peers.network().shown_since(node, begun.ts));
    let (call, sent) = (Call::batches(batches, begun, span.context().is_some()), Instant::now());
    let called = peers.call_around(node, &call).await;
    let Ok((answers, spans)) = called else { return Vec::new() };
    if let Some(context) = span.context() {
        context.adopt(sent, spans);
    }
    span.set_kind(Kind::Call);
    answers
}

fn name(span: &SpanGuard, batches: &[(GroupId, BatchRequest)], node: NodeId) {
    if let Some((range, _)) = batches.first() {
        span.set_request("Batch", *range, node);
    }
}

async fn read(store: &Store, gateway: NodeId, group: GroupId, batch: BatchRequest) -> Answer {
    match store.send_from(gateway, group, Request::Batch(batch)).await? {
        Response::Batch(response) => Ok(response),
        _ => Err(KvError::Corrupt("unexpected response to a batch".into())),
    }
}

/// Answers [`Call::Batches`].
pub struct BatchService {
    store: Store,
}

impl BatchService {
    /// The service of the node with these replicas.
    pub fn new(store: Store) -> BatchService {
        BatchService { store }
    }

    pub(super) async fn answer(
        &self,
        gateway: NodeId,
        batches: Batches,
        begun: Option<Timestamp>,
        is_traced: bool,
    ) -> (Vec<Answer>, Vec<SpanRecord>) {
        let recording = is_traced.then(|| Recording::begin(&[]));
        let span = recording.as_ref().map(|it| it.context().child(Kind::Request)).unwrap_or_default();
        let mut reads = Vec::with_capacity(batches.len());
        for (range, mut batch) in batches {
            batch.read.begun = begun.map(|ts| Reading { clock: self.store.clock(), ts });
            reads.push(self.read_with_rows(gateway, range, batch));
        }
        let answers = trace::scope(span.context(), join_all(reads)).await;
        drop(span);
        (answers, recording.map(|recording| recording.finish().spans).unwrap_or_default())
    }

    async fn read_with_rows(&self, gateway: NodeId, group: GroupId, batch: BatchRequest) -> Answer {
        let tables: Vec<_> = batch
            .scans
            .iter()
            .flat_map(|scan| std::iter::repeat_n(scan.table.clone(), scan.spans.len()))
            .collect();
        let limits = BatchRequest { keys: Vec::new(), scans: Vec::new(), read: batch.read.clone(), ..batch };
        let mut response = read(&self.store, gateway, group, batch).await?;
        let mut keys = Vec::new();
        for pair in tables.iter().zip(&response.pages) {
            if let (Some(table), BatchAnswer::Clean(BatchPage { rows: ScanRows::Program(entries), .. })) =
                pair
            {
                keys.extend(proto::row_keys(table, entries));
            }
        }
        let led = self.led_here(keys);
        let bytes_max = limits.bytes_max / led.len().max(1) as u64;
        let mut reads = Vec::with_capacity(led.len());
        for (group, keys) in &led {
            let rows = BatchRequest { keys: keys.clone(), bytes_max, ..limits.clone() };
            reads.push(read(&self.store, gateway, *group, rows));
        }
        let answers = join_all(reads).await;
        for ((group, keys), answer) in led.into_iter().zip(answers) {
            // After an error the gateway reads these rows itself.
            let Ok(found) = answer else { continue };
            for (key, value) in keys.into_iter().zip(found.values) {
                if let BatchAnswer::Clean(value) = value {
                    response.rows.push((group, key, value));
                }
            }
        }
        Ok(response)
    }

    /// Those of the keys whose ranges this node leads, by range.
    fn led_here(&self, keys: Vec<Key>) -> BTreeMap<GroupId, Vec<Key>> {
        let mut led: BTreeMap<GroupId, Vec<Key>> = BTreeMap::new();
        for (key, range) in keys.iter().zip(self.store.ranges_of_keys(&keys)) {
            if let Some(range) = range {
                led.entry(range).or_default().push(key.clone());
            }
        }
        led.retain(|range, _| self.store.is_leading(*range));
        led
    }
}
