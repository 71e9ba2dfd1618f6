//! The start of a [`Node`], in six stages. Each one returns what the next ones need.
//!
//! ```text
//!   open           the ports; health checks and metrics are answered from here on
//!   full_stop      only if this binary does not run at the stored cluster version: waits for all members, and raises it
//!   join_cluster   the clock, the identity of this node, and the connections to the other nodes
//!   open_ranges    the replicas of this node; waits until their ranges are served
//!   start_sql      transactions, sessions and system tables
//!   serve          background tasks and the SQL port
//! ```

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use admission::Admission;
use base::env::{Env, Net};
use base::memory::Account;
use base::metrics::Registry;
use base::{NodeId, ProcessId};
use catalog::zone::Zone;
use external_storage::Stores;
use gateway::Gateway;
use hybrid_clock::Clock;
use proto::BoxFuture;
use range::WaitGraph;
use replica::{PendingWrites, Ranges, Store};
use router::Router;
use rpc::{Network, NodeEntry, Versions};
use security::Pending;
use storage::{BlockLimits, Engine, Engines, Health, IntentBlocks, SweptEngine};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::catch_up::{CatchUp, Lag};
use super::health;
use super::quorum_wait::QuorumWait;
use super::readiness::Readiness;
use super::{END_TIMEOUT, Node, StopOnDrop, failure, poisoned};
use crate::config::Config;
use crate::debug_bundle::BundleSource;
use crate::external_io::NodeStores;
use crate::listen::Port;
use crate::membership::admin_calls::{AdminApi, AdminCalls};
use crate::membership::disk_history::DiskHistory;
use crate::membership::full_stop::FullStop;
use crate::membership::join_service::JoinService;
use crate::membership::upgrade::Upgrade;
use crate::membership::{self, Identify, Identity, first_use, identity, old_copy, rediscovery};
use crate::pages::{self, Pages};
use crate::peers::call_service::Handlers;
use crate::peers::gateways::OtherGateways;
use crate::peers::range_lookup::RangeLookup;
use crate::peers::range_status::RangeStatuses;
use crate::peers::range_transport::{RaftTransport, RangeTransport};
use crate::peers::txn_status::{LocalSql, TxnStatus};
use crate::peers::wait_peers::WaitPeers;
use crate::peers::{Peers, outage_log, write_pressure};
use crate::placement::balancer::Balancer;
use crate::placement::overview::Overview;
use crate::placement::reporter::Reporter;
use crate::placement::zones::Zones;
use crate::placement::{frozen, replica_gc, replication, splitter};
use crate::ranges::{FIRST_RANGE, Ranges as RangesOfCluster};
use crate::recorder::Recorder;
use crate::recovery::{self, Recovery};
use crate::repair::{self, Repair};
use crate::sickness::{self, Watchdog};
use crate::start_error::StartError;
use crate::sweeper::{self, Sweeper};
use crate::{audit_file, clock, gc, http, listen, memory_guard, reload};

/// While a start waits for its ranges, it logs this often what it waits for. It waits without limit, because the other
/// nodes may start much later.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// A start stops waiting for its ranges if no further one gets a leaseholder in this time. An election takes less.
const RANGES_LOOK_EVERY: Duration = Duration::from_secs(2);

/// How long a replica lets a request wait for a leaseholder. After that the router looks elsewhere.
const LEASEHOLDER_WAIT_MAX: Duration = Duration::from_millis(500);

/// How long a transaction retries after the router has given up.
const UNAVAILABLE_MAX: Duration = Duration::from_millis(500);

/// The duration of a gateway's read lease on the catalog. DDL waits for so long if the gateway has stopped.
const READ_LEASE: Duration = Duration::from_millis(500);

/// How long a start waits to learn that the node has caught up. One that has missed nothing is then ready at once.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_millis(250);

/// A node whose ports are open, and that answers health checks. Its engines may take long to open.
pub struct Listening {
    env: Env,
    plain_net: Arc<dyn Net>,
    config: Config,
    health: Arc<http::Health>,
    sql_port: Port,
    rpc_port: Port,
    rpc_pending: Pending,
    admin_api: AdminApi,
    pages: Pages,
    http_addr: String,
    http: JoinHandle<()>,
    running: StopOnDrop,
}

impl Listening {
    /// Opens the ports. A port in use is the most common mistake, and is so reported before anything is written.
    ///
    /// # Errors
    /// If a port or the audit file cannot be opened.
    pub async fn open(env: Env, config: Config) -> Result<Listening, StartError> {
        let env = env.with_topology(base::topology::Topology::new(config.locality.tiers().to_vec()));
        let plain_net = env.net().clone();
        let env = match &config.security {
            Some(security) => {
                let net = security::net::Mutual::of_node(env.net().clone(), security.clone());
                env.with_net(Arc::new(net))
            }
            None => env,
        };
        let sql_port = listen::open(&env, "SQL", &config.sql_addr).await?.for_sql(&config);
        let rpc_pending = Pending::new(config.descriptors.pending);
        let rpc_port = listen::open(&env, "rpc", &config.rpc_addr).await?.for_rpc(&config, &rpc_pending);
        let http_port = listen::open(&env, "HTTP", &config.http_addr).await?.for_http(&config);
        if let Some(path) = &config.audit_file {
            audit_file::append(path, "")
                .map_err(|error| StartError::AuditFile(path.display().to_string(), error))?;
        }
        let (health, running) =
            (Arc::new(http::Health::new("opening the data directory")), StopOnDrop::default());
        let hosts = http::Hosts::new(
            config.security.is_some(),
            config.http_hosts.iter().chain(&config.advertise_addr),
        );
        let http =
            env.spawn("http", http::serve(http_port.listener, health.clone(), hosts, running.stop.clone()));
        Ok(Listening {
            env,
            plain_net,
            config,
            health,
            sql_port,
            rpc_port,
            rpc_pending,
            admin_api: |calls| -> Arc<dyn rpc::Admin> { Arc::new(calls) },
            pages: |_| axum::Router::new(),
            http_addr: http_port.addr,
            http,
            running,
        })
    }

