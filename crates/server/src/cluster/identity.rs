//! The identity of a node on its disk: its cluster, its node id, its last run, and the other nodes that it knows.
//!
//! The stored types are separate from [`Identity`] and [`NodeEntry`], because those are also sent between nodes, and
//! messages may change.

use std::sync::Arc;

use base::env::Env;
use base::{NodeId, ProcessId};
use rpc::{LastClock, Network, NodeEntry};
use serde::{Deserialize, Serialize};
use storage::keys::{NodeState, node_state_key};
use storage::{Engine, Error, Space, WriteBatch};
use tokio_util::sync::CancellationToken;

/// The format of [`StoredIdentity`], [`StoredNode`] and [`StoredClock`]: this byte, then the fields in order as postcard
/// writes them. A change needs a new number and a decoder for the old one.
const FORMAT: u8 = 1;

#[derive(Serialize, Deserialize)]
struct StoredIdentity {
    cluster: u128,
    node: u64,
    founders: u32,
}

#[derive(Serialize, Deserialize)]
struct StoredNode {
    node: u64,
    addr: String,
    process: u64,
}

#[derive(Serialize, Deserialize)]
struct StoredClock {
    node: u64,
    process: u64,
    latest: u64,
    before: u64,
}

/// The identity of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The id of its cluster.
    pub cluster: u128,
    /// Its id in the cluster.
    pub node: NodeId,
    /// The number of nodes that got the first replicas of the first range. They have the ids from 1.
    pub founders: u32,
}

/// Reads the identity of this node; `None` if it has never belonged to a cluster.
///
/// # Errors
/// If it cannot be read.
pub fn load(log: &dyn Engine) -> Result<Option<Identity>, Error> {
    let stored: Option<StoredIdentity> = read(log, NodeState::Identity)?;
    Ok(stored.map(|stored| Identity {
        cluster: stored.cluster,
        node: NodeId(stored.node),
        founders: stored.founders,
    }))
}

/// Stores the identity of this node.
///
/// # Errors
/// If it cannot be written.
pub async fn store(env: &Env, log: &Arc<dyn Engine>, identity: &Identity) -> Result<(), Error> {
    let Identity { cluster, node, founders } = *identity;
    write(env, log, NodeState::Identity, &StoredIdentity { cluster, node: node.0, founders }, true).await
}

/// Reads the nodes that were known when [`store_nodes`] was last called.
///
/// # Errors
/// If they cannot be read.
pub fn load_nodes(log: &dyn Engine) -> Result<Vec<NodeEntry>, Error> {
    let stored: Vec<StoredNode> = read(log, NodeState::Nodes)?.unwrap_or_default();
    let entry = |stored: StoredNode| NodeEntry {
        node: NodeId(stored.node),
        addr: stored.addr,
        process: ProcessId(stored.process),
    };
    Ok(stored.into_iter().map(entry).collect())
}

/// Stores the nodes that are known.
///
/// # Errors
/// If they cannot be written.
pub async fn store_nodes(env: &Env, log: &Arc<dyn Engine>, nodes: &[NodeEntry]) -> Result<(), Error> {
    let stored = |entry: &NodeEntry| StoredNode {
        node: entry.node.0,
        addr: entry.addr.clone(),
        process: entry.process.0,
    };
    write(env, log, NodeState::Nodes, &nodes.iter().map(stored).collect::<Vec<_>>(), true).await
}

/// Stores the known nodes whenever they change, until `stop`.
pub async fn keep_nodes(env: Env, log: Arc<dyn Engine>, network: Network, stop: CancellationToken) {
    let mut changes = network.watch_nodes();
    loop {
        if let Err(error) = store_nodes(&env, &log, &network.nodes()).await {
            tracing::warn!(%error, "cannot store the addresses of the other nodes");
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            // `network` owns the sender, so this never fails.
            _ = changes.changed() => {}
        }
    }
}

/// Reads the id of the last run of this node's process; 0 if there was none.
///
/// # Errors
/// If it cannot be read.
pub fn last_process(log: &dyn Engine) -> Result<ProcessId, Error> {
    let Some(stored) = log.get(Space::Log, &node_state_key(NodeState::Starts))? else {
        return Ok(ProcessId(0));
    };
    match <[u8; 9]>::try_from(&stored[..]) {
        Ok([1, id @ ..]) => Ok(ProcessId(u64::from_be_bytes(id))),
        _ => Err(Error::Corrupt("record Starts in the log engine is malformed".to_owned())),
    }
}

/// Adds the id of the last run of this node's process to a batch.
pub(super) fn put_last_process(batch: &mut WriteBatch, ProcessId(id): ProcessId) {
    let value = [&[1][..], &id.to_be_bytes()].concat();
    batch.put(Space::Log, &node_state_key(NodeState::Starts), &value);
}

