//! Large commits beside other transactions, with slices of eight keys (A1, A6 to A8).

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use admission::Admission;
use base::metrics::Counter;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response, TxnRecord, TxnRef};
use range::LocalKv;
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use txn::{Committed, Coordinator, Error, Liveness, Peers, ScanOptions, Settings, Transaction};

use crate::support::{self, begin};

const SLICE: usize = 8;
const ROWS: usize = 200;

fn key(row: usize) -> Key {
    Key::from(format!("k{row:04}").into_bytes())
}

type Matcher = Box<dyn FnMut(&Request) -> bool + Send>;

/// The network of the large transaction. It stops at one request.
struct Wire {
    kv: LocalKv,
    stops_at: Mutex<Option<Matcher>>,
    stopped: Notify,
    goes_on: Semaphore,
    sent: Mutex<Vec<Request>>,
}

impl KvSender for Wire {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            self.sent.lock().push(request.clone());
            let stops = self.stops_at.lock().take_if(|matches| matches(&request)).is_some();
            if stops {
                self.stopped.notify_one();
                self.goes_on.acquire().await.unwrap().forget();
            }
            self.kv.send(request).await
        })
    }
}

/// How others reach the coordinator of the large transaction.
#[derive(Default)]
struct Link {
    large: OnceLock<Arc<Coordinator>>,
    /// Set while it does not answer.
    away: Mutex<Option<Duration>>,
}

impl range::Coordinators for Link {
    fn promise(&self, txn: TxnRef, above: Timestamp) -> BoxFuture<'_, bool> {
        let answers = self.away.lock().is_none();
        Box::pin(async move { answers && self.large.get().unwrap().promise(txn.id, above).await })
    }
}

impl Peers for Link {
    fn liveness(&self, txn: TxnRef) -> BoxFuture<'_, Liveness> {
        let liveness = self.large.get().unwrap().live().liveness(txn.id);
        Box::pin(std::future::ready(self.away.lock().map_or(liveness, Liveness::Silent)))
    }
}

struct World {
    wire: Arc<Wire>,
    link: Arc<Link>,
    large: Arc<Coordinator>,
    other: Arc<Coordinator>,
    scanned: Counter,
}

async fn get(txn: &mut Transaction, row: usize) -> Bytes {
    txn.get(&[key(row)], None).await.unwrap().remove(0).unwrap()
}

fn is_last_prepare(request: &Request) -> bool {
    matches!(request, Request::Prepare(prepare) if prepare.writes[0].key == key(ROWS - SLICE))
}

impl World {
    /// All rows are "old".
    async fn new() -> World {
        let began = Instant::now();
        let physical = move || 1_000_000_000_000 + u64::try_from(began.elapsed().as_nanos()).unwrap();
        let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
        let (link, scanned, admission) =
            (Arc::<Link>::default(), Counter::default(), Admission::unpaced(SLICE));
        let limits = range::Settings {
            coordinators: link.clone(),
            admission: admission.clone(),
            scanned_keys: scanned.clone(),
            ..Default::default()
        };
        let kv = LocalKv::new(clock.clone(), &[], limits);
        let (stops_at, stopped, sent) = Default::default();
        let wire = Arc::new(Wire { kv: kv.clone(), stops_at, stopped, goes_on: Semaphore::new(0), sent });
        let gateway = |node, sender: Arc<dyn KvSender>| {
            let settings = Settings { admission: admission.clone(), ..Settings::default() };
            support::coordinator(
                node,
                sender,
                Arc::new(kv.clone()),
                clock.clone(),
                settings,
                Some(link.clone()),
            )
        };
        let (large, other) = (gateway(1, wire.clone()), gateway(2, Arc::new(kv.clone())));
        link.large.get_or_init(|| large.clone());
        let mut load = begin(&large);
        (0..ROWS).for_each(|row| load.put(key(row), "old".into()).unwrap());
        load.commit().await.unwrap();
        large.settled().await;
        wire.sent.lock().clear();
        World { wire, link, large, other, scanned }
    }

    /// Reads all rows and makes them "new". Returns when the commit has come to the first such request.
    async fn update_until(
        &self,
        stops_at: impl FnMut(&Request) -> bool + Send + 'static,
    ) -> JoinHandle<Result<Committed, Error>> {
        let mut txn = begin(&self.large);
        for (key, _) in txn.scan_all(Span::new(key(0), key(2 * ROWS)), ScanOptions::default()).await.unwrap()
        {
            txn.put(key, "new".into()).unwrap();
        }
        *self.wire.stops_at.lock() = Some(Box::new(stops_at));
        let committing = tokio::spawn(txn.commit());
        self.wire.stopped.notified().await;
        // The other prepares of the window end.
        tokio::time::sleep(Duration::from_millis(10)).await;
        committing
    }

    async fn finish(&self, committing: JoinHandle<Result<Committed, Error>>) -> Result<Timestamp, Error> {
        self.wire.goes_on.add_permits(1);
        Ok(committing.await.unwrap()?.commit_ts.unwrap())
    }
}

/// Returns whether the commit lies above a reader that has passed it.
async fn commits_above_its_reader() -> bool {
    let world = World::new().await;
    let committing = world.update_until(is_last_prepare).await;
    let (mut reader, began) = (begin(&world.other), Instant::now());
    assert_eq!(get(&mut reader, 3).await, "old");
    let rows = reader.scan_all(Span::new(key(0), key(50)), ScanOptions::default()).await.unwrap();
    assert!(rows.len() == 50 && rows.iter().all(|(_, value)| value == "old"));
    assert_eq!(began.elapsed(), Duration::ZERO);
    if world.finish(committing).await.unwrap() <= reader.read_ts().unwrap() {
        return false;
    }
    assert_eq!(get(&mut reader, 4).await, "old", "the commit is not uncertain for it");
    assert_eq!(get(&mut begin(&world.other), 4).await, "new");
    true
}

