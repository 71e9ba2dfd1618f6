//! Sessions of several nodes, over a network that can cut a node off. Barriers are kept in memory.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base::exhaustive::Choices;
use base::metrics::Registry;
use base::{NodeId, ProcessId, Timestamp};
use futures::future::BoxFuture;
use lock_waits::Mode::*;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::queue::{Entry, Queue};
use crate::*;

const TABLE: u32 = 20_000;
const MODES: [Mode; 8] = [
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
];
/// Longer than any step of the protocol.
const LONG: Duration = Duration::from_secs(60);

struct PausedClock(Instant);

impl PhysicalClock for PausedClock {
    fn wall(&self) -> u64 {
        1_000_000_000 + self.monotonic().as_nanos() as u64
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }
}

#[derive(Default)]
struct Cluster {
    nodes: Mutex<Vec<Weak<Manager>>>,
    cut_off: Mutex<Option<NodeId>>,
    barriers: Mutex<Vec<Barrier>>,
    messages: Mutex<usize>,
}

struct Link(Arc<Cluster>, NodeId);

impl Peers for Link {
    fn others(&self) -> Vec<NodeId> {
        (0..self.0.nodes.lock().len() as u64).map(NodeId).filter(|node| *node != self.1).collect()
    }

    fn ask(&self, node: NodeId, message: Message) -> BoxFuture<'_, Option<Answer>> {
        *self.0.messages.lock() += 1;
        let manager = self.0.nodes.lock()[node.0 as usize].upgrade().filter(|_| !self.is_silent(node));
        Box::pin(async move { Some(manager?.answer(message).await) })
    }

    fn is_silent(&self, node: NodeId) -> bool {
        self.0.cut_off.lock().is_some_and(|cut| cut == node || cut == self.1)
    }
}

impl Barriers for Cluster {
    fn set<'a>(&'a self, new: &'a [Barrier]) -> BoxFuture<'a, datum::Result<Option<Barrier>>> {
        let mut all = self.barriers.lock();
        let other =
            all.iter().copied().find(|it| new.iter().any(|new| it.stops(new.id.owner, new.table, new.mode)));
        if other.is_none() {
            all.extend(new);
        }
        Box::pin(async move { Ok(other) })
    }

    fn lift<'a>(&'a self, lifted: &'a [Barrier]) -> BoxFuture<'a, datum::Result<()>> {
        self.barriers.lock().retain(|barrier| !lifted.contains(barrier));
        Box::pin(async { Ok(()) })
    }
}

fn add_node(cluster: &Arc<Cluster>) -> Arc<Manager> {
    let node = NodeId(cluster.nodes.lock().len() as u64);
    let (env, metrics) =
        (Env::new(Arc::new(PausedClock(Instant::now())), 1, Blocking::Inline), Registry::default());
    let manager = Manager::new(Parts {
        node,
        process: ProcessId(1),
        clock: hybrid_clock::Clock::in_memory(Arc::new(|| 1_000_000_000_u64), Duration::from_millis(250)),
        waits: lock_waits::Waits::new(node, env.clone(), &metrics),
        barriers: cluster.clone(),
        env,
        metrics,
    });
    manager.set_peers(Arc::new(Link(cluster.clone(), node)));
    cluster.nodes.lock().push(Arc::downgrade(&manager));
    manager
}

/// A session at each of three nodes, and a second one at the first.
fn sessions() -> (Arc<Cluster>, [SessionLocks; 4]) {
    let cluster = Arc::default();
    let nodes = [(); 3].map(|()| add_node(&cluster));
    (cluster, [0, 1, 2, 3].map(|pid| SessionLocks::new(nodes[pid % 3].clone(), pid as i32, 1)))
}

async fn lock_with(session: &SessionLocks, mode: Mode, wait: Wait) -> Result<bool, Error> {
    session.lock(&[(TABLE, mode)], Options { wait, fence: Fence::Explicit, timeout: None }).await
}

async fn lock(session: &SessionLocks, mode: Mode) {
    assert!(lock_with(session, mode, Wait::Block).await.unwrap());
}

async fn is_free(session: &SessionLocks, mode: Mode) -> bool {
    let is_free = lock_with(session, mode, Wait::NoWait).await.is_ok();
    end(session).await;
    is_free
}

async fn waits(request: impl Future) -> bool {
    timeout(LONG, request).await.is_err()
}

async fn end(session: &SessionLocks) {
    session.end_transaction();
    session.released().await;
}

