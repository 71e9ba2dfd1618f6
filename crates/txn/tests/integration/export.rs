//! Exports over many ranges: their order, their round trips, and what they do about errors and intents.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use hybrid_clock::Clock;
use proto::{
    BoxFuture, Evidence, KvError, KvSender, PrepareRequest, Request, Response, StageRecord, Staged, TxnRef,
    Validation, Write,
};
use range::LocalKv;
use tokio::time::Instant;
use txn::{Coordinator, Error, ExportOptions, ExportStream, ExportedVersion, Settings, TxnOptions};

use crate::support;

const ROUND_TRIP: Duration = Duration::from_millis(10);
const PAGE_BYTES: u64 = 4_000;

fn key(row: usize) -> Key {
    Key::from(format!("k{row:05}").into_bytes())
}

/// Delays exports, and loses their answers when told to.
struct Wire {
    kv: LocalKv,
    is_broken: AtomicBool,
}

impl KvSender for Wire {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            if matches!(request, Request::Export(_)) {
                tokio::time::sleep(ROUND_TRIP).await;
                if self.is_broken.load(Ordering::Relaxed) {
                    return Err(KvError::Unknown("lost".into()));
                }
            }
            self.kv.send(request).await
        })
    }
}

struct World {
    wire: Arc<Wire>,
    coordinator: Arc<Coordinator>,
}

impl World {
    /// Each range has ten rows.
    fn new(ranges: usize) -> World {
        let began = Instant::now();
        let physical = move || 1_000_000_000_000 + u64::try_from(began.elapsed().as_nanos()).unwrap();
        let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
        let splits: Vec<Key> = (1..ranges).map(|range| key(10 * range)).collect();
        let kv = LocalKv::new(clock.clone(), &splits, range::Settings::default());
        let wire = Arc::new(Wire { kv: kv.clone(), is_broken: AtomicBool::new(false) });
        let settings = Settings { page_bytes: PAGE_BYTES, ..Settings::default() };
        World {
            coordinator: support::coordinator(1, wire.clone(), Arc::new(kv), clock, settings, None),
            wire,
        }
    }

    fn now(&self) -> Timestamp {
        self.coordinator.clock().now().unwrap()
    }

    async fn put(&self, rows: impl IntoIterator<Item = usize>) -> Timestamp {
        let mut txn = self.coordinator.begin(TxnOptions::default()).unwrap();
        rows.into_iter().for_each(|row| txn.put(key(row), "v".into()).unwrap());
        txn.commit().await.unwrap().commit_ts.unwrap()
    }

    fn export(&self, after: Timestamp, upto: Timestamp) -> ExportStream {
        self.coordinator.export(ExportOptions { span: Span::all(), after, upto, all_versions: true })
    }
}

async fn rest_of(mut stream: ExportStream) -> Vec<(Key, Timestamp)> {
    let mut found = Vec::new();
    while let Some(page) = stream.next_page().await.unwrap() {
        assert!(page.iter().map(ExportedVersion::bytes).sum::<u64>() < 3 * PAGE_BYTES);
        found.extend(page.into_iter().map(|version| (version.key, version.commit_ts)));
    }
    found
}

#[tokio::test(start_paused = true)]
async fn idle_ranges_are_asked_at_the_same_time() {
    let world = World::new(1_280);
    let after = world.now();
    let commit_ts = world.put([5, 7_000]).await;
    world.coordinator.settled().await;
    let began = Instant::now();
    let found = rest_of(world.export(after, world.now())).await;
    assert_eq!(found, [(key(5), commit_ts), (key(7_000), commit_ts)]);
    assert!(began.elapsed() < 25 * ROUND_TRIP, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn an_export_goes_on_after_errors_cancellations_and_splits() {
    let world = World::new(20);
    let (after, mut expected) = (world.now(), Vec::new());
    for _ in 0..15 {
        let commit_ts = world.put(0..200).await;
        world.coordinator.settled().await;
        expected.extend((0..200).map(|row| (key(row), commit_ts)));
    }
    expected.sort_by_key(|(key, commit_ts)| (key.clone(), std::cmp::Reverse(*commit_ts)));
    let (mut stream, mut found, mut errors) = (world.export(after, world.now()), Vec::new(), 0);
    for round in 0..30 {
        world.wire.kv.split(&key(6 * round + 1)).unwrap();
        world.wire.is_broken.store(round % 3 == 1, Ordering::Relaxed);
        let patience = if round % 3 == 2 { ROUND_TRIP / 2 } else { Duration::from_secs(60) };
        match tokio::time::timeout(patience, stream.next_page()).await {
            Ok(Ok(page)) => found.extend(page.unwrap().into_iter().map(|it| (it.key, it.commit_ts))),
            Ok(Err(Error::Unavailable { .. })) => errors += 1,
            Ok(Err(error)) => panic!("{error}"),
            Err(_cancelled) => {}
        }
    }
    found.extend(rest_of(stream).await);
    assert!(errors > 0);
    assert_eq!(found, expected);
}

/// B2: the coordinator is gone, and only the evidence of the STAGING record tells the outcome.
#[tokio::test(start_paused = true)]
async fn an_abandoned_commit_is_exported_if_all_of_its_prepares_exist() {
    for prepared in [&[0, 10][..], &[0]] {
        let world = World::new(2);
        let (after, commit_ts) = (world.now(), world.now());
        let txn = TxnRef { id: TxnId(7), age: after, coordinator: NodeId(2), process: ProcessId(1) };
        let evidence = [0, 10].map(|row| Evidence { key: key(row), number: 1 + row as u32 }).to_vec();
        let stage = StageRecord { stage: 1, staged: Staged::Evidence(evidence), spans: Vec::new() };
        for &row in prepared {
            let prepare = PrepareRequest {
                txn: txn.clone(),
                start_ts: after,
                number: 1 + row as u32,
                reads: Validation { spans: Vec::new(), read_ts: after, guards: None },
                writes: vec![Write { key: key(row), value: Some("v".into()) }],
                commit_ts,
                anchor: key(0),
                birth: commit_ts,
                stage: (row == 0).then(|| stage.clone()),
                max_ts: Timestamp::MAX,
                deadline: Timestamp::MAX,
            };
            world.wire.send(Request::Prepare(prepare)).await.unwrap();
        }
        let committed = [(key(0), commit_ts), (key(10), commit_ts)];
        let expected = if prepared.len() == 2 { &committed[..] } else { &[] };
        assert_eq!(rest_of(world.export(after, world.now())).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timestamp_in_the_future_moves_no_clock() {
    let world = World::new(1);
    let (after, clock) = (world.now(), world.coordinator.clock());
    for upto in [after.add(Duration::from_secs(1)), Timestamp::MAX] {
        let refused = world.export(after, upto).next_page().await;
        assert!(matches!(&refused, Err(Error::User(error)) if error.code() == "22023"), "{refused:?}");
    }
    // The clock of another node may be so far ahead.
    assert_eq!(rest_of(world.export(after, after.add(Duration::from_millis(200)))).await, []);
    assert!(clock.last().wall <= clock.physical());
}
