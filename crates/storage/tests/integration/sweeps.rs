//! Sweeps change no read (SW1 to SW5), and take dead entries out of the way of scans.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::env::Rng;
use base::{Key, Span, Timestamp, TxnId};
use storage::conformance::{self, Harness, sweeps_change_no_read};
use storage::fault::{Call, FaultEngine};
use storage::keys::{mvcc_span, version_key};
use storage::mvcc::write::put_version;
use storage::planted::{Bug, plant};
use storage::sweeps::Sweep;
use storage::{Engine, Error, MemEngine, ReadAt, Reader, Space, SweptEngine, WriteBatch};

use crate::mem_engine::Mem;

#[test]
fn random_sweeps_change_no_read() {
    let moved: u64 = (0..30).map(|seed| sweeps_change_no_read(&mut Mem::default(), &Rng::new(seed))).sum();
    assert!(moved > 1_000, "only {moved} entries were moved");
}

#[test]
fn the_comparison_finds_the_planted_bugs() {
    for bug in [
        Bug::PointReadSkipsPast,
        Bug::SweepLosesWrites,
        Bug::TombstoneLeavesAlone,
        Bug::ScanIgnoresHorizon,
        Bug::HorizonNotStored,
        Bug::DeletionSkipsPast,
        Bug::StepIgnoresCancellation,
        Bug::LateVersionLeavesGap,
    ] {
        let _planted = plant(bug);
        let fails = |seed| {
            std::panic::catch_unwind(|| sweeps_change_no_read(&mut Mem::default(), &Rng::new(seed))).is_err()
        };
        assert!((0..30).any(fails), "{bug:?} was not found");
    }
}

/// Engines whose cursors all merge, since they were swept before their start.
#[derive(Default)]
struct Swept(Mem);

fn wrap(disk: Arc<dyn Engine>) -> Arc<dyn Engine> {
    Arc::new(SweptEngine::open(disk).unwrap())
}

impl Harness for Swept {
    fn spaces(&self) -> Vec<Space> {
        vec![Space::Mvcc, Space::Local]
    }

    fn create(&mut self) -> Arc<dyn Engine> {
        let disk = self.0.create();
        let engine = SweptEngine::open(disk.clone()).unwrap();
        write(&engine, 0..1, 1_000_000, None);
        assert_eq!(sweep_all(&engine, 1_000_000), (1, 1));
        let started = wrap(disk);
        // The checks expect an empty engine.
        let mut batch = WriteBatch::new();
        self.spaces().into_iter().for_each(|space| batch.delete_range(space, &[], &[0xff]));
        started.write_synced(&batch).unwrap();
        started
    }

    fn crash(&mut self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        let disk = self.0.of(&engine);
        disk.crash();
        wrap(Arc::new(disk))
    }

    fn fresh_path(&mut self) -> PathBuf {
        self.0.fresh_path()
    }

    fn open_checkpoint(&mut self, of: &Arc<dyn Engine>, path: &Path) -> Arc<dyn Engine> {
        wrap(self.0.open_checkpoint(of, path))
    }
}

#[test]
fn conforms() {
    conformance::run(&mut Swept::default(), 0..3);
}

fn key(number: u32) -> Key {
    Key::from(number.to_be_bytes().to_vec())
}

fn at(wall: u64) -> Timestamp {
    Timestamp::new(wall, 0)
}

fn write(engine: &dyn Engine, keys: std::ops::Range<u32>, wall: u64, value: Option<&[u8]>) {
    let mut batch = WriteBatch::new();
    keys.for_each(|number| put_version(&mut batch, key(number).as_bytes(), at(wall), TxnId(1), value));
    engine.write(&batch).unwrap();
}

/// An engine with so many versions of each of so many keys, and its disk.
fn aged(keys: u32, versions: u64) -> (SweptEngine, MemEngine) {
    let disk = MemEngine::new();
    let engine = SweptEngine::open(Arc::new(disk.clone())).unwrap();
    (1..=versions).for_each(|wall| write(&engine, 0..keys, wall, Some(b"row")));
    (engine, disk)
}

fn everything(wall: u64) -> Sweep {
    Sweep { span: Span::all(), up_to_ts: at(wall), dead_percent_min: 50 }
}

/// Returns the number of steps, and of the entries that they have moved.
fn sweep_all(engine: &SweptEngine, wall: u64) -> (u64, u64) {
    let mut sweep = everything(wall);
    let (mut steps, mut moved) = (0, 0);
    loop {
        let progress = engine.step(&sweep).unwrap().unwrap();
        (steps, moved) = (steps + 1, moved + progress.moved);
        let Some(resume) = progress.resume else { return (steps, moved) };
        sweep.span.start = resume;
    }
}

/// The rows of a scan, and the dead entries that it has passed.
fn scan(engine: &dyn Engine, wall: u64, reverse: bool) -> (u64, u64) {
    let reader = Reader::new(engine.snapshot().unwrap());
    let mut scanner = reader.scan(&Span::all(), reverse, ReadAt::exactly(at(wall))).unwrap();
    let mut rows = 0;
    let mut count = |_: &[u8], _: &[u8]| {
        rows += 1;
        true
    };
    while scanner.visit(false, 100, &mut count).unwrap() {}
    (rows, scanner.take_dead_entries())
}

