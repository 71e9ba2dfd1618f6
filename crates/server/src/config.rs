//! [`Config`]: the configuration of a node. The binary sets the defaults.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::version::Version;
use external_storage::Stores;
use placement_planner::Locality;
use security::Security;

use crate::clock::ClockConfig;
use crate::descriptors::Shares;
use crate::membership::Identity;
use crate::placement::Limits;
use crate::settings::{CHECK_INTERVAL, DEAD_AFTER, MERGE_AFTER, RANGE_REQUESTS_MAX};
use crate::telemetry::Telemetry;

/// The configuration of a node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address for PostgreSQL clients, `host:port`; port 0 means any free port.
    pub sql_addr: String,
    /// The address for other nodes.
    pub rpc_addr: String,
    /// The address for health checks and metrics.
    pub http_addr: String,
    /// The names under which an insecure node shows its console, besides addresses, `localhost` and the advertised name.
    pub http_hosts: Vec<String>,
    /// Certificates, and the rules for logins. Without them nothing is encrypted, and nothing is checked.
    pub security: Option<Security>,
    /// The file for the audit log; `None` means the log of the node.
    pub audit_file: Option<PathBuf>,
    /// Where the audit log is uploaded to.
    pub audit_store: Option<audit_chain::Archive>,
    /// The secrets that SQL may name.
    pub secrets: security::secrets::Secrets,
    /// The directory of `nodelocal://` URLs. Without it this node has none.
    pub external_io_dir: Option<PathBuf>,
    /// Keys, rules, audit records or other files of the node are in that directory, so COPY reads no file.
    pub external_io_has_secrets: bool,
    /// Where subscriptions and changefeeds may connect. Without a list: nowhere, unless the node is insecure.
    pub allowed_destinations: Option<outbound::Destinations>,
    /// The proxy for the connections of subscriptions and changefeeds.
    pub outbound_proxy: Option<outbound::Proxy>,
    /// Opens `s3://` URLs.
    pub object_stores: Option<Arc<dyn Stores>>,
    /// Opens the webhooks and the clusters of Kafka that changefeeds name.
    pub sinks: Option<Arc<dyn changefeeds::Sinks>>,
    /// The slow-statement log, traces, and the filter of the log.
    pub telemetry: Telemetry,
    /// The address at which other nodes reach this one; `None` means the rpc address.
    pub advertise_addr: Option<String>,
    /// Addresses of nodes to bootstrap with, or of a cluster to join, if the disk is empty.
    pub join: Vec<String>,
    /// Bootstrap a cluster when this many nodes see each other, if the disk is empty.
    pub bootstrap_expect: Option<u32>,
    /// If all founders of a cluster have a rank, they get their node ids in that order. Otherwise the order is random.
    pub founder_rank: Option<u16>,
    /// The identity in the data directory, for engines of older versions, which do not contain it.
    pub identity: Option<Identity>,
    /// The cluster version is not raised above this one, so that nodes can go back to an older binary.
    pub hold_version: Option<Version>,
    /// How the time of the node relates to the clock of its machine.
    pub clock: ClockConfig,
    /// When a node has been silent for this long, its replicas are rebuilt on other nodes.
    pub dead_after: Duration,
    /// Where this node is. The replicas of a range are on nodes that are far from each other.
    pub locality: Locality,
    /// When ranges are split and merged.
    pub range_limits: Limits,
    /// How many bytes of snapshots this node sends to new replicas per second; 0 = no limit.
    pub rebalance_rate: u64,
    /// Each range and each table with indexes is checked once in this time; zero = never.
    pub check_interval: Duration,
    /// The greatest allowed difference between two clocks. Cloud machines with NTP stay far below 250 ms.
    pub max_offset: Duration,
    /// The default of the setting `compatibility`.
    pub compatibility: catalog::Compatibility,
    /// The greatest number of connections.
    pub connections_max: usize,
    /// How many of them are only for superusers, unless it is the default.
    pub connections_reserved: Option<usize>,
    /// The file descriptors for each purpose. They may allow fewer connections.
    pub descriptors: Shares,
    /// The greatest size of a client message in bytes.
    pub statement_bytes_max: usize,
    /// Memory for all sessions together, in bytes.
    pub memory_bytes: u64,
    /// Memory for the whole process, in bytes, if its container has a limit.
    pub process_bytes: Option<u64>,
    /// The number of threads that help with long scans, beside those of the runtime.
    pub scan_helpers: usize,
    /// The keys of one step of bulk work: [`admission::SLICE_KEYS`], except in tests.
    pub slice_keys: usize,
    /// The sizes of the files of backups: the default, except in tests.
    pub backup_limits: backup::Limits,
    /// Directory for sorts and write buffers that do not fit in memory. Emptied at start.
    pub temp_dir: PathBuf,
    /// Whether the files in it are encrypted.
    pub encrypts_temp_files: bool,
    /// Where the node keeps its history. Without it, nothing is recorded.
    pub history: Option<history::Config>,
    /// How long old versions are kept.
    pub gc_ttl: Duration,
    /// Interval between two garbage collections.
    pub gc_interval: Duration,
    /// The longest deadline of a command of a commit. Transaction records, and versions that a repeated command looks
    /// for, are kept for longer than this (T5a, T9).
    pub commit_deadline_max: Duration,
    /// Intents older than this are recovered by the leaseholder instead of their coordinator.
    pub recover_after: Duration,
    /// A range's log is truncated when it has this many bytes. A follower that lacks truncated entries needs a
    /// snapshot.
    pub log_bytes_max: u64,
    /// A follower without Raft operations for this long releases the memory of its Raft instance.
    pub hibernate_after: Duration,
    /// How long a drain goes on accepting sessions after the node has reported that it is not ready.
    pub drain_wait: Duration,
    /// How long a drain waits for open transactions. The whole stop takes up to ten seconds more.
    pub drain_timeout: Duration,
}

