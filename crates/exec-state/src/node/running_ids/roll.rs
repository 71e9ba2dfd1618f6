//! [`Roll`]: the gateways that pg_current_snapshot() asks. Only they may commit transactions with shown ids (XS2, XS3).
//!
//! ```text
//!   02 c x  ──►  format · (node · process · admission)*        each number has 8 bytes
//! ```
//! The first call in a cluster of several nodes writes it. Each change raises the catalog's version. So a node reads it
//! once for each version, and the read lease on the version covers its validation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::encoding::{put_u64, take_u64};
use base::{NodeId, ProcessId, Timestamp};
use catalog::keys;
use datum::Result;
use parking_lot::Mutex;
use proto::BoxFuture;
use txn::{FailureKind, Read, RetryPolicy, Transaction, TxnOptions};

use crate::basics::error::{corrupt, from_commit};
use crate::node::stored_catalog::{self, StoredCatalog};

const FORMAT: u8 = 1;
/// The admission of the nodes that have been on the roll from its beginning.
pub(super) const FOUNDER: u64 = 0;
/// A late commit of an earlier attempt fails at the catalog's version.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::at_once(16) };

/// The gateways on the roll. It is empty until its first use.
pub(crate) type Roll = BTreeMap<NodeId, Member>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub process: ProcessId,
    /// The version of the catalog since which the node has been on the roll, or [`FOUNDER`].
    pub admission: u64,
}

/// The roll in the database.
pub(crate) struct StoredRoll {
    catalog: Arc<StoredCatalog>,
    /// The newest roll that this node has read, with its version of the catalog.
    known: Mutex<Option<(u64, Arc<Roll>)>>,
}

impl StoredRoll {
    pub fn new(catalog: Arc<StoredCatalog>) -> StoredRoll {
        StoredRoll { catalog, known: Mutex::default() }
    }

    /// The roll at a timestamp, or else at the present one, which it returns too.
    pub fn at(&self, read_at: Option<Timestamp>) -> BoxFuture<'_, Result<(Arc<Roll>, Timestamp)>> {
        Box::pin(async move {
            let options = TxnOptions { read_at, ..TxnOptions::default() };
            let (mut txn, catalog) = stored_catalog::begin(&self.catalog, options).await?;
            let (version, read_ts) = (catalog.shared_version, txn.snapshot_ts());
            let known = self.known.lock().clone().filter(|(known, _)| *known == version);
            if let Some((_, roll)) = known {
                return Ok((roll, read_ts));
            }
            // The roll must be that of this version.
            txn.freeze_snapshot();
            let roll = Arc::new(read(&mut txn).await?);
            let mut known = self.known.lock();
            if known.as_ref().is_none_or(|(known, _)| *known < version) {
                *known = Some((version, roll.clone()));
            }
            Ok((roll, read_ts))
        })
    }

    /// Adds the runs in `present`, of which there is at least one, and strikes off the members in `silent`.
    pub fn change<'a>(
        &'a self,
        present: &'a [(NodeId, ProcessId)],
        silent: &'a Roll,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.catalog.coordinator().repeat(RETRIES, || self.try_change(present, silent)).await
        })
    }

    async fn try_change(&self, present: &[(NodeId, ProcessId)], silent: &Roll) -> Result<()> {
        let (mut txn, _) = stored_catalog::begin(&self.catalog, TxnOptions::default()).await?;
        let version = stored_catalog::lock_version(&mut txn).await?;
        let old = read(&mut txn).await?;
        let new = changed(&old, present, silent, version + 1);
        if new != old {
            txn.put(keys::gateway_roll(), encode(&new).into())?;
            stored_catalog::publish(&mut txn, version, &BTreeSet::new())?;
            txn.commit().await.map_err(from_commit)?;
        }
        Ok(())
    }
}

fn changed(old: &Roll, present: &[(NodeId, ProcessId)], silent: &Roll, version: u64) -> Roll {
    let mut new = old.clone();
    new.retain(|node, member| silent.get(node) != Some(&*member));
    for &(node, process) in present {
        let admission = match old.get(&node) {
            // No snapshot was computed since its earlier run ended, because that run would have had to answer.
            Some(earlier) if earlier.process <= process => earlier.admission,
            None if old.is_empty() => FOUNDER,
            _ => version,
        };
        new.insert(node, Member { process, admission });
    }
    new
}

async fn read(txn: &mut Transaction) -> Result<Roll> {
    let Some(bytes) = txn.get_for(&[keys::gateway_roll()], Read::ConstraintCheck).await?.pop().flatten()
    else {
        return Ok(Roll::new());
    };
    decode(&bytes).ok_or_else(|| corrupt("the roll of gateways has an unknown format"))
}

fn encode(roll: &Roll) -> Vec<u8> {
    let mut bytes = vec![FORMAT];
    for (node, member) in roll {
        for number in [node.0, member.process.0, member.admission] {
            put_u64(&mut bytes, number);
        }
    }
    bytes
}

fn decode(bytes: &[u8]) -> Option<Roll> {
    let mut rest = bytes.strip_prefix(&[FORMAT])?;
    let mut roll = Roll::new();
    while !rest.is_empty() {
        let node = NodeId(take_u64(&mut rest).ok()?);
        let process = ProcessId(take_u64(&mut rest).ok()?);
        roll.insert(node, Member { process, admission: take_u64(&mut rest).ok()? });
    }
    Some(roll)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_roll_keeps_its_bytes() {
        let roll = Roll::from([(NodeId(2), Member { process: ProcessId(7), admission: 9 })]);
        let stored = b"\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x09";
        assert_eq!(encode(&roll), stored);
        assert_eq!(decode(stored), Some(roll));
        assert_eq!(decode(&stored[..20]), None);
        assert_eq!(decode(&[2]), None);
    }

    #[test]
    fn only_a_gap_gives_a_node_a_new_admission() {
        let (one, two, nobody) = ((NodeId(1), ProcessId(5)), NodeId(2), Roll::new());
        let founded = changed(&nobody, &[one, (two, ProcessId(5))], &nobody, 10);
        let restarted = changed(&founded, &[(two, ProcessId(6))], &nobody, 11);
        assert_eq!(restarted[&two].admission, FOUNDER);
        let struck = changed(&restarted, &[one], &Roll::from([(two, restarted[&two])]), 12);
        assert_eq!(changed(&struck, &[(two, ProcessId(6))], &nobody, 13)[&two].admission, 13);
    }
}
