//! [`Node`]: starts a node from its configuration and engines, and stops it.

mod catch_up;
mod health;
mod quorum_wait;
mod readiness;
mod start;

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId};
use futures::FutureExt as _;
use gateway::Gateway;
use hybrid_clock::Clock;
use proto::RangeDescriptor;
use replica::Store;
use rpc::Network;
use storage::{Engines, Health};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::membership::join_service::JoinService;
use crate::membership::{Identify, Identity};
use crate::peers::call_service::CallService;
use crate::placement::mover::Mover;
use crate::placement::overview::Overview;
use crate::placement::successor;
use crate::repair::Repair;
use crate::start_error::StartError;
use crate::sweeper::Sweeper;
use crate::{http, listen};

use quorum_wait::QuorumWait;
pub use start::Listening;

/// Interval between two checks whether the engines can still be written.
const CHECK_ENGINES_EVERY: Duration = Duration::from_secs(1);

/// Timeout of each step of a stop that waits for other nodes or clients.
const END_TIMEOUT: Duration = Duration::from_secs(2);

/// A running node.
pub struct Node {
    /// The address for PostgreSQL clients.
    pub sql_addr: String,
    /// The address for other nodes.
    pub rpc_addr: String,
    /// The address for health checks and metrics.
    pub http_addr: String,
    config: Config,
    identity: Identity,
    clock: Clock,
    engines: Engines,
    store: Store,
    network: Network,
    join_service: Arc<JoinService>,
    coordinator: Arc<txn::Coordinator>,
    sql: Arc<exec::Node>,
    gateway: Arc<Gateway>,
    health: Arc<http::Health>,
    sessions: listen::Connections,
    /// Closes the SQL port.
    stop_accepting: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
    env: Env,
    running: StopOnDrop,
    overview: Overview,
    repair: Repair,
    sweeper: Sweeper,
    /// Asks for a look at the files of certificates and rules.
    reload: Arc<tokio::sync::Notify>,
    quorum_wait: QuorumWait,
}

/// Ends the tasks of a node whose start fails or that is dropped without a drain. Also breaks a reference cycle: the store
/// has connections to the other nodes, and these have the store to answer calls.
#[derive(Default)]
struct StopOnDrop {
    /// Stops all tasks.
    stop: CancellationToken,
    calls: Arc<CallService>,
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.stop.cancel();
        self.calls.close();
    }
}

