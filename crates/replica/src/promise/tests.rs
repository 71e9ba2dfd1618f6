//! All schedules of a leader and two followers, each with a [`Promise`].
//!
//! Heartbeats and their answers are late or lost, votes take time to be stored, and followers restart. A pause of a node
//! is a schedule without its steps. Times are kept relative to the present, so the number of states is finite, and the search
//! covers schedules of any length.

use std::time::Duration;

use base::map::HashSet;

use super::*;

const TICK: Duration = Duration::from_secs(1);
/// A promise, a lease and the suspension after a restart each end with the last of so many ticks.
const L: u8 = 2;
const LEADER: usize = 0;
/// The term of the leader. The candidate stands in the next one.
const TERM: u64 = 5;

/// A rule that the nodes break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    /// LP1
    IgnoreStoredVote,
    /// LP2
    VoteDespitePromise,
    /// LP2
    PromiseWhileVoteIsStored,
    /// LP3
    LeaderGivesNoPromise,
    /// LP4
    LeaseFromAnswer,
    /// T7a
    VoteAfterRestart,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Vote {
    #[default]
    None,
    Decided,
    Stored,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Node {
    promise: Promise,
    vote: Vote,
    /// The ticks until it may vote after a restart.
    suspended: u8,
    /// An answer is on its way to the leader, and is good for so many more ticks.
    answer: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct World {
    nodes: [Node; 3],
    /// The ticks for which the leader still serves.
    lease: u8,
}

#[derive(Clone, Copy)]
enum Step {
    /// A heartbeat arrives without delay. A late one gives the same promise for a shorter lease.
    Heartbeat,
    Answer,
    DecideVote,
    StoreVote,
    /// A late request from the transfer that made the present leader.
    OldTransfer,
    Restart,
}

impl World {
    fn tick(mut self, now: Instant) -> World {
        self.lease = self.lease.saturating_sub(1);
        for node in &mut self.nodes {
            node.promise.until = node.promise.until.filter(|until| *until > now).map(|until| until - TICK);
            node.suspended = node.suspended.saturating_sub(1);
            node.answer = node.answer.map(|ticks| ticks.saturating_sub(1));
        }
        self
    }

    /// The state after a step of a node; `None` if the node cannot take it.
    fn after(mut self, step: Step, at: usize, now: Instant, mistake: Option<Mistake>) -> Option<World> {
        let makes = |this| mistake == Some(this);
        let until = now + TICK * u32::from(L - 1);
        let node = &mut self.nodes[at];
        match step {
            Step::Heartbeat if at != LEADER => {
                let follows = node.vote != Vote::Stored || makes(Mistake::IgnoreStoredVote);
                if follows && (node.promise.give(TERM, until) || makes(Mistake::PromiseWhileVoteIsStored)) {
                    node.answer = Some(L);
                }
            }
            Step::Answer => {
                let ticks = node.answer.take()?;
                if makes(Mistake::LeaderGivesNoPromise) || self.nodes[LEADER].promise.give(TERM, until) {
                    self.lease = self.lease.max(if makes(Mistake::LeaseFromAnswer) { L } else { ticks });
                }
            }
            Step::DecideVote if node.vote == Vote::None && node.suspended == 0 => {
                if node.promise.vote(TERM + 1, now) || makes(Mistake::VoteDespitePromise) {
                    node.vote = Vote::Decided;
                }
            }
            Step::StoreVote if node.vote == Vote::Decided => node.vote = Vote::Stored,
            Step::OldTransfer => node.promise.release(TERM),
            // A leader that restarts serves no more.
            Step::Restart if at != LEADER => {
                node.promise = Promise::default();
                node.suspended = if makes(Mistake::VoteAfterRestart) { 0 } else { L };
                if node.vote == Vote::Decided {
                    node.vote = Vote::None;
                }
            }
            _ => return None,
        }
        Some(self)
    }

    fn has_new_leader(&self) -> bool {
        self.nodes.iter().filter(|node| node.vote == Vote::Stored).count() >= 2
    }
}

/// All states that a schedule can reach, or one in which the leader serves although another is elected.
fn explore(mistake: Option<Mistake>) -> Result<Vec<World>, Box<World>> {
    use Step::{Answer, DecideVote, Heartbeat, OldTransfer, Restart, StoreVote};
    let now = Instant::now();
    let mut seen: HashSet<World> = HashSet::default();
    let mut reached = vec![World::default()];
    let mut expanded = 0;
    while let Some(world) = reached.get(expanded).copied() {
        expanded += 1;
        if world.lease > 0 && world.has_new_leader() {
            return Err(Box::new(world));
        }
        let steps = [Heartbeat, Answer, DecideVote, StoreVote, OldTransfer, Restart].into_iter();
        let next = steps.flat_map(|step| (0..3).filter_map(move |at| world.after(step, at, now, mistake)));
        reached.extend(next.chain([world.tick(now)]).filter(|next| *next != world && seen.insert(*next)));
    }
    Ok(reached)
}

#[test]
fn no_schedule_elects_a_leader_during_a_lease() {
    let reached = explore(None).unwrap();
    assert!(reached.iter().any(|world| world.lease == L));
    assert!(reached.iter().any(World::has_new_leader));
}

#[test]
fn each_rule_is_needed() {
    for mistake in [
        Mistake::IgnoreStoredVote,
        Mistake::VoteDespitePromise,
        Mistake::PromiseWhileVoteIsStored,
        Mistake::LeaderGivesNoPromise,
        Mistake::LeaseFromAnswer,
        Mistake::VoteAfterRestart,
    ] {
        assert!(explore(Some(mistake)).is_err(), "{mistake:?}");
    }
}

#[test]
fn a_transfer_ends_the_promise_for_good() {
    let now = Instant::now();
    let mut promise = Promise::default();
    assert!(promise.give(TERM, now + TICK));
    assert!(!promise.vote(TERM + 1, now));
    promise.release(TERM + 1);
    assert!(!promise.give(TERM, now + TICK));
    assert!(promise.vote(TERM + 1, now));
    assert!(promise.give(TERM + 1, now + TICK));
}