/// Reads what the clocks of the other nodes had shown when [`store_clocks`] was last called.
///
/// # Errors
/// If it cannot be read.
pub fn load_clocks(log: &dyn Engine) -> Result<Vec<LastClock>, Error> {
    let stored: Vec<StoredClock> = read(log, NodeState::LastClocks)?.unwrap_or_default();
    let clock = |stored: StoredClock| LastClock {
        node: NodeId(stored.node),
        process: ProcessId(stored.process),
        latest: stored.latest,
        before: stored.before,
    };
    Ok(stored.into_iter().map(clock).collect())
}

/// Stores what the clocks of the other nodes have shown. Not synced: it is durable with the next write that is, and an
/// earlier record does no harm.
///
/// # Errors
/// If it cannot be written.
pub async fn store_clocks(env: &Env, log: &Arc<dyn Engine>, clocks: &[LastClock]) -> Result<(), Error> {
    let stored = |clock: &LastClock| StoredClock {
        node: clock.node.0,
        process: clock.process.0,
        latest: clock.latest,
        before: clock.before,
    };
    write(env, log, NodeState::LastClocks, &clocks.iter().map(stored).collect::<Vec<_>>(), false).await
}

/// Reads a record that [`put`] has written.
pub(super) fn read<T: serde::de::DeserializeOwned>(
    log: &dyn Engine,
    state: NodeState,
) -> Result<Option<T>, Error> {
    let Some(stored) = log.get(Space::Log, &node_state_key(state))? else { return Ok(None) };
    let corrupt = |why: &str| Error::Corrupt(format!("record {state:?} in the log engine {why}"));
    match stored.split_first() {
        Some((&FORMAT, rest)) => match postcard::take_from_bytes(rest) {
            Ok((value, [])) => Ok(Some(value)),
            Ok(_) => Err(corrupt("has bytes left over")),
            Err(error) => Err(corrupt(&format!("is malformed: {error}"))),
        },
        _ => Err(corrupt("has an unknown format")),
    }
}

/// Adds a record of the node to a batch, in the present [`FORMAT`].
pub(super) fn put<T: Serialize>(batch: &mut WriteBatch, state: NodeState, value: &T) -> Result<(), Error> {
    let value = postcard::to_extend(value, vec![FORMAT]).map_err(|e| Error::Corrupt(e.to_string()))?;
    batch.put(Space::Log, &node_state_key(state), &value);
    Ok(())
}

async fn write<T: Serialize>(
    env: &Env,
    log: &Arc<dyn Engine>,
    state: NodeState,
    value: &T,
    sync: bool,
) -> Result<(), Error> {
    let mut batch = WriteBatch::new();
    put(&mut batch, state, value)?;
    let log = log.clone();
    env.run_blocking(move || log.write_reserved(&batch, sync)).await
}

#[cfg(test)]
mod tests {
    use storage::MemEngine;

    use super::*;

    /// Existing data directories contain these bytes, so all later versions must read them.
    #[tokio::test]
    async fn format_1_does_not_change() {
        let env = base::env::os::env();
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        assert_eq!(load(&*log).unwrap(), None);
        assert_eq!(load_nodes(&*log).unwrap(), vec![]);

        let identity = Identity { cluster: 0x1234, node: NodeId(300), founders: 3 };
        let node = |node, process, addr: &str| NodeEntry {
            node: NodeId(node),
            addr: addr.to_owned(),
            process: ProcessId(process),
        };
        let nodes = vec![node(1, 0, "a:1"), node(200, 129, "")];
        store(&env, &log, &identity).await.unwrap();
        store_nodes(&env, &log, &nodes).await.unwrap();
        assert_eq!(load(&*log).unwrap(), Some(identity));
        assert_eq!(load_nodes(&*log).unwrap(), nodes);

        let clocks = vec![LastClock { node: NodeId(2), process: ProcessId(129), latest: 7, before: 5 }];
        assert_eq!(load_clocks(&*log).unwrap(), vec![]);
        store_clocks(&env, &log, &clocks).await.unwrap();
        assert_eq!(load_clocks(&*log).unwrap(), clocks);

        let stored = |state| log.get(Space::Log, &node_state_key(state)).unwrap().unwrap();
        assert_eq!(stored(NodeState::Identity), [1, 0xb4, 0x24, 0xac, 2, 3][..]);
        assert_eq!(stored(NodeState::Nodes), [1, 2, 1, 3, b'a', b':', b'1', 0, 0xc8, 1, 0, 0x81, 1][..]);
        assert_eq!(stored(NodeState::LastClocks), [1, 1, 2, 0x81, 1, 7, 5][..]);
    }

    #[test]
    fn other_formats_are_refused() {
        for bytes in [&[][..], &[2, 1, 1, 1], &[1], &[1, 1, 1], &[1, 1, 1, 1, 0]] {
            let log = MemEngine::new();
            let mut batch = WriteBatch::new();
            batch.put(Space::Log, &node_state_key(NodeState::Identity), bytes);
            log.write(&batch).unwrap();
            assert!(matches!(load(&log), Err(Error::Corrupt(_))), "{bytes:?}");
        }
    }
}
