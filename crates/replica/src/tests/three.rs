//! Three voters in one process: elections, isolated leaders, crashes, snapshots, leadership transfers and closed
//! timestamps.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, NodeId};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, Response};

use crate::election_timer::QUIESCENT_MAX;
use crate::node_heartbeat::{NodeHeartbeat, NodeHeartbeatReply, Verdict};
use crate::planted::{Bug, Bugs};
use crate::raft::{Message, Reply, Transport, TransportError};
use crate::testing::{Disks, R1, Setup, commit, count, increment, steps};
use crate::{Closed, Config, Store};

/// A network of direct calls between stores. Nodes can be isolated.
#[derive(Clone, Default)]
pub(super) struct TestNetwork(Arc<Mutex<Net>>);

#[derive(Default)]
struct Net {
    stores: Vec<(NodeId, Store)>,
    cut: BTreeSet<NodeId>,
    /// All messages from and to one node's replica of one range are lost.
    blocked: Option<(NodeId, GroupId)>,
    /// All requests to this node are lost. It still receives replies.
    no_requests: Option<NodeId>,
    /// The delay of each message, in addition to a millisecond.
    delay: Duration,
    /// These nodes refuse heartbeats between nodes.
    without_node_heartbeats: BTreeSet<NodeId>,
    /// Messages sent.
    sent: u64,
    /// Their size.
    sent_bytes: usize,
    /// Complete snapshots that have arrived.
    snapshots: u64,
    /// Whether all snapshots are lost.
    no_snapshots: bool,
    /// The pre-vote requests in flight, by candidate and range, and the greatest number of them from one node.
    standing: BTreeSet<(NodeId, GroupId)>,
    standing_max: usize,
}

struct From {
    node: NodeId,
    network: TestNetwork,
}

impl Transport for From {
    fn round_trip(&self, _: NodeId) -> Option<Duration> {
        Some((self.network.0.lock().delay + Duration::from_millis(1)) * 2)
    }

    fn tell_committed(&self, to: NodeId, notices: Vec<(GroupId, Message)>) {
        for (range, notice) in notices {
            tokio::spawn(self.call(to, range, notice, Duration::from_secs(1)));
        }
    }

    fn call(
        &self,
        to: NodeId,
        group: GroupId,
        message: Message,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, TransportError>> {
        let (from, network) = (self.node, self.network.clone());
        let standing = message.pre_vote_for().map(|_| network.stands(from, group));
        Box::pin(async move {
            let _standing = standing;
            let lost = |why: &str| TransportError { node: to, why: why.to_owned() };
            let (blocked, delay) = {
                let mut net = network.0.lock();
                net.sent += 1;
                if message.snapshot_of().is_some() {
                    if net.no_snapshots {
                        return Err(lost("no snapshots"));
                    }
                    net.snapshots += 1;
                }
                // A node has no connection to itself.
                if net.no_requests == Some(to) || from == to {
                    return Err(lost("requests are lost"));
                }
                (net.blocked, net.delay + Duration::from_millis(1))
            };
            if blocked.is_some_and(|(node, of)| of == group && (node == from || node == to)) {
                return Err(lost("blocked"));
            }
            let store = network.reach(from, to).ok_or_else(|| lost("unreachable"))?;
            let encoded = message.encode();
            network.0.lock().sent_bytes += encoded.len();
            let message = Message::decode(&encoded).expect("a message can be decoded");
            let there_and_back = async {
                tokio::time::sleep(delay).await;
                let reply = store.receive(group, message).await;
                tokio::time::sleep(delay).await;
                reply
            };
            let reply = tokio::time::timeout(within, there_and_back).await;
            // If a node was isolated meanwhile, the reply is lost.
            network.reach(to, from).ok_or_else(|| lost("unreachable"))?;
            let reply = reply.ok().flatten().ok_or_else(|| lost("no answer"))?;
            Ok(Reply::decode(&reply.encode()).expect("a reply can be decoded"))
        })
    }

    fn node_heartbeat(
        &self,
        to: NodeId,
        mut heartbeat: NodeHeartbeat,
    ) -> BoxFuture<'static, Option<NodeHeartbeatReply>> {
        let (from, network) = (self.node, self.network.clone());
        let mut net = self.network.0.lock();
        if net.without_node_heartbeats.contains(&to) {
            return refuse_all(&heartbeat);
        }
        net.sent += 1;
        let is_lost = net.no_requests == Some(to);
        let delay = net.delay + Duration::from_millis(1);
        let blocked = net.blocked.filter(|(node, _)| [from, to].contains(node)).map(|(_, range)| range);
        heartbeat.ranges.retain(|part| Some(part.range) != blocked);
        Box::pin(async move {
            let store = network.reach(from, to).filter(|_| !is_lost)?;
            tokio::time::sleep(delay).await;
            let mut reply = store.receive_heartbeat(from, &heartbeat);
            reply.exceptions.extend(blocked.map(|range| (range, Verdict::Refused)));
            tokio::time::sleep(delay).await;
            network.reach(to, from).map(|_| reply)
        })
    }

