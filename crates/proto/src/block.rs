//! [`Block`]: sorted keys and values, compressed. A load sends them to ranges, and their logs store them.
//!
//! ```text
//!   block   chunk …
//!   chunk   length of the entries (varint), a zstd frame of the entries
//!   entry   length of the key (varint), key, length of the value (varint), value
//! ```
//!
//! Each chunk is compressed by itself. So writers and readers hold one chunk uncompressed, and work in short steps (A1).

use base::{Key, Span};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::wire::WireError;

/// A negative level is faster, because it leaves out the entropy coding of literals.
const ZSTD_LEVEL: i32 = -1;
/// More than the largest row. It limits what a damaged length can allocate.
const CHUNK_BYTES_MAX: usize = 256 << 20;
/// About what an engine adds to a key and its value: the timestamp and the id of the writer.
const ENTRY_OVERHEAD_BYTES: usize = 32;

base::threshold! {
    /// The keys and values of a load that are compressed together, and checked in one step.
    CHUNK_BYTES: usize = 128 << 10, Bytes "load.chunk_bytes", drawn 64..=(2 << 10);
}

/// At least one key with its value, in ascending order and without duplicates. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// From the first key to the last one.
    pub span: Span,
    /// For [`Chunk::decode`].
    pub chunks: Vec<Bytes>,
    /// About the size of its versions in an engine, before compression.
    pub expanded_bytes: u64,
}

impl Block {
    /// Its size in a message or in the log.
    pub fn byte_len(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }
}

/// Collects the entries of a [`Block`].
#[derive(Default)]
pub struct BlockBuilder {
    first: Option<Key>,
    last: Vec<u8>,
    chunks: Vec<Bytes>,
    compressed_bytes: usize,
    expanded_bytes: usize,
    /// The entries of the next chunk, and their part of `expanded_bytes`.
    open: Vec<u8>,
    open_bytes: usize,
}

impl BlockBuilder {
    /// Adds an entry whose key lies above [`BlockBuilder::last_key`]. Returns whether a chunk was compressed for it.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> bool {
        self.first.get_or_insert_with(|| Key::from(key));
        self.last.clear();
        self.last.extend_from_slice(key);
        for part in [key, value] {
            put_length(&mut self.open, part.len());
            self.open.extend_from_slice(part);
        }
        let bytes = key.len() + value.len() + ENTRY_OVERHEAD_BYTES;
        self.expanded_bytes += bytes;
        self.open_bytes += bytes;
        let is_full = self.open_bytes >= CHUNK_BYTES.get();
        if is_full {
            self.compress();
        }
        is_full
    }

    /// The key of the last entry, if there is one.
    pub fn last_key(&self) -> Option<&[u8]> {
        self.first.is_some().then_some(self.last.as_slice())
    }

    /// The size of the complete chunks.
    pub fn compressed_bytes(&self) -> usize {
        self.compressed_bytes
    }

    /// See [`Block::expanded_bytes`].
    pub fn expanded_bytes(&self) -> u64 {
        self.expanded_bytes as u64
    }

    /// Returns the block, unless it has no entries, and begins the next one.
    pub fn finish(&mut self) -> Option<Block> {
        if !self.open.is_empty() {
            self.compress();
        }
        let done = std::mem::take(self);
        let span = Span::new(done.first?, Key::from(done.last).next());
        Some(Block { span, chunks: done.chunks, expanded_bytes: done.expanded_bytes as u64 })
    }

    fn compress(&mut self) {
        let frame = zstd::bulk::compress(&self.open, ZSTD_LEVEL).expect("the output has room for any input");
        let mut chunk = Vec::with_capacity(prost::length_delimiter_len(self.open.len()) + frame.len());
        put_length(&mut chunk, self.open.len());
        chunk.extend_from_slice(&frame);
        self.compressed_bytes += chunk.len();
        self.chunks.push(chunk.into());
        self.open.clear();
        self.open_bytes = 0;
    }
}

/// The entries of one chunk of a block.
pub struct Chunk(Vec<u8>);

impl Chunk {
    /// Decompresses one of [`Block::chunks`].
    ///
    /// # Errors
    /// If the bytes are not a chunk.
    pub fn decode(mut bytes: &[u8]) -> Result<Chunk, WireError> {
        let length = take_length(&mut bytes).filter(|length| *length <= CHUNK_BYTES_MAX);
        let length = length.ok_or_else(|| malformed("a chunk has an invalid length"))?;
        let entries = zstd::bulk::decompress(bytes, length).ok().filter(|entries| entries.len() == length);
        let entries = entries.ok_or_else(|| malformed("a chunk cannot be decompressed"))?;
        let mut rest = entries.as_slice();
        while !rest.is_empty() {
            take_entry(&mut rest).ok_or_else(|| malformed("an entry is cut off"))?;
        }
        Ok(Chunk(entries))
    }

    /// The keys and values.
    pub fn entries(&self) -> ChunkEntries<'_> {
        ChunkEntries(&self.0)
    }
}

/// The iterator of [`Chunk::entries`].
pub struct ChunkEntries<'a>(&'a [u8]);

impl<'a> Iterator for ChunkEntries<'a> {
    type Item = (&'a [u8], &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        take_entry(&mut self.0)
    }
}

fn put_length(out: &mut Vec<u8>, length: usize) {
    prost::encode_length_delimiter(length, out).expect("writing to a Vec cannot fail");
}

fn take_length(input: &mut &[u8]) -> Option<usize> {
    prost::decode_length_delimiter(input).ok()
}

fn take_part<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_length(input)?;
    base::encoding::take(input, length).ok()
}

fn take_entry<'a>(input: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    Some((take_part(input)?, take_part(input)?))
}

fn malformed(why: &str) -> WireError {
    WireError::Malformed { what: "block of a load", why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_of_several_chunks_has_the_entries_that_were_added() {
        let entries: Vec<(Vec<u8>, Vec<u8>)> =
            (0..3000_u32).map(|n| (n.to_be_bytes().to_vec(), vec![7; n as usize % 200])).collect();
        let mut builder = BlockBuilder::default();
        for (key, value) in &entries {
            builder.add(key, value);
        }
        let block = builder.finish().unwrap();
        assert!(builder.finish().is_none());
        assert!(block.chunks.len() > 1 && block.byte_len() < 60_000);
        assert_eq!(block.span.end, Key::from(entries[2999].0.clone()).next());
        let mut found = Vec::new();
        for chunk in &block.chunks {
            let chunk = Chunk::decode(chunk).unwrap();
            found.extend(chunk.entries().map(|(key, value)| (key.to_vec(), value.to_vec())));
        }
        assert_eq!(found, entries);
    }

    #[test]
    fn a_stored_chunk_is_read_and_a_damaged_one_is_refused() {
        // The frame has one uncompressed block.
        let mut stored = *b"\x05\x28\xb5\x2f\xfd\x20\x05\x29\x00\x00\x01k\x02vw";
        assert!(Chunk::decode(&stored).unwrap().entries().eq([(&b"k"[..], &b"vw"[..])]));
        for end in 0..stored.len() {
            assert!(Chunk::decode(&stored[..end]).is_err(), "cut at {end}");
        }
        stored[12] = 3;
        assert!(Chunk::decode(&stored).is_err());
    }
}
