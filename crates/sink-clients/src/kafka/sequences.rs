//! [`Sequences`]: the numbers by which a broker recognises a batch that it has already stored.
//!
//! A partition's number advances only with an acknowledgement, so a repeated batch has the same one (F7).

use std::collections::BTreeMap;

use bytes::BufMut as _;
use datum::Result;

use super::broker::{Api, Broker};
use super::cluster::Partition;
use super::codes;
use super::wire::Fields;

/// The identity of a producer, and the number of its next record in one partition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Sequence {
    pub producer_id: i64,
    pub epoch: i16,
    pub next: i32,
}

/// What a producer sends that is not idempotent.
const UNNUMBERED: Sequence = Sequence { producer_id: -1, epoch: -1, next: -1 };

pub(super) struct Sequences {
    /// What a partition begins with. `None` until a broker has given an id.
    first: Option<Sequence>,
    partitions: BTreeMap<Partition, Sequence>,
}

impl Sequences {
    pub fn new(is_idempotent: bool) -> Sequences {
        Sequences { first: (!is_idempotent).then_some(UNNUMBERED), partitions: BTreeMap::new() }
    }

    /// The sequence of a partition's next batch. If that needs a new id, it asks this broker.
    pub async fn next(&mut self, partition: &Partition, broker: &mut Broker) -> Result<Sequence> {
        if let Some(sequence) = self.partitions.get(partition) {
            return Ok(*sequence);
        }
        let first = match self.first {
            Some(first) => first,
            None => register(broker).await?,
        };
        self.first = Some(first);
        self.partitions.insert(partition.clone(), first);
        Ok(first)
    }

    pub fn is_numbered(&self, partition: &Partition) -> bool {
        self.partitions.get(partition).is_some_and(|sequence| *sequence != UNNUMBERED)
    }

    pub fn advance(&mut self, partition: &Partition, records: usize) {
        if let Some(sequence) = self.partitions.get_mut(partition).filter(|it| **it != UNNUMBERED) {
            // After the greatest number comes 0.
            sequence.next = sequence.next.wrapping_add(records as i32) & i32::MAX;
        }
    }

    /// Gives a new id to a partition whose broker has forgotten the old one. The other partitions keep theirs, because
    /// they may have batches to repeat.
    pub fn restart(&mut self, partition: &Partition) {
        self.partitions.remove(partition);
        self.first = None;
    }

    /// For a partition that takes no numbered batches.
    pub fn turn_off(&mut self, partition: &Partition) {
        self.partitions.insert(partition.clone(), UNNUMBERED);
    }
}

async fn register(broker: &mut Broker) -> Result<Sequence> {
    if !broker.supports(Api::InitProducerId).await? {
        return Ok(UNNUMBERED);
    }
    let mut request: Vec<u8> = Vec::new();
    // No id of a transaction, so its timeout has no meaning.
    request.put_i16(-1);
    request.put_i32(i32::MAX);
    let answer = broker.call(Api::InitProducerId, &request).await?;
    let mut fields = Fields(&answer);
    // The time for which it was throttled.
    fields.i32()?;
    match fields.i16()? {
        codes::NONE => Ok(Sequence { producer_id: fields.i64()?, epoch: fields.i16()?, next: 0 }),
        // Old brokers want a permission of its own for this, which the user of a feed may lack.
        codes::CLUSTER_AUTHORIZATION_FAILED | codes::UNSUPPORTED_VERSION => Ok(UNNUMBERED),
        code => Err(codes::error(code, "Kafka has given the producer no id")),
    }
}
