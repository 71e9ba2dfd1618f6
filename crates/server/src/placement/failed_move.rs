//! [`FailedMove`]: which moves the planner leaves out for a while after one has failed.

use std::time::Duration;

use placement_planner::plan::{Change, Move, Reason};
use tokio::time::Instant;

use super::PLAN_EVERY;
use super::mover::has_cost_an_election;
use super::survey::LED_AT_LEAST;

/// A move that has failed.
pub(super) struct FailedMove {
    step: Move,
    /// It was a transfer, and its target has lost the election.
    is_lost_election: bool,
    /// It holds back other moves until then.
    pub until: Instant,
}

impl FailedMove {
    pub fn new(step: Move, error: &str) -> FailedMove {
        FailedMove {
            is_lost_election: matches!(step.change, Change::Leader { .. }) && has_cost_an_election(error),
            until: Instant::now() + retry_after(&step, error),
            step,
        }
    }

    /// Whether `next` is the same move, or would offer the same node the leadership of another range. That range would
    /// probably be without a leaseholder for an election too. A trial has its own limits.
    pub fn holds_back(&self, next: &Move) -> bool {
        let can_wait = !is_needed(next) && !next.reason.is_trial();
        *next == self.step || self.is_lost_election && can_wait && next.change == self.step.change
    }
}

fn is_needed(step: &Move) -> bool {
    matches!(step.reason, Reason::Leaving | Reason::Constraints | Reason::Preference)
}

/// The pause after a move has failed. Each attempt to merge busy ranges holds up their writers.
fn retry_after(step: &Move, error: &str) -> Duration {
    match step.change {
        // A target with a slow disk would lose each election.
        _ if !is_needed(step) && has_cost_an_election(error) => LED_AT_LEAST,
        Change::Merge { .. } if step.reason.is_trial() => 2 * PLAN_EVERY,
        _ => PLAN_EVERY,
    }
}

#[cfg(test)]
mod tests {
    use base::{GroupId, NodeId};

    use super::*;

    #[test]
    fn a_transfer_that_has_cost_an_election_waits_longer_unless_it_is_needed() {
        let change = Change::Leader { to: NodeId(1) };
        let pause = |reason, error| {
            retry_after(&Move { range: GroupId(2), generation: 1, change, via: None, reason }, error)
        };
        assert_eq!(pause(Reason::Join, "node 4 was elected instead"), LED_AT_LEAST);
        assert_eq!(pause(Reason::Leaders, "node 1 has not taken over"), LED_AT_LEAST);
        assert_eq!(pause(Reason::Join, "r2 has changed"), PLAN_EVERY);
        assert_eq!(pause(Reason::Leaving, "node 4 was elected instead"), PLAN_EVERY);
    }

    #[test]
    fn a_node_that_has_lost_an_election_gets_no_other_leadership_for_balance() {
        let transfer = |range, to, reason| {
            let change = Change::Leader { to: NodeId(to) };
            Move { range: GroupId(range), generation: 1, change, via: None, reason }
        };
        let lost = FailedMove::new(transfer(2, 4, Reason::Leaders), "node 1 was elected instead");
        assert!(lost.holds_back(&transfer(3, 4, Reason::Load)));
        assert!(!lost.holds_back(&transfer(3, 1, Reason::Load)));
        assert!(!lost.holds_back(&transfer(3, 4, Reason::Leaving)));
        assert!(!lost.holds_back(&transfer(3, 4, Reason::Full)));
        let refused = FailedMove::new(transfer(2, 4, Reason::Leaders), "r2 has changed");
        assert!(refused.holds_back(&transfer(2, 4, Reason::Leaders)));
        assert!(!refused.holds_back(&transfer(3, 4, Reason::Leaders)));
    }
}