    fn tell_closed(&self, to: NodeId, closed: Vec<Closed>) {
        if let Some(store) = self.network.reach(self.node, to) {
            store.learn_closed(&closed);
        }
    }
}

/// The reply that makes the leaders send heartbeats of Raft at once.
pub(super) fn refuse_all(heartbeat: &NodeHeartbeat) -> BoxFuture<'static, Option<NodeHeartbeatReply>> {
    let exceptions = heartbeat.ranges.iter().map(|part| (part.range, Verdict::Refused)).collect();
    Box::pin(async move { Some(NodeHeartbeatReply { exceptions }) })
}

/// A node asks for votes until this is dropped.
struct Standing(TestNetwork, NodeId, GroupId);

impl Drop for Standing {
    fn drop(&mut self) {
        self.0.0.lock().standing.remove(&(self.1, self.2));
    }
}

impl TestNetwork {
    fn stands(&self, node: NodeId, group: GroupId) -> Standing {
        let net = &mut *self.0.lock();
        net.standing.insert((node, group));
        let now = net.standing.iter().filter(|(candidate, _)| *candidate == node).count();
        net.standing_max = net.standing_max.max(now);
        Standing(self.clone(), node, group)
    }

    /// The greatest number of ranges for which one node stood for election at once, since the last call.
    pub(super) fn take_standing_max(&self) -> usize {
        std::mem::take(&mut self.0.lock().standing_max)
    }

    /// Messages sent so far.
    pub(super) fn sent(&self) -> u64 {
        self.0.lock().sent
    }

    /// Complete snapshots that have arrived so far.
    pub(super) fn snapshots(&self) -> u64 {
        self.0.lock().snapshots
    }

    /// Whether snapshots are lost from now on.
    pub(super) fn lose_snapshots(&self, lose: bool) {
        self.0.lock().no_snapshots = lose;
    }

    /// Delays each message from now on, in addition to a millisecond.
    pub(super) fn delay(&self, delay: Duration) {
        self.0.lock().delay = delay;
    }

    /// From now on this node gets only heartbeats of Raft.
    pub(super) fn without_node_heartbeats(&self, node: NodeId) {
        self.0.lock().without_node_heartbeats.insert(node);
    }

    fn reach(&self, from: NodeId, to: NodeId) -> Option<Store> {
        let net = self.0.lock();
        if net.cut.contains(&from) || net.cut.contains(&to) {
            return None;
        }
        net.stores.iter().find(|(id, _)| *id == to).map(|(_, store)| store.clone())
    }

    /// Isolates a node. The other nodes notice it.
    pub(super) fn cut(&self, node: NodeId) {
        self.0.lock().cut.insert(node);
        self.all().iter().for_each(|(_, store)| store.lost(node));
    }

    /// Reconnects a node. All nodes notice it.
    async fn reconnect(&self, node: NodeId) {
        self.0.lock().cut.remove(&node);
        let all = self.all();
        for (other, store) in &all {
            for (found, _) in
                all.iter().filter(|(found, _)| found != other && [*found, *other].contains(&node))
            {
                store.found(*found).await;
            }
        }
    }

