//! Creates replicas of ranges that this node lacks: the node is new, or has lost the range to a split or a crash. The
//! members of the range send snapshots.
//!
//! ```text
//!   leader: append ──► no replica here ──► "which keys?" ──► they are missing here ──► empty replica ──► snapshot
//!                                                              └─ they are not: this node will still apply the split
//! ```
//!
//! A candidate can cause the same, if this node has never taken part in the range: a snapshot has skipped the split, or the
//! parent was deleted here before it applied the split. The new range may need the vote of this node to get a leader.
//!
//! A node whose disk has lost log may have had the replica before, and may have voted in a later term. Its
//! acknowledgements would give a replaced leader a quorum. So it accepts a range only as a learner. To a leader that lists
//! it as a voter, it answers like a replica in quarantine: that leader needs a quorum of the others to add it again.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{GroupId, NodeId, Span};
use proto::{RangeDescriptor, SpanSet};
use storage::Space;
use storage::keys::{self, RaftState};

use super::{Shared, Store, removal};
use crate::missing_spans;
use crate::raft::{Message, Reply};
use crate::replica::Replica;

/// This node is a voter of a range that it lacks, and its disk may have lost that replica.
struct ForgottenVote;

impl Store {
    /// Handles a message of another node's replica of `group`. `None` if there is no replica here, or it is closed.
    pub async fn receive(&self, group: GroupId, mut message: Message) -> Option<Reply> {
        if let Some(answer) = self.answer_in_quarantine(group, &message) {
            return answer;
        }
        if self.saves_reserve(group, &message) {
            return None;
        }
        let replica = match self.0.get(group) {
            Some(replica) => replica,
            None => match message.from_leader() {
                Some((leader, _)) => {
                    let remote = self.ask_for_keys(group, leader).await?;
                    match self.create_if_missing(&remote).await {
                        Ok(replica) => replica?,
                        Err(ForgottenVote) => return Some(Reply::log_lost()),
                    }
                }
                None => self.create_voter(group, message.pre_vote_for()?).await?,
            },
        };
        if let Some(found) = message.snapshot_of() {
            // Claim first: the check below then sees what other ranges have given up.
            let claim = self.0.incoming_snapshots.claim(found)?;
            // An empty replica accepts only keys that are missing here.
            let fits = match replica.descriptor() {
                Ok(_) if self.supersedes_neighbours(found) => true,
                Ok(own) => {
                    self.discard_if_returning(&own, found);
                    false
                }
                Err(_) => self.is_missing(found),
            };
            if !fits {
                return None;
            }
            message.keep(claim);
        }
        replica.receive(message).await
    }

    /// Asks `leader` for the descriptor of a range that this node should have: it is new here, or was lost to a split that
    /// was never applied. `None` if no keys are missing: then this node will still apply the split.
    async fn ask_for_keys(&self, group: GroupId, leader: NodeId) -> Option<RangeDescriptor> {
        let pending_splits = &self.0.shared.pending_splits;
        let lost = pending_splits.missing().filter(|_| !pending_splits.awaits(group))?;
        // A replica that moves here needs no list of all ranges.
        let mut remote = None;
        if missing_spans::are_all_marked(&*self.0.shared.engines.data) {
            remote = self.descriptor_at(leader, group).await;
            if remote.as_ref().is_some_and(|remote| self.is_missing(remote)) {
                return remote;
            }
        }
        if self.missing(group)?.is_empty() {
            if self.has_all_keys(|_| true) {
                pending_splits.found(lost);
            }
            return None;
        }
        if remote.is_some() { remote } else { self.descriptor_at(leader, group).await }
    }

    /// Creates an empty replica for a range whose split this node has missed, so that it can vote.
    async fn create_voter(&self, group: GroupId, candidate: NodeId) -> Option<Arc<Replica>> {
        let Shared { engines, node, pending_splits, .. } = &*self.0.shared;
        // A deleted replica leaves its vote behind. The next one would decline.
        if engines.log.get(Space::Log, &keys::raft_state_key(group, RaftState::Vote)).ok()?.is_some() {
            return None;
        }
        if let Some(lost) = pending_splits.skipped()
            && self.has_all_keys(|parent| parent != GroupId(0))
        {
            pending_splits.found_skipped(lost);
        }
        let has_skipped_any = pending_splits.skipped().is_some();
        if pending_splits.awaits(group) || (!has_skipped_any && self.0.deleted.lock().is_empty()) {
            return None;
        }
        let remote = self.descriptor_at(candidate, group).await?;
        let has_missed =
            if has_skipped_any { self.has_missed_split(&remote) } else { self.has_deleted_parent(&remote) };
        if !has_missed || !remote.has_voter(*node) {
            return None;
        }
        let created = self.create_if_missing(&remote).await.ok()??;
        base::sometimes!("a candidate made a node create the replica of a split that it had missed");
        Some(created)
    }

