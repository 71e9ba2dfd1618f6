//! [`WriteBuffer`]: the writes of a transaction that were not sent yet.
//!
//! ```text
//!     sequence     1 (statement)   2 (statement)   3 (savepoint, then statement)
//!     a            a=1                             a=2
//!     b                            b=✕                       `✕` is a delete
//!     a reader at 2 sees a=1 b=✕; ROLLBACK TO makes (2, 3] void, and nothing has to be undone
//! ```
//!
//! Every version has the sequence number under which it was written. A statement reads as of the number at its start,
//! so it does not see its own writes. A savepoint is a number too. Rolling back to it makes all later numbers void.
//! Versions that no statement, savepoint or open scan can still read are dropped.
//!
//! Beyond its limit the buffer is written to a temporary file as sorted runs ([`run`]), which lookups and merges
//! include. Nothing here talks to a range. `commit` reads the buffer in key order.
//!
//! Invariants
//!   - for each number a key has one version, the latest;
//!   - memory is reserved at the account before it is used;
//!   - rolling back restores exact contents                      [property test].

mod filter;
pub mod run;
mod segment;
mod sorted;
mod spilled;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use base::memory::{Account, Reservation};
use base::{Key, Span};
use bytes::Bytes;

use crate::error::Error;
use run::{Run, RunCursor, RunFile, RunWriter, SpillDir, Versions};
use sorted::SortedMap;
use spilled::Spilled;

/// Memory is reserved in steps of this many bytes: the account is shared, and each step costs atomic additions.
const RESERVE_STEP: u64 = 64 << 10;
/// The cost of a version beside its value, and of a key beside its bytes: nodes, headers, reference counts.
const VERSION_BYTES: u64 = 64;
const KEY_BYTES: u64 = 96;

/// A number that orders the writes of one transaction.
pub type Sequence = u64;

/// Which of the transaction's own writes a read sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum OwnWrites {
    /// Writes from before the statement, as SQL requires.
    #[default]
    BeforeStatement,
    /// All writes, those of the statement included: for constraint checks and cascades.
    All,
    /// None of them: for a check that was postponed, and that the later writes do not concern.
    Ignored,
}

/// A savepoint. Rolling back to it keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Savepoint(Sequence);

/// Which of its transaction's writes a statement sees, kept for later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementMark(Sequence);

impl Savepoint {
    pub(crate) fn sequence(self) -> Sequence {
        self.0
    }
}

impl StatementMark {
    pub(crate) fn sequence(self) -> Sequence {
        self.0
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub seq: Sequence,
    pub value: Option<Bytes>,
}

#[derive(Debug)]
struct Slot {
    top: Version,
    /// Newest first. Nearly always empty.
    older: Vec<Version>,
}

/// The writes of a transaction that were not sent yet.
pub struct WriteBuffer {
    map: SortedMap<Slot>,
    spilled: Option<Box<Spilled>>,
    /// See [`WriteBuffer::omit`].
    omitted: Vec<Span>,
    /// See [`WriteBuffer::written_bytes`].
    written_bytes: u64,
    current: Sequence,
    statement: Sequence,
    /// Numbers that may still be read at, each with the number of readers.
    pins: BTreeMap<Sequence, u32>,
    /// Ranges of numbers that were rolled back: `(after, up to and including]`, disjoint, ascending.
    voids: Vec<(Sequence, Sequence)>,
    bytes: u64,
    bytes_max: u64,
    account: Account,
    reservation: Reservation,
    runs_reservation: Reservation,
    spill_dir: Option<Arc<SpillDir>>,
    spills: u64,
}

impl WriteBuffer {
    /// An empty buffer. It spills to `spill_dir` beyond `bytes_max`, or when the account is exhausted. Without a
    /// directory only the account limits it.
    pub fn new(account: &Account, bytes_max: u64, spill_dir: Option<Arc<SpillDir>>) -> WriteBuffer {
        WriteBuffer {
            map: SortedMap::new(),
            spilled: None,
            omitted: Vec::new(),
            written_bytes: 0,
            current: 1,
            statement: 0,
            pins: BTreeMap::from([(0, 1)]),
            voids: Vec::new(),
            bytes: 0,
            bytes_max,
            account: account.clone(),
            reservation: account.reservation(),
            runs_reservation: account.reservation(),
            spill_dir,
            spills: 0,
        }
    }

