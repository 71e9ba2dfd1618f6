//! [`HotRows`]: rows that several transactions read, return to their clients, and then change.
//!
//! Suppose a client has seen a row, and another transaction then changes it. A retry would return another result, so
//! it cannot be hidden from the client. Such conflicts have to be prevented. After one of them, the row becomes *hot*,
//! and so does its *access path* (the table and the columns that were read). Later transactions that read a hot row by
//! a hot access path lock it first, and queue:
//!
//! ```text
//!   cold    read ─► returned ───► UPDATE: changed by another transaction ─► 40001, and the row is hot from now on
//!   hot     lock (queue) ─► read the newest version ─► returned ─► UPDATE ─► COMMIT
//! ```
//!
//! Transactions may still fail, because each of them has locked a row that the other one needs. Then the table gets a
//! *gate*: one lock that is taken before the first of its hot rows.
//!
//! These locks only prevent conflicts; validation ensures correctness. So a transaction continues without a lock that
//! it cannot get, and releases locks that it has held for long. Rows without conflicts become cold after a while.
//! Single-statement transactions and read-only transactions take no such locks, and neither does any transaction while
//! no row is hot.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Key;
use base::map::HashMap;
use catalog::TableDescriptor;
use parking_lot::Mutex;

/// Reads of more rows take no such locks: they rarely update the rows one by one.
pub const KEYS_MAX: usize = 32;
/// The number of reads that are remembered for each transaction.
const ROWS_SEEN_MAX: usize = u64::BITS as usize;
/// The number of changes that are compared with these reads.
const COMPARED_MAX: u32 = 256;
/// A failure adds this to the score of its access path. A transaction that took locks adds one point if it wrote
/// afterwards, otherwise it subtracts one. So an access path that is mostly used for reading becomes cold.
const SCORE_FAILED: u8 = 16;
const SCORE_MAX: u8 = 32;

base::threshold! {
    /// How long a row counts as hot after the last conflict or concurrent change.
    HOT_FOR: Duration = Duration::from_secs(10), Time "contention.hot_row_time",
        drawn Duration::from_millis(50)..=Duration::from_millis(1000);
    /// The most hot rows that a node knows. Beyond them, it forgets all.
    ROWS_MAX: usize = 10_000, Count "contention.hot_rows", drawn 2..=16;
}

/// Which rows a statement locks before it returns them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadLocking {
    /// No rows.
    Nothing,
    /// Hot rows.
    Hot,
    /// All rows that it reads by key, because several retries of the transaction have failed.
    All,
}

/// How a row is read: the table and the columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AccessPath {
    storage: u32,
    columns: u64,
}

impl AccessPath {
    pub fn new(table: &TableDescriptor, needed: &[bool]) -> AccessPath {
        let fold = |hash: u64, needed: &bool| hash.rotate_left(1) ^ u64::from(*needed);
        AccessPath { storage: table.storage_id, columns: needed.iter().fold(needed.len() as u64, fold) }
    }

    #[cfg(test)]
    pub(crate) fn of(storage: u32, columns: u64) -> AccessPath {
        AccessPath { storage, columns }
    }

    /// The key of the gate, which is below all rows of the table.
    pub fn gate(self) -> Key {
        catalog::Place::Unsharded.prefix(self.storage, None)
    }
}

/// The keys that a transaction has read, up to a limit.
#[derive(Clone, Debug, Default)]
pub struct ReadKeys {
    rows: Vec<(AccessPath, Key)>,
    /// One bit per row: whether the transaction has changed it since.
    changed: u64,
    /// The number of changes that were compared with the rows.
    compared: u32,
    /// The access paths for which it took locks that no statement requested.
    guarded_paths: Vec<AccessPath>,
    /// The keys that it locked like this, or tried to lock.
    guarded_keys: Vec<Key>,
}

impl ReadKeys {
    pub fn note(&mut self, path: AccessPath, keys: &[Key]) {
        if keys.len() <= KEYS_MAX && self.rows.len() + keys.len() <= ROWS_SEEN_MAX {
            self.rows.extend(keys.iter().map(|key| (path, key.clone())));
        }
    }

