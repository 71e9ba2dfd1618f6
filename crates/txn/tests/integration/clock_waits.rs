//! Two nodes whose clocks differ: what real time means without commit wait and with it (G1), and tokens (G2a).

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::{NodeId, ProcessId, Timestamp};
use bytes::Bytes;
use futures::future::join_all;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response, TxnRef};
use range::LocalKv;
use tokio::time::{Instant, sleep};
use txn::{Coordinator, Error, KnownRuns, Liveness, Peers, Settings, Transaction};

use crate::support::{begin, coordinator, key};

const MAX_OFFSET: Duration = Duration::from_millis(250);
/// How far the clock of the fast node is ahead.
const SKEW: Duration = Duration::from_millis(100);
const ROUND_TRIP: Duration = Duration::from_millis(1);
/// The fast node has the key `x`, and the slow one has all others.
const FAST: usize = 0;
const SLOW: usize = 1;

struct Machines {
    ranges: [LocalKv; 2],
    /// What the slow node answers in a round.
    known_at_slow: Mutex<Option<KnownRuns>>,
    exchanges: AtomicU32,
}

/// The messages of one node. As between real nodes, each carries the clock of its sender.
struct Wire {
    here: usize,
    machines: Arc<Machines>,
}

impl Wire {
    fn carry_clock(&self, from: usize, to: usize) {
        let ranges = &self.machines.ranges;
        ranges[to].clock().update(ranges[from].clock().now().expect("a clock")).expect("within the offset");
    }
}

impl KvSender for Wire {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let there = if request.route_key() == Some(&key("x")) { FAST } else { SLOW };
            self.carry_clock(self.here, there);
            let answer = self.machines.ranges[there].send(request).await;
            self.carry_clock(there, self.here);
            answer
        })
    }
}

impl Peers for Wire {
    fn liveness(&self, _: TxnRef) -> BoxFuture<'_, Liveness> {
        Box::pin(async { Liveness::Live })
    }

    fn known_runs(&self) -> Option<KnownRuns> {
        Some(runs(&[(1, 1), (2, 1)]))
    }

    fn exchange_clocks(&self, _: NodeId) -> BoxFuture<'_, Option<KnownRuns>> {
        Box::pin(async move {
            self.machines.exchanges.fetch_add(1, Ordering::Relaxed);
            let there = 1 - self.here;
            let known =
                if there == SLOW { self.machines.known_at_slow.lock().clone() } else { self.known_runs() };
            let known = known?;
            self.carry_clock(self.here, there);
            sleep(ROUND_TRIP).await;
            self.carry_clock(there, self.here);
            Some(known)
        })
    }
}

struct Cluster {
    fast: Arc<Coordinator>,
    slow: Arc<Coordinator>,
    machines: Arc<Machines>,
}

impl Cluster {
    async fn new() -> Cluster {
        let begun = Instant::now();
        let ranges = [SKEW, Duration::ZERO].map(|ahead| {
            let physical = move || (Duration::from_secs(100) + ahead + begun.elapsed()).as_nanos() as u64;
            LocalKv::new(Clock::in_memory(Arc::new(physical), MAX_OFFSET), &[], range::Settings::default())
        });
        let known_at_slow = Mutex::new(Some(runs(&[(1, 1), (2, 1)])));
        let machines = Arc::new(Machines { ranges, known_at_slow, exchanges: AtomicU32::new(0) });
        let [fast, slow] = [FAST, SLOW].map(|here| {
            let (wire, own) = (Arc::new(Wire { here, machines: machines.clone() }), &machines.ranges[here]);
            let (clock, peers) = (own.clock().clone(), wire.clone() as Arc<dyn Peers>);
            coordinator(here as u64 + 1, wire, Arc::new(own.clone()), clock, Settings::default(), Some(peers))
        });
        // Beyond the low-water marks of the new ranges (T7).
        sleep(MAX_OFFSET * 4).await;
        Cluster { fast, slow, machines }
    }

    /// A reader reads `x`. Then one client writes `x`, and after its acknowledgement another one writes `y`. Returns
    /// the two commit timestamps, and what the reader gets for `y`.
    async fn read_around_two_commits(&self, waits: bool) -> ([Timestamp; 2], Result<Option<Bytes>, Error>) {
        let mut reader = begin(&self.slow);
        assert_eq!(get(&mut reader, "x").await, Ok(None));
        sleep(ROUND_TRIP).await;
        let first = write(&self.fast, "x").await;
        if waits {
            self.fast.wait_out(first).await;
        }
        let second = write(&self.slow, "y").await;
        ([first, second], get(&mut reader, "y").await)
    }

    /// How long a commit wait at the fast node takes, and whether the slow one has passed the commit then.
    async fn wait_out(&self) -> (Duration, bool) {
        let (begun, commit_ts) = (Instant::now(), now(&self.fast));
        self.fast.wait_out(commit_ts).await;
        (begun.elapsed(), now(&self.slow) > commit_ts)
    }
}

fn runs(all: &[(u64, u64)]) -> KnownRuns {
    all.iter().map(|(node, run)| (NodeId(*node), ProcessId(*run))).collect()
}

fn now(node: &Coordinator) -> Timestamp {
    node.clock().now().expect("a clock")
}

