//! [`Segment`]: a few megabytes of a sorted run, with their index and their filter.
//!
//! ```text
//!   segment = block… index filter
//!   block   = entry… crc32c                                                                    about 16 KiB
//!   entry   = key length, key, versions, then for each: number, 0 | 1 value length, value      (varints)
//!   index   = for each block: length of its first key, that key, its size; then crc32c
//! ```
//! Only the first and the last key are always in memory. The index and the filter are cached when a lookup needs them
//! and the cache has room. So the rows of a load in key order, which no lookup meets, need almost no memory.

use std::sync::{Arc, OnceLock};

use base::Key;
use base::memory::Reservation;
use bytes::Bytes;

use super::filter::{self, LINE_BYTES};
use super::run::{RunFile, Versions, damaged};
use super::{Sequence, Version};
use crate::error::Error;

base::threshold! {
    /// The size of a block in the temporary files of a transaction's writes.
    BLOCK_BYTES: usize = 16 << 10, Bytes "spill.write_block_bytes", drawn 64..=(2 << 10);
    /// The bytes of a transaction's temporary file that share an index and a filter.
    SEGMENT_BYTES: usize = 4 << 20, Bytes "spill.write_segment_bytes", drawn (2 << 10)..=(32 << 10);
}

/// A part of a run. It is never empty, and never changes.
pub(super) struct Segment {
    pub first: Key,
    pub last: Key,
    file: Arc<RunFile>,
    offset: u64,
    index_offset: u64,
    filter_offset: u64,
    filter_lines: usize,
    index: OnceLock<(Arc<[Block]>, Reservation)>,
    filter: OnceLock<(Vec<u8>, Reservation)>,
}

/// An entry of a segment's index.
pub(super) struct Block {
    pub first: Key,
    offset: u64,
    len: usize,
}

impl Segment {
    /// Its size in memory, without what is cached.
    pub fn memory_bytes(&self) -> u64 {
        (size_of::<Segment>() + self.first.as_bytes().len() + self.last.as_bytes().len()) as u64
    }

    /// The versions of a key that has this [`filter::hash`].
    pub fn get(&self, key: &Key, hash: u64) -> Result<Option<Versions>, Error> {
        if !self.may_contain(hash)? {
            return Ok(None);
        }
        let blocks = self.blocks(true)?;
        let Some(block) = blocks[..blocks.partition_point(|block| block.first <= *key)].last() else {
            return Ok(None);
        };
        let body = self.read_checked(block.offset, block.len)?;
        let mut at = 0;
        while at < body.len() {
            let (found, versions) = decode(&body, &mut at).ok_or_else(damaged)?;
            if found >= *key {
                return Ok((found == *key).then_some(versions));
            }
        }
        Ok(None)
    }

    /// Its index. A reader that passes through the segment once does not let it be cached.
    pub fn blocks(&self, may_cache: bool) -> Result<Arc<[Block]>, Error> {
        if let Some((blocks, _)) = self.index.get() {
            return Ok(blocks.clone());
        }
        let body = self.read_checked(self.index_offset, (self.filter_offset - self.index_offset) as usize)?;
        let mut blocks = Vec::new();
        let mut offset = self.offset;
        let mut at = 0;
        while at < body.len() {
            let first = Key::from(take_slice(&body, &mut at).ok_or_else(damaged)?);
            let len = take_varint(&body, &mut at).ok_or_else(damaged)?;
            blocks.push(Block { first, offset, len: len as usize });
            offset += len;
        }
        let blocks: Arc<[Block]> = blocks.into();
        if may_cache && let Some(memory) = self.file.reserve_cache(body.len() + size_of_val(&*blocks)) {
            self.index.get_or_init(|| (blocks.clone(), memory));
        }
        Ok(blocks)
    }

    /// The entries of a block.
    pub fn read(&self, block: &Block) -> Result<Vec<(Key, Versions)>, Error> {
        entries(&self.read_checked(block.offset, block.len)?).ok_or_else(damaged)
    }

    /// Gives its space back to the file system.
    pub fn free(self) {
        self.file.free(self.offset..self.filter_offset + (self.filter_lines * LINE_BYTES) as u64);
    }

    fn may_contain(&self, hash: u64) -> Result<bool, Error> {
        let filter_bytes = self.filter_lines * LINE_BYTES;
        if self.filter.get().is_none()
            && let Some(memory) = self.file.reserve_cache(filter_bytes)
        {
            let lines = self.file.read(self.filter_offset, filter_bytes)?;
            if !lines.chunks(LINE_BYTES).all(has_checksum) {
                return Err(damaged());
            }
            self.filter.get_or_init(|| (lines, memory));
        }
        let line = filter::line_offset(hash, self.filter_lines);
        Ok(match self.filter.get() {
            Some((lines, _)) => filter::may_contain(&lines[line..], hash),
            None => {
                filter::may_contain(&self.read_checked(self.filter_offset + line as u64, LINE_BYTES)?, hash)
            }
        })
    }

