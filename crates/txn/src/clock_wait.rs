//! Waits for clocks: until all nodes have passed a timestamp (G1), and until this one has passed a client's (G2a).
//! docs/internals/consistency.md has the invariants, and why they hold while nodes join, restart or are given up.
//!
//! Each message carries the clock of its sender. So a *round*, one call to each other node, moves their clocks past this
//! one, and their answers move this one past theirs.
//!
//! ```text
//!   wait_out(t) ─┬─► round ──► all have answered, and none knows of a node or run that has not ──┬─► done
//!                └─► timer ──► the physical clock has passed t + max_offset ─────────────────────┘
//! ```
//! The timer is right as long as clocks differ by less than max_offset. A round needs no such assumption.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::round_trips::RoundTrip;
use base::{NodeId, ProcessId, Timestamp};
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::planted::{self, Bug};

/// The nodes that one node knows, including itself, each with the last run of its process.
pub type KnownRuns = BTreeMap<NodeId, ProcessId>;

/// Rounds under way at once. Further waits share the next one. With only one, most waits would take two round trips.
const ROUNDS_MAX: usize = 4;
/// A shorter wait is not worth a round.
const ROUND_FROM: Duration = Duration::from_millis(2);

/// The rounds of a node. Each is known by the timestamp that the node's clock had reached when it began.
#[derive(Default)]
pub(crate) struct Rounds {
    demand: Mutex<Demand>,
    progress: watch::Sender<Progress>,
}

#[derive(Default)]
struct Demand {
    running: usize,
    /// The latest round that has begun.
    begun: Timestamp,
    /// Somebody waits for a later one.
    is_next_wanted: bool,
}

#[derive(Clone, Copy, Default)]
struct Progress {
    /// The latest round that has ended.
    ended: Timestamp,
    /// The latest one that has reached all nodes.
    complete: Timestamp,
    /// The latest one that has missed at most one node.
    nearly_complete: Timestamp,
}

/// The nodes that a round has reached.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    All,
    /// At least two, and all but one to which this node has no connection.
    AllButOne,
}

impl Coordinator {
    /// Commit wait: returns once no node gives out a timestamp at or below `at` any more (G1).
    pub async fn wait_out(self: &Arc<Self>, at: Timestamp) {
        let until = at.add(self.clock.max_offset()).wall;
        let left = || Duration::from_nanos(until.saturating_sub(self.clock.physical()));
        if left().is_zero() {
            return;
        }
        let timer = async {
            while !left().is_zero() {
                tokio::time::sleep(left()).await;
            }
        };
        let round = async { self.wait_until(at).await.is_ok() && self.round_since(at).await };
        tokio::select! {
            biased;
            true = round => {
                base::sometimes!("a round ended a commit wait");
                self.metrics.waits_by_round.inc();
            }
            () = timer => {
                base::sometimes!("the timer ended a commit wait");
                self.metrics.waits_by_timer.inc();
            }
        }
    }

