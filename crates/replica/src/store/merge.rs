//! Merges two ranges that this node leads, and cleans up after merges. docs/internals/merges.md has the protocol and its
//! invariants M1 to M6.

use std::time::Duration;

use base::GroupId;
use proto::{KvError, Merge, MergeRequest, RangeDescriptor, Request, Response};
use storage::Space;
use tokio::time::Instant;

use super::{OpenError, RangeSelection, Store};
use crate::planted::Bug;

/// How long a replica may need to apply what a merge expects. Requests to the frozen range wait meanwhile.
const READY_WITHIN: Duration = Duration::from_millis(500);
/// The pause between two checks.
const READY_PAUSE: Duration = Duration::from_millis(2);

impl Store {
    /// Merges a range into its left neighbour. This node leads both, and the caller keeps their replicas from changing.
    /// `all_ready` calls [`Store::is_ready_to_merge`] on the nodes of all replicas, this one included.
    ///
    /// # Errors
    /// If the merge is not known to be committed. The right range may then be frozen: see [`Store::frozen`].
    pub async fn merge<F: Future<Output = bool>>(
        &self,
        left: RangeDescriptor,
        right: RangeDescriptor,
        all_ready: impl Fn(Merge, bool) -> F,
    ) -> Result<(), KvError> {
        self.unite((left, right), false, all_ready).await
    }

    /// [`Store::merge`], or with `is_join` a join of two Raft groups: the ranges of `right` become guests of `left`.
    ///
    /// # Errors
    /// As [`Store::merge`].
    pub async fn unite<F: Future<Output = bool>>(
        &self,
        (left, right): (RangeDescriptor, RangeDescriptor),
        is_join: bool,
        all_ready: impl Fn(Merge, bool) -> F,
    ) -> Result<(), KvError> {
        let (group, other) = (left.id, right.id);
        let failed = |why: &str| KvError::Unavailable { range: group, why: why.to_owned() };
        // M2: a descriptor does not tell non-voters from the voters of a joint configuration.
        if left.non_voters().next().is_some() && (self.is_changing(&left) || self.is_changing(&right)) {
            return Err(failed("its replicas are being changed"));
        }
        let begun = self.0.shared.clock.wait_now().await.map_err(|error| failed(&error.to_string()))?;
        let merge = Box::new(Merge { left, right, begun, is_join });
        // Before the freeze too: then a slow replica or a large flush makes no request wait.
        if !all_ready(Merge::clone(&merge), false).await {
            return Err(failed("a replica is not up to date"));
        }
        let Response::Frozen(mark) = self.step(other, MergeRequest::Freeze(merge.clone())).await? else {
            return Err(KvError::Corrupt("unexpected response to a freeze".to_owned()));
        };
        if !all_ready(Merge::clone(&merge), true).await {
            return Err(failed("a replica has not confirmed the freeze"));
        }
        match self.step(group, MergeRequest::Commit(merge, mark)).await? {
            Response::Merged(true) => Ok(()),
            _ => Err(failed("the merge was aborted")),
        }
    }

    /// Executes a step, and tells the followers at once that it is committed.
    async fn step(&self, group: GroupId, step: MergeRequest) -> Result<Response, KvError> {
        let answer = self.send(group, Request::Merge(step)).await?;
        if let Some(replica) = self.0.get(group) {
            replica.tell_followers().await;
        }
        Ok(answer)
    }

    /// M2: whether this node has both replicas as the merge expects them, durably. `frozen`: and the right one has
    /// applied the freeze. Waits a moment for entries that are not applied yet.
    pub async fn is_ready_to_merge(&self, merge: &Merge, frozen: bool) -> bool {
        let has = |range: &RangeDescriptor| {
            self.0.get(range.id).is_some_and(|replica| replica.descriptor().is_ok_and(|here| here == *range))
        };
        let deadline = Instant::now() + READY_WITHIN;
        while !(has(&merge.left) && has(&merge.right) && (!frozen || self.is_frozen_here(merge) == Ok(true)))
        {
            if Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(READY_PAUSE).await;
        }
        if self.0.shared.bugs.has(Bug::MergeBeforeDurable) {
            return true;
        }
        let data = self.0.shared.engines.data.clone();
        self.0.shared.env.run_blocking(move || data.sync()).await.is_ok()
    }

    /// The attempts for which ranges that are led here are frozen. If an attempt is not in progress, the caller sends
    /// [`MergeRequest::Abort`], and [`MergeRequest::Unfreeze`] if it was not committed (M3).
    pub fn frozen(&self) -> Vec<Merge> {
        self.frozen_among(RangeSelection::All)
    }

    /// The same for some of the ranges.
    pub fn frozen_among(&self, among: RangeSelection) -> Vec<Merge> {
        let frozen = self.0.among(among, |replica| replica.frozen().is_some());
        frozen.iter().filter_map(|replica| replica.frozen()).collect()
    }

    /// Whether a range may be merged into its left neighbour.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn is_mergeable(&self, group: GroupId) -> Result<bool, KvError> {
        let data = &self.0.shared.engines.data;
        range::is_mergeable(|key| data.get(Space::Local, key), group).map_err(|e| e.into_kv(group))
    }

    /// M5: deletes the replica of a range if `known` prove that it was merged away, unless the left replica here will
    /// still absorb it. `known` are what other nodes have for its id and its first key; `is_all` if every node has answered. Returns whether the
    /// replica is gone.
    ///
    /// # Errors
    /// If an engine fails.
    pub async fn remove_if_merged(
        &self,
        group: GroupId,
        known: &[RangeDescriptor],
        is_all: bool,
    ) -> Result<bool, OpenError> {
        let Some(here) = self.stored_descriptor(group)? else {
            // A replica without data has no keys that prove anything.
            let is_unknown = is_all && known.iter().all(|other| other.id != group);
            return Ok(
                is_unknown && (self.delete_quarantined(group).await? || self.forget_empty(group).await?)
            );
        };
        if !known.iter().any(|other| other.supersedes(&here)) {
            return Ok(false);
        }
        let data = &self.0.shared.engines.data;
        if let Some(merge) = range::frozen_for(|key| data.get(Space::Local, key), group)?
            && self.0.get(merge.left.id).is_some()
            && self.stored_descriptor(merge.left.id)?.is_some_and(|left| left == merge.left)
            && !self.0.shared.bugs.has(Bug::DeleteBeforeAbsorbed)
        {
            return Ok(false);
        }
        base::sometimes!("the replica of a merged range was left behind");
        self.discard(group).await
    }

    /// Deletes the replica of a range that no longer exists. `false` if there is none, or the disk is full.
    pub(super) async fn discard(&self, group: GroupId) -> Result<bool, OpenError> {
        Ok(self.delete_quarantined(group).await? || self.remove(group, async { true }).await?)
    }

    /// Closes a replica that still waits for its first snapshot, as a restart would. A leader can create it again.
    async fn forget_empty(&self, group: GroupId) -> Result<bool, OpenError> {
        let _lock = self.0.locks.lock(group).await;
        let Some(replica) = self.0.get(group) else { return Ok(false) };
        replica.stop("no node knows the range").await;
        let installed = self.stored_descriptor(group)?;
        self.0.forget(group);
        match installed {
            Some(descriptor) => self.add(descriptor).await.map(|()| false),
            None => Ok(true),
        }
    }
}