    /// Reads bytes that end with their checksum, and returns them without it.
    fn read_checked(&self, offset: u64, len: usize) -> Result<Bytes, Error> {
        let mut bytes = self.file.read(offset, len)?;
        if !has_checksum(&bytes) {
            return Err(damaged());
        }
        bytes.truncate(len - 4);
        Ok(Bytes::from(bytes))
    }
}

/// Collects one segment after the other in memory.
#[derive(Default)]
pub(super) struct SegmentWriter {
    out: Vec<u8>,
    /// Where the unfinished block begins in `out`.
    block_start: usize,
    index: Vec<u8>,
    hashes: Vec<u64>,
    first: Option<Key>,
    last: Vec<u8>,
}

impl SegmentWriter {
    /// Adds a key above all earlier ones. Returns the size of its entry.
    pub fn push(&mut self, key: &[u8], versions: &[&Version]) -> usize {
        let start = self.out.len();
        if start == self.block_start {
            self.first.get_or_insert_with(|| Key::from(key));
            put_slice(&mut self.index, key);
        }
        self.hashes.push(filter::hash(key));
        put_slice(&mut self.out, key);
        put_varint(&mut self.out, versions.len() as u64);
        for version in versions {
            put_varint(&mut self.out, version.seq);
            self.out.push(u8::from(version.value.is_some()));
            if let Some(value) = &version.value {
                put_slice(&mut self.out, value);
            }
        }
        self.last.clear();
        self.last.extend_from_slice(key);
        if self.out.len() - self.block_start >= BLOCK_BYTES.get() {
            self.end_block();
        }
        self.out.len() - start
    }

    /// Whether the segment should end.
    pub fn is_full(&self) -> bool {
        self.block_start >= SEGMENT_BYTES.get()
    }

    /// Writes the segment, if it has a key, and begins the next one. After an error the writer must be dropped.
    pub fn finish(&mut self, file: &Arc<RunFile>) -> Result<Option<Segment>, Error> {
        let Some(first) = self.first.take() else { return Ok(None) };
        self.end_block();
        let index_start = self.out.len();
        self.out.append(&mut self.index);
        put_checksum(&mut self.out, index_start);
        let filter_start = self.out.len();
        let filter_lines = filter::append(&self.hashes, &mut self.out);
        let offset = file.append(&mut self.out)?;
        self.out.clear();
        self.hashes.clear();
        self.block_start = 0;
        Ok(Some(Segment {
            first,
            last: Key::from(self.last.as_slice()),
            file: file.clone(),
            offset,
            index_offset: offset + index_start as u64,
            filter_offset: offset + filter_start as u64,
            filter_lines,
            index: OnceLock::new(),
            filter: OnceLock::new(),
        }))
    }

    fn end_block(&mut self) {
        if self.out.len() > self.block_start {
            put_checksum(&mut self.out, self.block_start);
            put_varint(&mut self.index, (self.out.len() - self.block_start) as u64);
            self.block_start = self.out.len();
        }
    }
}

fn put_checksum(out: &mut Vec<u8>, start: usize) {
    let sum = crc32c::crc32c(&out[start..]);
    out.extend_from_slice(&sum.to_le_bytes());
}

fn has_checksum(bytes: &[u8]) -> bool {
    bytes.split_last_chunk::<4>().is_some_and(|(body, sum)| crc32c::crc32c(body).to_le_bytes() == *sum)
}

fn put_slice(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// The entries of a block without its checksum.
pub(super) fn entries(body: &Bytes) -> Option<Vec<(Key, Versions)>> {
    let mut at = 0;
    let mut entries = Vec::with_capacity(128);
    while at < body.len() {
        entries.push(decode(body, &mut at)?);
    }
    Some(entries)
}

fn decode(body: &Bytes, at: &mut usize) -> Option<(Key, Versions)> {
    let key = Key::from(take_slice(body, at)?);
    let count = usize::try_from(take_varint(body, at)?).ok()?;
    let mut versions = Versions::new();
    for _ in 0..count {
        let seq: Sequence = take_varint(body, at)?;
        let tag = *body.get(*at)?;
        *at += 1;
        let value = match tag {
            0 => None,
            1 => Some(take_slice(body, at)?),
            _ => return None,
        };
        versions.push(Version { seq, value });
    }
    Some((key, versions))
}

fn take_slice(body: &Bytes, at: &mut usize) -> Option<Bytes> {
    let len = usize::try_from(take_varint(body, at)?).ok()?;
    let end = at.checked_add(len).filter(|end| *end <= body.len())?;
    let slice = body.slice(*at..end);
    *at = end;
    Some(slice)
}

fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn take_varint(body: &Bytes, at: &mut usize) -> Option<u64> {
    let mut value = 0u64;
    for shift in (0..64).step_by(7) {
        let byte = *body.get(*at)?;
        *at += 1;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}
