//! The lifecycle of a store: bootstrap, serve, stop, restart.

use std::time::Duration;

use base::env::Blocking;
use base::metrics::Registry;
use base::{GroupId, Key, Span, Timestamp};
use futures::future::join_all;
use proto::wire::Durable;
use proto::wire::replication::Vote;
use proto::{
    ClearSpanRequest, Decision, GcRequest, KvError, QueryRecordRequest, RecordRequest, Request,
    ResolveRequest, Response, TxnRecord,
};
use storage::fault::{Call, FaultEngine};
use storage::keys::{self, RaftState};
use storage::{Engine, Engines, Space, WriteBatch};

use crate::config::Config;
use crate::evaluator::{Begin, Evaluator, Evaluators};
use crate::planted::{Bug, Bugs};
use crate::replica::{Incarnation, Status};
use crate::testing::{self, Disks, MAX_OFFSET, R1, Setup, commit, count, get, increment, steps};
use crate::{OpenError, Store};
use std::sync::Arc;

async fn incarnation(store: &Store) -> Arc<Incarnation> {
    let mut status = store.replica(R1).unwrap().status();
    let status = status.wait_for(|s| matches!(s, Status::Leading(_))).await.unwrap().clone();
    match status {
        Status::Leading(incarnation) => incarnation,
        _ => unreachable!("waited for it"),
    }
}

