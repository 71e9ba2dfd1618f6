//! The durable part of an advisory lock: a row that lists the processes that hold it, and in which mode.
//!
//! These rows lie below all keys that users' transactions read ([`catalog::keys`]). Small transactions of their own
//! change them. A process removes the claims of its earlier runs when it starts. Other nodes remove those of a node
//! whose lease was revoked.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::encoding::{put_u64, take_u64};
use base::{Key, NodeId, ProcessId};
use bytes::Bytes;
use catalog::{corrupt, keys};
use datum::Result;
use txn::{Coordinator, ScanOptions, Transaction, TxnOptions};

use super::Host;
use super::lease_records::Challenge;
use super::{LockKey, Mode};

const FORMAT: u8 = 1;

base::threshold! {
    /// The rows from which one transaction removes void claims of advisory locks.
    REMOVED_ROWS_MAX: usize = 1000, Count "locks.advisory_cleanup_rows", drawn 1..=8;
}

/// Claims that no session relies on.
#[derive(Clone, Copy)]
pub(super) enum VoidClaims {
    /// Those of a node's other processes than this one. A node runs one process at a time.
    EarlierRuns(NodeId, ProcessId),
    /// Those of a node whose lease is revoked.
    Revoked(NodeId),
}

impl VoidClaims {
    fn contains(self, owner: &Owner) -> bool {
        match self {
            VoidClaims::EarlierRuns(node, process) => owner.node == node && owner.process != process,
            VoidClaims::Revoked(node) => owner.node == node,
        }
    }
}

/// A process that holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Owner {
    node: NodeId,
    process: ProcessId,
    mode: Mode,
}

/// `format · count · (node · process · mode)…`
fn encode(owners: &[Owner]) -> Vec<u8> {
    let mut out = vec![FORMAT];
    put_u64(&mut out, owners.len() as u64);
    for owner in owners {
        put_u64(&mut out, owner.node.0);
        put_u64(&mut out, owner.process.0);
        out.push(owner.mode as u8);
    }
    out
}

fn decode(bytes: &[u8]) -> Result<Vec<Owner>> {
    let unknown = || corrupt("an advisory lock has an unknown format");
    let [FORMAT, rest @ ..] = bytes else { return Err(unknown()) };
    let mut rest = rest;
    let count = take_u64(&mut rest).map_err(|_| unknown())?;
    let mut owners = Vec::new();
    for _ in 0..count {
        let node = NodeId(take_u64(&mut rest).map_err(|_| unknown())?);
        let process = ProcessId(take_u64(&mut rest).map_err(|_| unknown())?);
        let (mode, left) = rest.split_first().ok_or_else(unknown)?;
        let mode = match mode {
            0 => Mode::Shared,
            1 => Mode::Exclusive,
            _ => return Err(unknown()),
        };
        rest = left;
        owners.push(Owner { node, process, mode });
    }
    if rest.is_empty() { Ok(owners) } else { Err(unknown()) }
}

fn owners_in(stored: Option<Bytes>) -> txn::Result<Vec<Owner>> {
    stored.map_or(Ok(Vec::new()), |bytes| decode(&bytes).map_err(txn::Error::User))
}

fn store(txn: &mut Transaction, row: Key, owners: &[Owner]) -> txn::Result<()> {
    if owners.is_empty() { txn.delete(row) } else { txn.put(row, Bytes::from(encode(owners))) }
}

/// Decodes a row and encodes it again: for tests of decoders.
pub fn recode(bytes: &[u8]) -> Result<Vec<u8>> {
    Ok(encode(&decode(bytes)?))
}

/// Changes the rows on behalf of one process.
pub(super) struct Claims {
    coordinator: Arc<Coordinator>,
    host: Arc<dyn Host>,
}

impl Claims {
    /// The claims of this coordinator's process.
    pub fn new(coordinator: Arc<Coordinator>, host: Arc<dyn Host>) -> Claims {
        Claims { coordinator, host }
    }

    /// The id of the node, and of this run of its process.
    pub fn me(&self) -> (NodeId, ProcessId) {
        (self.coordinator.node(), self.coordinator.process())
    }

