//! Both instances pass the conformance checks.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::env::Rng;
use base::{Span, Timestamp, TxnId};
use storage::conformance::{self, Harness};
use storage::keys::{mvcc_span, version_key};
use storage::mvcc::write::put_version;
use storage::{CursorOptions, Engine, Space, WriteBatch};
use storage_rocks::{Options, RocksEngines, open};
use tempfile::TempDir;

struct Rocks {
    space: Space,
    root: TempDir,
    count: usize,
    /// The path of the last opened engine.
    last: PathBuf,
}

impl Rocks {
    fn new(space: Space) -> Rocks {
        Rocks { space, root: TempDir::new().unwrap(), count: 0, last: PathBuf::new() }
    }

    fn instance(&self) -> &'static str {
        if self.space == Space::Log { "log" } else { "data" }
    }

    fn open(&mut self, path: &Path) -> Arc<dyn Engine> {
        self.last = path.to_owned();
        let RocksEngines { data, log, .. } = open(path, &small()).unwrap();
        if self.space == Space::Log { Arc::new(log) } else { Arc::new(data) }
    }
}

/// Small memtables, so that flushes and compactions happen.
fn small() -> Options {
    Options {
        cache_bytes: 1 << 20,
        data_memtable_bytes: 256 << 10,
        log_memtable_bytes: 256 << 10,
        ..Options::default()
    }
}

impl Harness for Rocks {
    fn spaces(&self) -> Vec<Space> {
        match self.space {
            Space::Log => vec![Space::Log],
            _ => vec![Space::Mvcc, Space::Local],
        }
    }

    fn create(&mut self) -> Arc<dyn Engine> {
        let path = self.fresh_path();
        self.open(&path)
    }

    fn crash(&mut self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        assert_eq!(Arc::strong_count(&engine), 1);
        drop(engine); // Closing does not flush.
        let path = self.last.clone();
        self.open(&path)
    }

    fn fresh_path(&mut self) -> PathBuf {
        self.count += 1;
        self.root.path().join(self.count.to_string())
    }

    fn open_checkpoint(&mut self, _: &Arc<dyn Engine>, path: &Path) -> Arc<dyn Engine> {
        // Create a new data directory, and replace the instance by the checkpoint.
        let fresh = self.fresh_path();
        drop(self.open(&fresh));
        std::fs::remove_dir_all(fresh.join(self.instance())).unwrap();
        std::fs::rename(path, fresh.join(self.instance())).unwrap();
        self.open(&fresh)
    }
}

#[test]
fn data_conforms() {
    conformance::run(&mut Rocks::new(Space::Mvcc), 0..8);
}

#[test]
fn sweeps_change_no_read() {
    let run = |seed| conformance::sweeps_change_no_read(&mut Rocks::new(Space::Mvcc), &Rng::new(seed));
    assert!((0..4).map(run).sum::<u64>() > 0, "nothing was moved");
}

/// The last batch of a sweep has this form. No file may end within the timestamp of a key.
#[test]
fn point_cursors_find_the_versions_above_a_compacted_range_deletion() {
    let dir = TempDir::new().unwrap();
    let data = open(dir.path(), &Options { compaction_threads: 8, ..small() }).unwrap().data;
    // Without an older snapshot the compaction would drop the deletion.
    let _older = data.snapshot().unwrap();
    let versions = || (1..=40u8).flat_map(|row| (1..=50u64).map(move |number| ([row; 20], 1_000 * number)));
    let (rng, mut value) = (Rng::new(1), [0u8; 1_024]);
    let (start, end) = mvcc_span(&Span::all());
    let mut batch = WriteBatch::new();
    batch.delete_range(Space::Mvcc, &start, &end);
    for (key, wall) in versions() {
        rng.fill(&mut value);
        put_version(&mut batch, &key, Timestamp::new(wall, 0), TxnId(1), Some(&value[..]));
    }
    data.write_synced(&batch).unwrap();
    data.compact(Space::Mvcc).unwrap();

    let mut cursor = data.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::point()).unwrap();
    for (key, wall) in versions() {
        let just_below_newer = version_key(&key, Timestamp::new(wall + 999, 0));
        assert!(cursor.seek(&just_below_newer).unwrap(), "row {} lacks its version at {wall}", key[0]);
        assert_eq!(cursor.key(), version_key(&key, Timestamp::new(wall, 0)));
    }
}

#[test]
fn log_conforms() {
    conformance::run(&mut Rocks::new(Space::Log), 0..8);
}
