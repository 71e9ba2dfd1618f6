//! An engine with blocks of intents shows what a plain engine shows after the same batches (BL1 to BL3).

use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};

use base::env::Rng;
use base::metrics::Registry;
use base::{Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::{Decision, Intent, TxnRef};
use storage::keys::{intent_blocks_span, intent_key, intent_mark_key, mvcc_prefix, mvcc_span, version_key};
use storage::mvcc::bulk::{put_intents, resolve_intents};
use storage::mvcc::write::{clear_span, put_version, remove_intent};
use storage::planted::{Bug, plant};
use storage::{
    BlockLimits, CursorOptions, Engine, EngineStats, Error, Health, IntentBlocks, MemEngine, Result,
    Snapshot, Space, WriteBatch,
};

const KEYS: u64 = 1_500;
const COMMITTED: Decision = Decision::Committed(Timestamp::new(99, 0));

/// A disk that takes a snapshot of the engine above it just before and just after each write.
#[derive(Default)]
struct Watched {
    disk: MemEngine,
    above: OnceLock<Weak<IntentBlocks>>,
    seen: Mutex<Vec<Arc<dyn Snapshot>>>,
}

impl Watched {
    fn look(&self) {
        let above = self.above.get().and_then(Weak::upgrade).unwrap();
        self.seen.lock().push(above.snapshot().unwrap());
    }
}

impl Engine for Watched {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        self.disk.snapshot()
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.disk.get(space, key)
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.disk.get_durable(space, key)
    }

    fn write(&self, batch: &WriteBatch) -> Result<()> {
        self.look();
        self.disk.write(batch)?;
        self.look();
        Ok(())
    }

    fn sync(&self) -> Result<()> {
        self.disk.sync()
    }

    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        self.disk.approximate_size(space, start, end)
    }

    fn checkpoint(&self, path: &Path) -> Result<()> {
        self.disk.checkpoint(path)
    }

    fn health(&self) -> Health {
        self.disk.health()
    }

    fn stats(&self) -> EngineStats {
        self.disk.stats()
    }
}

fn open(disk: &MemEngine, blocks_bytes: u64) -> (Arc<IntentBlocks>, Arc<Watched>) {
    let limits = BlockLimits::new(4 * blocks_bytes, &Registry::default());
    let watched = Arc::new(Watched { disk: disk.clone(), ..Watched::default() });
    let engine = Arc::new(IntentBlocks::open(watched.clone(), Some(limits)).unwrap());
    watched.above.get_or_init(|| Arc::downgrade(&engine));
    (engine, watched)
}

fn key(number: u64) -> Key {
    Key::from(number.to_be_bytes().to_vec())
}

fn keys(numbers: impl Iterator<Item = u64>) -> Vec<Key> {
    numbers.map(key).collect()
}

fn prepare(batch: &mut WriteBatch, id: u64, keys: &[Key]) {
    let at = Timestamp::new(9, 0);
    let txn = TxnRef { id: TxnId(id.into()), age: at, coordinator: NodeId(1), process: ProcessId(1) };
    let like = Intent { txn, number: 1, prepare_ts: at, anchor: key(0), birth: at, value: None };
    let writes = keys.iter().map(Key::as_bytes).map(|key| (key, key[7].is_multiple_of(3).then_some(key)));
    put_intents(batch, &like, writes);
}

fn resolve(batch: &mut WriteBatch, before: &dyn Snapshot, keys: &[Key]) {
    resolve_intents(batch, before, keys, COMMITTED, usize::MAX, |_| true).unwrap();
}

fn written(engine: &dyn Engine, fill: impl FnOnce(&mut WriteBatch)) -> Result<()> {
    let mut batch = WriteBatch::new();
    fill(&mut batch);
    engine.write(&batch)
}

