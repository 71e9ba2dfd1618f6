//! [`Changes`]: how a node learns that its block of a sequence is void, also if it was cut off at that time (SQ9).
//!
//! One key lists the sequences that were last set or altered. A node uses its blocks only while it knows the present
//! value of that key, usually from a read lease. So a write of the key waits until no node relies on the old list.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::encoding::{put_u32, put_u64, take_u32, take_u64};
use bytes::Bytes;
use catalog::{DescriptorId, Snapshot, keys};
use datum::Result;
use txn::{Coordinator, FailureKind, LeasedKey, RetryPolicy, Transaction, TxnOptions};

use super::Sequences;
use crate::basics::error::{corrupt, from_repeatable, from_txn};
use crate::node::stored_catalog::StoredCatalog;

/// The first byte of a stored [`ChangeList`].
const FORMAT: u8 = 1;
/// A node that has missed the changes of more sequences drops all its blocks.
const LISTED_MAX: usize = 64;
/// A change that is listed twice only costs a gap.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::DEFAULT };

/// This node's view of the stored list.
pub(super) struct Changes {
    pub key: Arc<LeasedKey>,
    /// No block of this node is older than a change up to this number.
    followed: AtomicU64,
    /// Without it, a second task could drop a block that was fetched after the change.
    following: tokio::sync::Mutex<()>,
}

impl Changes {
    pub fn new(coordinator: &Arc<Coordinator>) -> Changes {
        Changes {
            key: LeasedKey::new(coordinator.clone(), keys::sequence_changes()),
            followed: AtomicU64::new(0),
            following: tokio::sync::Mutex::new(()),
        }
    }
}

impl Sequences {
    /// Whether this node knows without a request that none of its blocks is void.
    pub(crate) fn has_followed_changes(&self) -> bool {
        let leased = self.coordinator.clock().now().ok().and_then(|now| self.changes.key.value_at(now));
        let newest = leased.and_then(|stored| ChangeList::newest_in(stored.as_deref()));
        newest.is_some_and(|newest| newest <= self.changes.followed.load(Ordering::Acquire))
    }

    /// Drops the blocks of the sequences that were changed before this call.
    pub(crate) async fn follow_changes(&self, catalog: &StoredCatalog) -> Result<()> {
        self.changes.key.renew_with(&catalog.version);
        let now = self.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
        let list = match self.changes.key.read_nearby(now).await {
            Some(stored) => ChangeList::decode(stored.as_deref())?,
            None => {
                let options = TxnOptions { read_only: true, ..TxnOptions::default() };
                let read = self.coordinator.run(options, |txn| Box::pin(read_list(txn))).await;
                read.map_err(|error| from_repeatable(&error))?
            }
        };
        let _one = self.changes.following.lock().await;
        let followed = self.changes.followed.load(Ordering::Acquire);
        match list.since(followed) {
            Some(counters) => {
                for counter in counters {
                    self.forget(counter).await;
                }
            }
            None => self.forget_all(&catalog.latest()).await,
        }
        self.changes.followed.fetch_max(list.newest, Ordering::AcqRel);
        Ok(())
    }

    /// Drops the blocks of all sequences that are not temporary, and what this node knows of their values (MR11).
    pub(crate) async fn forget_all(&self, catalog: &Snapshot) {
        for counter in self.shared_counters(catalog) {
            self.forget(counter).await;
        }
        self.fresh.forget_all();
    }

    /// Makes all blocks void that any node has taken of this counter so far.
    pub(super) async fn list_change(&self, counter: DescriptorId) -> Result<()> {
        let listed = self
            .coordinator
            .run_with(RETRIES, TxnOptions::default(), &(), |txn, _| Box::pin(add_to_list(txn, counter)));
        listed.await.map_err(|error| from_repeatable(&error))
    }

    /// The counters of which this node may have a block, without those of temporary sequences.
    fn shared_counters(&self, catalog: &Snapshot) -> Vec<DescriptorId> {
        let is_temporary = |id: DescriptorId| {
            let schema = catalog.sequence_by_id(id).and_then(|it| catalog.schema_by_id(it.schema));
            schema.is_some_and(|it| it.temporary.is_some())
        };
        let all = self.last_blocks.lock();
        all.iter().filter(|(_, (id, _))| !is_temporary(*id)).map(|(counter, _)| *counter).collect()
    }
}

async fn read_list(txn: &mut Transaction) -> txn::Result<ChangeList> {
    let stored = txn.get(&[keys::sequence_changes()], None).await?.pop().flatten();
    ChangeList::decode(stored.as_deref()).map_err(txn::Error::User)
}

