//! [`LeaseRecords`]: the stored part of the lease under which a node holds its claims.
//!
//! ```text
//!   02 a c <node>   the challenge:   none ──challenge──► Open ──revoke──► Revoked ──claims removed──► none
//!                                      ▲──────── the node renews ◄───────────┘
//!   02 c a <node>   the fence: how often the lease of the node was revoked
//! ```
//! A node renews its lease by *reading* that it is not challenged. So a healthy cluster writes neither record, and a
//! full disk ends no lease.
//!
//! The commit of a session with advisory locks validates that the fence of its node was not written. Each write of a
//! fence also raises the catalog's version, so the read lease on that version covers the validation.

use std::sync::Arc;

use base::encoding::{put_u64, take_u64};
use base::{NodeId, Timestamp};
use bytes::Bytes;
use catalog::{corrupt, keys};
use datum::Result;
use txn::{Coordinator, Transaction, TxnOptions};

use super::Host;

const FORMAT: u8 = 1;

/// The doubt of other nodes that a node still runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Challenge {
    /// The node cannot renew its lease without deleting this. The random number tells one challenge from the next.
    Open(u64),
    /// The lease has ended, and other nodes may remove the claims.
    Revoked,
}

/// Reads and changes the records on behalf of one process.
pub(super) struct LeaseRecords {
    coordinator: Arc<Coordinator>,
    host: Arc<dyn Host>,
}

impl LeaseRecords {
    pub fn new(coordinator: Arc<Coordinator>, host: Arc<dyn Host>) -> LeaseRecords {
        LeaseRecords { coordinator, host }
    }

    /// A timestamp above all that this process has read or written.
    pub async fn now(&self) -> Result<Timestamp> {
        self.coordinator
            .clock()
            .wait_now()
            .await
            .map_err(|error| self.host.sql_error(&txn::Error::from(error)))
    }

    /// Makes sure that this node is not challenged. Returns how often its lease was revoked.
    pub async fn renew(&self) -> Result<u64> {
        let node = self.coordinator.node();
        let renewed = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                let wanted = [keys::advisory_challenge(node), keys::advisory_fence(node)];
                let mut found = txn.get(&wanted, None).await?;
                let fence = found.pop().flatten();
                if found.pop().flatten().is_some() {
                    base::sometimes!("a node answered a challenge of its advisory locks");
                    txn.delete(keys::advisory_challenge(node))?;
                }
                Ok(fence)
            })
        });
        revocations(renewed.await.map_err(|error| self.host.sql_error(&error))?)
    }

    /// Challenges a node, unless it is challenged already. Returns the challenge that stands.
    pub async fn challenge(&self, node: NodeId, number: u64) -> Result<Challenge> {
        let standing = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                if let Some(standing) = Challenge::read(txn, node).await? {
                    return Ok(standing);
                }
                let challenge = Challenge::Open(number);
                txn.put(keys::advisory_challenge(node), Bytes::from(challenge.encode()))?;
                Ok(challenge)
            })
        });
        standing.await.map_err(|error| self.host.sql_error(&error))
    }

    /// The challenge of a node, if one stands.
    pub async fn standing(&self, node: NodeId) -> Result<Option<Challenge>> {
        let read = self.coordinator.run(TxnOptions::default(), |txn| Box::pin(Challenge::read(txn, node)));
        read.await.map_err(|error| self.host.sql_error(&error))
    }

    /// Revokes the lease of a node, if this challenge still stands. Returns whether it did.
    pub async fn revoke(&self, node: NodeId, challenge: Challenge) -> Result<bool> {
        let (mut txn, revocations) = self.begin_fence(node).await?;
        let revoking = async move {
            if Challenge::read(&mut txn, node).await? != Some(challenge) {
                return Ok(false);
            }
            txn.put(keys::advisory_challenge(node), Challenge::Revoked.encode().into())?;
            txn.put(keys::advisory_fence(node), keys::encode_u64(revocations + 1).into())?;
            txn.commit().await.map(|_| true)
        };
        revoking.await.map_err(|error| self.host.sql_error(&error))
    }

    /// Deletes the challenge of a node whose claims were removed.
    pub async fn finish_revocation(&self, node: NodeId) -> Result<()> {
        let finished = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                if Challenge::read(txn, node).await? == Some(Challenge::Revoked) {
                    txn.delete(keys::advisory_challenge(node))?;
                }
                Ok(())
            })
        });
        finished.await.map_err(|error| self.host.sql_error(&error))
    }

    /// Writes the fence of this node again. A commit that one of its holders has sent takes effect before, or never.
    pub async fn fence(&self) -> Result<()> {
        let node = self.coordinator.node();
        let (mut txn, revocations) = self.begin_fence(node).await?;
        let to_sql = |error| self.host.sql_error(&error);
        txn.put(keys::advisory_fence(node), keys::encode_u64(revocations).into()).map_err(to_sql)?;
        txn.commit().await.map(drop).map_err(to_sql)
    }

    /// A transaction that raises the catalog's version, and the value of a node's fence.
    async fn begin_fence(&self, node: NodeId) -> Result<(Transaction, u64)> {
        let to_sql = |error| self.host.sql_error(&error);
        let begun = self.coordinator.wait_begin(TxnOptions::default()).await.map_err(to_sql)?;
        let mut txn = self.host.raise_catalog_version(begun).await?;
        let fence = txn.get(&[keys::advisory_fence(node)], None).await.map_err(to_sql)?.pop().flatten();
        Ok((txn, revocations(fence)?))
    }
}