    /// Asks another node for its descriptor of a range.
    async fn descriptor_at(&self, other: NodeId, group: GroupId) -> Option<RangeDescriptor> {
        let Shared { transport, config, node, .. } = &*self.0.shared;
        let reply = transport.call(other, group, Message::which(*node), config.lease).await;
        reply.ok().and_then(Reply::into_range).filter(|remote| remote.id == group)
    }

    /// `Ok(None)` if the replica cannot be created now, for example because another one has its keys.
    async fn create_if_missing(
        &self,
        remote: &RangeDescriptor,
    ) -> Result<Option<Arc<Replica>>, ForgottenVote> {
        let group = remote.id;
        let _lock = self.0.locks.lock(group).await;
        if let Some(replica) = self.0.get(group) {
            return Ok(Some(replica));
        }
        if self.0.quarantined.read().contains_key(&group) {
            return Ok(None);
        }
        if !self.is_missing(remote) {
            // The replicas that have these keys may have been removed from their ranges without noticing it.
            let here = self.sharing_keys(remote).unwrap_or_default();
            here.iter().for_each(|other| self.doubt_leader(other.id));
            return Ok(None);
        }
        let is_voter = remote.has_voter(self.0.shared.node);
        if is_voter && self.0.has_lost_log.load(Ordering::Acquire) && !self.has_missed_split(remote) {
            base::sometimes!("a node that had lost log refused a range that listed it as a voter");
            return Err(ForgottenVote);
        }
        if let Err(error) = self.create_empty(group).await {
            tracing::warn!(range = %group, %error, "cannot create a missing replica");
        }
        let created = self.0.get(group);
        // Only now: a quarantine that has begun meanwhile may have missed this replica.
        let has_missed_split = is_voter && self.has_missed_split(remote);
        Ok(created.inspect(|replica| replica.has_missed_split.store(has_missed_split, Ordering::Release)))
    }

    async fn create_empty(&self, group: GroupId) -> Result<(), super::OpenError> {
        // If there is a log, a crash has lost the range. This node will not apply the split again that made the range.
        self.forget_log(group).await?;
        self.add(removal::empty_descriptor(group)).await
    }

    /// Keys that are missing here and that `group` may have. `None` if the engine cannot be read.
    fn missing(&self, group: GroupId) -> Option<Vec<Span>> {
        self.missing_of(group, |_| true)
    }

    /// Whether a replica here had the keys of a missing range, and has lost them without applying a split.
    ///
    /// Then this node has acknowledged nothing in the range; or it has, and the vote on its disk makes the replica decline.
    /// Other missing keys do not show that, and neither do the records of replicas in quarantine: the disk may be an older
    /// copy.
    fn has_missed_split(&self, range: &RangeDescriptor) -> bool {
        let skipped = || self.missing_of(range.id, |parent| self.0.get(parent).is_some()).unwrap_or_default();
        self.has_deleted_parent(range) || self.was_deleted_or(range, skipped())
    }

    /// The part of [`Store::has_missed_split`] that does not read the state of all ranges.
    fn has_deleted_parent(&self, range: &RangeDescriptor) -> bool {
        self.was_deleted_or(range, Vec::new())
    }

    /// Whether deleted replicas have had all keys of a range that are not `skipped`. After a join, a leave can take keys
    /// that several replicas have had here.
    fn was_deleted_or(&self, range: &RangeDescriptor, mut skipped: Vec<Span>) -> bool {
        if !self.0.has_lost_log.load(Ordering::Acquire) {
            let deleted = self.0.deleted.lock();
            skipped.extend(deleted.spans().filter(|span| range.overlaps(span)).cloned());
        }
        lies_within(range, SpanSet::new(skipped).spans())
    }

    /// Whether replicas here have all keys that were lost by the ranges which `counts` accepts. The claim of a snapshot is
    /// not enough: it may fail.
    fn has_all_keys(&self, counts: impl Fn(GroupId) -> bool) -> bool {
        let Ok(here) = self.descriptors() else { return false };
        missing_spans::missing(&*self.0.shared.engines.data, &here, counts)
            .is_ok_and(|missing| missing.is_empty())
    }

