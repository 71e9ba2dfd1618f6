//! The identity of a node on its disk: its cluster, its node id, its versions, its last run, and the other nodes that it
//! knows.
//!
//! The stored types are separate from [`Identity`] and [`NodeEntry`], because those are also sent between nodes, and
//! messages may change.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::env::Env;
use base::version::Version;
use base::{NodeId, ProcessId};
use rpc::{EarlierRuns, LastClock, Network, NodeEntry, Route, Versions};
use serde::{Deserialize, Serialize};
use storage::keys::{NodeState, node_state_key};
use storage::{Engine, Error, Space, WriteBatch};
use tokio_util::sync::CancellationToken;

/// The format of [`StoredIdentity`], [`StoredNode`], [`StoredRoute`] and [`StoredClock`]: this byte, then the fields in order as postcard
/// writes them. A change needs a new number and a decoder for the old one.
const FORMAT: u8 = 1;

/// The format of the identity once the node needs more than the first version: this byte, [`StoredVersions`], then
/// [`StoredIdentity`]. The first release refuses it. Later releases keep the versions at the start, so that this one can say
/// why it cannot read the rest.
const FORMAT_WITH_VERSIONS: u8 = 2;

#[derive(Serialize, Deserialize)]
struct StoredVersions {
    minimum: u32,
    active: u32,
}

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
struct StoredRoute {
    node: u64,
    process: u64,
    addr: String,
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
    Ok(load_with_versions(log)?.map(|(identity, _)| identity))
}

/// Reads the versions of this node. It does not agree to a newer one yet.
///
/// # Errors
/// If they cannot be read, or this binary does not know them.
pub fn load_versions(log: &dyn Engine) -> Result<Versions, Error> {
    Ok(load_with_versions(log)?.map_or(Versions::at(Version::INITIAL), |(_, versions)| versions))
}

fn load_with_versions(log: &dyn Engine) -> Result<Option<(Identity, Versions)>, Error> {
    let state = NodeState::Identity;
    let Some(stored) = log.get(Space::Log, &node_state_key(state))? else { return Ok(None) };
    let (versions, rest) = match stored.split_first() {
        Some((&FORMAT, rest)) => (Versions::at(Version::INITIAL), rest),
        Some((&FORMAT_WITH_VERSIONS, rest)) => {
            let (StoredVersions { minimum, active }, rest) = postcard::take_from_bytes(rest)
                .map_err(|error| corrupt(state, &format!("is malformed: {error}")))?;
            (Versions { active: Version(active.min(minimum)), ..Versions::at(Version(minimum)) }, rest)
        }
        _ => return Err(corrupt(state, "has an unknown format")),
    };
    let (found, newest) = (versions.minimum, Version::NEWEST);
    if found > newest {
        let why = format!("has cluster version {found}, and this binary knows versions up to {newest}");
        return Err(corrupt(state, &why));
    }
    let StoredIdentity { cluster, node, founders } = decode(state, rest)?;
    Ok(Some((Identity { cluster, node: NodeId(node), founders }, versions)))
}

