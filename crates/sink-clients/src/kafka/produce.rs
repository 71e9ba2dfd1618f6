//! The request Produce, and its answer.

use std::collections::BTreeMap;

use bytes::BufMut as _;
use datum::Result;

use super::broker::REQUEST_MAX;
use super::cluster::Partition;
use super::wire::{Fields, malformed, put_bytes, put_string};

/// The request for some encoded batches, which are sorted by their partitions.
pub(super) fn request(batches: &[(&Partition, Vec<u8>)], waits_for_replicas: bool) -> Vec<u8> {
    let mut out: Vec<u8> = Vec::new();
    // No id of a transaction.
    out.put_i16(-1);
    out.put_i16(if waits_for_replicas { -1 } else { 1 });
    // So that the broker's reason arrives before this side gives up.
    out.put_i32(REQUEST_MAX.as_millis() as i32 / 2);
    let topics: Vec<_> = batches.chunk_by(|a, b| a.0.topic == b.0.topic).collect();
    out.put_i32(topics.len() as i32);
    for of_topic in topics {
        put_string(&mut out, &of_topic[0].0.topic);
        out.put_i32(of_topic.len() as i32);
        for (partition, batch) in of_topic {
            out.put_i32(partition.number as i32);
            put_bytes(&mut out, batch);
        }
    }
    out
}

/// The error code that an answer has for each of these partitions.
pub(super) fn codes(answer: &[u8], partitions: &[Partition]) -> Result<Vec<i16>> {
    let mut fields = Fields(answer);
    let mut codes: BTreeMap<Partition, i16> = BTreeMap::new();
    for _ in 0..fields.i32()? {
        let topic = fields.string()?;
        for _ in 0..fields.i32()? {
            let partition = Partition { topic: topic.to_owned(), number: fields.i32()? as usize };
            codes.insert(partition, fields.i16()?);
            // The offset and the time of the batch.
            fields.take(16)?;
        }
    }
    partitions.iter().map(|partition| codes.get(partition).copied().ok_or_else(malformed)).collect()
}
