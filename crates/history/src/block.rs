//! [`Block`]: records of one kind that were written together.
//!
//! ```text
//!   block = ff 00 "hb"  format(1)  is_sealed(1)  first(8)  last(8)  length of the body(4)  body  crc32c(4)
//!   body  = zstd( postcard(Record)… ), or: salt(16)  AES-256-GCM of that
//! ```
//! Numbers are big-endian. Each block stands alone, and a sealed one has a key of its own. So damage costs only the
//! blocks that it touches, and a file can be continued after a torn write.

use std::io;

use security::sealing::{Secret, random};
use zstd::bulk::Decompressor;

use crate::record::Record;

/// The limit of a block's records before compression.
pub(crate) const RAW_BYTES_MAX: usize = 512 << 10;
pub(crate) const HEADER_BYTES: usize = 26;
/// With the format. No text of a user has its first bytes, so the search for the next block finds none inside a record.
const MAGIC: &[u8] = b"\xff\x00hb\x01";
const CRC_BYTES: usize = 4;
const SALT_BYTES: usize = 16;
const ZSTD_LEVEL: i32 = 3;

/// The earliest and the latest moment of some records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub first: i64,
    pub last: i64,
}

impl Period {
    pub const EMPTY: Period = Period { first: i64::MAX, last: i64::MIN };
    pub const ALWAYS: Period = Period { first: i64::MIN, last: i64::MAX };

    pub fn at(moment: i64) -> Period {
        Period { first: moment, last: moment }
    }

    pub fn union(self, other: Period) -> Period {
        Period { first: self.first.min(other.first), last: self.last.max(other.last) }
    }

    fn to_bytes(self) -> Vec<u8> {
        [self.first.to_be_bytes(), self.last.to_be_bytes()].concat()
    }
}

/// A block whose checksum is right.
pub(crate) struct Block<'a> {
    pub period: Period,
    is_sealed: bool,
    body: &'a [u8],
}

impl<'a> Block<'a> {
    /// The block at the start of these bytes, and its size.
    pub fn parse(bytes: &'a [u8]) -> Option<(Block<'a>, usize)> {
        let size = stored_size(bytes)?;
        let (covered, crc) = bytes.get(..size)?.split_last_chunk::<CRC_BYTES>()?;
        if crc32c::crc32c(covered) != u32::from_be_bytes(*crc) {
            return None;
        }
        let (is_sealed, rest) = covered.strip_prefix(MAGIC)?.split_first()?;
        let (first, rest) = rest.split_first_chunk::<8>()?;
        let last = rest.first_chunk::<8>()?;
        let period = Period { first: i64::from_be_bytes(*first), last: i64::from_be_bytes(*last) };
        Some((Block { period, is_sealed: *is_sealed != 0, body: covered.get(HEADER_BYTES..)? }, size))
    }

    /// The compressed records. With keys only a sealed block opens, and without keys only a plain one.
    pub fn open(&self, keys: &[Secret]) -> Option<Vec<u8>> {
        if !self.is_sealed {
            return keys.is_empty().then(|| self.body.to_vec());
        }
        let (salt, sealed) = self.body.split_at_checked(SALT_BYTES)?;
        keys.iter().find_map(|key| {
            let mut body = sealed.to_vec();
            block_key(key, salt).open(0, &self.period.to_bytes(), &mut body).ok()?;
            Some(body)
        })
    }
}

/// The size of the block that begins with this header, if the header is right.
pub(crate) fn stored_size(header: &[u8]) -> Option<usize> {
    let length = header.get(..HEADER_BYTES)?.strip_prefix(MAGIC)?.last_chunk::<4>()?;
    let length = u32::from_be_bytes(*length) as usize;
    (length <= 2 * RAW_BYTES_MAX).then(|| HEADER_BYTES + length + CRC_BYTES)
}

/// The intact blocks of a file, and the number of damaged stretches between them.
pub(crate) fn split(mut file: &[u8]) -> (Vec<Block<'_>>, u64) {
    let (mut blocks, mut damaged, mut is_in_damage) = (Vec::new(), 0, false);
    while !file.is_empty() {
        let size = match Block::parse(file) {
            Some((block, size)) => {
                blocks.push(block);
                is_in_damage = false;
                size
            }
            None => {
                damaged += u64::from(!is_in_damage);
                is_in_damage = true;
                file[1..].iter().position(|byte| *byte == MAGIC[0]).map_or(file.len(), |at| at + 1)
            }
        };
        file = &file[size..];
    }
    (blocks, damaged)
}

/// Compresses encoded records for [`encode`].
pub(crate) fn compress(raw: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(raw, ZSTD_LEVEL)
}

/// The bytes of a block.
pub(crate) fn encode(period: Period, mut body: Vec<u8>, key: Option<&Secret>) -> Vec<u8> {
    let period = period.to_bytes();
    if let Some(key) = key {
        let salt: [u8; SALT_BYTES] = random();
        block_key(key, &salt).seal(0, &period, &mut body);
        body = [&salt[..], &body[..]].concat();
    }
    let mut block = MAGIC.to_vec();
    block.push(u8::from(key.is_some()));
    block.extend(period);
    block.extend((body.len() as u32).to_be_bytes());
    block.extend(body);
    let crc = crc32c::crc32c(&block);
    block.extend(crc.to_be_bytes());
    block
}

fn block_key(store_key: &Secret, salt: &[u8]) -> Secret {
    store_key.derive(salt, "holdfast history")
}

/// Decodes many blocks with the same memory.
pub(crate) struct Decoder<'k> {
    keys: &'k [Secret],
    zstd: Decompressor<'static>,
    raw: Vec<u8>,
}

impl<'k> Decoder<'k> {
    pub fn new(keys: &'k [Secret]) -> io::Result<Decoder<'k>> {
        Ok(Decoder { keys, zstd: Decompressor::new()?, raw: Vec::with_capacity(RAW_BYTES_MAX) })
    }

    /// The records of a block, each with its encoded size.
    pub fn records(&mut self, block: &Block<'_>) -> Option<Vec<(Record, usize)>> {
        self.raw.clear();
        self.zstd.decompress_to_buffer(&block.open(self.keys)?, &mut self.raw).ok()?;
        let (mut rest, mut records) = (&self.raw[..], Vec::new());
        while !rest.is_empty() {
            let (record, after) = postcard::take_from_bytes::<Record>(rest).ok()?;
            records.push((record, rest.len() - after.len()));
            rest = after;
        }
        Some(records)
    }
}
