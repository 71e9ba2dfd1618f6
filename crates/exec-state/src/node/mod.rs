//! [`Node`]: what all sessions of a gateway node share.
//!
//! Here are the types of its fields, the messages to other [`Gateways`], and the work that needs no SQL transaction:
//! logins, signals, sequences, cluster settings. What the node counts is kept here, and [`crate::observation`] reports it.

mod advisory_host;
mod analyses;
pub(crate) mod barriers;
pub mod blocking;
mod catalog_reads;
mod cluster_settings;
pub mod commit_handle;
mod destinations;
pub mod dropped_data;
pub(crate) mod gateways;
pub mod hot_rows;
pub mod idempotency;
pub(crate) mod incident_budgets;
pub mod jobs;
pub mod key_scan_costs;
mod layout_cache;
pub mod login;
mod metrics;
pub mod past;
pub mod plan_pins;
pub mod pushdown;
pub mod range_parts;
pub mod regions;
pub mod remedies;
pub mod replay_metrics;
mod rmw_prediction;
mod role_limits;
pub mod running_ids;
mod secrets;
pub mod sequence;
mod services;
mod signal;
pub mod standby;
pub mod statement_intervals;
pub mod statement_stats;
pub mod status;
pub mod stored_catalog;
pub mod telemetry;
pub mod tokens;
pub mod totals;
pub(crate) mod waits;
mod working_transactions;
pub mod zones;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use advisory_locks::{Announcement, Manager, Peers, Usage};
use base::env::Env;
use base::map::HashMap;
use base::memory::Account;
use base::metrics::{Counter, Gauge, Histogram, Registry};
use base::version::{ClusterVersion, Inactive, Version};
use base::{Key, Timestamp};
use catalog::zone::Zone;
use parking_lot::Mutex;
use proto::{BoxFuture, RangeAdmin};
use txn::Coordinator;

use self::advisory_host::AdvisoryHost;
use self::barriers::StoredBarriers;
pub use self::destinations::check_destination;
pub use self::gateways::{Gateways, Gathered, may_be_at, process_id};
use self::hot_rows::HotRows;
use self::jobs::Jobs;
use self::layout_cache::LayoutCache;
use self::metrics::SessionMetrics;
use self::replay_metrics::ReplayCounters;
use self::rmw_prediction::RmwPrediction;
use self::sequence::Sequences;
use self::statement_stats::StatementStats;
use self::stored_catalog::StoredCatalog;
use self::telemetry::{StatementMetrics, TraceExport};
use crate::basics::time::to_postgres;
use crate::services::Services;
use crate::session::SessionShared;
use crate::session::cancel::Reason;
use crate::session::notify::Channels;
use crate::session::spill_file::TempFiles;

