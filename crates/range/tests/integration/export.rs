//! Exports find all changes, and look only at the changed keys if they can (B1 to B4).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admission::Admission;
use base::env::Rng;
use base::metrics::Registry;
use base::{Key, Span, Timestamp};
use proto::{
    CommitRequest, Decision, ExportPosition, ExportRequest, ExportedVersion, GcRequest, KvError, Merge,
    MergeRequest, PrepareRequest, Request, Response,
};
use range::planted::{Bug, plant};
use range::{Exports, Settings};

use crate::support::*;

const SECOND: Duration = Duration::from_secs(1);

struct Node {
    w: World,
    exports: Exports,
    metrics: Registry,
}

fn name(number: u64) -> String {
    format!("k{number:05}")
}

fn request(span: Span, after: Timestamp, upto: Timestamp) -> ExportRequest {
    let from = ExportPosition::start_of(span.start);
    ExportRequest { from, end: span.end, after, upto, all_versions: true, bytes_max: u64::MAX }
}

impl Node {
    fn new(splits: &[&str], slice_keys: usize, bytes_max: u64) -> Node {
        let metrics = Registry::default();
        let (admission, exports) = (Admission::unpaced(slice_keys), Exports::new(bytes_max, &metrics));
        let w = world_with(splits, Settings { admission, exports: exports.clone(), ..settings() });
        let node = Node { w, exports, metrics };
        node.later(SECOND);
        node
    }

    fn later(&self, by: Duration) -> Timestamp {
        self.w.clock.advance(by);
        self.w.kv.clock().now().unwrap()
    }

    fn pages(&self, way: &str) -> u64 {
        self.metrics.counter("export_pages_total", &[("way", way)], "").get()
    }

    fn memory(&self) -> i64 {
        self.metrics.gauge("export_changed_keys_bytes", &[], "").get()
    }

    fn trim(&self) {
        let lacks_memory = self.exports.lacks_memory();
        for range in self.w.kv.descriptors() {
            self.w.kv.range(&range.span.start).trim_changed_keys(lacks_memory);
        }
    }

    /// Writes the value to these keys of one range, a second later. An empty value deletes them.
    async fn set(&self, numbers: impl IntoIterator<Item = u64>, value: &str) {
        let names: Vec<String> = numbers.into_iter().map(name).collect();
        let writes: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), value)).collect();
        let at = self.later(SECOND).wall;
        self.w.commit(CommitRequest { deadline: Timestamp::MAX, ..commit(at, &writes, at) }).await.unwrap();
    }

    /// Adds the next page to `found`.
    async fn page(&self, rest: &mut ExportRequest, found: &mut Vec<ExportedVersion>) -> Result<(), KvError> {
        let Response::Export(page) = self.w.send(Request::Export(rest.clone())).await? else {
            panic!("another response");
        };
        assert_ne!(page.next, rest.from, "a page makes progress");
        found.extend(page.versions);
        rest.from = page.next;
        Ok(())
    }

    /// Exports from `after` until now, and moves `after` there. Returns the numbers of versions and of examined keys.
    async fn increment(&self, after: &mut Timestamp) -> Result<(usize, u64), KvError> {
        let examined = self.metrics.counter("export_keys_total", &[], "");
        let (before, upto) = (examined.get(), self.later(SECOND));
        let (mut rest, mut found) = (request(Span::all(), *after, upto), Vec::new());
        while !rest.is_done() {
            self.page(&mut rest, &mut found).await?;
        }
        *after = upto;
        Ok((found.len(), examined.get() - before))
    }
}

#[tokio::test]
async fn an_increment_examines_only_the_changed_keys() {
    let node = Node::new(&[&name(3000)], 1024, 1 << 20);
    node.set(0..3000, "old").await;
    node.set(3000..5000, "old").await;
    let (mut fast, mut slow) = (node.later(SECOND), node.later(SECOND));
    node.set(10..13, "new").await;
    assert_eq!(node.memory(), 0, "nobody exports");
    assert_eq!(node.increment(&mut fast).await, Ok((3, 3000)), "only the range with writes is scanned");
    assert_eq!(node.increment(&mut slow).await, Ok((3, 3000)));
    for round in 0..5 {
        node.set([round, 2000], "").await;
        node.set([4000], "newer").await;
        let mut retry = fast;
        assert_eq!(node.increment(&mut fast).await, Ok((3, 3)));
        assert_eq!(node.increment(&mut retry).await, Ok((3, 3)));
        assert_eq!(node.increment(&mut fast).await, Ok((0, 0)));
        node.trim();
    }
    assert_eq!(node.increment(&mut slow).await, Ok((15, 7)));
    assert_eq!(node.pages("scan"), 2);

    node.w.kv.restart(&key(&name(4000)));
    assert_eq!(node.increment(&mut fast).await, Ok((0, 2000)));
    assert_eq!(node.increment(&mut fast).await, Ok((0, 0)));
}