impl Node {
    /// Starts a node on these engines. If they are empty, it creates a cluster or joins one, as the configuration says.
    /// Returns when the node serves SQL. That may take long, because it waits for other nodes.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(
        env: Env,
        config: Config,
        engines: Engines,
        identify: Identify,
    ) -> Result<Node, StartError> {
        Listening::open(env, config).await?.start(engines, identify).await
    }

    /// This node's id.
    pub fn id(&self) -> NodeId {
        self.identity.node
    }

    /// The SQL layer, for sessions without a network connection.
    pub fn sql(&self) -> &Arc<exec::Node> {
        &self.sql
    }

    /// The replicas of this node. The simulator aims its faults with them.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The versions of this node, which are durable, and their changes.
    pub fn versions(&self) -> tokio::sync::watch::Receiver<rpc::Versions> {
        self.network.watch_versions()
    }

    /// What this node says about its disk.
    pub fn condition(&self) -> rpc::Condition {
        self.network.condition()
    }

    /// Carries out moves of the ranges that this node leads.
    pub fn mover(&self) -> Mover {
        Mover::new(&self.quorum_wait.ranges)
    }

    /// The checks and repairs of this node.
    pub fn repair(&self) -> &Repair {
        &self.repair
    }

    /// Sweeps the old versions of this node.
    pub fn sweeper(&self) -> &Sweeper {
        &self.sweeper
    }

    /// Reads the certificates and the rules again now. Without this, changed files apply within seconds.
    pub fn reload(&self) {
        self.reload.notify_one();
    }

    /// Resolves when the node should drain: an operator has asked for it, or the node was removed from the cluster.
    pub async fn asked_to_stop(&self) {
        let mut drain = self.join_service.drain();
        tokio::select! {
            // `self` owns the sender, so this never fails.
            _ = drain.wait_for(|drain| *drain) => {}
            () = self.left() => tracing::info!("this node was removed from the cluster"),
        }
    }

    /// Resolves when the node has left the cluster.
    pub async fn left(&self) {
        tokio::select! {
            biased;
            () = self.overview.left() => {}
            _ = self.network.removed() => {}
        }
    }

    /// Decommissions this node, or takes that back.
    ///
    /// # Errors
    /// If the rest of the cluster cannot hold the replicas, or the record of nodes that leave cannot be changed.
    pub async fn set_leaving(&self, leaving: bool) -> Result<(), String> {
        let changed = self.join_service.set_leaving(&self.network, &[self.identity.node], leaving).await;
        changed.map_err(|error| error.to_string())
    }

    /// Resolves with the reason when the node has failed and its process must stop.
    pub async fn failed(&self) -> String {
        failure(&self.engines, &self.store, &self.network).await
    }

    /// Stops the node cleanly. It reports that it is not ready, and waits for `drain_wait`. Then it
    /// accepts no new sessions and lets open transactions finish, up to `drain_timeout`. `hurry` ends both waits.
    /// Then it ends all sessions with 57P01 and makes everything durable. After `drain_timeout`, clients
    /// and other nodes can delay it by a few seconds only.
    ///
    /// # Errors
    /// If the last writes cannot be made durable.
    pub async fn drain(self, hurry: impl Future<Output = ()>) -> Result<(), StartError> {
        self.drain_keeping_quorum(hurry, std::future::ready(())).await
    }

    /// [`Node::drain`], but the node first serves until each of its ranges keeps a quorum without it. `give_up` ends
    /// that wait, and so does `hurry`.
    ///
    /// # Errors
    /// As [`Node::drain`].
    pub async fn drain_keeping_quorum(
        self,
        hurry: impl Future<Output = ()>,
        give_up: impl Future<Output = ()>,
    ) -> Result<(), StartError> {
        let (hurry, give_up) = (hurry.shared(), give_up.shared());
        let wait_for_quorum = || {
            self.quorum_wait.wait(async {
                tokio::select! {
                    biased;
                    () = give_up.clone() => {}
                    () = hurry.clone() => {}
                    () = self.left() => {}
                    _ = self.failed() => {}
                }
            })
        };
        wait_for_quorum().await;
        self.sql.record_event("node stopping", "the drain has begun".to_owned(), None);
        self.health.set_draining();
        self.overview.set_draining();
        if !self.config.drain_wait.is_zero() {
            // Load balancers need a moment to notice. Until then they send new clients here.
            let _ = tokio::time::timeout(self.config.drain_wait, hurry.clone()).await;
        }
        self.stop_accepting.cancel();
        self.gateway.drain();
        end_sessions(&self.sessions, &self.gateway, self.config.drain_timeout, hurry.clone()).await;
        if !matches!(tokio::time::timeout(END_TIMEOUT, self.sql.sequences.resign()).await, Ok(Ok(()))) {
            tracing::info!("the ordered sequences that this node has served may have a gap");
        }
        if tokio::time::timeout(END_TIMEOUT, self.sql.advisory_locks_freed()).await.is_err() {
            tracing::info!("the advisory locks of this node stay taken until their lease has expired");
        }
        if !matches!(tokio::time::timeout(END_TIMEOUT, self.sql.save_counters()).await, Ok(Ok(()))) {
            tracing::info!(
                "the last counts of this node for pg_stat_user_tables and pg_stat_database are lost"
            );
        }
        self.sql.flush_notifications().await;
        // Another node may have failed meanwhile.
        wait_for_quorum().await;
        // Commits whose clients have disconnected, and the resolution of intents. If that takes too long, recovery does
        // it later.
        let _ = tokio::time::timeout(END_TIMEOUT, self.coordinator.settled()).await;
        self.store.return_leases().await;
        // The second time for leaderships that were on their way here.
        if self.transfer_leaderships().await {
            self.transfer_leaderships().await;
        }
        self.join_service.close();
        self.running.stop.cancel();
        let end = tokio::time::Instant::now() + END_TIMEOUT;
        for mut task in self.tasks {
            match tokio::time::timeout_at(end, &mut task).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::error!(%error, "a task has panicked"),
                // An HTTP client keeps its connection open.
                Err(_) => task.abort(),
            }
        }
        self.store.shutdown().await;
        self.network.shutdown().await;
        self.running.calls.close();
        let (clock, engines) = (self.clock, self.engines);
        let syncing = self.env.run_blocking(move || -> Result<(), StartError> {
            engines.data.sync()?;
            clock.stop().map_err(|e| StartError::Clock(e.to_string()))?;
            engines.log.sync()?;
            Ok(())
        });
        let synced = syncing.await;
        self.sql.close_history(synced.is_ok()).await;
        synced
    }
}