    /// Sets [`Config::identity`], which is known only when the engines are open.
    pub fn set_identity(&mut self, identity: Option<Identity>) {
        self.config.identity = identity;
    }

    /// Adds gRPC services to the rpc port. Without them, it answers only `Ask`.
    pub fn set_admin_api(&mut self, api: AdminApi) {
        self.admin_api = api;
    }

    /// Adds pages to the HTTP port. Without them, it serves only health checks and metrics.
    pub fn set_pages(&mut self, pages: Pages) {
        self.pages = pages;
    }

    /// If this binary does not run at the cluster version in `log`, waits until all members have the binary. It only reads
    /// `log`, so the caller can do this before it opens the engines for writing (FS1).
    ///
    /// # Errors
    /// If `log` cannot be read.
    pub async fn await_members(&mut self, log: &dyn Engine) -> Result<(), StartError> {
        if let Some(full_stop) = FullStop::load(log, None)? {
            self.await_step(&full_stop).await;
        }
        Ok(())
    }

    /// Raises the stored cluster version to one at which this binary runs. No later stage sees a lower one (FS3).
    async fn finish_full_stop(&mut self, log: &Arc<dyn Engine>) -> Result<(), StartError> {
        // `load_or_join` refuses an identity without a log that belongs to it.
        let outside = if first_use::has_started(&**log)? { self.config.identity } else { None };
        while let Some(full_stop) = FullStop::load(&**log, outside)? {
            let versions = self.await_step(&full_stop).await;
            identity::store(&self.env, log, &full_stop.identity, versions).await?;
            tracing::info!(minimum = %versions.minimum, active = %versions.active, "took a step of the upgrade");
        }
        Ok(())
    }

    /// Answers admin calls until the node may take the next step of a full stop. Returns the versions after that step.
    async fn await_step(&mut self, full_stop: &FullStop) -> Versions {
        let Listening { env, config, health, rpc_port, rpc_pending, admin_api, running, .. } = self;
        let stop = running.stop.child_token();
        let join_service = Arc::new(JoinService::default());
        join_service.set_full_stop(full_stop.clone());
        join_service.set_log_filter(config.telemetry.log_filter.clone());
        let admin =
            (*admin_api)(AdminCalls { join_service, health: Arc::downgrade(health), stop: stop.clone() });
        let (_, no_network) = watch::channel(None);
        let answering = rpc::serve(
            env.clone(),
            &mut *rpc_port.listener,
            rpc_pending.clone(),
            admin,
            no_network,
            stop.clone(),
        );
        let reloading = async {
            if let Some(security) = config.security.clone() {
                reload::run(env.clone(), security, health.metrics.clone(), Arc::default(), stop.clone())
                    .await;
            }
        };
        let waiting = async {
            let versions = full_stop.await_step(env, config, health).await;
            health.set_stage("opening the data directory");
            stop.cancel();
            versions
        };
        futures::future::join3(waiting, answering, reloading).await.0
    }

    /// See [`Node::start`].
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(self, engines: Engines, identify: Identify) -> Result<Node, StartError> {
        let watched = engines.clone();
        tokio::select! {
            biased;
            // Without this check, a start that waits for other nodes would not notice that its own disk has failed.
            why = poisoned(&watched) => Err(storage::Error::Poisoned(why).into()),
            started = self.run_stages(engines, identify) => started,
        }
    }

    fn run_stages(
        mut self,
        engines: Engines,
        identify: Identify,
    ) -> BoxFuture<'static, Result<Node, StartError>> {
        Box::pin(async move {
            self.finish_full_stop(&engines.log).await?;
            let Listening {
                env,
                plain_net,
                config,
                health,
                sql_port,
                rpc_port,
                rpc_pending,
                admin_api,
                pages,
                http_addr,
                http,
                running,
            } = self;
            let (sql_addr, rpc_addr) = (sql_port.addr.clone(), rpc_port.addr.clone());
            let workers = tokio::runtime::Handle::current().metrics().num_workers();
            let mut start = Start {
                admission: Admission::new(workers, config.slice_keys, &health.metrics),
                env,
                plain_net,
                config,
                engines,
                metrics: health.metrics.clone(),
                health,
                join_service: Arc::default(),
                tasks: vec![http],
                running,
                reload: Arc::default(),
                stopping: Arc::default(),
                writes: PendingWrites::default(),
                is_disk_full: Arc::default(),
                gateway: Arc::default(),
                pages,
            };
            start.join_service.set_log_filter(start.config.telemetry.log_filter.clone());
            *start.join_service.bundle_source.lock() = BundleSource::new(&start.config, &start.health);
            if let Some(security) = start.config.security.clone() {
                // First, because the start may wait for nodes that only new certificates can reach.
                let Start { env, metrics, reload, .. } = &start;
                let reloading =
                    reload::run(env.clone(), security, metrics.clone(), reload.clone(), start.stop());
                start.spawn("certificates", reloading);
            }
            let member = start.join_cluster(rpc_port, rpc_pending, admin_api, identify).await?;
            let opening = async {
                let ranges = start.open_ranges(&member).await?;
                let sql = start.start_sql(&member, &ranges, &sql_addr).await?;
                start.upgrade(&member).await;
                Ok::<_, StartError>((ranges, sql))
            };
            let (ranges, sql) = tokio::select! {
                biased;
                why = member.peers.network().removed() => return Err(StartError::Removed(why)),
                opened = opening => opened?,
            };
            let lag = start.catch_up(&ranges.status).await;
            Ok(start.serve(sql_port, (rpc_addr, http_addr), member, ranges, sql, lag))
        })
    }
}

