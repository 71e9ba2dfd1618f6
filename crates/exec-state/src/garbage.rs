//! Removes what sessions and DDL have left behind: temporary schemas, abandoned loads, and the rows of dropped tables.

use std::sync::Arc;
use std::time::Duration;

use proto::BoxFuture;

use crate::node::Node;
use crate::{dropped_data, private_load, temporary};

/// The pause after a failure, and while garbage collection is switched off.
const TRY_AGAIN: Duration = Duration::from_secs(60);

impl Node {
    /// Removes temporary schemas of ended sessions, and the rows of dropped and truncated tables, in an endless loop.
    /// The owner of the node runs it as a task.
    pub fn collect_garbage(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut times = dropped_data::CommitTimes::default();
            loop {
                // Temporary schemas first, because removing them drops tables.
                let schemas = temporary::collect(&self).await;
                let loads = private_load::collect(&self).await;
                let mut wait: Option<Duration> = None;
                let rows = match catalog::zone::COLLECTS_GARBAGE.get() {
                    true => dropped_data::collect(&self, &mut times).await,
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