/// Limits of a node's SQL work.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Memory that the statements and write buffer of one session may use, in bytes. Beyond it: 53200.
    pub session_bytes_max: u64,
    /// Directory for sorts that do not fit in memory.
    pub temp_dir: PathBuf,
    /// `--external-io-dir`, without links: the only directory whose files COPY may read.
    pub external_io_dir: Option<PathBuf>,
    /// How often a transaction is retried after a conflict before the client gets an error. 0: never.
    pub attempts_max: u32,
    /// Memory for what a retry of a transaction needs: statements, parameters, COPY data. A transaction that needs
    /// more is not retried.
    pub replay_bytes_max: u64,
    /// How long after its first conflict a transaction is still retried.
    pub replay_time_max: Duration,
    /// How long rows of dropped and truncated tables are kept: as long as old versions, for reads AS OF SYSTEM TIME.
    pub garbage_ttl: Duration,
    /// How long one command of a commit may take. With zero, dropped data count as committed at once.
    pub commit_max: Duration,
    /// The settings of ranges where no zone configuration says otherwise.
    pub zone: Zone,
    /// The values of the flags that cluster settings replace, by the name of the setting. They are only shown.
    pub flag_values: Vec<(&'static str, u64)>,
    /// Clients authenticate, and privileges are always checked.
    pub secure: bool,
    /// See [`Node::check_destination`].
    pub allowed_destinations: Option<outbound::Destinations>,
    /// The proxy for the connections of subscriptions and changefeeds.
    pub outbound_proxy: Option<outbound::Proxy>,
    /// The secrets that SQL may name.
    pub secrets: security::secrets::Secrets,
    /// Numbers and links the records of the audit log.
    pub audit_chain: Option<Arc<audit_chain::Chain>>,
    /// Takes the records of the audit log. Without it they go to the log of the node.
    pub audit_file: Option<tokio::sync::mpsc::Sender<String>>,
    /// The default of `compatibility`.
    pub compatibility: catalog::Compatibility,
    /// The default of `log_min_duration_statement`.
    pub slow_after: Option<Duration>,
    /// The values of read-only settings that describe the node, such as `port`.
    pub shown_settings: Vec<(&'static str, String)>,
    /// Where the traces of statements go.
    pub traces: Option<TraceExport>,
}

impl Default for NodeConfig {
    fn default() -> NodeConfig {
        NodeConfig {
            session_bytes_max: 512 << 20,
            temp_dir: std::env::temp_dir().join("holdfast"),
            external_io_dir: None,
            attempts_max: 32,
            replay_bytes_max: 8 << 20,
            replay_time_max: Duration::from_secs(30),
            garbage_ttl: Duration::from_secs(600),
            commit_max: Duration::ZERO,
            zone: Zone::default(),
            flag_values: Vec::new(),
            secure: false,
            allowed_destinations: None,
            outbound_proxy: None,
            secrets: security::secrets::Secrets::default(),
            audit_chain: None,
            audit_file: None,
            compatibility: catalog::Compatibility::default(),
            slow_after: None,
            shown_settings: Vec::new(),
            traces: None,
        }
    }
}

/// The parts that a node is built from.
pub struct NodeParts {
    /// Coordinates transactions.
    pub coordinator: Arc<Coordinator>,
    /// Shows and splits ranges.
    pub ranges: Arc<dyn RangeAdmin>,
    /// Clock, random numbers, tasks.
    pub env: Env,
    /// The memory account of the node.
    pub memory: Account,
    /// Where metrics are registered.
    pub metrics: Registry,
    /// Limits.
    pub config: NodeConfig,
    /// Says which formats all nodes understand.
    pub version: ClusterVersion,
}

/// What all sessions of a gateway node share.
pub struct Node {
    /// Coordinates transactions.
    pub coordinator: Arc<Coordinator>,
    /// Shows and splits ranges.
    pub ranges: Arc<dyn RangeAdmin>,
    /// Clock, random numbers, tasks.
    pub env: Env,
    /// The memory account of the node.
    pub memory: Account,
    /// Metrics.
    pub metrics: Registry,
    /// Limits.
    pub config: NodeConfig,
    /// Says which formats all nodes understand.
    pub version: ClusterVersion,
    /// Where statements keep what does not fit in memory.
    pub temp_files: TempFiles,
    /// When the node was started: microseconds since 2000-01-01 UTC.
    pub started: i64,
    /// Its part of the cluster's graph of waits.
    pub waits: Arc<lock_waits::Waits>,
    /// The table locks of its sessions, and the gates of other nodes.
    pub table_locks: Arc<table_locks::Manager>,
    /// The stored jobs and schedules of the cluster.
    pub durable_jobs: Arc<::jobs::Jobs>,
    pub(crate) services: OnceLock<Services>,
    /// It takes part in the jobs of schema changes, so its sessions may start them.
    pub runs_builds: AtomicBool,
    pub(crate) barriers: Arc<StoredBarriers>,
    pub catalog: Arc<StoredCatalog>,
    pub(crate) cluster_settings: cluster_settings::ClusterSettings,
    pub(crate) plan_pins: plan_pins::PlanPins,
    pub layouts: LayoutCache,
    pub key_scan_costs: key_scan_costs::KeyScanCosts,
    pub(crate) last_zones: parking_lot::Mutex<Option<zones::LastZones>>,
    /// The plans that sessions keep without being asked. They take no memory from queries.
    pub cached_statements: Account,
    pub sequences: Arc<Sequences>,
    pub channels: Channels,
    pub advisory: Arc<Manager>,
    /// The CPU time of limited roles and databases.
    pub shares: Arc<admission::Shares>,
    pub(crate) gateways: OnceLock<Arc<dyn Gateways>>,
    pub(crate) past: OnceLock<Arc<history::History>>,
    /// Ordinary roles read the history in turns, because no account counts the answers of the nodes.
    pub(crate) past_scan: tokio::sync::Mutex<()>,
    pub counters: Counters,
    pub statement_stats: StatementStats,
    /// The counters of tables, indexes and databases.
    pub(crate) totals: totals::NodeTotals,
    pub(crate) jobs: Arc<Mutex<Jobs>>,
    /// Its COPY statements. The next one to begin removes those that have ended.
    pub(crate) copies: Mutex<Vec<Weak<Mutex<system_views::CopyStatus>>>>,
    pub(crate) incidents: incident_budgets::Incidents,
    pub contention: Contention,
    pub digest_key: DigestKey,
    /// Seals the handles of unknown commits.
    pub(crate) handle_secret: OnceLock<security::sealing::Secret>,
    pub(crate) idempotency: idempotency::Databases,
    pub garbage: tokio::sync::Notify,
    /// Wakes [`Node::store_choices_in_background`].
    pub(crate) older_definitions: tokio::sync::Notify,
    pub(crate) analyses: analyses::Analyses,
    /// When [`Node::follow_catalog`] reads the catalog again, by the monotonic clock.
    pub(crate) catalog_due: Mutex<Duration>,
    /// See [`Node::set_sole_gateway`].
    sole: AtomicBool,
    /// See [`Node::begin_drain`].
    is_draining: tokio::sync::watch::Sender<bool>,
    rowids: AtomicU64,
    /// See [`crate::observation::unasked_conflicts`].
    pub(crate) unasked_conflicts: Mutex<std::collections::BTreeSet<String>>,
    /// The ids of its transactions.
    pub(crate) ids: running_ids::RunningIds,
    sessions: Mutex<HashMap<i32, Arc<SessionShared>>>,
}

/// The key of the hashes by which a replay compares its results with those that the client has seen.
#[derive(Clone, Copy)]
pub struct DigestKey(pub u128);

/// Metrics of sessions.
pub struct Counters {
    pub replays: ReplayCounters,
    pub(crate) loads: metrics::LoadCounters,
    pub statement_metrics: StatementMetrics,
    pub(crate) sessions: Gauge,
    pub(crate) session_metrics: SessionMetrics,
    pub(crate) logins_accepted: Counter,
    pub(crate) logins_refused: Counter,
    pub statements: Counter,
    pub plans: Counter,
    pub custom_plans: Counter,
    pub point_reads: Counter,
    /// Writes that have run without operators.
    pub point_writes: Counter,
    /// Lines of COPY FROM that another thread has read.
    pub copy_lines_ahead: Counter,
    pub errors: Counter,
    pub retries: Counter,
    pub conflicts_shown: Counter,
    /// Statements that were answered from a stale snapshot, because the node was cut off.
    pub stale_reads: Counter,
    pub seconds: Histogram,
}

/// What a node has learnt about the rows that its transactions compete for.
#[derive(Default)]
pub struct Contention {
    pub hot_rows: HotRows,
    pub rmw_prediction: RmwPrediction,
}

impl Node {
    /// Builds a node from its parts.
    pub fn new(parts: NodeParts) -> Arc<Node> {
        let registry = &parts.metrics;
        let logins = |outcome| registry.counter("sql_logins_total", &[("outcome", outcome)], "Logins.");
        let counters = Counters {
            logins_accepted: logins("accepted"),
            logins_refused: logins("refused"),
            sessions: registry.gauge("sql_sessions", &[], "Open sessions."),
            session_metrics: SessionMetrics::new(registry),
            statements: registry.counter("sql_statements_total", &[], "Statements begun."),
            plans: registry.counter("sql_plans_total", &[], "Statements bound and planned."),
            custom_plans: registry.counter(
                "sql_custom_plans_total",
                &[],
                "Plans made for the values of parameters.",
            ),
            point_reads: registry.counter(
                "sql_point_reads_total",
                &[],
                "Reads of one row without operators.",
            ),
            copy_lines_ahead: registry.counter(
                "sql_copy_lines_ahead_total",
                &[],
                "Lines of COPY FROM that were read while earlier ones were inserted.",
            ),
            point_writes: registry.counter(
                "sql_point_writes_total",
                &[],
                "Writes of few rows without operators.",
            ),
            errors: registry.counter("sql_errors_total", &[], "Statements that failed."),
            retries: registry.counter(
                "sql_retries_total",
                &[],
                "Transactions retried after a conflict, from their first statement.",
            ),
            conflicts_shown: registry.counter(
                "sql_conflicts_shown_total",
                &[],
                "Serialization failures and deadlocks that were returned to clients.",
            ),
            stale_reads: registry.counter(
                "sql_stale_reads_total",
                &[],
                "Statements that read a stale snapshot because the node was cut off.",
            ),
            seconds: registry.histogram("sql_statement_seconds", &[], "Duration of statements."),
            replays: ReplayCounters::new(registry),
            loads: metrics::LoadCounters::new(registry),
            statement_metrics: StatementMetrics::new(registry),
        };
        let digest_key = DigestKey(parts.env.secret_rng().next_u128());
        let started = to_postgres(parts.env.clock().wall());
        let waits = lock_waits::Waits::new(parts.coordinator.node(), parts.env.clone(), registry);
        let advisory =
            Manager::new(&parts.coordinator, parts.env.clone(), waits.clone(), Arc::new(AdvisoryHost));
        waits.add_holders(Arc::<Manager>::downgrade(&advisory));
        let catalog = StoredCatalog::new(&parts.coordinator, &parts.env);
        let layouts = LayoutCache::new(catalog.clone(), parts.memory.bytes_max());
        let barriers = Arc::new(StoredBarriers::new(catalog.clone()));
        let table_locks = table_locks::Manager::new(table_locks::Parts {
            node: parts.coordinator.node(),
            process: parts.coordinator.process(),
            env: parts.env.clone(),
            clock: parts.coordinator.clock().clone(),
            waits: waits.clone(),
            barriers: barriers.clone(),
            metrics: registry.clone(),
        });
        let durable_jobs = ::jobs::Jobs::new(parts.coordinator.clone(), parts.env.clone(), registry);
        let node = Arc::new(Node {
            durable_jobs,
            temp_files: TempFiles {
                env: parts.env.clone(),
                dir: parts.config.temp_dir.clone(),
                room: parts.coordinator.settings().temp_room.clone(),
            },
            shares: admission::Shares::new(
                parts.coordinator.settings().admission.clone(),
                parts.env.cpu().clone(),
            ),
            services: OnceLock::new(),
            runs_builds: AtomicBool::new(false),
            is_draining: tokio::sync::watch::Sender::new(false),
            table_locks,
            barriers,
            advisory,
            waits,
            gateways: OnceLock::new(),
            past: OnceLock::new(),
            past_scan: tokio::sync::Mutex::default(),
            ids: running_ids::RunningIds::new(&catalog),
            catalog,
            sequences: Sequences::new(&parts.coordinator, &parts.env, registry),
            coordinator: parts.coordinator,
            ranges: parts.ranges,
            env: parts.env,
            channels: Channels::new(parts.memory.bytes_max()),
            cached_statements: Account::root("cached statements", parts.memory.bytes_max() / 8),
            memory: parts.memory,
            metrics: parts.metrics,
            config: parts.config,
            version: parts.version,
            started,
            sole: AtomicBool::new(false),
            layouts,
            last_zones: Default::default(),
            counters,
            statement_stats: StatementStats::new(started),
            totals: Default::default(),
            jobs: Arc::default(),
            copies: Mutex::default(),
            incidents: Default::default(),
            contention: Contention::default(),
            digest_key,
            cluster_settings: Default::default(),
            plan_pins: Default::default(),
            handle_secret: OnceLock::new(),
            idempotency: Default::default(),
            garbage: tokio::sync::Notify::new(),
            older_definitions: tokio::sync::Notify::new(),
            analyses: Default::default(),
            key_scan_costs: Default::default(),
            catalog_due: Mutex::default(),
            rowids: AtomicU64::new(0),
            unasked_conflicts: Mutex::default(),
            sessions: Mutex::default(),
        });
        node.waits.set_sessions(Arc::<Node>::downgrade(&node));
        node
    }

    /// Creates the cluster's catalog if it does not exist, and removes the advisory locks of earlier runs of this
    /// process. Call it once the cluster serves requests, before the first session is opened.
    ///
    /// # Errors
    /// If the catalog cannot be read or written.
    pub fn bootstrap(self: &Arc<Self>) -> BoxFuture<'_, datum::Result<()>> {
        Box::pin(async move {
            self.catalog.bootstrap().await?;
            match self.load_handle_secret().await {
                // A node must start on a full disk too. `await_handle_secret` tries again.
                Err(error) if error.code() != datum::error::sqlstate::DISK_FULL => return Err(error),
                _ => {}
            }
            self.load_cluster_settings().await?;
            self.join_roll().await;
            self.table_locks.learn_gates().await;
            self.advisory.sweep().await
        })
    }

    /// Checks that all nodes understand a feature, before a statement stores anything in its format.
    ///
    /// # Errors
    /// 55000 if the cluster version is older than `needed`.
    pub fn require_version(&self, needed: Version, feature: &'static str) -> datum::Result<()> {
        self.version.require(needed, feature).map_err(|inactive| {
            let code = datum::error::sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE;
            datum::Error::new(code, inactive.to_string()).hint(Inactive::HINT)
        })
    }

    /// Whether writers store large values [apart](datum::apart). Those that lie apart are read and deleted in any case.
    pub fn stores_values_apart(&self) -> bool {
        self.version.is_active(Version::RELEASE_0_6)
    }

    /// A process id for work without a client. Those of clients are not negative.
    pub fn background_pid(&self) -> i32 {
        (self.env.rng().next_u64() as i32) | i32::MIN
    }

    /// Says whether this is the only gateway node of the cluster. Then no other node has sessions, or leaves temporary
    /// tables behind. Set it to `false` before another gateway serves its first session.
    pub fn set_sole_gateway(&self, sole: bool) {
        self.sole.store(sole, Ordering::SeqCst);
        self.advisory.set_sole_gateway(sole);
        if !sole {
            // From now on this node may have to remove what other nodes left.
            self.garbage.notify_one();
        }
    }

    /// See [`Node::set_sole_gateway`].
    pub fn is_sole_gateway(&self) -> bool {
        self.sole.load(Ordering::SeqCst)
    }

    /// Gives back this node's read lease on a key, because another node is about to write the key. Returns the latest
    /// timestamp at which this node relied on the lease; `None` if that is unknown.
    pub fn give_back<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Option<Timestamp>> {
        Box::pin(async move {
            let leased = [&self.catalog.version, self.sequences.appointment(), self.sequences.changes_key()];
            let found = leased.iter().position(|leased| leased.key() == key)?;
            leased[found].give_back().await
        })
    }

    /// Ends the sessions that wait for a job or read a changefeed, now and later. A drain waits for all other statements.
    pub fn begin_drain(&self) {
        self.is_draining.send_replace(true);
    }

    pub fn is_draining(&self) -> bool {
        *self.is_draining.borrow()
    }

    /// Runs work that may have no end. Fails with 57P01 once the drain has begun.
    pub fn until_drain<'a, T: Send + 'a>(
        &'a self,
        work: impl Future<Output = datum::Result<T>> + Send + 'a,
    ) -> BoxFuture<'a, datum::Result<T>> {
        Box::pin(async move {
            let code = datum::error::sqlstate::ADMIN_SHUTDOWN;
            tokio::select! {
                biased;
                () = self.draining() => Err(datum::Error::new(code, "terminating connection because the node stops")),
                done = work => done,
            }
        })
    }

    /// Resolves once the drain has begun.
    pub fn draining(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // The sender lives as long as this node.
            let _ = self.is_draining.subscribe().wait_for(|is_draining| *is_draining).await;
        })
    }

    /// Ends every session, for a drain.
    pub fn terminate_all(&self) {
        let sessions: Vec<_> = self.sessions.lock().values().cloned().collect();
        sessions.iter().for_each(|session| session.cancel.terminate(Reason::Shutdown));
    }

    /// Every open session, by process id.
    pub fn sessions(&self) -> Vec<Arc<SessionShared>> {
        let mut sessions: Vec<_> = self.sessions.lock().values().cloned().collect();
        sessions.sort_by_key(|session| session.pid);
        sessions
    }

    pub fn session(&self, pid: i32) -> Option<Arc<SessionShared>> {
        self.sessions.lock().get(&pid).cloned()
    }

    pub fn enter(&self, session: &Arc<SessionShared>) {
        self.sessions.lock().insert(session.pid, session.clone());
        self.counters.sessions.add(1);
    }

    pub fn leave(&self, session: &SessionShared) {
        session.advisory.end_session();
        session.table_locks.end_transaction();
        session.builds.end_transaction(false);
        self.keep_counts(session);
        self.catalog.limits.leave(session);
        if let Some(publisher) = self.publisher() {
            publisher.end_session(session.pid);
        }
        if self.sessions.lock().remove(&session.pid).is_some() {
            self.counters.sessions.add(-1);
            self.counters.session_metrics.end_session(session);
        }
        if session.temporary().is_some() {
            // The rows of its temporary tables have to be removed.
            self.garbage.notify_one();
        }
    }

    /// Now, in microseconds since 2000-01-01 UTC.
    pub fn now(&self) -> i64 {
        to_postgres(self.env.clock().wall())
    }

    /// A hidden row id: unique, and growing at each node. The top bit stays clear; the low bits are the node's.
    pub fn next_rowid(&self) -> i64 {
        const NODE_BITS: u32 = 12;
        let node = self.coordinator.node().0 & ((1 << NODE_BITS) - 1);
        // One id per 16 µs on average is enough; a burst runs ahead of the clock.
        let now = self.env.clock().wall() / 16_384;
        let mut last = self.rowids.load(Ordering::Relaxed);
        let next = loop {
            let next = now.max(last + 1);
            match self.rowids.compare_exchange_weak(last, next, Ordering::Relaxed, Ordering::Relaxed) {
                Ok(_) => break next,
                Err(other) => last = other,
            }
        };
        ((next << NODE_BITS | node) & (u64::MAX >> 1)) as i64
    }

    /// The time since a moment of [`Node::now`].
    pub fn time_since(&self, moment: i64) -> Duration {
        Duration::from_micros(u64::try_from(self.now().saturating_sub(moment)).unwrap_or(0))
    }

    /// Keeps the counts of a session that ends.
    pub fn keep_counts(&self, session: &SessionShared) {
        if !session.is_maintenance.load(Ordering::Relaxed) {
            self.totals.totals.lock().collect(session, self.now());
        }
    }

    /// Whether this node has a lease for advisory locks.
    pub fn has_advisory_lease(&self) -> bool {
        self.advisory.check_lease()
    }

    /// Frees the advisory locks of lost nodes. Drop the future when this node stops.
    pub fn free_lost_advisory_locks(&self, peers: Arc<dyn Peers>) -> BoxFuture<'static, ()> {
        Box::pin(self.advisory.clone().watch_peers(peers))
    }

    /// After its sessions have ended: waits until other nodes can take their advisory locks.
    pub fn advisory_locks_freed(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.advisory.claims_dropped())
    }

    /// Notes which sessions of another node wait for an advisory lock, so that they get their turn.
    pub fn hear_advisory_requests(&self, announcement: Announcement) -> Usage {
        self.advisory.hear(announcement)
    }
}
