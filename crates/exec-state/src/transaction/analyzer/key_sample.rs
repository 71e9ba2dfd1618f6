//! [`KeySample`]: the values that the keys of statistics objects have in a random sample of rows.

use std::hash::BuildHasher;

use base::memory::Reservation;
use datum::{Datum, Error, Result};
use foldhash::quality::FixedState;
use sql_eval::{EvalContext, Expr};

use crate::basics::error::out_of_memory;
use crate::transaction::analyzer::sample::VALUE_BYTES_MAX;

/// The value of a key in one row.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum KeyValue {
    Small(Datum),
    /// The hash of a value that is too large to be kept.
    Large(u64),
}

pub(crate) struct KeySample {
    pub keys: Vec<Expr>,
    /// One value for each key. Without keys there are no rows.
    pub rows: Vec<Vec<KeyValue>>,
    /// The rows for which these stand.
    pub table_rows: f64,
    /// The chance of each of those to be here.
    rate: f64,
    rows_max: usize,
    /// The first error of each key.
    failures: Vec<Option<Error>>,
    memory: Reservation,
}

impl KeyValue {
    pub fn datum(&self) -> Option<&Datum> {
        match self {
            KeyValue::Small(value) => Some(value),
            KeyValue::Large(_) => None,
        }
    }

    fn of(value: Datum) -> KeyValue {
        if value.memory_size() <= VALUE_BYTES_MAX {
            KeyValue::Small(value)
        } else {
            KeyValue::Large(FixedState::with_seed(0).hash_one(&value))
        }
    }
}

impl KeySample {
    pub fn new(keys: Vec<Expr>, rows_max: usize, memory: Reservation) -> KeySample {
        let failures = vec![None; keys.len()];
        KeySample { keys, rows: Vec::new(), table_rows: 0.0, rate: 1.0, rows_max, failures, memory }
    }

    /// Puts the keys of a table's row in the place of another row, or after the last one.
    ///
    /// The expressions get no session. So the owner of a table cannot use the rights of the role that analyzes it.
    pub fn put(&mut self, place: usize, row: &[Datum]) -> Result<()> {
        if self.keys.is_empty() {
            return Ok(());
        }
        let mut values = Vec::with_capacity(self.keys.len());
        for (key, failure) in self.keys.iter().zip(&mut self.failures) {
            let value = if failure.is_some() { Ok(Datum::Null) } else { key.eval(row, &EvalContext::none()) };
            values.push(KeyValue::of(value.unwrap_or_else(|error| {
                *failure = Some(error);
                Datum::Null
            })));
        }
        self.memory.grow(bytes_of(&values)).map_err(out_of_memory)?;
        match self.rows.get_mut(place) {
            Some(old) => self.memory.shrink(bytes_of(&std::mem::replace(old, values))),
            None => self.rows.push(values),
        }
        Ok(())
    }

    /// Ends the sampling of a table with so many rows.
    pub fn of_rows(mut self, table_rows: f64) -> KeySample {
        self.table_rows = table_rows.max(self.rows.len() as f64);
        if self.table_rows > 0.0 {
            self.rate = self.rows.len() as f64 / self.table_rows;
        }
        self
    }

    /// Adds the sample of another table. Both lose rows until all rows of both tables have had the same chance.
    pub fn merge(&mut self, mut other: KeySample) -> Result<()> {
        self.table_rows += other.table_rows;
        let rate = self.rate.min(other.rate).min(self.rows_max as f64 / self.table_rows.max(1.0));
        let seed = self.table_rows as u64;
        self.thin_out(rate, seed);
        other.thin_out(rate, !seed);
        let bytes = other.memory.bytes();
        other.memory.clear();
        self.memory.grow(bytes).map_err(out_of_memory)?;
        self.rows.append(&mut other.rows);
        for (own, other) in self.failures.iter_mut().zip(other.failures) {
            *own = own.take().or(other);
        }
        Ok(())
    }

    /// The error of one of the keys at these positions.
    pub fn failure(&self, positions: &[usize]) -> Option<&Error> {
        positions.iter().find_map(|at| self.failures.get(*at)?.as_ref())
    }

    /// A hash chooses the rows, so that equal tables get equal statistics.
    fn thin_out(&mut self, rate: f64, seed: u64) {
        if rate >= self.rate {
            return;
        }
        let (hasher, limit) = (FixedState::with_seed(seed), (rate / self.rate * u64::MAX as f64) as u64);
        let (mut number, mut freed) = (0_u64, 0);
        self.rows.retain(|row| {
            number += 1;
            let stays = hasher.hash_one(number) < limit;
            freed += if stays { 0 } else { bytes_of(row) };
            stays
        });
        self.memory.shrink(freed);
        self.rate = rate;
    }
}

fn bytes_of(row: &[KeyValue]) -> u64 {
    row.iter().map(|value| value.datum().map_or(size_of::<KeyValue>(), Datum::memory_size) as u64).sum()
}
