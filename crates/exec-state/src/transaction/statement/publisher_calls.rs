//! Calls of the functions on replication slots and positions. Their results are recorded, because a second call would
//! not return the changes that the first one has consumed.

use std::sync::atomic::Ordering;

use datum::{Datum, Error, Result};

use super::{AsyncOperation, StatementSession};
use crate::services::publisher::Caller;
use crate::services::unavailable;

impl StatementSession {
    /// The result of a call. The row is evaluated again when it has returned.
    pub(crate) fn publisher_call(&self, call: &[Datum]) -> Result<Datum> {
        let is_position = call.first().and_then(Datum::as_str) == Some(sql::CURRENT_LSN);
        let result = match self.recorded.published(call) {
            recorded if is_position => self.measurements(|known| {
                known.lsn = recorded.or(known.lsn.take());
                known.lsn.clone()
            }),
            recorded => {
                self.shared.slot_calls.fetch_add(1, Ordering::Relaxed);
                recorded
            }
        };
        result.ok_or_else(|| self.wait_for(AsyncOperation::Publisher))
    }

    /// Makes the call that a row waits for.
    pub(super) async fn call_publisher(&self) -> Result<()> {
        let pending = self.recorded.take_pending_call();
        let (call, _) = pending.ok_or_else(|| Error::internal("no call waits for the publisher"))?;
        let publisher = self.node.publisher().ok_or_else(|| unavailable("replication slots"))?;
        let result = publisher.call(self.caller(), call.clone()).await?;
        self.recorded.note_published(call, result);
        Ok(())
    }

    pub fn caller(&self) -> Caller {
        let is_fixed = self.is_as_of || self.is_in_block && self.shared.is_read_only();
        Caller {
            session: self.shared.clone(),
            rights: self.rights.clone(),
            format: self.format.clone(),
            has_written: self.has_written,
            read_ts: self.snapshot.as_ref().filter(|_| is_fixed).map(|snapshot| snapshot.read_ts()),
        }
    }
}