/// What all stages use.
struct Start {
    admission: Admission,
    env: Env,
    /// The network of `env` without the TLS between nodes.
    plain_net: Arc<dyn Net>,
    config: Config,
    engines: Engines,
    metrics: Registry,
    health: Arc<http::Health>,
    join_service: Arc<JoinService>,
    tasks: Vec<JoinHandle<()>>,
    running: StopOnDrop,
    reload: Arc<Notify>,
    /// Whether this node stops, or is about to.
    stopping: Arc<AtomicBool>,
    writes: PendingWrites,
    is_disk_full: Arc<AtomicBool>,
    /// For the watchdog, which starts earlier.
    gateway: Arc<OnceLock<Weak<Gateway>>>,
    pages: Pages,
}

/// This node as a member of its cluster.
struct Member {
    identity: Identity,
    /// The previous run of this node's process, and this one.
    processes: (ProcessId, ProcessId),
    history: DiskHistory,
    clock: Clock,
    steady: Arc<clock::SteadyClock>,
    peers: Peers,
}

/// The ranges that have a replica on this node.
struct LocalRanges {
    status: RangeStatuses,
    /// The waits for row locks in ranges that this node leads.
    waits: Arc<WaitGraph>,
    txns: Arc<TxnStatus>,
    gateways: OtherGateways,
    overview: Overview,
    repair: Repair,
    sweeper: Sweeper,
    /// Opens the places outside of the cluster.
    stores: Arc<dyn Stores>,
    /// How long versions and transaction records are kept at least (T5a, T9).
    retention: Duration,
}

/// The SQL layer of this node.
struct Sql {
    coordinator: Arc<txn::Coordinator>,
    node: Arc<exec::Node>,
    memory: Account,
    ranges: Arc<RangesOfCluster>,
}

impl Start {
    fn spawn(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.push(self.env.spawn(name, task));
    }

    /// Starts a task that is dropped when the node stops.
    fn spawn_until_stop(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop();
        self.spawn(name, async move {
            stop.run_until_cancelled(task).await;
        });
    }

    fn stop(&self) -> CancellationToken {
        self.running.stop.clone()
    }

    /// Opens the clock, finds out which node this is, and connects to the other nodes.
    async fn join_cluster(
        &mut self,
        rpc_port: Port,
        pending: Pending,
        admin_api: AdminApi,
        identify: Identify,
    ) -> Result<Member, StartError> {
        let (env, log) = (self.env.clone(), self.engines.log.clone());
        let open = watch::Sender::new(None);
        let admin = admin_api(AdminCalls {
            join_service: self.join_service.clone(),
            health: Arc::downgrade(&self.health),
            stop: self.stop(),
        });
        let Port { mut listener, addr } = rpc_port;
        let (rpc_env, network, stop) = (env.clone(), open.subscribe(), self.stop());
        self.spawn(
            "rpc",
            async move { rpc::serve(rpc_env, &mut *listener, pending, admin, network, stop).await },
        );

        let (clock, steady) = clock::open(&env, log.clone(), self.config.max_offset, self.config.clock.lead)
            .map_err(|e| StartError::Clock(e.to_string()))?;
        // From here on, all parts of the node have its time instead of the machine's.
        let env = env.with_clock(steady.clone());
        self.env = env.clone();
        let history = DiskHistory::open(&env, &log).await?;
        self.join_service.set_clock(Some(steady.clone()), None);

        let addr = self.config.advertise_addr.clone().unwrap_or(addr);
        self.health.set_stage(match self.config.bootstrap_expect {
            Some(nodes) => {
                format!("waiting for a cluster to join, or for {nodes} new nodes that can reach each other")
            }
            None => "waiting for a cluster to join".to_owned(),
        });
        let (identity, known) = membership::load_or_join(
            &env,
            &self.config,
            &self.engines,
            &self.join_service,
            addr.clone(),
            identify,
        )
        .await?;
        let check = clock::StartCheck {
            env: &env,
            steady: &steady,
            clock: &clock,
            me: identity,
            known: &known,
            has_lead: self.config.clock.lead.is_some(),
            join_service: &self.join_service,
            health: &self.health,
        };
        check.run().await.map_err(StartError::Failed)?;
        let keeping = clock::keep_bound(env.clone(), clock.clone(), self.writes.clone(), self.stop());
        self.spawn("clock-bound", keeping);
        self.health.set_stage("opening the replicas");
        // Replicas and transactions expect that the first bound is on disk.
        clock.wait_now().await.map_err(|e| StartError::Clock(e.to_string()))?;
        let processes = history.start_run().await?;
        let (last_clocks, routes) = (identity::load_clocks(&*log)?, identity::load_routes(&*log)?);
        let network = Network::start(rpc::Parts {
            env: env.child(),
            clock: clock.clone(),
            cluster: identity.cluster,
            me: NodeEntry { node: identity.node, addr, process: processes.1 },
            versions: identity::load_versions(&*log)?,
            flags: self.config.common_flags(),
            history: Arc::new(history.clone()),
            known,
            earlier_runs: identity::load_earlier_runs(&*log)?,
            last_clocks,
            service: self.running.calls.clone(),
            timing: rpc::Timing::default(),
        });
        network.learn_routes(routes);
        self.health.add_gauges(health::cluster_gauges(
            &network,
            steady.clone(),
            self.config.max_offset,
            &self.metrics,
        ));
        let step_wait = self.config.clock.step_wait;
        let watching = clock::watch_steps(env.clone(), steady.clone(), identity, network.clone(), step_wait);
        self.spawn_until_stop("clock-steps", watching);
        self.spawn("routes", identity::keep_routes(env.clone(), log.clone(), network.clone(), self.stop()));
        self.join_service.set_member(identity, network.clone());
        open.send_replace(Some(network.clone()));
        self.spawn(
            "last-clocks",
            old_copy::keep_clocks(env.clone(), log.clone(), network.clone(), self.stop()),
        );
        self.spawn("node-directory", identity::keep_nodes(env.clone(), log, network.clone(), self.stop()));
        let join = self.config.join.clone();
        let rediscovering =
            rediscovery::run(env.child(), identity.cluster, network.clone(), join, self.stop());
        self.spawn("rediscovery", rediscovering);
        Ok(Member { identity, processes, history, clock, steady, peers: Peers::new(network, &self.metrics) })
    }