async fn serves_before_and_after_a_restart(blocking: Blocking) {
    let disks = Disks::default();
    let setup = Setup { blocking, ..Setup::default() };
    let store = setup.open(&disks).await;
    assert_eq!(increment(&store).await, Ok(1));
    assert!(store.send(R1, commit(&["k"])).await.is_ok());
    let many = join_all((0..100).map(|_| increment(&store))).await;
    let mut many: Vec<u64> = many.into_iter().map(Result::unwrap).collect();
    many.sort_unstable();
    assert_eq!(many, (3..103).collect::<Vec<_>>(), "each once, in one order");
    store.shutdown().await;
    assert!(matches!(increment(&store).await, Err(KvError::RangeChanged { .. })));

    let store = setup.open(&disks).await;
    assert_eq!(increment(&store).await, Ok(103));
    match store.send(R1, get("k")).await {
        Ok(Response::Get(values)) => assert_eq!(values[0].as_deref(), Some(&b"v"[..])),
        other => panic!("{other:?}"),
    }
    assert_eq!(store.descriptors().unwrap(), [testing::descriptor(&[1])]);
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn serves_before_and_after_a_restart_in_one_thread() {
    serves_before_and_after_a_restart(Blocking::Inline).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn serves_before_and_after_a_restart_in_many_threads() {
    serves_before_and_after_a_restart(Blocking::Pool).await;
}

#[tokio::test(start_paused = true)]
async fn commands_share_entries_and_syncs() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    let before = disks.log.stats().syncs;
    for result in join_all((0..1000).map(|_| increment(&store))).await {
        result.unwrap();
    }
    let syncs = disks.log.stats().syncs - before;
    assert!(syncs < 50, "a thousand commands at once cost {syncs} syncs");
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_first_ranges_are_created_once() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    store.shutdown().await;
    let env = testing::env(Blocking::Inline);
    let engines = storage::Engines { data: Arc::new(disks.data), log: Arc::new(disks.log) };
    let again = crate::bootstrap(&env, &engines, vec![testing::descriptor(&[1])], WriteBatch::new()).await;
    assert_eq!(again, Err(OpenError::NotEmpty(1)));
}

#[tokio::test(start_paused = true)]
async fn a_range_that_is_not_here_is_not_served() {
    let store = Setup::default().open(&Disks::default()).await;
    let answer = store.send(GroupId(9), commit(&[])).await;
    assert!(matches!(answer, Err(KvError::RangeChanged { .. })), "{answer:?}");
    store.shutdown().await;
}

// -- T10 -----------------------------------------------------------------------------------------------------

/// Whether every answered commit could be read when it was answered.
async fn answers_can_be_read(bugs: Bugs) -> bool {
    let store = Setup { bugs, ..Setup::default() }.open(&Disks::default()).await;
    let answers = join_all((0..20).map(|_| increment(&store))).await;
    store.shutdown().await;
    answers.iter().all(Result::is_ok)
}

#[tokio::test(start_paused = true)]
async fn an_answer_is_given_when_its_effect_can_be_read() {
    assert!(answers_can_be_read(Bugs::default()).await);
}

#[tokio::test(start_paused = true)]
async fn planted_an_answer_before_the_apply_is_found() {
    assert!(!answers_can_be_read(Bugs::planted(Bug::AnswerBeforeApply)).await);
}

// -- T7 ------------------------------------------------------------------------------------------------------

/// Opens a store twice. Returns whether the second incarnation writes only above the timestamps that the first can
/// have read.
async fn writes_begin_above_earlier_reads(bugs: Bugs) -> bool {
    let disks = Disks::default();
    let setup = Setup { bugs, ..Setup::default() };
    let store = setup.open(&disks).await;
    increment(&store).await.unwrap();
    let first = incarnation(&store).await;
    // The first incarnation may have read up to here: T12 allows no timestamp that is further ahead.
    let read_ts = testing::now().add(MAX_OFFSET);
    store.shutdown().await;
    let store = setup.open(&disks.crashed(true)).await;
    let second = incarnation(&store).await;
    assert!(second.term() > first.term(), "a restarted process never leads in the term that it led before");
    increment(&store).await.unwrap();
    store.shutdown().await;
    second.low_water_mark() >= read_ts
}

#[tokio::test(start_paused = true)]
async fn a_new_incarnation_writes_above_what_an_earlier_one_read() {
    assert!(writes_begin_above_earlier_reads(Bugs::default()).await);
}

#[tokio::test(start_paused = true)]
async fn planted_a_missing_low_water_mark_is_found() {
    assert!(!writes_begin_above_earlier_reads(Bugs::planted(Bug::ForgetLowWaterMark)).await);
}

#[tokio::test(start_paused = true)]
async fn writes_wait_until_the_physical_clock_has_passed_the_mark() {
    let store = Setup::default().open(&Disks::default()).await;
    let begun = tokio::time::Instant::now();
    // Reads do not wait for it.
    store.send(R1, get("k")).await.unwrap();
    assert!(begun.elapsed() < MAX_OFFSET);
    increment(&store).await.unwrap();
    let waited = begun.elapsed();
    assert!(waited >= MAX_OFFSET && waited < MAX_OFFSET * 2, "{waited:?}");
    store.shutdown().await;
}

/// RC5. Returns whether the first locking read of an incarnation has waited for its low-water mark.
async fn locks_wait_for_the_mark(bugs: Bugs) -> bool {
    let store = Setup { bugs, ..Setup::default() }.open(&Disks::default()).await;
    let begun = tokio::time::Instant::now();
    let proto::Request::Get(mut locking) = get("k") else { panic!("not a read") };
    locking.read.lock = Some(proto::LockOptions::new(proto::LockStrength::Update, proto::LockWait::NoWait));
    store.send(R1, proto::Request::Get(locking)).await.unwrap();
    let waited = begun.elapsed();
    store.shutdown().await;
    waited >= MAX_OFFSET
}

#[tokio::test(start_paused = true)]
async fn locks_are_granted_above_the_mark() {
    assert!(locks_wait_for_the_mark(Bugs::default()).await);
    assert!(!locks_wait_for_the_mark(Bugs::planted(Bug::GrantBelowMark)).await);
}

#[tokio::test(start_paused = true)]
async fn an_ended_incarnation_serves_nothing() {
    let store = Setup::default().open(&Disks::default()).await;
    increment(&store).await.unwrap();
    let ended = incarnation(&store).await;
    store.shutdown().await;
    use range::Proposer;
    assert!(ended.proposer().ended());
    assert!(!ended.proposer().lease_covers(Timestamp::ZERO));
}

// -- T7a -----------------------------------------------------------------------------------------------------

/// A replica of a range with three voters that has voted for node 2. The other two voters are not reachable.
async fn after_a_vote_for_another(bugs: Bugs) -> (Store, Disks) {
    let disks = Disks::default();
    let setup = Setup { voters: vec![1, 2, 3], bugs, ..Setup::default() };
    let store = setup.open(&disks).await;
    store.shutdown().await;
    let mut batch = WriteBatch::new();
    let vote = Vote { term: 50, node: base::NodeId(2), committed: true };
    batch.put(Space::Log, &keys::raft_state_key(R1, RaftState::Vote), &vote.encode());
    disks.log.write_synced(&batch).unwrap();
    (setup.open(&disks).await, disks)
}

fn vote_on_disk(disks: &Disks) -> Vote {
    let bytes = disks.log.get(Space::Log, &keys::raft_state_key(R1, RaftState::Vote)).unwrap().unwrap();
    Vote::decode(&bytes).unwrap()
}

/// Whether a replica with a vote for another node on its disk neither votes nor stands for election for L after it was
/// opened.
async fn does_not_vote_for_l(bugs: Bugs) -> bool {
    let (store, disks) = after_a_vote_for_another(bugs).await;
    let lease = Config::default().lease;
    tokio::time::sleep(lease / 10).await;
    let asked = crate::raft::testing::vote_request(60, 3);
    let granted = crate::raft::testing::granted(store.receive(R1, asked).await.unwrap());
    tokio::time::sleep(lease * 8 / 10).await;
    let did_not_vote = !granted && vote_on_disk(&disks).term == 50;
    // After L it votes again.
    tokio::time::sleep(lease).await;
    let asked = crate::raft::testing::vote_request(1000, 3);
    let granted = crate::raft::testing::granted(store.receive(R1, asked).await.unwrap());
    assert!(granted, "it must vote after L");
    store.shutdown().await;
    did_not_vote
}

#[tokio::test(start_paused = true)]
async fn a_reopened_voter_grants_nothing_within_the_lease() {
    assert!(does_not_vote_for_l(Bugs::default()).await);
}

#[tokio::test(start_paused = true)]
async fn planted_a_vote_within_the_lease_is_found() {
    assert!(!does_not_vote_for_l(Bugs::planted(Bug::VoteWithinLease)).await);
}

#[tokio::test(start_paused = true)]
async fn a_sole_voter_finds_its_own_vote_and_leads_at_once() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    store.shutdown().await;
    let begun = tokio::time::Instant::now();
    let store = Setup::default().open(&disks).await;
    incarnation(&store).await;
    assert!(begun.elapsed() < Duration::from_millis(20), "{:?}", begun.elapsed());
    assert_eq!(vote_on_disk(&disks).node, base::NodeId(1));
    store.shutdown().await;
}