async fn add_to_list(txn: &mut Transaction, counter: DescriptorId) -> txn::Result<()> {
    let stored = txn.get_for_update(&[keys::sequence_changes()]).await?.pop().flatten();
    let mut list = ChangeList::decode(stored.as_deref()).map_err(txn::Error::User)?;
    list.add(counter);
    txn.put(keys::sequence_changes(), list.encode())
}

/// Stores a change that the list does not name, so that each node drops all its blocks.
pub(super) async fn void_all(txn: &mut Transaction) -> txn::Result<()> {
    let newest = read_list(txn).await?.newest + 1;
    txn.put(keys::sequence_changes(), ChangeList { newest, dropped: newest, listed: Vec::new() }.encode())
}

/// The last changes of sequences. They are numbered from 1.
#[derive(Debug, Default, PartialEq, Eq)]
struct ChangeList {
    newest: u64,
    /// The last change that had to make room.
    dropped: u64,
    /// The number of the last change of each counter, in ascending order.
    listed: Vec<(u64, DescriptorId)>,
}

impl ChangeList {
    fn add(&mut self, counter: DescriptorId) {
        self.newest += 1;
        self.listed.retain(|(_, listed)| *listed != counter);
        self.listed.push((self.newest, counter));
        if self.listed.len() > LISTED_MAX {
            self.dropped = self.listed.remove(0).0;
        }
    }

    /// The counters with a later change than this one; `None` if the list does not reach back so far.
    fn since(&self, change: u64) -> Option<Vec<DescriptorId>> {
        let later = self.listed.iter().filter(|(number, _)| *number > change);
        (self.dropped <= change).then(|| later.map(|(_, counter)| *counter).collect())
    }

    fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT];
        put_u64(&mut out, self.newest);
        put_u64(&mut out, self.dropped);
        for (number, counter) in &self.listed {
            put_u64(&mut out, *number);
            put_u32(&mut out, counter.0);
        }
        out.into()
    }

    fn decode(stored: Option<&[u8]>) -> Result<ChangeList> {
        let Some(bytes) = stored else { return Ok(ChangeList::default()) };
        let read = || {
            let mut rest = bytes.strip_prefix(&[FORMAT])?;
            let newest = take_u64(&mut rest).ok()?;
            let dropped = take_u64(&mut rest).ok()?;
            let mut listed = Vec::new();
            while !rest.is_empty() {
                listed.push((take_u64(&mut rest).ok()?, DescriptorId(take_u32(&mut rest).ok()?)));
            }
            Some(ChangeList { newest, dropped, listed })
        };
        read().ok_or_else(|| corrupt("the list of changed sequences has an unknown format"))
    }

    /// [`ChangeList::newest`] of a stored list. Each call of nextval reads it.
    fn newest_in(stored: Option<&[u8]>) -> Option<u64> {
        let Some(bytes) = stored else { return Some(0) };
        let mut rest = bytes.strip_prefix(&[FORMAT])?;
        take_u64(&mut rest).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sq9_only_changes_of_many_sequences_void_the_blocks_of_others() {
        let mut list = ChangeList::default();
        list.add(DescriptorId(1));
        (0..1000).for_each(|_| list.add(DescriptorId(2)));
        assert_eq!(list.since(0), Some(vec![DescriptorId(1), DescriptorId(2)]));
        assert_eq!(list.since(1), Some(vec![DescriptorId(2)]));
        assert_eq!(list.since(1001), Some(Vec::new()));
        (3..=65).for_each(|counter| list.add(DescriptorId(counter)));
        assert_eq!(list.since(0), None);
        assert_eq!(list.since(1).map(|counters| counters.len()), Some(LISTED_MAX));
    }

    #[test]
    fn the_list_keeps_its_bytes() {
        assert_eq!(keys::sequence_changes().as_bytes(), b"\x02cQ");
        let list = ChangeList { newest: 7, dropped: 2, listed: vec![(7, DescriptorId(9))] };
        let stored: &[u8] = b"\x01\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x07\0\0\0\x09";
        assert_eq!(list.encode()[..], *stored);
        assert_eq!(ChangeList::decode(Some(stored)).expect("reads"), list);
        assert_eq!(ChangeList::newest_in(Some(stored)), Some(7));
        assert_eq!(ChangeList::decode(Some(&stored[..20])).map_err(|e| e.code()), Err("XX001"));
    }
}
