//! [`Config`]: the settings of replication.

use std::time::Duration;

use admission::Admission;
use storage::engine::share_of_block_cache;
use storage::stripes::StripeLimits;

use crate::pending_writes::PendingWrites;

/// The settings of replication.
#[derive(Clone, Debug)]
pub struct Config {
    /// L, the length of a lease. A leader may serve reads for L after it sent the last message that a quorum
    /// acknowledged. A voter that acknowledged a message votes for no other node for L (T7a). L bounds the gap after a
    /// leader's crash.
    pub lease: Duration,
    /// How often a leader sends heartbeats. A lease must survive the loss of a few of them.
    pub heartbeat_interval: Duration,
    /// How often leaders close timestamps and look for idle ranges.
    pub beat: Duration,
    /// How old a timestamp is when it is closed. A commit that takes longer must move to a later timestamp.
    pub close_behind: Duration,
    /// A follower without Raft operations for this long hibernates, at the latest after twice this time. It is longer
    /// than the pause between the heartbeats of a few quiescent ranges, so that small clusters do not hibernate.
    pub hibernate_after: Duration,
    /// How many entries of a range are in flight at once. Further commands wait and share the next entry. A few
    /// entries hide the latency of a sync; many would make each entry small. With a distant quorum there are more.
    pub entries_in_flight_max: usize,
    /// An entry takes more commands up to this size. A larger command gets an entry of its own.
    pub entry_bytes_max: usize,
    /// How long a deferrable command waits to share an entry with another command. Example: the record of a commit
    /// whose client has its answer already. It is longer than the pause between two commands of a busy range.
    pub company_wait_max: Duration,
    /// How long a sync of the log waits for entries that Raft already has. A fraction of the time of a sync.
    pub sync_wait_max: Duration,
    /// A range's log is truncated once it is longer than this.
    pub log_bytes_max: u64,
    /// Once a range's log is longer than this, the data engine is flushed so that the log can be truncated (T13).
    pub log_bytes_flush: u64,
    /// A range's log is kept for slow followers until it is longer than this.
    pub log_bytes_kept: u64,
    /// How many bytes of snapshots this node sends per second; 0 = no limit.
    pub snapshot_bytes_per_second: u64,
    /// Snapshots are bulk work.
    pub admission: Admission,
    /// Counts the writes of the log.
    pub pending_writes: PendingWrites,
    /// The size of the cache of newest versions ([`storage::HeadCache`]).
    pub head_cache_bytes: usize,
    /// The size of the cache of columns, and its metrics.
    pub stripes: StripeLimits,
    /// How long a request waits for this replica to become leaseholder before it fails.
    pub leaseholder_wait_max: Duration,
    /// A range's size is estimated again after this time even without writes, because data move from memory to files.
    pub size_check_interval: Duration,
}

/// A duration for a message to people.
pub(crate) fn rounded(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}

base::threshold! {
    /// The log entries of a range that are in flight at once.
    ENTRIES_IN_FLIGHT_MAX: usize = 4, Count "raft.entries_in_flight", drawn 1..=3;
    /// From this round trip on, a follower gets several appends at once, and a quorum more entries in flight.
    pub(crate) DISTANT_ROUND_TRIP: Duration = Duration::from_millis(2), Time "raft.pipeline_round_trip",
        drawn Duration::ZERO..=Duration::from_millis(1);
    /// The size up to which commands share a log entry.
    ENTRY_BYTES_MAX: usize = 1 << 20, Bytes "raft.entry_bytes", drawn 256..=(16 << 10);
    /// How long a command that nobody waits for tries to share a log entry with another.
    COMPANY_WAIT_MAX: Duration = Duration::from_millis(10), Time "raft.deferred_command_wait",
        drawn Duration::from_millis(1)..=Duration::from_millis(5);
    /// The size of a node's cache of newest versions, unless that follows from its block cache.
    HEAD_CACHE_BYTES: usize = 32 << 20, Bytes "cache.newest_versions_total_bytes", drawn (2 << 10)..=(96 << 10);
}

impl Default for Config {
    fn default() -> Config {
        Config {
            lease: Duration::from_millis(800),
            heartbeat_interval: Duration::from_millis(150),
            beat: Duration::from_secs(1),
            close_behind: Duration::from_secs(2),
            hibernate_after: Duration::from_secs(5),
            entries_in_flight_max: ENTRIES_IN_FLIGHT_MAX.get(),
            entry_bytes_max: ENTRY_BYTES_MAX.get(),
            company_wait_max: COMPANY_WAIT_MAX.get(),
            sync_wait_max: Duration::from_micros(100),
            log_bytes_max: 16 << 20,
            log_bytes_flush: 128 << 20,
            log_bytes_kept: 1 << 30,
            snapshot_bytes_per_second: 0,
            admission: Admission::default(),
            pending_writes: PendingWrites::default(),
            head_cache_bytes: HEAD_CACHE_BYTES.get(),
            stripes: StripeLimits::default(),
            leaseholder_wait_max: Duration::from_secs(2),
            size_check_interval: Duration::from_secs(60),
        }
    }
}

impl Config {
    /// The defaults for a data engine with a block cache of this size; 0 if it has none.
    pub fn for_block_cache(bytes: u64) -> Config {
        Config { head_cache_bytes: share_of_block_cache(bytes, &HEAD_CACHE_BYTES), ..Config::default() }
    }

    /// Rejects settings that contradict each other.
    pub(crate) fn check(&self) -> Result<(), String> {
        if self.heartbeat_interval * 3 > self.lease {
            return Err(format!(
                "heartbeat_interval must be at most a third of the lease ({})",
                rounded(self.lease)
            ));
        }
        if self.entries_in_flight_max == 0 {
            return Err("entries_in_flight_max must be at least 1".into());
        }
        if self.log_bytes_flush < self.log_bytes_max {
            return Err("log_bytes_flush must not be less than log_bytes_max".into());
        }
        Ok(())
    }
}