    /// Lowers the size beyond which it spills.
    pub fn spill_beyond(&mut self, bytes: u64) {
        self.bytes_max = self.bytes_max.min(bytes);
    }

    /// Whether memory and files hold no writes. If all writes were rolled back it may still return `false`; the
    /// cursor is then empty.
    pub fn is_empty(&self) -> bool {
        self.map.is_empty() && self.runs().is_empty()
    }

    /// Approximate size in memory.
    pub fn memory_bytes(&self) -> u64 {
        self.bytes
    }

    /// The size of all keys and values that were ever put, also of those that were replaced or rolled back.
    pub fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    /// From now on cursors leave out these spans, which ascend and are disjoint. Lookups still find their keys.
    pub(crate) fn omit(&mut self, spans: Vec<Span>) {
        self.omitted = spans;
    }

    /// How often the buffer has spilled.
    pub fn spills(&self) -> u64 {
        self.spills
    }

    /// Starts a statement. From now on, reads see all earlier writes, and none of the later ones.
    pub fn begin_statement(&mut self) {
        self.unpin(self.statement);
        self.statement = self.current;
        self.pin(self.statement);
        self.current += 1;
    }

    /// Marks the current statement, so that [`WriteBuffer::resume_statement`] can return to what it sees. A mark is
    /// kept until the transaction ends.
    pub fn mark_statement(&mut self) -> StatementMark {
        self.pin(self.statement);
        StatementMark(self.statement)
    }

    /// Reads see what the marked statement saw, until the next statement begins.
    pub fn resume_statement(&mut self, mark: StatementMark) {
        self.pin(mark.0);
        self.unpin(self.statement);
        self.statement = mark.0;
    }

    /// Like [`WriteBuffer::resume_statement`], for a mark that is not needed again.
    pub fn return_to(&mut self, mark: StatementMark) {
        self.resume_statement(mark);
        self.unpin(mark.0);
    }

    /// The number up to which such a read sees writes.
    pub fn read_sequence(&self, own: OwnWrites) -> Sequence {
        match own {
            OwnWrites::BeforeStatement => self.statement,
            OwnWrites::All => self.current,
            OwnWrites::Ignored => 0,
        }
    }

    /// Keeps the versions that a reader at this number sees, until [`WriteBuffer::unpin`].
    pub fn pin(&mut self, seq: Sequence) {
        *self.pins.entry(seq).or_insert(0) += 1;
    }

    /// The reader has finished.
    pub fn unpin(&mut self, seq: Sequence) {
        if let Entry::Occupied(mut pin) = self.pins.entry(seq) {
            *pin.get_mut() -= 1;
            if *pin.get() == 0 {
                pin.remove();
            }
        }
    }

    /// Sets a savepoint.
    pub fn savepoint(&mut self) -> Savepoint {
        let mark = self.current;
        self.pin(mark);
        self.current += 1;
        Savepoint(mark)
    }

    /// Discards the writes since the savepoint. The savepoint stays.
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        let Savepoint(mark) = savepoint;
        self.voids.retain(|&(after, _)| after < mark);
        self.voids.push((mark, self.current));
        self.current += 1;
        // The next reads see the state at the savepoint, even before the next statement begins.
        self.unpin(self.statement);
        self.statement = self.current;
        self.pin(self.statement);
        self.current += 1;
    }

    /// Removes the savepoint. The writes since then stay.
    pub fn release(&mut self, savepoint: Savepoint) {
        self.unpin(savepoint.0);
    }

