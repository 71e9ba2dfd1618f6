//! The search for deadlocks: when a node looks, and what it does with a cycle.
//!
//! ```text
//!   a new wait is some ms old ─► collect the reports ─► a cycle? ─► collect again ─► still there? ─► verdicts
//! ```
//!
//! The wait that closes a cycle is new, so its node finds the cycle. All who wait behind a deadlock stand still until
//! then, but most waits are in no cycle. So the pause between searches follows the time since the last deadlock: under
//! mere contention searches are rare, and the pause before a deadlock is found is a small part of the time between two.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::graph::Graph;
use crate::planted::{self, Bug};
use crate::report::Extent;
use crate::waits::Waits;

/// The pause between searches is the time since the last cycle, divided by this.
const PAUSE_DIVISOR: u32 = 32;
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// A wait causes a search when it is as old as the pause, or as this.
const AGE_MAX: Duration = Duration::from_millis(10);
/// The pause while no wait is new. An earlier search may have missed a node, or lost its verdict.
const REPEAT: Duration = Duration::from_millis(500);

impl Waits {
    /// Searches for deadlocks for ever. While nothing waits it does nothing.
    pub fn search(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (mut began, mut ended) = (Instant::now(), Instant::now());
            let mut last_cycle: Option<Instant> = None;
            loop {
                let changes = self.changes();
                if changes.is_empty() {
                    self.alarm.notified().await;
                    // Each wait for a row rings, but on a sole node these need no search. They must not each cost a wake-up.
                    if self.is_alone() && self.changes().is_empty() {
                        sleep(AGE_MAX).await;
                    }
                    continue;
                }
                let pause = last_cycle.map_or(PAUSE_MAX, |at| at.elapsed() / PAUSE_DIVISOR);
                let pause = pause.clamp(PAUSE_MIN, PAUSE_MAX);
                // A cycle may have changed between the two collections, or hide another one.
                let unseen = changes.into_iter().filter(|at| *at >= began).min();
                let unseen = last_cycle.filter(|at| *at >= began).or(unseen);
                if let Some(since) = unseen {
                    let due = (since + pause.min(AGE_MAX)).max(ended + pause);
                    if Instant::now() < due {
                        sleep_until(due).await;
                        continue;
                    }
                } else if ended.elapsed() < REPEAT {
                    let _either = timeout_at(ended + REPEAT, self.alarm.notified()).await;
                    continue;
                }
                began = Instant::now();
                if self.search_once().await {
                    last_cycle = Some(began);
                }
                ended = Instant::now();
            }
        })
    }

    /// Ends the deadlocks that exist now. Returns whether it has seen a cycle.
    pub(crate) async fn search_once(&self) -> bool {
        self.rounds.inc();
        let mut question = self.question(Extent::Cycles, None);
        let mut graph = Graph::new(&self.collect(&mut question).await.reports);
        if !graph.keep_cycles() {
            return false;
        }
        if !planted::on(Bug::CondemnAfterOneLook) {
            graph = graph.confirmed_by(&Graph::new(&self.collect(&mut question).await.reports));
        }
        let telling = graph.rulings().into_iter().map(|(node, ruling)| async move {
            base::sometimes!("the graph of waits had a cycle");
            tracing::debug!(%node, ?ruling, "a cycle of waits");
            match self.peers.get() {
                Some(peers) if node != self.node => peers.tell(node, ruling).await,
                _ => self.apply(ruling),
            }
        });
        join_all(telling).await;
        true
    }
}