#[test]
fn a_scan_after_a_sweep_passes_no_dead_entry() {
    let (engine, disk) = aged(3_000, 4);
    write(&engine, 0..1_000, 5, None);
    let (start, end) = mvcc_span(&Span::all());
    let size = engine.approximate_size(Space::Mvcc, &start, &end);
    assert_eq!([false, true].map(|reverse| scan(&engine, 5, reverse)), [(2_000, 11_000); 2]);
    assert_eq!(sweep_all(&engine, 5), (2, 11_000));
    assert_eq!([false, true].map(|reverse| scan(&engine, 5, reverse)), [(2_000, 0); 2]);
    assert_eq!(scan(&engine, 2, false), (3_000, 3_000));
    assert_eq!(disk.dump(Space::Mvcc).len(), 2_000);
    assert_eq!(engine.approximate_size(Space::Mvcc, &start, &end), size);
    assert_eq!(scan(&*wrap(Arc::new(disk)), 5, false), (2_000, 0), "after a start");
}

#[test]
fn an_engine_with_few_dead_entries_stays_as_it_is() {
    let (engine, disk) = aged(100, 1);
    write(&engine, 0..1, 2, Some(b"new"));
    write(&engine, 99..100, 2, Some(b"new"));
    let writes = disk.stats().writes;
    assert_eq!(sweep_all(&engine, 2), (1, 0));
    assert_eq!(disk.stats().writes, writes);
    assert!(disk.dump(Space::Local).is_empty());
}

#[test]
fn a_sweep_passes_a_key_with_too_many_live_versions() {
    let (engine, _) = aged(3, 3);
    (4..3_000).for_each(|wall| write(&engine, 1..2, wall, Some(b"hot")));
    assert_eq!(sweep_all(&engine, 3), (2, 4));
    assert_eq!(sweep_all(&engine, 3_000), (1, 2_998));
}

#[test]
fn a_collection_of_swept_versions_empties_the_past() {
    let (engine, disk) = aged(10, 3);
    sweep_all(&engine, 3);
    let mut batch = WriteBatch::new();
    storage::mvcc::collect(
        &mut batch,
        &engine.snapshot().unwrap(),
        &Span::all(),
        None,
        at(3),
        1 << 20,
        1_000,
    )
    .unwrap();
    assert_eq!(engine.write_unless_stalled(&batch), Ok(false), "it reads the disk");
    engine.write(&batch).unwrap();
    assert_eq!([Space::Mvcc, Space::Past].map(|space| disk.dump(space).len()), [10, 0]);
}

#[test]
fn a_step_on_a_full_disk_loses_nothing() {
    let (engine, disk) = aged(10, 3);
    let mut step = engine.begin(&everything(3)).unwrap().unwrap();
    disk.set_capacity(Some(0));
    assert_eq!(step.copy(), Err(Error::DiskFull));
    disk.set_capacity(None);
    assert_eq!(step.finish(), Ok(None));
    assert_eq!(sweep_all(&engine, 3), (1, 20));
}

#[test]
fn only_a_read_below_the_newest_version_of_a_swept_key_asks_the_past() {
    let disk = FaultEngine::new(Arc::new(aged(10, 3).1));
    let engine = SweptEngine::open(Arc::new(disk.clone())).unwrap();
    sweep_all(&engine, 3);
    let cursors = |number, wall| {
        let mut reader = Reader::new(engine.snapshot().unwrap());
        let before = disk.calls(Call::Read);
        let found = reader.get(key(number).as_bytes(), &ReadAt::exactly(at(wall))).unwrap();
        (found.is_some(), disk.calls(Call::Read) - before)
    };
    assert_eq!([cursors(5, 3), cursors(50, 3), cursors(5, 1)], [(true, 1), (false, 1), (true, 2)]);
}

#[test]
fn a_deletion_waits_for_the_copy_that_is_being_written() {
    let (_, mem) = aged(1, 2);
    let disk = FaultEngine::new(Arc::new(mem.clone()));
    let engine = SweptEngine::open(Arc::new(disk.clone())).unwrap();
    let mut step = engine.begin(&everything(2)).unwrap().unwrap();
    let mut batch = WriteBatch::new();
    batch.delete(Space::Mvcc, &version_key(key(0).as_bytes(), at(1)));
    let stall = disk.stall(Call::Write);
    std::thread::scope(|scope| {
        scope.spawn(|| step.copy().unwrap());
        stall.wait_for(1);
        scope.spawn(|| engine.write(&batch).unwrap());
        drop(stall);
    });
    assert_eq!(step.finish(), Ok(None));
    assert_eq!([Space::Mvcc, Space::Past].map(|space| mem.dump(space).len()), [1, 0]);
}

#[test]
fn writers_beside_sweeps_lose_no_version() {
    let (engine, _) = aged(20, 1);
    std::thread::scope(|scope| {
        let engine = &engine;
        let writers = [0..10, 10..20].map(|keys| {
            scope.spawn(move || (2..=150).for_each(|wall| write(engine, keys.clone(), wall, Some(b"row"))))
        });
        while !writers.iter().all(|writer| writer.is_finished()) {
            engine.step(&everything(1_000)).unwrap();
            assert_eq!(scan(engine, 1_000, false).0, 20);
        }
    });
    let mut reader = Reader::new(engine.snapshot().unwrap());
    for number in 0..20 {
        assert_eq!(reader.history(key(number).as_bytes(), at(0)).unwrap().versions.len(), 150);
    }
}