    /// A timestamp above all commits that any node has acknowledged so far. It may lie ahead of this node's clock.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn above_all_commits(self: &Arc<Self>) -> Result<Timestamp, Error> {
        let now = self.clock.wait_now().await?;
        if self.round_since(now).await {
            return Ok(self.clock.wait_now().await?);
        }
        Ok(now.add(self.clock.max_offset()))
    }

    /// Moves this node's clock above all commits that any node has acknowledged so far (SI1). Returns `false` if that
    /// took a wait of max_offset, because a round was not enough.
    ///
    /// The round may miss one node: the replication of a commit has brought its timestamp to a second one.
    pub(crate) async fn pass_all_commits(self: &Arc<Self>) -> Result<bool, Error> {
        let now = self.clock.wait_now().await?;
        self.round_since(now).await;
        let is_enough = self.rounds.progress.borrow().nearly_complete >= now;
        if !is_enough {
            self.wait_until(now.add(self.clock.max_offset())).await?;
        }
        Ok(is_enough)
    }

    /// Waits until this node's clock has passed a timestamp. A read must not happen before that: it would move clocks.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn wait_until(&self, at: Timestamp) -> Result<(), Error> {
        loop {
            let now = self.clock.wait_now().await?;
            if now >= at {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_nanos((at.wall - now.wall).saturating_add(1_000))).await;
        }
    }

    /// [`Coordinator::wait_until`] for a timestamp from a client (G2a). If a node has given it out, the answer of that
    /// node ends the wait.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn wait_for_token(self: &Arc<Self>, token: Timestamp) -> Result<(), Error> {
        if planted::on(Bug::TokenMovesClock) {
            self.update_clock(token).await;
        }
        let now = self.clock.wait_now().await?;
        if token > now.add(ROUND_FROM) {
            base::sometimes!("a token was ahead of a node's clock");
            tokio::select! {
                biased;
                passed = self.wait_until(token) => return passed,
                _ = self.round_since(now) => {}
            }
        }
        self.wait_until(token).await
    }

    /// Changes whenever this node has connected to another one. Until then that node may not have known it, so rounds
    /// may have missed it.
    pub fn connections(&self) -> u64 {
        self.peers.as_ref().map_or(0, |peers| peers.connections())
    }

    /// Waits for a round that began after the clock had reached `at`, which it must have. Returns whether such a round
    /// has reached all nodes.
    async fn round_since(self: &Arc<Self>, at: Timestamp) -> bool {
        let _trip = (self.connections() > 0).then(RoundTrip::begin);
        self.demand_round(at);
        let mut progress = self.rounds.progress.subscribe();
        let ended = progress.wait_for(|progress| progress.ended >= at).await;
        ended.is_ok_and(|progress| progress.complete >= at)
    }

    fn demand_round(self: &Arc<Self>, at: Timestamp) {
        let mut demand = self.rounds.demand.lock();
        if demand.begun >= at {
            return;
        }
        if demand.running == ROUNDS_MAX {
            demand.is_next_wanted = true;
            return;
        }
        demand.running += 1;
        demand.begun = self.clock.last();
        // A task of its own, because others may still wait for it when this caller has gone.
        self.env.spawn("clock-round", self.clone().run_rounds(demand.begun));
    }

    async fn run_rounds(self: Arc<Self>, first: Timestamp) {
        let mut next = Some(first);
        while let Some(begun) = next {
            // After that time the timers have ended all waits.
            let reach = tokio::time::timeout(self.clock.max_offset(), self.round()).await.ok().flatten();
            self.rounds.progress.send_modify(|progress| {
                progress.ended = progress.ended.max(begun);
                if reach.is_some() {
                    progress.nearly_complete = progress.nearly_complete.max(begun);
                }
                if reach == Some(Reach::All) {
                    progress.complete = progress.complete.max(begun);
                }
            });
            next = self.next_round();
        }
    }

    fn next_round(&self) -> Option<Timestamp> {
        let mut demand = self.rounds.demand.lock();
        if !std::mem::take(&mut demand.is_next_wanted) {
            demand.running -= 1;
            return None;
        }
        demand.begun = self.clock.last();
        Some(demand.begun)
    }

    /// Calls each other node. Returns how far that has reached among the runs that any of them knows.
    async fn round(&self) -> Option<Reach> {
        let peers = self.peers.as_ref()?;
        let own = peers.known_runs()?;
        let mut others: Vec<NodeId> = own.keys().copied().filter(|node| *node != self.node).collect();
        let live = peers.live_nodes();
        let absent: Vec<NodeId> = others.iter().copied().filter(|node| !live.contains(node)).collect();
        let missed = absent.first().copied().filter(|_| absent.len() == 1 && others.len() > 1);
        others.retain(|node| Some(*node) != missed);
        let skipped = if planted::on(Bug::WaitSkipsNode) { others.pop() } else { None };
        let calls: Vec<_> = others.iter().map(|node| peers.exchange_clocks(*node)).collect();
        let answers: Option<Vec<KnownRuns>> = join_all(calls).await.into_iter().collect();
        let answers = answers?;
        let answered =
            others.iter().zip(&answers).filter_map(|(node, known)| Some((*node, *known.get(node)?)));
        let reached: KnownRuns = answered.chain([(self.node, self.process)]).collect();
        let mut known = answers.iter().chain([&own]).flatten();
        let is_whole = known
            .all(|(node, run)| reached.get(node) >= Some(run) || [skipped, missed].contains(&Some(*node)));
        is_whole.then_some(if missed.is_some() { Reach::AllButOne } else { Reach::All })
    }
}