    /// Records that the transaction changes a row.
    pub fn change(&mut self, key: &Key) {
        // A transaction that changes many rows did not choose them one by one.
        if self.rows.is_empty() || self.compared >= COMPARED_MAX {
            return;
        }
        self.compared += 1;
        for (i, _) in self.rows.iter().enumerate().filter(|(_, (_, row))| row == key) {
            self.changed |= 1 << i;
        }
    }

    /// The access paths that the transaction has used, and whether it has changed one of the rows that it read.
    pub(crate) fn write_backs(&self) -> impl Iterator<Item = (AccessPath, bool)> {
        let first = |i: &usize| !self.rows[..*i].iter().any(|(path, _)| *path == self.rows[*i].0);
        (0..self.rows.len()).filter(first).map(|i| {
            let path = self.rows[i].0;
            let rows_of_path = self.rows.iter().enumerate().filter(|(_, row)| row.0 == path);
            (path, rows_of_path.into_iter().any(|(i, _)| self.changed & 1 << i != 0))
        })
    }

    pub fn note_guard(&mut self, path: AccessPath, keys: &[Key]) {
        if !self.guarded_paths.contains(&path) {
            self.guarded_paths.push(path);
        }
        if self.guarded_keys.len() < 2 * KEYS_MAX {
            self.guarded_keys.extend_from_slice(keys);
        }
    }

    /// Whether a lock was taken for a row of this access path's table.
    pub fn has_guarded_table(&self, path: AccessPath) -> bool {
        self.guarded_paths.iter().any(|other| other.storage == path.storage)
    }

    pub fn is_guarded(&self) -> bool {
        !self.guarded_paths.is_empty()
    }
}

#[derive(Clone, Copy, Default)]
struct PathState {
    until: Duration,
    score: u8,
}

#[derive(Default)]
struct Inner {
    rows: HashMap<Key, Duration>,
    paths: HashMap<AccessPath, PathState>,
    /// The tables with a gate, by storage id.
    gates: HashMap<u32, Duration>,
    swept: Duration,
}

/// The rows, access paths and tables that are hot now.
#[derive(Default)]
pub struct HotRows {
    any: AtomicBool,
    inner: Mutex<Inner>,
}

/// The locks to take before a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GuardPlan {
    pub rows: bool,
    pub(crate) gate: bool,
}

impl HotRows {
    pub fn is_cold(&self) -> bool {
        !self.any.load(Ordering::Relaxed)
    }

    pub fn guard_plan(&self, path: AccessPath, keys: &[Key], now: Duration) -> GuardPlan {
        let mut inner = self.inner.lock();
        if now >= inner.swept + HOT_FOR.get() {
            inner.swept = now;
            inner.rows.retain(|_, until| *until > now);
            inner.paths.retain(|_, state| state.until > now);
            inner.gates.retain(|_, until| *until > now);
            self.any.store(!inner.rows.is_empty(), Ordering::Relaxed);
        }
        let rows = inner.paths.get(&path).is_some_and(|state| state.until > now && state.score > 0)
            && keys.iter().any(|key| inner.rows.get(key).is_some_and(|until| *until > now));
        let gate = rows && inner.gates.get(&path.storage).is_some_and(|until| *until > now);
        GuardPlan { rows, gate }
    }

    /// Another transaction has just changed these rows, so they stay hot.
    pub fn renew(&self, path: AccessPath, keys: &[Key], now: Duration) {
        let mut inner = self.inner.lock();
        for key in keys {
            if let Some(until) = inner.rows.get_mut(key) {
                *until = now + HOT_FOR.get();
            }
        }
        if let Some(state) = inner.paths.get_mut(&path) {
            state.until = now + HOT_FOR.get();
        }
        if let Some(until) = inner.gates.get_mut(&path.storage) {
            *until = now + HOT_FOR.get();
        }
    }

