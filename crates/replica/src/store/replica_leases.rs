//! Passes grants of replica leases, their answers, and the reads under them to the replicas of this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use parking_lot::Mutex;
use proto::replica_leases::{LeaseAnswer, LeaseGrant, LeaseGrants, NearAnswer, NearGrant, NearGrants};
use proto::{KvError, Request, Response};
use range::{DueGroups, GrantSchedule, NEAR_LEASE};
use tokio::sync::Notify;

use super::Store;
use crate::replica::Replica;

/// What the followers of a node share for their near leases.
#[derive(Default)]
pub(super) struct HeldLeases {
    /// The latest end of any of them, in nanoseconds since 1970. Zero if the node has never had one.
    until: AtomicU64,
    is_draining: AtomicBool,
    has_bad_disk: AtomicBool,
    /// See [`Store::next_spared_leaders`].
    spared_leaders: Mutex<BTreeSet<NodeId>>,
    has_spared: Notify,
}

impl Store {
    /// The far grants on these spans that are due, if the range is led here. Only one task may call this.
    pub fn grant_replica_leases(&self, group: GroupId, spans: &[Span]) -> Vec<(NodeId, LeaseGrant)> {
        self.0.get(group).map(|replica| replica.grant_replica_leases(spans)).unwrap_or_default()
    }

    /// The near grants of these groups, for each node.
    pub fn grant_near_leases(&self, due: &DueGroups) -> BTreeMap<NodeId, NearGrants> {
        for replica in due.reviewing.iter().filter_map(|group| self.0.get(*group)) {
            replica.review_near_leases();
        }
        let mut by_node: BTreeMap<NodeId, NearGrants> = BTreeMap::new();
        for replica in due.announcing.union(&due.renewing).filter_map(|group| self.0.get(*group)) {
            for (node, grant) in replica.grant_near_leases(due.renewing.contains(&replica.id())) {
                by_node.entry(node).or_default().push((replica.id(), grant));
            }
        }
        by_node
    }

    /// Says when the next grants are due.
    pub fn grant_schedule(&self) -> Arc<GrantSchedule> {
        self.0.shared.evaluators.grant_schedule()
    }

    /// Lets a holder learn at once how far these groups are committed. A grant counts only when its log is applied.
    pub fn hurry_commit_notices(&self, holder: NodeId, groups: impl Iterator<Item = GroupId>) {
        self.0.shared.follower_nodes.hurry(holder, groups.collect());
    }

    /// Takes the far grants of another node.
    pub fn accept_leases(&self, grants: LeaseGrants) -> Vec<(GroupId, LeaseAnswer)> {
        let accept =
            |(group, grant): (GroupId, LeaseGrant)| Some((group, self.0.get(group)?.accept_lease(grant)?));
        grants.into_iter().filter_map(accept).collect()
    }

    /// Takes the near grants of another node.
    pub fn accept_near_leases(&self, grants: NearGrants) -> Vec<(GroupId, NearAnswer)> {
        let accept =
            |(group, grant): (GroupId, NearGrant)| Some((group, self.accept_near_lease(group, grant)?));
        grants.into_iter().filter_map(accept).collect()
    }

    fn accept_near_lease(&self, group: GroupId, near: NearGrant) -> Option<NearAnswer> {
        let replica = {
            let replicas = self.0.replicas.read();
            // A store that is stopping lists no replicas, although they may still serve.
            if self.0.stopping.load(Ordering::SeqCst) {
                return None;
            }
            let Some(replica) = replicas.get(&group).filter(|replica| replica.is_open()) else {
                // FR8: the clock is read under the lock, so the run of the next replica of the group is a later one.
                let run = self.0.shared.clock.now().ok()?;
                let answer = LeaseAnswer { term: near.grant.term, run, reads: Vec::new() };
                return Some(NearAnswer {
                    answer,
                    clock: run,
                    generation: 0,
                    is_willing: false,
                    reads: Vec::new(),
                });
            };
            replica.clone()
        };
        let held = &self.0.held_leases;
        let is_willing = !held.is_draining.load(Ordering::SeqCst) && !self.has_bad_disk();
        if is_willing {
            held.until.fetch_max(near.grant.until.wall, Ordering::SeqCst);
        }
        replica.accept_near_lease(near, is_willing)
    }

