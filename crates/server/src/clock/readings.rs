//! Asks the other nodes for their time. This is an admin call, so it needs neither a timestamp nor a stored bound.

use std::collections::BTreeSet;
use std::time::Duration;

use base::env::Env;
use hybrid_clock::Offset;
use rpc::NodeEntry;
use serde::{Deserialize, Serialize};

use super::SteadyClock;
use crate::membership::Identity;
use crate::membership::admin;
use crate::membership::join_service::{Answer, Question};

/// Enough for a new connection with TLS to a node that is 300 ms away.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// An answer does not count if the wall clock was set by more since the question. A smaller error changes no verdict
/// on a clock that is right.
const STEP_MAX: Duration = Duration::from_secs(1);

/// The times of a node and of its machine, in nanoseconds since the Unix epoch. It is a message, and never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReading {
    /// The time from which the node makes timestamps.
    pub node: u64,
    /// The wall clock of its machine.
    pub machine: u64,
    /// Whether the node keeps to its time. `false` while it starts with a clock that it has not checked.
    pub is_held: bool,
}

/// The clocks of another node, compared with the wall clock of this machine.
pub(super) struct OtherClock {
    pub node: Offset,
    pub machine: Offset,
    /// How far that node is ahead of its machine, if it keeps to its time.
    pub correction: Option<i128>,
}

/// The answer to [`Question::Clock`].
pub fn answer(clock: &SteadyClock, identity: Option<Identity>) -> Answer {
    Answer::Clock(identity, clock.reading())
}

/// The addresses of the other nodes. A node that has replaced another one at its address counts once.
pub(super) fn addresses(nodes: &[NodeEntry], me: Identity) -> BTreeSet<String> {
    let is_own = |addr: &str| nodes.iter().any(|entry| entry.node == me.node && entry.addr == addr);
    nodes.iter().filter(|entry| !is_own(&entry.addr)).map(|entry| entry.addr.clone()).collect()
}

/// Whether this node and `agreeing` of the `others` are a majority.
pub(super) fn is_majority(agreeing: usize, others: usize) -> bool {
    (agreeing + 1) * 2 > others + 1
}

/// The clocks of the node at this address, if it answers.
pub(super) async fn ask(env: &Env, clock: &SteadyClock, me: Identity, addr: &str) -> Option<OtherClock> {
    let (wall_before, began) = (clock.machine().wall(), clock.machine().monotonic());
    let reading = match admin::ask(env, addr, Question::Clock, ANSWER_WITHIN).await {
        // The address may belong to this node by now, or to another cluster.
        Ok(Answer::Clock(Some(from), _)) if from.cluster != me.cluster || from.node == me.node => {
            return None;
        }
        Ok(Answer::Clock(_, reading)) => reading,
        _ => return None,
    };
    // Counted back from the answer, because the wall clock may have been set since the question.
    let answered = clock.machine().wall();
    let asked = answered.saturating_sub(clock.machine().monotonic().saturating_sub(began).as_nanos() as u64);
    // The clock may have been set because the machine was frozen. Then the answer is older than it seems.
    if Duration::from_nanos(asked.abs_diff(wall_before)) > STEP_MAX {
        return None;
    }
    let offset = |there| Offset::measure(asked, there, answered);
    let (node, machine) = offset(reading.node).zip(offset(reading.machine))?;
    let correction = reading.is_held.then(|| i128::from(reading.node) - i128::from(reading.machine));
    Some(OtherClock { node, machine, correction })
}
