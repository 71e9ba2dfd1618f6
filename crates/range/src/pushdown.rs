//! Runs the updates of `datum` on a row of a range.

use base::interrupt::{Interrupt, watching};
use base::version::{ClusterVersion, Version};
use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Batch, Error, apart};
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
/// error after which each release runs the statement at the gateway. It does so too if the change concerns a large
/// value, because that has a key of its own (LV5).
pub(crate) fn apply_if_quick(
    update: &RowUpdate,
    key: &[u8],
    old: Option<&[u8]>,
    version: &ClusterVersion,
) -> Result<Changed, KvError> {
    let is_slow = || base::long_polls::is_long().then_some(Interrupt::TimedOut);
    let is_large = |outcome: &RowOutcome| match &outcome.write {
        Some(Some(value)) if version.is_active(Version::RELEASE_0_6) => update.has_large_value(value),
        _ => Ok(false),
    };
    let reason = match watching(&is_slow, || update.apply(key, old)) {
        (_, Some(_)) => "the change of a row takes too long at its leaseholder",
        (Err(error), None) if !apart::is_not_fetched(&error) => return Err(error.into()),
        (Ok(outcome), None) if !is_large(&outcome)? => return Ok(changed(outcome)),
        (_, None) => "a leaseholder cannot read or write a large value",
    };
    Err(Error::new(sqlstate::LOCK_NOT_AVAILABLE, reason).into())
}

/// Applies the update to the newest version of the row.
pub(crate) fn apply(update: &RowUpdate, key: &[u8], old: Option<&[u8]>) -> Result<Changed, KvError> {
    Ok(changed(update.apply(key, old)?))
}

fn changed(RowOutcome { write, returned }: RowOutcome) -> Changed {
    let returning = returned.map(|row| {
        let mut batch = Batch::with_capacity(row.len(), 1);
        batch.push(row);
        batch
    });
    Changed { write: write.map(|value| value.map(Bytes::from)), returning }
}
