//! [`TxnStatus`]: asks the coordinators of transactions for their state, and nodes for their read leases, clocks and
//! rosters.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Timestamp};
use hybrid_clock::Clock;
use proto::{BoxFuture, RollCall, RosterPage, TxnRef};
use range::{Owner, Roster};
use txn::{KnownRuns, Liveness};

use super::Peers;
use super::calls::{Call, TxnState};

/// The row locks of a node that has been unreachable for longer are void. That is safe: if the node is alive after all,
/// its transactions may get conflicts. Without this limit, all transactions that want a hot row would wait for a node
/// that hangs.
pub(super) const LOCKS_OUTLIVE: Duration = Duration::from_millis(1500);

/// How long one call waits for the end of a transaction. Well below the timeout of [`Peers::look_up`].
const AWAIT_MAX: Duration = Duration::from_millis(250);

/// How long a roll call waits for a node. Without its answer, each range that it leads must be asked.
const ROLL_CALL_WITHIN: Duration = Duration::from_secs(2);

/// The SQL layer of this node, for the ranges below it and for the other nodes. Empty while the node starts, because the
/// SQL layer needs the ranges first. Cheap to clone.
#[derive(Clone, Default)]
pub struct LocalSql(Arc<OnceLock<Weak<exec::Node>>>);

impl LocalSql {
    /// The SQL layer exists now.
    pub fn set(&self, node: &Arc<exec::Node>) {
        // Set once, by the start of the node.
        let _ = self.0.set(Arc::downgrade(node));
    }

    /// The SQL layer; `None` while the node starts or stops.
    pub fn get(&self) -> Option<Arc<exec::Node>> {
        self.0.get()?.upgrade()
    }
}

/// The state of transactions and read leases at all nodes.
pub struct TxnStatus {
    /// The other nodes.
    pub peers: Peers,
    /// The transactions and read leases of this node.
    pub sql: LocalSql,
    /// How long after its last call another node may still begin transactions under a read lease.
    pub lease_outlives: Duration,
    /// The roster of this node.
    pub roster: Arc<Roster>,
    /// The clock of this node.
    pub clock: Clock,
}

impl TxnStatus {
    /// The state of a transaction that this node coordinates; `None` if it is over.
    pub fn local_txn(&self, txn: &TxnRef) -> Option<TxnState> {
        let sql = self.sql.get().filter(|_| txn.process == self.peers.me().process)?;
        let live = sql.coordinator.live();
        let committed = live.liveness(txn.id) == Liveness::Committed;
        Some(TxnState { silent: live.silent_for(txn.id)?, committed })
    }

    /// [`txn::Coordinator::promise`], for a transaction that this node coordinates.
    pub async fn local_promise(&self, txn: &TxnRef, above: Timestamp) -> bool {
        let Some(sql) = self.sql.get().filter(|_| txn.process == self.peers.me().process) else {
            return false;
        };
        sql.coordinator.promise(txn.id, above).await
    }

    /// Waits at most `bound` for the end of a transaction that this node coordinates. Returns whether it is over.
    pub async fn local_end(&self, txn: &TxnRef, bound: Duration) -> bool {
        let sql = self.sql.get().filter(|_| txn.process == self.peers.me().process);
        match sql.map(|sql| sql.coordinator.live().clone()) {
            Some(live) => live.ended(txn.id, bound.min(AWAIT_MAX)).await,
            None => true,
        }
    }

    /// Returns the read lease of this node on a key. `None` if an earlier run of this process held the lease: its
    /// commands may still be in flight.
    pub async fn return_local_lease(&self, process: ProcessId, key: &Key) -> Option<Timestamp> {
        let sql = self.sql.get().filter(|_| process == self.peers.me().process)?;
        sql.give_back(key).await
    }
}

impl range::Coordinators for TxnStatus {
    fn is_gone(&self, node: NodeId, process: ProcessId) -> bool {
        self.peers.is_gone(node, process)
    }

    fn owner(&self, txn: TxnRef) -> BoxFuture<'_, Owner> {
        Box::pin(async move {
            let node = txn.coordinator;
            let answer = match self.peers.me().node == node {
                true => Some(self.local_txn(&txn)),
                false => self.peers.look_up(node, &Call::is_live(txn)).await,
            };
            let is_silent = |silent: Option<Duration>| silent.is_some_and(|silent| silent > LOCKS_OUTLIVE);
            match answer {
                Some(Some(state)) => Owner::Silent(state.silent),
                Some(None) => Owner::Over,
                None if is_silent(self.peers.network().silent_for(node)) => Owner::Over,
                // No answer does not mean that the transaction is over.
                None => Owner::Silent(Duration::MAX),
            }
        })
    }

    fn promise(&self, txn: TxnRef, above: Timestamp) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            if self.peers.me().node == txn.coordinator {
                return self.local_promise(&txn, above).await;
            }
            !self.peers.is_gone(txn.coordinator, txn.process)
                && self.peers.look_up(txn.coordinator, &Call::promise(txn, above)).await == Some(true)
        })
    }

    fn return_lease(&self, node: NodeId, process: ProcessId, key: Key) -> BoxFuture<'_, Option<Timestamp>> {
        Box::pin(async move {
            if self.peers.me().node == node {
                return self.return_local_lease(process, &key).await;
            }
            self.peers.look_up(node, &Call::give_back(process, key)).await?
        })
    }
}

impl txn::Peers for TxnStatus {
    fn known_runs(&self) -> Option<KnownRuns> {
        self.peers.network().known_runs(self.lease_outlives)
    }

    fn exchange_clocks(&self, node: NodeId) -> BoxFuture<'_, Option<KnownRuns>> {
        Box::pin(async move { self.peers.call(node, &Call::exchange_clocks()).await.ok()? })
    }

    fn live_nodes(&self) -> Vec<NodeId> {
        self.peers.live().into_iter().chain([self.peers.me().node]).collect()
    }

    fn roll_call(&self, node: NodeId, call: RollCall) -> BoxFuture<'_, Option<RosterPage>> {
        Box::pin(async move {
            if node == self.peers.me().node {
                return self.roster.answer(&self.clock, call).await;
            }
            let call = Call::roll_call(call);
            let calling = self.peers.call(node, &call);
            tokio::time::timeout(ROLL_CALL_WITHIN, calling).await.ok()?.ok()?
        })
    }

    fn connections(&self) -> u64 {
        self.peers.network().connections()
    }

    fn ended(&self, txn: TxnRef, bound: Duration) -> BoxFuture<'_, Option<bool>> {
        Box::pin(async move { self.peers.look_up(txn.coordinator, &Call::await_end(txn, bound)).await })
    }

    fn liveness(&self, txn: TxnRef) -> BoxFuture<'_, Liveness> {
        Box::pin(async move {
            if self.peers.is_gone(txn.coordinator, txn.process) {
                return Liveness::Gone;
            }
            let node = txn.coordinator;
            match self.peers.look_up(node, &Call::is_live(txn)).await {
                Some(Some(state)) if state.committed => Liveness::Committed,
                Some(Some(_)) => Liveness::Live,
                Some(None) => Liveness::Gone,
                None => match self.peers.network().silent_for(node) {
                    Some(away) => Liveness::Silent(away.max(Duration::from_nanos(1))),
                    None => Liveness::Silent(Duration::ZERO),
                },
            }
        })
    }
}