    /// Opens the replicas of this node, and waits until their ranges are served.
    async fn open_ranges(&mut self, member: &Member) -> Result<LocalRanges, StartError> {
        let Member { identity, processes: (earlier, _), history, clock, steady, peers } = member;
        let lease_outlives = READ_LEASE + self.config.max_offset * 2;
        let txns = Arc::new(TxnStatus {
            peers: peers.clone(),
            sql: LocalSql::default(),
            lease_outlives,
            roster: Arc::default(),
            clock: clock.clone(),
        });
        let admission = self.admission.clone();
        self.spawn_until_stop("admission", async move { admission.watch_timers().await });
        let admission = self.admission.clone();
        let scan_helpers = range::ScanHelpers::new(self.env.clone(), self.config.scan_helpers)
            .beside(move || admission.busy_workers());
        let settings = range::Settings {
            admission: self.admission.clone(),
            max_offset: self.config.max_offset,
            commit_deadline_max: self.config.commit_deadline_max,
            coordinators: txns.clone(),
            roster: txns.roster.clone(),
            read_lease: READ_LEASE,
            grants: Arc::new(range::GrantSchedule::new(&self.metrics)),
            version: peers.network().version().clone(),
            scanned_keys: self.metrics.counter(
                "scan_keys_total",
                &[],
                "Keys that scans and validations have looked at on the leaseholders of this node, deleted ones too.",
            ),
            dead_entries: self.metrics.counter(
                "scan_dead_entries_total",
                &[],
                "Old versions and tombstones that scans have passed on this node.",
            ),
            cached_rows: self.metrics.counter(
                "scan_cached_rows_total",
                &[],
                "Rows that scans have read from the cache of columns of this node.",
            ),
            scan_helpers: Some(scan_helpers),
            exports: range::Exports::new(self.config.memory_bytes / 16, &self.metrics),
lock_memory: Account::root("row locks", self.config.memory_bytes / 4),
..range::Settings::default()
        };
        let retention = settings.retention();
        let offers = settings.sweep_offers.clone();
        let evaluators = Ranges::new(clock.clone(), settings);
        let waits = evaluators.waits().clone();
        let log_bytes_max = self.config.log_bytes_max;
        let cache_bytes = self.engines.data.stats().block_cache_bytes_max;
        // From here on nothing may use the inner engine, which shows neither swept versions nor the intents in blocks.
        let data = self.engines.data.clone();
        let data = Arc::new(self.env.run_blocking(move || SweptEngine::open(data)).await?);
        let sweeper = Sweeper::new(sweeper::Parts {
            env: self.env.clone(),
            engine: data.clone(),
            offers,
            clock: clock.clone(),
            admission: self.admission.clone(),
            version: peers.network().version().clone(),
            metrics: &self.metrics,
        });
        let limits = BlockLimits::new(cache_bytes, &self.metrics);
        let opening = self.env.run_blocking(move || IntentBlocks::open(data, Some(limits)));
        self.engines.data = Arc::new(opening.await?);
        let store = Store::open(replica::Parts {
            env: self.env.child(),
            node: identity.node,
            clock: clock.clone(),
            engines: self.engines.clone(),
            evaluators: Arc::new(evaluators),
            transport: Some(Arc::new(RaftTransport(peers.clone()))),
            config: replica::Config {
                leaseholder_wait_max: LEASEHOLDER_WAIT_MAX,
                admission: self.admission.clone(),
                pending_writes: self.writes.clone(),
                log_bytes_max,
                log_bytes_flush: log_bytes_max.saturating_mul(8),
                log_bytes_kept: log_bytes_max.saturating_mul(64),
                hibernate_after: self.config.hibernate_after,
                snapshot_bytes_per_second: self.config.rebalance_rate,
                size_check_interval: self.config.range_limits.size_check_interval,
                stripes: storage::stripes::StripeLimits::for_block_cache(cache_bytes, &self.metrics),
                ..replica::Config::for_block_cache(cache_bytes)
            },
            metrics: self.metrics.clone(),
            bugs: replica::Bugs::default(),
        })
        .await?;
        let network = peers.network();
        if *network.set_back().borrow() {
            // Before the replicas answer any request.
            old_copy::quarantine(&store, network, history).await;
        }
        self.spawn("old-copy", old_copy::watch(store.clone(), network.clone(), history.clone(), self.stop()));
        self.watch_disk(peers.clone(), store.clone());
        let pressure =
            write_pressure::run(self.admission.clone(), self.engines.clone(), store.clone(), peers.clone());
        self.spawn_until_stop("write-pressure", pressure);
        let reporter = Reporter::new(self.env.cpu().clone(), self.config.range_limits);
        let overview =
            Overview::new(self.config.locality.clone(), self.config.dead_after, reporter, txns.sql.clone());
        let status = RangeStatuses { peers: peers.clone(), store: store.clone(), overview: overview.clone() };
        let gateways = OtherGateways::new(status.clone());
        let repair = Repair::new(repair::Parts {
            env: self.env.child(),
            cluster: identity.cluster,
            engines: self.engines.clone(),
            ranges: status.clone(),
            sql: txns.sql.clone(),
            metrics: self.metrics.clone(),
        });
        self.join_service.set_repair(repair.clone());
        self.join_service.bundle_source.lock().set_open(&status, &waits, &txns.sql);
        // The age of a file is measured with the clock that has dated it.
        let files_env = self.env.clone().with_clock(steady.machine().clone());
        let stores = Arc::new(NodeStores::new(files_env, &self.config, peers.clone()));
        self.running.calls.open(Handlers {
            admission: self.admission.clone(),
            batches: crate::peers::batches::BatchService::new(store.clone()),
            stores: stores.clone(),
            stopping: self.stopping.clone(),
            engines: self.engines.clone(),
            repair: repair.clone(),
            sweeper: sweeper.clone(),
            ranges: status.clone(),
            waits: waits.clone(),
            txns: txns.clone(),
            gateways: gateways.clone(),
        });
        store.tell_leaders();
        if *earlier == ProcessId(0) && identity.node == NodeId(1) {
            // A new cluster has no lease whose end the election must wait for.
            let electing = store.clone();
            self.spawn("first-election", async move { electing.stand(FIRST_RANGE).await });
        }
        self.health.set_stage("waiting for a quorum of the other nodes");
        self.wait_for_ranges(&store, peers.network()).await?;
        Ok(LocalRanges { status, waits, txns, gateways, overview, repair, sweeper, stores, retention })
    }

