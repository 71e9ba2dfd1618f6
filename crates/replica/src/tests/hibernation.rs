//! Followers that stop their Raft instance while they are idle (H1 to H3).

use std::time::Duration;

use base::NodeId;

use super::three::{IDLE, TestNetwork};
use crate::planted::{Bug, Bugs};
use crate::raft::Leadership;
use crate::raft::testing::{granted, vote_request};
use crate::testing::{Disks, R1, Setup, count, get, increment, steps};
use crate::{Config, Store};

/// Shorter than the pause between two heartbeats, so that a range with reads hibernates too.
const AFTER: Duration = Duration::from_millis(30);

struct Cluster {
    network: TestNetwork,
    disks: Vec<Disks>,
}

fn hibernates(store: &Store) -> bool {
    store.replica(R1).unwrap().group().is_hibernating()
}

fn term(store: &Store) -> u64 {
    store.replica(R1).unwrap().incarnation().expect("it leads").term()
}

impl Cluster {
    async fn start(voters: u64, bugs: &Bugs) -> Cluster {
        let network = TestNetwork::default();
        let disks: Vec<Disks> = (0..voters).map(|_| Disks::default()).collect();
        for (node, disks) in (1..).zip(&disks) {
            let setup = network.setup(NodeId(node));
            let config = Config { hibernate_after: AFTER, ..setup.config.clone() };
            let setup = Setup { config, voters: (1..=voters).collect(), bugs: bugs.clone(), ..setup };
            network.open_as(setup, disks).await;
        }
        Cluster { network, disks }
    }

    /// Commits, and returns the leader.
    async fn leader(&self) -> Store {
        let (leader, _) = self.network.increment().await;
        self.network.all().into_iter().find(|(node, _)| *node == leader).unwrap().1
    }

    fn follower(&self, of: &Store) -> Store {
        self.network.all().into_iter().find(|(node, _)| *node != of.node()).unwrap().1
    }

    /// H3: followers only.
    fn hibernate(&self) -> bool {
        self.network
            .all()
            .iter()
            .all(|(_, store)| hibernates(store) != store.replica(R1).unwrap().is_leading())
    }

