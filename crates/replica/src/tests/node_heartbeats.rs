//! Leases that heartbeats between nodes renew (LP1 to LP5).

use std::time::Duration;

use base::{GroupId, NodeId};

use super::three::TestNetwork;
use crate::node_heartbeat::{NodeHeartbeat, RangeHeartbeat, Verdict};
use crate::planted::{Bug, Bugs};
use crate::raft::testing::{granted, vote_request};
use crate::testing::{Disks, MAX_OFFSET, R1, Setup, get, increment};
use crate::{Config, Store};

const SECOND: Duration = Duration::from_secs(1);

struct Cluster {
    network: TestNetwork,
    leader: Store,
    followers: Vec<Store>,
    term: u64,
    disks: [Disks; 3],
}

impl Cluster {
    /// The first range is awake, and openraft has seen no message of it for longer than a lease.
    async fn start(ranges: u64, bugs: Bugs) -> Cluster {
        let network = TestNetwork::default();
        let disks: [Disks; 3] = Default::default();
        for (node, disks) in (1..).zip(&disks) {
            let setup = Setup { ranges, bugs: bugs.clone(), ..network.setup(NodeId(node)) };
            network.open_as(setup, disks).await;
        }
        let (node, _) = network.increment().await;
        let mut followers: Vec<Store> = network.all().into_iter().map(|(_, store)| store).collect();
        let leader = followers.remove(node.0 as usize - 1);
        let term = leader.replica(R1).unwrap().incarnation().unwrap().term();
        let cluster = Cluster { network, leader, followers, term, disks };
        cluster.read_for(2).await;
        cluster
    }

    /// Reads once a second. Such a read fails without a lease, and does not renew it.
    async fn read_for(&self, seconds: u32) {
        for _ in 0..seconds {
            tokio::time::sleep(SECOND).await;
            self.leader.send(R1, get("k")).await.unwrap();
        }
    }

    /// Reads each range at its leader. Returns how many have a lease.
    async fn read_all(&self, ranges: u64) -> u64 {
        let mut served = 0;
        for (_, store) in self.network.all() {
            for range in (1..=ranges).map(GroupId).filter(|range| store.is_leading(*range)) {
                served += u64::from(store.send(range, get("k")).await.is_ok());
            }
        }
        served
    }

    async fn votes(&self, voter: &Store) -> bool {
        granted(voter.receive(R1, vote_request(self.term + 1, 9)).await.unwrap())
    }
}

#[tokio::test(start_paused = true)]
async fn four_hundred_awake_ranges_need_at_most_42_heartbeats_a_second() {
    const RANGES: u64 = 400;
    let cluster = Cluster::start(RANGES, Bugs::default()).await;
    for _ in 0..3 {
        cluster.read_all(RANGES).await;
        tokio::time::sleep(SECOND).await;
    }
    let before = cluster.network.sent();
    for _ in 0..6 {
        assert_eq!(cluster.read_all(RANGES).await, RANGES);
        tokio::time::sleep(SECOND).await;
    }
    // Six ordered pairs of nodes, and a round each 150 ms.
    let sent = cluster.network.sent() - before;
    assert!(sent <= 6 * 42, "{sent} messages in 6 s");

    cluster.network.cut(cluster.leader.node());
    tokio::time::sleep(SECOND * 3 / 2).await;
    let led: usize = cluster.followers.iter().map(|store| store.led().unwrap().len()).sum();
    assert_eq!(led as u64, RANGES);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn lp5_writes_after_a_pause_keep_their_order_and_need_no_further_round_trip() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    let delay = Duration::from_millis(50);
    cluster.network.delay(delay);
    let begun = tokio::time::Instant::now();
    let first = increment(&cluster.leader).await.unwrap();
    assert!(begun.elapsed() < delay * 3, "{:?}", begun.elapsed());
    cluster.read_for(2).await;
    let done = futures::future::join_all((0..10).map(|_| increment(&cluster.leader))).await;
    let counts: Vec<u64> = done.into_iter().map(Result::unwrap).collect();
    assert_eq!(counts, (first + 1..=first + 10).collect::<Vec<_>>());
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn lp5_the_voters_change_and_the_leadership_moves_after_a_pause() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    let target = &cluster.followers[0];
    let voters = [cluster.leader.node(), target.node()].into();
    assert_eq!(cluster.leader.change_voters(R1, &voters).await, Ok(()));
    cluster.read_for(2).await;
    assert!(!cluster.followers[1].is_led(R1), "the removed replica is not listed any more");
    let begun = tokio::time::Instant::now();
    cluster.leader.transfer_leaderships(|_| Some(target.node())).await;
    assert_eq!(cluster.network.increment().await.0, target.node());
    assert!(begun.elapsed() < MAX_OFFSET / 2, "{:?}", begun.elapsed());
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn lp1_a_follower_promises_only_to_its_leader_and_with_its_whole_log() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    let leader = cluster.leader.node();
    let last = cluster.leader.applied(R1).unwrap();
    let right = RangeHeartbeat { range: R1, term: cluster.term, acknowledged: Some(last), applied: last };
    let exception = |from, part| {
        let reply = cluster.followers[0].receive_heartbeat(from, &NodeHeartbeat { ranges: vec![part] });
        reply.exceptions.into_values().next()
    };
    assert_eq!(exception(leader, right), None);
    assert_eq!(exception(leader, RangeHeartbeat { applied: last + 1, ..right }), Some(Verdict::Outdated));
    assert_eq!(exception(cluster.followers[1].node(), right), Some(Verdict::Refused));
    for wrong in [
        RangeHeartbeat { term: right.term - 1, ..right },
        RangeHeartbeat { term: right.term + 1, ..right },
        RangeHeartbeat { acknowledged: Some(last + 1), ..right },
        RangeHeartbeat { acknowledged: None, ..right },
        RangeHeartbeat { range: GroupId(99), ..right },
    ] {
        assert_eq!(exception(leader, wrong), Some(Verdict::Refused), "{wrong:?}");
    }
    cluster.followers[0].quarantine_all().await.unwrap();
    assert_eq!(exception(leader, right), Some(Verdict::Refused));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn lp2_a_follower_keeps_its_promise() {
    for (bugs, votes) in [(Bugs::default(), false), (Bugs::planted(Bug::VoteDespitePromise), true)] {
        let cluster = Cluster::start(1, bugs).await;
        assert_eq!(cluster.votes(&cluster.followers[0]).await, votes);
        cluster.network.shutdown().await;
    }
}

/// One follower has not heard the leader for long, and would vote for the other.
#[tokio::test(start_paused = true)]
async fn lp2_an_election_that_openraft_has_begun_fails_during_a_promise() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    cluster.network.block_range(cluster.followers[1].node(), R1);
    cluster.read_for(2).await;
    cluster.network.cut(cluster.leader.node());
    cluster.network.unblock_range();
    cluster.followers[0].replica(R1).unwrap().group().elect_without_pre_vote().await;
    tokio::time::sleep(Config::default().lease / 2).await;
    cluster.leader.send(R1, get("k")).await.unwrap();
    assert!(cluster.followers.iter().all(|store| !store.is_leading(R1)));
    cluster.network.increment().await;
    cluster.network.shutdown().await;
}

