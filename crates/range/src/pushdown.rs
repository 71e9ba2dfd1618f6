//! Runs programs of `datum` on the rows of a range.

use std::sync::Arc;

use bytes::Bytes;
use datum::program::{ProgramRunner, RowOutcome};
use datum::{Batch, Program, RowUpdate};
use proto::KvError;

/// A program that processes the rows of one scan.
pub(crate) struct Runner(ProgramRunner);

impl Runner {
    pub(crate) fn new(program: Arc<Program>) -> Result<Runner, KvError> {
        Ok(Runner(ProgramRunner::new(program)?))
    }

    /// Adds a row. Returns whether it gives a row of output (for aggregates: whether it belongs to a group).
    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) -> datum::Result<bool> {
        self.0.push(key, value)
    }

    /// Whether it reads the keys of the rows.
    pub(crate) fn needs_keys(&self) -> bool {
        self.0.needs_keys()
    }

    /// The approximate size of the output in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.0.bytes() as u64
    }

    pub(crate) fn finish(self) -> Result<Batch, KvError> {
        Ok(self.0.finish()?)
    }
}

/// The result of an update of one row.
pub(crate) struct Changed {
    /// The row's new value. `Some(None)` deletes the row; `None` writes nothing.
    pub write: Option<Option<Bytes>>,
    /// The returning columns, if a row qualified.
    pub returning: Option<Batch>,
}

/// Applies the update to the newest version of the row.
pub(crate) fn apply(update: &RowUpdate, key: &[u8], old: Option<&[u8]>) -> Result<Changed, KvError> {
    let RowOutcome { write, returned } = update.apply(key, old)?;
    let returning = returned.map(|row| {
        let mut batch = Batch::with_capacity(row.len(), 1);
        batch.push(row);
        batch
    });
    Ok(Changed { write: write.map(|value| value.map(Bytes::from)), returning })
}