#[tokio::test]
async fn changed_keys_are_kept_for_the_slowest_consumer_and_go_when_exports_stop() {
    let node = Node::new(&[], 1024, 1 << 20);
    node.set(0..1000, "old").await;
    let mut hourly = node.later(SECOND);
    let mut fast = node.later(3600 * SECOND);
    assert_eq!(node.increment(&mut hourly).await, Ok((0, 0)));
    for minute in 0..60 {
        node.set([minute], "new").await;
        assert_eq!(node.increment(&mut fast).await, Ok((1, 1)));
        node.later(58 * SECOND);
        node.trim();
    }
    assert_eq!(node.increment(&mut hourly).await, Ok((60, 60)));
    assert!(node.memory() > 0);

    node.later(3 * 3600 * SECOND);
    node.trim();
    node.set(0..10, "newer").await;
    assert_eq!(node.memory(), 0);
    assert_eq!(node.increment(&mut hourly).await, Ok((10, 1000)));
}

#[tokio::test]
async fn the_changed_keys_of_all_ranges_share_one_limit() {
    const BYTES_MAX: i64 = 40_000;
    let node = Node::new(&[&name(1000), &name(2000), &name(3000)], 1024, BYTES_MAX as u64);
    let mut after = node.later(SECOND);
    node.increment(&mut after).await.unwrap();
    let mut highest = 0;
    for part in 0..10 {
        for first in [0, 1000, 2000, 3000].map(|range| range + part * 100) {
            node.set(first..first + 100, "v").await;
            highest = highest.max(node.memory());
        }
    }
    assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&highest), "{highest} bytes");
    assert_eq!(node.increment(&mut after).await, Ok((4000, 4000)));
    node.w.kv.restart_all();
    assert_eq!(node.memory(), 0);
}

#[tokio::test]
async fn a_fast_consumer_does_not_cost_a_slower_one_its_changed_keys_when_memory_is_short() {
    const BYTES_MAX: i64 = 200_000;
    let node = Node::new(&[&name(5000)], 1024, BYTES_MAX as u64);
    // This consumer asks for more than fits.
    let mut hourly = node.later(SECOND);
    let mut fast = node.later(3600 * SECOND);
    node.increment(&mut hourly).await.unwrap();
    let mut slow = fast;
    for round in 1..=40 {
        for first in [0, 5000].map(|range| range + round * 50) {
            node.set(first..first + 50, "v").await;
        }
        node.later(10 * SECOND);
        assert_eq!(node.increment(&mut fast).await, Ok((100, 100)));
        assert_eq!(node.increment(&mut fast).await, Ok((0, 0)));
        node.trim();
        assert!(node.memory() <= BYTES_MAX * 3 / 4, "{} bytes", node.memory());
        if round % 5 == 0 {
            assert_eq!(node.increment(&mut slow).await, Ok((500, 500)), "round {round}");
        }
    }
}

#[tokio::test]
async fn a_scan_that_finds_nothing_answers_after_some_steps() {
    let node = Node::new(&[], 8, 1 << 20);
    let before = node.later(SECOND);
    for first in (0..1500).step_by(25) {
        node.set(first..first + 25, "v").await;
    }
    let (mut rest, mut found) = (request(Span::all(), before, before.next()), Vec::new());
    node.page(&mut rest, &mut found).await.unwrap();
    // It has 32 steps, and a step of a scan has four slices.
    assert_eq!((found, rest.from.key), (Vec::new(), key(&name(32 * 4 * 8 - 1)).next()));
}

/// A scenario succeeds, and fails with the bug.
async fn assert_needs_rule(bug: Bug, succeeds: impl AsyncFn() -> bool) {
    assert!(succeeds().await);
    let _planted = plant(bug);
    assert!(!succeeds().await);
}

#[tokio::test]
async fn b2_an_intent_from_before_the_interval_may_commit_inside() {
    assert_needs_rule(Bug::ExportSkipsOldIntents, async || {
        let node = Node::new(&[], 1024, 1 << 20);
        let prepare = prepare(1, 1, &[("a", "v")], node.later(SECOND).wall);
        node.w.prepare(PrepareRequest { deadline: Timestamp::MAX, ..prepare }).await.unwrap();
        matches!(node.increment(&mut node.later(SECOND)).await, Err(KvError::Intents(_)))
    })
    .await;
}

