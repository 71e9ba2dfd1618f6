//! Checksums of the data of a replica, chunk by chunk.
//!
//! The data are those that a snapshot would send: the state of the range, versions and intents, transaction records,
//! and marks of intents. Equal replicas have equal chunks. Nodes of different versions compare these checksums, so the
//! hash function, the order of the entries and the limits of a chunk must never change.

use std::hash::Hasher as _;

use base::Key;
use proto::RangeDescriptor;
use serde::{Deserialize, Serialize};
use siphasher::sip128::{Hasher128 as _, SipHasher13};
use storage::keys::{self, Beside, RangeState, Suffix};
use storage::{CursorOptions, Error, Snapshot};

use crate::raft::{DataSpan, range_spans};

/// A chunk ends after this many bytes, or after [`CHUNK_ENTRIES`].
const CHUNK_BYTES: u64 = 512 << 10;
const CHUNK_ENTRIES: usize = 8192;

/// State that belongs to one replica and not to its range.
const PRIVATE: [RangeState; 4] =
    [RangeState::Replication, RangeState::Overtaken, RangeState::Removed, RangeState::Quarantined];

/// The position of an entry in the data of a range. The default is before the first entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// See [`DataSpan::part`].
    part: u8,
    /// The key in the engine.
    key: Vec<u8>,
}

/// The checksum of consecutive entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    /// Of their keys and values.
    pub checksum: u128,
    /// Their size.
    pub bytes: u64,
    /// Where the next chunk begins; `None` after the last one.
    pub next: Option<Position>,
    /// The checksum of each entry, if it was requested.
    pub entries: Vec<(Position, u128)>,
}

/// Why a replica has no checksum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckError {
    /// Its files are damaged.
    Unreadable(String),
    /// The cause says nothing about its data.
    Unknown(String),
}

impl From<Error> for CheckError {
    fn from(error: Error) -> CheckError {
        match error {
            Error::Corrupt(why) => CheckError::Unreadable(why),
            other => CheckError::Unknown(other.to_string()),
        }
    }
}

impl Chunk {
    /// One checksum for all chunks of a replica.
    pub fn total(chunks: &[Chunk]) -> u128 {
        let mut hasher = SipHasher13::new();
        chunks.iter().for_each(|chunk| hasher.write(&chunk.checksum.to_le_bytes()));
        hasher.finish128().as_u128()
    }
}

impl Position {
    /// What is stored here, for people, and its user key if it has one. Only the key contains values of rows.
    pub fn describe(&self) -> (String, Option<Key>) {
        let version = || {
            let (prefix, suffix) = keys::split_mvcc(&self.key).ok()?;
            let mut key = Vec::new();
            keys::decode_mvcc_prefix(prefix, &mut key).ok()?;
            let what = match suffix {
                Suffix::Intent => "the intent".to_owned(),
                Suffix::Version(at) => format!("the version {at}"),
            };
            Some((what, Some(Key::from(key))))
        };
        let described = match self.part {
            0 => keys::decode_range_state_key(&self.key)
                .ok()
                .map(|(_, state)| (format!("the state {state} of the range"), None)),
            1 => version(),
            _ => keys::decode_beside(&self.key).ok().map(|beside| match beside {
                Beside::Record(key, txn) => (format!("the record of transaction {txn}"), Some(key)),
                Beside::IntentMark(key) => ("the mark of the intent".to_owned(), Some(key)),
            }),
        };
        described.unwrap_or_else(|| ("an entry with a malformed key".to_owned(), None))
    }
}

