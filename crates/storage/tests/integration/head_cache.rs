//! The cache of first entries returns the same as the engine below, also during concurrent writes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::env::Rng;
use base::metrics::Registry;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use storage::conformance::{self, Harness};
use storage::fault::{Call, FaultEngine};
use storage::keys::{intent_key, mvcc_prefix, version_key};
use storage::mvcc::write::put_version;
use storage::sorted::Sorted;
use storage::stripes::{Content, Filling, Stretch, StripeLimits};
use storage::{
    CursorOptions, Engine, EngineStats, HeadCache, Health, MemEngine, Result, Snapshot, Space, WriteBatch,
};

/// So few slots that keys share them.
const CACHE_BYTES: usize = 5 << 10;

#[derive(Default)]
struct Cached {
    engines: Vec<MemEngine>,
    paths: usize,
}

impl Harness for Cached {
    fn spaces(&self) -> Vec<Space> {
        Space::ALL.to_vec()
    }

    fn create(&mut self) -> Arc<dyn Engine> {
        let engine = MemEngine::new();
        self.engines.push(engine.clone());
        Arc::new(HeadCache::new(Arc::new(engine), CACHE_BYTES))
    }

    fn crash(&mut self, _engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        // Each check uses the engine that was created last.
        let engine = self.engines.last().unwrap().clone();
        engine.crash();
        Arc::new(HeadCache::new(Arc::new(engine), CACHE_BYTES))
    }

    fn fresh_path(&mut self) -> PathBuf {
        self.paths += 1;
        PathBuf::from(format!("checkpoint-{}", self.paths))
    }

    fn open_checkpoint(&mut self, _of: &Arc<dyn Engine>, path: &Path) -> Arc<dyn Engine> {
        Arc::new(self.engines.last().unwrap().open_checkpoint(path).unwrap())
    }
}

#[test]
fn conforms() {
    conformance::run(&mut Cached::default(), 0..100);
}

fn user_key(rng: &Rng) -> Vec<u8> {
    vec![b'k', rng.below(12) as u8]
}

/// A block of one version.
fn ingest(engine: &dyn Engine, key: &[u8], value: u64) {
    let mut batch = WriteBatch::new();
    batch.put(Space::Mvcc, &version_key(key, Timestamp::new(value % 40 + 1, 0)), &value.to_be_bytes());
    engine.ingest_ahead(&Sorted::Batch(batch), &Span::point(Key::from(key))).unwrap();
}

/// Changes the newest entries of some keys: versions, intents, versions older than others, whole spans.
fn write_something(engine: &dyn Engine, rng: &Rng) {
    if rng.below(10) == 0 {
        return ingest(engine, &user_key(rng), rng.next_u64());
    }
    let mut batch = WriteBatch::new();
    for _ in 0..=rng.below(2) {
        let key = user_key(rng);
        let version = version_key(&key, Timestamp::new(rng.below(40) + 1, 0));
        let value = rng.next_u64().to_be_bytes();
        match rng.below(20) {
            0..10 => batch.put(Space::Mvcc, &version, &value),
            10..13 => batch.put(Space::Mvcc, &intent_key(&key), &value),
            13..16 => {
                batch.delete(Space::Mvcc, &intent_key(&key));
                batch.put(Space::Mvcc, &version, &value);
            }
            16..19 => batch.delete(Space::Mvcc, &version),
            _ => batch.delete_range(Space::Mvcc, &mvcc_prefix(&key), &mvcc_prefix(&user_key(rng))),
        }
    }
    engine.write(&batch).unwrap();
}

/// An engine whose writes are visible before they return, and return in any order.
struct Delayed(MemEngine);

impl Engine for Delayed {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        self.0.snapshot()
    }
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get(space, key)
    }
    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get_durable(space, key)
    }
    fn write(&self, batch: &WriteBatch) -> Result<()> {
        self.0.write(batch)?;
        let yields = batch.byte_len() % 7;
        (0..yields).for_each(|_| std::thread::yield_now());
        Ok(())
    }
    fn sync(&self) -> Result<()> {
        self.0.sync()
    }
    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        self.0.approximate_size(space, start, end)
    }
    fn checkpoint(&self, path: &Path) -> Result<()> {
        self.0.checkpoint(path)
    }
    fn health(&self) -> Health {
        self.0.health()
    }
    fn stats(&self) -> EngineStats {
        self.0.stats()
    }
}

type Entries = Vec<(Bytes, Bytes)>;

/// The first entries of a key, in the order in which a reader sees them.
fn entries(snapshot: &Arc<dyn Snapshot>, options: CursorOptions, key: &[u8], max: usize) -> Entries {
    let mut cursor = snapshot.cursor(Space::Mvcc, options).unwrap();
    let mut found = Vec::new();
    let mut more = cursor.seek(&intent_key(key)).unwrap();
    while more && cursor.key().starts_with(&mvcc_prefix(key)) && found.len() < max {
        found.push((Bytes::copy_from_slice(cursor.key()), Bytes::copy_from_slice(cursor.value())));
        more = cursor.next().unwrap();
    }
    found
}

