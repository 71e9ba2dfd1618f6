//! [`Plan`]: which entries a step moves, and which it writes again.

use base::{Key, Timestamp};

use super::{Bounds, Progress, Sweep};
use crate::batch::WriteBatch;
use crate::engine::{Cursor, Snapshot, Space};
use crate::error::Result;
use crate::keys::{SUFFIX_LEN, Suffix, decode_mvcc_prefix, split_mvcc, user_key_prefix};
use crate::mvcc::decode_version;
use crate::planted::{self, Bug};

base::threshold! {
    /// A step of a sweep ends with the key at which it has read this many entries. A large value counts as several.
    STEP_ENTRIES: usize = 8_192, Count "storage.sweep_step_entries", drawn 4..=256;
    /// The most entries that a sweep writes at once. Other writes wait for such a batch.
    BATCH_ENTRIES: usize = 2_048, Count "storage.sweep_kept_entries", drawn 4..=64;
    /// The most bytes that a sweep writes at once. A key whose live entries are larger is not swept.
    BATCH_BYTES: usize = 1 << 20, Bytes "storage.sweep_batch_bytes", drawn (4 << 10)..=(64 << 10);
}

/// Whether so many entries and bytes are too much for one write.
pub(super) fn is_too_large(batches: &[&WriteBatch]) -> bool {
    batches.iter().map(|batch| batch.len()).sum::<usize>() > BATCH_ENTRIES.get()
        || batches.iter().map(|batch| batch.byte_len()).sum::<usize>() > BATCH_BYTES.get()
}

/// What a step has read.
pub(super) struct Plan {
    /// `None` if nothing is worth moving.
    pub stretch: Option<Stretch>,
    pub progress: Progress,
}

/// Whole user keys, of which the first and the last have dead entries.
pub(super) struct Stretch {
    pub bounds: Bounds,
    /// Puts the entries that stay.
    pub kept: WriteBatch,
    /// No read at or above this sees one of the others.
    pub horizon: Timestamp,
}

impl Plan {
    pub fn read(snapshot: &dyn Snapshot, sweep: &Sweep) -> Result<Plan> {
        let mut plan = Plan { stretch: None, progress: Progress::default() };
        if sweep.span.is_empty() {
            return Ok(plan);
        }
        let mut cursor = snapshot.cursor(Space::Mvcc, Bounds::of(&sweep.span).options())?;
        let mut sieve = Sieve::new(sweep.up_to_ts);
        // The live entries behind the stretch.
        let mut tail = WriteBatch::new();
        let mut prefix = Vec::new();
        let mut budget = STEP_ENTRIES.get();
        cursor.seek_to_first()?;
        while cursor.valid() && budget > 0 {
            user_key_prefix(cursor.key()).clone_into(&mut prefix);
            let mut dead = 0;
            while cursor.valid() && user_key_prefix(cursor.key()) == prefix {
                if sieve.is_dead(&*cursor)? {
                    dead += 1;
                } else if !is_too_large(&[&tail]) {
                    tail.put(Space::Mvcc, cursor.key(), cursor.value());
                }
                plan.progress.read += 1;
                budget = budget.saturating_sub(1 + cursor.value().len() / 1024);
                cursor.next()?;
            }
            match &plan.stretch {
                Some(stretch) if is_too_large(&[&stretch.kept, &tail]) => {
                    plan.progress.resume = Some(user_key(&prefix)?);
                    return Ok(plan.if_worthwhile(sweep));
                }
                Some(_) if dead == 0 => continue,
                None if dead == 0 || is_too_large(&[&tail]) => {}
                _ => plan.extend(&prefix, &tail, dead, sieve.visible_ts.unwrap_or(sweep.up_to_ts)),
            }
            tail.clear();
        }
        if cursor.valid() {
            plan.progress.resume = Some(user_key(user_key_prefix(cursor.key()))?);
        }
        Ok(plan.if_worthwhile(sweep))
    }

    /// Makes the stretch end with this user key.
    fn extend(&mut self, prefix: &[u8], live: &WriteBatch, dead: u64, horizon: Timestamp) {
        let stretch = self.stretch.get_or_insert_with(|| Stretch {
            bounds: Bounds { lower: prefix.to_vec(), upper: Vec::new() },
            kept: WriteBatch::new(),
            horizon,
        });
        // Above all entries of the key. No other user key begins with it.
        prefix.clone_into(&mut stretch.bounds.upper);
        stretch.bounds.upper.extend_from_slice(&[0xff; SUFFIX_LEN + 1]);
        stretch.kept.append(live);
        stretch.horizon = stretch.horizon.max(horizon);
        self.progress.moved += dead;
    }

    fn if_worthwhile(mut self, sweep: &Sweep) -> Plan {
        let dead = self.progress.moved as usize;
        self.stretch.take_if(|stretch| 100 * dead / (dead + stretch.kept.len()) < sweep.dead_percent_min);
        if self.stretch.is_none() {
            self.progress.moved = 0;
        }
        self
    }
}

fn user_key(prefix: &[u8]) -> Result<Key> {
    let mut key = Vec::new();
    decode_mvcc_prefix(prefix, &mut key)?;
    Ok(Key::from(key))
}

/// Tells dead entries from live ones (SW2). It must see all entries of a user key, in their order.
pub(super) struct Sieve {
    up_to_ts: Timestamp,
    prefix: Vec<u8>,
    /// The version of the current key that a read at `up_to_ts` sees, once that is passed.
    visible_ts: Option<Timestamp>,
    /// That version is a tombstone.
    is_deleted: bool,
}

impl Sieve {
    pub fn new(up_to_ts: Timestamp) -> Sieve {
        Sieve { up_to_ts, prefix: Vec::new(), visible_ts: None, is_deleted: false }
    }

    /// Whether the entry at the cursor is dead.
    pub fn is_dead(&mut self, cursor: &dyn Cursor) -> Result<bool> {
        let (prefix, suffix) = split_mvcc(cursor.key())?;
        if prefix != self.prefix {
            prefix.clone_into(&mut self.prefix);
            self.visible_ts = None;
        }
        Ok(match suffix {
            Suffix::Version(_) if self.visible_ts.is_some() => {
                !(self.is_deleted && planted::on(Bug::TombstoneLeavesAlone))
            }
            Suffix::Version(commit_ts) if commit_ts <= self.up_to_ts => {
                self.visible_ts = Some(commit_ts);
                self.is_deleted = decode_version(cursor.value())?.1.is_none();
                self.is_deleted
            }
            _ => false,
        })
    }
}