    pub(super) fn heal(&self) {
        let mut net = self.0.lock();
        net.cut.clear();
        net.blocked = None;
        net.no_requests = None;
    }

    pub(super) fn block_range(&self, node: NodeId, group: GroupId) {
        self.0.lock().blocked = Some((node, group));
    }

    pub(super) fn unblock_range(&self) {
        self.0.lock().blocked = None;
    }

    pub(super) fn setup(&self, node: NodeId) -> Setup {
        let transport: Arc<dyn Transport> = Arc::new(From { node, network: self.clone() });
        let config = Config { leaseholder_wait_max: Duration::from_millis(200), ..Config::default() };
        Setup { node, voters: vec![1, 2, 3], transport: Some(transport), config, ..Setup::default() }
    }

    async fn open(&self, node: NodeId, disks: &Disks) -> Store {
        self.open_as(self.setup(node), disks).await
    }

    pub(super) async fn open_as(&self, setup: Setup, disks: &Disks) -> Store {
        let node = setup.node;
        let store = setup.open(disks).await;
        self.0.lock().stores.push((node, store.clone()));
        store
    }

    pub(super) fn forget(&self, node: NodeId) {
        self.0.lock().stores.retain(|(id, _)| *id != node);
    }

    pub(super) fn all(&self) -> Vec<(NodeId, Store)> {
        let net = self.0.lock();
        net.stores.iter().filter(|(id, _)| !net.cut.contains(id)).cloned().collect()
    }

