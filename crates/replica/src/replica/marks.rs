//! Marks, at the leaseholder and at a follower (FR5). The crate `range` evaluates them. This module adds the applied index.

use std::time::Duration;

use base::NodeId;
use base::trace::{self, Kind};
use proto::{KvError, LocalRead, Mark, MarkRequest, ReadOptions, Request, Response, WouldWait};

use super::{Replica, Status};
use crate::planted::Bug;

/// A follower that needs this much longer than a far round trip to apply the index of a mark leaves the query to the
/// leaseholder. It is above the longest delay of a commit notice.
const LAG_MAX: Duration = Duration::from_millis(200);

impl Replica {
    /// Gives a mark, if this replica leads.
    pub(crate) async fn mark(&self, gateway: NodeId, request: MarkRequest) -> Result<Response, KvError> {
        let applied_there = request.applied;
        let answer = self.send(gateway, Request::Mark(request)).await?;
        // This comes second, so that it includes each command that the mark has waited for.
        let (Response::Mark(mark), Some(applied)) = (answer, self.applied_index()) else {
            return Err(self.unavailable("it has given no mark"));
        };
        if applied_there < applied {
            self.tell_followers().await;
        }
        Ok(Response::Mark(Mark { applied, ..mark }))
    }

    /// See [`proto::RangeSender::mark_source`].
    pub(crate) fn mark_source(&self, read: &ReadOptions) -> Option<(NodeId, u64)> {
        let Status::Following(Some(leader)) = *self.status.borrow() else { return None };
        let is_closed = read.stale_ok && read.read_ts <= self.closed_ts();
        self.applied_index().filter(|_| !is_closed).map(|applied| (leader, applied))
    }

    /// Waits until the log is applied up to `index`. `false` if this replica lags, or is closed.
    pub(crate) async fn await_applied(&self, index: u64) -> bool {
        if self.has_applied(index) {
            return true;
        }
        let _span = trace::span(Kind::CommandWait);
        let mut log = self.applied.clone();
        let reached =
            async { log.wait_for(|last| last.is_some_and(|last| last.index >= index)).await.is_ok() };
        let wait_max = self.shared.env.topology().farthest() + LAG_MAX;
        tokio::time::timeout(wait_max, reached).await.unwrap_or(false)
    }

    /// Answers a read under a mark that serves it. `None`: the leaseholder must answer it.
    pub(crate) async fn read_marked(
        &self,
        mut request: Request,
        mark: Mark,
    ) -> Option<Result<Response, KvError>> {
        if let Some(limit) = mark.limit {
            let read = request.read_options_mut()?;
            // The leaseholder could not shorten the interval any further, so an uncertain version is final.
            (read.uncertainty_limit, read.begun) = (read.uncertainty_limit.min(limit), None);
        }
        let answer = match self.has_applied(mark.applied) {
            true => self.shared.evaluators.read_leased(&self.applied_state, request).await,
            false => None,
        };
        // The engine may have another replica of the range by now.
        let answer = answer.filter(|_| self.status.borrow().is_open());
        if answer.is_some() {
            base::sometimes!("a follower served a read under a mark");
            self.shared.metrics.marked_reads.inc();
        } else {
            self.shared.metrics.declined_marked_reads.inc();
        }
        answer
    }

    /// [`Replica::read_marked`] as a plain call.
    pub(crate) fn try_read_marked(&self, request: &Request, mark: Mark) -> LocalRead {
        if !self.has_applied(mark.applied) {
            return Err(WouldWait);
        }
        let answer = self.try_read_applied(request)?;
        self.shared.metrics.marked_reads.inc();
        Ok(answer)
    }

    fn has_applied(&self, index: u64) -> bool {
        self.applied_index().is_some_and(|applied| applied >= index)
            || self.shared.bugs.has(Bug::ReadBeforeMarkApplied)
    }
}