/// Compares a point cursor with a normal cursor on the same snapshot, which does not use the cache.
fn look(snapshot: &Arc<dyn Snapshot>, rng: &Rng) {
    let (key, max) = (user_key(rng), 1 + rng.below(3) as usize);
    let cached = entries(snapshot, CursorOptions::point(), &key, max);
    assert_eq!(cached, entries(snapshot, CursorOptions::default(), &key, max), "{key:?}");
    let intent = cached.into_iter().next().filter(|(first, _)| *first == intent_key(&key));
    assert_eq!(
        snapshot.get(Space::Mvcc, &intent_key(&key)).unwrap(),
        intent.map(|(_, value)| value),
        "{key:?}"
    );
}

/// Scans one key with a stripe that caches its entries. Returns whether they have come from the stripe.
fn look_at_stripe(snapshot: &Arc<dyn Snapshot>, key: &[u8]) -> bool {
    let (stripes, span) = (snapshot.stripes().unwrap(), Span::point(Key::from(key)));
    let expected = entries(snapshot, CursorOptions::default(), key, usize::MAX);
    match stripes.next(&span, Timestamp::ZERO, 1, &|_| true) {
        Stretch::Cached { contents, .. } => {
            assert_eq!(contents[0].downcast_ref::<Entries>(), Some(&expected), "{key:?}");
            return true;
        }
        Stretch::Fill { .. } => {
            let content = Some((Arc::new(expected) as Content, 100));
            stripes.store(
                Filling {
                    span: span.clone(),
                    is_small: false,
                    content,
                    is_too_large: false,
                    read_ts: Timestamp::ZERO,
                },
                &span,
            );
        }
        Stretch::Plain(_) => stripes.note(&span),
    }
    false
}

#[test]
fn cc2_a_stripe_has_what_its_snapshot_holds_while_others_write() {
    for seed in 0..20 {
        let limits = StripeLimits::new(1 << 20, &Registry::default());
        let engine = HeadCache::with_stripes(Arc::new(Delayed(MemEngine::new())), CACHE_BYTES, limits);
        std::thread::scope(|scope| {
            for thread in 0..4 {
                let engine = &engine;
                scope.spawn(move || {
                    let rng = Rng::new(seed * 100 + thread);
                    for _ in 0..100 {
                        write_something(engine, &rng);
                        let key = user_key(&rng);
                        for _ in 0..4 {
                            look_at_stripe(&engine.snapshot().unwrap(), &key);
                        }
                    }
                });
            }
        });
        let key = user_key(&Rng::new(seed));
        assert!([(); 3].map(|()| look_at_stripe(&engine.snapshot().unwrap(), &key))[2], "seed {seed}");
    }
}

#[test]
fn shows_what_its_snapshot_holds_while_others_write() {
    for seed in 0..20 {
        let engine = HeadCache::new(Arc::new(Delayed(MemEngine::new())), CACHE_BYTES);
        let over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for writer in 0..3 {
                let (engine, over) = (&engine, &over);
                scope.spawn(move || {
                    let rng = Rng::new(seed * 100 + writer);
                    while !over.load(Ordering::Relaxed) {
                        write_something(engine, &rng);
                    }
                });
            }
            let readers: Vec<_> = (10..12)
                .map(|reader| {
                    let engine = &engine;
                    scope.spawn(move || {
                        let rng = Rng::new(seed * 100 + reader);
                        for _ in 0..2_000 {
                            let snapshot = engine.snapshot().unwrap();
                            (0..rng.below(6)).for_each(|_| look(&snapshot, &rng));
                        }
                    })
                })
                .collect();
            let ends: Vec<_> = readers.into_iter().map(std::thread::ScopedJoinHandle::join).collect();
            over.store(true, Ordering::Relaxed);
            assert!(ends.iter().all(Result::is_ok), "seed {seed}");
        });
    }
}

#[test]
fn old_snapshots_stay_as_they_are() {
    let engine = HeadCache::new(Arc::new(MemEngine::new()), CACHE_BYTES);
    let rng = Rng::new(7);
    let mut snapshots = Vec::new();
    for _ in 0..3_000 {
        write_something(&engine, &rng);
        snapshots.push(engine.snapshot().unwrap());
        if snapshots.len() > 8 {
            snapshots.swap_remove(rng.below(8) as usize);
        }
        snapshots.iter().for_each(|snapshot| look(snapshot, &rng));
    }
}

#[test]
fn a_write_that_a_stall_has_refused_is_not_cached() {
    let inner = FaultEngine::new(Arc::new(MemEngine::new()));
    let (cached, key) = (HeadCache::new(Arc::new(inner.clone()), CACHE_BYTES), intent_key(b"k"));
    let exists = || {
        let mut cursor = cached.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::point()).unwrap();
        cursor.seek(&key).unwrap()
    };
    let mut batch = WriteBatch::new();
    batch.put(Space::Mvcc, &key, b"v");
    assert!(!exists());
    let stall = inner.stall(Call::Write);
    assert!(!cached.write_unless_stalled(&batch).unwrap() && !exists());
    drop(stall);
    assert!(cached.write_unless_stalled(&batch).unwrap() && exists());
}

