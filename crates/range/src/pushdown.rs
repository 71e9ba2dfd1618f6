//! Runs the updates of `datum` on a row of a range.

use base::interrupt::{Interrupt, watching};
use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Batch, Error};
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

/// [`apply`] for a statement that its gateway cannot cancel any more. If the expressions take long, it fails with an
/// error after which each release runs the statement at the gateway.
pub(crate) fn apply_if_quick(update: &RowUpdate, key: &[u8], old: Option<&[u8]>) -> Result<Changed, KvError> {
    let is_slow = || base::long_polls::is_long().then_some(Interrupt::TimedOut);
    match watching(&is_slow, || apply(update, key, old)) {
        (changed, None) => changed,
        (_, Some(_)) => Err(Error::new(
            sqlstate::LOCK_NOT_AVAILABLE,
            "the change of a row takes too long at its leaseholder",
        )
        .into()),
    }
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
