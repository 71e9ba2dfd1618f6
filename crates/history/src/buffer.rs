//! [`Buffers`]: the records that are not on the disk yet.

use std::collections::VecDeque;
use std::sync::Arc;

use base::metrics::{Counter, Gauge, Registry};
use parking_lot::Mutex;

use crate::block::RAW_BYTES_MAX;
use crate::record::{Kind, Record};
use crate::ring::{KINDS, sixteenths};

/// A larger record is dropped.
const RECORD_BYTES_MAX: usize = RAW_BYTES_MAX / 2;
/// The memory of all buffers is below this. They share it as the rings share the disk.
const BYTES_MAX: usize = 8 << 20;
/// What an entry takes beside its record.
const ENTRY_BYTES: usize = 64;

/// A bounded queue for each kind. A full one drops its oldest records.
pub(crate) struct Buffers {
    queues: [Mutex<Queue>; KINDS.len()],
    bytes: Gauge,
    pub dropped: Counter,
}

/// An encoded record.
#[derive(Clone)]
pub(crate) struct Entry {
    /// Its position among all records of its kind in this process.
    pub number: u64,
    pub at: i64,
    pub encoded: Arc<[u8]>,
}

#[derive(Default)]
struct Queue {
    entries: VecDeque<Entry>,
    bytes: usize,
    next: u64,
}

impl Buffers {
    pub fn new(metrics: &Registry) -> Buffers {
        let help = "Records of the history that were dropped before they reached the disk.";
        Buffers {
            queues: Default::default(),
            bytes: metrics.gauge(
                "history_buffer_bytes",
                &[],
                "Records of the history that wait for the disk.",
            ),
            dropped: metrics.counter("history_dropped_records_total", &[], help),
        }
    }

    pub fn push(&self, record: &Record) {
        let encoded = postcard::to_vec(record).ok().filter(|bytes| bytes.len() <= RECORD_BYTES_MAX);
        let Some(encoded) = encoded.map(Arc::<[u8]>::from) else {
            self.dropped.inc();
            return;
        };
        let (kind, bytes) = (record.kind(), encoded.len() + ENTRY_BYTES);
        let mut queue = self.queues[kind as usize].lock();
        while queue.bytes + bytes > bytes_max(kind) && self.pop(&mut queue) {
            self.dropped.inc();
        }
        let number = queue.next;
        queue.entries.push_back(Entry { number, at: record.at(), encoded });
        queue.next += 1;
        queue.bytes += bytes;
        self.bytes.add(bytes as i64);
    }

    /// The entries of a kind, oldest first. They stay in the buffer.
    pub fn entries(&self, kind: Kind) -> Vec<Entry> {
        self.queues[kind as usize].lock().entries.iter().cloned().collect()
    }

    /// Removes the entry with this number, and all before it.
    pub fn remove_through(&self, kind: Kind, number: u64) {
        let mut queue = self.queues[kind as usize].lock();
        while queue.entries.front().is_some_and(|entry| entry.number <= number) {
            self.pop(&mut queue);
        }
    }

    /// Whether an event waits, or a buffer is half full.
    pub fn is_urgent(&self) -> bool {
        KINDS.into_iter().any(|kind| {
            let patience = if kind == Kind::Event { 0 } else { bytes_max(kind) / 2 };
            self.queues[kind as usize].lock().bytes > patience
        })
    }

    /// Removes the oldest entry, if there is one.
    fn pop(&self, queue: &mut Queue) -> bool {
        let Some(entry) = queue.entries.pop_front() else { return false };
        let bytes = entry.encoded.len() + ENTRY_BYTES;
        queue.bytes -= bytes;
        self.bytes.add(-(bytes as i64));
        true
    }
}

fn bytes_max(kind: Kind) -> usize {
    BYTES_MAX / 16 * sixteenths(kind) as usize
}