async fn get(txn: &mut Transaction, name: &str) -> Result<Option<Bytes>, Error> {
    Ok(txn.get(&[key(name)], None).await?.pop().flatten())
}

async fn write(node: &Arc<Coordinator>, name: &str) -> Timestamp {
    let mut txn = begin(node);
    txn.put(key(name), "v".into()).expect("room");
    txn.commit().await.expect("no other transaction writes").commit_ts.expect("a write")
}

#[tokio::test(start_paused = true)]
async fn without_commit_wait_a_concurrent_reader_may_see_only_the_later_commit() {
    let cluster = Cluster::new().await;
    let ([first, second], y) = cluster.read_around_two_commits(false).await;
    assert!(second < first, "{second} {first}");
    assert_eq!(y, Ok(Some("v".into())));
    // No stale reads: a transaction that begins afterwards sees the first one too.
    assert_eq!(get(&mut begin(&cluster.slow), "x").await, Ok(Some("v".into())));
}

#[tokio::test(start_paused = true)]
async fn g1_with_commit_wait_that_reader_conflicts_or_sees_neither() {
    for is_slow_answering in [true, false] {
        let cluster = Cluster::new().await;
        if !is_slow_answering {
            *cluster.machines.known_at_slow.lock() = None;
        }
        let ([first, second], y) = cluster.read_around_two_commits(true).await;
        assert!(first < second, "{first} {second}");
        if is_slow_answering {
            assert!(matches!(y, Err(Error::Conflict { .. })), "{y:?}");
        } else {
            // After a wait for the whole offset, the second commit lies beyond the reader's uncertainty interval.
            assert_eq!(y, Ok(None));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn g1_only_a_round_that_has_reached_all_known_runs_ends_the_wait() {
    let cluster = Cluster::new().await;
    let (restarted_before, joined) = (runs(&[(1, 1), (2, 5)]), runs(&[(1, 1), (2, 1), (3, 1)]));
    let restarted_since = runs(&[(1, 2), (2, 1)]);
    for (known, is_complete) in
        [(Some(restarted_before), true), (None, false), (Some(joined), false), (Some(restarted_since), false)]
    {
        *cluster.machines.known_at_slow.lock() = known.clone();
        let (took, has_passed) = cluster.wait_out().await;
        assert!(has_passed, "{known:?}");
        assert!(if is_complete { took < SKEW / 10 } else { took >= MAX_OFFSET }, "{known:?}: {took:?}");
    }
}

#[cfg(debug_assertions)]
#[tokio::test(start_paused = true)]
async fn g1_a_round_that_skips_a_node_is_found() {
    let cluster = Cluster::new().await;
    let _bug = txn::planted::plant(txn::planted::Bug::WaitSkipsNode);
    assert!(!cluster.wait_out().await.1);
}

#[tokio::test(start_paused = true)]
async fn concurrent_waits_share_rounds() {
    let cluster = Cluster::new().await;
    let waits = join_all((0..100).map(|_| cluster.wait_out())).await;
    assert!(waits.iter().all(|(took, has_passed)| *took < SKEW / 10 && *has_passed), "{waits:?}");
    let exchanges = cluster.machines.exchanges.load(Ordering::Relaxed);
    assert!(exchanges < 10, "{exchanges}");
}

#[tokio::test(start_paused = true)]
async fn a_round_finds_a_timestamp_above_the_commits_of_a_faster_node() {
    let cluster = Cluster::new().await;
    let commit_ts = write(&cluster.fast, "x").await;
    let above = cluster.slow.above_all_commits().await.expect("a clock");
    assert!(commit_ts < above && above < commit_ts.add(SKEW / 10), "{commit_ts} {above}");
}

#[tokio::test(start_paused = true)]
async fn g2a_a_real_token_takes_a_round_and_an_invented_one_moves_no_clock() {
    let cluster = Cluster::new().await;
    let (begun, token) = (Instant::now(), write(&cluster.fast, "x").await);
    cluster.slow.wait_for_token(token).await.expect("a clock");
    assert!(now(&cluster.slow) > token && begun.elapsed() < SKEW / 10, "{:?}", begun.elapsed());

    let invented = now(&cluster.fast).add(SKEW);
    cluster.slow.wait_for_token(invented).await.expect("a clock");
    assert!(now(&cluster.slow) > invented);
    assert!(cluster.fast.clock().physical() >= invented.wall, "the fastest clock has reached it");
}

/// What a kept snapshot at the slow node has of a commit that the fast one has just acknowledged.
async fn read_at_kept_snapshot() -> Result<Option<Bytes>, Error> {
    let cluster = Cluster::new().await;
    write(&cluster.fast, "x").await;
    let mut reader = begin(&cluster.slow);
    reader.set_isolation(txn::Isolation::Snapshot);
    reader.keep_snapshot(false).await?;
    get(&mut reader, "x").await
}

#[tokio::test(start_paused = true)]
async fn si1_a_kept_snapshot_has_the_commits_of_a_faster_node() {
    assert_eq!(read_at_kept_snapshot().await, Ok(Some("v".into())));
}

#[cfg(debug_assertions)]
#[tokio::test(start_paused = true)]
async fn si1_a_snapshot_without_a_round_is_found() {
    let _bug = txn::planted::plant(txn::planted::Bug::SnapshotWithoutRound);
    assert_eq!(read_at_kept_snapshot().await, Ok(None));
}