    /// Writes into the row that this process holds the lock in this mode (`None`: that it does not). Returns the nodes
    /// that hold it in a conflicting mode; if there are any, nothing has changed. Idempotent.
    pub async fn change(&self, key: LockKey, mode: Option<Mode>) -> Result<Vec<NodeId>> {
        let (node, process) = self.me();
        let changed = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                let row = keys::advisory_lock(key.database, key.pair, key.value);
                let mut owners = owners_in(txn.get(std::slice::from_ref(&row), None).await?.pop().flatten())?;
                // A node runs one process at a time: another process of this node has ended.
                owners.retain(|owner| owner.node != node);
                let conflicts = |owner: &&Owner| mode.is_some_and(|mode| owner.mode.conflicts(mode));
                let others: Vec<NodeId> = owners.iter().filter(conflicts).map(|owner| owner.node).collect();
                if others.is_empty() {
                    owners.extend(mode.map(|mode| Owner { node, process, mode }));
                    // Also if the row stays the same: an earlier change with an unknown outcome must not follow this one.
                    store(txn, row, &owners)?;
                }
                Ok(others)
            })
        });
        changed.await.map_err(|error| self.host.sql_error(&error))
    }

    /// The other nodes that have claims.
    pub async fn other_owners(&self) -> Result<BTreeSet<NodeId>> {
        let owners = self.all().await?.into_iter().flat_map(|(_, owners)| owners);
        Ok(owners.map(|owner| owner.node).filter(|node| *node != self.coordinator.node()).collect())
    }

    /// The rows that have such claims.
    pub async fn rows_with(&self, void: VoidClaims) -> Result<Vec<Key>> {
        let mut rows = self.all().await?;
        rows.retain(|(_, owners)| owners.iter().any(|owner| void.contains(owner)));
        Ok(rows.into_iter().map(|(row, _)| row).collect())
    }

    /// Removes such claims from these rows.
    pub async fn remove(&self, rows: &[Key], void: VoidClaims) -> Result<()> {
        for batch in rows.chunks(REMOVED_ROWS_MAX.get()) {
            let removed = self.coordinator.run(TxnOptions::default(), |txn| {
                let batch = batch.to_vec();
                Box::pin(async move {
                    // AL5: a node that has returned may have made the same claims again.
                    if let VoidClaims::Revoked(node) = void
                        && Challenge::read(txn, node).await? != Some(Challenge::Revoked)
                    {
                        return Ok(());
                    }
                    let stored = txn.get(&batch, None).await?;
                    for (row, stored) in batch.into_iter().zip(stored) {
                        let mut owners = owners_in(stored)?;
                        let before = owners.len();
                        owners.retain(|owner| !void.contains(owner));
                        if owners.len() < before {
                            store(txn, row, &owners)?;
                        }
                    }
                    Ok(())
                })
            });
            removed.await.map_err(|error| self.host.sql_error(&error))?;
        }
        Ok(())
    }

    async fn all(&self) -> Result<Vec<(Key, Vec<Owner>)>> {
        let read = self.coordinator.run(TxnOptions { read_only: true, ..TxnOptions::default() }, |txn| {
            Box::pin(async move { txn.scan_all(keys::all_advisory_locks(), ScanOptions::default()).await })
        });
        let rows = read.await.map_err(|error| self.host.sql_error(&error))?;
        rows.into_iter().map(|(row, value)| Ok((row, decode(&value)?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_survives_encoding() {
        let owner = |node, mode| Owner { node: NodeId(node), process: ProcessId(9), mode };
        let owners = vec![owner(1, Mode::Shared), owner(2, Mode::Exclusive)];
        let bytes = encode(&owners);
        assert_eq!(decode(&bytes).ok(), Some(owners));
        for broken in [&[][..], &[2], &bytes[..bytes.len() - 1], &[&bytes[..], &[0]].concat()] {
            assert_eq!(decode(broken).map_err(|e| e.code()), Err("XX001"), "{broken:?}");
        }
        let mut mode = bytes;
        *mode.last_mut().expect("the encoding is not empty") = 7;
        assert_eq!(decode(&mode).map_err(|e| e.code()), Err("XX001"));
    }
}
