//! Deleted entries give their disk space back without further writes.

use std::ops::Range;

use base::Timestamp;
use base::env::Rng;
use storage::keys::version_key;
use storage::{Engine, Space, WriteBatch};
use storage_rocks::{Options, RocksEngine, open};
use tempfile::TempDir;

const ROWS: u32 = 8_000;

fn key(row: u32) -> Vec<u8> {
    version_key(&row.to_be_bytes(), Timestamp::new(1, 0))
}

/// Writes 8 MB that cannot be compressed.
fn fill(engine: &RocksEngine, space: Space) {
    let (rng, mut batch, mut value) = (Rng::new(1), WriteBatch::new(), [0; 1000]);
    for row in 0..ROWS {
        rng.fill(&mut value);
        batch.put(space, &key(row), &value);
    }
    engine.write_synced(&batch).unwrap();
}

fn delete(engine: &RocksEngine, space: Space, rows: Range<u32>, by_range: bool) {
    let mut batch = WriteBatch::new();
    match by_range {
        true => batch.delete_range(space, &key(rows.start), &key(rows.end)),
        false => rows.for_each(|row| batch.delete(space, &key(row))),
    }
    engine.write(&batch).unwrap();
}

/// The number of compactions that a node would run in its next looks.
fn reclaim(engine: &RocksEngine) -> usize {
    (0..4).map(|_| (0..).take_while(|_| engine.reclaim().unwrap()).count()).sum()
}

/// The size of the files with data, and of the write-ahead log.
fn megabytes(dir: &TempDir, instance: &str) -> u64 {
    let files = std::fs::read_dir(dir.path().join(instance)).unwrap().map(Result::unwrap);
    let files = files.filter(|file| file.path().extension().is_some_and(|end| end == "sst" || end == "log"));
    files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum::<u64>() / 1_000_000
}

fn small_files() -> Options {
    Options { data_memtable_bytes: 1 << 20, ..Options::default() }
}

#[test]
fn deleted_rows_leave_the_files() {
    for by_range in [false, true] {
        let dir = TempDir::new().unwrap();
        let engine = open(dir.path(), &small_files()).unwrap().data;
        fill(&engine, Space::Mvcc);
        engine.compact(Space::Mvcc).unwrap();
        delete(&engine, Space::Mvcc, 0..10, by_range);
        assert_eq!((reclaim(&engine), megabytes(&dir, "data")), (0, 8), "a few rows are not worth it");

        delete(&engine, Space::Mvcc, 1000..7000, by_range);
        assert!(reclaim(&engine) > 0);
        assert_eq!(megabytes(&dir, "data"), 2);
        let has = |row| engine.get(Space::Mvcc, &key(row)).unwrap().is_some();
        assert_eq!([999, 1000, 6999, 7000].map(has), [true, false, false, true]);
        assert_eq!(reclaim(&engine), 0);
    }
}

#[test]
fn deletions_of_an_earlier_run_are_found() {
    for by_range in [false, true] {
        let dir = TempDir::new().unwrap();
        let engines = open(dir.path(), &Options::default()).unwrap();
        fill(&engines.data, Space::Mvcc);
        engines.data.compact(Space::Mvcc).unwrap();
        delete(&engines.data, Space::Mvcc, 0..ROWS, by_range);
        engines.close().unwrap();

        reclaim(&open(dir.path(), &Options::default()).unwrap().data);
        assert_eq!(megabytes(&dir, "data"), 0);
    }
}

#[test]
fn purged_entries_leave_the_write_ahead_log() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().log;
    fill(&engine, Space::Log);
    delete(&engine, Space::Log, 0..ROWS - 1, true);
    assert_eq!(megabytes(&dir, "log"), 8);
    reclaim(&engine);
    assert_eq!(megabytes(&dir, "log"), 0);
    assert!(engine.get(Space::Log, &key(ROWS - 1)).unwrap().is_some());
}
