//! Runs the updates of `datum` on a row of a range.

use bytes::Bytes;
use datum::Batch;
use proto::KvError;
use sql_eval::RowUpdate;
use sql_eval::program::RowOutcome;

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
