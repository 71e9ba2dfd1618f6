//! [`Promise`]: a replica's promise to help elect no other leader, which it gives outside of openraft.
//!
//! ```text
//!   give(5) ──► vote(6) is declined for L          vote(6) ──► give(5) is refused for good
//! ```
//!
//! openraft does not know of the promise, and it stores a vote some time after it has decided on it. So a vote is noted
//! here first, under the same lock as promises (LP2). If openraft then declines it, the term goes on with heartbeats of Raft.
//!
//! Nothing is stored. After a restart the stored vote takes the place of `term`, and the replica does not vote for L (T7a).

use tokio::time::Instant;

/// Decides between promises and votes. It reads no clock and does no I/O.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Promise {
    /// The latest term of a promise or a vote.
    term: u64,
    until: Option<Instant>,
}

impl Promise {
    /// Promises the leader of `term` not to vote up to `until`. `false` if the replica may have voted in a later term.
    pub(crate) fn give(&mut self, term: u64, until: Instant) -> bool {
        if term < self.term {
            return false;
        }
        *self = Promise { term, until: self.until.max(Some(until)) };
        true
    }

    /// Notes a vote in `term`, for another replica or for this one. `false` if a promise forbids it.
    pub(crate) fn vote(&mut self, term: u64, now: Instant) -> bool {
        if self.binds(now) {
            return false;
        }
        self.term = self.term.max(term);
        true
    }

    /// The leader before `term` has stopped serving, to transfer its leadership. Promises of earlier terms end.
    pub(crate) fn release(&mut self, term: u64) {
        if term > self.term {
            *self = Promise { term, until: None };
        }
    }

    /// Whether a promise is in force.
    pub(crate) fn binds(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now <= until)
    }
}

#[cfg(test)]
mod tests;
