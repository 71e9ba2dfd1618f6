//! Leadership transfers and other steps of a leader during which its state changes.

use std::collections::BTreeSet;
use std::time::Duration;

use base::{Key, NodeId, ProcessId};
use proto::{ReadLeaseRequest, Request, Response};
use tokio::task::JoinHandle;

use super::removal::{quiescent, set_voters, until};
use super::split::{Cluster, NODES};
use crate::planted::Bugs;
use crate::quiescence::Beat;
use crate::raft::Leadership;
use crate::replica::Status;
use crate::testing::{R1, commit};
use crate::{Config, Store};

/// The target begins a new term and fails. The old leader is elected again at about the time at which it repeats the
/// transfer.
#[tokio::test(start_paused = true)]
async fn a_transfer_that_is_repeated_does_not_stop_a_later_term() {
    let repeated_after = Config::default().lease / 2;
    for early in (0..200).step_by(10) {
        let cluster = Cluster::start(Bugs::default()).await;
        let (leader, _) = cluster.send(R1, commit(&["a"])).await;
        let target = NODES.into_iter().find(|node| *node != leader).expect("a follower");
        let store = cluster.store(leader);
        let replica = store.replica(R1).expect("a replica");
        let Leadership::Here(term) = replica.group().leadership() else { panic!("it leads") };
        cluster.network.block_range(target, R1);
        cluster.network.delay(Duration::from_millis(15));
        let failing = async {
            tokio::time::sleep(repeated_after - Duration::from_millis(early)).await;
            for node in NODES.into_iter().filter(|node| *node != target) {
                cluster
                    .store(node)
                    .receive(R1, crate::raft::testing::vote_in_transfer(target, term + 1))
                    .await;
            }
        };
        tokio::join!(store.transfer_leadership(R1, target), failing);
        let writing = tokio::time::timeout(Duration::from_secs(10), cluster.send(R1, commit(&["b"])));
        assert!(writing.await.is_ok(), "{early} ms");
        cluster.network.shutdown().await;
    }
}

/// The leader, the target, and a transfer that waits for the end of a read lease.
async fn waiting_transfer(cluster: &Cluster) -> (Store, NodeId, JoinHandle<()>) {
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let target = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    let store = cluster.store(leader);
    let request = ReadLeaseRequest { key: Key::from(&b"a"[..]), holder: target, process: ProcessId(1) };
    let granted = store.send(R1, Request::ReadLease(request)).await;
    assert!(matches!(granted, Ok(Response::ReadLease(Some(_)))), "{granted:?}");
    let mut transfer = tokio::spawn(store.replica(R1).expect("a replica").transfer_leadership(target));
    assert!(tokio::time::timeout(Duration::from_millis(1), &mut transfer).await.is_err());
    (store, target, transfer)
}

#[tokio::test(start_paused = true)]
async fn a_transfer_that_has_waited_does_not_end_a_later_incarnation() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (store, target, transfer) = waiting_transfer(&cluster).await;
    let replica = store.replica(R1).expect("a replica");
    let term = || replica.incarnation().map(|incarnation| incarnation.term());
    let first = term().expect("it leads");
    for node in NODES.into_iter().filter(|node| *node != target) {
        let voter = cluster.store(node).replica(R1).expect("a replica");
        voter.group().step_down(first, target).await.expect("it runs");
    }
    until("it leads again", || term() > Some(first)).await;
    let second = term();
    assert!(!transfer.is_finished());
    let ended = tokio::time::timeout(Duration::from_secs(10), transfer).await;
    assert_eq!((ended.is_ok(), term()), (true, second));
    assert_eq!(cluster.send(R1, commit(&["b"])).await.0, store.node());
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_transfer_that_has_waited_does_not_open_a_closed_replica() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (store, _, transfer) = waiting_transfer(&cluster).await;
    let replica = store.replica(R1).expect("a replica");
    replica.stop("it is in quarantine").await;
    assert!(tokio::time::timeout(Duration::from_secs(10), transfer).await.is_ok());
    assert!(matches!(*replica.status().borrow(), Status::Closed(_)));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn of_two_transfers_at_once_one_takes_effect() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (store, target, first) = waiting_transfer(&cluster).await;
    let term = |store: &Store| store.replica(R1)?.incarnation().map(|incarnation| incarnation.term());
    let before = term(&store).expect("it leads");
    let third = NODES.into_iter().find(|node| ![store.node(), target].contains(node)).expect("a follower");
    store.replica(R1).expect("a replica").transfer_leadership(third).await;
    first.await.expect("it ends");
    let (leader, _) = cluster.send(R1, commit(&["b"])).await;
    assert_eq!((term(&store), term(&cluster.store(leader))), (None, Some(before + 1)));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_request_keeps_the_heartbeats_of_a_range_that_becomes_quiescent() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let replica = cluster.store(leader).replica(R1).expect("a replica");
    assert!((0..100).any(|_| replica.due() == Some(Beat::BecomesQuiescent)));
    cluster.send(R1, commit(&["b"])).await;
    replica.beat(Beat::BecomesQuiescent).await;
    assert_eq!((replica.is_quiescent(), replica.is_ticking()), (false, true));
    cluster.network.shutdown().await;
}

