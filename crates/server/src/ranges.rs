//! [`Ranges`]: range operations that SQL needs: splitting a range, and the status of ranges.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, RangeId, Span};
use proto::{BoxFuture, KvError, RangeAdmin, RangeEvent, RangeStatus, Request, SplitRequest};
use txn::{Coordinator, TxnOptions};

use crate::cluster::range_status::RangeStatuses;

/// The only range of a new cluster. All other ranges are made by splits and get their ids from a counter.
pub const FIRST_RANGE: RangeId = RangeId(1);
/// How long a split retries while its range is unavailable.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// Range operations for SQL. See the module.
pub struct Ranges {
    statuses: RangeStatuses,
    coordinator: Arc<Coordinator>,
}

impl Ranges {
    /// The ranges of this node's cluster.
    pub fn new(statuses: RangeStatuses, coordinator: Arc<Coordinator>) -> Ranges {
        Ranges { statuses, coordinator }
    }

    /// An id that no range has ever had. The counter is a system key and is raised in a transaction of its own.
    async fn next_id(&self) -> Result<RangeId, KvError> {
        let taken = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                let key = exec::next_range_key();
                let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
                let next = match found {
                    Some(bytes) => exec::decode_counter(&bytes).map_err(txn::Error::User)?,
                    None => FIRST_RANGE.0 + 1,
                };
                txn.put(key, exec::encode_counter(next + 1).into())?;
                Ok(RangeId(next))
            })
        });
        taken.await.map_err(|error| KvError::Unavailable {
            range: FIRST_RANGE,
            why: format!("cannot get an id for a new range: {error}"),
        })
    }
}

impl RangeAdmin for Ranges {
    fn split_at(&self, at: Key) -> BoxFuture<'_, Result<(), KvError>> {
        Box::pin(async move {
            let child = self.next_id().await?;
            let started = tokio::time::Instant::now();
            loop {
                // Safe to repeat: if a range already begins at this key, the request does nothing.
                let request = Request::Split(SplitRequest { at: at.clone(), child });
                match self.coordinator.sender().send(request).await {
                    Ok(_) => return Ok(()),
                    Err(KvError::Unknown(_) | KvError::Unavailable { .. } | KvError::RangeChanged { .. })
                        if started.elapsed() < UNAVAILABLE_MAX =>
                    {
                        tokio::time::sleep(PAUSE).await;
                    }
                    Err(error) => return Err(error),
                }
            }
        })
    }

    fn statuses<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<RangeStatus>, KvError>> {
        Box::pin(self.statuses.all(span))
    }

    fn events(&self) -> BoxFuture<'_, Vec<RangeEvent>> {
        Box::pin(self.statuses.events())
    }
}