    /// Waits until all ranges of this node are served. If another node can be reached, it waits only while their number
    /// grows: a replica here may have been replaced while this node was away, and would then never have a leader.
    /// `prepare_sql` waits for the ranges that are needed.
    async fn wait_for_ranges(&self, store: &Store, network: &Network) -> Result<(), StartError> {
        let failure = || failure(&self.engines, store, network);
        let (mut logged, mut fewest) = (tokio::time::Instant::now(), usize::MAX);
        while let Err(error) = unless(failure(), store.wait_until_writable(RANGES_LOOK_EVERY)).await? {
            let (nodes, unserved) = (network.nodes(), store.count_without_leaseholder());
            let away = nodes.iter().filter(|entry| !network.is_live(entry.node));
            let away: Vec<String> =
                away.map(|entry| format!("node {} at {}", entry.node.0, entry.addr)).collect();
            let is_alone = away.len() + 1 >= nodes.len();
            let goes_on = !is_alone && unserved >= fewest;
            fewest = if is_alone { usize::MAX } else { unserved };
            if goes_on || logged.elapsed() >= LOG_EVERY {
                logged = tokio::time::Instant::now();
                if away.is_empty() {
                    tracing::warn!(%error, "waiting for ranges without a leaseholder");
                } else {
                    tracing::warn!("waiting for nodes that cannot be reached: {}", away.join(", "));
                }
            }
            if goes_on {
                break;
            }
            // Some errors are returned at once.
            tokio::time::sleep(END_TIMEOUT / 10).await;
        }
        Ok(())
    }

    /// Starts transactions and sessions, and prepares the system tables.
    async fn start_sql(
        &mut self,
        member: &Member,
        ranges: &LocalRanges,
        addr: &str,
    ) -> Result<Sql, StartError> {
        let Member { identity, processes: (_, process), clock, peers, .. } = member;
        let LocalRanges { status, waits, txns, gateways, overview, sweeper, .. } = ranges;
        let transport = Arc::new(RangeTransport {
            peers: peers.clone(),
            bundler: Default::default(),
            store: status.store.clone(),
        });
        let router = Router::new(
            identity.node,
            Arc::new(RangeLookup { peers: peers.clone(), store: status.store.clone() }),
            transport,
            Arc::new(status.clone()),
            &self.env,
            router::Settings::default(),
        );
        let audit_file = self.config.audit_file.clone().map(|path| {
            let (sender, records) = mpsc::channel(audit_file::QUEUE.get());
            let writing = audit_file::run(self.env.clone(), path, records, self.metrics.clone(), self.stop());
            self.spawn("audit-file", writing);
            sender
        });
        let audit_chain = self.start_audit_chain(identity, *process);
        let config = &self.config;
        let memory = Account::root("node", config.memory_bytes);
        if let Some(process_bytes) = config.process_bytes {
            let help = "The memory limit of the container.";
            self.metrics.gauge("process_memory_limit_bytes", &[], help).set(process_bytes as i64);
            let guarding = memory_guard::run(memory.clone(), process_bytes, health::withheld(&self.metrics));
            let stop = self.stop();
            self.tasks.push(self.env.spawn("memory-guard", async move {
                stop.run_until_cancelled(guarding).await;
            }));
        }
        let (commits, disk) = (txn::Settings::default(), self.engines.log.clone());
        let volume = disk.clone();
        let network = peers.network().clone();
        let coordinator = txn::Coordinator::new(txn::Parts {
            sender: Arc::new(router.clone()),
            partition: Arc::new(router),
            clock: clock.clone(),
            env: self.env.child(),
            node: identity.node,
            process: *process,
            settings: txn::Settings {
                admission: self.admission.clone(),
                spill_dir: Some(config.temp_dir.join("txn")),
                temp_room: txn::TempRoom::new(config.descriptors.temporary_files, move || {
                    disk.health() == Health::Ok
                })
                .measured_by(move || volume.stats().measured_free_bytes())
                .encrypted(config.encrypts_temp_files),
                commit_deadline: commits.commit_deadline.min(config.commit_deadline_max),
                commit_deadline_open: config.commit_deadline_max,
                unavailable_max: UNAVAILABLE_MAX,
                least_memory: txn::LeastMemory(Arc::new(move || network.least_memory())),
                ..commits
            },
            registry: self.metrics.clone(),
            memory: memory.clone(),
            peers: Some(txns.clone()),
        })?;
        let ranges = Arc::new(RangesOfCluster::new(status.clone(), coordinator.clone(), sweeper.clone()));
        let (host, port) = addr.rsplit_once(':').unwrap_or_default();
        let node = exec::Node::new(exec::NodeParts {
            coordinator: coordinator.clone(),
            ranges: ranges.clone(),
            // SQL connects only to hosts outside of the cluster.
            env: self.env.child().with_net(self.plain_net.clone()),
            memory: memory.clone(),
            metrics: self.metrics.clone(),
            config: exec::NodeConfig {
                temp_dir: config.temp_dir.join("sql"),
                external_io_dir: config.external_io_dir.clone().filter(|_| !config.external_io_has_secrets),
                garbage_ttl: config.gc_ttl,
                commit_max: config.commit_deadline_max,
                secure: config.security.is_some(),
                allowed_destinations: config.allowed_destinations.clone(),
                outbound_proxy: config.outbound_proxy.clone(),
                secrets: config.secrets.clone(),
                audit_chain: Some(audit_chain),
                audit_file,
                compatibility: config.compatibility,
                slow_after: config.telemetry.slow_after,
                shown_settings: vec![
                    ("listen_addresses", host.trim_matches(['[', ']']).to_owned()),
                    ("max_connections", config.sessions_max().to_string()),
                    ("port", port.to_owned()),
                    ("superuser_reserved_connections", config.sessions_reserved().to_string()),
                ],
                traces: config.telemetry.traces.clone(),
                flag_values: config.flag_values(),
                zone: Zone {
                    range_max_bytes: config.range_limits.bytes,
                    gc_ttl: config.gc_ttl,
                    // Clusters of the first release have a replica on each founder.
                    num_replicas: Zone::default().num_replicas.max(identity.founders as usize),
                    ..Zone::default()
                },
                ..exec::NodeConfig::default()
            },
            version: peers.network().version().clone(),
        });
        if let Some(history) = self.config.history.clone() {
            let (engines, network) = (self.engines.clone(), peers.network().clone());
            let recorder = Recorder::new(history, node.clone(), engines, network, self.is_disk_full.clone());
            self.spawn("history", recorder.run(self.stop()));
        }
        node.waits.set_rows(waits.clone());
        node.waits.set_peers(Arc::new(WaitPeers(peers.clone())));
        let (searching, stopping) = (node.waits.clone().search(), self.stop());
        self.spawn("deadlocks", async move {
            stopping.run_until_cancelled(searching).await;
        });
        node.table_locks.set_peers(Arc::new(peers.clone()));
        node.durable_jobs.set_peers(Arc::new(peers.clone()));
        node.set_gateways(Arc::new(gateways.clone()));
        node.sequences.set_peers(Arc::new(gateways.clone()));
        if self.config.telemetry.watches_waits {
            self.spawn_until_stop("lock waits", node.clone().watch_waits());
        }
        txns.sql.set(&node);
        self.unblock_ranges(status, &coordinator);
        unless(failure(&self.engines, &status.store, peers.network()), prepare_sql(&node)).await??;
        let finishing = repair::lost_quorum::finish(&self.env, &self.engines.log, &coordinator);
        unless(failure(&self.engines, &status.store, peers.network()), finishing).await??;
        self.spawn_until_stop("advisory locks", node.free_lost_advisory_locks(Arc::new(peers.clone())));
        self.spawn_until_stop("notifications", gateways.notifications().clone().run(node.clone()));
        // The only node of a cluster is its only gateway, until another node joins.
        node.set_sole_gateway(peers.network().nodes().len() == 1);
        let joined = node.clone();
        self.join_service
            .set_open(coordinator.clone(), overview.clone(), move || joined.set_sole_gateway(false));
        Ok(Sql { coordinator, node, memory, ranges })
    }