/// A drain gave up on its transfers after a timeout, and the old leader went on with heartbeats but served nothing.
#[tokio::test(start_paused = true)]
async fn a_transfer_goes_on_when_its_caller_stops_waiting() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let target = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    let store = cluster.store(leader);
    cluster.network.delay(Duration::from_millis(15));
    let transferring =
        tokio::time::timeout(Duration::from_millis(5), store.transfer_leaderships(|_| Some(target)));
    assert!(transferring.await.is_err());
    assert!(!store.is_leading(R1));
    let writing = tokio::time::timeout(Duration::from_secs(10), cluster.send(R1, commit(&["b"])));
    assert_eq!(writing.await.expect("the range has a leaseholder again").0, target);
    cluster.network.shutdown().await;
}

/// No follower takes over. As long as the old leader leads in Raft, it cannot stand for election itself.
#[tokio::test(start_paused = true)]
async fn a_leader_steps_down_if_no_follower_notices_its_transfer() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, target, _) = quiescent(&cluster, R1).await;
    let lease = Config::default().lease;
    cluster.network.block_range(leader.node(), R1);
    let transfer = tokio::time::timeout(lease * 10, leader.transfer_leadership(R1, target.node()));
    assert!(transfer.await.is_err() && !leader.is_leading(R1));
    let leadership = leader.replica(R1).expect("a replica").group().leadership();
    assert_eq!(leadership, Leadership::Elsewhere(None));
    cluster.network.heal();
    let writing = tokio::time::timeout(lease * 5, cluster.send(R1, commit(&["b"])));
    assert!(writing.await.is_ok());
    cluster.network.shutdown().await;
}

/// Its descriptor still lists it as a learner.
#[tokio::test(start_paused = true)]
async fn a_leader_that_a_joint_configuration_has_elected_completes_the_change() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let new = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    let others: Vec<NodeId> = NODES.into_iter().filter(|node| *node != new).collect();
    set_voters(&cluster, R1, &others).await;
    let (all, old, store) = (BTreeSet::from(NODES), cluster.store(leader), cluster.store(new));
    let replica = old.replica(R1).expect("a replica");
    tokio::select! {
        biased;
        () = async {
            while !replica.group().all_voters().contains(&new) {
                tokio::time::sleep(Duration::from_micros(100)).await;
            }
        } => {}
        changed = old.change_voters(R1, &all) => panic!("there was no joint configuration: {changed:?}"),
    }
    old.transfer_leadership(R1, new).await;
    until("the new voter leads", || store.is_leading(R1)).await;
    assert_eq!(store.led_range(R1).expect("a descriptor").expect("it leads").voters().count(), 2);
    assert_eq!(store.change_voters(R1, &all).await, Ok(()));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_does_not_remove_itself() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let others: BTreeSet<NodeId> = NODES.into_iter().filter(|node| *node != leader).collect();
    let store = cluster.store(leader);
    assert!(store.change_voters(R1, &others).await.is_err());
    assert_eq!(store.replica(R1).expect("a replica").group().voters(), [BTreeSet::from(NODES)]);
    cluster.network.shutdown().await;
}
