//! Crashes at every call of an engine, also during log truncation: no acknowledged write is lost, and no write is there
//! in part.
//!
//! Before and after each call that changes an engine, the test copies what a crash would leave, with the number of
//! acknowledged commits. Then it opens a store from every copy.

mod loads;

use std::path::Path;
use std::sync::Arc;

use base::{GroupId, Key};
use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use proto::{Request, Response, SplitRequest};
use storage::{Engine, EngineStats, Engines, Health, Snapshot, Space, WriteBatch};

use crate::Store;
use crate::config::Config;
use crate::planted::{Bug, Bugs};
use crate::testing::{Disks, R1, Setup, commit, count, get_many, increment, steps};

/// The disks after a crash at one moment.
struct CrashPoint {
    disks: Disks,
    acknowledged: u64,
    what: String,
}

struct Recorder {
    disks: Disks,
    /// The greatest count that was acknowledged.
    acknowledged: Mutex<u64>,
    points: Mutex<Vec<CrashPoint>>,
}

impl Recorder {
    fn record(&self, what: &str) {
        // All writes survive, as after `kill -9`, or only the synced ones, as after a power loss.
        for data_survives in [false, true] {
            let disks = self.disks.crashed(data_survives);
            let what = format!("{what}, data survives: {data_survives}");
            self.points.lock().push(CrashPoint { disks, acknowledged: *self.acknowledged.lock(), what });
        }
    }
}

struct Recording {
    inner: Arc<dyn Engine>,
    name: &'static str,
    recorder: Arc<Recorder>,
}

impl Recording {
    fn around<T>(&self, call: &str, work: impl FnOnce() -> T) -> T {
        self.recorder.record(&format!("before {call} of {}", self.name));
        let out = work();
        self.recorder.record(&format!("after {call} of {}", self.name));
        out
    }
}

impl Engine for Recording {
    fn snapshot(&self) -> storage::Result<Arc<dyn Snapshot>> {
        self.inner.snapshot()
    }
    fn get(&self, space: Space, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.inner.get(space, key)
    }
    fn get_durable(&self, space: Space, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.inner.get_durable(space, key)
    }
    fn write(&self, batch: &WriteBatch) -> storage::Result<()> {
        self.around("write", || self.inner.write(batch))
    }
    fn ingest_ahead(&self, sorted: &storage::sorted::Sorted, span: &base::Span) -> storage::Result<()> {
        self.around("ingest", || self.inner.ingest_ahead(sorted, span))
    }
    fn sync(&self) -> storage::Result<()> {
        self.around("sync", || self.inner.sync())
    }
    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> storage::Result<u64> {
        self.inner.approximate_size(space, start, end)
    }
    fn checkpoint(&self, path: &Path) -> storage::Result<()> {
        self.inner.checkpoint(path)
    }
    fn health(&self) -> Health {
        self.inner.health()
    }
    fn stats(&self) -> EngineStats {
        self.inner.stats()
    }
}

/// How a workload truncates the log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Truncation {
    /// Never.
    Never,
    /// By the store, with a limit of a few entries.
    BySize,
    /// By the test, up to the last entry, whether that is durable or not.
    UpToNow,
}

fn recording(disks: &Disks) -> (Arc<Recorder>, Engines) {
    let recorder =
        Arc::new(Recorder { disks: disks.clone(), acknowledged: Mutex::new(0), points: Mutex::default() });
    let wrap = |inner: Arc<dyn Engine>, name| -> Arc<dyn Engine> {
        Arc::new(Recording { inner, name, recorder: recorder.clone() })
    };
    let engines = Engines {
        data: wrap(Arc::new(disks.data.clone()), "data"),
        log: wrap(Arc::new(disks.log.clone()), "log"),
    };
    (recorder, engines)
}

