//! The cluster settings of placement and of the background checks.

use std::time::Duration;

const DAY_SECONDS: u64 = 86_400;

base::threshold! {
    /// How long ranges must have had few requests before they are merged. Replaces `--merge-after`.
    pub(crate) MERGE_AFTER: Duration = Duration::from_secs(300), Time "kv.range_merge.quiet_period",
        settable Duration::from_secs(1)..=Duration::from_secs(30 * DAY_SECONDS);
    /// Whether ranges with many requests are split.
    pub(crate) SPLITS_BY_LOAD: bool = true, Switch "kv.range_split.by_load.enabled", settable false..=true;
    /// The requests per second at which a range is split. Replaces `--range-max-requests`. If neither is set, CPU time
    /// decides.
    pub(crate) RANGE_REQUESTS_MAX: u64 = 2_500, Count "kv.range_split.load_qps_threshold", settable 10..=10_000_000;
    /// How long a node may be silent before its replicas are rebuilt on other nodes. Replaces `--dead-after`.
    pub(crate) DEAD_AFTER: Duration = Duration::from_secs(300), Time "server.time_until_store_dead",
        settable Duration::from_secs(10)..=Duration::from_secs(7 * DAY_SECONDS);
    /// Each range and each table with indexes is checked in the background once in this time; 0 means never.
    /// Replaces `--check-interval`.
    pub(crate) CHECK_INTERVAL: Duration = Duration::from_secs(DAY_SECONDS), Time "server.consistency_check.interval",
        settable Duration::ZERO..=Duration::from_secs(365 * DAY_SECONDS);
}
