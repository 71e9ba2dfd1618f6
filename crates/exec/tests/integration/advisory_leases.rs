//! The lease of a node's advisory locks (AL1 to AL6), with faults between the first node and the ranges.

use std::sync::Arc;
use std::time::Duration;

use advisory_locks::planted::{Bug, plant};
use base::NodeId;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::support::{Client, World};

const TICK: Duration = Duration::from_millis(50);
const TRY: &str = "SELECT pg_try_advisory_lock(1)";
/// Each form of commit, at both isolation levels.
const WRITES: [&str; 5] = [
    "UPDATE t SET v = 1 WHERE id = 1",
    "BEGIN; UPDATE t SET v = 1 WHERE id = 1; COMMIT",
    "UPDATE t SET v = 1",
    "BEGIN ISOLATION LEVEL READ COMMITTED; UPDATE t SET v = 1 WHERE id = 1; COMMIT",
    "BEGIN ISOLATION LEVEL READ COMMITTED; UPDATE t SET v = 1; COMMIT",
];

#[derive(Clone, Copy, Default, PartialEq)]
enum Fault {
    #[default]
    None,
    /// Requests wait.
    CutOff,
    /// The same from the next write on.
    CutOffAtWrite,
    /// Requests that wait go on waiting, and new ones pass.
    Stuck,
    FullDisk,
    /// A write is kept in [`Faults::delayed`], and its outcome stays unknown.
    DelayedWrite,
}

#[derive(Default)]
struct Faults {
    now: Fault,
    delayed: Option<Request>,
    /// The requests that had to wait.
    held_up: usize,
}

struct FaultySender(LocalKv, Arc<Mutex<Faults>>);

impl FaultySender {
    fn strike(&self, request: &Request) -> Result<(), KvError> {
        if !matches!(request, Request::Commit(_) | Request::Update(_) | Request::Prepare(_)) {
            return Ok(());
        }
        let mut faults = self.1.lock();
        match faults.now {
            Fault::None | Fault::CutOff | Fault::Stuck => {}
            Fault::CutOffAtWrite => faults.now = Fault::CutOff,
            Fault::DelayedWrite if faults.delayed.is_none() => {
                faults.delayed = Some(request.clone());
                return Err(KvError::Unknown("the connection broke".into()));
            }
            Fault::FullDisk | Fault::DelayedWrite => return Err(KvError::DiskFull),
        }
        Ok(())
    }

    fn is_cut_off(&self) -> bool {
        self.1.lock().now == Fault::CutOff
    }
}

impl KvSender for FaultySender {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            if let Request::ReadLease(_) = request {
                // The end of a read lease would stop a late commit too, and so hide a missing fence.
                return Ok(Response::ReadLease(None));
            }
            self.strike(&request)?;
            if self.is_cut_off() {
                self.1.lock().held_up += 1;
                while matches!(self.1.lock().now, Fault::CutOff | Fault::Stuck) {
                    sleep(TICK).await;
                }
            }
            self.0.send(request).await
        })
    }
}

/// No node answers, so each one with a claim is challenged.
struct Silence;

impl advisory_locks::Peers for Silence {
    fn connected(&self) -> Vec<NodeId> {
        Vec::new()
    }

    fn has_lease(&self, _: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(async { false })
    }
}

struct Scene {
    world: World,
    faults: Arc<Mutex<Faults>>,
}

impl Scene {
    /// Also returns a client of the first node that holds lock 1.
    async fn new() -> (Scene, Client) {
        let faults: Arc<Mutex<Faults>> = Arc::default();
        let world = World::over(|kv| Arc::new(FaultySender(kv.clone(), faults.clone())), |_| {}).await;
        let mut holder = world.client().await;
        holder.rows("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0)").await;
        holder.rows("ALTER TABLE t SPLIT AT VALUES (2)").await;
        holder.rows("SET isolation_levels = 'postgresql'").await;
        holder.rows("SET default_transaction_isolation = 'serializable'").await;
        holder.rows("SELECT pg_advisory_lock(1)").await;
        (Scene { world, faults }, holder)
    }

    /// A client of a second node, which frees the locks of the first one if it can.
    async fn rival(&self) -> Client {
        let node = self.world.gateway(2, 1).await;
        tokio::spawn(node.free_lost_advisory_locks(Arc::new(Silence)));
        self.world.client_of(&node).await
    }

    fn set(&self, fault: Fault) {
        self.faults.lock().now = fault;
    }

