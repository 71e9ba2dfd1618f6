//! Searches for deadlocks among the sessions of several nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base::metrics::Registry;
use base::{Key, NodeId, Timestamp, TxnId};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::planted::{self, Bug};
use crate::*;

/// Who is in the way of each waiting session. Each node knows the blockers that are its own sessions.
type Blockers = Mutex<BTreeMap<i32, Vec<Blocker>>>;

/// Two nodes. The session with process id 11 is at node 1, and 21 is at node 2.
struct Cluster {
    nodes: [Arc<Waits>; 2],
    blockers: Arc<Blockers>,
    _kinds: Vec<Arc<dyn Holders>>,
    /// Replaces the next report of the other node.
    stale: Arc<Mutex<Option<Report>>>,
}

struct Kind(usize, Arc<Blockers>);

impl Holders for Kind {
    fn blockers(&self, pid: i32, _: &Lock, _: Extent) -> Vec<Blocker> {
        let all = self.1.lock().get(&pid).cloned().unwrap_or_default();
        all.into_iter()
            .filter(|it| matches!(it.party, Party::Session(pid) if node_of(pid) == self.0))
            .collect()
    }
}

struct Other(Weak<Waits>, Arc<Mutex<Option<Report>>>);

impl Peers for Other {
    fn is_alone(&self) -> bool {
        false
    }

    fn ask<'a>(&'a self, question: &'a Question) -> BoxFuture<'a, Answers> {
        let report =
            |other: Arc<Waits>| (other.node, self.1.lock().take().unwrap_or_else(|| other.report(question)));
        let reports = self.0.upgrade().map(report).into_iter().collect();
        Box::pin(async move { Answers { reports, missing: Vec::new() } })
    }

    fn tell(&self, _: NodeId, ruling: Ruling) -> BoxFuture<'_, ()> {
        self.0.upgrade().inspect(|other| other.apply(ruling));
        Box::pin(async {})
    }
}

/// All waits have the same age, so the greater process id gives way.
struct StoppedClock;

