//! The cluster settings of placement and of the background checks, and the flags that cluster settings replace.

use std::time::Duration;

use crate::config::Config;
use crate::placement::Limits;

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

impl Limits {
    /// These limits, with the cluster settings for requests and merges in place of the flags.
    pub(crate) fn with_settings(self) -> Limits {
        Limits {
            requests: RANGE_REQUESTS_MAX.entry().setting().or(self.requests),
            merge_after: MERGE_AFTER.setting_or(self.merge_after),
            ..self
        }
    }
}

/// The value of each flag that a cluster setting replaces, with the name and in the unit of that setting.
pub(crate) fn flag_values(config: &Config) -> Vec<(&'static str, u64)> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let mut values = vec![
        (MERGE_AFTER.entry().name, millis(config.range_limits.merge_after)),
        (
            RANGE_REQUESTS_MAX.entry().name,
            config.range_limits.requests.unwrap_or(RANGE_REQUESTS_MAX.entry().default),
        ),
        (DEAD_AFTER.entry().name, millis(config.dead_after)),
        (CHECK_INTERVAL.entry().name, millis(config.check_interval)),
        (replica::SNAPSHOT_RATE.entry().name, config.rebalance_rate),
        (catalog::zone::RANGE_MAX_BYTES.entry().name, config.range_limits.bytes),
    ];
    if let Some(traces) = &config.telemetry.traces {
        let per_million = (traces.sample_ratio * 1e6).round() as u64;
        values.push((base::trace::SAMPLES_PER_MILLION.entry().name, per_million));
    }
    values
}
