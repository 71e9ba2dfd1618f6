//! Removes what sessions and DDL have left behind: temporary schemas, abandoned loads, and the rows of dropped tables.

use std::sync::Arc;
use std::time::Duration;

use proto::BoxFuture;
use tokio::time::Instant;

use crate::node::{Node, dropped_data};
use crate::transaction::{placing, private_load, temporary};

/// The pause after a failure, and while garbage collection is switched off.
const TRY_AGAIN: Duration = Duration::from_secs(60);
/// A pass over the dropped data reads all records, and these stay for hours. Without a rest between two passes, each
/// DROP would cost more than the one before.
const REST_PER_RECORD: Duration = Duration::from_millis(1);
const REST_MAX: Duration = Duration::from_secs(60);

impl Node {
    /// Removes temporary schemas of ended sessions, and the rows of dropped and truncated tables, in an endless loop.
    /// The owner of the node runs it as a task.
    pub fn collect_garbage(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut times = dropped_data::CommitTimes::default();
            let mut rests_until = Instant::now();
            loop {
                // Temporary schemas first, because removing them drops tables.
                let schemas = temporary::collect(&self).await;
                let loads = private_load::collect(&self).await;
                let mut wait: Option<Duration> = None;
                let rest = rests_until.saturating_duration_since(Instant::now());
                let rows = match catalog::zone::COLLECTS_GARBAGE.get() {
                    true if !rest.is_zero() => Ok(Some(rest)),
                    true => {
                        let next = collect_dropped_data(&self, &mut times).await;
                        rests_until =
                            Instant::now() + REST_PER_RECORD.mul_f64(times.count() as f64).min(REST_MAX);
                        next
                    }
                    false => Ok(Some(TRY_AGAIN)),
                };
                for result in [schemas, loads, rows] {
                    let next = match result {
                        Ok(next) => next,
                        Err(error) => {
                            tracing::debug!(%error, "cannot delete the rows of dropped tables; will try again");
                            Some(self.config.garbage_ttl.min(TRY_AGAIN))
                        }
                    };
                    wait = [wait, next].into_iter().flatten().min();
                }
                let due = async {
                    match wait {
                        Some(wait) => tokio::time::sleep(wait).await,
                        None => std::future::pending().await,
                    }
                };
                tokio::select! {
                    () = due => {}
                    () = self.garbage.notified() => {}
                }
            }
        })
    }
}

/// Clears the spans that are due, and releases the places that have become empty. Returns the time until the next span is
/// due, if there is one.
pub async fn collect_dropped_data(
    node: &Arc<Node>,
    times: &mut dropped_data::CommitTimes,
) -> datum::Result<Option<Duration>> {
    let next = dropped_data::collect(node, times).await?;
    placing::release_former_places(node).await?;
    Ok(next)
}