impl PhysicalClock for StoppedClock {
    fn wall(&self) -> u64 {
        1
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

fn node_of(pid: i32) -> usize {
    pid as usize / 10 - 1
}

fn table(relation: u32) -> Lock {
    Lock { object: Object::Relation { database: 5, relation }, mode: Mode::Share }
}

fn blocker(pid: i32, hindrance: Hindrance) -> Blocker {
    Blocker { party: Party::Session(pid), hindrance, grant: 0 }
}

impl Cluster {
    fn new() -> Cluster {
        let env = Env::new(Arc::new(StoppedClock), 1, Blocking::Inline);
        let nodes = [1, 2].map(|node| Waits::new(NodeId(node), env.clone(), &Registry::default()));
        let (blockers, stale): (Arc<Blockers>, Arc<Mutex<Option<Report>>>) = Default::default();
        let mut kinds = Vec::new();
        for (at, node) in nodes.iter().enumerate() {
            let kind: Arc<dyn Holders> = Arc::new(Kind(at, blockers.clone()));
            node.add_holders(Arc::downgrade(&kind));
            node.set_peers(Arc::new(Other(Arc::downgrade(&nodes[1 - at]), stale.clone())));
            kinds.push(kind);
        }
        Cluster { nodes, blockers, _kinds: kinds, stale }
    }

    fn searching() -> Cluster {
        let cluster = Cluster::new();
        cluster.nodes.iter().for_each(|node| drop(tokio::spawn(node.clone().search())));
        cluster
    }

    fn wait(&self, pid: i32, other: i32, hindrance: Hindrance) -> SessionWait {
        self.blockers.lock().insert(pid, vec![blocker(other, hindrance)]);
        self.nodes[node_of(pid)].begin(pid, table(other as u32))
    }

    fn searches(&self) -> u64 {
        self.nodes.iter().map(|node| node.rounds.get()).sum()
    }
}

#[tokio::test(start_paused = true)]
async fn one_wait_of_a_cycle_fails_after_some_milliseconds() {
    let cluster = Cluster::searching();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(cluster.searches(), 0, "nothing has waited");
    let mut first = cluster.wait(11, 21, Hindrance::Holds);
    let mut behind = cluster.wait(22, 21, Hindrance::Holds);
    sleep(Duration::from_millis(300)).await;
    let (mut second, closed) = (cluster.wait(21, 11, Hindrance::Holds), Instant::now());
    let detail = "Process 21 waits for ShareLock on relation 11 of database 5; blocked by process 11.\n\
                  Process 11 waits for ShareLock on relation 21 of database 5; blocked by process 21.";
    assert_eq!(second.verdict().await, Verdict::Fail { detail: detail.to_owned() });
    assert!(closed.elapsed() < Duration::from_millis(20), "{:?}", closed.elapsed());
    drop(second);
    sleep(Duration::from_secs(10)).await;
    assert_eq!((first.verdict().now_or_never(), behind.verdict().now_or_never()), (None, None));
}

#[tokio::test(start_paused = true)]
async fn mere_contention_causes_few_searches() {
    let cluster = Cluster::searching();
    for _ in 0..500 {
        let _waits = cluster.wait(11, 21, Hindrance::Holds);
        sleep(Duration::from_millis(20)).await;
    }
    assert!((1..=101).contains(&cluster.searches()), "{} in 10 s", cluster.searches());
}

/// A wait for a row in a report.
fn row_wait(txn: u128, row: u8, other: u128) -> Wait {
    Wait {
        id: 1,
        party: Party::Txn(TxnId(txn)),
        age: Timestamp::new(txn as u64, 0),
        lock: Lock { object: Object::Row(Key::from(vec![row])), mode: Mode::Exclusive },
        blockers: vec![Blocker { party: Party::Txn(TxnId(other)), hindrance: Hindrance::Holds, grant: 1 }],
    }
}

fn victims(reports: &[(NodeId, Report)]) -> Vec<(NodeId, Party)> {
    Graph::new(reports).rulings().into_iter().map(|(node, ruling)| (node, ruling.party)).collect()
}

/// Node 2 has reported a wait for session 11 that was over before 11 began to wait.
async fn verdict_on_a_cycle_that_never_existed() -> Option<Verdict> {
    let cluster = Cluster::new();
    let mut waiting = cluster.wait(11, 21, Hindrance::Holds);
    let over = Wait { blockers: vec![blocker(11, Hindrance::Holds)], ..row_wait(7, 1, 0) };
    let owner = Owner { pid: 21, txn: Some(TxnId(7)), age: Timestamp::ZERO, patience: Some(Duration::MAX) };
    let blockers = vec![(11, table(21), vec![blocker(21, Hindrance::Holds)])];
    *cluster.stale.lock() = Some(Report { waits: vec![over], blockers, owners: vec![owner] });
    assert!(cluster.nodes[0].search_once().await);
    waiting.verdict().now_or_never()
}

#[tokio::test]
async fn a_cycle_of_one_collection_does_not_count() {
    assert_eq!(verdict_on_a_cycle_that_never_existed().await, None);
    let _bug = planted::plant(Bug::CondemnAfterOneLook);
    assert!(verdict_on_a_cycle_that_never_existed().await.is_some());
}

#[test]
fn another_wait_or_another_grant_confirms_nothing() {
    let graph = |change: fn(&mut Wait)| {
        let mut waits = vec![row_wait(1, 1, 2), row_wait(2, 2, 1)];
        change(&mut waits[0]);
        Graph::new(&[(NodeId(1), Report { waits, ..Report::default() })])
    };
    let confirmed = |change: fn(&mut Wait)| graph(|_| ()).confirmed_by(&graph(change)).rulings().len();
    assert_eq!(confirmed(|_| ()), 1);
    assert_eq!(confirmed(|wait| wait.id += 1), 0);
    assert_eq!(confirmed(|wait| wait.blockers[0].grant += 1), 0);
}

#[test]
fn the_victim_holds_something_and_does_not_only_stand_in_a_queue() {
    // 1 holds row 1, for which 9 and then 2 wait. 2 holds row 2, for which 1 waits.
    let here = Report { waits: vec![row_wait(9, 1, 1), row_wait(2, 1, 9)], ..Report::default() };
    let there = Report { waits: vec![row_wait(1, 2, 2)], ..Report::default() };
    let mut reports = [(NodeId(1), here), (NodeId(2), there)];
    assert_eq!(victims(&reports), [(NodeId(1), Party::Txn(TxnId(2)))]);
    let owner =
        |txn, patience| Owner { pid: txn as i32, txn: Some(TxnId(txn)), age: Timestamp::ZERO, patience };
    // The smaller deadlock_timeout gives way, whatever the ages are.
    reports[0].1.owners =
        vec![owner(1, Some(Duration::from_millis(10))), owner(2, Some(Duration::from_secs(1)))];
    assert_eq!(victims(&reports), [(NodeId(2), Party::Txn(TxnId(1)))]);
    // The request of a cancelled statement is no wait of its session.
    reports[0].1.owners = vec![owner(1, None)];
    assert_eq!(victims(&reports), []);
}

#[test]
fn a_long_queue_before_a_cycle_has_one_victim() {
    let mut waits: Vec<Wait> = (3..20_000).map(|txn| row_wait(txn, 1, txn - 1)).collect();
    waits.extend([row_wait(2, 1, 1), row_wait(1, 2, 10_000)]);
    let reports = [(NodeId(1), Report { waits, ..Report::default() })];
    assert_eq!(victims(&reports), [(NodeId(1), Party::Txn(TxnId(10_000)))]);
}

#[tokio::test(start_paused = true)]
async fn a_wait_behind_a_request_overtakes_it_and_fails_only_if_that_does_not_help() {
    let cluster = Cluster::searching();
    let mut others = [cluster.wait(21, 22, Hindrance::Holds), cluster.wait(22, 11, Hindrance::Holds)];
    let (mut queued, began) = (cluster.wait(11, 21, Hindrance::Queued), Instant::now());
    assert_eq!(queued.verdict().await, Verdict::Overtake { party: Party::Session(21) });
    while !matches!(queued.verdict().await, Verdict::Fail { .. }) {}
    assert!(began.elapsed() > Duration::from_secs(1));
    assert!(others.iter_mut().all(|wait| wait.verdict().now_or_never().is_none()));
}

#[tokio::test]
async fn each_node_knows_all_blockers() {
    let cluster = Cluster::new();
    let _waits = cluster.wait(21, 11, Hindrance::Holds);
    cluster.blockers.lock().entry(21).or_default().push(blocker(22, Hindrance::Queued));
    for node in &cluster.nodes {
        let (graph, missing) = node.graph(None).await;
        assert_eq!((&graph.blocked()[&21].by, missing), (&vec![11, 22], Vec::new()));
    }
}
