//! Pipelined appends and commit notices (AP1 to AP4), on three nodes that are far apart.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use base::{GroupId, NodeId};
use proto::BoxFuture;
use tokio::time::{Instant, sleep};

use super::three::{TestNetwork, refuse_all};
use crate::planted::{Bug, Bugs};
use crate::raft::{Message, MessageKind, Reply, Transport, TransportError};
use crate::testing::{Disks, R1, Setup, count, increment};
use crate::{Closed, NodeHeartbeat, NodeHeartbeatReply, Store};

const ROUND_TRIP: Duration = Duration::from_millis(60);

/// How the links behave, and what they have carried.
#[derive(Default)]
struct Links {
    /// Each third append is late, so that the next ones overtake it.
    reorder: bool,
    appends: AtomicU64,
    /// Pipelined appends that a follower has refused.
    refused: AtomicU64,
    /// Messages that say that a follower has lost its log.
    verdicts: AtomicU64,
    notices: AtomicU64,
}

struct Observed(Arc<dyn Transport>, Arc<Links>);

impl Transport for Observed {
    fn call(
        &self,
        to: NodeId,
        group: GroupId,
        message: Message,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, TransportError>> {
        let links = self.1.clone();
        let is_append = message.kind() == MessageKind::Append;
        let is_pipelined = message.is_pipelined();
        let is_late = is_append && links.appends.fetch_add(1, Relaxed) % 3 == 1 && links.reorder;
        links.verdicts.fetch_add(u64::from(message.says_log_lost()), Relaxed);
        let calling = self.0.call(to, group, message, within);
        Box::pin(async move {
            if is_late {
                sleep(ROUND_TRIP / 3).await;
            }
            let reply = calling.await?;
            links.refused.fetch_add(u64::from(is_pipelined && reply.is_conflict()), Relaxed);
            Ok(reply)
        })
    }

    fn round_trip(&self, to: NodeId) -> Option<Duration> {
        self.0.round_trip(to)
    }

    fn tell_committed(&self, to: NodeId, notices: Vec<(GroupId, Message)>) {
        self.1.notices.fetch_add(1, Relaxed);
        self.0.tell_committed(to, notices);
    }

    fn node_heartbeat(
        &self,
        _: NodeId,
        heartbeat: NodeHeartbeat,
    ) -> BoxFuture<'static, Option<NodeHeartbeatReply>> {
        refuse_all(&heartbeat)
    }

    fn tell_closed(&self, to: NodeId, closed: Vec<Closed>) {
        self.0.tell_closed(to, closed);
    }
}

struct Cluster {
    network: TestNetwork,
    disks: Vec<Disks>,
    links: Arc<Links>,
    leader: Store,
}

impl Cluster {
    async fn start(links: Links, bugs: Bugs) -> Cluster {
        let network = TestNetwork::default();
        let links = Arc::new(links);
        let disks: Vec<Disks> = (0..3).map(|_| Disks::default()).collect();
        let mut stores = Vec::new();
        for (node, disks) in (1..).zip(&disks) {
            let setup = network.setup(NodeId(node));
            let transport: Arc<dyn Transport> =
                Arc::new(Observed(setup.transport.clone().unwrap(), links.clone()));
            stores.push(
                network
                    .open_as(Setup { transport: Some(transport), bugs: bugs.clone(), ..setup }, disks)
                    .await,
            );
        }
        let (leader, _) = network.increment().await;
        network.delay(ROUND_TRIP / 2 - Duration::from_millis(1));
        sleep(ROUND_TRIP * 5).await;
        Cluster { network, disks, links, leader: stores.swap_remove(leader.0 as usize - 1) }
    }

    /// Begins a write each millisecond. Returns the round trips that those took which succeeded, sorted.
    async fn write(&self, writes: u64) -> Vec<f64> {
        let writing = (0..writes).map(|i| async move {
            sleep(Duration::from_millis(i)).await;
            let begun = Instant::now();
            tokio::time::timeout(ROUND_TRIP * 50, increment(&self.leader)).await.ok()?.ok()?;
            Some(begun.elapsed().div_duration_f64(ROUND_TRIP))
        });
        let mut round_trips: Vec<f64> =
            futures::future::join_all(writing).await.into_iter().flatten().collect();
        round_trips.sort_by(f64::total_cmp);
        round_trips
    }

    fn applied(&self) -> Vec<u64> {
        self.disks.iter().map(|disks| count(&disks.data)).collect()
    }
}

async fn run(links: Links, bugs: Bugs) -> (Vec<f64>, Arc<Links>) {
    let cluster = Cluster::start(links, bugs).await;
    let round_trips = cluster.write(300).await;
    cluster.network.shutdown().await;
    (round_trips, cluster.links)
}

#[tokio::test(start_paused = true)]
async fn a_write_beside_others_takes_one_round_trip() {
    let (round_trips, links) = run(Links::default(), Bugs::default()).await;
    println!("round trips: median {}, most {:?}", round_trips[150], round_trips.last());
    assert_eq!(round_trips.len(), 300);
    assert!(round_trips[0] >= 1.0 && round_trips[299] <= 1.15, "{round_trips:?}");
    assert!(links.appends.load(Relaxed) < 200, "writes still share entries");
    let (round_trips, _) = run(Links::default(), Bugs::planted(Bug::AcknowledgeInFlight)).await;
    assert!(round_trips[0] < 1.0, "AP1: a write was committed before a follower could answer");
}

#[tokio::test(start_paused = true)]
async fn an_append_that_overtakes_another_waits_and_condemns_no_follower() {
    let outcome = |bugs: Bugs| async move {
        let (round_trips, links) = run(Links { reorder: true, ..Links::default() }, bugs).await;
        (round_trips.len(), links.refused.load(Relaxed) > 0, links.verdicts.load(Relaxed) > 0)
    };
    assert_eq!(outcome(Bugs::default()).await, (300, false, false));
    assert_eq!(
        outcome(Bugs::planted(Bug::AppendOutOfOrder)).await,
        (300, true, false),
        "AP3 does not need AP2"
    );
    assert!(outcome(Bugs::planted(Bug::CondemnOvertakenAppend)).await.2);
}

#[tokio::test(start_paused = true)]
async fn followers_learn_of_the_last_commit_without_a_heartbeat() {
    let cluster = Cluster::start(Links::default(), Bugs::default()).await;
    let before = cluster.links.notices.load(Relaxed);
    cluster.leader.replica(R1).unwrap().group().allow_heartbeats(false);
    assert_eq!(cluster.write(20).await.len(), 20);
    sleep(ROUND_TRIP * 3).await;
    assert_eq!(cluster.applied(), [21; 3]);
    assert_eq!(cluster.links.notices.load(Relaxed) - before, 2);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_catches_up_after_appends_in_flight_were_lost() {
    let cluster = Cluster::start(Links { reorder: true, ..Links::default() }, Bugs::default()).await;
    let follower = NodeId(cluster.leader.node().0 % 3 + 1);
    let losing = async {
        for _ in 0..3 {
            sleep(ROUND_TRIP * 2).await;
            cluster.network.block_range(follower, R1);
            sleep(ROUND_TRIP / 6).await;
            cluster.network.unblock_range();
        }
    };
    assert_eq!(tokio::join!(cluster.write(400), losing).0.len(), 400);
    sleep(ROUND_TRIP * 30).await;
    assert_eq!(cluster.applied(), [401; 3]);
    assert_eq!(cluster.links.verdicts.load(Relaxed), 0);
    cluster.network.shutdown().await;
}
