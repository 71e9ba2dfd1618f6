//! Fetches the [large values](datum::apart) of rows that the transaction has read (LV3).
//!
//! ```text
//!   stored rows ──► the keys of their wanted values ──► own writes, memory, or one request ──► rows with these values
//! ```
//! A value changes only together with its row (LV1). So the read of the row has settled all uncertainty, and its lock or
//! its place in the read set covers the value. A fetch records nothing, and does not move the snapshot.
//!
//! At the weaker isolation levels a row may be newer than the snapshot, because it was locked or checked. Its values are
//! read at the latest commits. If they do not match, another transaction has changed the row between the two reads, which
//! is a conflict.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Key, Timestamp};
use bytes::Bytes;
use datum::RowLayout;
use datum::apart::{self, Part, Reference};
use proto::BoxFuture;
use sql_eval::Program;
use sql_eval::program::ProgramRunner;

use crate::buffer::{OwnWrites, Sequence};
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::isolation::{Read, ReadAt};
use crate::planted::{self, Bug};
use crate::transaction::Transaction;
use crate::wide_rows::PART_BYTES;

/// The columns whose large values a reader needs.
#[derive(Clone, Debug)]
pub struct WantedValues {
    /// Their ids.
    columns: Vec<u32>,
    /// Of these, the reader only passes on the references, unless a value is shorter than `carried_bytes_min`.
    carried: Vec<u32>,
    carried_bytes_min: u64,
}

impl WantedValues {
    /// All columns of a primary index.
    pub fn all(layout: &RowLayout) -> WantedValues {
        WantedValues::new(layout, |_| true, &[])
    }

    /// The columns whose ids `is_needed` accepts. Those with the `carried` ordinals are not fetched: they decode to their
    /// references.
    pub fn new(layout: &RowLayout, is_needed: impl Fn(u32) -> bool, carried: &[usize]) -> WantedValues {
        let needed = layout.value.iter().filter(|column| is_needed(column.id));
        let carried = needed.clone().filter(|column| carried.contains(&(column.ordinal as usize)));
        WantedValues {
            columns: needed.map(|column| column.id).collect(),
            carried: carried.map(|column| column.id).collect(),
            carried_bytes_min: 0,
        }
    }

    /// The same for the columns that a program decodes.
    ///
    /// # Errors
    /// As [`ProgramRunner::new`].
    pub fn of_program(program: &Arc<Program>, carried: &[usize]) -> datum::Result<WantedValues> {
        let runner = ProgramRunner::new(program.clone())?;
        Ok(WantedValues::new(&program.layout, |id| runner.needs_column(id), carried))
    }

    /// Fetches the values of the carried columns too, if they are shorter than this.
    #[must_use]
    pub fn fetching_below(self, carried_bytes_min: u64) -> WantedValues {
        WantedValues { carried_bytes_min, ..self }
    }

    /// The size of the values that are fetched for a stored row.
    pub fn bytes_for(&self, value: &[u8]) -> u64 {
        if !apart::has_references(value) {
            return 0;
        }
        // The fetch reports a damaged row.
        let references = apart::references(value).unwrap_or_default();
        let fetched = references.iter().filter(|(column, reference)| self.fetches(*column, *reference));
        fetched.fold(0, |sum, (_, reference)| sum.saturating_add(reference.len))
    }

    /// How many of the first rows should get their values together. It is at least one of any.
    pub fn rows_in_part(&self, rows: &[(Key, Bytes)]) -> usize {
        self.rows_within(rows, u64::MAX)
    }

    /// Removes so many rows from those that wait, and returns them.
    pub fn take_part(&self, waiting: &mut Vec<(Key, Bytes)>) -> Vec<(Key, Bytes)> {
        let count = self.rows_in_part(waiting);
        waiting.drain(..count).collect()
    }

    /// [`WantedValues::rows_in_part`] if the rows should also stay within this size.
    pub(crate) fn rows_within(&self, rows: &[(Key, Bytes)], bytes_max: u64) -> usize {
        let bytes_max = bytes_max.min(PART_BYTES.get() as u64);
        let mut bytes = 0_u64;
        let beyond = rows.iter().position(|(_, value)| {
            bytes = bytes.saturating_add(self.bytes_for(value)).saturating_add(value.len() as u64);
            bytes > bytes_max
        });
        beyond.map_or(rows.len(), |at| at.max(1))
    }

