//! [`Producer`]: an idempotent producer for Kafka. Decision 0029 says why it is not a library.
//!
//! ```text
//!   a call ──► a queue for each partition ──► rounds: one request to each leader, with one batch of each queue
//! ```
//! A partition has at most one batch in flight, so its records stay in order. The queues outlast an error: when the job
//! repeats the call, only the batches without an acknowledgement are sent again, with the same numbers (F7).

mod broker;
mod cluster;
mod codes;
mod metadata;
mod produce;
mod records;
mod sasl;
mod sequences;
mod wire;

use std::collections::{BTreeMap, BTreeSet};

use base::Timestamp;
use changefeeds::{Batch, Refusal, Sink};
use datum::{Error, Result};
use futures::future::BoxFuture;

use self::broker::{Api, Broker};
use self::cluster::{Cluster, Partition};
use self::records::{Record, partition_of};
use self::sequences::Sequences;
use crate::batch_limit::BatchLimit;
use crate::dialer::Dialer;

/// The key of resolved timestamps in a compacted topic, which takes no record without one. Keys of rows are arrays.
const RESOLVED_KEY: &[u8] = b"\"resolved\"";

/// The sink of `kafka://`.
pub(crate) struct Producer {
    dialer: Dialer,
    cluster: Cluster,
    sequences: Sequences,
    limit: BatchLimit,
    /// What is left of the current call. No queue is empty.
    queues: BTreeMap<Partition, Queue>,
    /// The partitions that have refused a record without a key.
    compacted: BTreeSet<Partition>,
}

/// The records that a partition has not acknowledged.
#[derive(Default)]
struct Queue {
    /// Their places in the call.
    places: Vec<usize>,
    /// So many of them form the batch that was sent last. A broker recognises a repeat only if it has the same length.
    sent: Option<usize>,
}

impl Producer {
    pub async fn open(dialer: Dialer) -> Result<Producer> {
        let cluster = Cluster::connect(&dialer).await?;
        // A leader that acknowledges alone may lose batches, and its successor would then refuse the next number.
        let sequences = Sequences::new(dialer.remote.options.waits_for_replicas);
        Ok(Producer {
            dialer,
            cluster,
            sequences,
            limit: BatchLimit::default(),
            queues: BTreeMap::new(),
            compacted: BTreeSet::new(),
        })
    }