fn revocations(fence: Option<Bytes>) -> Result<u64> {
    fence.map_or(Ok(0), |bytes| keys::decode_u64(&bytes))
}

impl Challenge {
    /// The challenge of a node, if one stands.
    pub async fn read(txn: &mut Transaction, node: NodeId) -> txn::Result<Option<Challenge>> {
        let stored = txn.get(&[keys::advisory_challenge(node)], None).await?.pop().flatten();
        stored.as_deref().map(Challenge::decode).transpose().map_err(txn::Error::User)
    }

    /// `format · 0 · number` or `format · 1`
    fn encode(self) -> Vec<u8> {
        let Challenge::Open(number) = self else { return vec![FORMAT, 1] };
        let mut out = vec![FORMAT, 0];
        put_u64(&mut out, number);
        out
    }

    fn decode(bytes: &[u8]) -> Result<Challenge> {
        let unknown = || corrupt("the challenge of a node's advisory locks has an unknown format");
        match bytes {
            [FORMAT, 0, rest @ ..] => {
                let mut rest = rest;
                let number = take_u64(&mut rest).map_err(|_| unknown())?;
                if rest.is_empty() { Ok(Challenge::Open(number)) } else { Err(unknown()) }
            }
            [FORMAT, 1] => Ok(Challenge::Revoked),
            _ => Err(unknown()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_records_of_a_lease_keep_their_bytes() {
        assert_eq!(keys::advisory_challenge(NodeId(3)).as_bytes(), b"\x02ac\0\0\0\0\0\0\0\x03");
        assert_eq!(keys::advisory_fence(NodeId(3)).as_bytes(), b"\x02ca\0\0\0\0\0\0\0\x03");
        let open = vec![1, 0, 0, 0, 0, 0, 0, 0, 1, 2];
        for (challenge, bytes) in [(Challenge::Open(258), open), (Challenge::Revoked, vec![1, 1])] {
            assert_eq!(challenge.encode(), bytes);
            assert_eq!(Challenge::decode(&bytes).ok(), Some(challenge));
            for broken in [bytes[..bytes.len() - 1].to_vec(), [&bytes[..], &[0]].concat()] {
                assert_eq!(Challenge::decode(&broken).map_err(|e| e.code()), Err("XX001"));
            }
        }
    }
}
