//! [`Sorter`]: sorts records by distinct keys, in bounded memory.

use std::collections::VecDeque;

use base::{Key, Span};
use bytes::Bytes;
use datum::Result;
use txn::{OwnWrites, WriteBuffer};

use crate::history::{History, to_sql};

base::threshold! {
    /// The changes of a window beyond this size are sorted in temporary files.
    MEMORY_BYTES: u64 = 16 << 20, Bytes "streams.sort_memory_bytes", drawn (8 << 10)..=(256 << 10);
    /// How much of the sorted changes of a window is read at once.
    CHUNK_BYTES: usize = 1 << 20, Bytes "streams.sort_chunk_bytes", drawn 64..=(4 << 10);
}

/// Takes records, and then returns them in the order of their keys.
pub(crate) struct Sorter {
    buffer: WriteBuffer,
    chunk: VecDeque<(Key, Bytes)>,
    /// Where the next chunk begins, if there is one.
    resume: Option<Key>,
    bytes: u64,
    memory_bytes: u64,
}

impl Sorter {
    pub fn new(history: &History) -> Sorter {
        let memory_bytes = MEMORY_BYTES.get().min(history.node.memory.bytes_max() / 2);
        let buffer = history.node.coordinator.sort_buffer(&history.memory, memory_bytes);
        Sorter { buffer, chunk: VecDeque::new(), resume: Some(Key::MIN), bytes: 0, memory_bytes }
    }

    /// The key must lie below [`Key::MAX`].
    pub fn push(&mut self, key: Vec<u8>, record: Bytes) -> Result<()> {
        self.bytes += (key.len() + record.len()) as u64;
        self.buffer.put(Key::from(key), Some(record)).map_err(to_sql)
    }

    /// The size of all that was pushed.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The size up to which it needs no temporary files.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// The next record. Nothing is pushed after the first call.
    pub fn pop(&mut self) -> Result<Option<(Key, Bytes)>> {
        if self.chunk.is_empty()
            && let Some(start) = self.resume.take()
        {
            let all = self.buffer.read_sequence(OwnWrites::All);
            let (mut cursor, mut bytes) = (self.buffer.cursor(&Span::new(start, Key::MAX), false, all), 0);
            while let Some((key, record)) = cursor.next().map_err(to_sql)? {
                if bytes >= CHUNK_BYTES.get() {
                    self.resume = Some(key);
                    break;
                }
                let record = record.unwrap_or_default();
                bytes += key.as_bytes().len() + record.len();
                self.chunk.push_back((key, record));
            }
        }
        Ok(self.chunk.pop_front())
    }
}
