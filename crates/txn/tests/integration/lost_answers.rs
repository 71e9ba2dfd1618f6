//! A node stops without closing its connections. Idempotent requests to it are repeated, however late the loss is
//! noticed.

use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Key, NodeId, ProcessId, TxnId};
use parking_lot::Mutex;
use proto::*;
use range::{LocalKv, ManualClock};
use txn::{Settings, TxnOptions};

use crate::support::coordinator;

/// Longer than a transaction repeats requests to an unavailable cluster, as on a real node.
const NOTICED_AFTER: Duration = Duration::from_millis(1500);

/// Loses the answer to the first request of each kind.
struct Losing {
    kv: LocalKv,
    known: Mutex<Vec<Discriminant<Request>>>,
}

impl KvSender for Losing {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let kind = discriminant(&request);
            let answer = self.kv.send(request).await;
            let first = !self.known.lock().contains(&kind);
            if first {
                self.known.lock().push(kind);
                tokio::time::sleep(NOTICED_AFTER).await;
                return Err(KvError::Unknown("the connection broke".into()));
            }
            answer
        })
    }
}

#[tokio::test(start_paused = true)]
async fn idempotent_requests_are_repeated() {
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = LocalKv::new(clock.clone(), &[], range::Settings::default());
    let key = Key::from(b"k".as_slice());
    // An intent of a transaction whose node is gone. A reader must query its record, decide it, and resolve the
    // intent.
    let at = clock.now().expect("a clock");
    let gone = TxnRef { id: TxnId(7), age: at, coordinator: NodeId(9), process: ProcessId(1) };
    let left = PrepareRequest {
        txn: gone,
        start_ts: at,
        number: 1,
        reads: Validation { spans: Vec::new(), read_ts: at, guards: None },
        writes: vec![Write { key: key.clone(), value: None }],
        commit_ts: at,
        anchor: key.clone(),
        birth: at,
        stage: None,
        max_ts: base::Timestamp::MAX,
        deadline: at.add(Duration::from_secs(10)),
    };
    kv.send(Request::Prepare(left)).await.expect("an intent");
    let sender = Arc::new(Losing { kv: kv.clone(), known: Mutex::default() });
    let settings = Settings { unavailable_max: Duration::from_millis(500), ..Settings::default() };
    let coordinator = coordinator(1, sender.clone(), Arc::new(kv), clock, settings, None);
    let mut txn = coordinator.begin(TxnOptions::default()).expect("a clock");
    txn.begin_statement().expect("a snapshot");
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(Duration::from_secs(1)));
    txn.lock(std::slice::from_ref(&key), lock).await.expect("a lock");
    assert_eq!(txn.get(std::slice::from_ref(&key), None).await.expect("a read"), [None]);
    assert!(sender.known.lock().len() >= 5, "lock, get, query, record, resolve");
}

/// Notes where each commit command begins to look for its earlier sends (T9).
struct Noting(Losing, Mutex<Vec<base::Timestamp>>);

impl KvSender for Noting {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        match &request {
            Request::Commit(commit) => self.1.lock().push(commit.start_ts),
            Request::Prepare(prepare) => self.1.lock().push(prepare.start_ts),
            _ => {}
        }
        self.0.send(request)
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_commit_finds_itself_and_skips_the_versions_before_it() {
    let keys = [Key::from(b"a".as_slice()), Key::from(b"b".as_slice())];
    for splits in [&[], &keys[1..]] {
        let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
        let kv = Arc::new(LocalKv::new(clock.clone(), splits, range::Settings::default()));
        let sender =
            Arc::new(Noting(Losing { kv: (*kv).clone(), known: Mutex::default() }, Mutex::default()));
        let losing = coordinator(1, sender.clone(), kv.clone(), clock.clone(), Settings::default(), None);
        let direct = coordinator(2, kv.clone(), kv.clone(), clock, Settings::default(), None);
        let [slow, quick] = [&losing, &direct].map(|gateway| {
            let mut txn = gateway.begin(TxnOptions::default()).expect("a clock");
            txn.begin_statement().expect("a snapshot");
            keys.iter().for_each(|key| txn.put(key.clone(), "v".into()).expect("a write"));
            txn
        });
        let first = quick.commit().await.expect("a commit").commit_ts.expect("it wrote");
        direct.settled().await;
        let second = slow.commit().await.expect("a commit").commit_ts.expect("it wrote");
        losing.settled().await;
        let starts = sender.1.lock().clone();
        assert!(starts.len() > splits.len() + 1, "one command is repeated");
        assert!(starts.iter().all(|start| (first..second).contains(start)), "{starts:?}, {first}, {second}");
        let mut reader = storage::Reader::new(kv.engine().snapshot().expect("a snapshot"));
        let versions = reader.history(b"a", base::Timestamp::ZERO).expect("a read").versions;
        assert_eq!(versions.iter().map(|version| version.ts).collect::<Vec<_>>(), [second, first]);
    }
}

/// Loses the answer to the first commit that succeeds.
struct LosingSuccess {
    kv: Arc<LocalKv>,
    has_lost: AtomicBool,
}

impl KvSender for LosingSuccess {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let answer = self.kv.send(request).await;
            if matches!(answer, Ok(Response::Committed(_))) && !self.has_lost.swap(true, Ordering::Relaxed) {
                return Err(KvError::Unknown("the connection broke".into()));
            }
            answer
        })
    }
}

/// T9: such a commit writes below the clock at COMMIT, so it must look for itself from the end of its last statement.
#[tokio::test(start_paused = true)]
async fn a_repeated_commit_finds_itself_before_a_later_write() {
    let (read, written) = (Key::from(b"r".as_slice()), Key::from(b"w".as_slice()));
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = Arc::new(LocalKv::new(clock.clone(), &[], range::Settings::default()));
    let sender = Arc::new(LosingSuccess { kv: kv.clone(), has_lost: AtomicBool::new(false) });
    let losing = coordinator(1, sender.clone(), kv.clone(), clock.clone(), Settings::default(), None);
    let direct = coordinator(2, kv.clone(), kv.clone(), clock, Settings::default(), None);
    let mut slow = losing.begin(TxnOptions::default()).expect("a clock");
    slow.begin_statement().expect("a snapshot");
    assert_eq!(slow.get(std::slice::from_ref(&read), None).await.expect("a read"), [None]);
    slow.put(written, "v".into()).expect("a write");
    slow.note_pause();
    let mut quick = direct.begin(TxnOptions::default()).expect("a clock");
    quick.put(read, "v".into()).expect("a write");
    let later = quick.commit().await.expect("a commit").commit_ts.expect("it wrote");

    let committed = tokio::time::timeout(Duration::from_secs(60), slow.commit()).await;
    let earlier = committed.expect("an answer").expect("a commit").commit_ts.expect("it wrote");
    assert!(sender.has_lost.load(Ordering::Relaxed));
    assert!(earlier < later, "{earlier}, {later}");
    let mut reader = storage::Reader::new(kv.engine().snapshot().expect("a snapshot"));
    let versions = reader.history(b"w", base::Timestamp::ZERO).expect("a read").versions;
    assert_eq!(versions.iter().map(|version| version.ts).collect::<Vec<_>>(), [earlier]);
}