#[tokio::test(start_paused = true)]
async fn readers_pass_an_open_commit() {
    assert!(commits_above_its_reader().await);
    let _bug = txn::planted::plant(txn::planted::Bug::CommitBelowPromise);
    assert!(!commits_above_its_reader().await);
}

#[tokio::test(start_paused = true)]
async fn an_export_passes_an_open_commit_and_the_next_one_has_it() {
    let world = World::new().await;
    let now = || world.other.clock().now().unwrap();
    let count = async |after, upto| {
        let options = txn::ExportOptions { span: Span::all(), after, upto, all_versions: true };
        let (mut stream, mut count) = (world.other.export(options), 0);
        while let Some(page) = stream.next_page().await.unwrap() {
            count += page.len();
        }
        count
    };
    let after = now();
    let committing = world.update_until(is_last_prepare).await;
    let (upto, began) = (now(), Instant::now());
    assert_eq!((count(after, upto).await, began.elapsed()), (0, Duration::ZERO));
    world.finish(committing).await.unwrap();
    assert_eq!(count(upto, now()).await, ROWS);
}

#[tokio::test(start_paused = true)]
async fn a_small_commit_that_has_read_its_rows_passes_too() {
    let world = World::new().await;
    let committing = world.update_until(is_last_prepare).await;
    let mut small = begin(&world.other);
    let value = get(&mut small, 3).await;
    small.put(key(3 * ROWS), value).unwrap();
    let small = small.commit().await.unwrap().commit_ts.unwrap();
    assert!(world.finish(committing).await.unwrap() > small);
}

#[tokio::test(start_paused = true)]
async fn a_split_divides_a_prepare_and_aborts_nothing() {
    let world = World::new().await;
    let committing = world.update_until(is_last_prepare).await;
    for row in [ROWS - 5, ROWS - 2] {
        world.wire.kv.split(&key(row)).unwrap();
    }
    world.finish(committing).await.unwrap();
    let rows =
        begin(&world.other).scan_all(Span::new(key(0), key(ROWS)), ScanOptions::default()).await.unwrap();
    assert!(rows.len() == ROWS && rows.iter().all(|(_, value)| value == "new"));
    for request in world.wire.sent.lock().iter() {
        match request {
            Request::Prepare(prepare) => assert!(prepare.writes.len() <= SLICE),
            Request::Record(record) => assert!(!matches!(record.new, Some(TxnRecord::Aborted { .. }))),
            _ => {}
        }
    }
}

/// Stops an update, which has given a promise, at its second validation.
async fn until_second_validation(world: &World) -> JoinHandle<Result<Committed, Error>> {
    let committing = world.update_until(is_last_prepare).await;
    get(&mut begin(&world.other), 3).await;
    let mut validations = 0;
    *world.wire.stops_at.lock() = Some(Box::new(move |request| {
        validations += usize::from(matches!(request, Request::Validate(_)));
        validations == 2
    }));
    world.wire.goes_on.add_permits(1);
    committing
}

#[tokio::test(start_paused = true)]
async fn the_last_validation_does_not_walk_the_rows_again() {
    let world = World::new().await;
    let committing = until_second_validation(&world).await;
    world.wire.stopped.notified().await;
    let before = world.scanned.get();
    world.finish(committing).await.unwrap();
    assert!(before >= 2 * ROWS as u64 && world.scanned.get() == before);
}

async fn insert_between_validations() -> Result<Timestamp, Error> {
    let world = World::new().await;
    let committing = until_second_validation(&world).await;
    // The first validation is over, and the commit waits for the uncertainty interval of its reader.
    tokio::time::sleep(Duration::from_millis(50)).await;
    let mut insert = begin(&world.other);
    insert.put(key(ROWS + 1), "phantom".into()).unwrap();
    insert.commit().await.unwrap();
    world.finish(committing).await
}

#[tokio::test(start_paused = true)]
async fn a_write_between_two_validations_is_found() {
    assert!(matches!(insert_between_validations().await, Err(Error::Conflict { .. })));
    let _bug = range::planted::plant(range::planted::Bug::WatchMissesWrites);
    assert!(insert_between_validations().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_small_commit_with_a_long_read_is_validated() {
    for changes in [false, true] {
        let world = World::new().await;
        let mut report = begin(&world.large);
        report.scan_all(Span::new(key(0), key(ROWS)), ScanOptions::default()).await.unwrap();
        report.put(key(3 * ROWS), "sum".into()).unwrap();
        if changes {
            let mut change = begin(&world.other);
            change.put(key(ROWS - 1), "new".into()).unwrap();
            change.commit().await.unwrap();
        }
        assert_eq!(matches!(report.commit().await, Err(Error::Conflict { .. })), changes);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_coordinator_without_a_connection_is_taken_for_dead() {
    for (away, survives) in [(0, true), (1, true), (2, false)] {
        let world = World::new().await;
        let committing = world.update_until(is_last_prepare).await;
        *world.link.away.lock() = Some(Duration::from_secs(away));
        let mut reader = begin(&world.other);
        let reading = tokio::spawn(async move { get(&mut reader, 3).await });
        // Longer than any other wait for an intent.
        tokio::time::sleep(Duration::from_secs(30)).await;
        *world.link.away.lock() = None;
        assert_eq!(reading.await.unwrap(), "old");
        assert_eq!(world.finish(committing).await.is_ok(), survives);
    }
}
