//! [`Run`]: a part of a write buffer in a temporary file, sorted by key.
//!
//! ```text
//! block = entry… crc32c about 16 KiB; index (first key, offset) and a Bloom filter stay in memory
//!   entry  = key length, key, versions, then for each: number, 0 | 1 value length, value     (varints)
//! ```
//!
//! A file is unlinked as soon as it is open, so it disappears when its run is dropped, even after `kill -9`. If a
//! crash happens between the two calls, the file is removed when the directory is opened the next time.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Key, Span};
use bytes::Bytes;
use smallvec::SmallVec;

use super::{Sequence, Version};
use crate::TempFile;
use crate::TempRoom;
use crate::error::Error;

const SUFFIX: &str = ".spill";
/// Ten bits and seven probes for each key give about one false positive in a hundred.
const BLOOM_BITS: usize = 10;
const BLOOM_PROBES: u32 = 7;

base::threshold! {
    /// The size of a block in the temporary files of a transaction's writes.
    BLOCK_BYTES: usize = 16 << 10, Bytes "spill.write_block_bytes", drawn 64..=(2 << 10);
}

/// The versions of a key, newest first. There is nearly always one.
pub(crate) type Versions = SmallVec<[Version; 1]>;

/// The directory for temporary files of one process.
#[derive(Debug)]
pub struct SpillDir {
    path: PathBuf,
    room: TempRoom,
    next: AtomicU64,
}

impl SpillDir {
    /// Creates the directory if necessary, and removes files that an earlier process has left.
    ///
    /// # Errors
    /// If it cannot be created, listed or emptied.
    pub fn open(path: &Path, room: TempRoom) -> Result<Arc<SpillDir>, Error> {
        let opened = || -> io::Result<()> {
            fs::create_dir_all(path)?;
            for entry in fs::read_dir(path)? {
                let file = entry?.path();
                if file.to_string_lossy().ends_with(SUFFIX) {
                    fs::remove_file(file)?;
                }
            }
            Ok(())
        };
        opened().map_err(io_error)?;
        Ok(Arc::new(SpillDir { path: path.to_path_buf(), room, next: AtomicU64::new(0) }))
    }

    /// Whether the disk has space for more.
    pub(crate) fn has_room(&self) -> bool {
        self.room.is_there()
    }

    pub(crate) fn create(&self) -> io::Result<TempFile> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        self.room.create(&self.path.join(format!("{number}{SUFFIX}")))
    }
}

pub(crate) fn io_error(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Error::DiskFull,
        _ => Error::Io(error.to_string()),
    }
}

pub(crate) fn damaged() -> Error {
    Error::Io("a temporary file is damaged".into())
}

struct Block {
    first: Key,
    offset: u64,
    len: usize,
}

/// A sorted run in a temporary file.
pub(crate) struct Run {
    file: TempFile,
    blocks: Vec<Block>,
    last: Key,
    bloom: Bloom,
    memory_bytes: u64,
}

impl Run {
    /// The size of its index and filter in memory.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    pub fn overlaps(&self, span: &Span) -> bool {
        self.blocks.first().is_some_and(|block| block.first < span.end) && span.start <= self.last
    }

    /// The versions of a key, newest first.
    pub fn get(&self, key: &Key) -> Result<Option<Versions>, Error> {
        if *key > self.last || !self.bloom.may_contain(key) {
            return Ok(None);
        }
        let Some(block) = self.blocks.partition_point(|b| b.first <= *key).checked_sub(1) else {
            return Ok(None);
        };
        let entries = self.read(block)?;
        let found = entries.binary_search_by(|(k, _)| k.cmp(key)).ok();
        Ok(found.and_then(|i| entries.into_iter().nth(i)).map(|(_, versions)| versions))
    }

    pub fn cursor(&self, span: &Span, reverse: bool) -> RunCursor<'_> {
        let low = self.blocks.partition_point(|b| b.first <= span.start).saturating_sub(1);
        let high = self.blocks.partition_point(|b| b.first < span.end);
        RunCursor { run: self, span: span.clone(), low, high, reverse, entries: Vec::new() }
    }

    fn read(&self, block: usize) -> Result<Vec<(Key, Versions)>, Error> {
        let Some(block) = self.blocks.get(block) else { return Ok(Vec::new()) };
        let mut raw = vec![0; block.len];
        self.file.read_exact_at(&mut raw, block.offset).map_err(io_error)?;
        let body = Bytes::from(raw);
        let Some(split) = body.len().checked_sub(4) else { return Err(damaged()) };
        let sum = crc32c::crc32c(&body[..split]).to_le_bytes();
        if body[split..] != sum {
            return Err(damaged());
        }
        entries(&body.slice(..split)).ok_or_else(damaged)
    }
}

/// Walks a run's entries within a span.
pub(crate) struct RunCursor<'a> {
    run: &'a Run,
    span: Span,
    /// Blocks not yet read: `low..high`.
    low: usize,
    high: usize,
    reverse: bool,
    /// Entries of the current block, the next one last.
    entries: Vec<(Key, Versions)>,
}