// -- failures ------------------------------------------------------------------------------------------------

#[tokio::test(start_paused = true)]
async fn a_full_disk_refuses_writes_and_recovers() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    let a_moment = Duration::from_millis(20);
    disks.log.set_capacity(Some(0));
    tokio::time::sleep(a_moment).await;
    assert_eq!(increment(&store).await, Err(KvError::DiskFull));
    assert!(store.send(R1, get("k")).await.is_ok(), "reads go on");
    disks.log.set_capacity(None);
    tokio::time::sleep(a_moment).await;
    assert_eq!(increment(&store).await, Ok(2));
    store.shutdown().await;
}

/// Without these a full disk would stay full, or transactions undecided and unreadable.
#[tokio::test(start_paused = true)]
async fn requests_that_free_space_are_accepted_on_a_full_disk() {
    let disks = Disks::default();
    let store = Setup { real: true, ..Setup::default() }.open(&disks).await;
    let key = |k: &str| Key::from(k.as_bytes());
    store.send(R1, commit(&["k"])).await.unwrap();
    for engine in [&disks.log, &disks.data] {
        engine.set_capacity(Some(0));
    }
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(store.send(R1, commit(&["k"])).await.unwrap_err(), KvError::DiskFull);

    let (txn, anchor, span) = (base::TxnId(1), key("a"), Span::new(key("a"), key("z")));
    let aborted = TxnRecord::Aborted { birth: testing::now() };
    let resolve = |spans, decision| ResolveRequest { txn, spans, decision, number: None };
    let begun = tokio::time::Instant::now();
    for request in [
        Request::Record(RecordRequest { txn, anchor: anchor.clone(), expect: None, new: Some(aborted) }),
        Request::QueryRecord(QueryRecordRequest { txn, anchor: anchor.clone() }),
        Request::Resolve(resolve(vec![span.clone()], Decision::Aborted)),
        Request::Resolve(resolve(vec![Span::point(anchor)], Decision::Committed(testing::now()))),
        Request::Gc(GcRequest { span: span.clone(), threshold: testing::now() }),
        Request::ClearSpan(ClearSpanRequest { span: span.clone(), read_below: Timestamp::ZERO }),
    ] {
        let shown = format!("{request:?}");
        store.send(R1, request).await.unwrap_or_else(|e| panic!("{shown}: {e}"));
    }
    assert!(begun.elapsed() < Duration::from_millis(10), "no request waits for free space");
    // The values of a whole transaction would be written a second time.
    let whole = Request::Resolve(resolve(vec![span], Decision::Committed(testing::now())));
    assert_eq!(store.send(R1, whole).await.unwrap_err(), KvError::DiskFull);
    store.shutdown().await;
}