    /// Takes the answers to far grants of this node.
    pub fn note_lease_answers(&self, from: NodeId, answers: &[(GroupId, LeaseAnswer)]) {
        for (range, answer) in answers {
            if let Some(replica) = self.0.get(*range) {
                replica.note_lease_answer(from, answer);
            }
        }
    }

    /// Takes the answers to near grants of this node.
    pub fn note_near_answers(&self, from: NodeId, answers: &[(GroupId, NearAnswer)]) {
        for (group, answer) in answers {
            if let Some(replica) = self.0.get(*group) {
                replica.note_near_answer(from, answer);
            }
        }
    }

    /// Whether the follower on this node is likely to serve this key under a near lease.
    pub fn holds_lease(&self, group: GroupId, key: &Key) -> bool {
        self.holds_any_lease() && self.0.get(group).is_some_and(|replica| replica.holds_near_lease(key))
    }

    /// Whether any follower on this node is likely to have a near lease.
    pub fn holds_any_lease(&self) -> bool {
        let until = self.0.held_leases.until.load(Ordering::Relaxed);
        until > 0 && self.wall_time() <= until
    }

    /// The followers that hold a lease on keys of these spans, if the group is led here.
    pub fn replica_lease_holders(&self, group: GroupId, spans: &[Span]) -> Vec<NodeId> {
        self.0.get(group).map(|replica| replica.replica_lease_holders(spans)).unwrap_or_default()
    }

    /// While the disk is full or hangs, the followers on this node hold no near leases and use no marks. The node may
    /// soon withdraw (SN1).
    pub fn set_bad_disk(&self, has_bad_disk: bool) {
        self.0.held_leases.has_bad_disk.store(has_bad_disk, Ordering::Relaxed);
    }

    pub(super) fn has_bad_disk(&self) -> bool {
        self.0.held_leases.has_bad_disk.load(Ordering::Relaxed)
    }

    /// Takes no more near leases, and waits until the present ones are over. The next grant of each gets its return as the
    /// answer, so no write waits for this node after it has stopped.
    pub async fn return_leases(&self) {
        let held = &self.0.held_leases;
        held.is_draining.store(true, Ordering::SeqCst);
        let left = held.until.load(Ordering::SeqCst).saturating_sub(self.wall_time());
        if left > 0 {
            tokio::time::sleep(NEAR_LEASE.min(Duration::from_nanos(left))).await;
        }
    }

    /// Waits until reads were served under near leases, and returns the leaders that would have got them otherwise. Only one
    /// task may call this.
    pub async fn next_spared_leaders(&self) -> BTreeSet<NodeId> {
        let held = &self.0.held_leases;
        held.has_spared.notified().await;
        std::mem::take(&mut *held.spared_leaders.lock())
    }

    /// A replica has served a read under its lease.
    pub(super) fn note_leased_read(&self, replica: &Replica) {
        let held = &self.0.held_leases;
        if replica.near_leader().is_some_and(|leader| held.spared_leaders.lock().insert(leader)) {
            held.has_spared.notify_one();
        }
    }

    /// [`Replica::read_leased`], with its metrics.
    pub(super) async fn read_leased(
        &self,
        replica: &Replica,
        request: &Request,
    ) -> Option<Result<Response, KvError>> {
        let (answer, metrics) = (replica.read_leased(request).await, &self.0.shared.metrics);
        let counter = if answer.is_some() { &metrics.leased_reads } else { &metrics.declined_reads };
        counter.inc();
        if answer.is_some() {
            self.note_leased_read(replica);
        }
        answer
    }
}
