//! Replica leases, at the leaseholder and at a follower. The crate `range` has their rules. This module adds the term, the
//! range's own lease, the applied index and the clocks.

use std::time::Duration;

use base::trace::{self, Kind};
use base::{NodeId, Span, Timestamp};
use parking_lot::Mutex;
use proto::replica_leases::{LeaseAnswer, LeaseGrant};
use proto::{KvError, LocalRead, Request, Response, WouldWait};
use range::{LeaseHolding, NotedRead, ReadState};
use tokio::sync::Notify;

use super::Replica;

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
        if self.wake() {
            self.quorum.reset();
        }
        let mut until = self.lease.end(incarnation.term).unwrap_or(Timestamp::ZERO);
        if self.lease.settled_voters(incarnation.term).is_none_or(|voters| voters.len() == 1) {
            // T7: the only voter leads again directly after a restart.
            until = self.shared.clock.cover(until);
        }
        let mut grants = incarnation.evaluator.grant_replica_leases(spans, &far, until);
        // This comes second, so that it includes each write that the grants no longer list.
        let Some(applied) = self.applied_index() else { return Vec::new() };
        for (_, grant) in &mut grants {
            (grant.term, grant.applied) = (incarnation.term, applied);
        }
        grants
    }

    /// A follower has answered a grant.
    pub(crate) fn note_lease_answer(&self, from: NodeId, answer: &LeaseAnswer) {
        if let Some(incarnation) = self.incarnation().filter(|it| it.term == answer.term) {
            incarnation.evaluator.note_lease_answer(from, answer);
        }
    }

    /// Takes a grant of the leaseholder.
    pub(crate) fn accept_lease(&self, grant: LeaseGrant) -> Option<LeaseAnswer> {
        let now = self.shared.clock.now().ok()?;
        let held = self.held_lease.get_or_init(|| {
            Box::new(HeldLease { holding: Mutex::new(LeaseHolding::new(now)), granted: Notify::new() })
        });
        let answer = self.with_holding(|holding, applied, now| holding.accept(grant, applied, now))?;
        held.granted.notify_waiters();
        answer
    }

    /// Whether [`Replica::read_leased`] is worth a try.
    pub(crate) fn may_hold_lease(&self, request: &Request) -> bool {
        self.held_lease.get().is_some() && request.suits_replica_lease() && !self.is_leading()
    }

    /// Answers a read under the replica lease (MR6). `None`: the leaseholder must answer it.
    pub(crate) async fn read_leased(&self, request: &Request) -> Option<Result<Response, KvError>> {
        let read = self.with_holding(|holding, applied, now| holding.note(request, applied, now))??;
        let wait_max = self.shared.env.topology().farthest() * 2 + WAIT_MARGIN;
        tokio::time::timeout(wait_max, self.wait_until_ready(&read)).await.ok()??;
        let answer = self.shared.evaluators.read_leased(&self.applied_state, request.clone()).await?;
        // The engine may have another replica of the range by now.
        if !self.status.borrow().is_open() {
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
        if !self.may_hold_lease(request) {
            return Err(WouldWait);
        }
        let noted = self.with_holding(|holding, applied, now| {
            let read = holding.note(request, applied, now)?;
            (holding.state_of(&read, applied, now) == ReadState::Ready).then_some(read)
        });
        let read = noted.flatten().ok_or(WouldWait)?;
        let answer = self.try_read_applied(request)?;
        base::sometimes!("a follower served a read of the present");
        self.shared.metrics.leased_reads.inc();
        read.served();
        Ok(answer)
    }

    /// `None` if the read is declined.
    async fn wait_until_ready(&self, read: &NotedRead) -> Option<()> {
        let (held, mut log) = (self.held_lease.get()?, self.applied.clone());
        loop {
            let granted = held.granted.notified();
            match self.with_holding(|holding, applied, now| holding.state_of(read, applied, now))? {
                ReadState::Ready => return Some(()),
                ReadState::Declined => return None,
                ReadState::Waiting => {}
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