/// An accepted write is in the log's memory already and cannot be taken back. The reserve is for such writes.
#[tokio::test(start_paused = true)]
async fn an_accepted_write_uses_the_reserve() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    // The store has just checked the free space, so it accepts the next write.
    increment(&store).await.unwrap();
    disks.log.set_capacity(Some(0));
    disks.data.set_capacity(Some(0));
    assert_eq!(increment(&store).await, Ok(3));
    store.shutdown().await;
}

/// Without free space a write waits, but its client gets an answer. The write takes effect once there is space.
async fn clients_do_not_wait(full: fn(&Disks) -> &storage::MemEngine) {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    increment(&store).await.unwrap();
    full(&disks).set_capacity(Some(0));
    full(&disks).set_reserve(Some(0));
    let begun = tokio::time::Instant::now();
    let answer = increment(&store).await;
    assert!(matches!(answer, Err(KvError::Unknown(_))), "{answer:?}");
    assert!(begun.elapsed() < Duration::from_secs(2), "{:?}", begun.elapsed());
    let begun = tokio::time::Instant::now();
    assert_eq!(increment(&store).await, Err(KvError::DiskFull));
    assert!(store.send(R1, get("k")).await.is_ok(), "reads go on");
    assert_eq!(begun.elapsed(), Duration::ZERO);

    full(&disks).set_capacity(None);
    let again = async {
        loop {
            match increment(&store).await {
                Err(KvError::DiskFull) => tokio::time::sleep(Duration::from_millis(10)).await,
                answer => return answer,
            }
        }
    };
    assert_eq!(again.await, Ok(4), "the third commit has taken effect");
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn clients_do_not_wait_for_a_full_log_engine() {
    clients_do_not_wait(|disks| &disks.log).await;
}

#[tokio::test(start_paused = true)]
async fn clients_do_not_wait_for_a_full_data_engine() {
    clients_do_not_wait(|disks| &disks.data).await;
}

#[tokio::test(start_paused = true)]
async fn a_store_without_free_space_closes() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    increment(&store).await.unwrap();
    for engine in [&disks.log, &disks.data] {
        engine.set_capacity(Some(0));
        engine.set_reserve(Some(0));
    }
    assert!(matches!(increment(&store).await, Err(KvError::Unknown(_))));
    tokio::time::timeout(Duration::from_secs(5), store.shutdown())
        .await
        .expect("it does not wait for free space");
}

#[tokio::test(start_paused = true)]
async fn a_failed_sync_ends_the_store() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    let mut failure = store.failure();
    assert_eq!(*failure.borrow(), None);
    disks.log.poison("the disk is gone");
    let answer = increment(&store).await;
    assert!(matches!(answer, Err(KvError::Unknown(_))), "{answer:?}");
    let why = failure.wait_for(|why| why.is_some()).await.unwrap().clone().unwrap();
    assert!(why.contains("the disk is gone"), "{why}");
    assert!(matches!(increment(&store).await, Err(KvError::Unavailable { .. })));
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_entry_is_refused_at_the_start() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    increment(&store).await.unwrap();
    store.shutdown().await;
    let (last, _) =
        disks.log.dump(Space::Log).into_iter().rfind(|(k, _)| keys::decode_entry_key(k).is_ok()).unwrap();
    let mut batch = WriteBatch::new();
    batch.put(Space::Log, &last, &[77, 1, 2, 3]);
    disks.log.write_synced(&batch).unwrap();
    let env = testing::env(Blocking::Inline);
    let physical = env.clock().clone();
    let parts = crate::Parts {
        clock: hybrid_clock::Clock::in_memory(Arc::new(move || physical.wall()), MAX_OFFSET),
        env,
        node: base::NodeId(1),
        engines: storage::Engines { data: Arc::new(disks.data), log: Arc::new(disks.log) },
        evaluators: Arc::new(testing::Counters),
        transport: None,
        config: Config::default(),
        metrics: Registry::default(),
        bugs: Bugs::default(),
    };
    let error = Store::open(parts).await.err().expect("the store does not open").to_string();
    assert!(error.contains("unknown format version 77"), "{error}");
}

