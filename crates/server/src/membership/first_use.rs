//! Prepares engines without an identity: new ones, and those whose first start was interrupted.
//!
//! ```text
//!   first range, or marks of a joining node ─► identity ─► clock's bound ─► count of starts ─► Raft logs, rows
//!   (data engine)                              (log engine)
//! ```
//!
//! Each step is durable before the next begins; older releases stored the bound first. So engines without an identity
//! contain no rows. The first step is undone, because the node may join another cluster this time. If the engines contain
//! anything else, the log engine has lost records: the node must not start, and nothing is removed.

use base::env::Env;
use storage::keys::{NodeState, node_state_key, node_states_end};
use storage::{CursorOptions, Engine, Engines, Error, Space, WriteBatch};

/// Prepares engines without an identity for their first start.
///
/// # Errors
/// If they may hold data, or fail.
pub async fn begin(env: &Env, engines: &Engines) -> Result<(), Error> {
    if has_started(&*engines.log)?
        || has_keys(&*engines.log, Space::Log, node_states_end())?
        || has_keys(&*engines.data, Space::Mvcc, Vec::new())?
        || has_keys(&*engines.data, Space::Past, Vec::new())?
    {
        return Err(Error::Corrupt(
            "the data directory holds data, but not the identity of its node, so engine/log is incomplete. \
             Restore engine/log from a backup"
                .to_owned(),
        ));
    }
    if !has_keys(&*engines.data, Space::Local, Vec::new())? {
        return Ok(());
    }
    tracing::warn!("the first start on this data directory was interrupted; starting again");
    let data = engines.data.clone();
    env.run_blocking(move || {
        let mut batch = WriteBatch::new();
        batch.delete_range(Space::Local, &[], &[0xff]);
        data.write_synced(&batch)
    })
    .await
}

/// Whether a node has ever run on this log engine.
///
/// # Errors
/// If it cannot be read.
pub fn has_started(log: &dyn Engine) -> Result<bool, Error> {
    Ok(log.get(Space::Log, &node_state_key(NodeState::Starts))?.is_some())
}

/// Whether there is a key at or above `from`.
fn has_keys(engine: &dyn Engine, space: Space, from: Vec<u8>) -> Result<bool, Error> {
    let options = CursorOptions { lower: from, ..CursorOptions::default() };
    engine.snapshot()?.cursor(space, options)?.seek_to_first()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use base::{GroupId, NodeId, Span};
    use proto::{RangeDescriptor, ReplicaDescriptor};
    use storage::MemEngine;

    use super::*;

    fn engines() -> (Env, Engines) {
        (base::env::os::env(), Engines { data: Arc::new(MemEngine::new()), log: Arc::new(MemEngine::new()) })
    }

    fn put(engine: &dyn Engine, space: Space, key: &[u8]) {
        let mut batch = WriteBatch::new();
        batch.put(space, key, b"v");
        engine.write_synced(&batch).unwrap();
    }

    /// Nothing of an interrupted first start remains, whether it created a cluster or joined one.
    #[tokio::test]
    async fn an_interrupted_first_start_begins_again() {
        let (env, engines) = engines();
        put(&*engines.log, Space::Log, &node_state_key(NodeState::ClockBound));
        put(&*engines.log, Space::Log, &node_state_key(NodeState::ClockNearBound));
        let first = || {
            let replicas = vec![ReplicaDescriptor { node: NodeId(1), voter: true }];
            vec![RangeDescriptor {
                id: GroupId(1),
                span: Span::all(),
                replicas,
                generation: 1,
                raft_group: None,
            }]
        };
        begin(&env, &engines).await.unwrap();
        replica::join(&env, &engines).await.unwrap();
        begin(&env, &engines).await.unwrap();
        replica::bootstrap(&env, &engines, first(), WriteBatch::new()).await.unwrap();
        // The nodes that were known are written before the identity.
        put(&*engines.log, Space::Log, &node_state_key(NodeState::Nodes));
        begin(&env, &engines).await.unwrap();
        assert!(replica::descriptors(&*engines.data).unwrap().is_empty());
        replica::bootstrap(&env, &engines, first(), WriteBatch::new()).await.unwrap();
        assert!(engines.log.get(Space::Log, &node_state_key(NodeState::ClockBound)).unwrap().is_some());
    }

    #[tokio::test]
    async fn engines_that_may_hold_data_are_refused_and_not_changed() {
        for (space, key) in [
            (Space::Log, node_state_key(NodeState::Starts)),
            (Space::Log, storage::keys::entry_key(GroupId(1), 3)),
            (Space::Mvcc, storage::keys::intent_key(b"k")),
            (Space::Past, storage::keys::version_key(b"k", base::Timestamp::new(5, 0))),
        ] {
            let (env, engines) = engines();
            let engine = if space == Space::Log { &engines.log } else { &engines.data };
            put(&**engine, space, &key);
            put(&*engines.data, Space::Local, b"\x01rest");
            let error = begin(&env, &engines).await.unwrap_err().to_string();
            assert!(error.contains("holds data"), "{error}");
            assert!(engine.get(space, &key).unwrap().is_some());
            assert!(engines.data.get(Space::Local, b"\x01rest").unwrap().is_some());
        }
    }
}