    /// Starts the tasks without which a range may never serve. They must run before the system tables are read,
    /// whose range may be frozen, lack a vote that an old replica holds up, or have a dead leader.
    fn unblock_ranges(&mut self, status: &RangeStatuses, coordinator: &Arc<txn::Coordinator>) {
        let (RangeStatuses { peers, store, overview }, stop) = (status, self.stop());
        self.spawn(
            "frozen-ranges",
            frozen::run(store.clone(), coordinator.clone(), overview.clone(), stop.clone()),
        );
        self.spawn("removed-replicas", replica_gc::run(store.clone(), peers.clone(), stop.clone()));
        self.spawn("lost-nodes", replication::mind_losses(store.clone(), peers.network().clone(), stop));
    }

    /// Agrees to a newer cluster version, now that this binary has started.
    async fn upgrade(&mut self, member: &Member) {
        let upgrade = Upgrade {
            env: self.env.clone(),
            log: self.engines.log.clone(),
            identity: member.identity,
            network: member.peers.network().clone(),
            hold: self.config.hold_version,
            dead_after: self.config.dead_after,
            metrics: self.metrics.clone(),
        };
        upgrade.begin().await;
        self.spawn("upgrade", upgrade.run(self.stop()));
    }

    /// Starts the task that tells whether this node has caught up.
    async fn catch_up(&mut self, ranges: &RangeStatuses) -> watch::Receiver<Lag> {
        let ((task, mut lag), stop) = (CatchUp::new(ranges.store.clone(), ranges.peers.clone()), self.stop());
        self.spawn("catch-up", async move {
            stop.run_until_cancelled(task.run()).await;
        });
        drop(tokio::time::timeout(CATCH_UP_WAIT_MAX, lag.wait_for(Option::is_none)).await);
        lag
    }

    /// Begins the chain of this run's audit records, and its upload.
    fn start_audit_chain(&mut self, identity: &Identity, run: ProcessId) -> Arc<audit_chain::Chain> {
        let archive = self.config.audit_store.clone();
        let chain = Arc::new(audit_chain::Chain::new(identity.node, run.0, archive.is_some()));
        if let Some(archive) = archive {
            let env = self.env.child();
            let uploader =
                audit_chain::Uploader::new(env, identity.cluster, chain.clone(), archive, &self.metrics);
            let uploading = uploader.run(self.stop());
            self.spawn("audit-store", uploading);
        }
        chain
    }

