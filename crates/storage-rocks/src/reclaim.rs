//! [`Garbage`]: remembers what was deleted, and chooses the compactions that give its disk space back.
//!
//! A deletion only writes a mark. RocksDB drops the data when a compaction brings the two together, and it compacts
//! only when levels grow. So without further writes, deleted data would stay for ever.
//!
//! ```text
//!   deletions           ─────────        · · ·             ··········
//!   last level    |─ file ─|─ file ─|─ file ─|─ file ─|─ file ─|─ file ─|
//!   slices          compact  compact   (too little garbage)  compact
//! ```

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use rocksdb::{LiveFile, Range};
use storage::keys::INTENT_SUFFIX;
use storage::{Op, Result, Space, WriteBatch};

use crate::engine::Shared;

/// A slice is compacted if one of this many of its bytes is garbage.
const GARBAGE_ONE_OF: u64 = 5;
/// It is also compacted if it has this many marks with few live entries between them: each scan steps over them.
const MARKS_MAX: u64 = 4_096;
/// Less garbage in the whole instance is not worth a flush.
const BYTES_MIN: u64 = 256 << 10;
/// Nor are fewer deleted keys, unless they are large.
const KEYS_MIN: u64 = 1_024;
/// Deletions of intents count only in a batch of this size. Others mostly meet their intent in memory.
const BULK_OPS: usize = 256;
/// While deletions go on, the next plan is put off this many times. It would compact the same files again.
const POSTPONED_MAX: u32 = 30;
/// The log is left to RocksDB while more than this is written between two looks. Its syncs must not compete for the disk.
const LOG_IDLE_BYTES: u64 = 1 << 20;
/// With more deletions than this, neighbours are joined.
const DELETIONS_MAX: usize = 2_048;
/// The assumed size of an entry in a file whose statistics are not loaded.
const ENTRY_BYTES: u64 = 128;
/// Above every key.
const END: &[u8] = &[0xff; 8];

/// The deleted data of an instance that may still be in its files.
#[derive(Default)]
pub(crate) struct Garbage {
    /// The bytes written to the log since the last look.
    log_bytes: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    deletions: Vec<Deletion>,
    /// There are deletions that no look has seen.
    is_growing: bool,
    /// How many looks have seen deletions that are in no plan yet.
    postponed: u32,
    plan: VecDeque<Slice>,
}

/// A part of a space.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slice {
    pub space: Space,
    pub start: Vec<u8>,
    pub end: Vec<u8>,
}

/// What was deleted in a slice.
#[derive(Clone, Debug)]
struct Deletion {
    slice: Slice,
    /// The size in the files of what was deleted by range.
    bytes: u64,
    /// The number of single keys.
    keys: u64,
}

impl Garbage {
    /// Call it after the batch is written.
    pub fn note(&self, shared: &Shared, batch: &WriteBatch, is_log: bool) {
        if is_log {
            self.log_bytes.fetch_add(batch.byte_len() as u64, Ordering::Relaxed);
        }
        let mut singles: [Option<(Space, &[u8], &[u8], u64)>; Space::ALL.len()] = Default::default();
        for op in batch.iter() {
            match op {
                Op::Put { .. } | Op::Delete { space: Space::Local, .. } => {}
                Op::Delete { key, .. } if batch.len() < BULK_OPS && key.ends_with(&INTENT_SUFFIX) => {}
                Op::Delete { space, key } => {
                    let (_, first, last, keys) = singles[space as usize].get_or_insert((space, key, key, 0));
                    (*first, *last, *keys) = (key.min(*first), key.max(*last), *keys + 1);
                }
                Op::DeleteRange { space, start, end } => {
                    let slice = Slice { space, start: start.to_vec(), end: end.to_vec() };
                    // Now, because a snapshot of a range fills the same slice again. The log's write-ahead log also has
                    // the entries that are in no other file yet.
                    let bytes = slice.bytes(shared).max(if is_log { BYTES_MIN } else { 0 });
                    self.add(Deletion { slice, bytes, keys: 0 });
                }
            }
        }
        for (space, first, last, keys) in singles.into_iter().flatten() {
            let slice = Slice { space, start: first.to_vec(), end: [last, &[0]].concat() };
            self.add(Deletion { slice, bytes: 0, keys });
        }
    }

    /// Finds the marks that an earlier run has left in the files.
    pub fn recall(&self, shared: &Shared) {
        for file in shared.db.live_files().unwrap_or_default() {
            let space = Space::ALL.into_iter().find(|space| space.name() == file.column_family_name);
            if let (Some(space), Some(start), Some(end)) = (space, file.start_key, file.end_key)
                && file.num_deletions > 0
            {
                let slice = Slice { space, start, end: [&end[..], &[0]].concat() };
                // The marks of ranges are counted as one key each. A file that has little else is such a deletion.
                let is_bare = 2 * file.num_deletions >= file.num_entries;
                let bytes = if is_bare && file.num_deletions < KEYS_MIN { slice.bytes(shared) } else { 0 };
                self.add(Deletion { slice, bytes, keys: file.num_deletions });
            }
        }
    }

    fn add(&self, deletion: Deletion) {
        if deletion.bytes == 0 && deletion.keys == 0 {
            return;
        }
        let mut state = self.state.lock();
        state.is_growing = true;
        state.deletions.push(deletion);
        if state.deletions.len() > DELETIONS_MAX {
            state.deletions.sort_by(|a, b| a.slice.cmp(&b.slice));
            let mut joins = false;
            state.deletions.dedup_by(|next, deletion| {
                joins = !joins && next.slice.space == deletion.slice.space;
                if joins {
                    deletion.slice.end = std::mem::take(&mut next.slice.end).max(deletion.slice.end.clone());
                    (deletion.bytes, deletion.keys) =
                        (deletion.bytes + next.bytes, deletion.keys + next.keys);
                }
                joins
            });
        }
    }