    async fn followers_hibernate(&self) {
        let begun = tokio::time::Instant::now();
        while !self.hibernate() {
            assert!(begun.elapsed() < Duration::from_secs(10), "a replica does not hibernate");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn assert_applied(&self, commits: u64) {
        for disks in &self.disks {
            assert_eq!((count(&disks.data), steps(&disks.data)), (commits, (1..=commits).collect()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn reads_leave_followers_hibernating_and_writes_continue_in_the_same_term() {
    for voters in [1, 3] {
        let cluster = Cluster::start(voters, &Bugs::default()).await;
        let leader = cluster.leader().await;
        let (first, mut commits) = (term(&leader), increment(&leader).await.unwrap());
        for round in 0..5 {
            cluster.followers_hibernate().await;
            // Only heartbeats renew the lease for so long.
            tokio::time::sleep(Config::default().lease * 3).await;
            leader.send(R1, get("k")).await.unwrap();
            assert!(cluster.hibernate());
            assert!(leader.behind(R1).is_empty());

            let begun = tokio::time::Instant::now();
            let done = futures::future::join_all((0..10).map(|_| increment(&leader))).await;
            let counts: Vec<u64> = done.into_iter().map(Result::unwrap).collect();
            assert_eq!(counts, (commits + 1..=commits + 10).collect::<Vec<_>>());
            assert!(begun.elapsed() < Duration::from_millis(30), "{:?}", begun.elapsed());
            commits += 10;
            // The next instance has more and more log to search.
            for _ in 0..round * 40 {
                commits = increment(&leader).await.unwrap();
            }
        }
        cluster.followers_hibernate().await;
        cluster.assert_applied(commits);
        assert_eq!((term(&leader), cluster.network.snapshots()), (first, 0));
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_a_truncated_log_sends_no_snapshots_to_hibernating_followers() {
    let cluster = Cluster::start(3, &Bugs::default()).await;
    let leader = cluster.leader().await;
    cluster.followers_hibernate().await;
    cluster.disks.iter().for_each(|disks| storage::Engine::sync(&disks.data).unwrap());
    let group = leader.replica(R1).unwrap().group().clone();
    assert!(group.truncate(true).await.unwrap().is_some_and(|purged| purged.index > 0));
    cluster.followers_hibernate().await;
    let commits = increment(&leader).await.unwrap();
    cluster.followers_hibernate().await;
    cluster.assert_applied(commits);
    assert_eq!(cluster.network.snapshots(), 0);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_hibernating_follower_gets_the_entries_that_it_has_missed() {
    let cluster = Cluster::start(3, &Bugs::default()).await;
    let leader = cluster.leader().await;
    cluster.followers_hibernate().await;
    cluster.network.block_range(cluster.follower(&leader).node(), R1);
    let commits = increment(&leader).await.unwrap();
    tokio::time::sleep(Duration::from_secs(20)).await;
    cluster.network.heal();
    tokio::time::sleep(Duration::from_secs(5)).await;
    cluster.followers_hibernate().await;
    cluster.assert_applied(commits);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_hibernating_range_replaces_a_lost_leader_and_transfers_its_leadership() {
    let cluster = Cluster::start(3, &Bugs::default()).await;
    let old = cluster.leader().await;
    cluster.followers_hibernate().await;
    cluster.network.cut(old.node());
    let begun = tokio::time::Instant::now();
    let new = cluster.leader().await;
    assert!(begun.elapsed() < Duration::from_millis(1_500), "{:?}", begun.elapsed());
    assert!(old.send(R1, get("k")).await.is_err());

    cluster.network.heal();
    tokio::time::sleep(Duration::from_secs(5)).await;
    cluster.followers_hibernate().await;
    assert!(!old.replica(R1).unwrap().is_leading());
    let begun = tokio::time::Instant::now();
    new.transfer_leaderships(|_| Some(old.node())).await;
    assert_eq!(cluster.leader().await.node(), old.node());
    assert!(begun.elapsed() < Duration::from_millis(100), "{:?}", begun.elapsed());
    cluster.followers_hibernate().await;
    cluster.assert_applied(3);
    cluster.network.shutdown().await;
}

/// openraft counts the start of an instance as a heartbeat.
#[tokio::test(start_paused = true)]
async fn a_follower_that_wakes_knows_its_leader_and_makes_no_new_promise() {
    let cluster = Cluster::start(3, &Bugs::default()).await;
    let leader = cluster.leader().await;
    tokio::time::sleep(IDLE).await;
    cluster.followers_hibernate().await;
    let follower = cluster.follower(&leader).replica(R1).unwrap();
    cluster.network.block_range(leader.node(), R1);
    tokio::time::sleep(Config::default().lease * 11 / 10).await;
    assert!(follower.group().is_hibernating());
    let _awake = follower.group().stay_awake().await;
    assert_eq!(follower.group().leadership(), Leadership::Elsewhere(Some(leader.node())));
    let asked = vote_request(term(&leader) + 1, 9);
    assert!(granted(follower.group().receive(asked).await.unwrap()));
    cluster.network.shutdown().await;
}

/// An answer takes much longer than an idle replica needs to hibernate.
#[tokio::test(start_paused = true)]
async fn a_replica_does_not_hibernate_while_it_waits_for_votes() {
    let cluster = Cluster::start(3, &Bugs::default()).await;
    let old = cluster.leader().await;
    cluster.followers_hibernate().await;
    cluster.network.delay(AFTER * 3);
    cluster.network.cut(old.node());
    let begun = tokio::time::Instant::now();
    cluster.leader().await;
    assert!(begun.elapsed() < Duration::from_secs(3), "{:?}", begun.elapsed());
    cluster.network.shutdown().await;
}

/// Whether the leader stays the only one while its lease lasts, although it loses its followers and they stand at once.
async fn keeps_its_promise(bugs: Bugs, has_node_heartbeats: bool) -> bool {
    let cluster = Cluster::start(3, &bugs).await;
    if !has_node_heartbeats {
        (1..=3).for_each(|node| cluster.network.without_node_heartbeats(NodeId(node)));
    }
    let leader = cluster.leader().await;
    cluster.followers_hibernate().await;
    tokio::time::sleep(Config::default().lease * 2).await;
    cluster.network.cut(leader.node());
    let mut is_alone = true;
    while leader.send(R1, get("k")).await.is_ok() {
        for (_, other) in cluster.network.all() {
            is_alone &= !other.replica(R1).unwrap().is_leading();
        }
        cluster.follower(&leader).replica(R1).unwrap().group().elect().await.unwrap();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.network.shutdown().await;
    is_alone
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_binds_a_hibernating_follower() {
    assert!(keeps_its_promise(Bugs::default(), true).await);
    assert!(keeps_its_promise(Bugs::default(), false).await);
    assert!(!keeps_its_promise(Bugs::planted(Bug::VoteAfterHibernation), false).await);
}