impl Node {
    /// Transfers the leadership of all ranges to other nodes, so that clients need not wait for leases to expire. The
    /// node itself continues to run. Returns whether that was done in time.
    pub async fn transfer_leaderships(&self) -> bool {
        let next_leader = |range: &RangeDescriptor| successor::next_leader(&self.network, range);
        let is_done =
            tokio::time::timeout(END_TIMEOUT, self.store.transfer_leaderships(next_leader)).await.is_ok();
        if !is_done {
            tracing::warn!("the leadership of some ranges has not moved to another node in time");
        }
        is_done
    }
}

/// The subject of a sentence about `count` ranges, with its verb.
fn ranges_are(first: GroupId, count: usize) -> String {
    match count {
        0 | 1 => format!("range {} is", first.0),
        _ => format!("range {} and {} more are", first.0, count - 1),
    }
}

/// Resolves with the reason when the disk or the clock of this node has failed.
async fn failure(engines: &Engines, store: &Store, network: &Network) -> String {
    let (mut failure, mut fault) = (store.failure(), network.fault());
    let why = tokio::select! {
        biased;
        why = failure.wait_for(Option::is_some) => why.ok().and_then(|why| why.clone()),
        why = fault.wait_for(Option::is_some) => why.ok().and_then(|why| why.clone()),
        why = poisoned(engines) => Some(why),
    };
    why.unwrap_or_else(|| "the store has stopped".to_owned())
}

/// Resolves with the reason when an engine can never be written again. The store would notice at its next write, but a
/// node without ranges never writes; it could not even issue timestamps.
async fn poisoned(engines: &Engines) -> String {
    loop {
        for engine in [&engines.data, &engines.log] {
            if let Health::Poisoned(why) = engine.health() {
                return why;
            }
        }
        tokio::time::sleep(CHECK_ENGINES_EVERY).await;
    }
}

/// Waits until all sessions have ended, for `timeout` at most. Then ends the rest.
async fn end_sessions(
    sessions: &listen::Connections,
    gateway: &Gateway,
    timeout: Duration,
    hurry: impl Future<Output = ()>,
) {
    sessions.tasks.close();
    tokio::select! {
        biased;
        () = sessions.tasks.wait() => return,
        () = tokio::time::sleep(timeout) => {}
        () = hurry => {}
    }
    tracing::warn!(sessions = gateway.registry().len(), "ending sessions whose transactions are still open");
    gateway.terminate_all();
    if tokio::time::timeout(END_TIMEOUT, sessions.tasks.wait()).await.is_ok() {
        return;
    }
    // A client that does not read its socket cannot receive the error.
    sessions.cut.cancel();
    if tokio::time::timeout(END_TIMEOUT, sessions.tasks.wait()).await.is_err() {
        tracing::warn!(sessions = sessions.tasks.len(), "some sessions did not end; the node stops anyway");
    }
}