#[tokio::test]
async fn b3_a_collected_tombstone_is_not_missed_silently() {
    assert_needs_rule(Bug::ExportChecksGcAtEnd, async || {
        let node = Node::new(&[], 1024, 1 << 20);
        node.set([1], "v").await;
        let mut after = node.later(SECOND);
        node.set([1], "").await;
        let threshold = node.later(SECOND);
        node.w.send(Request::Gc(GcRequest { span: Span::all(), threshold })).await.unwrap();
        matches!(node.increment(&mut after).await, Err(KvError::BelowGcThreshold { .. }))
    })
    .await;
}

#[tokio::test]
async fn b4_a_merged_range_exports_the_changes_of_both() {
    assert_needs_rule(Bug::ChangedKeysSurviveMerge, async || {
        let node = Node::new(&[&name(100)], 1024, 1 << 20);
        let mut after = node.later(SECOND);
        node.increment(&mut after).await.unwrap();
        node.set([1], "left").await;
        node.set([101], "right").await;
        let [left, right] = node.w.kv.descriptors().try_into().unwrap();
        let merge = Box::new(Merge { left, right, begun: node.later(SECOND), is_join: false });
        let step = async |step| node.w.send(Request::Merge(step)).await.unwrap();
        step(MergeRequest::Allow(key(&name(100)), true)).await;
        let Response::Frozen(mark) = step(MergeRequest::Freeze(merge.clone())).await else { panic!() };
        assert!(matches!(step(MergeRequest::Commit(merge, mark)).await, Response::Merged(true)));
        node.increment(&mut after).await.unwrap().0 == 2
    })
    .await;
}

const KEYS: u64 = 60;

/// Random requests, and the versions that they must leave.
struct History {
    node: Node,
    rng: Rng,
    versions: BTreeMap<(Key, Reverse<Timestamp>), ExportedVersion>,
    /// The undecided transactions, with the timestamps of their intents.
    prepared: BTreeMap<u64, (Timestamp, Vec<proto::Write>)>,
    decided: BTreeMap<u64, Decision>,
    gc_threshold: Timestamp,
}

impl History {
    fn any_key(&self) -> Key {
        key(&name(self.rng.below(KEYS).min(self.rng.below(2 * KEYS))))
    }

    /// A timestamp from the last few requests, or seldom from long ago.
    fn past(&self, now: Timestamp) -> Timestamp {
        let most = [300, 3_000, 3_000, 30_000, 100_000_000_000][self.rng.below(5) as usize];
        let drawn = now.sub(Duration::from_nanos(self.rng.below(most)));
        // The ends of an interval matter most where a version lies.
        let stamps = self.versions.values().map(|version| version.commit_ts);
        stamps.filter(|at| *at <= drawn).max().filter(|_| self.rng.below(2) == 0).unwrap_or(drawn)
    }

    fn commit(&mut self, id: u64, commit_ts: Timestamp, writes: Vec<proto::Write>) {
        for proto::Write { key, value } in writes {
            let version = ExportedVersion { key: key.clone(), commit_ts, txn: txn(id).id, value };
            self.versions.insert((key, Reverse(commit_ts)), version);
        }
    }

    async fn write(&mut self, id: u64, now: Timestamp) {
        let count = [1, 1, 3, 20][self.rng.below(4) as usize];
        let mut keys: BTreeSet<Key> = (0..count).map(|_| self.any_key()).collect();
        let range = self.node.w.kv.range(keys.first().unwrap()).descriptor();
        keys.retain(|key| range.span.contains(key.as_bytes()));
        let value = || (self.rng.below(4) > 0).then(|| id.to_string().into());
        let writes: Vec<_> = keys.into_iter().map(|key| proto::Write { key, value: value() }).collect();
        let (sent, deadline, at) = (writes.clone(), Timestamp::MAX, now.wall - self.rng.below(500));
        let request = match self.rng.below(3) {
            0 => Request::Prepare(PrepareRequest {
                writes: sent,
                deadline,
                ..prepare(id, 1, &[("a", "")], at)
            }),
            _ => Request::Commit(CommitRequest { writes: sent, deadline, ..commit(id, &[], at) }),
        };
        match self.node.w.send(request).await {
            Ok(Response::Committed(commit_ts)) => self.commit(id, commit_ts, writes),
            Ok(Response::Prepared(prepare_ts)) => drop(self.prepared.insert(id, (prepare_ts, writes))),
            Err(KvError::Intents(_)) => {}
            other => panic!("{other:?}"),
        }
    }