#[tokio::test(start_paused = true)]
async fn modes_conflict_as_in_postgresql_on_one_node_and_across_nodes() {
    let (cluster, [holder, remote, _, local]) = sessions();
    let expected =
        [".......X", "......XX", "....XXXX", "...XXXXX", "..XX.XXX", "..XXXXXX", ".XXXXXXX", "XXXXXXXX"];
    for (held, expected) in MODES.into_iter().zip(expected) {
        lock(&holder, held).await;
        for other in [&remote, &local] {
            let mut found = String::new();
            for mode in MODES {
                found.push(if is_free(other, mode).await { '.' } else { 'X' });
            }
            assert_eq!(found, expected, "{held:?}");
        }
        end(&holder).await;
    }
    assert!(cluster.barriers.lock().is_empty());
    assert!(holder.manager.state.lock().queues.is_empty());
}

#[tokio::test(start_paused = true)]
async fn weak_locks_cost_no_message() {
    let (cluster, [a, b, ..]) = sessions();
    for session in [&a, &b] {
        assert_eq!(
            session.note(&[(TABLE, RowExclusive), (TABLE + 1, AccessShare)], Timestamp::MAX),
            Noted::Held
        );
        end(session).await;
    }
    assert_eq!(*cluster.messages.lock(), 0);
}

