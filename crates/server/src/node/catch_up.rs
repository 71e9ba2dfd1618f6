//! [`CatchUp`]: whether the replicas of this node have what they missed while it was away.
//!
//! The rules are R1 and R2 in docs/internals/failure-protocols.md.

use std::collections::BTreeSet;
use std::time::Duration;

use base::GroupId;
use proto::{ClusterView as _, RangeDescriptor};
use replica::{Followers, Store};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::peers::Peers;
use crate::peers::leaders::Leaders;

/// R1: a replica has caught up if it applies within this time what its leader has applied.
const LAG_MAX: Duration = Duration::from_secs(1);
/// Interval between two looks at the replicas of this node.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// The pause between two questions to the leaders.
const PAUSE: Duration = Duration::from_millis(200);
/// R2: how long ranges that could elect a leader are waited for.
const ELECTION_MAX: Duration = Duration::from_secs(30);
/// R2: the links to the voters of a range may come up this much later than the first one.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// R2: a node that has reached no other one for this long must catch up again.
const AWAY_MIN: Duration = Duration::from_secs(5);

/// Why this node has not caught up; `None` if it has.
pub(super) type Lag = Option<String>;

/// The task that finds out whether this node has caught up.
pub(super) struct CatchUp {
    store: Store,
    peers: Peers,
    lag: watch::Sender<Lag>,
}

impl CatchUp {
    /// For a node that has just started.
    pub(super) fn new(store: Store, peers: Peers) -> (CatchUp, watch::Receiver<Lag>) {
        let (lag, receiver) = watch::channel((peers.members().len() > 1).then(not_asked));
        (CatchUp { store, peers, lag }, receiver)
    }

    /// Never returns.
    pub(super) async fn run(self) {
        loop {
            if self.lag.borrow().is_some() {
                self.catch_up().await;
            }
            self.lag.send_replace(None);
            self.has_returned().await;
            self.lag.send_replace(Some(not_asked()));
        }
    }

    async fn catch_up(&self) {
        let me = self.store.node();
        // R2: each range has to catch up once. Under load, all of them might never do so at the same time.
        let mut done: BTreeSet<GroupId> = BTreeSet::new();
        let (start, mut leaderless_since) = (Instant::now(), None);
        loop {
            let leaders = Leaders::ask(&self.store, &self.peers, Duration::ZERO).await;
            let (outdated, unled) = leaders.outdated_and_unled();
            let Leaders { mut led, mut leaderless } = leaders;
            // R2: a replica without a leader may have missed a split. This node cannot create the new range before it has
            // applied that, so the new range is waited for as long as the old one.
            let awaits_split = |range: &RangeDescriptor| {
                range.spans().iter().any(|span| !unled.overlapping(span).is_empty())
                    && self.store.descriptor(range.id).is_none()
            };
            led.retain(|range| {
                let votes = range.voters.iter().any(|set| set.contains(&me));
                votes && !done.contains(&range.descriptor.id) && !awaits_split(&range.descriptor)
            });
            let deadline = Instant::now() + LAG_MAX;
            while led.iter().any(|range| self.is_behind(range)) && Instant::now() < deadline {
                sleep(LOOK_EVERY).await;
            }
            let (behind, fine): (Vec<_>, Vec<_>) = led.iter().partition(|range| self.is_behind(range));
            // An outdated replica has keys for which no leader has answered. Their ranges show in the next round.
            done.extend(fine.iter().map(|range| range.descriptor.id).filter(|id| !outdated.contains(id)));

            let is_connecting =
                |range: &RangeDescriptor| range.has_voter(me) && start.elapsed() < CONNECT_MAX;
            leaderless
                .retain(|range| !done.contains(&range.id) && (self.can_elect(range) || is_connecting(range)));
            leaderless_since = leaderless.first().map(|_| leaderless_since.unwrap_or_else(Instant::now));
            let is_electing = leaderless_since.is_some_and(|since: Instant| since.elapsed() < ELECTION_MAX);
            let lag = match (behind.first(), leaderless.first()) {
                (Some(first), _) => {
                    format!("{} behind", super::ranges_are(first.descriptor.id, behind.len()))
                }
                (None, Some(first)) if is_electing => {
                    format!("{} without a leader", super::ranges_are(first.id, leaderless.len()))
                }
                _ => return,
            };
            self.lag.send_replace(Some(format!("catching up: {lag}")));
            sleep(PAUSE).await;
        }
    }

    fn is_behind(&self, range: &Followers) -> bool {
        self.store.applied(range.descriptor.id) < Some(range.applied)
    }

    /// Whether this node votes in the range, and most voters are live.
    fn can_elect(&self, range: &RangeDescriptor) -> bool {
        let live = range.voters().filter(|node| self.peers.is_live(*node)).count();
        range.has_voter(self.store.node()) && live * 2 > range.voters().count()
    }

    /// Waits until this node reaches another one again, after [`AWAY_MIN`] without any.
    async fn has_returned(&self) {
        let mut links = self.peers.network().watch_links();
        let mut alone_since: Option<Instant> = None;
        loop {
            if self.peers.live().is_empty() {
                // The only node of a cluster misses nothing.
                if alone_since.is_none() && self.peers.members().len() > 1 {
                    alone_since = Some(Instant::now());
                }
            } else if alone_since.take().is_some_and(|since| since.elapsed() >= AWAY_MIN) {
                return;
            }
            // The network owns the sender, so this never fails.
            drop(links.changed().await);
        }
    }
}

fn not_asked() -> String {
    "catching up: the leaders have not answered yet".to_owned()
}
