//! [`QuorumWait`]: delays the stop of a node until each of its ranges keeps a quorum without it.
//!
//! ```text
//!   ask the leaders ──enough voters keep up──► say "I stop" ──► ask who else stops ──still enough──► stop
//!          ▲                                                            │
//!          └───────────── take it back, and pause for a random time ◄───┘
//! ```
//!
//! Each node says so before it asks. So of two nodes that try at the same time, at least one hears of the other. The
//! rules are R3 to R5 in docs/internals/failure-protocols.md.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Rng;
use base::{GroupId, NodeId};
use proto::RangeDescriptor;
use replica::Followers;
use tokio::time::Instant;

use crate::peers::calls::Call;
use crate::peers::leaders::Leaders;
use crate::peers::range_status::RangeStatuses;

/// R3: a follower keeps up if it gets within this time what its leader has applied.
const LAG_MAX: Duration = Duration::from_secs(1);
/// A node that does not say within this time whether it stops counts as lost.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The pause between two attempts is between one and two times this.
const PAUSE_MS: u64 = 250;
/// Interval between two log lines about the wait.
const LOG_EVERY: Duration = Duration::from_secs(5);
/// R5: with fewer voters, a range needs each of them.
const VOTERS_MIN: usize = 3;

/// Decides when a node may stop.
pub(super) struct QuorumWait {
    pub(super) ranges: RangeStatuses,
    /// What this node answers to [`Call::IsStopping`].
    pub(super) stopping: Arc<AtomicBool>,
    pub(super) rng: Rng,
}

/// The other nodes that have answered.
#[derive(Default)]
struct Others {
    staying: BTreeSet<NodeId>,
    stopping: BTreeSet<NodeId>,
}

impl QuorumWait {
    /// Waits until this node may stop, or until `give_up`. Afterwards the other nodes do not count on it.
    pub(super) async fn wait(&self, give_up: impl Future<Output = ()>) {
        let mut awaited = None;
        let gave_up = tokio::select! {
            biased;
            () = give_up => true,
            () = self.until_dispensable(&mut awaited) => false,
        };
        self.stopping.store(true, Ordering::SeqCst);
        match awaited {
            Some(why) if gave_up => tracing::warn!("stopping, although {why}"),
            Some(_) => tracing::info!("all ranges keep a quorum without this node"),
            None => {}
        }
    }

    /// `awaited` gets the last reason to wait.
    async fn until_dispensable(&self, awaited: &mut Option<String>) {
        let RangeStatuses { store, peers, .. } = &self.ranges;
        let has_begun = self.stopping.load(Ordering::SeqCst);
        let mut logged: Option<Instant> = None;
        loop {
            let leaders = Leaders::ask(store, peers, LAG_MAX).await;
            // R4
            self.stopping.store(true, Ordering::SeqCst);
            let others = self.ask_others().await;
            let can_spare = |range: &RangeDescriptor| {
                self.ranges.configured_replicas(range).min(peers.members().len()) >= VOTERS_MIN
            };
            let Some(why) = obstacle(store.node(), &leaders, &others, can_spare) else { return };
            self.stopping.store(has_begun, Ordering::SeqCst);
            if logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
                tracing::warn!("waiting to stop: {why}");
                logged = Some(Instant::now());
            }
            *awaited = Some(why);
            tokio::time::sleep(Duration::from_millis(PAUSE_MS + self.rng.next_u64() % PAUSE_MS)).await;
        }
    }

    async fn ask_others(&self) -> Others {
        let peers = &self.ranges.peers;
        let asking = peers.live().into_iter().map(|node| async move {
            (node, tokio::time::timeout(ANSWER_WITHIN, peers.call(node, &Call::is_stopping())).await)
        });
        let mut others = Others::default();
        for (node, answer) in futures::future::join_all(asking).await {
            match answer {
                Ok(Ok(true)) => others.stopping.insert(node),
                Ok(Ok(false)) => others.staying.insert(node),
                Ok(Err(_)) | Err(_) => continue,
            };
        }
        others
    }
}