/// Stores the identity and the versions of this node. From then on, no binary below the minimum starts on this disk.
///
/// # Errors
/// If they cannot be written.
pub async fn store(
    env: &Env,
    log: &Arc<dyn Engine>,
    identity: &Identity,
    versions: Versions,
) -> Result<(), Error> {
    let Identity { cluster, node, founders } = *identity;
    let identity = StoredIdentity { cluster, node: node.0, founders };
    let versions = StoredVersions { minimum: versions.minimum.0, active: versions.active.0 };
    let value = postcard::to_vec(&(FORMAT_WITH_VERSIONS, versions, identity));
    let mut batch = WriteBatch::new();
    batch.put(
        Space::Log,
        &node_state_key(NodeState::Identity),
        &value.map_err(|e| Error::Corrupt(e.to_string()))?,
    );
    write_batch(env, log, batch, true).await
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

/// Reads the earlier runs that [`store_nodes`] has stored.
///
/// # Errors
/// If they cannot be read.
pub fn load_earlier_runs(log: &dyn Engine) -> Result<EarlierRuns, Error> {
    let stored: Vec<(u64, Vec<u64>)> = read(log, NodeState::EarlierRuns)?.unwrap_or_default();
    Ok(stored
        .into_iter()
        .map(|(node, runs)| (NodeId(node), runs.into_iter().map(ProcessId).collect()))
        .collect())
}

/// Stores the nodes that are known, and in the same write the runs that their entries have replaced.
///
/// # Errors
/// If they cannot be written.
pub async fn store_nodes(
    env: &Env,
    log: &Arc<dyn Engine>,
    nodes: &[NodeEntry],
    earlier: &EarlierRuns,
) -> Result<(), Error> {
    let stored = |entry: &NodeEntry| StoredNode {
        node: entry.node.0,
        addr: entry.addr.clone(),
        process: entry.process.0,
    };
    let earlier: Vec<(u64, Vec<u64>)> =
        earlier.iter().map(|(node, runs)| (node.0, runs.iter().map(|run| run.0).collect())).collect();
    let mut batch = WriteBatch::new();
    put(&mut batch, NodeState::Nodes, &nodes.iter().map(stored).collect::<Vec<_>>())?;
    put(&mut batch, NodeState::EarlierRuns, &earlier)?;
    write_batch(env, log, batch, true).await
}

/// Stores the known nodes whenever they change, until `stop`.
pub async fn keep_nodes(env: Env, log: Arc<dyn Engine>, network: Network, stop: CancellationToken) {
    let mut changes = network.watch_nodes();
    loop {
        let (nodes, earlier_runs) = network.nodes_and_earlier_runs();
        if let Err(error) = store_nodes(&env, &log, &nodes, &earlier_runs).await {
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

/// Reads the routes that [`keep_routes`] has stored.
///
/// # Errors
/// If they cannot be read.
pub fn load_routes(log: &dyn Engine) -> Result<BTreeMap<NodeId, Route>, Error> {
    let stored: Vec<StoredRoute> = read(log, NodeState::Routes)?.unwrap_or_default();
    let route = |StoredRoute { node, process, addr }| {
        Some((NodeId(node), Route { process: ProcessId(process), addr: addr.parse().ok()? }))
    };
    Ok(stored.into_iter().filter_map(route).collect())
}

/// Stores the routes to the listed nodes whenever they change, until `stop`. The next run then reaches the nodes that
/// have restarted just before it, while DNS still has their old addresses.
pub async fn keep_routes(env: Env, log: Arc<dyn Engine>, network: Network, stop: CancellationToken) {
    let mut changes = network.routes();
    while let Some(Ok(())) = stop.run_until_cancelled(changes.changed()).await {
        let routes = changes.borrow_and_update().clone();
        let stored = |NodeEntry { node, .. }| {
            let route = routes.get(&node)?;
            Some(StoredRoute { node: node.0, process: route.process.0, addr: route.addr.to_string() })
        };
        let stored: Vec<StoredRoute> = network.nodes().into_iter().filter_map(stored).collect();
        if let Err(error) = write(&env, &log, NodeState::Routes, &stored, false).await {
            tracing::warn!(%error, "cannot store the IP addresses of the other nodes");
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
pub(crate) fn read<T: serde::de::DeserializeOwned>(
    log: &dyn Engine,
    state: NodeState,
) -> Result<Option<T>, Error> {
    let Some(stored) = log.get(Space::Log, &node_state_key(state))? else { return Ok(None) };
    match stored.split_first() {
        Some((&FORMAT, rest)) => decode(state, rest).map(Some),
        _ => Err(corrupt(state, "has an unknown format")),
    }
}

fn decode<T: serde::de::DeserializeOwned>(state: NodeState, bytes: &[u8]) -> Result<T, Error> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(corrupt(state, "has bytes left over")),
        Err(error) => Err(corrupt(state, &format!("is malformed: {error}"))),
    }
}

fn corrupt(state: NodeState, why: &str) -> Error {
    Error::Corrupt(format!("record {state:?} in the log engine {why}"))
}

/// Adds a record of the node to a batch, in the present [`FORMAT`].
pub(super) fn put<T: Serialize>(batch: &mut WriteBatch, state: NodeState, value: &T) -> Result<(), Error> {
    let value = postcard::to_vec(&(FORMAT, value)).map_err(|e| Error::Corrupt(e.to_string()))?;
    batch.put(Space::Log, &node_state_key(state), &value);
    Ok(())
}

/// Writes a record of the node.
pub(crate) async fn write<T: Serialize>(
    env: &Env,
    log: &Arc<dyn Engine>,
    state: NodeState,
    value: &T,
    sync: bool,
) -> Result<(), Error> {
    let mut batch = WriteBatch::new();
    put(&mut batch, state, value)?;
    write_batch(env, log, batch, sync).await
}

/// Writes records. They may use the reserve: a node must be able to start on a full disk, for reads.
pub(crate) async fn write_batch(
    env: &Env,
    log: &Arc<dyn Engine>,
    batch: WriteBatch,
    sync: bool,
) -> Result<(), Error> {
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
        let first_release = StoredIdentity { cluster: 0x1234, node: 300, founders: 3 };
        write(&env, &log, NodeState::Identity, &first_release, true).await.unwrap();
        assert_eq!(load_versions(&*log).unwrap(), Versions::at(Version::INITIAL));
        assert!(load_earlier_runs(&*log).unwrap().is_empty());
        let earlier = EarlierRuns::from([(NodeId(2), [ProcessId(5), ProcessId(129)].into())]);
        store_nodes(&env, &log, &nodes, &earlier).await.unwrap();
        assert_eq!(load_earlier_runs(&*log).unwrap(), earlier);
        assert_eq!(load(&*log).unwrap(), Some(identity));
        assert_eq!(load_nodes(&*log).unwrap(), nodes);

        let clocks = vec![LastClock { node: NodeId(2), process: ProcessId(129), latest: 7, before: 5 }];
        assert_eq!(load_clocks(&*log).unwrap(), vec![]);
        store_clocks(&env, &log, &clocks).await.unwrap();
        assert_eq!(load_clocks(&*log).unwrap(), clocks);

        let stored = |state| log.get(Space::Log, &node_state_key(state)).unwrap().unwrap();
        assert_eq!(stored(NodeState::Identity), [1, 0xb4, 0x24, 0xac, 2, 3][..]);
        assert_eq!(stored(NodeState::Nodes), [1, 2, 1, 3, b'a', b':', b'1', 0, 0xc8, 1, 0, 0x81, 1][..]);
        assert_eq!(stored(NodeState::EarlierRuns), [1, 1, 2, 2, 5, 0x81, 1][..]);
        assert_eq!(stored(NodeState::LastClocks), [1, 1, 2, 0x81, 1, 7, 5][..]);
    }

    /// The first byte keeps the first release out.
    #[tokio::test]
    async fn format_2_has_the_versions() {
        let env = base::env::os::env();
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        let identity = Identity { cluster: 0x1234, node: NodeId(300), founders: 3 };
        let versions = Versions { active: Version::INITIAL, ..Versions::at(Version(5)) };
        store(&env, &log, &identity, versions).await.unwrap();
        assert_eq!((load(&*log).unwrap(), load_versions(&*log).unwrap()), (Some(identity), versions));
        let stored = log.get(Space::Log, &node_state_key(NodeState::Identity)).unwrap().unwrap();
        assert_eq!(stored, [2, 5, 4, 0xb4, 0x24, 0xac, 2, 3][..]);

        store(&env, &log, &identity, Versions::only(Version(99))).await.unwrap();
        let refused = load(&*log).unwrap_err().to_string();
        assert!(
            refused.contains("has cluster version 99, and this binary knows versions up to"),
            "{refused}"
        );
    }

    #[test]
    fn other_formats_are_refused() {
        for bytes in [&[][..], &[3, 1, 1, 1], &[2, 5], &[2, 5, 5, 1], &[1], &[1, 1, 1], &[1, 1, 1, 1, 0]] {
            let log = MemEngine::new();
            let mut batch = WriteBatch::new();
            batch.put(Space::Log, &node_state_key(NodeState::Identity), bytes);
            log.write(&batch).unwrap();
            assert!(matches!(load(&log), Err(Error::Corrupt(_))), "{bytes:?}");
        }
    }
}
