//! The in-memory engine: conformance, and its additional guarantees.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use storage::conformance::{self, Harness};
use storage::fault::{Call, FaultEngine};
use storage::{Engine, Error, Health, MemEngine, Space, WriteBatch};

#[derive(Default)]
pub struct Mem {
    engines: Vec<MemEngine>,
    paths: usize,
}

impl Mem {
    pub fn of(&self, engine: &Arc<dyn Engine>) -> MemEngine {
        // Each check uses the engine that was created last.
        assert!(Arc::strong_count(engine) >= 1);
        self.engines.last().unwrap().clone()
    }
}

impl Harness for Mem {
    fn spaces(&self) -> Vec<Space> {
        Space::ALL.to_vec()
    }

    fn create(&mut self) -> Arc<dyn Engine> {
        self.engines.push(MemEngine::new());
        Arc::new(self.engines.last().unwrap().clone())
    }

    fn crash(&mut self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        self.of(&engine).crash();
        engine
    }

    fn fresh_path(&mut self) -> PathBuf {
        self.paths += 1;
        PathBuf::from(format!("checkpoint-{}", self.paths))
    }

    fn open_checkpoint(&mut self, of: &Arc<dyn Engine>, path: &Path) -> Arc<dyn Engine> {
        Arc::new(self.of(of).open_checkpoint(path).unwrap())
    }
}

#[test]
fn conforms() {
    conformance::run(&mut Mem::default(), 0..150);
}

fn put(key: &[u8], value: &[u8]) -> WriteBatch {
    let mut batch = WriteBatch::new();
    batch.put(Space::Log, key, value);
    batch
}

#[test]
fn a_crash_loses_exactly_what_was_not_synced() {
    let engine = MemEngine::new();
    engine.write(&put(b"a", b"1")).unwrap();
    engine.sync().unwrap();
    engine.write(&put(b"a", b"2")).unwrap();
    engine.write(&put(b"b", b"2")).unwrap();
    assert_eq!(engine.get_durable(Space::Log, b"a").unwrap().unwrap(), "1");
    let fork = engine.fork_crashed();
    engine.crash();
    for engine in [engine, fork] {
        assert_eq!(engine.get(Space::Log, b"a").unwrap().unwrap(), "1");
        assert_eq!(engine.get(Space::Log, b"b").unwrap(), None);
    }
}

/// An old copy of a disk is restored. It has everything that was synced then, and nothing later.
#[test]
fn an_engine_can_be_set_back() {
    let engine = MemEngine::new();
    engine.write_synced(&put(b"a", b"1")).unwrap();
    engine.write(&put(b"b", b"1")).unwrap();
    let copy = engine.fork_crashed();
    engine.write_synced(&put(b"a", b"2")).unwrap();
    engine.write_synced(&put(b"c", b"2")).unwrap();
    let same = engine.clone();
    for _ in 0..2 {
        engine.set_back(&copy);
        assert_eq!(same.dump(Space::Log), [("a".into(), "1".into())]);
        assert_eq!(same.get_durable(Space::Log, b"a").unwrap().unwrap(), "1");
        engine.write_synced(&put(b"d", b"3")).unwrap();
        assert_eq!(copy.dump(Space::Log).len(), 1, "the copy does not change");
    }
}

#[test]
fn a_full_engine_refuses_writes_and_goes_on_reading() {
    let engine = MemEngine::new();
    engine.write(&put(b"a", b"1")).unwrap();
    engine.set_capacity(Some(10));
    assert_eq!(engine.write(&put(b"b", &[0; 100])), Err(Error::DiskFull));
    assert_eq!(engine.get(Space::Log, b"a").unwrap().unwrap(), "1");
    engine.set_capacity(Some(1000));
    assert_eq!(engine.health(), Health::Ok);
    engine.write(&put(b"b", &[0; 100])).unwrap();
}

#[test]
fn the_reserve_of_a_full_engine_is_for_some_writes_and_has_an_end() {
    let engine = MemEngine::new();
    engine.set_capacity(Some(0));
    engine.set_reserve(Some(200));
    assert_eq!(engine.health(), Health::DiskFull);
    assert_eq!(engine.write(&put(b"a", b"1")), Err(Error::DiskFull));
    engine.write_reserved(&put(b"a", &[0; 120]), true).unwrap();
    assert!(engine.get_durable(Space::Log, b"a").unwrap().is_some());
    assert_eq!(engine.health(), Health::ReserveLow);
    assert_eq!(engine.write_reserved(&put(b"b", &[0; 120]), true), Err(Error::DiskFull));
    engine.set_capacity(None);
    engine.write(&put(b"b", &[0; 120])).unwrap();
}

/// Each call fails in turn. After that the engine refuses everything, and a crash leaves a prefix of the writes.
#[test]
fn fails_at_the_nth_call_and_stays_failed() {
    for call in [Call::Write, Call::Sync] {
        for n in 0..6 {
            let inner = MemEngine::new();
            let engine = FaultEngine::new(Arc::new(inner.clone()));
            engine.fail_nth(call, n, Error::Io("gone".into()));
            let mut acknowledged = 0;
            let failed = (0..6u8).find_map(|i| match engine.write_synced(&put(&[i], b"")) {
                Ok(()) => {
                    acknowledged += 1;
                    None
                }
                Err(e) => Some(e),
            });
            assert_eq!(failed, Some(Error::Io("gone".into())));
            assert_eq!(acknowledged, n);
            assert_eq!(engine.get(Space::Log, b""), Err(Error::Poisoned("input/output error: gone".into())));
            assert!(matches!(engine.health(), Health::Poisoned(_)));
            assert!(!engine.failure_pending());
            inner.crash();
            assert_eq!(inner.dump(Space::Log).len() as u64, n);
        }
    }
}

#[test]
fn a_full_disk_does_not_poison() {
    let engine = FaultEngine::new(Arc::new(MemEngine::new()));
    engine.fail_nth(Call::Write, 0, Error::DiskFull);
    assert_eq!(engine.write(&put(b"a", b"")), Err(Error::DiskFull));
    assert_eq!(engine.write(&put(b"a", b"")), Ok(()));
    assert_eq!(engine.calls(Call::Write), 2);
}

#[test]
fn a_stalled_call_waits_until_the_guard_is_dropped() {
    let engine = FaultEngine::new(Arc::new(MemEngine::new()));
    let stall = engine.stall(Call::Sync);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| engine.write_synced(&put(b"a", b"")));
        stall.wait_for(1);
        assert!(engine.get(Space::Log, b"a").unwrap().is_some(), "reads do not wait");
        assert!(!writer.is_finished());
        drop(stall);
        writer.join().unwrap().unwrap();
    });
}