/// An evaluator that cannot begin. Its range is unavailable, but the store opens.
struct Refusing;

impl Evaluators for Refusing {
    fn begin(&self, _: Begin) -> Result<Arc<dyn Evaluator>, KvError> {
        Err(KvError::Corrupt("thresholds".into()))
    }
}

#[tokio::test(start_paused = true)]
async fn a_range_whose_state_cannot_be_read_is_unavailable() {
    let disks = Disks::default();
    let env = testing::env(Blocking::Inline);
    let engines = storage::Engines { data: Arc::new(disks.data), log: Arc::new(disks.log) };
    crate::bootstrap(&env, &engines, vec![testing::descriptor(&[1])], WriteBatch::new()).await.unwrap();
    let physical = env.clock().clone();
    let parts = crate::Parts {
        clock: hybrid_clock::Clock::in_memory(Arc::new(move || physical.wall()), MAX_OFFSET),
        env,
        node: base::NodeId(1),
        engines,
        evaluators: Arc::new(Refusing),
        transport: None,
        config: Config::default(),
        metrics: Registry::default(),
        bugs: Bugs::default(),
    };
    let store = Store::open(parts).await.unwrap();
    let answer = increment(&store).await;
    assert!(matches!(answer, Err(KvError::Unavailable { .. })), "{answer:?}");
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_count_equals_the_number_of_commits() {
    let disks = Disks::default();
    let store = Setup::default().open(&disks).await;
    for _ in 0..10 {
        increment(&store).await.unwrap();
    }
    store.shutdown().await;
    assert_eq!(count(&disks.data), 10);
    assert_eq!(steps(&disks.data), (1..=10).collect::<Vec<_>>());
}

/// The runtime of this test has one thread, so a write that waits there stops everything.
#[tokio::test]
async fn a_write_stall_does_not_block_reads() {
    let disks = Disks::default();
    let data = FaultEngine::new(Arc::new(disks.data.clone()));
    let engines = Some(Engines { data: Arc::new(data.clone()), log: Arc::new(disks.log.clone()) });
    let store = Setup { blocking: Blocking::Pool, engines, ..Setup::default() }.open(&disks).await;
    assert_eq!(increment(&store).await, Ok(1));

    let stall = data.stall(Call::Write);
    let (stalled, is_stalled) = tokio::sync::oneshot::channel();
    let (read, has_read) = std::sync::mpsc::channel();
    let disk = tokio::task::spawn_blocking(move || {
        stall.wait_for(1);
        stalled.send(()).unwrap();
        has_read.recv_timeout(Duration::from_secs(30))
    });
    let reading = async {
        is_stalled.await.unwrap();
        store.send(R1, get("other")).await.unwrap();
        read.send(()).expect("the read ends before the stall");
    };
    assert_eq!(tokio::join!(increment(&store), reading).0, Ok(2));
    assert_eq!(disk.await.unwrap(), Ok(()));
    store.shutdown().await;
}

/// A range with one voter closes no timestamps, so only the timestamp cache moves these writes.
#[tokio::test(start_paused = true)]
async fn an_idle_range_replaces_old_reads_by_its_low_water_mark() {
    let store = Setup { real: true, ..Setup::default() }.open(&Disks::default()).await;
    let [early, late] = [commit(&["b"]), commit(&["c"])];
    let write = async |request| match store.send(R1, request).await {
        Ok(Response::Committed(ts)) => ts,
        other => panic!("{other:?}"),
    };
    tokio::time::sleep(Duration::from_secs(1)).await;
    let read_ts = testing::now();
    store.send(R1, get("a")).await.unwrap();
    tokio::time::sleep(Duration::from_secs(9)).await;
    assert!(write(early).await < read_ts);
    tokio::time::sleep(Duration::from_secs(9)).await;
    assert!(write(late).await > read_ts);
    store.shutdown().await;
}