impl RunCursor<'_> {
    pub fn next(&mut self) -> Result<Option<(Key, Versions)>, Error> {
        loop {
            if let Some(entry) = self.entries.pop() {
                return Ok(Some(entry));
            }
            if self.low >= self.high {
                return Ok(None);
            }
            if self.reverse {
                self.high -= 1;
                self.entries = self.run.read(self.high)?;
            } else {
                self.entries = self.run.read(self.low)?;
                self.entries.reverse();
                self.low += 1;
            }
            let is_within = |(key, _): &(Key, Versions)| self.span.contains(key.as_bytes());
            if !self.entries.first().into_iter().chain(self.entries.last()).all(is_within) {
                self.entries.retain(is_within);
            }
        }
    }
}

/// Writes a run, in key order.
pub(crate) struct RunWriter {
    file: TempFile,
    out: Vec<u8>,
    block: Vec<u8>,
    block_first: Option<Key>,
    offset: u64,
    blocks: Vec<Block>,
    last: Vec<u8>,
    bloom: Bloom,
    memory_bytes: u64,
}

impl RunWriter {
    pub fn create(dir: &SpillDir, keys: usize) -> Result<RunWriter, Error> {
        let file = dir.create().map_err(io_error)?;
        let bloom = Bloom::new(keys);
        Ok(RunWriter {
            file,
            out: Vec::with_capacity(1 << 20),
            block: Vec::with_capacity(BLOCK_BYTES.get() * 2),
            block_first: None,
            offset: 0,
            blocks: Vec::new(),
            last: Vec::new(),
            memory_bytes: bloom.bits.len() as u64 * 8,
            bloom,
        })
    }

    pub fn push(&mut self, key: &Key, versions: &[&Version]) -> Result<(), Error> {
        if self.block_first.is_none() {
            // Copy the key: a slice would keep the memory of the whole row alive.
            self.block_first = Some(Key::from(key.as_bytes()));
        }
        self.bloom.add(key);
        put_varint(&mut self.block, key.as_bytes().len() as u64);
        self.block.extend_from_slice(key.as_bytes());
        put_varint(&mut self.block, versions.len() as u64);
        for version in versions {
            put_varint(&mut self.block, version.seq);
            match &version.value {
                None => self.block.push(0),
                Some(value) => {
                    self.block.push(1);
                    put_varint(&mut self.block, value.len() as u64);
                    self.block.extend_from_slice(value);
                }
            }
        }
        self.last.clear();
        self.last.extend_from_slice(key.as_bytes());
        if self.block.len() >= BLOCK_BYTES.get() {
            self.end_block()?;
        }
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), Error> {
        let Some(first) = self.block_first.take() else { return Ok(()) };
        let sum = crc32c::crc32c(&self.block).to_le_bytes();
        self.block.extend_from_slice(&sum);
        self.memory_bytes += first.as_bytes().len() as u64 + 64;
        self.blocks.push(Block { first, offset: self.offset, len: self.block.len() });
        self.offset += self.block.len() as u64;
        self.out.append(&mut self.block);
        if self.out.len() >= 1 << 20 {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Error> {
        let at = self.offset - self.out.len() as u64;
        self.file.write_all_at(&mut self.out, at).map_err(io_error)?;
        self.out.clear();
        Ok(())
    }

    /// The run; `None` if nothing was pushed.
    pub fn finish(mut self) -> Result<Option<Run>, Error> {
        self.end_block()?;
        self.flush()?;
        if self.blocks.is_empty() {
            return Ok(None);
        }
        Ok(Some(Run {
            file: self.file,
            blocks: self.blocks,
            last: Key::from(self.last),
            bloom: self.bloom,
            memory_bytes: self.memory_bytes,
        }))
    }
}

/// The number of entries in a block without its checksum. Only for tests.
#[doc(hidden)]
pub fn entries_of(body: Bytes) -> Option<usize> {
    entries(&body).map(|entries| entries.len())
}

fn entries(body: &Bytes) -> Option<Vec<(Key, Versions)>> {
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

struct Bloom {
    bits: Vec<u64>,
}

impl Bloom {
    fn new(keys: usize) -> Bloom {
        Bloom { bits: vec![0; (keys * BLOOM_BITS).div_ceil(64).max(1)] }
    }

    fn probes(&self, key: &Key) -> impl Iterator<Item = (usize, u64)> + use<> {
        let count = self.bits.len() as u64 * 64;
        let hash = hash(key.as_bytes());
        let (mut at, step) = (hash, hash.rotate_left(32) | 1);
        (0..BLOOM_PROBES).map(move |_| {
            at = at.wrapping_add(step);
            // Scales the hash to the number of bits, which is faster than a division.
            let bit = ((u128::from(at) * u128::from(count)) >> 64) as u64;
            ((bit / 64) as usize, 1u64 << (bit % 64))
        })
    }

    fn add(&mut self, key: &Key) {
        for (word, bit) in self.probes(key) {
            self.bits[word] |= bit;
        }
    }

    fn may_contain(&self, key: &Key) -> bool {
        self.probes(key).all(|(word, bit)| self.bits[word] & bit != 0)
    }
}

/// A 64-bit hash of bytes: eight bytes at a time, mixed by multiplication.
fn hash(bytes: &[u8]) -> u64 {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64 ^ bytes.len() as u64;
    for chunk in bytes.chunks(8) {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        state = (state ^ u64::from_le_bytes(word)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        state ^= state >> 32;
    }
    state
}