    /// Writes a value, or deletes the key if it is `None`.
    ///
    /// # Errors
    /// If memory is exhausted and the buffer cannot spill, or if spilling fails.
    pub fn put(&mut self, key: Key, value: Option<Bytes>) -> Result<(), Error> {
        let value_bytes = value.as_ref().map_or(0, |v| v.len() as u64);
        let new = Version { seq: self.current, value };
        let key_bytes = key.as_bytes().len() as u64;
        self.written_bytes += key_bytes + value_bytes;
        if let Some(spilled) = &mut self.spilled {
            spilled.merge_for((key_bytes + value_bytes) as usize)?;
        }
        match self.map.try_insert(key, Slot { top: new, older: Vec::new() }) {
            None => self.bytes += key_bytes + KEY_BYTES + value_bytes + VERSION_BYTES,
            Some((slot, new)) => {
                let old = std::mem::replace(&mut slot.top, new.top);
                let mut freed = 0;
                if old.seq == self.current {
                    freed += version_bytes(&old);
                } else {
                    slot.older.insert(0, old);
                    // Keep an older version only if there is a reader between it and the next newer one.
                    let mut newer = self.current;
                    let (pins, voids) = (&self.pins, &self.voids);
                    slot.older.retain(|version| {
                        let read =
                            !is_void(voids, version.seq) && pins.range(version.seq..newer).next().is_some();
                        if read {
                            newer = version.seq;
                        } else {
                            freed += version_bytes(version);
                        }
                        read
                    });
                }
                self.bytes = (self.bytes + value_bytes + VERSION_BYTES).saturating_sub(freed);
            }
        }
        if self.bytes > self.reservation.bytes() { self.make_room() } else { Ok(()) }
    }

    /// Replaces all versions of a key that are not void by these, the oldest first. They have the same numbers, so they
    /// hide those in temporary files.
    ///
    /// # Errors
    /// As [`WriteBuffer::put`].
    pub(crate) fn rewrite(&mut self, key: Key, mut versions: Vec<Version>) -> Result<(), Error> {
        let added: u64 = versions.iter().map(version_bytes).sum();
        let Some(top) = versions.pop() else { return Ok(()) };
        versions.reverse();
        let key_bytes = key.as_bytes().len() as u64;
        match self.map.try_insert(key, Slot { top, older: versions }) {
            None => self.bytes += key_bytes + KEY_BYTES + added,
            Some((slot, new)) => {
                let old = std::mem::replace(slot, new);
                let freed: u64 = std::iter::once(&old.top).chain(&old.older).map(version_bytes).sum();
                self.bytes = (self.bytes + added).saturating_sub(freed);
            }
        }
        if self.bytes > self.reservation.bytes() { self.make_room() } else { Ok(()) }
    }