/// What a range may apply at once. It writes over intents far more often than a real one.
fn random_batch(rng: &Rng, before: &Arc<dyn Snapshot>) -> WriteBatch {
    let mut batch = WriteBatch::new();
    for place in 0..=rng.below(3) {
        let (first, step) = (rng.below(KEYS), 1 + rng.below(2) as usize);
        let many = keys((first..KEYS).step_by(step).take(100 + rng.below(500) as usize));
        let (one, span) = (&many[0], Span::new(key(first), key(first + rng.below(900))));
        match rng.below(10) {
            0..4 => prepare(&mut batch, rng.below(3), &many),
            4 => prepare(&mut batch, 7, &many[..1]),
            5 => remove_intent(&mut batch, one.as_bytes()),
            6 => put_version(&mut batch, one.as_bytes(), Timestamp::new(5, 0), TxnId(5), None),
            // These two read the engine, which lacks the earlier part of the batch.
            7 if place == 0 => clear_span(&mut batch, before, &span).unwrap(),
            _ if place == 0 => resolve(&mut batch, &**before, &keys(first / 2..first + 300)),
            _ => many.iter().for_each(|key| remove_intent(&mut batch, key.as_bytes())),
        }
    }
    batch
}

type Entry = (Vec<u8>, Vec<u8>);

/// All entries but the blocks themselves, and what random cursors and gets find.
fn observe(snapshot: &dyn Snapshot, seed: u64) -> Vec<Option<Entry>> {
    let (rng, mut found) = (Rng::new(seed), Vec::new());
    for space in [Space::Mvcc, Space::Local] {
        let end = if space == Space::Local { intent_blocks_span().0 } else { Vec::new() };
        let mut all = snapshot.cursor(space, CursorOptions::within(Vec::new(), end)).unwrap();
        let mut more = all.seek_to_first().unwrap();
        while more {
            found.push(Some((all.key().to_vec(), all.value().to_vec())));
            more = all.next().unwrap();
        }
        let target = || {
            let key = key(rng.below(KEYS));
            let mut target = match (space, rng.below(3)) {
                (Space::Mvcc, 0) => version_key(key.as_bytes(), Timestamp::new(7, 0)),
                (Space::Mvcc, 1) => mvcc_prefix(key.as_bytes()),
                (Space::Mvcc, _) => intent_key(key.as_bytes()),
                _ => intent_mark_key(key.as_bytes()),
            };
            target.resize(target.len() + rng.below(4).div_ceil(2) as usize - 1, 0);
            target
        };
        for _ in 0..10 {
            let (a, b) = (target(), target());
            found.push(snapshot.get(space, &a).unwrap().map(|value| (a.clone(), value.to_vec())));
            let bounds = CursorOptions::within(a.clone().min(b.clone()), a.max(b));
            let mut cursor = snapshot.cursor(space, bounds).unwrap();
            for _ in 0..20 {
                let moved = match rng.below(if cursor.valid() { 12 } else { 4 }) {
                    0 => cursor.seek(&target()),
                    1 => cursor.seek_before(&target()),
                    2 => cursor.seek_to_first(),
                    3 => cursor.seek_to_last(),
                    4..8 => cursor.next(),
                    _ => cursor.prev(),
                };
                found.push(moved.unwrap().then(|| (cursor.key().to_vec(), cursor.value().to_vec())));
            }
        }
    }
    found
}

fn stored_blocks(disk: &MemEngine) -> usize {
    disk.dump(Space::Local).iter().filter(|(key, _)| key.starts_with(&intent_blocks_span().0)).count()
}

/// After how many of its writes the disk had blocks. `None` if the two engines have differed.
fn compare(seed: u64) -> Option<usize> {
    let (rng, plain, disk) = (Rng::new(seed), MemEngine::new(), MemEngine::new());
    let blocks_bytes = if seed.is_multiple_of(4) { 8 << 10 } else { 1 << 20 };
    let (mut engine, mut watched) = open(&disk, blocks_bytes);
    let mut with_blocks = 0;
    for step in 0..30 {
        if rng.below(8) == 0 {
            [&plain, &disk].into_iter().for_each(MemEngine::crash);
            (engine, watched) = open(&disk, blocks_bytes);
        }
        let before = plain.snapshot().unwrap();
        let batch = random_batch(&rng, &before);
        let sync = rng.below(3) == 0;
        plain.write_reserved(&batch, sync).unwrap();
        engine.write_reserved(&batch, sync).unwrap();
        watched.look();
        let [old, new] = [before, plain.snapshot().unwrap()].map(|snapshot| observe(&*snapshot, step));
        let seen: Vec<_> = watched.seen.lock().drain(..).map(|snapshot| observe(&*snapshot, step)).collect();
        if seen != [old, new.clone(), new] {
            return None;
        }
        with_blocks += usize::from(stored_blocks(&disk) > 0);
    }
    Some(with_blocks)
}