async fn crash_points(truncation: Truncation, bugs: Bugs) -> Vec<CrashPoint> {
    let disks = Disks::default();
    let (recorder, engines) = recording(&disks);
    let mut config = Config::default();
    if truncation == Truncation::BySize {
        config.log_bytes_max = 300;
        config.log_bytes_flush = 600;
    }
    let setup = Setup { engines: Some(engines), config, bugs, ..Setup::default() };
    let store = setup.open(&disks).await;
    for round in 0..12 {
        let told = |n: u64| {
            let mut acknowledged = recorder.acknowledged.lock();
            *acknowledged = n.max(*acknowledged);
        };
        if round % 3 == 0 {
            told(increment(&store).await.unwrap());
        } else {
            join_all((0..3).map(|_| async { told(increment(&store).await.unwrap()) })).await;
        }
        if truncation == Truncation::UpToNow && round % 4 == 3 {
            let group = store.replica(R1).unwrap().group().clone();
            let last = group.last_applied().unwrap();
            group.purge(last.index).await.unwrap();
            assert_eq!(group.purged(), Some(last));
        }
    }
    if truncation == Truncation::BySize {
        assert!(store.replica(R1).unwrap().group().purged().is_some(), "the log was never truncated");
    }
    store.shutdown().await;
    assert_eq!(*recorder.acknowledged.lock(), 28);
    std::mem::take(&mut *recorder.points.lock())
}

/// Opens a store after a crash and checks it.
async fn examine(point: &CrashPoint) -> Result<(), String> {
    let wrong = |why: String| Err(format!("crash {}: {why}", point.what));
    if crate::descriptors(&point.disks.data).unwrap().is_empty() {
        // Before the bootstrap is durable there is no range, and nothing was acknowledged.
        return match point.acknowledged {
            0 => Ok(()),
            n => wrong(format!("{n} commits were acknowledged, but the range is lost")),
        };
    }
    let setup = Setup::default();
    let store = match setup.try_open(&point.disks).await {
        Ok(store) => store,
        Err(e) => return wrong(format!("the store does not open: {e}")),
    };
    let next = match increment(&store).await {
        Ok(next) => next,
        Err(e) => return wrong(format!("it does not serve: {e}")),
    };
    store.shutdown().await;
    if next <= point.acknowledged {
        return wrong(format!(
            "{} commits were acknowledged, {} were recovered",
            point.acknowledged,
            next - 1
        ));
    }
    let (count, steps) = (count(&point.disks.data), steps(&point.disks.data));
    if count != next || steps != (1..=next).collect::<Vec<_>>() {
        return wrong(format!("count {count}, steps {steps:?}: a commit is there in part"));
    }
    Ok(())
}

