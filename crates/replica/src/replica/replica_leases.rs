//! Replica leases, at the leaseholder and at a follower. The crate `range` has their rules. This module adds the term, the
//! range's own lease, the applied index and the clocks.

use std::time::Duration;

use base::trace::{self, Kind};
use base::{Key, NodeId, Span, Timestamp};
use parking_lot::Mutex;
use proto::replica_leases::{LeaseAnswer, LeaseGrant, NearAnswer, NearGrant};
use proto::{KvError, LocalRead, Request, Response, WouldWait};
use range::{LeaseHolding, LeasedRead, NotedRead, ReadState};
use tokio::sync::Notify;

use super::{Incarnation, Replica, Status};

/// A write ends within two far round trips. A read that has waited for that and this much more goes to the leaseholder.
const WAIT_MARGIN: Duration = Duration::from_millis(200);

/// The lease of a follower. It exists from the first grant on.
pub(super) struct HeldLease {
    holding: Mutex<LeaseHolding>,
    granted: Notify,
}

impl Replica {
    /// The grants that are due for the followers in other regions. It keeps the range from becoming quiescent.
    pub(crate) fn grant_replica_leases(&self, spans: &[Span]) -> Vec<(NodeId, LeaseGrant)> {
        let Some(incarnation) = self.incarnation() else { return Vec::new() };
        let topology = self.shared.env.topology();
        let far: Vec<NodeId> =
            self.group.members().into_iter().filter(|node| topology.is_far(*node)).collect();
        if far.is_empty() {
            return Vec::new();
        }
        self.keep_awake();
        let Some(leaseholder) = incarnation.evaluator.leaseholder() else { return Vec::new() };
        let mut grants = leaseholder.grant_replica_leases(spans, &far, self.lease_end(&incarnation));
        if !self.complete_grants(&incarnation, grants.iter_mut().map(|(_, grant)| grant)) {
            grants.clear();
        }
        grants
    }

    /// Decides which indexes are leased to which followers in this region.
    pub(crate) fn review_near_leases(&self) {
        let Some(incarnation) = self.incarnation() else { return };
        let is_near = |node: &NodeId| *node != self.shared.node && !self.shared.env.topology().is_far(*node);
        let near: Vec<NodeId> = self.group.members().into_iter().filter(is_near).collect();
        if let Some(leaseholder) = incarnation.evaluator.leaseholder() {
            leaseholder.review_near_leases(&near);
        }
    }

    /// The grants for the holders in this region. They keep the range from becoming quiescent.
    pub(crate) fn grant_near_leases(&self, is_renewal: bool) -> Vec<(NodeId, NearGrant)> {
        let Some(incarnation) = self.incarnation() else { return Vec::new() };
        let Some(leaseholder) = incarnation.evaluator.leaseholder() else { return Vec::new() };
        if is_renewal {
            self.keep_awake();
        }
        let mut grants = leaseholder.grant_near_leases(self.lease_end(&incarnation), is_renewal);
        if !self.complete_grants(&incarnation, grants.iter_mut().map(|(_, near)| &mut near.grant)) {
            grants.clear();
        }
        grants
    }

    fn keep_awake(&self) {
        if self.wake() {
            self.quorum.reset();
        }
    }

    /// MR8: no replica lease may end later than this.
    fn lease_end(&self, incarnation: &Incarnation) -> Timestamp {
        let until = self.lease.end(incarnation.term).unwrap_or(Timestamp::ZERO);
        // T7: the only voter leads again directly after a restart.
        let is_alone = self.lease.settled_voters(incarnation.term).is_none_or(|voters| voters.len() == 1);
        if is_alone { self.shared.clock.cover(until) } else { until }
    }