    /// Lets this node run backups and other jobs, and gives its sessions their services.
    fn start_jobs(
        &mut self,
        node: &Arc<exec::Node>,
        gateway: &Arc<Gateway>,
        publisher: &Arc<publisher::Service>,
        stores: Arc<dyn Stores>,
        cluster: u128,
        versions: watch::Receiver<Versions>,
    ) -> Arc<backup::Service> {
        let connections = external_connections::Service::new(node.coordinator.clone());
        let backups = backup::Service::new(backup::Parts {
            node: node.clone(),
            connections: connections.clone(),
            stores: stores.clone(),
            cluster,
            // No node activates a version before all have it as their minimum.
            written_version: Box::new(move || versions.borrow().minimum),
            limits: self.config.backup_limits,
            temp_dir: self.config.temp_dir.join("backup"),
        });
        let measured = Arc::downgrade(&backups);
        self.health.add_gauges(move || measured.upgrade().iter().for_each(|it| it.update_gauges()));
        let mut kinds = backups.kinds();
        let sinks = self.config.sinks.clone();
        let feeds = changefeeds::Service::new(changefeeds::Parts {
            node: node.clone(),
            cluster,
            connections: connections.clone(),
            stores,
            sinks,
        });
        let subscriptions = subscriber::Service::new(node.clone());
        node.set_services(exec::Services {
            backups: Some(Arc::<backup::Service>::downgrade(&backups)),
            changefeeds: Some(Arc::<changefeeds::Service>::downgrade(&feeds)),
            connections: Some(Arc::<external_connections::Service>::downgrade(&connections)),
            publisher: Some(Arc::<publisher::Service>::downgrade(publisher)),
            subscriptions: Some(Arc::<subscriber::Service>::downgrade(&subscriptions)),
        });
        feeds.add_kinds(&mut kinds);
        let measured = Arc::downgrade(&feeds);
        self.health.add_gauges(move || measured.upgrade().iter().for_each(|it| it.update_gauges()));
        self.spawn_until_stop("late changefeeds", feeds.expire());
        subscriptions.add_kinds(&mut kinds);
        let measured = Arc::downgrade(&subscriptions);
        self.health.add_gauges(move || measured.upgrade().iter().for_each(|it| it.update_gauges()));
        self.spawn_until_stop("subscriptions", subscriptions.measure());
        let expiry = row_ttl::Service::new(node.clone());
        expiry.add_kinds(&mut kinds);
        let measured = Arc::downgrade(&expiry);
        self.health.add_gauges(move || measured.upgrade().iter().for_each(|it| it.update_gauges()));
        self.spawn_until_stop("oldest expired rows", expiry.measure());
        scheduled_sql::Service::new(node.clone(), gateway.clone()).add_kinds(&mut kinds);
        kinds.workers.push(exec::build_jobs::worker(node));
        self.spawn_until_stop("jobs", node.durable_jobs.clone().work(kinds));
        self.spawn_until_stop("fence", backups.clone().watch_fence());
        self.spawn_until_stop("state of the standby", backups.clone().measure_standby());
        backups
    }

    /// Starts to watch the disk of this node.
    fn watch_disk(&mut self, peers: Peers, store: Store) {
        let (writes, is_full) = (self.writes.clone(), self.is_disk_full.clone());
        let (env, engines, network) = (self.env.clone(), self.engines.clone(), peers.network().clone());
        let probing = sickness::probe::run(env, engines, network, writes.clone(), is_full.clone());
        self.spawn_until_stop("disk-probe", probing);
        let (gateway, metrics) = (self.gateway.clone(), self.metrics.clone());
        let (data, log) = (self.engines.data.clone(), self.engines.log.clone());
        let watchdog = Watchdog { peers, store, gateway, data, log, writes, is_full, metrics };
        self.spawn_until_stop("watchdog", watchdog.run());
    }