impl Config {
    /// The flags in which all nodes should agree, with their values. Otherwise the behaviour of the cluster depends on
    /// the node that has a session or leads a range. Nodes of different releases compare these texts.
    /// The memory limit travels with them.
    pub(crate) fn common_flags(&self) -> Vec<(String, String)> {
        let Limits { bytes, requests, merge_after, .. } = self.range_limits;
        let seconds = |duration: Duration| format!("{}s", duration.as_secs_f64());
        let flags = [
            ("compatibility", self.compatibility.name().to_owned()),
            ("gc-ttl", seconds(self.gc_ttl)),
            ("dead-after", seconds(self.dead_after)),
            ("clock-lead", seconds(self.clock.lead.unwrap_or_default())),
            ("range-max-bytes", bytes.to_string()),
            ("range-max-requests", requests.map_or_else(|| "unset".to_owned(), |it| it.to_string())),
            ("merge-after", seconds(merge_after)),
        ];
        let memory = self.process_bytes.map(|bytes| (rpc::MEMORY_FLAG, bytes.to_string()));
        flags.into_iter().chain(memory).map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// The value of each flag that a cluster setting replaces, with the name and in the unit of that setting.
    pub(crate) fn flag_values(&self) -> Vec<(&'static str, u64)> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let mut values = vec![
            (MERGE_AFTER.entry().name, millis(self.range_limits.merge_after)),
            (
                RANGE_REQUESTS_MAX.entry().name,
                self.range_limits.requests.unwrap_or(RANGE_REQUESTS_MAX.entry().default),
            ),
            (DEAD_AFTER.entry().name, millis(self.dead_after)),
            (CHECK_INTERVAL.entry().name, millis(self.check_interval)),
            (replica::SNAPSHOT_RATE.entry().name, self.rebalance_rate),
            (catalog::zone::RANGE_MAX_BYTES.entry().name, self.range_limits.bytes),
        ];
        if let Some(traces) = &self.telemetry.traces {
            let per_million = (traces.sample_ratio * 1e6).round() as u64;
            values.push((base::trace::SAMPLES_PER_MILLION.entry().name, per_million));
        }
        values
    }

    /// The greatest number of SQL sessions.
    pub(crate) fn sessions_max(&self) -> usize {
        self.connections_max.min(self.descriptors.sessions)
    }

    /// The number of SQL sessions that only superusers get. Other roles can always have one.
    pub(crate) fn sessions_reserved(&self) -> usize {
        let all = self.sessions_max();
        self.connections_reserved.unwrap_or((all / 2).min(3)).min(all.saturating_sub(1))
    }

    /// The greatest number of connections at the SQL port, with those that have not logged in.
    pub(crate) fn sql_sockets_max(&self) -> usize {
        self.descriptors.sessions + self.descriptors.pending
    }
}
