//! The inside of a data file: blocks of entries, and their index.
//!
//! ```text
//!   file    block … index                        each is compressed with zstd, and then sealed if there is a key
//!   block   entry …                              keys ascend; the versions of a key are newest first
//!   entry   wall · logical · key length · value length + 1, or 0 · key · value      numbers are LEB128
//! ```
//! The manifest has the hash of the index, and the index has the hash of each block. So any part can be read alone.

use base::{Key, Timestamp};
use bytes::Bytes;
use security::sealing::{Secret, sha256};
use serde::{Deserialize, Serialize};

/// Faster than the default, and nearly as small for rows.
const ZSTD_LEVEL: i32 = 1;
/// Nothing is larger before compression, and no block has more entries. They bound the memory that a forged file takes.
const RAW_BYTES_MAX: u64 = 128 << 20;
const ENTRIES_MAX: usize = 1 << 18;
/// The nonce of an index. That of a block is its number.
pub(crate) const INDEX_NONCE: u64 = u64::MAX;

/// A version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key.
    pub key: Key,
    /// When it was written. [`Timestamp::ZERO`] for a value that a scan has found.
    pub commit_ts: Timestamp,
    /// `None` if the key was deleted.
    pub value: Option<Bytes>,
}

/// A block or an index as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Section {
    pub bytes: u64,
    pub raw_bytes: u64,
    pub hash: [u8; 32],
}

/// A row of the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct BlockRef {
    pub section: Section,
    pub first: Key,
    pub last: Key,
}

pub(crate) fn compress(raw: &[u8]) -> Vec<u8> {
    zstd::bulk::compress(raw, ZSTD_LEVEL).expect("the output has room for any input")
}

pub(crate) fn decompress(packed: &[u8], raw_bytes: u64) -> Option<Vec<u8>> {
    let raw_bytes = usize::try_from(raw_bytes).ok().filter(|_| raw_bytes <= RAW_BYTES_MAX)?;
    zstd::bulk::decompress(packed, raw_bytes).ok().filter(|raw| raw.len() == raw_bytes)
}

impl Section {
    /// Appends a section to a file.
    pub fn write(raw: &[u8], key: Option<&Secret>, nonce: u64, file: &mut Vec<u8>) -> Section {
        let mut packed = compress(raw);
        if let Some(key) = key {
            key.seal(nonce, &[], &mut packed);
        }
        file.extend_from_slice(&packed);
        Section { bytes: packed.len() as u64, raw_bytes: raw.len() as u64, hash: sha256(&packed) }
    }

    /// The inverse of [`Section::write`], or what is wrong.
    pub fn read(&self, stored: &[u8], key: Option<&Secret>, nonce: u64) -> Result<Bytes, &'static str> {
        if sha256(stored) != self.hash {
            return Err("has a wrong checksum");
        }
        let mut opened = Vec::new();
        if let Some(key) = key {
            opened.extend_from_slice(stored);
            key.open(nonce, &[], &mut opened).map_err(|_| "cannot be decrypted")?;
        }
        let raw = decompress(if key.is_some() { &opened } else { stored }, self.raw_bytes);
        raw.map(Bytes::from).ok_or("cannot be decompressed")
    }
}

impl Entry {
    /// Its size before compression, without the numbers.
    pub fn bytes(&self) -> usize {
        self.key.as_bytes().len() + self.value.as_ref().map_or(0, Bytes::len)
    }

    pub(crate) fn write(&self, block: &mut Vec<u8>) {
        let (key, value) = (self.key.as_bytes(), self.value.as_deref());
        let value_length = value.map_or(0, |value| value.len() as u64 + 1);
        for mut number in [self.commit_ts.wall, self.commit_ts.logical.into(), key.len() as u64, value_length]
        {
            while number >= 0x80 {
                block.push(number as u8 | 0x80);
                number >>= 7;
            }
            block.push(number as u8);
        }
        block.extend_from_slice(key);
        block.extend_from_slice(value.unwrap_or_default());
    }

    /// Whether it may stand directly before `next` in a run.
    pub(crate) fn precedes(&self, next: &Entry) -> bool {
        (&self.key, next.commit_ts) < (&next.key, self.commit_ts)
    }
}

/// The entries of a block. They share its memory. `None` if it is malformed.
pub(crate) fn entries(block: &Bytes) -> Option<Vec<Entry>> {
    let (mut rest, mut entries) = (&block[..], Vec::new());
    while !rest.is_empty() {
        let commit_ts = Timestamp::new(number(&mut rest)?, u32::try_from(number(&mut rest)?).ok()?);
        let (key_length, value_length) = (number(&mut rest)?, number(&mut rest)?);
        let mut take = |length: u64| {
            let taken;
            (taken, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
            Some(block.slice_ref(taken))
        };
        let key = Key::from(take(key_length)?);
        let value = if value_length == 0 { None } else { Some(take(value_length - 1)?) };
        let entry = Entry { key, commit_ts, value };
        if entries.len() == ENTRIES_MAX || entries.last().is_some_and(|last: &Entry| !last.precedes(&entry)) {
            return None;
        }
        entries.push(entry);
    }
    Some(entries)
}

fn number(rest: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *rest.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_that_is_cut_or_not_sorted_is_refused() {
        let entry = |key: &'static [u8], wall, value: Option<&'static [u8]>| Entry {
            key: Key::from(key),
            commit_ts: Timestamp::new(wall, 3),
            value: value.map(Bytes::from_static),
        };
        let all = [entry(b"a", u64::MAX, None), entry(b"a", 1, Some(b"")), entry(b"b", 5, Some(&[7; 300]))];
        let block_of = |entries: &[&Entry]| {
            let mut block = Vec::new();
            entries.iter().for_each(|entry| entry.write(&mut block));
            Bytes::from(block)
        };
        let block = block_of(&all.each_ref());
        assert_eq!(entries(&block).unwrap(), all);
        let whole = (0..block.len()).filter(|length| entries(&block.slice(..*length)).is_some()).count();
        assert_eq!(whole, 3, "only a cut between two entries");
        assert_eq!(entries(&block_of(&[&all[1], &all[0]])), None);
        assert_eq!(entries(&block_of(&[&all[2], &all[2]])), None);
    }
}
