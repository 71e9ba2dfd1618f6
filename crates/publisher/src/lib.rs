//! Replication slots, and PostgreSQL's ways to consume them. docs/internals/slots.md has the invariants P1 to P6.
//!
//! ```text
//!   gateway ──► command, commands ──► stream ──┐                   ┌──► change_streams::Reader
//!                                              ├──► decoder ───────┤
//!   SQL ──────► functions ──────────► changes ─┘       │           └──► plugins
//!                   │                                  ▼
//!                   └──► slots ──────────────────────► hold ──► store: the record, and its protection ◄── keeper
//! ```
//! All state is in the records. So any node serves any slot, and nodes send each other nothing about them.

mod change_order;
mod changes;
mod command;
mod commands;
mod decoder;
mod feedback;
mod functions;
mod hold;
mod keeper;
pub mod planted;
mod plugins;
mod position;
mod published;
mod record;
mod slots;
mod status;
mod store;
mod stream;
pub mod testing;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{NodeId, ProcessId, Timestamp};
use catalog::DatabaseDescriptor;
use change_streams::{Lsn, now, to_sql};
use datum::{Datum, Result};
use exec::publisher::{Caller, Publisher, SlotView};
use parking_lot::Mutex;
use proto::BoxFuture;
use sha2::{Digest as _, Sha256};
use tokio::sync::Notify;

use crate::hold::Hold;
pub use crate::status::{SlotState, SlotStatus};

/// The other nodes of the cluster.
pub trait Peers: Send + Sync + 'static {
    /// Those that can be reached now.
    fn reachable(&self) -> Vec<NodeId>;

    /// Whether a later run of a node's process is known.
    fn has_ended(&self, node: NodeId, process: ProcessId) -> bool;
}

/// The replication slots, as one node reaches them.
pub struct Service {
    node: Arc<exec::Node>,
    peers: Arc<dyn Peers>,
    /// The identifier of IDENTIFY_SYSTEM. The repair of a lost quorum changes it.
    system: u64,
    /// Those of the holds at this node.
    epochs: Mutex<BTreeSet<u64>>,
    /// The temporary slots of each session, by process id and name.
    temporary: Mutex<BTreeMap<(i32, String), Arc<Hold>>>,
    /// The position whose snapshot a session has exported.
    exports: Mutex<BTreeMap<i32, Lsn>>,
    /// The slots as the keeper has last read them, and when.
    known: Mutex<(Timestamp, Vec<SlotStatus>)>,
    /// Wakes the keeper.
    changed: Notify,
}

impl Service {
    /// Makes the service. The caller runs [`Service::keep`].
    pub fn new(node: Arc<exec::Node>, peers: Arc<dyn Peers>, cluster: u128) -> Arc<Service> {
        change_streams::register_metrics(&node.metrics);
        // No client may learn the id of the cluster: the gateway derives secrets from it.
        let digest = Sha256::digest(cluster.to_be_bytes());
        let system = digest.iter().take(8).fold(0_u64, |number, byte| (number << 8) | u64::from(*byte)) >> 1;
        Arc::new(Service {
            node,
            peers,
            system,
            epochs: Mutex::default(),
            temporary: Mutex::default(),
            exports: Mutex::default(),
            known: Mutex::default(),
            changed: Notify::new(),
        })
    }

    async fn now(&self) -> Result<Timestamp> {
        now(&self.node).await
    }
}

impl Publisher for Service {
    fn system_identifier(&self) -> u64 {
        self.system
    }

    fn call(self: Arc<Self>, caller: Caller, call: Vec<Datum>) -> BoxFuture<'static, Result<Datum>> {
        Box::pin(async move { functions::call(&self, &caller, &call).await })
    }

    fn rows(&self, caller: Caller, view: SlotView) -> BoxFuture<'_, Result<Vec<Vec<Datum>>>> {
        Box::pin(async move { views::rows(self, &caller, view).await })
    }

    fn check_unused(&self, database: Arc<DatabaseDescriptor>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { slots::check_unused(self, &database).await })
    }

    fn end_session(&self, pid: i32) {
        self.temporary.lock().retain(|(owner, _), _| *owner != pid);
        self.exports.lock().remove(&pid);
    }
}
