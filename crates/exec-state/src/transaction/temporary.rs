//! Temporary objects are ordinary objects in a schema that belongs to one session. This module removes the schemas of
//! ended sessions.
//!
//! ```text
//!   CREATE TEMP …      schema pg_temp_<id> {node, run of its process}, created in the same transaction
//!   the session ends   its node drops the schema
//!   the process dies   the next run of the node drops the schemas of earlier runs
//!   the node is lost   another node drops them, after LOST_AFTER without a heartbeat
//! ```
//! A node with temporary schemas writes a heartbeat from time to time, under a key of its own.

use std::sync::Arc;
use std::time::Duration;

use base::Span;
use base::encoding::{put_u64, take_u64};
use catalog::{Descriptor, DescriptorId, RelationKind, TemporaryOwner, constraint_of, keys};
use datum::Result;
use txn::{Read, TxnOptions};

use crate::basics::error::{corrupt, from_txn, is_retryable};
use crate::node::Node;
use crate::transaction::{ReadsAt, Tx};

/// After this time without a heartbeat, the sessions of a node are lost.
const LOST_AFTER: Duration = Duration::from_secs(3600);
/// The interval of heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(600);
/// The pause after a conflict.
const PAUSE: Duration = Duration::from_secs(1);

/// Drops the schemas of ended sessions. Returns the time until the next check, if one is needed.
pub async fn collect(node: &Arc<Node>) -> Result<Option<Duration>> {
    let memory = node.memory.child("temporary schemas", node.config.session_bytes_max);
    let mut tx = Tx::begin(&node.catalog, &memory, None, ReadsAt::Now).await?;
    tx.load_temporary_tables().await?;
    let schemas: Vec<(DescriptorId, TemporaryOwner)> = tx
        .catalog
        .descriptors()
        .filter_map(|(id, descriptor)| match descriptor {
            Descriptor::Schema(schema) => schema.temporary.map(|owner| (id, owner)),
            _ => None,
        })
        .collect();
    if schemas.is_empty() {
        // Another node may create some, and be lost.
        return Ok((!node.is_sole_gateway()).then_some(LOST_AFTER));
    }
    let mut dropped = 0;
    let mut own = false;
    for (schema, owner) in &schemas {
        if is_alive(node, &mut tx, *schema, *owner).await? {
            own |= owner.node == node.coordinator.node().0;
        } else {
            remove_schema(&mut tx, *schema)?;
            dropped += 1;
            // The session of a node that seems lost may still run, and must then notice this.
            if owner.node == node.coordinator.node().0 {
                tx.note_abandoned(*schema);
            }
        }
    }
    if dropped > 0
        && let Err(error) = tx.commit(node).await
    {
        return if is_retryable(&error) { Ok(Some(PAUSE)) } else { Err(error) };
    }
    if own {
        write_heartbeat(node).await?;
    }
    Ok((schemas.len() > dropped).then_some(HEARTBEAT))
}

async fn is_alive(
    node: &Arc<Node>,
    tx: &mut Tx,
    schema: DescriptorId,
    owner: TemporaryOwner,
) -> Result<bool> {
    if owner.node == node.coordinator.node().0 {
        let here = owner.process == node.coordinator.process().0;
        return Ok(here && node.sessions().iter().any(|session| session.temporary() == Some(schema)));
    }
    let heard = match tx.get(&[keys::gateway(owner.node)], Read::ConstraintCheck).await?.pop().flatten() {
        Some(bytes) => {
            let (process, at) = decode(&bytes)?;
            // The heartbeat of an earlier run stays until the present one writes its first.
            if process <= owner.process { at.max(owner.since) } else { 0 }
        }
        None => owner.since,
    };
    let silent = node.env.clock().wall().saturating_sub(heard);
    Ok(silent < u64::try_from(LOST_AFTER.as_nanos()).unwrap_or(u64::MAX))
}

async fn write_heartbeat(node: &Arc<Node>) -> Result<()> {
    let key = keys::gateway(node.coordinator.node().0);
    let value = encode(node.coordinator.process().0, node.env.clock().wall());
    let done = node.coordinator.run(TxnOptions::default(), |txn| {
        let (key, value) = (key.clone(), value.clone());
        Box::pin(async move { txn.put(key, value.into()) })
    });
    done.await.map_err(|error| from_txn(&error))
}

/// Encodes a heartbeat: `format version · run of the process · wall nanoseconds`
pub fn encode(process: u64, at: u64) -> Vec<u8> {
    let mut out = vec![1];
    put_u64(&mut out, process);
    put_u64(&mut out, at);
    out
}

pub fn decode(bytes: &[u8]) -> Result<(u64, u64)> {
    let unknown = || corrupt("the heartbeat of a node has an unknown format");
    let [1, rest @ ..] = bytes else { return Err(unknown()) };
    let mut rest = rest;
    let process = take_u64(&mut rest).map_err(|_| unknown())?;
    let at = take_u64(&mut rest).map_err(|_| unknown())?;
    if rest.is_empty() { Ok((process, at)) } else { Err(unknown()) }
}

/// Removes a temporary schema and its objects. No object outside of the schema depends on them.
fn remove_schema(tx: &mut Tx, schema: DescriptorId) -> Result<()> {
    remove_content(tx, schema)?;
    tx.remove(schema)
}

/// Removes all objects of a temporary schema.
pub fn remove_content(tx: &mut Tx, schema: DescriptorId) -> Result<()> {
    let mut inside: Vec<DescriptorId> = Vec::new();
    let mut comments: Vec<DescriptorId> = Vec::new();
    let mut rows: Vec<Span> = Vec::new();
    let search = tx.catalog.search(schema);
    for (id, descriptor) in tx.catalog.descriptors() {
        match descriptor {
            Descriptor::Table(table) if table.schema == schema => {
                comments.extend(table.indexes.iter().flat_map(|index| [index.oid, constraint_of(index.oid)]));
                if table.kind == RelationKind::Table {
                    rows.extend(table.spans().iter());
                }
            }
            Descriptor::Routine(routine) if routine.schema == schema => {}
            Descriptor::Sequence(sequence) if sequence.schema == schema => {
                rows.push(Span::point(keys::sequence(sequence.counter)));
            }
            Descriptor::Type(ty) if ty.schema == schema => {}
            Descriptor::Auxiliary(object) if object.schema == Some(schema) => {}
            _ => continue,
        }
        inside.push(id);
    }
    drop(search);
    comments.extend(&inside);
    inside.extend(comments.iter().flat_map(|on| tx.catalog.attachments(*on)));
    tx.effects.discarded.extend(rows);
    for id in inside {
        tx.remove(id)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_survives_encoding() {
        let bytes = encode(7, 1 << 60);
        assert_eq!(decode(&bytes).expect("reads"), (7, 1 << 60));
        assert_eq!(decode(&bytes[..9]).map_err(|e| e.code()), Err("XX001"));
        assert_eq!(decode(&[2]).map_err(|e| e.code()), Err("XX001"));
    }
}