#[test]
fn snapshots_equal_those_of_a_plain_engine_also_during_writes_and_after_crashes() {
    let with_blocks: usize = (0..12).map(|seed| compare(seed).unwrap_or_else(|| panic!("seed {seed}"))).sum();
    assert!(with_blocks > 60, "{with_blocks}");
}

#[test]
fn the_comparison_finds_the_planted_bugs() {
    for bug in [Bug::BlockHidesIntent, Bug::SnapshotLagsBehindBlocks] {
        let _planted = plant(bug);
        assert!((0..12).any(|seed| compare(seed).is_none()), "{bug:?}");
    }
}

#[test]
fn a_large_commit_stores_only_its_versions_one_by_one() {
    let disk = MemEngine::new();
    let (engine, _) = open(&disk, 1 << 20);
    let all = keys(0..1_000);
    written(&*engine, |batch| prepare(batch, 1, &all)).unwrap();
    assert_eq!((disk.dump(Space::Mvcc).len(), disk.dump(Space::Local).len()), (0, 1));
    let (start, end) = mvcc_span(&Span::all());
    assert!(engine.approximate_size(Space::Mvcc, &start, &end).unwrap() > 8_000);
    for (part, versions, blocks) in [(&all[..400], 400, 1), (&all[400..], 1_000, 0)] {
        written(&*engine, |batch| resolve(batch, &*engine.snapshot().unwrap(), part)).unwrap();
        assert_eq!((disk.dump(Space::Mvcc).len(), disk.dump(Space::Local).len()), (versions, blocks));
    }
}

#[test]
fn there_is_no_block_beyond_the_memory() {
    let disk = MemEngine::new();
    let (engine, _) = open(&disk, 1 << 10);
    written(&*engine, |batch| prepare(batch, 1, &keys(0..1_000))).unwrap();
    assert_eq!((disk.dump(Space::Mvcc).len(), stored_blocks(&disk)), (1_000, 0));
}

#[test]
fn a_full_disk_leaves_the_blocks_as_they_were() {
    let disk = MemEngine::new();
    let (engine, _) = open(&disk, 1 << 20);
    written(&*engine, |batch| prepare(batch, 1, &keys(0..500))).unwrap();
    let before = engine.snapshot().unwrap();
    disk.set_capacity(Some(1));
    let refused = written(&*engine, |batch| {
        resolve(batch, &*before, &keys(0..200));
        prepare(batch, 2, &keys(600..900));
    });
    assert!(matches!(refused, Err(Error::DiskFull)), "{refused:?}");
    assert!(observe(&*engine.snapshot().unwrap(), 0) == observe(&*before, 0));
}

#[test]
fn two_ranges_resolve_one_block_at_the_same_time() {
    for _ in 0..20 {
        let disk = MemEngine::new();
        let (engine, _) = open(&disk, 1 << 20);
        let all = keys(0..800);
        written(&*engine, |batch| prepare(batch, 1, &all)).unwrap();
        std::thread::scope(|scope| {
            for range in all.chunks(400) {
                let engine = &*engine;
                scope.spawn(move || {
                    for part in range.chunks(100) {
                        written(engine, |batch| resolve(batch, &*engine.snapshot().unwrap(), part)).unwrap();
                    }
                });
            }
        });
        assert_eq!((disk.dump(Space::Mvcc).len(), disk.dump(Space::Local).len()), (800, 0));
    }
}