    /// Commits at the leader. Retries until there is one.
    pub(super) async fn increment(&self) -> (NodeId, u64) {
        for _ in 0..1000 {
            for (node, store) in self.all() {
                match increment(&store).await {
                    Ok(n) => return (node, n),
                    Err(KvError::NotLeader { .. } | KvError::Unavailable { .. } | KvError::Unknown(_)) => {}
                    Err(e) => panic!("{e}"),
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        for (node, store) in self.all() {
            eprintln!("{node}: {}", store.replica(R1).unwrap().group().describe());
        }
        panic!("there is no leader");
    }

    pub(super) async fn shutdown(&self) {
        let stores = std::mem::take(&mut self.0.lock().stores);
        for (_, store) in stores {
            store.shutdown().await;
        }
    }
}

struct Cluster {
    network: TestNetwork,
    disks: Vec<Disks>,
}

impl Cluster {
    async fn start() -> Cluster {
        Cluster::start_with(&Bugs::default()).await
    }

    async fn start_with(bugs: &Bugs) -> Cluster {
        let network = TestNetwork::default();
        let disks: Vec<Disks> = (0..3).map(|_| Disks::default()).collect();
        for (i, disks) in disks.iter().enumerate() {
            let setup = Setup { bugs: bugs.clone(), ..network.setup(NodeId(i as u64 + 1)) };
            network.open_as(setup, disks).await;
        }
        Cluster { network, disks }
    }

    /// Waits until every replica has applied the same commits, and checks that they are complete.
    async fn converge(&self, at_least: u64) {
        let (_, last) = self.network.increment().await;
        assert!(last > at_least, "{at_least} commits were acknowledged, {} were recovered", last - 1);
        for _ in 0..400 {
            if self.disks.iter().all(|d| count(&d.data) >= last) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
        for disks in &self.disks {
            assert_eq!(count(&disks.data), last);
            assert_eq!(steps(&disks.data), (1..=last).collect::<Vec<_>>());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn three_voters_elect_a_leader_and_apply_the_same() {
    let cluster = Cluster::start().await;
    let mut last = 0;
    for _ in 0..20 {
        last = cluster.network.increment().await.1;
    }
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

/// A commit with one large value.
async fn commit_large(store: &Store) {
    let proto::Request::Commit(mut large) = commit(&["large"]) else { unreachable!() };
    large.writes[0].value = Some(vec![7; 100_000].into());
    store.send(R1, proto::Request::Commit(large)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_sends_only_the_entries_that_a_follower_lacks() {
    let cluster = Cluster::start().await;
    let (old, _) = cluster.network.increment().await;
    let store = |node: NodeId| cluster.network.all().into_iter().find(|(id, _)| *id == node).unwrap().1;
    let (new, late) = (NodeId(old.0 % 3 + 1), NodeId((old.0 + 1) % 3 + 1));
    for _ in 0..100 {
        commit_large(&store(old)).await;
    }
    cluster.converge(100).await;
    let before = cluster.network.0.lock().sent_bytes;
    store(old).transfer_leaderships(|_| Some(new)).await;
    cluster.converge(101).await;
    let sent = cluster.network.0.lock().sent_bytes - before;
    assert!(sent < 100_000, "{sent} bytes");

    // This one lacks more than one message can take.
    cluster.network.block_range(late, R1);
    for _ in 0..50 {
        commit_large(&store(new)).await;
    }
    store(new).transfer_leaderships(|_| Some(old)).await;
    cluster.network.heal();
    cluster.converge(150).await;
    cluster.network.shutdown().await;
}

/// Nodes on two continents: a reply takes longer than the time between two heartbeats.
#[tokio::test(start_paused = true)]
async fn distant_nodes_are_slow_but_keep_serving() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.network.increment().await;
    let delay = Duration::from_millis(100);
    assert!(delay * 2 > Config::default().heartbeat_interval);
    cluster.network.0.lock().delay = delay;
    let store = cluster.network.all().into_iter().find(|(id, _)| *id == leader).unwrap().1;
    for _ in 0..20 {
        let begun = tokio::time::Instant::now();
        increment(&store).await.expect("it still leads");
        assert!(begun.elapsed() < delay * 5, "{:?}", begun.elapsed());
        // Only heartbeats for longer than a lease.
        tokio::time::sleep(Config::default().lease * 2).await;
        let read = store.send(R1, crate::testing::get("k")).await;
        assert!(read.is_ok(), "{read:?}");
    }
    // Votes take longer than the pause between two attempts to be elected.
    cluster.network.cut(leader);
    let begun = tokio::time::Instant::now();
    cluster.network.increment().await;
    assert!(begun.elapsed() < Duration::from_secs(3), "{:?}", begun.elapsed());
    cluster.network.shutdown().await;
}

/// The node has asked for votes without success for long, so it asks seldom.
#[tokio::test(start_paused = true)]
async fn an_isolated_node_gets_a_leader_as_soon_as_there_is_a_quorum() {
    let cluster = Cluster::start().await;
    for round in 0..5 {
        let (leader, _) = cluster.network.increment().await;
        let others = [1, 2, 3].map(NodeId).into_iter().filter(|node| *node != leader);
        let away = others.max().unwrap();
        cluster.network.cut(leader);
        cluster.network.cut(away);
        tokio::time::sleep(Duration::from_millis(7_300 + 450 * round)).await;
        cluster.network.reconnect(away).await;
        let begun = tokio::time::Instant::now();
        cluster.network.increment().await;
        let took = begun.elapsed().as_millis();
        assert!(took < 400, "{took} ms");
        cluster.network.reconnect(leader).await;
    }
    cluster.converge(5).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_isolated_leader_stops_serving_and_another_replica_takes_over() {
    let cluster = Cluster::start().await;
    let (old, n) = cluster.network.increment().await;
    let old_store = cluster.network.all().into_iter().find(|(id, _)| *id == old).unwrap().1;
    cluster.network.cut(old);
    // What it accepts now can never be committed. After its lease it accepts nothing.
    let hanging = tokio::spawn({
        let store = old_store.clone();
        async move { increment(&store).await }
    });
    tokio::time::sleep(Config::default().lease).await;
    let read = old_store.send(R1, crate::testing::get("k")).await;
    assert!(matches!(read, Err(KvError::Unavailable { .. } | KvError::NotLeader { .. })), "{read:?}");
    let mut last = n;
    for _ in 0..5 {
        let (node, n) = cluster.network.increment().await;
        assert_ne!(node, old);
        assert!(n > last);
        last = n;
    }
    cluster.network.heal();
    let answer = hanging.await.unwrap();
    assert!(matches!(answer, Err(KvError::Unknown(_) | KvError::Unavailable { .. })), "{answer:?}");
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn all_killed_at_once_lose_nothing_acknowledged() {
    let mut cluster = Cluster::start().await;
    let mut last = 0;
    for round in 0..5 {
        for _ in 0..=round {
            last = cluster.network.increment().await.1;
        }
        let after: Vec<Disks> = cluster.disks.iter().map(|d| d.crashed(round % 2 == 0)).collect();
        cluster.network.shutdown().await;
        cluster.disks = after;
        for (i, disks) in cluster.disks.iter().enumerate() {
            cluster.network.open(NodeId(i as u64 + 1), disks).await;
        }
    }
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_was_away_for_longer_than_the_log_gets_a_snapshot() {
    let mut cluster = Cluster::start().await;
    let (leader, mut last) = cluster.network.increment().await;
    let away = NodeId(if leader == NodeId(3) { 2 } else { 3 });
    let at = away.0 as usize - 1;
    let store = cluster.network.all().into_iter().find(|(id, _)| *id == away).unwrap().1;
    store.shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(false);
    for _ in 0..10 {
        last = cluster.network.increment().await.1;
    }
    for (_, store) in cluster.network.all() {
        let group = store.replica(R1).unwrap().group().clone();
        let applied = group.last_applied().unwrap();
        assert_eq!(group.purge(applied.index).await, Ok(Some(applied)));
    }
    cluster.network.open(away, &cluster.disks[at]).await;
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

/// Isolates both followers. Returns the leader's store, and the last acknowledged count.
async fn isolate_leader(cluster: &Cluster) -> (Store, u64) {
    let (leader, last) = cluster.network.increment().await;
    let store = cluster.network.all().into_iter().find(|(id, _)| *id == leader).unwrap().1;
    for id in 1..=3 {
        if NodeId(id) != leader {
            cluster.network.cut(NodeId(id));
        }
    }
    (store, last)
}

#[tokio::test(start_paused = true)]
async fn without_a_quorum_nothing_is_served_and_nothing_hangs() {
    let cluster = Cluster::start().await;
    let (store, last) = isolate_leader(&cluster).await;
    tokio::time::sleep(Config::default().lease * 2).await;
    let answer = tokio::time::timeout(Duration::from_secs(2), store.send(R1, commit(&[]))).await;
    let answer = answer.expect("no hang");
    assert!(matches!(answer, Err(KvError::Unavailable { .. } | KvError::NotLeader { .. })), "{answer:?}");
    cluster.network.heal();
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

/// Raft never answers a proposal that it accepted and cannot commit.
#[tokio::test(start_paused = true)]
async fn a_waiting_request_fails_when_the_quorum_is_lost() {
    let cluster = Cluster::start().await;
    let (store, last) = isolate_leader(&cluster).await;
    let begun = tokio::time::Instant::now();
    let soon = Duration::from_millis(1500);
    let followers = [1, 2, 3].map(NodeId).into_iter().filter(|node| *node != store.node());
    let followers: Vec<String> = followers.map(|node| node.to_string()).collect();
    let why = format!("has no quorum, since {} cannot be reached", followers.join(" and "));
    let answer = tokio::time::timeout(soon, store.send(R1, commit(&[]))).await;
    let unknown = KvError::Unknown(format!("range 1 {why}"));
    assert_eq!(answer.map(|answer| answer.map(drop)), Ok(Err(unknown)), "after {:?}", begun.elapsed());
    let answer = tokio::time::timeout(soon, store.send(R1, commit(&[]))).await;
    let unavailable = KvError::Unavailable { range: R1, why: format!("it {why}") };
    assert_eq!(answer.map(|answer| answer.map(drop)), Ok(Err(unavailable)));
    cluster.network.heal();
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_error_names_the_range_without_a_leaseholder() {
    const R2: GroupId = GroupId(2);
    let network = TestNetwork::default();
    network.block_range(NodeId(1), R2);
    for node in 1..=3 {
        let setup = Setup { ranges: 2, ..network.setup(NodeId(node)) };
        network.open_as(setup, &Disks::default()).await;
    }
    let (_, store) = network.all().swap_remove(0);
    let no_leaseholder = |within: &str| {
        let why = format!("no leaseholder was found within {within}");
        Err(KvError::Unavailable { range: R2, why })
    };
    assert_eq!(store.wait_until_writable(Duration::from_secs(5)).await, no_leaseholder("5.0 s"));
    assert_eq!(store.send(R2, commit(&[])).await.map(drop), no_leaseholder("0.2 s"));
    network.shutdown().await;
}

/// Long enough for an idle range to become quiescent.
pub(super) const IDLE: Duration = Duration::from_secs(10);

impl Cluster {
    fn term_at(&self, node: NodeId) -> u64 {
        let (_, store) = self.network.all().into_iter().find(|(id, _)| *id == node).expect("it is there");
        match store.replica(R1).expect("a replica").group().leadership() {
            crate::raft::Leadership::Here(term) => term,
            other => panic!("{node} does not lead: {other:?}"),
        }
    }

    /// Isolates the leader. Returns how long no write was possible.
    async fn gap_without(&self, leader: NodeId) -> Duration {
        let begun = tokio::time::Instant::now();
        self.network.cut(leader);
        let (node, _) = self.network.increment().await;
        assert_ne!(node, leader);
        begun.elapsed()
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_leader_is_replaced_soon_after_its_lease() {
    for busy in [true, false] {
        let cluster = Cluster::start().await;
        let (leader, last) = cluster.network.increment().await;
        if !busy {
            tokio::time::sleep(IDLE).await;
        }
        let gap = cluster.gap_without(leader).await;
        let Config { lease, .. } = Config::default();
        // A quiescent leader too may have sent a heartbeat just before.
        let most = lease + crate::testing::MAX_OFFSET + lease / 4;
        assert!(gap <= most, "no write was possible for {gap:?}, busy before: {busy}");
        cluster.network.heal();
        cluster.converge(last).await;
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_range_is_quiescent_and_keeps_its_leader() {
    let mut cluster = Cluster::start().await;
    let (leader, mut last) = cluster.network.increment().await;
    let term = cluster.term_at(leader);
    tokio::time::sleep(IDLE).await;
    let before = cluster.network.sent();
    tokio::time::sleep(IDLE * 6).await;
    let sent = cluster.network.sent() - before;
    // Two followers, about once a second each: there is no other quiescent range in the rotation.
    assert!((60..=130).contains(&sent), "{sent} messages in a minute");

    // A node that restarts does not replace the leader.
    let away = NodeId(leader.0 % 3 + 1);
    let at = away.0 as usize - 1;
    let (_, store) = cluster.network.all().into_iter().find(|(id, _)| *id == away).expect("it is there");
    store.shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(false);
    cluster.network.open(away, &cluster.disks[at]).await;
    tokio::time::sleep(IDLE).await;
    assert_eq!(cluster.term_at(leader), term);

    // The range serves the next request at once, without an error.
    let begun = tokio::time::Instant::now();
    let (_, store) = cluster.network.all().into_iter().find(|(id, _)| *id == leader).expect("it is there");
    last += 1;
    assert_eq!(increment(&store).await, Ok(last));
    assert!(begun.elapsed() < Duration::from_millis(50), "{:?}", begun.elapsed());
    cluster.converge(last).await;
    cluster.network.shutdown().await;
}

/// Transfers the leadership. Returns what the old leader then reads, which does not know the new leader yet, and how
/// long it took until the new one could write.
async fn after_transfer(bugs: Bugs) -> (Result<Response, KvError>, Duration) {
    let cluster = Cluster::start_with(&bugs).await;
    let (old, n) = cluster.network.increment().await;
    let target = NodeId(old.0 % 3 + 1);
    let store = |node| cluster.network.all().into_iter().find(|(id, _)| *id == node).expect("it is there").1;
    let (old_store, target_store) = (store(old), store(target));
    old_store.send(R1, crate::testing::get("k")).await.expect("it leads");
    let read_ts = crate::testing::now();
    cluster.network.0.lock().no_requests = Some(old);
    let begun = tokio::time::Instant::now();
    let source = old_store.clone();
    let transfer = tokio::spawn(async move { source.transfer_leaderships(|_| Some(target)).await });
    while target_store.replica(R1).expect("a replica").incarnation().is_none() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(increment(&target_store).await, Ok(n + 1));
    let took = begun.elapsed();
    let mark = target_store.replica(R1).and_then(|r| r.incarnation()).expect("it leads").low_water_mark();
    assert!(mark >= read_ts, "{mark} is below what was read at {read_ts}");
    let reading = old_store.send(R1, crate::testing::get("k"));
    let read = tokio::time::timeout(Duration::from_millis(20), reading).await;
    cluster.network.heal();
    transfer.await.expect("no panic");
    cluster.converge(n + 1).await;
    cluster.network.shutdown().await;
    let silent = || Err(KvError::Unavailable { range: R1, why: "no answer".to_owned() });
    (read.unwrap_or_else(|_| silent()), took)
}

#[tokio::test(start_paused = true)]
async fn after_a_transfer_the_target_writes_at_once_and_the_old_leader_serves_no_reads() {
    let (read, took) = after_transfer(Bugs::default()).await;
    assert!(read.is_err(), "{read:?}");
    assert!(took < crate::testing::MAX_OFFSET / 2, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn planted_reads_after_a_transfer_are_found() {
    assert!(after_transfer(Bugs::planted(Bug::ServeAfterTransfer)).await.0.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_quiescent_leader_whose_loss_was_not_reported_is_replaced_in_the_end() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.network.increment().await;
    tokio::time::sleep(IDLE).await;
    cluster.network.0.lock().cut.insert(leader);
    tokio::time::sleep(QUIESCENT_MAX).await;
    let (node, _) = cluster.network.increment().await;
    assert_ne!(node, leader);
    cluster.network.shutdown().await;
}

/// Whether an isolated leader closes a timestamp at which the next leader has written.
async fn closes_timestamps_of_later_writes(bugs: Bugs) -> bool {
    let cluster = Cluster::start_with(&bugs).await;
    let (old, _) = cluster.network.increment().await;
    let all = cluster.network.all();
    let old_store = &all.iter().find(|(node, _)| *node == old).expect("it is there").1;
    cluster.network.cut(old);
    cluster.network.increment().await;
    let written = crate::testing::now();
    tokio::time::sleep(Config::default().close_behind * 3).await;
    let closed = old_store.replica(R1).expect("a replica").closed_ts();
    cluster.network.heal();
    cluster.network.shutdown().await;
    closed >= written
}

#[tokio::test(start_paused = true)]
async fn t7a_no_timestamp_is_closed_without_a_lease() {
    assert!(!closes_timestamps_of_later_writes(Bugs::default()).await);
}

#[tokio::test(start_paused = true)]
async fn planted_closing_without_a_lease_is_found() {
    assert!(closes_timestamps_of_later_writes(Bugs::planted(Bug::CloseWithoutLease)).await);
}

#[tokio::test(start_paused = true)]
async fn followers_learn_closed_timestamps_of_quiescent_ranges_too() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.network.increment().await;
    for _ in 0..5 {
        tokio::time::sleep(IDLE).await;
        let now = crate::testing::now();
        for (node, store) in cluster.network.all() {
            let closed = store.replica(R1).expect("a replica").closed_ts();
            if node != leader {
                let Config { beat, close_behind, .. } = Config::default();
                assert!(
                    closed > now.sub(close_behind + beat * 4),
                    "{node} serves reads up to {closed}, at {now}"
                );
                assert!(closed < now, "a closed timestamp is in the past");
            }
        }
    }
    cluster.network.shutdown().await;
}