    /// [`Store::missing`], but only keys that were lost by the ranges which `counts` accepts.
    fn missing_of(&self, group: GroupId, counts: impl Fn(GroupId) -> bool) -> Option<Vec<Span>> {
        let found = self.descriptors().and_then(|mut ranges| {
            ranges.extend(self.0.incoming_snapshots.others(group));
            missing_spans::missing(&*self.0.shared.engines.data, &ranges, counts)
                .map_err(|e| e.into_kv(GroupId(0)))
        });
        found.inspect_err(|error| tracing::warn!(%error, "cannot read which keys are missing")).ok()
    }

    /// M6: whether all other replicas here with keys of this snapshot belong to ranges that were merged away.
    fn supersedes_neighbours(&self, snapshot: &RangeDescriptor) -> bool {
        let is_obstacle =
            |other: &RangeDescriptor| other.id != snapshot.id && !self.may_replace(snapshot, other);
        self.sharing_keys(snapshot).is_ok_and(|all| !all.iter().any(is_obstacle))
    }

    /// The ranges here that have keys of the Raft group of this one.
    fn sharing_keys(&self, range: &RangeDescriptor) -> Result<Vec<RangeDescriptor>, proto::KvError> {
        let mut found = self.descriptors_in(&range.hull())?;
        found.retain(|other| range.overlaps(&other.span));
        Ok(found)
    }

    fn is_missing(&self, range: &RangeDescriptor) -> bool {
        if !range.span.is_empty() && missing_spans::are_all_marked(&*self.0.shared.engines.data) {
            // The claims come first: a snapshot that ends in between has its descriptor by then.
            let claimed = self.0.incoming_snapshots.others(range.id);
            return !claimed.iter().any(|other| other.shares_keys(range))
                && self.sharing_keys(range).is_ok_and(|here| here.is_empty());
        }
        self.missing(range.id).is_some_and(|missing| lies_within(range, SpanSet::new(missing).spans()))
    }
}

/// Whether each span of a Raft group lies in one of these.
fn lies_within(range: &RangeDescriptor, spans: &[Span]) -> bool {
    range.spans().iter().all(|own| spans.iter().any(|span| span.contains_span(own)))
}

#[cfg(test)]
impl Store {
    /// Until the result is dropped, the keys of `other` are not missing, and the creation of `group` waits.
    pub(crate) async fn delay_creation(&self, group: GroupId, other: &RangeDescriptor) -> impl Sized {
        (self.0.incoming_snapshots.claim(other).unwrap(), self.0.locks.lock(group).await)
    }
}

#[cfg(test)]
mod tests {
    use base::Key;

    use super::*;
    use crate::testing::{Disks, Setup};

    fn range(id: u64, start: &'static str, end: &'static str) -> RangeDescriptor {
        let span = Span::new(Key::from(start.as_bytes()), Key::from(end.as_bytes()));
        RangeDescriptor { id: GroupId(id), span, replicas: Vec::new(), generation: 1, raft_group: None }
    }

    #[tokio::test(start_paused = true)]
    async fn the_keys_of_a_failed_snapshot_are_missing_again() {
        let store = Setup { voters: vec![], ..Setup::default() }.open(&Disks::default()).await;
        let all = RangeDescriptor { span: Span::all(), ..range(2, "a", "z") };
        let claim = store.0.incoming_snapshots.claim(&all).unwrap();
        assert_eq!(store.ask_for_keys(GroupId(3), NodeId(2)).await, None);
        drop(claim);
        assert!(store.0.shared.pending_splits.missing().is_some());
        store.shutdown().await;
    }

    /// Without the claim, a range that was split off from the incoming one would look missing.
    #[tokio::test(start_paused = true)]
    async fn the_keys_of_an_incoming_snapshot_are_neither_missing_nor_free() {
        let disks = Disks::default();
        let store = Setup { voters: vec![], ..Setup::default() }.open(&disks).await;
        let (old, new) = (range(2, "m", "z"), range(3, "p", "z"));
        assert!(store.is_missing(&old) && store.is_missing(&new));
        let claim = store.0.incoming_snapshots.claim(&old).unwrap();
        assert!(store.is_missing(&old) && !store.is_missing(&new));
        assert!(store.is_missing(&range(4, "a", "m")));
        assert!(
            store.0.incoming_snapshots.claim(&new).is_none()
                && store.0.incoming_snapshots.claim(&old).is_none()
        );
        drop(claim);
        assert!(store.is_missing(&new) && store.0.incoming_snapshots.claim(&new).is_some());
        store.shutdown().await;
    }
}
