//! [`Neighbours`]: a replica takes over the keys of other replicas on its node, by a merge in its log or by a snapshot
//! from after a merge (docs/internals/merges.md).
//!
//! ```text
//!   merge       stop the right replica ──► is it frozen? ──► one write: left grows, right ends ──► sync ──► delete its log
//!                                            └─ no: the left replica lacks the data ──► quarantine
//!   snapshot    delete the replicas of the merged ranges ──► install
//! ```

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};

use base::GroupId;
use proto::wire::Durable as _;
use proto::{BoxFuture, Merge, RangeDescriptor};
use storage::keys::{self, RangeState};
use storage::{Engine, Error, Space, WriteBatch};

use super::{Inner, Store, descriptors, removal};
use crate::disk_admission::DISK_FULL_RETRY;
use crate::planted::Bug;
use crate::range_locks::RangeLock;

/// How a state machine reaches the other replicas of its store. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Neighbours(Arc<OnceLock<Weak<Inner>>>);

/// The stopped replica of a range whose merge is being written.
pub(crate) struct Absorbed {
    store: Store,
    group: GroupId,
    lock: RangeLock,
}

fn stopping() -> io::Error {
    io::Error::other("the node is stopping")
}

/// M2: whether this disk has all data of the right range, as they were when it was frozen for this merge.
pub(crate) fn is_frozen_on(data: &dyn Engine, merge: &Merge) -> Result<bool, Error> {
    let get = |state| data.get(Space::Local, &keys::range_state_key(merge.right.id, state));
    let descriptor = get(RangeState::Descriptor)?.map(|bytes| RangeDescriptor::decode(&bytes)).transpose()?;
    Ok(get(RangeState::Quarantined)?.is_none()
        && descriptor.as_ref() == Some(&merge.right)
        && range::frozen_for(|key| data.get(Space::Local, key), merge.right.id)?.as_ref() == Some(merge))
}

impl Neighbours {
    /// Call this before a replica is opened.
    pub(super) fn connect(&self, store: &Store) {
        self.0.get_or_init(|| Arc::downgrade(&store.0));
    }

    fn store(&self) -> io::Result<Store> {
        let inner = self.0.get().and_then(Weak::upgrade);
        inner.filter(|inner| !inner.stopping.load(Ordering::SeqCst)).map(Store).ok_or_else(stopping)
    }

    /// Stops the right replica of a committed merge, and adds its removal to the batch.
    ///
    /// # Errors
    /// If the left replica cannot apply the merge. It must not apply anything more.
    pub(crate) fn absorb<'a>(
        &'a self,
        merge: &'a Merge,
        batch: &'a mut WriteBatch,
    ) -> BoxFuture<'a, io::Result<Absorbed>> {
        // Boxed, because it can open a replica, whose state machine calls this again.
        Box::pin(self.stop_right(merge, batch))
    }

    /// Whether the state machine belongs to a store. That of a test or of a repair does not.
    pub(crate) fn is_connected(&self) -> bool {
        self.0.get().is_some()
    }

    /// Quarantines the replica whose state machine calls this. The state machine must apply nothing more.
    pub(crate) fn quarantine(&self, group: GroupId) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            let store = self.store()?;
            store
                .give_up(group, "its replica on this node has violated an invariant")
                .await
                .map_err(io::Error::other)
        })
    }

    async fn stop_right(&self, merge: &Merge, batch: &mut WriteBatch) -> io::Result<Absorbed> {
        let (store, group) = (self.store()?, merge.right.id);
        let lock = store.0.locks.lock(group).await;
        // It stays listed until the batch is written: its keys are not missing.
        let right = store.0.get(group);
        if let Some(right) = &right {
            right.stop("it was merged with its neighbour").await;
        }
        // A store that is stopping lists no replicas.
        self.store()?;
        let is_frozen = store.is_frozen_here(merge).map_err(io::Error::other)?;
        if is_frozen || store.0.shared.bugs.has(Bug::AbsorbWithoutCheck) {
            self.expect_guests(&merge.merged());
            removal::remove_state(group, batch);
            return Ok(Absorbed { store, group, lock });
        }
        if right.is_some() {
            // Replica GC deletes it.
            let known = store.stored_descriptor(group).map_err(io::Error::other)?;
            store.0.forget(group);
            store
                .add(known.unwrap_or_else(|| removal::empty_descriptor(group)))
                .await
                .map_err(io::Error::other)?;
        }
        tracing::warn!(range = %merge.left.id, "this replica cannot apply a merge and will be rebuilt from a snapshot");
        base::sometimes!("a replica could not apply a merge");
        store
            .give_up(merge.left.id, "its replica on this node cannot apply a merge")
            .await
            .map_err(io::Error::other)?;
        Err(io::Error::other(format!("this node lacks the data of {group}, which was merged into the range")))
    }

    /// Call this before the descriptor of a Raft group is written with further ranges, so that they are found by key.
    pub(crate) fn expect_guests(&self, next: &RangeDescriptor) {
        if next.is_grouped()
            && let Ok(store) = self.store()
        {
            // An engine that cannot be read stops the node.
            let stored = store.stored_descriptor(next.id).ok().flatten();
            store.0.index.write().set_guests(next.id, stored.iter().chain([next]));
        }
    }

    /// M6: deletes the replicas of all other ranges with keys of this snapshot.
    ///
    /// # Errors
    /// If an engine fails, or the node is stopping.
    pub(crate) fn remove_within<'a>(
        &'a self,
        snapshot: &'a RangeDescriptor,
    ) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.discard_superseded(snapshot))
    }

    async fn discard_superseded(&self, snapshot: &RangeDescriptor) -> io::Result<()> {
        // Again and again, because such a replica may apply a split until it is stopped.
        loop {
            let store = self.store()?;
            let stored = descriptors(&*store.0.shared.engines.data).map_err(io::Error::other)?;
            let mut others = stored.iter().filter(|other| other.id != snapshot.id);
            let Some(other) = others.find(|other| other.shares_keys(snapshot)) else { return Ok(()) };
            if !store.may_replace(snapshot, other) {
                return Err(io::Error::other(format!("a snapshot of {} overlaps {}", snapshot.id, other.id)));
            }
            base::sometimes!("a snapshot skipped a merge");
            if !store.discard(other.id).await.map_err(io::Error::other)? {
                // The disk is full, or the replica is not open yet.
                drop(store);
                tokio::time::sleep(DISK_FULL_RETRY).await;
            }
        }
    }
}