    /// Starts the background tasks, and opens the SQL port for clients.
    fn serve(
        mut self,
        sql_port: Port,
        (rpc_addr, http_addr): (String, String),
        member: Member,
        ranges: LocalRanges,
        sql: Sql,
        lag: watch::Receiver<Lag>,
    ) -> Node {
        let Member { identity, clock, peers, .. } = member;
        let LocalRanges { status, waits, retention, overview, repair, sweeper, stores, .. } = ranges;
        let Sql { coordinator, node, memory, ranges } = sql;
        let (store, network, stop) = (status.store.clone(), peers.network().clone(), self.stop());
        let limits = gateway::Config {
            connections_max: self.config.sessions_max(),
            connections_reserved: self.config.sessions_reserved(),
            sockets_max: self.config.sql_sockets_max(),
            statement_bytes_max: self.config.statement_bytes_max,
            security: self.config.security.clone(),
            secret: identity.cluster,
        };
        let publisher = publisher::Service::new(node.clone(), Arc::new(peers.clone()), identity.cluster);
        self.spawn_until_stop("replication slots", publisher.clone().keep());
        let gateway = Gateway::new(node.clone(), limits, self.env.secret_rng().child());
        let gateway = Arc::new(gateway.with_replication(publisher.clone()));
        self.health.add_gauges(health::node_gauges(&status, &self.engines, &gateway, &memory, &self.metrics));
        self.health.add_gauges(health::session_gauges(&node));
        self.gateway.get_or_init(|| Arc::downgrade(&gateway));
        if self.config.security.is_some() {
            let gateway = gateway.clone();
            self.spawn_until_stop("keys of issuers", async move { gateway.keep_issuer_keys().await });
        }
        let pages = (self.pages)(pages::Parts {
            sql: node.clone(),
            gateway: gateway.clone(),
            publisher: publisher.clone(),
            ranges: status.clone(),
            waits: waits.clone(),
        });

        let backups =
            self.start_jobs(&node, &gateway, &publisher, stores, identity.cluster, network.watch_versions());
        let zones = Zones { sql: node.clone(), network: network.clone() };
        self.spawn("zones", zones.clone().run(overview.clone(), stop.clone()));
        let (pace, metrics) =
            (gc::Pace { interval: self.config.gc_interval, retention }, self.metrics.clone());
        let collector = gc::Collector::new(store.clone(), peers.clone(), zones, pace, &metrics);
        self.spawn_until_stop("garbage-collector", collector.run());
        self.spawn_until_stop("sweeper", sweeper.clone().run());
        let (env, engines, stopping) = (self.env.clone(), self.engines.clone(), stop.clone());
        let reclaiming = crate::reclaim::run(env, engines, store.clone(), metrics);
        let keeping_logs =
            crate::peers::absent_nodes::run(store.clone(), peers.clone(), self.config.dead_after);
        self.spawn("reclaim", async move {
            stopping.run_until_cancelled(futures::future::join(reclaiming, keeping_logs)).await;
        });
        let recovery = Recovery::new(recovery::Parts {
            coordinator: coordinator.clone(),
            data: self.engines.data.clone(),
            clock: clock.clone(),
            env: self.env.child(),
            admission: self.admission.clone(),
            recover_after: self.config.recover_after,
            collect_after: retention,
            metrics: self.metrics.clone(),
        });
        self.spawn("intent-recovery", recovery.clone().recover_intents(store.clone(), stop.clone()));
        self.spawn("record-collection", recovery.collect_records(store.clone(), stop.clone()));
        let (dropped, stopping) = (node.clone(), stop.clone());
        self.spawn("dropped-tables", async move {
            stopping.run_until_cancelled(dropped.collect_garbage()).await;
        });
        self.spawn_until_stop("role", node.clone().follow_role());
        self.spawn_until_stop("older-definitions", node.clone().store_choices_in_background());
        let (mut analyzing, admission) = (node.clone().analyze_in_background(), self.admission.clone());
        self.spawn_until_stop(
            "analyze",
            async move { admission.paced(std::pin::Pin::new(&mut analyzing)).await },
        );
        let (mut training, admission) = (index_training::run(node.clone()), self.admission.clone());
        self.spawn_until_stop("index-training", async move {
            admission.paced(std::pin::Pin::new(&mut training)).await;
        });
        let granting =
            crate::peers::replica_leases::run(self.env.clone(), store.clone(), peers.clone(), node.clone());
        self.spawn_until_stop("replica-leases", granting);
        let granting = crate::peers::replica_leases::run_near(self.env.clone(), store.clone(), peers.clone());
        self.spawn_until_stop("near-leases", granting);
        self.spawn_until_stop("secret for handles", node.clone().await_handle_secret());
        let (saving, stopping) = (node.clone(), stop.clone());
        self.spawn("counters", async move {
            stopping.run_until_cancelled(saving.save_counters_in_background()).await;
        });
        self.spawn(
            "outage-log",
            outage_log::run(peers.clone(), store.clone(), overview.clone(), node.clone(), stop.clone()),
        );
        let replicating = replication::run(store.clone(), network.clone(), overview.clone(), stop.clone());
        self.spawn("replicas", replicating);
        let splitting = splitter::run(
            store.clone(),
            peers.clone(),
            ranges.clone(),
            overview.clone(),
            self.config.range_limits,
            stop.clone(),
        );
        self.spawn("splitter", splitting);
        let balancer = Balancer {
            here: status.clone(),
            coordinator: coordinator.clone(),
            ranges,
            limits: self.config.range_limits,
        };
        self.spawn("balancer", balancer.run(stop.clone()));
        self.spawn("checks", repair.clone().run(self.config.check_interval, stop.clone()));
        let (sessions, stop_accepting) = (listen::Connections::default(), CancellationToken::new());
        let accepting =
            listen::sql(sql_port.listener, gateway.clone(), sessions.clone(), stop_accepting.clone());
        let stopping = stop_accepting.clone();
        self.spawn("sql-listener", async move {
            // An old primary that returns must learn that it was replaced before its clients write.
            stopping.run_until_cancelled(backups.look_for_fence_at_start()).await;
            accepting.await;
        });
        let readiness = Arc::new(Readiness::new(status.peers.clone(), store.clone(), lag));
        let (watched, in_region, alone) = (readiness.clone(), readiness.clone(), readiness.clone());
        self.spawn_until_stop("readiness", async move { watched.await_reached().await });
        let failure = store.failure();
        self.health.set_running(http::Running {
            alive: Box::new(move || failure.borrow().is_none()),
            ready: Box::new(move || readiness.check()),
            ready_in_region: Box::new(move || in_region.is_ready_in_region()),
            ready_alone: Box::new(move || alone.is_ready_alone()),
            series: Box::new(move || publisher.metrics()),
            pages,
        });

        let sql_addr = sql_port.addr;
        tracing::info!(%sql_addr, %rpc_addr, %http_addr, node = %identity.node, "serving");
        let Start { env, config, engines, health, join_service, tasks, running, reload, stopping, .. } = self;
        let quorum_wait = QuorumWait { ranges: status, stopping, rng: env.rng().child() };
        Node {
            sql_addr,
            rpc_addr,
            http_addr,
            config,
            identity,
            clock,
            engines,
            store,
            network,
            join_service,
            coordinator,
            sql: node,
            gateway,
            health,
            sessions,
            stop_accepting,
            tasks,
            env,
            running,
            overview,
            repair,
            sweeper,
            reload,
            quorum_wait,
        }
    }
}

/// Creates or reads the system tables. Retries until the ranges that hold them are served.
async fn prepare_sql(sql: &Arc<exec::Node>) -> Result<(), StartError> {
    let mut logged: Option<tokio::time::Instant> = None;
    loop {
        match sql.bootstrap().await {
            Ok(()) => return Ok(()),
            // 72000: the attempt has waited for a range until the versions of its snapshot were collected.
            Err(error) if matches!(error.code(), "57P03" | "40001" | "40003" | "72000") => {
                if logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
                    tracing::warn!(%error, "cannot read the system tables yet");
                    logged = Some(tokio::time::Instant::now());
                }
                tokio::time::sleep(END_TIMEOUT / 10).await;
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// Runs a step of the start. Stops it if the node fails, because the step might then wait forever.
async fn unless<T>(
    failure: impl Future<Output = String>,
    step: impl Future<Output = T>,
) -> Result<T, StartError> {
    tokio::select! {
        biased;
        why = failure => Err(StartError::Failed(why)),
        done = step => Ok(done),
    }
}
