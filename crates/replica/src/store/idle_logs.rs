//! Truncates the logs of ranges that are not written any more. The usual truncation runs only when a log grows, and
//! leaves megabytes of each.

use base::RangeId;
use base::map::HashMap;

use super::Store;

/// A log of less than this share of [`Config::log_bytes_max`](crate::Config::log_bytes_max) stays.
const KEPT_ONE_OF: u64 = 16;

/// The sizes of the long logs at the last call of [`Store::truncate_idle_logs`].
#[derive(Default)]
pub struct LogSizes(HashMap<RangeId, u64>);

impl Store {
    /// Truncates the long logs that have hardly grown since the last call. Call it only while all nodes are live: a
    /// follower that is away would need a snapshot afterwards.
    ///
    /// # Errors
    /// If the data engine cannot be flushed.
    pub async fn truncate_idle_logs(&self, sizes: &mut LogSizes) -> storage::Result<()> {
        let shared = &self.0.shared;
        let kept = shared.config.log_bytes_max / KEPT_ONE_OF;
        let mut long = self.0.all_that(|replica| replica.log_bytes() > kept);
        let now = long.iter().map(|replica| (replica.range(), replica.log_bytes())).collect();
        let before = std::mem::replace(&mut sizes.0, now);
        let is_idle = |range, bytes: u64| {
            before.get(&range).is_some_and(|was| bytes.abs_diff(*was) < kept / KEPT_ONE_OF)
        };
        long.retain(|replica| is_idle(replica.range(), replica.log_bytes()));
        if long.is_empty() {
            return Ok(());
        }
        // T13.
        let data = shared.engines.data.clone();
        shared.env.run_blocking(move || data.sync()).await?;
        for replica in long {
            replica.truncate().await;
        }
        Ok(())
    }
}