    /// The write of this key that a reader at `upto` sees: `None` if there is none, `Some(None)` for a deletion.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn get(&self, key: &Key, upto: Sequence) -> Result<Option<Option<Bytes>>, Error> {
        if let Some(slot) = self.map.get(key) {
            let versions = std::iter::once(&slot.top).chain(&slot.older);
            if let Some(version) = self.newest(versions, upto) {
                return Ok(Some(version.value.clone()));
            }
        }
        let hash = self.spilled.as_ref().map_or(0, |_| filter::hash(key.as_bytes()));
        for run in self.runs().iter().rev() {
            if let Some(versions) = run.get(key, hash)?
                && let Some(version) = self.newest(versions.iter(), upto)
            {
                return Ok(Some(version.value.clone()));
            }
        }
        Ok(None)
    }

    /// Whether a key was written or deleted after a reader at this number.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn is_written_after(&self, key: &Key, seq: Sequence) -> Result<bool, Error> {
        if let Some(slot) = self.map.get(key)
            && let Some(version) = self.newest(std::iter::once(&slot.top).chain(&slot.older), self.current)
        {
            return Ok(version.seq > seq);
        }
        let hash = self.spilled.as_ref().map_or(0, |_| filter::hash(key.as_bytes()));
        for run in self.runs().iter().rev() {
            if let Some(versions) = run.get(key, hash)?
                && let Some(version) = self.newest(versions.iter(), self.current)
            {
                return Ok(version.seq > seq);
            }
        }
        Ok(false)
    }

    /// Whether there may be writes in this span. On disk only the first and last keys of segments are checked.
    pub fn touches(&self, span: &Span) -> bool {
        !span.is_empty()
            && (self.map.range(span).next().is_some() || self.runs().iter().any(|run| run.overlaps(span)))
    }

    /// The writes in a span that a reader at `upto` sees, in key order or in reverse.
    pub fn cursor(&self, span: &Span, reverse: bool, upto: Sequence) -> Cursor<'_> {
        let mut runs = Vec::with_capacity(self.runs().len());
        for run in self.runs().iter().rev().filter(|run| run.overlaps(span)) {
            runs.push(Source { cursor: run.cursor(span, reverse), head: None, done: false });
        }
        let map = self.map.range(span);
        let span = (!self.omitted.is_empty()).then(|| span.clone());
        Cursor { buffer: self, span, map, map_head: None, runs, last_run: None, streak: None, reverse, upto }
    }

    /// Oldest first.
    fn runs(&self) -> &[Run] {
        self.spilled.as_ref().map(|spilled| spilled.runs.as_slice()).unwrap_or_default()
    }

    fn newest<'a>(&self, versions: impl Iterator<Item = &'a Version>, upto: Sequence) -> Option<&'a Version> {
        versions.into_iter().find(|version| self.is_seen(version, upto))
    }

    fn is_seen(&self, version: &Version, upto: Sequence) -> bool {
        version.seq <= upto && !is_void(&self.voids, version.seq)
    }

    fn make_room(&mut self) -> Result<(), Error> {
        let can_spill = self.spill_dir.is_some();
        if !can_spill || self.bytes <= self.bytes_max {
            let missing = self.bytes - self.reservation.bytes();
            let grown =
                self.reservation.grow(missing.max(RESERVE_STEP)).or_else(|_| self.reservation.grow(missing));
            match grown {
                Ok(()) => return Ok(()),
                Err(error) if !can_spill => return Err(error.into()),
                Err(_) => {}
            }
        }
        self.spill()
    }

    /// Writes everything in memory to a sorted run.
    fn spill(&mut self) -> Result<(), Error> {
        let Some(dir) = self.spill_dir.clone() else { return Ok(()) };
        let spilled = match self.spilled.take() {
            Some(spilled) => spilled,
            None => {
                let cache =
                    self.account.child("write filters", self.bytes_max.min(self.account.bytes_max() / 8));
                Box::new(Spilled::new(RunFile::create(&dir, cache)?))
            }
        };
        let spilled = self.spilled.insert(spilled);
        let mut writer = RunWriter::new(&spilled.file);
        let mut versions: Vec<&Version> = Vec::new();
        for (key, slot) in self.map.iter() {
            versions.clear();
            versions.extend(
                std::iter::once(&slot.top).chain(&slot.older).filter(|v| !is_void(&self.voids, v.seq)),
            );
            if !versions.is_empty() {
                writer.push(key, &versions)?;
            }
        }
        spilled.runs.extend(writer.finish(0)?);
        self.map = SortedMap::new();
        self.bytes = 0;
        self.spills += 1;
        self.reservation.clear();
        self.runs_reservation.clear();
        Ok(self.runs_reservation.grow(spilled.runs.iter().map(|run| run.memory_bytes).sum())?)
    }
}

impl Drop for WriteBuffer {
    fn drop(&mut self) {
        if let Some(spilled) = self.spilled.take() {
            spilled.close();
        }
    }
}

fn version_bytes(version: &Version) -> u64 {
    version.value.as_ref().map_or(0, |v| v.len() as u64) + VERSION_BYTES
}

fn is_void(voids: &[(Sequence, Sequence)], seq: Sequence) -> bool {
    if voids.is_empty() {
        return false;
    }
    let after = voids.partition_point(|&(after, _)| after < seq);
    after > 0 && seq <= voids[after - 1].1
}

struct Source {
    cursor: RunCursor,
    head: Option<(Key, Versions)>,
    done: bool,
}

impl Source {
    fn fill(&mut self) -> Result<(), Error> {
        if self.head.is_none() && !self.done {
            self.head = self.cursor.next()?;
            self.done = self.head.is_none();
        }
        Ok(())
    }
}