/// The candidacy replaces the stored vote for the leader.
#[tokio::test(start_paused = true)]
async fn lp2_a_promise_survives_a_candidacy_and_a_restart() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    let follower = &cluster.followers[0];
    let node = follower.node();
    cluster.network.cut(node);
    follower.replica(R1).unwrap().group().elect_without_pre_vote().await;
    tokio::time::sleep(Duration::from_millis(10)).await;
    follower.shutdown().await;
    cluster.network.forget(node);
    let disks = cluster.disks[node.0 as usize - 1].crashed(true);
    let restarted = cluster.network.open_as(cluster.network.setup(node), &disks).await;
    assert!(restarted.replica(R1).unwrap().group().has_own_vote());
    assert!(!granted(restarted.receive(R1, vote_request(cluster.term + 2, 9)).await.unwrap()));
    tokio::time::sleep(SECOND).await;
    assert!(granted(restarted.receive(R1, vote_request(cluster.term + 2, 9)).await.unwrap()));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn lp3_a_leader_does_not_vote_during_its_lease() {
    for (bugs, votes) in [(Bugs::default(), false), (Bugs::planted(Bug::LeaderGivesNoPromise), true)] {
        let cluster = Cluster::start(1, bugs).await;
        assert_eq!(cluster.votes(&cluster.leader).await, votes);
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn lp4_the_lease_runs_from_the_sending() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    let lease = Config::default().lease;
    // Each answer arrives in time to be counted, but its lease has ended.
    cluster.network.delay(lease * 46 / 100);
    tokio::time::sleep(lease).await;
    assert!(cluster.leader.is_leading(R1));
    let incarnation = cluster.leader.replica(R1).unwrap().incarnation().unwrap();
    for _ in 0..10 {
        assert!(!range::Proposer::lease_covers(&**incarnation.proposer(), base::Timestamp::ZERO));
        tokio::time::sleep(lease / 10).await;
    }
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_stopped_leader_is_replaced_although_its_node_runs() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    cluster.leader.replica(R1).unwrap().stop("it is damaged").await;
    tokio::time::sleep(SECOND).await;
    assert!(cluster.followers.iter().any(|store| store.is_leading(R1)));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn heartbeats_of_raft_renew_the_lease_after_a_refusal() {
    let cluster = Cluster::start(1, Bugs::default()).await;
    cluster.network.without_node_heartbeats(cluster.followers[0].node());
    cluster.network.cut(cluster.followers[1].node());
    cluster.read_for(3).await;
    increment(&cluster.leader).await.unwrap();
    cluster.network.shutdown().await;
}