#[tokio::test(start_paused = true)]
async fn requests_wait_in_order_but_a_holder_goes_before_those_that_wait_for_it() {
    let (_cluster, [reader, ddl, late, _]) = sessions();
    lock(&reader, AccessShare).await;
    let (mut changing, mut reading) = (pin!(lock(&ddl, AccessExclusive)), pin!(lock(&late, AccessShare)));
    assert!(waits(&mut changing).await);
    assert!(waits(&mut reading).await);
    lock(&reader, RowExclusive).await;
    lock(&reader, AccessExclusive).await;
    end(&reader).await;
    assert!(waits(&mut reading).await);
    changing.await;
    end(&ddl).await;
    reading.await;
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_dropped_opens_its_gates() {
    let (_cluster, [writer, ddl, other, _]) = sessions();
    lock(&writer, RowExclusive).await;
    assert!(waits(lock(&ddl, Share)).await);
    ddl.released().await;
    assert!(is_free(&other, RowExclusive).await);
    assert!(ddl.manager.statuses().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_drain_that_ends_keeps_its_gates_closed() {
    let (cluster, [writer, bulk, other, _]) = sessions();
    lock(&writer, RowExclusive).await;
    assert!(!lock_with(&bulk, Exclusive, Wait::Drain(Duration::from_secs(1))).await.unwrap());
    assert!(cluster.barriers.lock().is_empty());
    assert!(!is_free(&other, RowExclusive).await);
    end(&writer).await;
    assert!(lock_with(&bulk, Exclusive, Wait::Drain(Duration::from_secs(1))).await.unwrap());
    assert_eq!(cluster.barriers.lock().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_lock_of_a_silent_node_is_taken_over() {
    let (cluster, [holder, writer, next, _]) = sessions();
    lock(&holder, AccessExclusive).await;
    *cluster.cut_off.lock() = Some(NodeId(0));
    lock(&writer, RowExclusive).await;
    end(&writer).await;
    lock(&next, AccessExclusive).await;
    assert_eq!(*cluster.barriers.lock(), next.barriers(), "the commit of the first holder will fail");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_learns_the_gates() {
    let (cluster, [holder, ..]) = sessions();
    lock(&holder, AccessExclusive).await;
    let node = add_node(&cluster);
    node.learn_gates().await;
    let reader = SessionLocks::new(node, 9, 1);
    assert!(!is_free(&reader, AccessShare).await);
    end(&holder).await;
    assert!(is_free(&reader, AccessShare).await);
}

#[tokio::test(start_paused = true)]
async fn a_replay_keeps_the_locks_and_their_savepoints() {
    let (_cluster, [holder, other, ..]) = sessions();
    holder.set_savepoints(1);
    lock(&holder, Share).await;
    holder.begin_replay();
    // An earlier part of the transaction has rolled back to that savepoint.
    holder.set_savepoints(1);
    holder.rollback_to(1);
    holder.end_replay();
    assert!(!is_free(&other, RowExclusive).await);
    holder.rollback_to(1);
    holder.released().await;
    assert!(is_free(&other, RowExclusive).await);
}

const DRAIN: Duration = Duration::from_secs(1);
const READ: [(u32, Mode); 1] = [(TABLE, AccessShare)];
const BLOCK: Options = Options { wait: Wait::Block, fence: Fence::Never, timeout: None };
const HOLD_BACK: StrongLock = StrongLock { table: TABLE, mode: AccessExclusive, spares_readers: true };

fn strong(table: u32, mode: Mode) -> StrongLock {
    StrongLock { table, mode, spares_readers: false }
}

async fn hold_back(session: &SessionLocks) -> bool {
    session.hold_back_blocks(&[TABLE], Options { wait: Wait::Drain(DRAIN), ..BLOCK }).await.unwrap()
}

/// Whether a pure reader gets through without a wait.
fn is_readable(session: &SessionLocks) -> bool {
    let noted = session.note_to_read(&READ, Timestamp::MAX);
    session.end_transaction();
    noted == Noted::Held
}

#[tokio::test(start_paused = true)]
async fn only_requests_that_the_client_has_not_made_are_given_up() {
    let (cluster, [holder, other, writer, _]) = sessions();
    lock(&holder, ShareUpdateExclusive).await;
    let options = Options { wait: Wait::Drain(DRAIN), fence: Fence::Always, timeout: None };
    assert!(holder.lock(&[(TABLE, Exclusive)], options).await.unwrap());
    assert_eq!(writer.note(&[(TABLE + 1, RowExclusive)], Timestamp::MAX), Noted::Held);
    assert!(!holder.lock(&[(TABLE + 1, Exclusive)], options).await.unwrap());
    assert_eq!(holder.strong_locks(), [(TABLE, Exclusive), (TABLE + 1, Exclusive)]);

    holder.give_up(&[
        strong(TABLE, ShareUpdateExclusive),
        strong(TABLE, Exclusive),
        strong(TABLE + 1, Exclusive),
    ]);
    holder.released().await;
    assert!(holder.strong_locks().is_empty());
    assert_eq!(cluster.barriers.lock().len(), 1);
    assert_eq!(other.note(&[(TABLE, RowExclusive), (TABLE + 1, RowExclusive)], Timestamp::MAX), Noted::Held);
    assert!(!is_free(&other, ShareUpdateExclusive).await);
}

#[tokio::test(start_paused = true)]
async fn blocks_are_held_back_and_pure_readers_are_not() {
    let (cluster, [ddl, open, remote, local]) = sessions();
    lock(&open, AccessShare).await;
    for is_granted in [false, true] {
        assert_eq!(hold_back(&ddl).await, is_granted);
        for other in [&remote, &local] {
            assert!(is_readable(other));
            assert!(!is_free(other, AccessShare).await);
        }
        // A pure reader that is under way holds nothing up.
        assert_eq!(remote.note_to_read(&READ, Timestamp::MAX), Noted::Held);
        end(&open).await;
    }
    assert!(cluster.barriers.lock().is_empty());
    assert_eq!(ddl.strong_locks(), [(TABLE, AccessExclusive)]);
    ddl.give_up(&[HOLD_BACK]);
    ddl.released().await;
    assert!(is_free(&remote, AccessShare).await);
}

#[tokio::test(start_paused = true)]
async fn holding_back_blocks_does_not_stand_for_a_real_lock() {
    let (_cluster, [ddl, reader, ..]) = sessions();
    assert!(hold_back(&ddl).await);
    assert!(!ddl.holds(TABLE, AccessExclusive));
    ddl.set_savepoints(1);
    lock(&ddl, AccessExclusive).await;
    assert!(!is_readable(&reader));
    let options = Options { wait: Wait::Block, fence: Fence::Never, timeout: None };
    let mut reading = reader.lock_to_read(&READ, options);
    assert!(waits(&mut reading).await);
    ddl.rollback_to(1);
    reading.await.unwrap();
    assert!(!is_free(&reader, AccessShare).await);

    lock(&ddl, AccessExclusive).await;
    ddl.give_up(&[HOLD_BACK, strong(TABLE, AccessExclusive)]);
    ddl.released().await;
    assert!(ddl.holds(TABLE, AccessExclusive));
    assert!(!is_readable(&reader));
}

#[tokio::test(start_paused = true)]
async fn a_second_request_goes_before_the_weak_ones_that_wait_for_the_first() {
    let (_cluster, [ddl, open, remote, local]) = sessions();
    lock(&open, AccessShare).await;
    assert!(!hold_back(&ddl).await);
    let mut writing = pin!(futures::future::join(lock(&remote, RowExclusive), lock(&local, RowExclusive)));
    assert!(waits(&mut writing).await);
    assert!(lock_with(&ddl, Exclusive, Wait::Drain(DRAIN)).await.unwrap());
    ddl.give_up(&[HOLD_BACK]);
    assert!(waits(&mut writing).await);
    end(&ddl).await;
    writing.await;
}

#[tokio::test(start_paused = true)]
async fn a_lock_that_is_taken_again_belongs_to_its_first_savepoint() {
    let (_cluster, [ddl, writer, ..]) = sessions();
    let share = strong(TABLE, Share);
    ddl.announce(&[share]);
    assert!(ddl.take(share, BLOCK).await.unwrap());
    ddl.set_savepoints(1);
    ddl.suspend();
    ddl.released().await;
    assert_eq!(ddl.suspended(), [share]);
    assert!(is_free(&writer, RowExclusive).await);

    assert!(ddl.take(share, BLOCK).await.unwrap());
    ddl.rollback_to(1);
    ddl.released().await;
    assert!(!is_free(&writer, RowExclusive).await);
}

#[tokio::test(start_paused = true)]
async fn a_replay_neither_suspends_a_kept_lock_nor_keeps_a_later_one() {
    let (_cluster, [ddl, ..]) = sessions();
    let [kept, later] = [strong(TABLE, Share), strong(TABLE + 1, Share)];
    for _attempt in 0..2 {
        ddl.announce(&[kept]);
        assert!(ddl.take(kept, BLOCK).await.unwrap());
        ddl.keep_locks();
        ddl.announce(&[kept, later]);
        assert!(ddl.take(later, BLOCK).await.unwrap());
        assert_eq!(ddl.suspendable(), [later]);
        assert_eq!(ddl.kept_tables(), [TABLE]);
        ddl.begin_replay();
    }
}

/// Whether a weak and a strong request that begin together are both granted.
async fn are_both_granted() -> bool {
    let node = add_node(&Arc::default());
    let [writer, ddl] = [1, 2].map(|pid| SessionLocks::new(node.clone(), pid, 1));
    let write = async {
        writer.note(&[(TABLE, RowExclusive)], Timestamp::MAX) == Noted::Held
            || lock_with(&writer, RowExclusive, Wait::NoWait).await.is_ok()
    };
    let (wrote, locked) = futures::join!(write, lock_with(&ddl, Exclusive, Wait::NoWait));
    wrote && locked.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_weak_lock_is_noted_in_the_step_that_looks_for_gates() {
    assert!(!are_both_granted().await);
    let _bug = planted::plant(planted::Bug::LookBeforeNote);
    assert!(are_both_granted().await);
}

/// Two strong requests and a weak one at three nodes, with any tickets, and their steps in any order.
#[test]
fn conflicting_requests_are_never_granted_together_and_one_always_is() {
    #[derive(Clone, Copy, Debug)]
    enum Step {
        Enter(usize, usize),
        Grant(usize, usize),
    }
    let (runs, failure) = Choices::explore(usize::MAX, |choices, _| {
        let mut tickets = vec![1, 2, 3];
        let requests = [(0, AccessExclusive), (1, Share), (2, RowExclusive)].map(|(node, mode)| {
            let owner = Owner { node: NodeId(node), process: ProcessId(1), pid: node as i32 };
            let ticket = tickets.remove(choices.choose(tickets.len()));
            Request { id: RequestId { owner, number: 1 }, table: TABLE, mode, ticket, spares_readers: false }
        });
        let mut queues: [Queue; 3] = Default::default();
        let is_granted = |queues: &[Queue; 3], at: usize, of: usize| {
            queues[at].get(requests[of].id).is_some_and(|entry| entry.is_granted)
        };
        loop {
            let mut steps = Vec::new();
            for (of, request) in requests.iter().enumerate() {
                let nodes: Vec<usize> = if is_weak(request.mode) { vec![of] } else { vec![of, 2, 1 - of] };
                // Each request goes to one node after the other, and is granted at its own node last.
                let missing = nodes.iter().copied().find(|at| queues[*at].get(request.id).is_none());
                let next = nodes.iter().rev().copied().find(|at| !is_granted(&queues, *at, of));
                match (missing, next) {
                    (Some(at), _) => steps.push(Step::Enter(at, of)),
                    (None, Some(at)) if queues[at].clone().try_grant(request.id) => {
                        steps.push(Step::Grant(at, of))
                    }
                    _ => {}
                }
            }
            if steps.is_empty() {
                break;
            }
            match steps[choices.choose(steps.len())] {
                Step::Enter(at, of) => {
                    queues[at].push(Entry { request: requests[of], is_local: at == of, is_granted: false });
                    // A node passes a gate as soon as it can.
                    if at != of {
                        queues[at].try_grant(requests[of].id);
                    }
                }
                Step::Grant(at, of) => assert!(queues[at].try_grant(requests[of].id)),
            }
        }
        match (0..3).filter(|of| is_granted(&queues, *of, *of)).count() {
            0 if is_weak_first(&requests) => Ok(()),
            1 => Ok(()),
            count => Err(format!("{count} of {requests:?} are granted")),
        }
    });
    assert_eq!(failure, None);
    assert!(runs > 100, "{runs}");
}

/// Whether the weak request is not the last. It can then be before a gate that its node has passed only if it has
/// overtaken that gate, and the search for deadlocks ends such a wait (K11).
fn is_weak_first(requests: &[Request; 3]) -> bool {
    requests[2].ticket != 3
}