/// Why node `me` must not stop now. `can_spare` says whether a range is to have enough voters to lose one.
fn obstacle(
    me: NodeId,
    leaders: &Leaders,
    others: &Others,
    can_spare: impl Fn(&RangeDescriptor) -> bool,
) -> Option<String> {
    let matters = |range: &RangeDescriptor, voters: &BTreeSet<NodeId>| {
        voters.contains(&me) && (voters.len() >= VOTERS_MIN || can_spare(range))
    };
    let (mut needy, mut causes) = (BTreeSet::<GroupId>::new(), BTreeSet::new());
    for Followers { descriptor, voters, behind, .. } in &leaders.led {
        for voters in voters.iter().filter(|voters| matters(descriptor, voters)) {
            let rest = voters.iter().filter(|node| **node != me);
            let missing: Vec<String> = rest.filter_map(|node| others.why_not(*node, behind)).collect();
            if (voters.len() - 1 - missing.len()) * 2 <= voters.len() {
                needy.insert(descriptor.id);
                causes.extend(missing);
                causes.extend((voters.len() < VOTERS_MIN).then(|| "a replica is not added yet".to_owned()));
            }
        }
    }
    for range in leaders.leaderless.iter().filter(|range| matters(range, &range.voters().collect())) {
        needy.insert(range.id);
        let rest = range.voters().filter(|node| *node != me);
        causes.extend(rest.filter_map(|node| others.why_not(node, &BTreeSet::new())));
        causes.insert("no leader is known".to_owned());
    }
    let ranges = super::ranges_are(*needy.first()?, needy.len());
    let causes: Vec<String> = causes.into_iter().collect();
    Some(format!("{ranges} left without a quorum if this node stops: {}", causes.join(", ")))
}

impl Others {
    /// Why a quorum cannot count on this voter.
    fn why_not(&self, node: NodeId, behind: &BTreeSet<NodeId>) -> Option<String> {
        let why = if self.stopping.contains(&node) {
            "is stopping"
        } else if !self.staying.contains(&node) {
            "does not answer"
        } else if behind.contains(&node) {
            "has not caught up"
        } else {
            return None;
        };
        Some(format!("node {} {why}", node.0))
    }
}

#[cfg(test)]
mod tests {
    use base::Span;
    use proto::ReplicaDescriptor;

    use super::*;

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn descriptor(voters: &[u64]) -> RangeDescriptor {
        let replicas =
            nodes(voters).into_iter().map(|node| ReplicaDescriptor { node, voter: true }).collect();
        RangeDescriptor { id: GroupId(7), span: Span::all(), replicas, generation: 1, raft_group: None }
    }

    /// For node 1. The nodes 2 to 5 stay, 6 stops, and 7 is down.
    fn causes(leaders: &Leaders, can_spare: bool) -> Option<String> {
        let others = Others { staying: nodes(&[2, 3, 4, 5]), stopping: nodes(&[6]) };
        let why = obstacle(NodeId(1), leaders, &others, |_| can_spare)?;
        Some(why.strip_prefix("range 7 is left without a quorum if this node stops: ").unwrap().to_owned())
    }

    fn led(voters: &[&[u64]], behind: &[u64]) -> Leaders {
        let (descriptor, voters) = (descriptor(voters[0]), voters.iter().map(|set| nodes(set)).collect());
        let led = vec![Followers { descriptor, voters, applied: 1, behind: nodes(behind) }];
        Leaders { led, leaderless: Vec::new() }
    }

    #[test]
    fn a_node_stays_while_a_quorum_needs_it() {
        let causes = |voters: &[&[u64]], behind: &[u64]| causes(&led(voters, behind), true);
        assert_eq!(causes(&[&[1, 2, 3]], &[]), None);
        assert_eq!(causes(&[&[1, 2, 3]], &[1]), None);
        assert_eq!(causes(&[&[2, 6, 7]], &[]), None, "it is no range of this node");
        assert_eq!(causes(&[&[1, 2, 3, 4, 7]], &[]), None);
        assert_eq!(causes(&[&[1, 2, 3]], &[3]).unwrap(), "node 3 has not caught up");
        assert_eq!(causes(&[&[1, 2, 6]], &[]).unwrap(), "node 6 is stopping");
        assert_eq!(causes(&[&[1, 2, 3, 7]], &[7]).unwrap(), "node 7 does not answer");
        assert_eq!(causes(&[&[1, 2, 3], &[1, 2, 4]], &[4]).unwrap(), "node 4 has not caught up");
    }

    #[test]
    fn a_range_of_one_or_two_replicas_is_waited_for_only_if_it_gets_more() {
        for voters in [&[1][..], &[1, 2]] {
            assert_eq!(causes(&led(&[voters], &[]), false), None);
            assert_eq!(causes(&led(&[voters], &[]), true).unwrap(), "a replica is not added yet");
        }
    }

    #[test]
    fn a_range_without_a_leader_needs_each_voter() {
        let leaders = |voters: &[u64]| Leaders { led: Vec::new(), leaderless: vec![descriptor(voters)] };
        assert_eq!(causes(&leaders(&[1, 2, 7]), true).unwrap(), "no leader is known, node 7 does not answer");
        assert_eq!(causes(&leaders(&[2, 3, 7]), true), None);
    }
}
