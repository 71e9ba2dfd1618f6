//! Closed timestamps, at the leaseholder and at the followers ([`crate::closed_ts`]).

use std::time::Duration;

use base::{NodeId, Timestamp};
use proto::{KvError, LocalRead, Request, Response, WouldWait};

use super::Replica;
use crate::closed_ts::Closed;
use crate::planted::Bug;
use crate::quiescence::Beat;

impl Replica {
    /// Call this about once a second: the state of the range, if this replica leads and has followers.
    pub(crate) fn due(&self) -> Option<Beat> {
        // Only a range with followers becomes quiescent, and that is quicker to check.
        let followers = self.is_leading() && (self.is_quiescent() || !self.group.is_sole_voter());
        if !followers {
            self.quiescence.beat_alone();
        }
        followers.then(|| {
            self.progress.committed(self.applied_index().unwrap_or(0));
            if !self.is_quiescent() && self.group.has_distant_member() && !self.shared.has_many_awake_ranges()
            {
                return self.quiescence.beat_distant();
            }
            self.quiescence.beat()
        })
    }

    /// Closes a timestamp. Returns it with the followers that must be told.
    pub(crate) async fn beat(&self, due: Beat) -> Option<(Closed, Vec<NodeId>)> {
        let incarnation = self.incarnation()?;
        if due == Beat::BecomesQuiescent {
            // The followers must know it before their election timers expire.
            self.tell_followers().await;
            self.group.tick(false);
            if !self.is_quiescent() && self.is_leading() {
                // A request or a new term has ended the quiescence meanwhile.
                self.group.tick(true);
            }
        }
        let now = self.shared.clock.wait_now().await.ok()?;
        let ts = now.sub(self.shared.config.close_behind);
        // In a quiescent range this is also the leader's heartbeat.
        if !range::Proposer::renew_lease(&*incarnation.proposer, now).await {
            if self.shared.bugs.has(Bug::CloseWithoutLease) {
                let applied = (*self.applied.borrow())?;
                self.learn_closed(&Closed { range: self.id, ts, applied });
            }
            return None;
        }
        let closing = incarnation.evaluator.close_timestamp(ts);
        if let Err(error) = tokio::time::timeout(self.shared.config.beat, closing).await.ok()? {
            tracing::debug!(range = %self.id, %error, "cannot close a timestamp");
            return None;
        }
        let applied = (*self.applied.borrow())?;
        let closed = Closed { range: self.id, ts, applied };
        // Without a quorum this replica can still serve reads up to there.
        self.learn_closed(&closed);
        let mut followers = self.group.members();
        followers.remove(&self.shared.node);
        Some((closed, followers.into_iter().collect()))
    }

    /// The index of the last applied entry.
    pub(crate) fn applied_index(&self) -> Option<u64> {
        self.applied.borrow().map(|last| last.index)
    }

    /// The leaseholder has closed this timestamp.
    pub(crate) fn learn_closed(&self, closed: &Closed) {
        self.closed_ts.learn(closed, *self.applied.borrow());
    }

    /// Up to which timestamp this replica may serve reads, whether it leads or not.
    pub(crate) fn closed_ts(&self) -> Timestamp {
        self.closed_ts.ts(*self.applied.borrow())
    }

    /// How old the newest reads of this follower are. `None` in a quiescent range, which closes timestamps rarely.
    pub(crate) fn staleness(&self) -> Option<Duration> {
        let closed_ts = self.closed_ts();
        let is_awake = !self.is_leading() && self.election_timer.quiescent_leader().is_none();
        (is_awake && closed_ts > Timestamp::ZERO)
            .then(|| Duration::from_nanos(self.shared.clock.physical().saturating_sub(closed_ts.wall)))
    }

    /// Answers a read at a closed timestamp; `None` if the timestamp is not closed here.
    pub(crate) async fn read_closed(&self, request: &Request) -> Option<Result<Response, KvError>> {
        let ts = request.closed_read_ts()?;
        if ts > self.closed_ts() {
            return None;
        }
        Some(self.answer_closed(request.clone()).await)
    }

    /// [`Replica::read_closed`] as a plain call.
    pub(crate) fn try_read_closed(&self, request: &Request) -> LocalRead {
        if request.closed_read_ts().is_none_or(|read_ts| read_ts > self.closed_ts()) {
            return Err(WouldWait);
        }
        let answer = self.try_read_applied(request)?;
        base::sometimes!("a closed timestamp was read");
        self.shared.metrics.closed_reads.inc();
        Ok(answer)
    }

    /// Answers a Get or a short Scan by a plain call. The caller knows that all writes which it must see are applied.
    pub(super) fn try_read_applied(&self, request: &Request) -> LocalRead {
        let answer = self.shared.evaluators.try_read_closed(&self.applied_state, request)?;
        // The engine may have another replica of the range by now.
        if self.status.borrow().is_open() { Ok(answer) } else { Err(WouldWait) }
    }

    /// Answers a read whose timestamp is closed here.
    pub(super) async fn answer_closed(&self, request: Request) -> Result<Response, KvError> {
        base::sometimes!("a closed timestamp was read");
        self.shared.metrics.closed_reads.inc();
        self.shared.evaluators.read_closed(&self.applied_state, request).await
    }
}