/// The chunk of a range that begins at `from`.
pub(crate) fn chunk(
    data: &dyn Snapshot,
    range: &RangeDescriptor,
    from: &Position,
    with_entries: bool,
) -> Result<Chunk, Error> {
    let private = PRIVATE.map(|state| keys::range_state_key(range.id, state));
    let (mut hasher, mut count) = (SipHasher13::new(), 0);
    let mut chunk = Chunk { checksum: 0, bytes: 0, next: None, entries: Vec::new() };
    let is_passed = |span: &DataSpan| (span.part, &span.end) <= (from.part, &from.key);
    let parts = range_spans(range.id, range.spans()).into_iter().skip_while(is_passed);
    'parts: for DataSpan { part, space, start, end } in parts {
        // Not through the cache: the scan must not displace blocks that are in use.
        let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(start.clone(), end) };
        let mut cursor = data.cursor(space, options)?;
        let first = if part == from.part { &from.key } else { &start };
        let mut more = cursor.seek(first.max(&start))?;
        while more {
            let (key, value) = (cursor.key(), cursor.value());
            if part != 0 || private.iter().all(|private| private != key) {
                let position = || Position { part, key: key.to_vec() };
                if chunk.bytes >= CHUNK_BYTES || count >= CHUNK_ENTRIES {
                    chunk.next = Some(position());
                    break 'parts;
                }
                add(&mut hasher, part, key, value);
                if with_entries {
                    let mut one = SipHasher13::new();
                    add(&mut one, part, key, value);
                    chunk.entries.push((position(), one.finish128().as_u128()));
                }
                chunk.bytes += (key.len() + value.len()) as u64;
                count += 1;
            }
            more = cursor.next()?;
        }
    }
    chunk.checksum = hasher.finish128().as_u128();
    Ok(chunk)
}

fn add(hasher: &mut SipHasher13, part: u8, key: &[u8], value: &[u8]) {
    hasher.write(&[part]);
    for bytes in [key, value] {
        hasher.write(&(bytes.len() as u64).to_le_bytes());
        hasher.write(bytes);
    }
}

#[cfg(test)]
mod tests {
    use base::{GroupId, Span, Timestamp, TxnId};
    use storage::{Engine, MemEngine, Space, WriteBatch};

    use super::*;

    const RANGE: GroupId = GroupId(7);

    fn write(data: &MemEngine, space: Space, key: &[u8], value: &[u8]) {
        let mut batch = WriteBatch::new();
        batch.put(space, key, value);
        data.write(&batch).unwrap();
    }

    /// Keys from `b` to `y`, with an entry of each kind, in three chunks.
    fn filled() -> MemEngine {
        let data = MemEngine::new();
        write(&data, Space::Local, &keys::range_state_key(RANGE, RangeState::GcThreshold), b"gc");
        for n in 0..12_u8 {
            write(&data, Space::Mvcc, &keys::version_key(&[b'c', n], Timestamp::new(5, 0)), &[n; 100 << 10]);
        }
        write(&data, Space::Local, &keys::record_key(b"d", TxnId(1)), b"record");
        write(&data, Space::Local, &keys::intent_mark_key(b"e"), b"");
        data
    }

    fn chunks(data: &MemEngine) -> Vec<Chunk> {
        let span = Span::new(Key::from(&b"b"[..]), Key::from(&b"y"[..]));
        let range =
            RangeDescriptor { id: RANGE, span, replicas: Vec::new(), generation: 1, raft_group: None };
        let (mut all, mut next) = (Vec::new(), Some(Position::default()));
        while let Some(from) = next {
            let chunk = chunk(&*data.snapshot().unwrap(), &range, &from, true).unwrap();
            next = chunk.next.clone();
            all.push(chunk);
        }
        all
    }

    /// Nodes of different versions compare checksums.
    #[test]
    fn the_checksum_does_not_change() {
        let all = chunks(&filled());
        assert_eq!(all.iter().map(|chunk| chunk.entries.len()).collect::<Vec<_>>(), [7, 6, 2]);
        assert_eq!(format!("{:032x}", Chunk::total(&all)), "78a3bcd650fb00ddac58a2c145605cac");
    }

    #[test]
    fn all_entries_of_the_range_count_and_no_others() {
        let before = Chunk::total(&chunks(&filled()));
        let state = keys::range_state_key;
        for (space, key, counts) in [
            (Space::Local, state(RANGE, RangeState::GcThreshold), true),
            (Space::Mvcc, keys::version_key(b"c\x0b", Timestamp::new(5, 0)), true),
            (Space::Mvcc, keys::intent_key(b"b"), true),
            (Space::Local, keys::record_key(b"d", TxnId(1)), true),
            (Space::Local, keys::intent_mark_key(b"x"), true),
            (Space::Mvcc, keys::intent_key(b"a"), false),
            (Space::Mvcc, keys::intent_key(b"y"), false),
            (Space::Local, state(RANGE, RangeState::Overtaken), false),
            (Space::Local, state(GroupId(8), RangeState::GcThreshold), false),
        ] {
            let data = filled();
            write(&data, space, &key, b"other");
            assert_eq!(Chunk::total(&chunks(&data)) != before, counts, "{key:?}");
        }
    }
}
