//! Truncates the logs of ranges that are not written any more. The usual truncation runs only when a log grows, and
//! leaves megabytes of each.

use std::time::Duration;

use base::GroupId;
use base::map::HashMap;
use tokio::time::Instant;

use super::Store;

/// A log of less than this share of [`Config::log_bytes_max`](crate::Config::log_bytes_max) stays.
const KEPT_ONE_OF: u64 = 16;
/// A log that has grown by less than this share is idle.
const GROWTH_ONE_OF: u64 = 256;
/// The least time between two truncations. Each one flushes the data engine, and many small files slow reads down.
const PAUSE: Duration = Duration::from_secs(60);

/// What [`Store::truncate_idle_logs`] remembers between two calls.
#[derive(Default)]
pub struct LogSizes {
    /// The long logs at the last call.
    long: HashMap<GroupId, u64>,
    /// What a truncation has left of these: a leader keeps its last entry, which may be large.
    left: HashMap<GroupId, u64>,
    truncated: Option<Instant>,
}

impl Store {
    /// Truncates the long logs that have hardly grown since the last call.
    ///
    /// # Errors
    /// If the data engine cannot be flushed.
    pub async fn truncate_idle_logs(&self, sizes: &mut LogSizes) -> storage::Result<()> {
        let shared = &self.0.shared;
        let bytes_max = shared.config.log_bytes_max;
        let mut idle = self.0.all_that(|replica| replica.log_bytes() > bytes_max / KEPT_ONE_OF);
        let long = idle.iter().map(|replica| (replica.id(), replica.log_bytes())).collect();
        let before = std::mem::replace(&mut sizes.long, long);
        sizes.left.retain(|range, bytes| sizes.long.get(range) == Some(&*bytes));
        idle.retain(|replica| {
            let growth = before.get(&replica.id()).map(|bytes| replica.log_bytes().abs_diff(*bytes));
            growth.is_some_and(|growth| growth < bytes_max / GROWTH_ONE_OF)
                && !sizes.left.contains_key(&replica.id())
                && !self.is_log_kept(replica)
        });
        if idle.is_empty() || sizes.truncated.is_some_and(|at| at.elapsed() < PAUSE) {
            return Ok(());
        }
        sizes.truncated = Some(Instant::now());
        // T13.
        let data = shared.engines.data.clone();
        shared.env.run_blocking(move || data.sync()).await?;
        for replica in idle {
            replica.truncate(false).await;
            sizes.left.insert(replica.id(), replica.log_bytes());
        }
        Ok(())
    }
}