    /// The next slice to compact. Before it makes a new plan, it calls `flush`.
    pub fn next(&self, shared: &Shared, flush: impl FnOnce() -> Result<()>) -> Result<Option<Slice>> {
        let deletions = {
            let mut state = self.state.lock();
            if self.log_bytes.swap(0, Ordering::Relaxed) > LOG_IDLE_BYTES {
                return Ok(None);
            }
            if let Some(slice) = state.plan.pop_front() {
                return Ok(Some(slice));
            }
            let is_growing = std::mem::take(&mut state.is_growing);
            if is_growing && state.postponed < POSTPONED_MAX {
                state.postponed += 1;
                return Ok(None);
            }
            if std::mem::take(&mut state.postponed) == 0 {
                return Ok(None);
            }
            std::mem::take(&mut state.deletions)
        };
        let planned = plan(shared, &deletions, flush);
        let mut state = self.state.lock();
        let plan = planned.as_deref().unwrap_or_default();
        // The others add up, until their slices are worth it.
        let is_planned =
            |deletion: &Deletion| plan.iter().any(|slice| slice.overlap(&deletion.slice).is_some());
        state.deletions.extend(deletions.into_iter().filter(|deletion| !is_planned(deletion)));
        state.plan = planned?.into();
        Ok(state.plan.pop_front())
    }
}

/// The slices whose compaction pays.
fn plan(shared: &Shared, deletions: &[Deletion], flush: impl FnOnce() -> Result<()>) -> Result<Vec<Slice>> {
    let keys: u64 = deletions.iter().map(|deletion| deletion.keys).sum();
    let bytes: u64 = deletions.iter().map(|deletion| deletion.slice.bytes(shared).max(deletion.bytes)).sum();
    if keys < KEYS_MIN && bytes < BYTES_MIN {
        return Ok(Vec::new());
    }
    flush()?;
    let files = shared.db.live_files().map_err(|e| shared.error(&e))?;
    let mut plan = Vec::new();
    for space in Space::ALL {
        let deletions: Vec<&Deletion> = deletions.iter().filter(|it| it.slice.space == space).collect();
        if deletions.is_empty() {
            continue;
        }
        for (slice, entry_bytes) in slices(space, &files) {
            let (mut garbage, mut dense_keys) = (0, 0);
            for deletion in &deletions {
                let Some(part) = slice.overlap(&deletion.slice) else { continue };
                let part_bytes = part.bytes(shared);
                let share = match part == deletion.slice {
                    true => 1.0,
                    false => part_bytes as f64 / deletion.slice.bytes(shared).max(1) as f64,
                };
                let keys = (deletion.keys as f64 * share) as u64;
                garbage += part_bytes.min((deletion.bytes as f64 * share) as u64 + keys * entry_bytes);
                if 2 * keys * entry_bytes >= part_bytes {
                    dense_keys += keys;
                }
            }
            if garbage > 0 && garbage * GARBAGE_ONE_OF >= slice.bytes(shared) || dense_keys >= MARKS_MAX {
                plan.push(slice);
            }
        }
    }
    Ok(plan)
}

/// Divides a space at the files of its last level. Returns each slice with the average size of its entries.
fn slices(space: Space, files: &[LiveFile]) -> Vec<(Slice, u64)> {
    let of_space = || files.iter().filter(|file| file.column_family_name == space.name());
    let last_level = of_space().map(|file| file.level).max();
    let mut last: Vec<&LiveFile> = of_space().filter(|file| Some(file.level) == last_level).collect();
    let entry_bytes = |files: &[&LiveFile]| {
        let values = files.iter().map(|file| file.num_entries.saturating_sub(file.num_deletions)).sum();
        files
            .iter()
            .map(|file| file.size as u64)
            .sum::<u64>()
            .checked_div(values)
            .unwrap_or(ENTRY_BYTES)
            .max(1)
    };
    if last_level == Some(0) {
        // These files overlap.
        return vec![(Slice { space, start: Vec::new(), end: END.to_vec() }, entry_bytes(&last))];
    }
    last.sort_by(|a, b| a.start_key.cmp(&b.start_key));
    let slice = |at: usize| {
        let start = last[at].start_key.clone().filter(|_| at > 0).unwrap_or_default();
        let end = last.get(at + 1).and_then(|next| next.start_key.clone()).unwrap_or_else(|| END.to_vec());
        (Slice { space, start, end }, entry_bytes(&last[at..=at]))
    };
    (0..last.len()).map(slice).collect()
}

impl Slice {
    /// The bounds of its compaction, both inclusive. The last one lies just before the first key of the next file.
    pub fn bounds(&self) -> (Option<Vec<u8>>, Option<Vec<u8>>) {
        let mut last = self.end.clone();
        if let Some(byte @ 1..) = last.pop() {
            last.extend([byte - 1].iter().chain(END));
        }
        ((!self.start.is_empty()).then(|| self.start.clone()), (self.end != END).then_some(last))
    }

    /// Its approximate size in the files.
    fn bytes(&self, shared: &Shared) -> u64 {
        let Ok(family) = shared.column_family(self.space) else { return 0 };
        shared.db.get_approximate_sizes_cf(family, &[Range::new(&self.start, &self.end)]).iter().sum()
    }

    fn overlap(&self, other: &Slice) -> Option<Slice> {
        let (start, end) = ((&self.start).max(&other.start), (&self.end).min(&other.end));
        (self.space == other.space && start < end).then(|| Slice {
            space: self.space,
            start: start.clone(),
            end: end.clone(),
        })
    }
}