    /// Records a conflict on this key that was returned to a client.
    pub fn failed(&self, key: &Key, seen: &ReadKeys, now: Duration) {
        let mut inner = self.inner.lock();
        let until = now + HOT_FOR.get();
        for (path, _) in seen.rows.iter().filter(|(_, row)| row == key) {
            if inner.rows.len() >= ROWS_MAX.get() {
                inner.rows.clear();
            }
            inner.rows.insert(key.clone(), until);
            let state = inner.paths.entry(*path).or_default();
            state.until = until;
            state.score = state.score.saturating_add(SCORE_FAILED).min(SCORE_MAX);
            if seen.guarded_keys.contains(key) {
                inner.gates.insert(path.storage, until);
            }
            self.any.store(true, Ordering::Relaxed);
        }
    }

    /// Records the end of a transaction that took locks without being asked.
    pub fn ended(&self, seen: &ReadKeys, wrote: bool) {
        if !seen.is_guarded() {
            return;
        }
        let mut inner = self.inner.lock();
        for path in &seen.guarded_paths {
            if let Some(state) = inner.paths.get_mut(path) {
                state.score =
                    if wrote { (state.score + 1).min(SCORE_MAX) } else { state.score.saturating_sub(1) };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: AccessPath = AccessPath { storage: 7, columns: 1 };
    const OTHER: AccessPath = AccessPath { storage: 7, columns: 2 };

    fn seen(key: &Key, guarded: bool) -> ReadKeys {
        let mut seen = ReadKeys { rows: vec![(PATH, key.clone())], ..ReadKeys::default() };
        if guarded {
            seen.note_guard(PATH, std::slice::from_ref(key));
        }
        seen
    }

    fn seconds(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn a_row_is_hot_only_for_its_access_path_and_for_a_limited_time() {
        let hot_rows = HotRows::default();
        let (a, b) = (Key::from(vec![1]), Key::from(vec![2]));
        assert!(hot_rows.is_cold());
        hot_rows.failed(&a, &seen(&b, false), seconds(1));
        assert!(hot_rows.is_cold(), "a row that was not read by key cannot be locked");
        hot_rows.failed(&a, &seen(&a, false), seconds(1));
        let plan = |path, key: &Key, at| hot_rows.guard_plan(path, std::slice::from_ref(key), seconds(at));
        assert_eq!(plan(PATH, &a, 2), GuardPlan { rows: true, gate: false });
        assert!(!plan(PATH, &b, 2).rows && !plan(OTHER, &a, 2).rows);
        hot_rows.renew(PATH, std::slice::from_ref(&a), seconds(9));
        assert!(plan(PATH, &a, 18).rows, "the row was changed again at 9 s");
        assert!(!plan(PATH, &a, 40).rows);
        assert!(hot_rows.is_cold(), "expired rows are removed");
    }

    #[test]
    fn a_failure_despite_locks_creates_a_gate() {
        let hot_rows = HotRows::default();
        let (a, b) = (Key::from(vec![1]), Key::from(vec![2]));
        let mut other = seen(&a, false);
        other.note_guard(PATH, &[b]);
        hot_rows.failed(&a, &other, seconds(1));
        let rows = GuardPlan { rows: true, gate: false };
        assert_eq!(
            hot_rows.guard_plan(PATH, std::slice::from_ref(&a), seconds(2)),
            rows,
            "no gate, because the transaction had not locked this row"
        );
        hot_rows.failed(&a, &seen(&a, true), seconds(1));
        assert_eq!(hot_rows.guard_plan(PATH, &[a], seconds(2)), GuardPlan { rows: true, gate: true });
    }

    #[test]
    fn an_access_path_of_readers_becomes_cold() {
        let hot_rows = HotRows::default();
        let a = Key::from(vec![1]);
        hot_rows.failed(&a, &seen(&a, false), seconds(1));
        for _ in 0..SCORE_FAILED {
            assert!(hot_rows.guard_plan(PATH, std::slice::from_ref(&a), seconds(2)).rows);
            hot_rows.ended(&seen(&a, true), false);
        }
        assert!(!hot_rows.guard_plan(PATH, &[a], seconds(2)).rows);
    }
}