impl Absorbed {
    /// The merge is written. The log of the right range is deleted once that is durable (T13).
    pub(crate) fn written(self) {
        let Absorbed { store, group, lock } = self;
        base::sometimes!("a replica has absorbed its neighbour");
        store.0.forget(group);
        let env = store.0.shared.env.clone();
        env.spawn("merged-log", async move {
            let _lock = lock;
            let data = store.0.shared.engines.data.clone();
            let deleted = match store.0.shared.env.run_blocking(move || data.sync()).await {
                Ok(()) => store.finish_removal(group).await,
                Err(error) => Err(error),
            };
            if let Err(error) = deleted {
                tracing::warn!(range = %group, %error, "cannot delete the log of a merged range; the next start does it");
            }
        });
    }
}

impl Store {
    /// [`is_frozen_on`] this node.
    pub(super) fn is_frozen_here(&self, merge: &Merge) -> Result<bool, Error> {
        Ok(!self.0.quarantined.read().contains_key(&merge.right.id)
            && is_frozen_on(&*self.0.shared.engines.data, merge)?)
    }

    /// M6, RG3: whether a snapshot proves that another replica here, which has some of its keys, is of no use any more.
    pub(super) fn may_replace(&self, snapshot: &RangeDescriptor, other: &RangeDescriptor) -> bool {
        if !snapshot.is_grouped() || self.0.shared.bugs.has(Bug::SnapshotNeedsHomeKey) {
            return snapshot.supersedes(other);
        }
        // The home range of `other` may have joined and left again. But a voter has confirmed each join (RG2), so it has
        // missed at most the last step of one.
        let data = &self.0.shared.engines.data;
        let has_joined = || {
            let frozen = range::frozen_for(|key| data.get(Space::Local, key), other.id);
            matches!(frozen, Ok(Some(merge)) if merge.left.id == snapshot.id && merge.merged().generation <= snapshot.generation)
        };
        snapshot.has_voter(self.0.shared.node) && (snapshot.supersedes(other) || has_joined())
    }

    /// RG4: deletes the replica of a Raft group to which this node returns as a learner, because it cannot take a snapshot.
    /// It may have keys that the replica in its way needs for a snapshot of its own.
    pub(super) fn discard_if_returning(&self, own: &RangeDescriptor, snapshot: &RangeDescriptor) {
        let is_outdated = own.generation < snapshot.generation && !snapshot.has_voter(self.0.shared.node);
        let is_group = own.is_grouped() || snapshot.is_grouped();
        if !is_outdated || !is_group || self.0.shared.bugs.has(Bug::LearnerKeepsOldReplica) {
            return;
        }
        let (store, own) = (self.clone(), own.clone());
        self.0.shared.env.spawn("returning-learner", async move {
            let is_unchanged =
                async { store.stored_descriptor(own.id).is_ok_and(|now| now.as_ref() == Some(&own)) };
            match store.remove(own.id, is_unchanged).await {
                Ok(true) => base::sometimes!("a learner discarded its old replica of a Raft group"),
                Ok(false) => {}
                Err(error) => tracing::error!(range = %own.id, %error, "cannot delete an outdated replica"),
            }
        });
    }

    /// Quarantines a replica from within its state machine, which cannot wait for its own end.
    async fn give_up(&self, group: GroupId, why: &'static str) -> Result<(), Error> {
        self.mark(&[group]).await?;
        let known = self.stored_descriptor(group)?.unwrap_or_else(|| removal::empty_descriptor(group));
        let Some(replica) = self.0.get(group) else {
            // It is being opened.
            self.0.quarantined.write().insert(group, known);
            return Ok(());
        };
        replica.close(why);
        let store = self.clone();
        self.0.shared.env.spawn("quarantine", async move {
            if let Err(error) = store.quarantine(group).await {
                store.0.shared.fail(&format!("cannot quarantine the replica of {group}: {error}"));
            }
        });
        Ok(())
    }
}