#[test]
fn a_block_invalidates_only_the_heads_in_its_span() {
    let inner = FaultEngine::new(Arc::new(MemEngine::new()));
    let cached = HeadCache::new(Arc::new(inner.clone()), CACHE_BYTES);
    // Whether the key exists, and whether the cache knew that.
    let read = || {
        let mut cursor = cached.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::point()).unwrap();
        let before = inner.calls(Call::Read);
        (cursor.seek(&intent_key(b"k")).unwrap(), inner.calls(Call::Read) == before)
    };
    assert_eq!(read(), (false, false));
    for value in 0..100 {
        ingest(&cached, b"a", value);
        assert_eq!(read(), (false, true));
    }
    ingest(&cached, b"k", 0);
    // So many that the span of the key is forgotten.
    (0..100).for_each(|value| ingest(&cached, b"a", value));
    assert_eq!([read(), read()], [(true, false), (true, true)]);
}

/// A cache of one slot, over an engine that counts its reads.
struct OneSlot {
    inner: FaultEngine,
    cached: HeadCache,
}

impl OneSlot {
    fn new() -> OneSlot {
        let inner = FaultEngine::new(Arc::new(MemEngine::new()));
        OneSlot { cached: HeadCache::new(Arc::new(inner.clone()), 0), inner }
    }

    fn write(&self, fill: impl FnOnce(&mut WriteBatch)) {
        let mut batch = WriteBatch::new();
        fill(&mut batch);
        self.cached.write(&batch).unwrap();
    }

    /// Reads a key, and returns whether it was cached.
    fn hits(&self, key: u8) -> bool {
        let mut cursor = self.cached.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::point()).unwrap();
        let before = self.inner.calls(Call::Read);
        cursor.seek(&intent_key(&[key])).unwrap();
        self.inner.calls(Call::Read) == before
    }
}

#[test]
fn a_slot_keeps_the_last_four_keys_that_fit() {
    let slot = OneSlot::new();
    assert_eq!([1, 2, 3, 4].map(|key| slot.hits(key)), [false; 4]);
    assert_eq!([4, 3, 2, 1].map(|key| slot.hits(key)), [true; 4]);
    assert_eq!([5, 1, 2, 3, 4].map(|key| slot.hits(key)), [false, true, true, true, false]);
    for key in [1, 2] {
        slot.write(|batch| batch.put(Space::Mvcc, &intent_key(&[key]), &[0; 900]));
    }
    assert_eq!([2, 1].map(|key| slot.hits(key)), [true, false]);
}

#[test]
fn a_head_outlasts_the_resolution_of_its_intent() {
    let slot = OneSlot::new();
    assert!(!slot.hits(1));
    // An abort, two commits, an abort, and a version that is not the newest.
    for wall in [None, Some(5), Some(7), None, Some(6)] {
        slot.write(|batch| batch.put(Space::Mvcc, &intent_key(&[1]), b"intent"));
        slot.write(|batch| {
            batch.delete(Space::Mvcc, &intent_key(&[1]));
            if let Some(wall) = wall {
                batch.put(Space::Mvcc, &version_key(&[1], Timestamp::new(wall, 0)), b"version");
            }
        });
        assert!(slot.hits(1), "{wall:?}");
        let snapshot = slot.cached.snapshot().unwrap();
        let read = |options| entries(&snapshot, options, &[1], 9);
        assert_eq!(read(CursorOptions::point()), read(CursorOptions::default()));
    }
}

#[test]
fn a_cached_version_is_that_of_a_new_snapshot() {
    let slot = OneSlot::new();
    let rng = Rng::new(3);
    let mut hits = 0;
    for step in 0..2_000 {
        let key = [1 + rng.below(5) as u8];
        let commit_ts = Timestamp::new(1 + rng.below(9), 0);
        let value = rng.next_u64().to_be_bytes();
        slot.write(|batch| match rng.below(12) {
            0 => batch.delete_range(Space::Mvcc, &mvcc_prefix(&key), &mvcc_prefix(&[9])),
            1..3 => batch.put(Space::Mvcc, &intent_key(&key), &value),
            3..6 => batch.delete(Space::Mvcc, &intent_key(&key)),
            6..8 => batch.delete(Space::Mvcc, &version_key(&key, commit_ts)),
            8 => put_version(batch, &key, commit_ts, base::TxnId(step), None),
            _ => put_version(batch, &key, commit_ts, base::TxnId(step), Some(value.as_slice())),
        });
        if let Some(version) = slot.cached.cached_version(&key).unwrap() {
            let mut reader = storage::Reader::new(slot.inner.snapshot().unwrap());
            assert_eq!(version, reader.newest(&key).unwrap());
            assert_eq!(slot.inner.get(Space::Mvcc, &intent_key(&key)).unwrap(), None);
            hits += 1;
        }
        slot.hits(key[0]);
    }
    assert!(hits > 200, "{hits}");
}