    /// Adds the term and the applied index, if there is one. That is read after the grants were made, so it includes each
    /// write that they no longer list.
    fn complete_grants<'a>(
        &self,
        incarnation: &Incarnation,
        grants: impl Iterator<Item = &'a mut LeaseGrant>,
    ) -> bool {
        let Some(applied) = self.applied_index() else { return false };
        for grant in grants {
            (grant.term, grant.applied) = (incarnation.term, applied);
        }
        true
    }

    /// Counts a request of another node, which a near lease could have saved.
    pub(super) fn count_near_read(&self, incarnation: &Incarnation, gateway: NodeId, request: &Request) {
        if let Some(leaseholder) = incarnation.evaluator.leaseholder()
            && request.passive_key().is_some()
            && !self.shared.env.topology().is_far(gateway)
        {
            leaseholder.count_near_read(gateway, request);
        }
    }

    /// A follower has answered a far grant.
    pub(crate) fn note_lease_answer(&self, from: NodeId, answer: &LeaseAnswer) {
        if let Some(incarnation) = self.incarnation().filter(|it| it.term == answer.term)
            && let Some(leaseholder) = incarnation.evaluator.leaseholder()
        {
            leaseholder.note_lease_answer(from, answer);
        }
    }

    /// A follower has answered a near grant.
    pub(crate) fn note_near_answer(&self, from: NodeId, near: &NearAnswer) {
        if let Some(incarnation) = self.incarnation().filter(|it| it.term == near.answer.term)
            && let Some(leaseholder) = incarnation.evaluator.leaseholder()
        {
            leaseholder.note_near_answer(from, near);
            if !near.reads.is_empty() {
                self.load.count_report();
            }
        }
    }

    /// See [`range::Leaseholder::replica_lease_holders`].
    pub(crate) fn replica_lease_holders(&self, spans: &[Span]) -> Vec<NodeId> {
        let Some(incarnation) = self.incarnation() else { return Vec::new() };
        incarnation.evaluator.leaseholder().map(|it| it.replica_lease_holders(spans)).unwrap_or_default()
    }

    /// Takes a far grant of the leaseholder.
    pub(crate) fn accept_lease(&self, grant: LeaseGrant) -> Option<LeaseAnswer> {
        self.accept(|holding, applied, now| holding.accept(grant, applied, now))
    }

    /// Takes a near grant of the leaseholder.
    pub(crate) fn accept_near_lease(&self, grant: NearGrant, is_willing: bool) -> Option<NearAnswer> {
        self.accept(|holding, applied, now| holding.accept_near(grant, is_willing, applied, now))
    }

    fn accept<T>(&self, step: impl FnOnce(&mut LeaseHolding, u64, Timestamp) -> Option<T>) -> Option<T> {
        let now = self.shared.clock.now().ok()?;
        let held = self.held_lease.get_or_init(|| {
            Box::new(HeldLease { holding: Mutex::new(LeaseHolding::new(now)), granted: Notify::new() })
        });
        let answer = self.with_holding(step)?;
        held.granted.notify_waiters();
        // The next replica of the group on this node may have a lease by now. Only that one can answer for the node.
        answer.filter(|_| self.is_open())
    }

    /// Whether it has not been closed.
    pub(crate) fn is_open(&self) -> bool {
        self.status.borrow().is_open()
    }

    /// The leader that it follows, if that is in this region.
    pub(crate) fn near_leader(&self) -> Option<NodeId> {
        let Status::Following(Some(leader)) = *self.status.borrow() else { return None };
        (!self.shared.env.topology().is_far(leader)).then_some(leader)
    }

    /// Whether a near lease is likely to cover this key.
    pub(crate) fn holds_near_lease(&self, key: &Key) -> bool {
        self.held_lease
            .get()
            .is_some_and(|held| held.holding.lock().holds_near(key, self.shared.clock.physical()))
    }

    /// Whether [`Replica::read_leased`] is worth a try. A near holder serves only its own node: another one would go on
    /// taking it for the leaseholder, and would never get a lease itself.
    pub(crate) fn may_hold_lease(&self, gateway: NodeId, request: &Request) -> bool {
        let is_near = |key: &Key| gateway == self.shared.node && self.holds_near_lease(key);
        self.held_lease.get().is_some()
            && !self.is_leading()
            && (request.suits_replica_lease() || request.passive_key().is_some_and(is_near))
    }

    /// Answers a read under the replica lease (MR6). `None`: the leaseholder must answer it.
    pub(crate) async fn read_leased(&self, request: &Request) -> Option<Result<Response, KvError>> {
        let read = LeasedRead::of(request)?;
        match self.with_holding(|holding, applied, now| holding.note(&read, applied, now))? {
            ReadState::Ready => {}
            ReadState::Declined => return None,
            ReadState::Waiting(noted) => {
                let wait_max = self.shared.env.topology().farthest() * 2 + WAIT_MARGIN;
                tokio::time::timeout(wait_max, self.wait_until_ready(&read, noted)).await.ok()??;
            }
        }
        let answer = self.shared.evaluators.read_leased(&self.applied_state, request.clone()).await?;
        // The engine may have another replica of the range by now.
        if !self.is_open() {
            return None;
        }
        if answer.is_ok() {
            base::sometimes!("a follower served a read of the present");
            read.served();
        }
        Some(answer)
    }

    /// [`Replica::read_leased`] as a plain call.
    pub(crate) fn try_read_leased(&self, request: &Request) -> LocalRead {
        if self.held_lease.get().is_none() || self.is_leading() {
            return Err(WouldWait);
        }
        let read = LeasedRead::of(request).ok_or(WouldWait)?;
        if self.with_holding(|holding, applied, now| holding.note(&read, applied, now))
            != Some(ReadState::Ready)
        {
            return Err(WouldWait);
        }
        let answer = self.try_read_applied(request)?;
        base::sometimes!("a follower served a read of the present");
        self.shared.metrics.leased_reads.inc();
        read.served();
        Ok(answer)
    }

    /// `None` if the read is declined.
    async fn wait_until_ready(&self, read: &LeasedRead<'_>, noted: NotedRead) -> Option<()> {
        let (held, mut log) = (self.held_lease.get()?, self.applied.clone());
        loop {
            let granted = held.granted.notified();
            match self.with_holding(|holding, applied, now| holding.state_of(read, noted, applied, now))? {
                ReadState::Ready => return Some(()),
                ReadState::Declined => return None,
                ReadState::Waiting(_) => {}
            }
            let _span = trace::span(Kind::CommandWait);
            tokio::select! {
                biased;
                () = granted => {}
                changed = log.changed() => changed.ok()?,
            }
        }
    }

    /// Calls `step` with the applied index and the time. The clocks are read under the lock, so they never go back there.
    fn with_holding<T>(&self, step: impl FnOnce(&mut LeaseHolding, u64, Timestamp) -> T) -> Option<T> {
        let mut holding = self.held_lease.get()?.holding.lock();
        let clock = &self.shared.clock;
        let (now, physical) = (clock.now().ok()?, clock.physical());
        holding.check_clocks(now, physical, self.shared.env.clock().monotonic());
        Some(step(&mut holding, self.applied_index()?, now))
    }
}