    async fn produce(&mut self, records: &[Record<'_>]) -> Result<()> {
        // After an error the leaders may have changed.
        if !self.queues.is_empty() || self.cluster.is_old() {
            self.cluster.refresh(&self.dialer).await?;
        }
        if self.queues.is_empty() {
            self.queues = self.distribute(records)?;
        }
        while !self.queues.is_empty() {
            self.round(records).await?;
        }
        Ok(())
    }

    /// A record without a key goes to all partitions of its topic.
    fn distribute(&self, records: &[Record<'_>]) -> Result<BTreeMap<Partition, Queue>> {
        let mut queues: BTreeMap<Partition, Queue> = BTreeMap::new();
        for (place, record) in records.iter().enumerate() {
            let count = self.cluster.partition_count(record.topic)?;
            let numbers = match record.key.map(|key| partition_of(key, count)) {
                Some(number) => number..number + 1,
                None => 0..count,
            };
            for number in numbers {
                queues
                    .entry(Partition { topic: record.topic.to_owned(), number })
                    .or_default()
                    .places
                    .push(place);
            }
        }
        Ok(queues)
    }

    /// Sends one batch of each queue. An error of one partition or broker does not keep the others from their turn.
    async fn round(&mut self, records: &[Record<'_>]) -> Result<()> {
        let mut errors: Vec<Error> = Vec::new();
        let mut by_leader: BTreeMap<i32, Vec<Partition>> = BTreeMap::new();
        for partition in self.queues.keys() {
            match self.cluster.leader(partition) {
                Some(id @ 0..) => by_leader.entry(id).or_default().push(partition.clone()),
                _ => errors.push(codes::error(
                    codes::LEADER_NOT_AVAILABLE,
                    &format!("Kafka cannot write {partition}"),
                )),
            }
        }
        let mut waiting = Vec::new();
        for (id, partitions) in by_leader {
            match self.request(id, &partitions, records).await {
                Ok(broker) => waiting.push((id, broker, partitions)),
                Err(error) => errors.push(error),
            }
        }
        for (id, mut broker, partitions) in waiting {
            let answer = broker.receive().await;
            match answer.and_then(|answer| produce::codes(&answer, &partitions)) {
                Ok(codes) => {
                    self.cluster.put_back(id, broker);
                    for (partition, code) in partitions.iter().zip(codes) {
                        errors.extend(self.settle(partition, code, records).err());
                    }
                }
                Err(error) => errors.push(error),
            }
        }
        self.queues.retain(|_, queue| !queue.places.is_empty());
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Sends a leader the next batches of its partitions. Returns the connection on which the answer will come.
    async fn request(
        &mut self,
        leader: i32,
        partitions: &[Partition],
        records: &[Record<'_>],
    ) -> Result<Broker> {
        let mut broker = self.cluster.take(leader, &self.dialer).await?;
        let now_ms = (self.dialer.env.clock().wall() / 1_000_000) as i64;
        let mut batches = Vec::new();
        for partition in partitions {
            let sequence = self.sequences.next(partition, &mut broker).await?;
            let batch = self.next_batch(partition, records);
            batches.push((
                partition,
                records::batch(&batch, sequence, now_ms, self.dialer.remote.options.compresses)?,
            ));
        }
        let request = produce::request(&batches, self.dialer.remote.options.waits_for_replicas);
        broker.send(Api::Produce, &request).await?;
        Ok(broker)
    }

    /// The same records until they are acknowledged or divided.
    fn next_batch<'a>(&mut self, partition: &Partition, records: &[Record<'a>]) -> Vec<Record<'a>> {
        let Some(queue) = self.queues.get_mut(partition) else { return Vec::new() };
        let queued = queue.places.iter().map(|place| records[*place]);
        let count = queue.sent.unwrap_or_else(|| self.limit.count(queued.clone().map(|it| it.bytes())));
        queue.sent = Some(count);
        let default_key = self.compacted.contains(partition).then_some(RESOLVED_KEY);
        queued.take(count).map(|record| Record { key: record.key.or(default_key), ..record }).collect()
    }

    /// Acts on a partition's answer. `Ok` if the next round can follow at once.
    fn settle(&mut self, partition: &Partition, code: i16, records: &[Record<'_>]) -> Result<()> {
        let batch = self.next_batch(partition, records);
        let Some(queue) = self.queues.get_mut(partition) else { return Ok(()) };
        let bytes: usize = batch.iter().map(Record::bytes).sum();
        let is_numbered = self.sequences.is_numbered(partition);
        let refused = |what: &str| codes::error(code, &format!("Kafka has refused {what} for {partition}"));
        match code {
            codes::NONE | codes::DUPLICATE_SEQUENCE_NUMBER => {
                queue.places.drain(..batch.len());
                queue.sent = None;
                self.sequences.advance(partition, batch.len());
            }
            codes::UNKNOWN_PRODUCER_ID
            | codes::OUT_OF_ORDER_SEQUENCE_NUMBER
            | codes::INVALID_PRODUCER_EPOCH
                if is_numbered =>
            {
                self.sequences.restart(partition);
                return Err(refused("the records"));
            }
            codes::CLUSTER_AUTHORIZATION_FAILED | codes::UNSUPPORTED_FOR_MESSAGE_FORMAT if is_numbered => {
                self.sequences.turn_off(partition);
            }
            // Old brokers call such a record corrupt.
            codes::INVALID_RECORD | codes::CORRUPT_MESSAGE if batch.iter().any(|it| it.key.is_none()) => {
                self.compacted.insert(partition.clone());
            }
            _ => match codes::refusal(code) {
                None | Some(Refusal::Access) => return Err(refused("the records")),
                Some(_) if batch.len() == 1 => return Err(refused(&format!("a message with {bytes} bytes"))),
                Some(Refusal::Content) => queue.sent = Some(batch.len() / 2),
                Some(Refusal::TooLarge) => {
                    self.limit.halve(bytes);
                    queue.sent = None;
                }
            },
        }
        Ok(())
    }
}

impl Sink for Producer {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        let records: Vec<Record<'a>> = batch
            .messages
            .iter()
            .map(|it| Record { topic: &it.topic, key: Some(it.key.as_slice()), value: it.value.as_deref() })
            .collect();
        Box::pin(async move { self.produce(&records).await })
    }

    fn resolve<'a>(&'a mut self, _: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let topics = self.dialer.remote.topics.clone();
            let records: Vec<Record<'_>> =
                topics.iter().map(|topic| Record { topic, key: None, value: Some(value) }).collect();
            self.produce(&records).await
        })
    }

    /// Not if a topic was created anew with fewer partitions.
    fn can_resume(&self) -> bool {
        self.queues.keys().all(|partition| self.cluster.leader(partition).is_some())
    }
}