/// Merges memory and runs. See [`WriteBuffer::cursor`].
pub struct Cursor<'a> {
    buffer: &'a WriteBuffer,
    /// Its span, if the buffer omits any keys.
    span: Option<Span>,
    map: sorted::Range<'a, Slot>,
    map_head: Option<(&'a Key, &'a Slot)>,
    /// Newest first.
    runs: Vec<Source>,
    /// The run that had the last key.
    last_run: Option<usize>,
    /// A run that had several keys in a row, and the next key of all other sources. The runs of a load in key order do
    /// not overlap, so each of their keys needs one comparison.
    streak: Option<(usize, Option<Key>)>,
    reverse: bool,
    upto: Sequence,
}

impl Cursor<'_> {
    /// The next write: the key, with its value or `None` for a deletion.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    #[allow(clippy::should_implement_trait)] // It can fail.
    pub fn next(&mut self) -> Result<Option<(Key, Option<Bytes>)>, Error> {
        loop {
            let write = self.next_write()?;
            let (Some(span), Some((key, _))) = (&self.span, &write) else { return Ok(write) };
            let buffer = self.buffer;
            let omitted = buffer.omitted.get(buffer.omitted.partition_point(|omitted| omitted.end <= *key));
            let rest = match omitted.filter(|omitted| omitted.start <= *key) {
                None => return Ok(write),
                Some(omitted) if self.reverse => Span::new(span.start.clone(), omitted.start.clone()),
                Some(omitted) => Span::new(omitted.end.clone(), span.end.clone()),
            };
            *self = buffer.cursor(&rest, self.reverse, self.upto);
        }
    }

    fn next_write(&mut self) -> Result<Option<(Key, Option<Bytes>)>, Error> {
        loop {
            if let Some((run, bound)) = &self.streak {
                let (source, reverse) = (&mut self.runs[*run], self.reverse);
                source.fill()?;
                let leads = |key: &Key| bound.as_ref().is_none_or(|bound| precedes(key, bound, reverse));
                if let Some((key, versions)) = source.head.take_if(|(key, _)| leads(key)) {
                    match versions.into_iter().find(|version| self.buffer.is_seen(version, self.upto)) {
                        Some(version) => return Ok(Some((key, version.value))),
                        None => continue,
                    }
                }
                self.streak = None;
            }
            let Some(key) = self.next_key(None)? else { return Ok(None) };
            let mut found: Option<Option<Bytes>> = None;
            if let Some((_, slot)) = self.map_head.take_if(|(k, _)| **k == key) {
                let versions = std::iter::once(&slot.top).chain(&slot.older);
                found = self.buffer.newest(versions, self.upto).map(|v| v.value.clone());
            }
            let before = self.last_run.take();
            for (run, source) in self.runs.iter_mut().enumerate() {
                if let Some((_, versions)) = source.head.take_if(|(k, _)| *k == key) {
                    self.last_run = Some(run);
                    if found.is_none() {
                        found = self.buffer.newest(versions.iter(), self.upto).map(|v| v.value.clone());
                    }
                }
            }
            if let Some(run) = self.last_run.filter(|run| Some(*run) == before) {
                self.streak = Some((run, self.next_key(Some(run))?));
            }
            if let Some(value) = found {
                return Ok(Some((key, value)));
            }
        }
    }

    /// The next key in memory and in all runs but one.
    fn next_key(&mut self, except: Option<usize>) -> Result<Option<Key>, Error> {
        if self.map_head.is_none() {
            self.map_head = if self.reverse { self.map.next_back() } else { self.map.next() };
        }
        let mut least: Option<&Key> = self.map_head.map(|(key, _)| key);
        for (_, source) in self.runs.iter_mut().enumerate().filter(|(run, _)| Some(*run) != except) {
            source.fill()?;
            if let Some((key, _)) = &source.head
                && least.is_none_or(|least| precedes(key, least, self.reverse))
            {
                least = Some(key);
            }
        }
        Ok(least.cloned())
    }
}

fn precedes(key: &Key, other: &Key, reverse: bool) -> bool {
    if reverse { key > other } else { key < other }
}
