//! Fault injection into Raft: entries are refused without a reason, or overtaken by later ones. openraft guarantees
//! neither that it accepts a leader's proposals nor that it keeps their order, though it mostly does both. T6 must hold
//! anyway.
//!
//! Only in builds with debug assertions, for the simulator.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use base::env::Env;
use proto::BoxFuture;
use proto::wire::replication::Proposal;

use crate::proposer::Log;
use crate::raft::{EntryTrace, Outcome};

/// How long an overtaken entry waits at most, in microseconds.
const DELAY_MAX_US: u64 = 5_000;

thread_local! {
    static ONE_OF: Cell<u64> = const { Cell::new(0) };
}

/// From now on, one in `one_of` entries that this thread proposes is refused or delayed; 0 = none.
pub fn misbehave(one_of: u64) {
    ONE_OF.set(one_of);
}

/// A log that refuses some proposals and reorders others, for the simulator.
pub(crate) struct FaultyProposer {
    pub(crate) log: Arc<dyn Log>,
    pub(crate) env: Env,
}

/// Gets the outcome of a proposal.
type Done = Box<dyn FnOnce(Outcome) + Send>;

impl FaultyProposer {
    /// Calls `propose` now, later or never.
    fn disturb(&self, done: Done, propose: impl FnOnce(&dyn Log, Done) + Send + 'static) {
        // Without the fault, draw no random number: runs of the simulator without it stay the same.
        let (one_of, rng) = (ONE_OF.get(), self.env.rng());
        if one_of == 0 || rng.below(one_of) > 0 {
            return propose(&*self.log, done);
        }
        let (log, delay) = (self.log.clone(), Duration::from_micros(rng.below(DELAY_MAX_US)));
        let is_refused = rng.below(2) == 0;
        self.env.spawn("detour", async move {
            tokio::time::sleep(delay).await;
            if is_refused {
                base::sometimes!("an entry was refused without a reason");
                done(Outcome::Refused);
            } else {
                base::sometimes!("an entry was overtaken by later ones");
                propose(&*log, done);
            }
        });
    }
}

impl Log for FaultyProposer {
    fn propose(&self, term: u64, proposal: Proposal, done: Done) {
        self.disturb(done, move |log, done| log.propose(term, proposal, done));
    }

    fn propose_traced(&self, term: u64, proposal: Proposal, trace: Arc<EntryTrace>, done: Done) {
        self.disturb(done, move |log, done| log.propose_traced(term, proposal, trace, done));
    }

    fn quorum_round_trip(&self) -> Option<Duration> {
        self.log.quorum_round_trip()
    }

    fn leader_hint(&self) -> Option<NodeId> {
        self.log.leader_hint()
    }

    fn heartbeat(&self) -> BoxFuture<'_, ()> {
        self.log.heartbeat()
    }
}