async fn first_wrong(truncation: Truncation, bugs: Bugs) -> Option<String> {
    let points = crash_points(truncation, bugs).await;
    assert!(points.len() > 50, "only {} points", points.len());
    for point in &points {
        if let Err(why) = examine(point).await {
            return Some(why);
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn a_crash_at_any_call_loses_nothing_acknowledged() {
    assert_eq!(first_wrong(Truncation::Never, Bugs::default()).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_crash_around_a_truncation_by_size_loses_nothing_acknowledged() {
    assert_eq!(first_wrong(Truncation::BySize, Bugs::default()).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_crash_around_an_ordered_purge_loses_nothing_acknowledged() {
    assert_eq!(first_wrong(Truncation::UpToNow, Bugs::default()).await, None);
}

#[tokio::test(start_paused = true)]
async fn planted_a_purge_beyond_the_durable_index_is_found() {
    let found = first_wrong(Truncation::UpToNow, Bugs::planted(Bug::PurgeBeyondDurable)).await;
    assert!(found.is_some(), "T13: no crash shows the planted bug");
}

#[tokio::test(start_paused = true)]
async fn planted_an_acknowledgement_before_the_sync_is_found() {
    let found = first_wrong(Truncation::Never, Bugs::planted(Bug::AcknowledgeBeforeSync)).await;
    assert!(found.is_some(), "no crash shows the planted bug");
}

/// Repeated crashes during commits, on the same disks.
#[tokio::test(start_paused = true)]
async fn twenty_crashes_in_a_row_lose_nothing_acknowledged() {
    let mut disks = Disks::default();
    let mut acknowledged = 0;
    for round in 0..20u64 {
        let config = Config { log_bytes_max: 1_000, log_bytes_flush: 3_000, ..Config::default() };
        let store = Setup { config, ..Setup::default() }.open(&disks).await;
        let mut working: Vec<_> = (0..4).map(|_| Box::pin(increment(&store))).collect();
        for _ in 0..=round {
            let (result, at, _) = futures::future::select_all(&mut working).await;
            acknowledged = acknowledged.max(result.unwrap());
            working[at] = Box::pin(increment(&store));
        }
        // The crash. Later writes of the old process go to engines that are not used again.
        let after = disks.crashed(round % 2 == 0);
        drop(working);
        store.shutdown().await;
        disks = after;
        let there = steps(&disks.data).len() as u64;
        assert_eq!(count(&disks.data), there, "round {round}");
    }
    let store = Setup::default().open(&disks).await;
    let next = increment(&store).await.unwrap();
    assert!(next > acknowledged, "{acknowledged} acknowledged, {} recovered", next - 1);
    store.shutdown().await;
    assert_eq!(steps(&disks.data), (1..=next).collect::<Vec<_>>());
}

/// The keys of the `n`-th commit of the test below.
fn keys_of(n: u64) -> [String; 3] {
    ["a", "b", "c"].map(|part| format!("{part}/{n}"))
}

/// With the evaluator of production: every acknowledged transaction is complete, and no transaction is there in part.
#[tokio::test(start_paused = true)]
async fn a_crash_at_any_call_leaves_whole_transactions() {
    const COMMITS: u64 = 9;
    let disks = Disks::default();
    let (recorder, engines) = recording(&disks);
    let config = Config { log_bytes_max: 600, log_bytes_flush: 1_200, ..Config::default() };
    let setup = Setup { engines: Some(engines), real: true, config, ..Setup::default() };
    let store = setup.open(&disks).await;
    for n in 1..=COMMITS {
        let keys = keys_of(n);
        let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
        store.send(R1, commit(&keys)).await.unwrap();
        *recorder.acknowledged.lock() = n;
    }
    store.shutdown().await;
    let points = std::mem::take(&mut *recorder.points.lock());
    for point in points.iter().filter(|p| !crate::descriptors(&p.disks.data).unwrap().is_empty()) {
        let store = Setup { real: true, ..Setup::default() }.open(&point.disks).await;
        for n in 1..=COMMITS {
            let keys = keys_of(n);
            let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
            let there = match store.send(R1, get_many(&keys)).await {
                Ok(Response::Get(values)) => values.iter().filter(|v| v.is_some()).count(),
                other => panic!("crash {}: {other:?}", point.what),
            };
            assert!(there == 3 || there == 0, "crash {}: commit {n} is there in part", point.what);
            assert!(there == 3 || n > point.acknowledged, "crash {}: commit {n} is lost", point.what);
        }
        store.shutdown().await;
    }
}

// -- around splits -------------------------------------------------------------------------------------------

/// Prefixes of the keys of commits to the left of all splits, and to the right.
const SIDES: [[&str; 3]; 2] = [["a", "b", "c"], ["x", "y", "z"]];

fn keys_on(side: usize, n: u64) -> [String; 3] {
    SIDES[side].map(|part| format!("{part}/{n}"))
}

/// The range of a key. Fails unless the ranges of the store cover every key exactly once.
fn range_of(store: &Store, key: &str) -> Result<GroupId, String> {
    let ranges = store.descriptors().map_err(|e| e.to_string())?;
    let whole = ranges.first().is_some_and(|first| first.span.start == Key::MIN)
        && ranges.last().is_some_and(|last| last.span.end == Key::MAX)
        && ranges.windows(2).all(|pair| pair[0].span.end == pair[1].span.start);
    if !whole {
        return Err(format!("ranges leave gaps or overlap: {ranges:?}"));
    }
    let found = ranges.iter().find(|range| range.span.contains(key.as_bytes()));
    found.map(|range| range.id).ok_or_else(|| format!("no range has {key}"))
}

async fn commit_on(store: &Store, side: usize, n: u64) -> Result<(), String> {
    let keys = keys_on(side, n);
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    let range = range_of(store, keys[0])?;
    store.send(range, commit(&keys)).await.map(drop).map_err(|e| format!("commit {n} in {range}: {e}"))
}

async fn split(store: &Store, at: &str, child: GroupId) {
    let range = range_of(store, at).unwrap();
    let request = SplitRequest { at: Key::from(at.as_bytes()), child };
    store.send(range, Request::Split(request)).await.unwrap();
}

/// Crash points of a store that commits on both sides while its range is split into two, and then three.
/// `acknowledged` of each point counts the commits on both sides, which alternate.
async fn crash_points_of_splits(bugs: Bugs) -> Vec<CrashPoint> {
    let disks = Disks::default();
    let (recorder, engines) = recording(&disks);
    let config = Config { log_bytes_max: 600, log_bytes_flush: 1_200, ..Config::default() };
    let setup = Setup { engines: Some(engines), real: true, config, bugs, ..Setup::default() };
    let store = setup.open(&disks).await;
    let mut done = 0;
    for n in 1..=9 {
        for side in [0, 1] {
            commit_on(&store, side, n).await.unwrap();
            done += 1;
            *recorder.acknowledged.lock() = done;
        }
        match n {
            3 => split(&store, "m", GroupId(2)).await,
            6 => split(&store, "w", GroupId(3)).await,
            _ => {}
        }
    }
    assert_eq!(range_of(&store, "x/1"), Ok(GroupId(3)));
    store.shutdown().await;
    std::mem::take(&mut *recorder.points.lock())
}

async fn examine_splits(point: &CrashPoint, bugs: Bugs) -> Result<(), String> {
    let wrong = |why: String| Err(format!("crash {}: {why}", point.what));
    let store = match (Setup { real: true, bugs, ..Setup::default() }).try_open(&point.disks).await {
        Ok(store) => store,
        Err(e) => return wrong(format!("the store does not open: {e}")),
    };
    let mut result = Ok(());
    for n in 1..=9u64 {
        for side in [0, 1] {
            let keys = keys_on(side, n);
            let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
            let range = match range_of(&store, keys[0]) {
                Ok(range) => range,
                Err(why) => return wrong(why),
            };
            let there = match store.send(range, get_many(&keys)).await {
                Ok(Response::Get(values)) => values.iter().filter(|v| v.is_some()).count(),
                other => return wrong(format!("{range} answers {other:?}")),
            };
            let acknowledged = (n - 1) * 2 + (side as u64) < point.acknowledged;
            if there != 3 && (there != 0 || acknowledged) {
                result = wrong(format!("{range} has {there} of 3 keys of commit {n} on side {side}"));
            }
        }
    }
    for side in [0, 1] {
        if let Err(why) = commit_on(&store, side, 100).await {
            result = result.and(wrong(why));
        }
    }
    store.shutdown().await;
    result
}

async fn first_wrong_split(bugs: Bugs) -> Option<String> {
    let points = crash_points_of_splits(bugs.clone()).await;
    assert!(points.len() > 100, "only {} points", points.len());
    for point in points.iter().filter(|p| !crate::descriptors(&p.disks.data).unwrap().is_empty()) {
        if let Err(why) = examine_splits(point, bugs.clone()).await {
            return Some(why);
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn a_crash_at_any_call_around_a_split_loses_nothing_acknowledged() {
    assert_eq!(first_wrong_split(Bugs::default()).await, None);
}

/// Applying a split again after a crash must not change the new range's log.
#[tokio::test(start_paused = true)]
async fn planted_a_split_that_empties_the_log_of_its_child_is_found() {
    assert!(first_wrong_split(Bugs::planted(Bug::SplitResetsLog)).await.is_some());
}