    fn fetches(&self, column: u32, reference: Reference) -> bool {
        self.columns.contains(&column)
            && (!self.carried.contains(&column) || reference.len < self.carried_bytes_min)
    }
}

impl Coordinator {
    /// Whether one of its transactions has ever fetched a large value. If not, all values that they have read were inside
    /// of their rows.
    pub fn has_fetched_values(&self) -> bool {
        self.has_fetched_values.load(Ordering::Relaxed)
    }

    /// [`Transaction::fetch_values`] for rows that were read at this timestamp. Without a reference it sends nothing.
    ///
    /// # Errors
    /// As [`Coordinator::read_at`] and [`Transaction::fetch_values`].
    pub async fn fetch_past_values(
        self: &Arc<Self>,
        rows: &mut [(Key, Bytes)],
        wanted: &WantedValues,
        read_ts: Timestamp,
    ) -> Result<(), Error> {
        if rows.iter().any(|(_, value)| apart::has_references(value)) {
            self.read_at(read_ts).await?.fetch_values(rows, wanted, Read::Untracked(OwnWrites::All)).await?;
        }
        Ok(())
    }
}

impl Transaction {
    /// Replaces the wanted references in rows of a primary index, which were just read for this purpose. Within a
    /// [check](Transaction::begin_check) it reads the snapshot of the check. The caller bounds the size of the values
    /// with [`WantedValues::rows_in_part`].
    ///
    /// # Errors
    /// `Conflict` if a row has changed in between, `Corrupt` if a value is missing or wrong. Otherwise as
    /// [`Transaction::get`].
    pub fn fetch_values<'a>(
        &'a mut self,
        rows: &'a mut [(Key, Bytes)],
        wanted: &'a WantedValues,
        read: Read,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let (at, options) = self.rules().of(read);
        let at = if options.lock.is_some() { ReadAt::Latest } else { at };
        let upto = self.buffer.read_sequence(options.own_writes);
        Box::pin(self.fetch_values_at(rows, wanted, upto, at))
    }

    /// The same for rows that the statement has locked, each in its newest version or in that of the snapshot.
    ///
    /// # Errors
    /// As [`Transaction::fetch_values`].
    pub fn fetch_locked_values<'a>(
        &'a mut self,
        rows: &'a mut [(Key, Bytes)],
        wanted: &'a WantedValues,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let upto = self.buffer.read_sequence(OwnWrites::BeforeStatement);
        Box::pin(self.fetch_values_at(rows, wanted, upto, ReadAt::Latest))
    }

    /// `at` says where the rows come from, if the isolation level can leave the snapshot.
    pub(crate) async fn fetch_values_at(
        &mut self,
        rows: &mut [(Key, Bytes)],
        wanted: &WantedValues,
        upto: Sequence,
        at: ReadAt,
    ) -> Result<(), Error> {
        let mut positions: Vec<usize> =
            (0..rows.len()).filter(|row| apart::has_references(&rows[*row].1)).collect();
        let newer = match self.is_checking() {
            false if planted::on(Bug::LargeValueFromLatest) => positions.clone(),
            false if self.rules().checks_latest && !self.is_fixed() => {
                self.newer_rows(rows, wanted, upto, at).await?
            }
            _ => Vec::new(),
        };
        positions.retain(|row| newer.binary_search(row).is_err());
        let mut unmatched = self.join_values(rows, &positions, wanted, upto, ReadAt::Snapshot).await?;
        unmatched.extend(self.join_values(rows, &newer, wanted, upto, ReadAt::Latest).await?);
        let Some(&row) = unmatched.first() else { return Ok(()) };
        let (key, value) = &rows[row];
        let stored = self.read_exactly(std::slice::from_ref(key), None).await?.pop().flatten();
        Err(match stored.as_ref() == Some(value) {
            true => Error::Corrupt("a large value is missing, or does not match its row".into()),
            false => Error::Conflict { key: key.clone(), read_ts: self.snapshot_ts(), blocker: None },
        })
    }

    /// The ascending positions of the rows that need values, and may be newer than the snapshot.
    async fn newer_rows(
        &mut self,
        rows: &[(Key, Bytes)],
        wanted: &WantedValues,
        upto: Sequence,
        at: ReadAt,
    ) -> Result<Vec<usize>, Error> {
        let mut newer = Vec::new();
        let mut doubtful = Vec::new();
        for (row, (key, value)) in rows.iter().enumerate() {
            if wanted.bytes_for(value) == 0 {
                continue;
            }
            // An own write has copied its references from the newest version, which it has locked.
            if self.buffer.get(key, upto)?.is_some() {
                newer.push(row);
            } else if at == ReadAt::Latest {
                doubtful.push(row);
            }
        }
        // The latest commits are not right for all of these. FOR KEY SHARE lets others change its rows, and the recheck
        // of a join also has rows of the snapshot. Two versions of a row differ at least in their xmin.
        let keys: Vec<Key> = doubtful.iter().map(|row| rows[*row].0.clone()).collect();
        for (row, seen) in doubtful.into_iter().zip(self.unrecorded_values(&keys, upto).await?) {
            if seen.as_ref() != Some(&rows[row].1) {
                newer.push(row);
            }
        }
        newer.sort_unstable();
        Ok(newer)
    }

    /// Gives the rows at these positions their values from one view. Returns those whose values are not there.
    async fn join_values(
        &mut self,
        rows: &mut [(Key, Bytes)],
        positions: &[usize],
        wanted: &WantedValues,
        upto: Sequence,
        view: ReadAt,
    ) -> Result<Vec<usize>, Error> {
        let mut keys = Vec::new();
        // For each row that changes: its position, and those of its values among the keys.
        let mut extents = Vec::new();
        let mut memory = self.coordinator.memory.reservation();
        for &row in positions {
            let (key, value) = &rows[row];
            let references = apart::references(value).map_err(Error::User)?;
            if !references.iter().any(|(column, _)| wanted.columns.contains(column)) {
                continue;
            }
            let first = keys.len();
            for (column, reference) in references {
                if wanted.fetches(column, reference) {
                    memory.grow(reference.len)?;
                    keys.push(apart::key(key.as_bytes(), column));
                }
            }
            extents.push((row, first..keys.len()));
        }
        if let Some(key) = keys.first().filter(|_| !self.is_fixed()) {
            self.footprint.note(key);
        }
        let values = match view {
            _ if keys.is_empty() => Vec::new(),
            ReadAt::Snapshot => self.unrecorded_values(&keys, upto).await?,
            ReadAt::Latest => {
                self.read_latest(false)?;
                let values = self.unrecorded_values(&keys, upto).await;
                self.end_check();
                values?
            }
        };
        self.coordinator.metrics.large_values_read.add(keys.len() as u64);
        self.coordinator.has_fetched_values.fetch_or(!keys.is_empty(), Ordering::Relaxed);
        let mut unmatched = Vec::new();
        for (row, extent) in extents {
            let mut fetched = values[extent].iter();
            let joined = apart::join(&rows[row].1, |column, reference| {
                if wanted.fetches(column, reference) {
                    Part::Fetched(fetched.next().and_then(|value| value.as_deref()))
                } else if wanted.carried.contains(&column) {
                    Part::Carried
                } else {
                    Part::Left
                }
            });
            match joined {
                Ok(joined) => rows[row].1 = Bytes::from(joined),
                // Its references were read above, so the row itself is sound.
                Err(_) => unmatched.push(row),
            }
        }
        Ok(unmatched)
    }

    /// The values of keys at the present read_ts, with the own writes up to this one.
    async fn unrecorded_values(&mut self, keys: &[Key], upto: Sequence) -> Result<Vec<Option<Bytes>>, Error> {
        let is_dry_run = self.is_dry_run();
        let mut values = Vec::with_capacity(keys.len());
        let mut missing = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            let own = self.buffer.get(key, upto)?;
            let known = own.or_else(|| self.known()?.use_row(key, is_dry_run));
            if known.is_none() {
                missing.push(at);
            }
            values.push(known.flatten());
        }
        if missing.is_empty() {
            return Ok(values);
        }
        let asked: Vec<Key> = missing.iter().map(|at| keys[*at].clone()).collect();
        if is_dry_run {
            asked.iter().for_each(|key| _ = self.want_row(key));
        }
        for (at, value) in missing.into_iter().zip(self.read_exactly(&asked, None).await?) {
            values[at] = value;
        }
        Ok(values)
    }
}