    /// Resolves one intent. The others of its transaction stay.
    async fn resolve(&mut self, id: u64, key: &Key) {
        if let Some((prepare_ts, writes)) = self.prepared.remove(&id) {
            let commit_ts = self.past(self.node.later(Duration::ZERO)).max(prepare_ts);
            let commits = self.rng.below(4) > 0;
            self.decided.insert(id, if commits { Decision::Committed(commit_ts) } else { Decision::Aborted });
            self.commit(id, commit_ts, if commits { writes } else { Vec::new() });
        }
        let name = std::str::from_utf8(key.as_bytes()).unwrap();
        self.node.w.resolve(id, &[name], self.decided[&id]).await.unwrap();
    }

    /// What may also happen between two pages.
    async fn disturb(&mut self, id: u64) {
        let now = self.node.later(Duration::from_nanos(1 + self.rng.below(200)));
        let kv = self.node.w.kv.clone();
        match self.rng.below(200) {
            0 => kv.restart(&self.any_key()),
            // It fails if a range starts there.
            1 => drop(kv.split(&self.any_key())),
            2 | 3 => {
                self.node.later(SECOND * self.rng.below(80) as u32);
                self.node.trim();
            }
            4 | 5 => {
                let (span, threshold) = (kv.range(&self.any_key()).descriptor().span.clone(), self.past(now));
                self.node.w.send(Request::Gc(GcRequest { span, threshold })).await.unwrap();
                self.gc_threshold = self.gc_threshold.max(threshold);
            }
            6..30 => {
                let oldest = self.prepared.first_key_value();
                if let Some((id, key)) = oldest.map(|(id, (_, writes))| (*id, writes[0].key.clone())) {
                    self.resolve(id, &key).await;
                }
            }
            _ => self.write(id, now).await,
        }
    }

    async fn check_export(&mut self, ids: &mut impl Iterator<Item = u64>) {
        let upto = self.past(self.node.later(Duration::ZERO));
        let (after, all_versions) = (self.past(upto), self.rng.below(3) > 0);
        let span =
            if self.rng.below(2) == 0 { Span::all() } else { Span::new(self.any_key(), self.any_key()) };
        let bytes_max = [1, 500, u64::MAX][self.rng.below(3) as usize];
        let mut rest = ExportRequest { all_versions, bytes_max, ..request(span.clone(), after, upto) };
        let mut found = Vec::new();
        while !rest.is_done() {
            match self.node.page(&mut rest, &mut found).await {
                Ok(()) if self.rng.below(10) == 0 => self.disturb(ids.next().unwrap()).await,
                Ok(()) => {}
                Err(KvError::Intents(intents)) => {
                    self.resolve(intents[0].1.txn.id.0 as u64, &intents[0].0).await;
                }
                Err(KvError::BelowGcThreshold { .. }) if after < self.gc_threshold => return,
                Err(error) => panic!("{error}"),
            }
        }
        let is_wanted = |version: &&ExportedVersion| {
            span.contains(version.key.as_bytes()) && after < version.commit_ts && version.commit_ts <= upto
        };
        let mut expected: Vec<_> = self.versions.values().filter(is_wanted).cloned().collect();
        expected.dedup_by(|older, newer| !all_versions && older.key == newer.key);
        assert_eq!(found, expected, "{span} in ({after}, {upto}]");
    }
}

#[tokio::test]
async fn the_shortcut_and_the_scan_agree_with_a_model() {
    // Each step of the shortcut is compared with its scan.
    range::serving_checker::watch();
    let (mut scans, mut shortcuts) = (0, 0);
    for seed in 0..24 {
        println!("seed {seed}");
        let node = Node::new(&[], [8, 1024][seed % 2], [4_000, 1 << 20, 1 << 20][seed % 3]);
        let (versions, prepared, decided, gc_threshold) = Default::default();
        let rng = Rng::new(seed as u64);
        let mut history = History { node, rng, versions, prepared, decided, gc_threshold };
        let mut ids = 1..;
        for _ in 0..100 {
            for _ in 0..history.rng.below(8) {
                history.disturb(ids.next().unwrap()).await;
            }
            history.check_export(&mut ids).await;
        }
        scans += history.node.pages("scan");
        shortcuts += history.node.pages("shortcut");
    }
    assert!(scans > 1000 && shortcuts > 1000, "{scans} scans, {shortcuts} shortcuts");
}