    /// Advances the clocks of the nodes together with tokio's.
    async fn pass(&self, seconds: u64) {
        for _ in 0..Duration::from_secs(seconds).as_millis() / TICK.as_millis() {
            self.world.advance(TICK);
            sleep(TICK).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_ends_its_holders_before_their_locks_are_freed() {
    let (scene, mut holder) = Scene::new().await;
    let mut bystander = scene.world.client().await;
    let mut rival = scene.rival().await;
    scene.set(Fault::CutOff);
    scene.pass(11).await;
    assert_eq!(holder.code("SHOW application_name").await, "57P01");
    assert_eq!(rival.one(TRY).await, "f");
    scene.pass(3).await;
    assert_eq!(rival.one(TRY).await, "t");

    scene.set(Fault::None);
    scene.pass(2).await;
    assert_eq!(bystander.one(TRY).await, "f");
    rival.rows("SELECT pg_advisory_unlock(1)").await;
    bystander.rows("SELECT pg_advisory_lock(1)").await;
    bystander.rows("UPDATE t SET v = 1").await;
    assert_eq!(rival.one(TRY).await, "f");
}

#[tokio::test(start_paused = true)]
async fn holders_outlast_a_full_disk_a_short_outage_and_wrong_suspicions() {
    let (scene, mut holder) = Scene::new().await;
    // The only node of a cluster outlasts any outage.
    scene.set(Fault::CutOff);
    scene.pass(30).await;
    scene.set(Fault::FullDisk);
    scene.pass(2).await;
    scene.world.node.set_sole_gateway(false);
    scene.pass(30).await;
    let mut rival = scene.rival().await;
    scene.set(Fault::CutOff);
    scene.pass(7).await;
    scene.set(Fault::None);
    scene.pass(20).await;
    // All wall clocks jump.
    scene.world.advance(Duration::from_secs(60));
    holder.rows("UPDATE t SET v = 1").await;
    assert_eq!(rival.one(TRY).await, "f");
}

#[tokio::test(start_paused = true)]
async fn the_release_of_many_locks_does_not_start_all_their_transactions_at_once() {
    let (scene, mut holder) = Scene::new().await;
    let mut rival = scene.rival().await;
    let database: u32 = holder.one("SELECT database FROM pg_locks WHERE objid = 1").await.parse().unwrap();
    holder.rows("SELECT pg_advisory_lock(0)").await;
    holder.rows("SELECT pg_advisory_lock(i) FROM generate_series(2, 1500) i").await;
    holder.rows("SELECT pg_advisory_unlock(i) FROM generate_series(2, 1500) i").await;
    scene.set(Fault::CutOff);
    scene.pass(1).await;
    let held_up = scene.faults.lock().held_up;
    assert!((1_024..1_100).contains(&held_up), "{held_up}");

    // The drops of these locks are the last in the queue. Each must leave it when a session here or elsewhere asks.
    scene.set(Fault::Stuck);
    holder.rows("SELECT pg_advisory_unlock(0), pg_advisory_unlock(1)").await;
    scene.pass(1).await;
    assert_eq!(timeout(Duration::from_secs(1), holder.one(TRY)).await.expect("an answer"), "t");
    holder.rows("SELECT pg_advisory_unlock(1)").await;
    assert_eq!(rival.one("SELECT pg_try_advisory_lock(0)").await, "f");
    let request = json!({"ticket": 1, "pid": 1, "mode": "Exclusive", "no_wait": false});
    let announcement = json!({"node": 2, "key": [database, false, 0], "requests": [request]});
    scene.world.node.hear_advisory_requests(serde_json::from_value(announcement).unwrap());
    assert_eq!(rival.one("SELECT pg_try_advisory_lock(0)").await, "t");

    scene.set(Fault::None);
    scene.pass(1).await;
    let taking = "SELECT bool_and(pg_try_advisory_lock(i)) FROM generate_series(1, 1500) i";
    assert_eq!(rival.one(taking).await, "t");
}

/// Whether a commit takes effect that was held up until another session had the lock.
async fn commits_after_revocation(write: &str) -> bool {
    let (scene, mut holder) = Scene::new().await;
    let mut rival = scene.rival().await;
    scene.set(Fault::CutOffAtWrite);
    let taking = async {
        scene.pass(14).await;
        assert_eq!(rival.one(TRY).await, "t", "{write}");
        assert_eq!(rival.one("SELECT sum(v) FROM t").await, "0", "{write}");
        scene.set(Fault::None);
        scene.pass(2).await;
    };
    let (code, ()) = tokio::join!(holder.code(write), taking);
    let has_committed = rival.one("SELECT sum(v) FROM t").await != "0";
    assert_eq!(code == "00000", has_committed, "{write}: {code}");
    has_committed
}

#[tokio::test(start_paused = true)]
async fn no_commit_of_a_holder_follows_the_revocation() {
    let mut is_bug_found = false;
    for write in WRITES {
        assert!(!commits_after_revocation(write).await, "{write}");
        let _bug = plant(Bug::CommitIgnoresFence);
        is_bug_found |= commits_after_revocation(write).await;
    }
    assert!(is_bug_found);
}

/// Whether a commit with an unknown outcome takes effect after the next holder has read its row.
async fn follows_next_holder(write: &str) -> bool {
    let (scene, mut holder) = Scene::new().await;
    let mut next = scene.world.client().await;
    scene.set(Fault::DelayedWrite);
    assert_eq!(holder.code(write).await, "40003", "{write}");
    scene.set(Fault::None);
    holder.rows("SELECT pg_advisory_unlock(1)").await;
    next.rows("SELECT pg_advisory_lock(1)").await;
    assert_eq!(next.one("SELECT sum(v) FROM t").await, "0");
    let delayed = scene.faults.lock().delayed.take().unwrap();
    let _answer = scene.world.kv.send(delayed).await;
    next.one("SELECT sum(v) FROM t").await != "0"
}

#[tokio::test(start_paused = true)]
async fn a_commit_with_an_unknown_outcome_does_not_follow_the_next_holder() {
    for write in [WRITES[0], WRITES[1], WRITES[3]] {
        assert!(!follows_next_holder(write).await, "{write}");
    }
    for bug in [Bug::PassLockWithoutFence, Bug::CommitIgnoresFence] {
        let _bug = plant(bug);
        assert!(follows_next_holder(WRITES[0]).await, "{bug:?}");
    }
}
