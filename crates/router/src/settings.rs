//! [`Settings`]: the limits of the router, each with its reason.

use std::time::Duration;

/// Limits of the router.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How long one request looks for a leaseholder. Longer than two elections, and short enough for a client.
    pub search_max: Duration,
    /// The same for a range without a quorum, which cannot elect a leader. Only a moment, in case the nodes are just
    /// back.
    pub floor_max: Duration,
    /// The first pause between two rounds over the replicas. It doubles each time, with jitter.
    pub backoff_min: Duration,
    /// The longest pause.
    pub backoff_max: Duration,
    /// How often one request is split again because ranges have changed.
    pub cuts_max: u32,
    /// Parts of one request that are sent at once.
    pub parallel_max: usize,
    /// A read of several keys is refused if all ranges together answer more. Its sender then asks for fewer keys.
    pub get_bytes_max: u64,
    /// How long a batch waits for a node. Its work is small, and nobody may need its answers.
    pub batch_wait_max: Duration,
}

base::threshold! {
    /// The parts of one request that are sent to their ranges at once.
    PARALLEL_MAX: usize = 16, Count "router.parallel_requests", drawn 1..=4;
    /// A read of several keys is divided if all ranges together answer more than this.
    GET_BYTES_MAX: u64 = 64 << 20, Bytes "router.get_bytes", drawn (1 << 10)..=(64 << 10);
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            search_max: Duration::from_secs(5),
            floor_max: Duration::from_secs(1),
            backoff_min: Duration::from_millis(1),
            backoff_max: Duration::from_millis(100),
            cuts_max: 32,
            parallel_max: PARALLEL_MAX.get(),
            get_bytes_max: GET_BYTES_MAX.get(),
            batch_wait_max: Duration::from_secs(2),
        }
    }
}
