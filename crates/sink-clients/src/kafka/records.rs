//! Kafka's batches of records, in format 2, and the partition of a key.

use std::io::Write as _;

use bytes::BufMut as _;
use datum::{Error, Result};
use flate2::Compression;
use flate2::write::GzEncoder;

use super::sequences::Sequence;

/// With its head, a batch must fit a length of 31 bits.
const RECORDS_BYTES_MAX: usize = 1 << 30;

/// A record without headers.
#[derive(Clone, Copy)]
pub(super) struct Record<'a> {
    pub topic: &'a str,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
}

impl Record<'_> {
    pub fn bytes(&self) -> usize {
        self.key.unwrap_or_default().len() + self.value.unwrap_or_default().len()
    }
}

/// The partition that Java's producer chooses.
pub(super) fn partition_of(key: &[u8], partitions: usize) -> usize {
    (murmur2(key) & 0x7fff_ffff) as usize % partitions
}

fn murmur2(key: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let (words, tail) = key.as_chunks::<4>();
    let mut hash = SEED ^ key.len() as u32;
    for word in words {
        let mixed = u32::from_le_bytes(*word).wrapping_mul(FACTOR);
        hash = hash.wrapping_mul(FACTOR) ^ (mixed ^ (mixed >> 24)).wrapping_mul(FACTOR);
    }
    if !tail.is_empty() {
        let word = tail.iter().rev().fold(0u32, |word, byte| (word << 8) | u32::from(*byte));
        hash = (hash ^ word).wrapping_mul(FACTOR);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    hash ^ (hash >> 15)
}

/// A batch of at least one record. All have the same time.
pub(super) fn batch(
    records: &[Record<'_>],
    sequence: Sequence,
    time_ms: i64,
    compresses: bool,
) -> Result<Vec<u8>> {
    let (mut all, mut one) = (Vec::<u8>::new(), Vec::<u8>::new());
    for (at, record) in records.iter().enumerate() {
        // Its attributes, and the difference of its time.
        one.put_slice(&[0, 0]);
        put_varint(&mut one, at as i64);
        for part in [record.key, record.value] {
            put_varint(&mut one, part.map_or(-1, |bytes| bytes.len() as i64));
            one.put_slice(part.unwrap_or_default());
        }
        // The number of its headers.
        one.put_u8(0);
        put_varint(&mut all, one.len() as i64);
        all.append(&mut one);
    }
    if all.len() > RECORDS_BYTES_MAX {
        return Err(Error::new(
            datum::error::sqlstate::PROGRAM_LIMIT_EXCEEDED,
            "a message is too large for Kafka",
        ));
    }
    if compresses {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        all = encoder
            .write_all(&all)
            .and_then(|()| encoder.finish())
            .map_err(|error| Error::internal(error.to_string()))?;
    }
    // The part that the checksum covers.
    let mut checked: Vec<u8> = Vec::with_capacity(40 + all.len());
    checked.put_i16(i16::from(compresses));
    checked.put_i32(records.len() as i32 - 1);
    checked.put_i64(time_ms);
    checked.put_i64(time_ms);
    checked.put_i64(sequence.producer_id);
    checked.put_i16(sequence.epoch);
    checked.put_i32(sequence.next);
    checked.put_i32(records.len() as i32);
    checked.put_slice(&all);
    let mut out: Vec<u8> = Vec::with_capacity(21 + checked.len());
    // The broker sets the offset, and the epoch behind the length.
    out.put_i64(0);
    out.put_i32(9 + checked.len() as i32);
    out.put_i32(-1);
    out.put_u8(2);
    out.put_u32(crc32c::crc32c(&checked));
    out.put_slice(&checked);
    Ok(out)
}

/// Seven bits in each byte, the lowest first, with the sign in the lowest bit.
fn put_varint(out: &mut Vec<u8>, value: i64) {
    let mut rest = ((value << 1) ^ (value >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_that_of_java() {
        for (key, hash) in [
            ("21", -973_932_308),
            ("abc", 479_470_107),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
        ] {
            assert_eq!(murmur2(key.as_bytes()) as i32, hash, "{key}");
        }
    }
}
