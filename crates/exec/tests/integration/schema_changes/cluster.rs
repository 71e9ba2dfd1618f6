//! [`Cluster`]: two gateways over the same ranges. The requests of the first one can be held, and it can be cut off.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Key, NodeId};
use catalog::keys;
use exec::Node;
use jobs::{JobId, Kinds};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use table_locks::{Answer, Message, Peers};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::sleep;

use crate::support::World;

const TICK: Duration = Duration::from_millis(50);
/// A run that takes longer hangs.
const TICKS_MAX: u32 = 4_000;
/// Longer than a read lease, and than the offset between two clocks.
const FAILOVER: Duration = Duration::from_secs(1);

/// How the messages about table locks travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// In both directions. A writer at the second node waits at the gate.
    Gated,
    /// The second node misses the gates. Its writer meets the barrier, and waits for its end.
    MissesGates,
    /// Not at all. The writer takes the first node for dead, and lifts the barrier.
    Silent,
}

/// A request of the first node that waits for the test.
pub struct Point {
    pub request: Request,
    /// Lets it go on. `true` loses its answer.
    pub release: oneshot::Sender<bool>,
}

/// Between the first node and the ranges.
struct Switch {
    kv: LocalKv,
    points: Mutex<Option<mpsc::UnboundedSender<Point>>>,
    /// A round has begun since `points` was set.
    is_following: AtomicBool,
    is_cut_off: watch::Sender<bool>,
}

/// Whether a key is the heartbeat of a runner or of a partner. Time decides when these are written.
fn is_sign_of_life(key: &Key) -> bool {
    let rest = key.as_bytes().strip_prefix(keys::jobs().as_bytes());
    matches!(rest, Some([b'l', b'h', ..] | [b'x', .., b'a']))
}

impl Switch {
    /// Holds each export and each commit, from the first round on. All else only reads.
    fn hold(&self, request: &Request) -> Option<oneshot::Receiver<bool>> {
        let points = self.points.lock().clone()?;
        match request {
            Request::Export(export) if export.after < export.upto => {
                self.is_following.store(true, Ordering::Relaxed)
            }
            Request::Commit(commit) if !commit.writes.iter().all(|write| is_sign_of_life(&write.key)) => {}
            _ => return None,
        }
        if !self.is_following.load(Ordering::Relaxed) || *self.is_cut_off.borrow() {
            return None;
        }
        let (release, released) = oneshot::channel();
        points.send(Point { request: request.clone(), release }).ok().map(|()| released)
    }
}

impl KvSender for Switch {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        let held = self.hold(&request);
        Box::pin(async move {
            let is_lost = match held {
                Some(released) => released.await.unwrap_or(false),
                None => false,
            };
            let _ = self.is_cut_off.subscribe().wait_for(|is_cut_off| !*is_cut_off).await;
            let response = self.kv.send(request).await?;
            if is_lost { Err(KvError::Unknown("the answer is lost".into())) } else { Ok(response) }
        })
    }
}

/// Carries messages about table locks to one node.
struct Link {
    id: NodeId,
    to: Weak<Node>,
    is_cut_off: watch::Receiver<bool>,
}

impl Peers for Link {
    fn others(&self) -> Vec<NodeId> {
        vec![self.id]
    }

    fn ask(&self, node: NodeId, message: Message) -> BoxFuture<'_, Option<Answer>> {
        let to = self.to.upgrade().filter(|_| !self.is_silent(node));
        Box::pin(async move {
            let to = to?;
            let answer = to.table_locks.answer(message).await;
            Some(answer)
        })
    }

    fn is_silent(&self, _: NodeId) -> bool {
        *self.is_cut_off.borrow()
    }
}

pub struct Cluster {
    /// Has the first node.
    pub world: World,
    pub second: Arc<Node>,
    switch: Arc<Switch>,
}

fn run_jobs(node: &Arc<Node>) {
    let kinds = Kinds { workers: vec![exec::build_jobs::worker(node)], ..Kinds::default() };
    tokio::spawn(node.durable_jobs.clone().work(kinds));
}

impl Cluster {
    /// Only the first node runs jobs, until it is cut off.
    pub async fn start(reach: Reach) -> Cluster {
        let mut between = None;
        let world = World::over(
            |kv| {
                let switch = Arc::new(Switch {
                    kv: kv.clone(),
                    points: Mutex::new(None),
                    is_following: AtomicBool::new(false),
                    is_cut_off: watch::Sender::new(false),
                });
                between = Some(switch.clone());
                switch
            },
            |_| {},
        )
        .await;
        let (switch, second): (Arc<Switch>, _) = (between.expect("made"), world.gateway(2, 1).await);
        let link = |from: &Arc<Node>, to: &Arc<Node>| {
            let (id, is_cut_off) = (to.coordinator.node(), switch.is_cut_off.subscribe());
            from.table_locks.set_peers(Arc::new(Link { id, to: Arc::downgrade(to), is_cut_off }));
        };
        if reach == Reach::Gated {
            link(&world.node, &second);
        }
        if reach != Reach::Silent {
            link(&second, &world.node);
        }
        run_jobs(&world.node);
        Cluster { world, second, switch }
    }

    /// Moves the clocks of the nodes with that of the runtime, which needs `start_paused`. It ends when the run has
    /// taken too long.
    pub async fn pass_time(&self) {
        for _ in 0..TICKS_MAX {
            sleep(TICK).await;
            self.world.advance(TICK);
        }
    }

    /// The requests that are held from the next round on. Dropping the result ends that.
    pub fn points(&self) -> mpsc::UnboundedReceiver<Point> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *self.switch.points.lock() = Some(sender);
        receiver
    }

    /// The ranges get new leaseholders, which know no locks and no recent changes.
    pub fn fail_over(&self) {
        self.world.advance(FAILOVER);
        self.world.kv.restart_all();
        self.world.advance(FAILOVER);
    }

    /// For all others, the first node has crashed, and has taken the leases of the ranges with it.
    pub fn cut_off(&self) {
        self.switch.is_cut_off.send_replace(true);
        self.fail_over();
        run_jobs(&self.second);
    }

    pub fn is_cut_off(&self) -> bool {
        *self.switch.is_cut_off.borrow()
    }

    /// The first node was alive after all, and its requests arrive.
    pub fn reconnect(&self) {
        self.switch.is_cut_off.send_replace(false);
    }

    /// The newest job that has not ended.
    pub async fn live_job(&self) -> Option<JobId> {
        let all = self.second.durable_jobs.list().await.expect("the jobs");
        all.iter().find(|job| !job.state.has_ended()).map(|job| job.id)
    }
}
